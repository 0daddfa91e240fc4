//! No proof begins with an answer that is already out of date (`TML-14`, `VAL-9`).

use osier_core::{Role, testing::Chain};
use osier_session::Lsn;
use osier_sim::{MS, NodeSpec, SEC, World};
use osier_sync::{Composition, TimelineId};

use super::support::{no_violation, start_all, tuned};

const OWNER: usize = 0;
const READER: usize = 1;
const ARCHIVE: usize = 2;
const KEPT: u64 = 4;

/// A round trip takes several steps of [`World::run_while`], which therefore misses no screen.
fn distant(specs: Vec<NodeSpec>) -> World {
    tuned(specs, |knobs| knobs.delay_ms = 50)
}

/// More than the reader keeps, so that its timelines rely on excerpts.
fn write_ten_messages(world: &mut World) {
    for _ in 0..10 {
        world.run_for(10 * MS);
        world.publish(OWNER, 0, 1);
    }
}

fn next_proven_screen(world: &mut World, timeline: TimelineId) -> Composition {
    let is_proven = world.run_while(60 * SEC, |world| world.screen(timeline).unproven.is_some());
    no_violation(world);
    assert!(is_proven);
    world.screen(timeline)
}

/// An excerpt of eleven messages is on its way for about six seconds. The owner has written a twelfth.
fn write_during_a_slow_excerpt() -> (World, TimelineId) {
    let mut world = distant(vec![NodeSpec::archive(), NodeSpec::replay(KEPT)]);
    start_all(&mut world);
    world.publish_large(OWNER, 0, 1, 100_000);
    write_ten_messages(&mut world);
    world.run_for(10 * SEC);
    world.drop_gossip(READER, true);
    world.limit_uplink(OWNER, 16);
    let timeline = world.open_timeline(READER, 0, None, 20);
    world.run_for(500 * MS);
    world.publish(OWNER, 0, 1);
    world.run_for(500 * MS);
    (world, timeline)
}

#[test]
fn a_slow_excerpt_proves_nothing_before_its_first_update() {
    let (mut world, slow) = write_during_a_slow_excerpt();
    assert_eq!(next_proven_screen(&mut world, slow).messages.len(), 12);
}

/// A reader whose proven timeline only its subscription feeds.
fn following() -> (World, TimelineId) {
    let mut world = distant(vec![NodeSpec::archive(), NodeSpec::replay(KEPT)]);
    start_all(&mut world);
    write_ten_messages(&mut world);
    world.run_for(10 * SEC);
    world.drop_gossip(READER, true);
    let timeline = world.open_timeline(READER, 0, None, 20);
    next_proven_screen(&mut world, timeline);
    (world, timeline)
}

/// Each update takes less than a second, but the link falls further and further behind.
#[test]
fn a_long_queue_of_short_updates_ends_the_proof_until_it_has_arrived() {
    for (bytes, kib) in [(2_000, 12), (10, 4)] {
        let (mut world, timeline) = following();
        world.limit_uplink(OWNER, kib);
        for _ in 0..100 {
            world.publish_large(OWNER, 0, 1, bytes);
            world.run_for(30 * MS);
        }
        world.run_for(SEC);
        let (_, last) = world.read_log(OWNER, 0, Lsn::START).pop().unwrap();
        let shown = next_proven_screen(&mut world, timeline);
        assert_eq!(shown.messages.last().unwrap().hash(), last, "{bytes}");
    }
}

#[test]
fn a_busy_topic_stays_proven_on_a_link_that_keeps_up() {
    let (mut world, timeline) = following();
    for _ in 0..300 {
        world.publish(OWNER, 0, 1);
        world.run_for(25 * MS);
        assert_eq!(world.screen(timeline).unproven, None);
    }
    no_violation(&world);
}

#[test]
fn an_excerpt_that_has_missed_its_subscription_is_as_old_as_its_request() {
    let (mut world, slow) = write_during_a_slow_excerpt();
    // This one starts the shared subscription, after the twelfth message.
    let quick = world.open_timeline(READER, 0, None, 1);
    next_proven_screen(&mut world, quick);
    assert_eq!(next_proven_screen(&mut world, slow).messages.len(), 12);
}

/// The view has a part of the values, so an update cannot say whether one was added or replaced.
#[test]
fn an_update_that_leaves_a_value_in_doubt_begins_no_proof() {
    let specs = [
        NodeSpec::archive(),
        NodeSpec::light(KEPT),
        NodeSpec::archive(),
    ];
    let specs = specs.map(|spec| spec.trusting(ARCHIVE, 100, Role::Archive));
    let mut world = distant(specs.into());
    world.start(OWNER);
    world.start(ARCHIVE);
    write_ten_messages(&mut world);
    for key in ["a", "b", "c"] {
        world.set_value((OWNER, 0), None, key, Some("old"));
    }
    world.run_for(10 * SEC);
    world.start(READER);
    let view = world.open_values(READER, 0, 2);
    world.run_for(5 * SEC);
    assert_eq!(next_proven_screen(&mut world, view).values.count, 3);

    // The archive announces a fourth value to the reader alone, and goes out of its reach.
    world.partition(&[ARCHIVE], &[OWNER]);
    let now = world.wall(ARCHIVE).as_millis();
    let mut author = Chain::in_topic(9_000, world.topic(0));
    let fourth = author.at(now).set("list", "d", Some("new"));
    world.deliver(ARCHIVE, [fourth.clone()]);
    world.run_for(3 * SEC);
    world.partition(&[ARCHIVE], &[READER]);
    world.disconnect(ARCHIVE, READER);
    // The reader's next refresh would hand the value to the owner.
    world.clog(READER, OWNER, 4 * SEC);
    world.run_for(2 * SEC);
    assert!(world.screen(view).unproven.is_some());

    // The owner gets it too. Its update arrives before the answer to any new request.
    world.run_for(500 * MS);
    world.deliver(OWNER, [fourth]);
    assert_eq!(next_proven_screen(&mut world, view).values.count, 4);
}
