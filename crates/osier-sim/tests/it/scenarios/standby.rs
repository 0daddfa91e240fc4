//! A light node returns to topics that nobody looks at (`LGT-22`, `LGT-23`, `LGT-24`).

use osier_core::Role;
use osier_session::{Demand, Lsn};
use osier_sim::{Action, MS, NodeSpec, SEC, World};
use osier_status::{SyncEvent, TopicPhase};

use super::support::{has_emitted, no_violation, phase, publish_grant, start_all, tuned};

const ARCHIVE: usize = 0;
const LIGHT: usize = 1;
const OTHER: usize = 2;

/// The light node has seen all topics, and is stopped. The first has more messages than a cache holds.
fn after_a_visit(topics: usize, closed: bool, other: NodeSpec) -> World {
    let is_archive = other.role == Role::Archive;
    let mut specs = vec![NodeSpec::archive(), NodeSpec::light(100), other];
    for spec in &mut specs {
        spec.topics = (0..topics).collect();
    }
    let mut world = tuned(specs, |knobs| {
        knobs.closed = closed.into();
        knobs.topics = topics as u64;
    });
    for _ in (1..topics).filter(|_| !closed) {
        world.add_topic(&[ARCHIVE]);
    }
    world.start(ARCHIVE);
    world.run_for(SEC);
    for _ in 0..120 {
        world.publish(ARCHIVE, 0, 1);
        world.run_for(2 * MS);
    }
    for topic in 1..topics {
        world.publish(ARCHIVE, topic, 1);
    }
    if is_archive {
        publish_grant(&mut world, OTHER, 10, Role::Archive);
        world.start(OTHER);
    }
    world.run_for(10 * SEC);
    // The second visit evicts the records that the first has brought.
    for _ in 0..2 {
        world.start(LIGHT);
        world.run_for(10 * SEC);
        world.stop(LIGHT);
    }
    world
}

fn traffic(world: &World) -> u64 {
    world.bytes_sent(ARCHIVE, LIGHT) + world.bytes_sent(LIGHT, ARCHIVE)
}

/// The bytes until the light node has been synced in all topics for a while.
fn cost(world: &mut World, topics: usize, step: impl FnOnce(&mut World)) -> u64 {
    let before = traffic(world);
    step(world);
    world.run_for(40 * SEC);
    no_violation(world);
    for topic in 0..topics {
        let state = world.state(LIGHT, topic).expect("it runs");
        assert_eq!(state.phase, TopicPhase::Synced, "topic {topic}");
    }
    traffic(world) - before
}

fn on_standby(other: NodeSpec) -> World {
    let mut world = after_a_visit(3, false, other);
    let bytes = cost(&mut world, 3, |world| world.start(LIGHT));
    assert!(bytes < 1_000, "{bytes} bytes");
    world
}

fn has_newest(world: &World, topic: usize) -> bool {
    let newest = |node| {
        world
            .read_log(node, topic, Lsn::START)
            .pop()
            .map(|(_, hash)| hash)
    };
    newest(LIGHT) == newest(ARCHIVE)
}

#[test]
fn a_return_costs_a_few_bytes_for_each_further_topic() {
    let sleep = |world: &mut World| {
        world.suspend(LIGHT, 60 * SEC);
        world.run_for(60 * SEC);
    };
    let outage = |world: &mut World| {
        world.partition(&[LIGHT], &[ARCHIVE]);
        world.run_for(60 * SEC);
        world.reconnect(&[LIGHT], &[ARCHIVE]);
    };
    for closed in [false, true] {
        let costs = |topics| {
            let mut world = after_a_visit(topics, closed, NodeSpec::peer());
            let restart = cost(&mut world, topics, |world| world.start(LIGHT));
            [
                restart,
                cost(&mut world, topics, sleep),
                cost(&mut world, topics, outage),
            ]
        };
        let (few, many) = (costs(2), costs(32));
        // A longer roster takes a few more hashes to compare.
        let allowed = 30 * 6 + if closed { 256 } else { 0 };
        for (one, other) in few.into_iter().zip(many) {
            assert!(
                other <= one + allowed,
                "closed {closed}: {few:?} and {many:?}"
            );
        }
    }
}

#[test]
fn only_the_topic_that_has_changed_is_refreshed() {
    let mut world = after_a_visit(30, false, NodeSpec::peer());
    world.publish(ARCHIVE, 7, 1);
    world.run_for(SEC);
    let bytes = cost(&mut world, 30, |world| world.start(LIGHT));
    assert!(has_newest(&world, 7));
    assert!(bytes < 4_000, "{bytes} bytes");
}

#[test]
fn a_message_reaches_a_topic_on_standby_which_stays_synced() {
    let mut world = on_standby(NodeSpec::peer());
    assert_eq!(world.detail(ARCHIVE, 1).unwrap().light_members, 1);
    for topic in 0..3 {
        world.publish(ARCHIVE, topic, 1);
        world.run_for(500 * MS);
        assert!(has_newest(&world, topic));
        assert_eq!(world.detail(ARCHIVE, topic).unwrap().light_members, 1);
    }
    let is_setback = |event: &SyncEvent| {
        matches!(
            event,
            SyncEvent::Behind { .. } | SyncEvent::HistorySyncDegraded { .. }
        )
    };
    assert!(!has_emitted(&world, LIGHT, is_setback));

    // The subscription has brought a checkpoint, so the next return is cheap again.
    world.run_for(10 * SEC);
    world.stop(LIGHT);
    world.run_for(SEC);
    assert_eq!(world.detail(ARCHIVE, 1).unwrap().light_members, 0);
    let bytes = cost(&mut world, 3, |world| world.start(LIGHT));
    assert!(bytes < 1_000, "{bytes} bytes");
}

#[test]
fn a_topic_on_standby_can_be_shown_and_written() {
    let mut world = on_standby(NodeSpec::peer());
    let timeline = world.open_timeline(LIGHT, 0, None, 50);
    world.publish(LIGHT, 1, 1);
    world.send_ephemeral(LIGHT, 2, b"typing");
    world.run_for(SEC);
    assert_eq!(world.screen(timeline).unproven, None);
    assert_eq!(world.pending(LIGHT, 1), Some(0));
    assert_eq!(world.ephemerals_received(ARCHIVE), 1);

    world.raise_demand(LIGHT, Demand::New);
    world.run_for(SEC);
    world.send_ephemeral(ARCHIVE, 2, b"typing");
    world.run_for(SEC);
    assert_eq!(world.ephemerals_received(LIGHT), 1);
    no_violation(&world);
}

#[test]
fn a_topic_on_standby_is_not_synced_without_its_archive() {
    let mut world = on_standby(NodeSpec::peer());
    world.crash(ARCHIVE);
    world.run_for(60 * SEC);
    for topic in 0..3 {
        assert_eq!(world.state(LIGHT, topic).unwrap().phase, TopicPhase::Failed);
    }
    world.start(ARCHIVE);
    world.run_for(60 * SEC);
    cost(&mut world, 3, |_| {});
}

/// The archive has the same entries as at the last visit but one, and must get that back.
#[test]
fn a_rolled_back_archive_gets_a_refresh() {
    let mut world = on_standby(NodeSpec::peer());
    world.act(&Action::BackUp { node: ARCHIVE });
    world.publish(LIGHT, 1, 1);
    world.run_for(10 * SEC);
    world.stop(LIGHT);
    world.stop(ARCHIVE);
    world.roll_back(ARCHIVE);
    start_all(&mut world);
    world.run_for(60 * SEC);
    no_violation(&world);
    assert_eq!(world.stored_count(ARCHIVE, 1), 2);
}

/// The archive has not changed since the checkpoint that the light node remembers, but the cache has outgrown its size.
#[test]
fn a_cache_that_has_grown_in_short_visits_is_trimmed() {
    let mut world = after_a_visit(1, false, NodeSpec::peer());
    for _ in 0..8 {
        world.start(LIGHT);
        world.run_for(SEC);
        for _ in 0..20 {
            world.publish(ARCHIVE, 0, 1);
            world.run_for(2 * MS);
        }
        world.run_for(10 * SEC);
        world.stop(LIGHT);
        let stored = world.read_log(LIGHT, 0, Lsn::START).len();
        assert!(stored <= 120, "{stored} entries");
    }
    no_violation(&world);
}

#[test]
fn a_member_on_standby_has_one_home_and_hears_that_an_archive_is_gone() {
    let mut world = after_a_visit(1, false, NodeSpec::archive());
    let bytes = cost(&mut world, 1, |world| world.start(LIGHT));
    assert!(bytes < 1_000, "{bytes} bytes");
    let members = |node| world.detail(node, 0).unwrap().light_members;
    assert_eq!(members(ARCHIVE) + members(OTHER), 1);
    world.crash(OTHER);
    world.run_for(60 * SEC);
    world.publish(ARCHIVE, 0, 1);
    world.run_for(SEC);
    assert!(has_newest(&world, 0));
    assert_eq!(phase(&world, LIGHT), Some(TopicPhase::Synced));
    no_violation(&world);
}

#[test]
fn a_member_on_standby_learns_of_its_removal() {
    let mut world = after_a_visit(3, true, NodeSpec::peer());
    cost(&mut world, 3, |world| world.start(LIGHT));
    assert_eq!(world.detail(ARCHIVE, 1).unwrap().light_members, 1);
    world.remove_member(LIGHT);
    world.run_for(SEC);
    assert_eq!(world.detail(ARCHIVE, 1).unwrap().light_members, 0);
    world.publish(ARCHIVE, 1, 1);
    world.run_for(30 * SEC);
    assert!(!has_newest(&world, 1));
    assert_ne!(world.state(LIGHT, 1).unwrap().phase, TopicPhase::Synced);
    no_violation(&world);
}
