//! An archive that has everything, beside nodes that keep less (`POL-5`).

use std::assert_matches;

use osier_core::{NodeId, Role, testing::Chain};
use osier_session::{
    Mode,
    testing::{MemorySource, Pair, PairConfig},
};
use osier_status::{SyncEvent, TopicPhase};
use osier_sync::{Input, Output, SessionEvent, TopicSetup};

use crate::harness::{Harness, node, setup};

fn neighbor(harness: &mut Harness, up: bool) {
    harness.input(Input::Neighbor {
        topic: harness.topic,
        peer: node(2),
        up,
    });
}

/// Counts the adverse events, and lists the voucher of each `HistorySynced`.
fn summarize(events: &[SyncEvent]) -> (usize, Vec<NodeId>) {
    let bad = |event: &&SyncEvent| {
        matches!(
            event,
            SyncEvent::Behind { .. }
                | SyncEvent::HistorySyncFailed { .. }
                | SyncEvent::HistoryTruncated { .. }
        )
    };
    let complete = events.iter().filter_map(|event| match event {
        SyncEvent::HistorySynced(synced) => {
            assert!(synced.coverage.is_complete(), "{synced:?}");
            Some(synced.provider)
        }
        _ => None,
    });
    (events.iter().filter(bad).count(), complete.collect())
}

/// Runs ten seconds with all peers unreachable, and returns the events.
fn run_unreachable(harness: &mut Harness) -> Vec<SyncEvent> {
    let mut events = Vec::new();
    for _ in 0..20 {
        let outputs: Vec<_> = harness.outputs.drain(..).collect();
        for output in outputs {
            match output {
                Output::OpenSession(open) => harness.fail_dial(open.key),
                Output::Emit { event, .. } => events.push(event),
                _ => {}
            }
        }
        harness.advance(500);
    }
    events
}

/// The owner's history stays complete, with no floor, while a granted writer comes and goes.
#[test]
fn an_archive_stays_synced_while_a_writer_comes_and_goes() {
    let mut harness = Harness::open(1, 1, Role::Archive);
    harness.trust_as(2, Role::Peer);
    assert_eq!(
        summarize(&run_unreachable(&mut harness)),
        (0, vec![node(1)])
    );
    for _ in 0..3 {
        neighbor(&mut harness, true);
        let (_, key) = harness.take_opened().remove(0);
        harness.start_session(key, Mode::Equal);
        assert_eq!(harness.phase(), TopicPhase::Synced);
        harness.drain_session(key, &[]);
        assert_eq!(summarize(&harness.take_events()), (0, vec![node(1)]));
        neighbor(&mut harness, false);
        harness.input(Input::PeerLost { peer: node(2) });
        assert_eq!(
            summarize(&run_unreachable(&mut harness)),
            (0, vec![node(1)])
        );
    }
}

/// A writer that claims more is asked before the archive reports complete again, unless it leaves.
#[test]
fn a_writer_that_has_more_is_asked_first() {
    let mut harness = Harness::open(1, 1, Role::Archive);
    harness.trust_as(2, Role::Peer);
    neighbor(&mut harness, true);
    let (_, key) = harness.take_opened().remove(0);
    harness.drain_session(key, &[]);
    harness.receive_watermark(2, 9);
    harness.advance(1_000);
    assert_eq!(harness.phase(), TopicPhase::Behind);
    let (_, key) = harness.take_opened().remove(0);
    neighbor(&mut harness, false);
    assert_eq!(harness.phase(), TopicPhase::Behind, "it is being asked");
    harness.fail_dial(key);
    assert_eq!(harness.phase(), TopicPhase::Synced);
}

/// A session fetches a replay node's extra entries. The replay node's floor is irrelevant, because
/// this node has the earlier history.
#[test]
fn entries_from_a_replay_node_restore_completeness() {
    let chain = &mut Chain::in_topic(9, PairConfig::topic());
    let entries: Vec<_> = (0..3).map(|_| chain.next(b"x")).collect();
    let whole = MemorySource::with(1, &entries);
    let replay_node = MemorySource::with(2, &entries);
    replay_node.prune(PairConfig::topic(), entries[2].order_key());
    let drains = |harness: &mut Harness| {
        let (_, key) = harness.take_opened().remove(0);
        let mut pair = Pair::new(PairConfig::new(&whole, &replay_node));
        let event = SessionEvent::ClientEnded(pair.run().client_end().clone());
        harness.input(Input::Session { key, event });
    };
    let held = TopicSetup {
        newest: Some(entries[0].order_key()),
        ..setup(1, Role::Archive)
    };
    let mut harness = Harness::open_with_setup(1, 1, held);
    harness.trust_as(2, Role::Replay);
    neighbor(&mut harness, true);
    drains(&mut harness);
    assert_eq!(harness.phase(), TopicPhase::Synced);
    harness.receive_watermark(2, 9);
    harness.advance(1_000);
    assert_eq!(harness.phase(), TopicPhase::Behind);
    drains(&mut harness);
    assert_eq!(summarize(&harness.take_events()), (0, vec![node(1)]));
}

#[test]
fn the_only_archive_is_complete_by_itself_at_once() {
    let mut harness = Harness::open(1, 1, Role::Archive);
    let events = harness.take_events();
    assert_matches!(
        events[0],
        SyncEvent::State(_),
        "the present state comes first"
    );
    let synced = events.iter().find_map(|event| match event {
        SyncEvent::HistorySynced(synced) => Some(synced.clone()),
        _ => None,
    });
    let synced = synced.expect("an owner alone with its topic is complete");
    assert_eq!(synced.provider, node(1));
    assert_eq!(synced.session, None);
}
