//! Entries that are named and not held (`GOS-8`, `CMP-8`).

use osier_core::EntryHash;

use super::*;

/// An entry that names one which never was.
fn inventive() -> Verified<Entry> {
    let mut chain = Chain::in_topic(9, PairConfig::topic());
    chain.next_with(b"x", vec![EntryHash::from_bytes([0xee; 32])])
}

/// What is said at a start is true at once, not only after the first write.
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

/// A session ends, and what it ends on is not all reported yet: gossip has opened a hole meanwhile,
/// of which the session says nothing.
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
