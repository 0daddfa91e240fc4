//! An archive that has everything, beside nodes that keep less (`POL-5`).

use super::*;

fn neighbor(desk: &mut Desk, up: bool) {
    desk.give(Input::Neighbor {
        topic: desk.topic,
        peer: node(2),
        up,
    });
}

/// Counts the adverse events, and lists the voucher of each `HistorySynced`.
fn told(events: &[SyncEvent]) -> (usize, Vec<NodeId>) {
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
fn away(desk: &mut Desk) -> Vec<SyncEvent> {
    let mut events = Vec::new();
    for _ in 0..20 {
        let outputs: Vec<_> = desk.outputs.drain(..).collect();
        for output in outputs {
            match output {
                Output::OpenSession(open) => desk.unreachable(open.key),
                Output::Emit { event, .. } => events.push(event),
                _ => {}
            }
        }
        desk.pass(500);
    }
    events
}

/// The owner's history stays complete, with no floor, while a granted writer comes and goes.
#[test]
fn a_writer_who_comes_and_goes_takes_nothing_back() {
    let mut desk = Desk::open(1, 1, Role::Archive);
    desk.trusts_as(2, Role::Peer);
    assert_eq!(told(&away(&mut desk)), (0, vec![node(1)]));
    for _ in 0..3 {
        neighbor(&mut desk, true);
        let (_, key) = desk.opened().remove(0);
        desk.starts(key, Mode::Equal);
        assert_eq!(desk.phase(), TopicPhase::Synced);
        desk.drains_one_of(key, &[]);
        assert_eq!(told(&desk.events()), (0, vec![node(1)]));
        neighbor(&mut desk, false);
        desk.give(Input::PeerLost { peer: node(2) });
        assert_eq!(told(&away(&mut desk)), (0, vec![node(1)]));
    }
}

/// A writer that claims more is asked before the archive reports complete again, unless it leaves.
#[test]
fn a_writer_that_has_more_is_asked_first() {
    let mut desk = Desk::open(1, 1, Role::Archive);
    desk.trusts_as(2, Role::Peer);
    neighbor(&mut desk, true);
    let (_, key) = desk.opened().remove(0);
    desk.drains_one_of(key, &[]);
    desk.hear_watermark(2, 9);
    desk.pass(1_000);
    assert_eq!(desk.phase(), TopicPhase::Behind);
    let (_, key) = desk.opened().remove(0);
    neighbor(&mut desk, false);
    assert_eq!(desk.phase(), TopicPhase::Behind, "it is being asked");
    desk.unreachable(key);
    assert_eq!(desk.phase(), TopicPhase::Synced);
}

/// A session fetches a ring's extra entries. The ring's floor is irrelevant, because this node has
/// the earlier history.
#[test]
fn what_a_ring_has_brought_is_not_missed() {
    let chain = &mut Chain::in_topic(9, PairConfig::topic());
    let entries: Vec<_> = (0..3).map(|_| chain.next(b"x")).collect();
    let whole = MemorySource::with(1, &entries);
    let ring = MemorySource::with(2, &entries);
    ring.prune(PairConfig::topic(), entries[2].order_key());
    let drains = |desk: &mut Desk| {
        let (_, key) = desk.opened().remove(0);
        let mut pair = Pair::new(PairConfig::new(&whole, &ring));
        let event = SessionEvent::ClientEnded(pair.run().client_end().clone());
        desk.give(Input::Session { key, event });
    };
    let held = TopicSetup {
        newest: Some(entries[0].order_key()),
        ..setup(1, Role::Archive)
    };
    let mut desk = Desk::begin(1, 1, held);
    desk.trusts_as(2, Role::Replay);
    neighbor(&mut desk, true);
    drains(&mut desk);
    assert_eq!(desk.phase(), TopicPhase::Synced);
    desk.hear_watermark(2, 9);
    desk.pass(1_000);
    assert_eq!(desk.phase(), TopicPhase::Behind);
    drains(&mut desk);
    assert_eq!(told(&desk.events()), (0, vec![node(1)]));
}
