//! A replay node's proven window follows the archive, also below the node's floor (`TML-12`).

use osier_core::{EntryHash, testing::Chain};
use osier_session::{Lsn, limit::UPDATE_ENTRIES_MAX};
use osier_sim::{Action, MS, NodeSpec, SEC, World};
use osier_sync::{Removal, TimelineId};

use super::support::{no_violation, start_all, world};

const ARCHIVE: usize = 0;
const REPLAY: usize = 1;
const PEER: usize = 2;

/// More than a member makes up for (`TML-17`).
const UNCORRECTED_MS: i64 = 48 * 3_600_000;

fn write(world: &mut World, node: usize, count: u64) {
    for _ in 0..count {
        world.publish(node, 0, 1);
        world.run_for(30 * MS);
    }
}

/// Returns the first message too, which is the peer's.
fn three_nodes() -> (World, EntryHash) {
    let mut world = world(vec![
        NodeSpec::archive(),
        NodeSpec::replay(5),
        NodeSpec::peer(),
    ]);
    start_all(&mut world);
    world.run_for(5 * SEC);
    write(&mut world, PEER, 1);
    world.run_for(SEC);
    let (_, first) = world.read_log(ARCHIVE, 0, Lsn::START)[0];
    (world, first)
}

/// A window on all 31 messages, most of which the replay node has pruned.
fn open_below_the_floor(world: &mut World) -> TimelineId {
    write(world, ARCHIVE, 30);
    world.run_for(5 * SEC);
    let timeline = world.open_timeline(REPLAY, 0, None, 100);
    assert_shows(world, timeline, 31);
    timeline
}

/// After five seconds.
fn assert_shows(world: &mut World, timeline: TimelineId, count: usize) {
    world.run_for(5 * SEC);
    no_violation(world);
    let screen = world.screen(timeline);
    assert_eq!((screen.messages.len(), screen.unproven), (count, None));
}

fn set_clock(world: &mut World, node: usize, by_ms: i64) {
    world.act(&Action::WallJump { node, by_ms });
    world.run_for(10 * SEC);
}

#[test]
fn late_messages_appear_although_their_tip_came_first() {
    let (mut world, _) = three_nodes();
    world.partition(&[PEER], &[ARCHIVE, REPLAY]);
    world.run_for(40 * SEC);
    write(&mut world, PEER, 4);
    let timeline = open_below_the_floor(&mut world);
    world.reconnect(&[PEER], &[REPLAY]);
    world.run_for(60 * SEC);
    world.reconnect(&[PEER], &[ARCHIVE]);
    assert!(world.run_while(90 * SEC, |world| world.stored_count(ARCHIVE, 0) < 35));
    assert_shows(&mut world, timeline, 35);
}

#[test]
fn a_slow_clock_hides_neither_messages_nor_retractions() {
    let (mut world, first) = three_nodes();
    set_clock(&mut world, PEER, -UNCORRECTED_MS);
    let timeline = open_below_the_floor(&mut world);
    world.retract(PEER, 0, first);
    world.publish(PEER, 0, 3);
    assert_shows(&mut world, timeline, 34);
    let message = &world.screen(timeline).messages[3];
    assert_eq!(
        (message.hash(), message.removed),
        (first, Some(Removal::Retracted))
    );
}

#[test]
fn a_window_stays_proven_and_fetches_nothing_twice() {
    let (mut world, _) = three_nodes();
    let timeline = open_below_the_floor(&mut world);
    let before = world.entries_sent(ARCHIVE, REPLAY);
    for _ in 0..100 {
        write(&mut world, PEER, 1);
        assert_eq!(world.screen(timeline).unproven, None);
    }
    assert_shows(&mut world, timeline, 131);
    let sent = world.entries_sent(ARCHIVE, REPLAY) - before;
    assert!(sent <= 110, "{sent}");
}

#[test]
fn a_burst_beyond_one_update_is_fetched_as_a_range() {
    let (mut world, _) = three_nodes();
    world.stop(PEER);
    write(&mut world, ARCHIVE, 30);
    let timeline = world.open_timeline(REPLAY, 0, None, 2_000);
    assert_shows(&mut world, timeline, 31);
    world.drop_gossip(REPLAY, true);
    world.publish(ARCHIVE, 0, u64::from(UPDATE_ENTRIES_MAX) + 1);
    assert_shows(&mut world, timeline, UPDATE_ENTRIES_MAX as usize + 32);
}

#[test]
fn a_message_that_no_archive_has_is_not_part_of_a_proven_window() {
    let (mut world, _) = three_nodes();
    let timeline = open_below_the_floor(&mut world);
    let now = world.wall(REPLAY).as_millis();
    let message = Chain::in_topic(10_000, world.topic(0))
        .at(now)
        .next(b"hello");
    world.deliver(REPLAY, [message]);
    world.run_for(100 * MS);
    assert_eq!(world.screen(timeline).messages.len(), 31);
    world.stop(ARCHIVE);
    world.run_for(10 * SEC);
    let screen = world.screen(timeline);
    assert_eq!(screen.messages.len(), 32);
    assert!(screen.unproven.is_some());
}

/// `TML-14`.
#[test]
fn an_update_that_takes_too_long_suspends_the_proof() {
    let (mut world, _) = three_nodes();
    world.stop(PEER);
    let timeline = open_below_the_floor(&mut world);
    world.limit_uplink(ARCHIVE, 64);
    world.publish_large(ARCHIVE, 0, 1, 500_000);
    world.run_for(5 * SEC);
    assert!(world.screen(timeline).unproven.is_some());
    world.run_for(30 * SEC);
    assert_shows(&mut world, timeline, 32);
}

/// `TML-9`.
#[test]
fn a_retracted_message_from_the_future_leaves_the_newest_window() {
    let (mut world, _) = three_nodes();
    set_clock(&mut world, PEER, UNCORRECTED_MS);
    let timeline = open_below_the_floor(&mut world);
    write(&mut world, PEER, 1);
    assert_shows(&mut world, timeline, 32);
    let future = world.screen(timeline).messages[31].hash();
    world.retract(ARCHIVE, 0, future);
    assert_shows(&mut world, timeline, 31);
}

/// `SES-209`: the message stays on the replay node as its author's tip, or because of its date.
#[test]
fn a_retraction_that_a_replay_node_skips_still_erases_the_text() {
    for (ahead_ms, later_messages) in [(0, 0), (UNCORRECTED_MS, 1)] {
        let (mut world, _) = three_nodes();
        set_clock(&mut world, PEER, ahead_ms);
        write(&mut world, PEER, 1 + later_messages);
        world.run_for(SEC);
        let (_, secret) = world.read_log(ARCHIVE, 0, Lsn::START)[1];
        assert!(world.has_text(REPLAY, world.topic(0), &secret));
        world.stop(REPLAY);
        world.stop(PEER);
        world.retract(ARCHIVE, 0, secret);
        write(&mut world, ARCHIVE, 300);
        world.start(REPLAY);
        world.run_for(10 * SEC);
        no_violation(&world);
        assert!(!world.has_text(REPLAY, world.topic(0), &secret));
    }
}
