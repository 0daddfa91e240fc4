//! `CMP-41`, `CMP-209`: what a read of a bucket fetches for each goal.

use std::assert_matches;

use osier_core::{Checkpoint, Completeness, Instant, Timestamp};
use osier_view::Lsn;

use super::{
    checkpoints::largest,
    text::{missing, stripped},
    *,
};
use crate::{
    BucketFault, BucketMarker, BucketReader, LastRead, Part, ReadEnd, ReadEvent, ReadGoal,
};

const TIME: Timestamp = Timestamp::from_millis(500);

/// Entries in each part.
const PART: usize = 2;

#[derive(Debug)]
struct Read {
    announced: Option<(u64, Option<Signed<Checkpoint>>)>,
    fetched: Vec<usize>,
    end: ReadEnd,
}

fn checkpoint() -> Signed<Checkpoint> {
    Signed::sign(&secret(2), &largest())
}

fn part(entries: &[Verified<Entry>]) -> Part {
    let last = entries.last().unwrap();
    Part {
        set: entries.iter().map(|entry| entry.hash()).collect(),
        newest: last.order_key(),
        tips: vec![last.hash()],
    }
}

/// Reads the bucket of test node 2, which holds one chain and whose marker `signer` has signed.
fn read(
    store: &Arc<MemorySource>,
    bucket: &[Verified<Entry>],
    signer: u64,
    goal: ReadGoal,
) -> Read {
    let view = MemorySource::with(2, bucket).snapshot(topic());
    let complete = Completeness::Complete { away: Vec::new() };
    let marker = BucketMarker::of(topic(), &view, complete, TIME).unwrap();
    let chunks: Vec<_> = bucket.chunks(PART).collect();
    let parts: Vec<Part> = chunks.iter().copied().map(part).collect();

    let mut reader = BucketReader::new(topic(), secret(2).node_id(), goal, store.clone());
    let fetched = reader.open(
        Signed::sign(&secret(signer), &marker),
        Some(checkpoint()),
        &parts,
    );
    for at in &fetched {
        let entries = chunks[*at].iter().map(|entry| entry.to_wire()).collect();
        reader.handle(Some(Ok(entries)), Instant::START);
    }
    reader.handle(None, Instant::START);
    let mut announced = None;
    loop {
        match reader.poll().expect("a read ends") {
            ReadEvent::Announced {
                entries,
                checkpoint,
            } => announced = Some((entries, checkpoint)),
            ReadEvent::Ingest(ingest) => {
                for entry in &ingest.entries {
                    store.insert(entry);
                }
                reader.durable(ingest.batch, true, Vec::new());
            }
            ReadEvent::Ended(end) => {
                return Read {
                    announced,
                    fetched,
                    end,
                };
            }
            ReadEvent::Runs(_) | ReadEvent::Opened { .. } | ReadEvent::Progress { .. } => {}
        }
    }
}

/// The goal of a read after an earlier one, if any.
fn entries_after(earlier: Option<&Read>, text_after: u64) -> ReadGoal {
    let last = earlier.map(|read| match &read.end {
        ReadEnd::Verified(evidence) => LastRead {
            time: evidence.time,
            verified: Some(evidence.clone()),
        },
        other => panic!("not verified: {other:?}"),
    });
    ReadGoal::Entries {
        with_runs: false,
        last,
        text_after: Lsn::new(text_after),
    }
}

#[test]
fn reading_only_the_manifest_announces_but_fetches_and_proves_nothing() {
    let read = read(&MemorySource::new(1), &entries(3, 6), 2, ReadGoal::Manifest);
    assert_eq!(read.announced, Some((6, Some(checkpoint()))));
    assert!(read.fetched.is_empty() && matches!(read.end, ReadEnd::Unchanged));
}

#[test]
fn a_marker_of_another_node_announces_nothing() {
    for goal in [ReadGoal::Manifest, entries_after(None, 0)] {
        let read = read(&MemorySource::new(1), &entries(3, 6), 7, goal);
        assert_eq!(read.announced, None);
        assert_matches!(read.end, ReadEnd::Failed(BucketFault::Corrupt(_)));
    }
}

#[test]
fn only_missing_parts_are_fetched_and_only_once() {
    let all = entries(3, 6);
    let store = MemorySource::with(1, &all[..3]);
    let first = read(&store, &all, 2, entries_after(None, 0));
    assert_eq!(first.fetched, [1, 2]);
    assert_eq!(store.hashes(topic()).len(), 6);
    let second = read(&store, &all, 2, entries_after(Some(&first), 0));
    assert!(second.fetched.is_empty() && matches!(second.end, ReadEnd::Unchanged));
    assert_eq!(second.announced, first.announced);
}

/// `CMP-211`.
#[test]
fn an_older_marker_is_a_rollback() {
    let last = Some(LastRead {
        time: Timestamp::from_millis(TIME.as_millis() + 1),
        verified: None,
    });
    let text_after = Lsn::START;
    let goal = ReadGoal::Entries {
        last,
        text_after,
        with_runs: false,
    };
    let read = read(&MemorySource::new(1), &entries(3, 6), 2, goal);
    assert_matches!(read.end, ReadEnd::Failed(BucketFault::RolledBack));
}

#[test]
fn missing_text_is_fetched_from_an_unchanged_bucket_unless_already_looked_for() {
    let all = entries(3, 6);
    let store = MemorySource::with(1, &stripped(&all, &[3]));
    let searched = read(&store, &all, 2, entries_after(None, 4));
    assert_eq!((searched.fetched.len(), missing(&store)), (0, 1));

    let filling = read(&store, &all, 2, entries_after(Some(&searched), 3));
    assert_eq!(
        filling.fetched,
        [1, 2],
        "the first part is too old to have it"
    );
    assert_matches!(filling.end, ReadEnd::Verified(_));
    assert_eq!(missing(&store), 0);
}

#[test]
fn a_bucket_that_lacks_the_text_too_is_still_verified() {
    let all = stripped(&entries(3, 6), &[3]);
    let store = MemorySource::with(1, &all);
    let read = read(&store, &all, 2, entries_after(None, 0));
    assert_matches!(read.end, ReadEnd::Verified(_));
    assert_eq!(missing(&store), 1);
}
