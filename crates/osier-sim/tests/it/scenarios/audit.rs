//! Periodic comparisons: sessions without a hint (`GOS-210`).

use osier_core::Role;
use osier_sim::{NodeSpec, SEC};
use osier_status::SyncEvent;

use super::support::{entries, no_violation, reaches, sessions_begun, start_all, world};

/// GOS-210: the swarm splits without any lag, lost provider or hint. A comparison notices within a
/// minute.
#[test]
fn islands_of_gossip_are_joined_by_an_audit() {
    for writer in [1, 4] {
        let specs = (0..6).map(|node| match node {
            0 => NodeSpec::archive().trusting(3, 20, Role::Archive),
            3 => NodeSpec::archive().trusting(0, 20, Role::Archive),
            _ => NodeSpec::peer(),
        });
        let mut world = world(specs.collect());
        start_all(&mut world);
        world.run_for(10 * SEC);
        world.split_swarm(0, &[0, 1, 2], &[3, 4, 5]);
        // The archives first make sure that the other has not left the topic, and that session
        // introduces the islands to each other again.
        world.run_for(5 * SEC);
        world.split_swarm(0, &[0, 1, 2], &[3, 4, 5]);
        world.publish(writer, 0, 3);
        world.run_for(2 * SEC);
        let there = if writer == 1 { 5 } else { 2 };
        assert_eq!(entries(&world, there), 0, "the islands are apart");
        for node in 0..6 {
            reaches(&mut world, node, 3, 70 * SEC);
        }
    }
}

/// `GOS-210`, `CMP-214`: comparisons emit no events while nodes agree, and are skipped if gossip
/// shows agreement.
#[test]
fn an_idle_topic_costs_no_sessions() {
    let specs = vec![NodeSpec::archive(), NodeSpec::peer(), NodeSpec::peer()];
    let mut world = world(specs);
    start_all(&mut world);
    world.publish(0, 0, 5);
    world.run_for(600 * SEC);
    let before = world.now();
    world.run_for(1_800 * SEC);
    no_violation(&world);
    for node in 1..3 {
        assert_eq!(sessions_begun(&world, node, before), 0);
    }
}

/// Without gossip, half an hour of agreement costs a few round trips and no events.
#[test]
fn a_deaf_client_audits_ever_less_often() {
    let mut world = world(vec![NodeSpec::archive(), NodeSpec::peer()]);
    start_all(&mut world);
    world.publish(0, 0, 5);
    reaches(&mut world, 1, 5, 5 * SEC);
    world.drop_gossip(1, true);
    world.run_for(600 * SEC);
    let before = world.now();
    world.run_for(1_800 * SEC);
    no_violation(&world);
    let begun = sessions_begun(&world, 1, before);
    assert!((2..=8).contains(&begun), "{begun} audits");
    let events = world.events(1, 0);
    let news = events.into_iter().filter(|(at, event)| {
        let of_session = matches!(
            event,
            SyncEvent::SyncStarted { .. } | SyncEvent::SyncEnded { .. }
        );
        *at >= before && !of_session
    });
    assert_eq!(news.collect::<Vec<_>>(), []);
}

/// `GOS-207`, `GOS-210`: replaying one island's old gossip to the other does not suppress the
/// periodic comparison.
#[test]
fn replayed_gossip_does_not_suppress_audits() {
    let mut specs = vec![NodeSpec::peer(); 6];
    specs[0] = NodeSpec::archive();
    let mut world = world(specs);
    start_all(&mut world);
    world.record_gossip(true);
    world.run_for(20 * SEC);
    world.record_gossip(false);
    world.split_swarm(0, &[0, 1, 2], &[3, 4, 5]);
    // The archives first make sure that the other has not left the topic.
    world.run_for(5 * SEC);
    world.publish(0, 0, 3);
    for _ in 0..20 {
        world.replay_gossip(&[3, 4, 5]);
        // The archives first make sure that the other has not left the topic, and that session
        // introduces the islands to each other again.
        world.run_for(5 * SEC);
        world.split_swarm(0, &[0, 1, 2], &[3, 4, 5]);
        world.run_for(15 * SEC);
    }
    no_violation(&world);
    for node in 3..6 {
        assert_eq!(entries(&world, node), 3, "n{node}");
    }
}

/// No write rate causes a resync while gossip keeps up.
#[test]
fn a_busy_topic_needs_no_resync() {
    let mut world = world(vec![
        NodeSpec::archive(),
        NodeSpec::peer(),
        NodeSpec::peer(),
    ]);
    start_all(&mut world);
    world.run_for(10 * SEC);
    let before = world.now();
    for _ in 0..600 {
        world.publish(0, 0, 1);
        world.run_for(SEC / 10);
    }
    no_violation(&world);
    for node in 1..3 {
        let events = world.events(node, 0).into_iter();
        let doubts = events.filter(|(at, e)| *at > before && matches!(e, SyncEvent::Behind { .. }));
        assert_eq!(doubts.count(), 0, "n{node}");
    }
}
