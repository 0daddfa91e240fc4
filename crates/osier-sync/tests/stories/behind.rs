//! When a topic falls behind, and when it catches up (`CMP-33`).

use osier_core::{EntryHash, Seq, testing::Chain};
use osier_status::Convergence;

use super::*;

/// A gossiped summary may predate an entry that its signer announced, so the entry stays missing.
#[test]
fn a_named_entry_is_not_forgotten_over_a_summary() {
    let mut desk = Desk::open(2, 1, Role::Peer);
    desk.drains();
    let entry = Chain::in_topic(9, desk.topic).next(b"x");
    let mut summary = Summary::empty();
    summary.set.insert(&entry.hash());
    summary.state = StateHash::from_bytes(*entry.hash().as_bytes());
    let hash = EntryHash::from_bytes([8; 32]);
    let author = node(1);
    let seq = Seq::FIRST;
    let len = 5_000;
    desk.hear(
        1,
        Gossip::Announce {
            hash,
            author,
            seq,
            len,
        },
    );
    let last = Lsn::new(1);
    desk.hear(1, Gossip::Watermark(Watermark { summary, last }));
    desk.hear(9, Gossip::Live(entry.to_wire()));
    desk.store();
    desk.pass(1_000);
    assert_eq!(count_behind(&mut desk), 1);
}

/// A session is no evidence about a later loss, even if another session has since repaired it.
#[test]
fn a_session_that_predates_a_loss_does_not_count() {
    let mut desk = Desk::open(2, 1, Role::Peer);
    desk.trusts_as(3, Role::Replay);
    let (_, first) = desk.opened().remove(0);
    desk.drains_one_of(first, &[]);
    let (verifier, before) = desk.opened().remove(0);
    desk.starts(before, Mode::Ranges);
    desk.pass(10);
    desk.give(Input::GossipLagged { topic: desk.topic });
    desk.pass(2_500);
    let (other, after) = desk.opened().remove(0);
    assert_ne!(other, verifier);
    desk.drains_one_of(after, &[]);
    assert_eq!(desk.phase(), TopicPhase::Synced);
    desk.outputs.clear();
    desk.drains_one_of(before, &[]);
    let outcome = desk.events().into_iter().find_map(|event| match event {
        SyncEvent::SyncEnded { outcome, .. } => Some(outcome),
        _ => None,
    });
    assert_eq!(outcome, Some("overtaken"));
}

/// `CMP-33`: an audit fetches extra entries from one provider while the other catches up too.
/// Agreement is reported again, and the synced state is never withdrawn.
#[test]
fn a_healed_partition_does_not_report_behind() {
    let mut desk = Desk::open(2, 1, Role::Peer);
    desk.trusts(3);
    for _ in 0..3 {
        for (_, key) in desk.opened() {
            desk.starts(key, Mode::Equal);
            desk.drains_one_of(key, &[]);
        }
        desk.pass(1_000);
    }
    let entry = Chain::in_topic(9, desk.topic).next(b"x");
    let mut told = Vec::new();
    // Periodic comparisons are skipped while both have agreed lately, for up to 15 minutes.
    let is_said = |event: &&SyncEvent| matches!(event, SyncEvent::HistorySynced(_));
    for _ in 0..200 {
        if told.iter().filter(is_said).count() == 2 {
            break;
        }
        desk.pass(5_000);
        for (_, key) in desk.opened() {
            desk.starts(key, Mode::Empty);
            let entries = vec![entry.clone()];
            let batch = 0;
            let token = None;
            let event = SessionEvent::Ingest {
                batch,
                entries,
                token,
            };
            desk.give(Input::Session { key, event });
            desk.store();
            let theirs = Chain::in_topic(9, PairConfig::topic()).next(b"x");
            let event = SessionEvent::ClientEnded(sent_by(&[theirs]));
            desk.give(Input::Session { key, event });
        }
        let outputs: Vec<_> = desk.outputs.drain(..).collect();
        for output in outputs {
            match output {
                Output::Emit { event, .. } => told.push(event),
                other => desk.outputs.push_back(other),
            }
        }
    }
    let doubt = told.iter().find(|e| matches!(e, SyncEvent::Behind { .. }));
    assert_eq!(doubt, None);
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
        let mut desk = Desk::open(2, 1, Role::Peer);
        assert_eq!(tries_in_vain(&mut desk, silent_ms), (1, true));
        desk.is_asked_by(1);
        desk.give(Input::PeerLost { peer: node(1) });
        assert_eq!(tries_in_vain(&mut desk, silent_ms), (1, true));
    }
}

/// Fails each dial after `silent_ms`. Returns the report count and whether it kept dialling.
fn tries_in_vain(desk: &mut Desk, silent_ms: u64) -> (usize, bool) {
    let mut told = 0;
    let mut tries = 0;
    for _ in 0..600 {
        let outputs: Vec<_> = desk.outputs.drain(..).collect();
        for output in outputs {
            match output {
                Output::OpenSession(open) => {
                    tries += 1;
                    desk.pass(silent_ms);
                    desk.unreachable(open.key);
                }
                Output::Emit { event, .. } => {
                    told += usize::from(matches!(event, SyncEvent::HistorySyncDegraded { .. }));
                }
                _ => {}
            }
        }
        desk.pass(500);
    }
    (told, tries > 3)
}
