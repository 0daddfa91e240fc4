//! When a topic falls behind, and when it catches up (`CMP-33`, `CMP-216`).

use osier_core::{Entry, EntryHash, Role, Seq, StateHash, Verified, testing::Chain};
use osier_session::{
    ClientEnd, Gossip, Lsn, Mode, Summary, Watermark,
    testing::{MemorySource, Pair, PairConfig},
};
use osier_status::{BehindCause, Convergence, SyncEvent, TopicPhase};
use osier_sync::{Input, Output, SessionEvent};

use crate::harness::{Harness, count_behind, node};

/// A gossiped summary may predate an entry that its signer announced, so the entry stays missing.
#[test]
fn an_announced_entry_stays_missing_after_a_matching_watermark() {
    let mut harness = Harness::open(2, 1, Role::Peer);
    harness.drain_empty();
    let entry = Chain::in_topic(9, harness.topic).next(b"x");
    let mut summary = Summary::empty();
    summary.set.insert(&entry.hash());
    summary.state = StateHash::from_bytes(*entry.hash().as_bytes());
    let hash = EntryHash::from_bytes([8; 32]);
    let author = node(1);
    let seq = Seq::FIRST;
    let len = 5_000;
    harness.receive_gossip(
        1,
        Gossip::Announce {
            hash,
            author,
            seq,
            len,
        },
    );
    let last = Lsn::new(1);
    harness.receive_gossip(1, Gossip::Watermark(Watermark { summary, last }));
    harness.receive_gossip(9, Gossip::Live(entry.to_wire()));
    harness.finish_commits();
    // The fetch gets no answer (`GOS-20`).
    harness.advance(4_000);
    assert_eq!(count_behind(&mut harness), 1);
}

/// A session is no evidence about a later loss, even if another session has since repaired it
/// (`CMP-216`).
#[test]
fn a_session_that_predates_a_loss_does_not_count() {
    let mut harness = Harness::open(2, 1, Role::Peer);
    harness.trust_as(3, Role::Replay);
    let (_, first) = harness.take_opened().remove(0);
    harness.drain_session(first, &[]);
    let (verifier, before) = harness.take_opened().remove(0);
    harness.start_session(before, Mode::Ranges);
    harness.advance(10);
    harness.input(Input::GossipLagged {
        topic: harness.topic,
    });
    harness.advance(2_500);
    let (other, after) = harness.take_opened().remove(0);
    assert_ne!(other, verifier);
    harness.drain_session(after, &[]);
    assert_eq!(harness.phase(), TopicPhase::Synced);
    harness.outputs.clear();
    harness.drain_session(before, &[]);
    let outcome = harness
        .take_events()
        .into_iter()
        .find_map(|event| match event {
            SyncEvent::SyncEnded { outcome, .. } => Some(outcome),
            _ => None,
        });
    assert_eq!(outcome, Some("overtaken"));
}

/// `CMP-33`: a comparison fetches extra entries from one provider while the other catches up too.
/// Agreement is reported again, and the synced state is never withdrawn.
#[test]
fn a_healed_partition_does_not_report_behind() {
    let mut harness = Harness::open(2, 1, Role::Peer);
    harness.trust_archive(3);
    for _ in 0..3 {
        for (_, key) in harness.take_opened() {
            harness.start_session(key, Mode::Equal);
            harness.drain_session(key, &[]);
        }
        harness.advance(1_000);
    }
    let entry = Chain::in_topic(9, harness.topic).next(b"x");
    let mut told = Vec::new();
    // Periodic comparisons are skipped while both have agreed lately, for up to 15 minutes.
    let is_synced = |event: &&SyncEvent| matches!(event, SyncEvent::HistorySynced(_));
    for _ in 0..200 {
        if told.iter().filter(is_synced).count() == 2 {
            break;
        }
        harness.advance(5_000);
        for (_, key) in harness.take_opened() {
            harness.start_session(key, Mode::Empty);
            let entries = vec![entry.clone()];
            let batch = 0;
            let token = None;
            let event = SessionEvent::Ingest {
                batch,
                entries,
                token,
            };
            harness.input(Input::Session { key, event });
            harness.finish_commits();
            let theirs = Chain::in_topic(9, PairConfig::topic()).next(b"x");
            let event = SessionEvent::ClientEnded(sent_by(&[theirs]));
            harness.input(Input::Session { key, event });
        }
        let outputs: Vec<_> = harness.outputs.drain(..).collect();
        for output in outputs {
            match output {
                Output::Emit { event, .. } => told.push(event),
                other => harness.outputs.push_back(other),
            }
        }
    }
    let behind = told.iter().find(|e| matches!(e, SyncEvent::Behind { .. }));
    assert_eq!(behind, None);
    let agreements = told.iter().filter_map(|event| match event {
        SyncEvent::HistorySynced(synced) => Some(synced.convergence == Convergence::Diverged),
        _ => None,
    });
    assert_eq!(agreements.collect::<Vec<_>>(), [true, false]);
}

/// The end of a session in which a provider sends all of these.
fn sent_by(theirs: &[Verified<Entry>]) -> ClientEnd {
    let sources = (MemorySource::with(1, &[]), MemorySource::with(2, theirs));
    let mut pair = Pair::new(PairConfig::new(&sources.0, &sources.1));
    pair.run();
    pair.client_ends.pop().expect("it has an end")
}

/// An unreachable peer is redialled, but reported only once per outage.
#[test]
fn failed_retries_are_not_reported_again() {
    for silent_ms in [0, 6_000] {
        let mut harness = Harness::open(2, 1, Role::Peer);
        assert_eq!(fail_every_dial(&mut harness, silent_ms), (1, true));
        harness.receive_request(1);
        harness.input(Input::PeerLost { peer: node(1) });
        assert_eq!(fail_every_dial(&mut harness, silent_ms), (1, true));
    }
}

/// Fails each dial after `silent_ms`. Returns the report count and whether it kept dialling.
fn fail_every_dial(harness: &mut Harness, silent_ms: u64) -> (usize, bool) {
    let mut told = 0;
    let mut tries = 0;
    for _ in 0..600 {
        let outputs: Vec<_> = harness.outputs.drain(..).collect();
        for output in outputs {
            match output {
                Output::OpenSession(open) => {
                    tries += 1;
                    harness.advance(silent_ms);
                    harness.fail_dial(open.key);
                }
                Output::Emit { event, .. } => {
                    told += usize::from(matches!(event, SyncEvent::HistorySyncDegraded { .. }));
                }
                _ => {}
            }
        }
        harness.advance(500);
    }
    (told, tries > 3)
}

/// case IR-02: dropped gossip alone triggers a session, and no provider counts as synced until one
/// finishes.
#[test]
fn case_ir_02_a_lag_opens_a_session() {
    let mut harness = Harness::open(2, 0, Role::Peer);
    harness.input(Input::Neighbor {
        topic: harness.topic,
        peer: node(0),
        up: true,
    });
    harness.drain_empty();
    harness.advance(5_000);
    assert_eq!(harness.phase(), TopicPhase::Synced);
    assert_eq!(harness.count_opened(), 0, "nothing is in doubt");
    harness.input(Input::GossipLagged {
        topic: harness.topic,
    });
    assert_eq!(harness.phase(), TopicPhase::Behind);
    let lagged = BehindCause::GossipLagged;
    let events = harness.take_events();
    let told = |e: &SyncEvent| matches!(e, SyncEvent::Behind { cause, .. } if *cause == lagged);
    assert_eq!(events.iter().filter(|e| told(e)).count(), 1, "{events:?}");
    harness.advance(1_000);
    harness.drain_empty();
    assert_eq!(harness.phase(), TopicPhase::Synced);
}
