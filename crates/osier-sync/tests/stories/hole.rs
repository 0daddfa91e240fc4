//! Referenced but missing entries (`GOS-8`, `CMP-8`).

use osier_core::EntryHash;

use super::*;

/// An entry that links to a nonexistent one.
fn inventive() -> Verified<Entry> {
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
    let mut desk = Desk::begin(1, 1, setup);
    let state = desk.engine.state(desk.topic, desk.clock());
    assert_eq!(state.map(|state| state.holes), Some(2));
    let said = desk.events().into_iter().find_map(|event| match event {
        SyncEvent::HistorySynced(synced) => Some(synced.dangling),
        _ => None,
    });
    assert_eq!(said, Some(2));
}

/// Gossip opens a hole before a finished session is fully reported. The session does not cover that
/// hole.
#[test]
fn a_session_accounts_for_no_hole_that_came_after_it() {
    let mut desk = Desk::open(2, 1, Role::Peer);
    let (_, key) = desk.opened().pop().expect("the owner is asked");
    desk.starts(key, Mode::Equal);
    desk.gossips(9, 1);
    desk.drains_one_of(key, &[]);
    desk.store();
    assert_eq!(desk.phase(), TopicPhase::Synced);
    desk.pass(1_000);
    assert_eq!(count_behind(&mut desk), 1);
}

/// A dangling hole is accepted. If it is filled later, the next hole still causes a resync.
#[test]
fn an_accepted_hole_makes_no_room_for_another() {
    let theirs = [inventive()];
    let mut desk = Desk::open(2, 1, Role::Peer);
    let (_, key) = desk.opened().pop().expect("the owner is asked");
    desk.starts(key, Mode::Equal);
    desk.gossips(9, 1);
    desk.store();
    desk.drains_one_of(key, &theirs);
    desk.pass(1_000);
    assert_eq!(count_behind(&mut desk), 0, "both have it");
    for (author, holes, expected) in [(10, 0, 0), (11, 1, 1)] {
        desk.gossips(author, holes);
        desk.store();
        desk.pass(1_000);
        assert_eq!(count_behind(&mut desk), expected);
    }
}
