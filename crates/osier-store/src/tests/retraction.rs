//! Retractions (`specs/14-retraction.md`).

use std::{fs, path::Path, slice::from_ref};

use bytes::Bytes;
use osier_core::{
    Control, DropReason, Entry, Kind, NodeId, Retraction, Role, StoreId, Ticket, TopicSecret,
    Verified, Writing,
    testing::{Chain, secret, topic},
};
use osier_view::View;
use proptest::prelude::*;
use redb::ReadableTableMetadata;

use super::missing_text::without;
use crate::{
    Batch, ControlRow, InsertOutcome, Retention, Store, StoreOptions, TopicNo, TopicRecord, log,
    offload::testing::MemoryBucket,
    schema::{ReadTables, key, table::remove_range},
    testing::SimDisk,
};

pub(super) const ID: StoreId = StoreId::from_bytes([6; 16]);
pub(super) const NO: TopicNo = TopicNo(1);
pub(super) const OWNER: u64 = 0;

pub(super) fn node(n: u64) -> NodeId {
    secret(n).node_id()
}

pub(super) fn configured(store: Store, writing: Writing, retention: Retention) -> Store {
    let key = TopicSecret::from_bytes([3; 32]);
    let ticket = Ticket::of(writing, node(OWNER), key, "lobby").unwrap();
    let record = TopicRecord {
        ticket: ticket.to_string().into_bytes(),
        role: Role::Archive,
        retention,
        policy: Vec::new(),
    };
    store.set_topic(topic(), &record).unwrap();
    store
}

pub(super) fn in_memory(writing: Writing, retention: Retention) -> Store {
    configured(Store::in_memory(ID).unwrap(), writing, retention)
}

pub(super) fn open(disk: &SimDisk) -> Store {
    let options = StoreOptions::new().cache_bytes(1 << 20);
    disk.open(options, ID).unwrap()
}

pub(super) fn commit(store: &Store, entries: &[Verified<Entry>]) -> Vec<InsertOutcome> {
    let mut batch = Batch::new();
    batch.extend(entries.iter().cloned());
    for entry in entries {
        if let Some(control) = Control::of(entry) {
            let row = ControlRow {
                seq: entry.header().seq(),
                hash: entry.hash(),
                bytes: control.to_bytes().into(),
            };
            batch.keep_control(topic(), row);
        }
    }
    let committed = store.commit(&batch).unwrap();
    let outcomes = &committed.topics[&topic()].entries;
    outcomes.iter().map(|(_, outcome)| *outcome).collect()
}

/// Whether the stored entry has its text. If not, all of it must be gone as deleted.
fn has_text(store: &Store, entry: &Entry) -> bool {
    let view = store.snapshot(topic()).unwrap();
    let stored = log::trusted(view.entry(&entry.hash()).unwrap().unwrap()).unwrap();
    let mut reasons = stored.items().iter().map(osier_core::Item::reason);
    assert!(stored.has_all_text() || reasons.all(|why| why == Some(DropReason::Deleted)));
    stored.has_all_text()
}

pub(super) fn missing(store: &Store) -> u64 {
    let view = store.snapshot(topic()).unwrap();
    view.missing_text().unwrap().items
}

pub(super) fn assert_clean(store: &Store) {
    assert_eq!(store.check(&mut |_, _| {}).unwrap().findings, []);
}

fn rows(store: &Store) -> (u64, u64) {
    let tables = ReadTables::open(&store.begin_read().unwrap()).unwrap();
    let records = tables.retraction.len().unwrap();
    (records, tables.retraction_due.len().unwrap())
}

pub(super) fn is_in_a_file(folder: &Path, text: &str) -> bool {
    let mut files = fs::read_dir(folder).unwrap();
    files.any(|file| {
        let bytes = fs::read(file.unwrap().path()).unwrap();
        String::from_utf8_lossy(&bytes).contains(text)
    })
}

/// Each step is an author, and a kind or an earlier entry to retract.
fn history(steps: &[(u64, u16, usize)]) -> Vec<Verified<Entry>> {
    let mut chains: Vec<Chain> = (0..3).map(Chain::new).collect();
    let mut entries: Vec<Verified<Entry>> = Vec::new();
    for &(author, kind, target) in steps {
        let chain = &mut chains[usize::try_from(author).unwrap()];
        let entry = match (kind, entries.len()) {
            (2 | 3, count @ 1..) => chain.retract(entries[target % count].hash()),
            (2 | 3, _) => chain.next(&vec![7; 20_000]),
            (0 | 1, _) => chain.next_of(Kind::from_u16(kind), vec![Bytes::from_static(b"text")]),
            _ => chain.next_of(Kind::MODERATION, vec![Bytes::from_static(b"text")]),
        };
        entries.push(entry);
    }
    entries
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, failure_persistence: None, ..ProptestConfig::default() })]

    /// RET-2, RET-3, RET-4: in any order and batching, with copies that lack their text, deferred
    /// commits and crashes.
    #[test]
    fn the_result_depends_only_on_the_set_of_entries(
        steps in prop::collection::vec((0_u64..3, 0_u16..5, 0_usize..16), 1..16),
        arrivals in prop::collection::vec(prop::collection::vec((0_usize..16, any::<bool>()), 1..4), 0..10),
        crash_at in 0_usize..20,
    ) {
        let entries = history(&steps);
        let mut batches: Vec<Vec<Verified<Entry>>> = Vec::new();
        for arrival in arrivals {
            let copy = |(at, is_whole): (usize, bool)| {
                let entry = &entries[at % entries.len()];
                if is_whole { entry.clone() } else { without(entry, &[0]) }
            };
            batches.push(arrival.into_iter().map(copy).collect());
        }
        batches.extend(entries.iter().map(|entry| vec![entry.clone()]));
        let mut disk = SimDisk::new();
        let mut store = configured(open(&disk), Writing::Open, Retention::All);
        for (at, batch) in batches.iter().enumerate() {
            commit(&store, batch);
            if at == crash_at {
                disk = disk.crash(1);
                store = open(&disk);
            }
        }
        for entry in &entries {
            let is_retracted = entry.header().kind().get() < 2 && entries.iter().any(|record| {
                Retraction::of(record) == Some(Retraction::new(entry.hash()))
                    && [node(OWNER), entry.signer()].contains(&record.signer())
            });
            assert_eq!(has_text(&store, entry), !is_retracted);
            assert_eq!(store.is_retracted(entry).unwrap(), is_retracted);
        }
        assert_eq!(missing(&store), 0);
        assert_clean(&store);
    }
}

/// RET-4: only a record with effect explains text that is absent.
#[test]
fn absent_text_is_missing_until_a_record_explains_it() {
    let store = in_memory(Writing::Open, Retention::All);
    let mut author = Chain::new(1);
    let message = author.next(b"text");
    let hash = message.hash();
    commit(
        &store,
        &[without(&message, &[0]), Chain::new(2).retract(hash)],
    );
    assert_eq!(missing(&store), 1);
    let record = author.retract(hash);
    commit(&store, from_ref(&record));
    assert_eq!(missing(&store), 0);
    assert_eq!(
        commit(&store, from_ref(&message)),
        [InsertOutcome::Duplicate]
    );
    assert!(!has_text(&store, &message));

    let mut signers = [node(1), node(2)];
    signers.sort_unstable();
    assert_eq!(store.retractors(topic(), hash).unwrap(), signers);
    let by = |n: u64| store.retraction_by(topic(), hash, node(n)).unwrap();
    assert_eq!([by(1), by(OWNER)], [Some(record.hash()), None]);
    assert!(store.remove_topic(topic()).unwrap());
    assert_eq!(rows(&store), (0, 0));
}

/// RET-3: the fast path for small commits stays in use, except for a retracted message.
#[test]
fn a_retracted_message_is_not_deferred() {
    let disk = SimDisk::new();
    let store = configured(open(&disk), Writing::Open, Retention::All);
    let mut author = Chain::new(1);
    let messages = [(); 4].map(|()| author.next(b"text"));
    commit(&store, &[Chain::new(OWNER).retract(messages[3].hash())]);
    let mut deferred = Vec::new();
    for message in &messages {
        commit(&store, from_ref(message));
        deferred.push(store.inner.backlog.lock().is_some());
    }
    assert_eq!(deferred, [false, true, true, false]);
    assert!(!has_text(&store, &messages[3]));
}

/// RET-5: a record that a revocation excludes explains nothing.
#[test]
fn a_revoked_record_gives_no_text_back() {
    let store = in_memory(Writing::Granted, Retention::All);
    let mut owner = Chain::new(OWNER);
    let mut say = |control: Control| owner.next_of(Kind::CONTROL, vec![control.to_bytes().into()]);
    let mut author = Chain::new(1);
    let message = author.next(b"text");
    let record = author.retract(message.hash());
    commit(&store, &[message.clone(), record]);
    assert_eq!(rows(&store).0, 0, "both are in quarantine");
    let grant = Control::Grant {
        node: node(1),
        rank: 5,
        role: Role::Peer,
    };
    commit(&store, &[say(grant)]);
    assert!(!has_text(&store, &message));
    assert_eq!(missing(&store), 0);

    let revocation = Control::Revoke {
        node: node(1),
        last: Some((message.header().seq(), message.hash())),
    };
    commit(&store, &[say(revocation)]);
    assert_eq!((rows(&store).0, missing(&store)), (0, 0));
    commit(&store, from_ref(&message));
    assert!(!has_text(&store, &message));
    assert_clean(&store);
}

/// RET-5: pruning a record does not bring the text back, and one below the floor still counts.
#[test]
fn a_replay_node_applies_records_that_it_does_not_keep() {
    let store = in_memory(Writing::Open, Retention::Newest { entries: 3 });
    let mut author = Chain::new(1);
    let messages = [9_000, 9_001].map(|ms| author.at(ms).next(b"text"));
    let mut owner = Chain::new(OWNER);
    let pruned = owner.at(1_000).retract(messages[0].hash());
    let rejected = owner.at(2_000).retract(messages[1].hash());
    let later = [3_000, 9_002].map(|ms| owner.at(ms).next(b"later"));
    commit(&store, &[&messages[..], &[pruned], &later].concat());
    store.prune(topic(), 10_000, None).unwrap();
    assert_eq!(commit(&store, &[rejected]), [InsertOutcome::BelowFloor]);
    commit(&store, &messages);
    assert!(messages.iter().all(|message| !has_text(&store, message)));
    assert_eq!((rows(&store).0, missing(&store)), (0, 0));
    assert_clean(&store);
}

/// RET-6: a commit does not need the bucket, and the record stays on disk.
#[test]
fn an_offloaded_message_is_retracted_once_the_bucket_answers() {
    let store = in_memory(Writing::Open, Retention::Newest { entries: 1 });
    let bucket = MemoryBucket::of(&store);
    let mut author = Chain::new(1);
    let messages = [(); 4].map(|()| author.next(b"text"));
    commit(&store, &messages);
    bucket.archive(&store, topic());
    bucket.set_down(true);
    let record = author.retract(messages[0].hash());
    commit(&store, &[record, Chain::new(2).retract(messages[1].hash())]);
    assert!(store.take_retraction_flag());
    assert!(store.finish_retractions().is_err());
    assert_eq!(rows(&store), (2, 2));

    bucket.set_down(false);
    store.finish_retractions().unwrap();
    assert_eq!(rows(&store), (2, 0));
    assert!(!has_text(&store, &messages[0]));
    assert!(has_text(&store, &messages[1]));
    commit(&store, &[author.next(b"newest")]);
    bucket.archive(&store, topic());
    assert_clean(&store);
}

/// RET-6: from the write-ahead log, free pages and the unused ends of pages, in a running store and
/// in one that closes.
#[test]
fn retracted_text_leaves_all_files() {
    let folder = tempfile::tempdir().unwrap();
    let store = Store::open(&folder.path().join("store"), ID).unwrap();
    let mut author = Chain::new(1);
    let words = ["<first>", "<second>", "<kept>"];
    let mut messages = Vec::new();
    for at in 0..60 {
        let times = if at % 20 == 19 { 3_000 } else { 30 };
        messages.push(author.next(words[at % 3].repeat(times).as_bytes()));
        commit(&store, &messages[at..]);
    }
    let mut retract = |store: &Store, first: usize| {
        let targets = messages.iter().skip(first).step_by(3);
        let records: Vec<_> = targets
            .map(|target| author.retract(target.hash()))
            .collect();
        commit(store, &records);
    };
    retract(&store, 0);
    assert!(store.take_retraction_flag());
    assert!(is_in_a_file(folder.path(), words[0]));
    store.scrub().unwrap();
    assert!(!is_in_a_file(folder.path(), words[0]));
    retract(&store, 1);
    drop(store);
    assert!(!is_in_a_file(folder.path(), words[1]));
    assert!(is_in_a_file(folder.path(), words[2]));
}

/// RET-7.
#[test]
fn records_that_an_older_release_has_stored_are_applied() {
    let disk = SimDisk::new();
    let store = configured(open(&disk), Writing::Open, Retention::All);
    let mut author = Chain::new(1);
    let messages = [(); 2].map(|()| author.next(b"text"));
    commit(&store, &messages);
    commit(&store, &[author.retract(messages[0].hash())]);
    // The state that an older release leaves.
    let undone = store.write("undo retractions in", |txn| {
        let tables = &mut txn.tables;
        let lsn = tables.lsn_of(NO, &messages[0].hash())?;
        log::rewrite(tables, NO, lsn, &messages[0])?;
        remove_range(&mut tables.retraction, key::prefix(NO))?;
        remove_range(&mut tables.retraction_due, key::prefix(NO))?;
        remove_range(&mut tables.retraction_searched, key::prefix(NO))
    });
    undone.unwrap();
    assert!(!store.check(&mut |_, _| {}).unwrap().is_clean());
    // As in a replay, this append must not count as a search.
    commit(&store, &[author.next(b"later")]);
    drop(store);

    let store = open(&disk);
    assert!(!has_text(&store, &messages[0]));
    assert!(has_text(&store, &messages[1]));
    assert_clean(&store);
}
