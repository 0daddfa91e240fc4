//! Referenced but missing entries (`GOS-8`, `CMP-8`).

use osier_core::{Entry, EntryHash, Role, Verified, testing::Chain};
use osier_session::{Mode, testing::PairConfig};
use osier_status::{SyncEvent, TopicPhase};
use osier_sync::TopicSetup;

use crate::harness::{Harness, count_behind, setup};

/// An entry that links to a nonexistent one.
fn entry_with_dangling_link() -> Verified<Entry> {
    let mut chain = Chain::in_topic(9, PairConfig::topic());
    chain.next_with(b"x", vec![EntryHash::from_bytes([0xee; 32])])
}

/// The status is correct at startup, before the first write.
#[test]
fn holes_are_known_from_the_start() {
    let setup = TopicSetup {
        holes: 2,
        ..setup(1, Role::Archive)
    };
    let mut harness = Harness::open_with_setup(1, 1, setup);
    let state = harness.engine.state(harness.topic, harness.clock());
    assert_eq!(state.map(|state| state.holes), Some(2));
    let said = harness
        .take_events()
        .into_iter()
        .find_map(|event| match event {
            SyncEvent::HistorySynced(synced) => Some(synced.dangling),
            _ => None,
        });
    assert_eq!(said, Some(2));
}

/// Gossip opens a hole before a finished session is fully reported. The session does not cover that
/// hole.
#[test]
fn a_hole_that_opens_after_a_session_causes_a_resync() {
    let mut harness = Harness::open(2, 1, Role::Peer);
    let (_, key) = harness.take_opened().pop().expect("the owner is asked");
    harness.start_session(key, Mode::Equal);
    harness.receive_entry(9, 1);
    harness.drain_session(key, &[]);
    harness.finish_commits();
    assert_eq!(harness.phase(), TopicPhase::Synced);
    harness.advance(1_000);
    assert_eq!(count_behind(&mut harness), 1);
}

/// A dangling hole is accepted. If it is filled later, the next hole still causes a resync.
#[test]
fn a_new_hole_causes_a_resync_after_an_accepted_one_is_filled() {
    let theirs = [entry_with_dangling_link()];
    let mut harness = Harness::open(2, 1, Role::Peer);
    let (_, key) = harness.take_opened().pop().expect("the owner is asked");
    harness.start_session(key, Mode::Equal);
    harness.receive_entry(9, 1);
    harness.finish_commits();
    harness.drain_session(key, &theirs);
    harness.advance(1_000);
    assert_eq!(count_behind(&mut harness), 0, "both have it");
    for (author, holes, expected) in [(10, 0, 0), (11, 1, 1)] {
        harness.receive_entry(author, holes);
        harness.finish_commits();
        harness.advance(1_000);
        assert_eq!(count_behind(&mut harness), expected);
    }
}
