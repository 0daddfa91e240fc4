//! What a replay node keeps (`STO-12`).

use osier_core::{Role, testing::Chain};
use osier_session::Lsn;
use osier_sim::{MS, NodeSpec, SEC, World};

use super::support::{entries, joined_through, no_violation, reaches, tuned, world};

fn write(world: &mut World, node: usize, times: usize) {
    for _ in 0..times {
        world.publish(node, 0, 2);
        world.run_for(100 * MS);
    }
}

/// A replay node keeps its own entries, across restarts, until a full node has them.
#[test]
fn a_replay_node_keeps_its_own_entries_until_an_archive_has_them() {
    let replay_node = NodeSpec::replay(6).trusting(0, 10, Role::Archive);
    let mut world = world(vec![NodeSpec::archive(), replay_node]);
    world.start(1);
    write(&mut world, 1, 20);
    world.crash(1);
    world.start(1);
    write(&mut world, 1, 10);
    assert_eq!(entries(&world, 1), 60);
    world.start(0);
    reaches(&mut world, 0, 60, 60 * SEC);
    world.run_for(30 * SEC);
    write(&mut world, 1, 1);
    no_violation(&world);
    assert_eq!(entries(&world, 0), 62);
    let kept = entries(&world, 1);
    assert!(kept <= 12, "{kept} entries in a replay node of 6");
}

/// `STO-224`: the node dates by the archive's clock, and its store is full of what it has dated by its own.
#[test]
fn a_write_is_not_dated_below_a_floor_that_is_about_to_rise() {
    for delay_ms in (0..100).step_by(10) {
        let mut fast = NodeSpec::replay(6).trusting(0, 10, Role::Archive);
        fast.wall_off_ms = 3_600_000;
        let mut world = tuned(vec![NodeSpec::archive(), fast], |knobs| knobs.disk_ms = 50);
        world.start(1);
        write(&mut world, 1, 10);
        world.start(0);
        reaches(&mut world, 0, 20, 60 * SEC);
        world.run_for(120 * SEC);

        world.publish(0, 0, 1);
        world.run_for(delay_ms * MS);
        world.publish(1, 0, 2);
        reaches(&mut world, 0, 23, 60 * SEC);
        no_violation(&world);
    }
}

/// A copy on another replay node does not count as replicated.
#[test]
fn another_replay_node_is_not_a_replica() {
    let replay_node = || NodeSpec::replay(6).trusting(0, 10, Role::Archive);
    let mut world = world(vec![NodeSpec::archive(), replay_node(), replay_node()]);
    world.trust(1, 0, 2, Some((5, Role::Replay)));
    world.start(0);
    world.start(1);
    world.start(2);
    world.run_for(5 * SEC);
    world.stop(0);
    write(&mut world, 1, 20);
    world.run_for(60 * SEC);
    write(&mut world, 1, 1);
    assert_eq!(entries(&world, 1), 42);
    assert!(entries(&world, 2) <= 12, "not its own: dropped");
    world.stop(2);
    world.start(0);
    reaches(&mut world, 0, 42, 120 * SEC);
    no_violation(&world);
}

/// Periodic comparisons confirm a writing replay node's entries as replicated, so it can prune.
#[test]
fn a_replay_node_that_keeps_writing_stays_small() {
    let replay_node = NodeSpec::replay(6).trusting(0, 10, Role::Archive);
    let mut world = world(vec![NodeSpec::archive(), replay_node]);
    world.start(0);
    world.start(1);
    world.run_for(5 * SEC);
    for round in 1..4 {
        write(&mut world, 1, 20);
        world.run_for(600 * SEC);
        write(&mut world, 1, 1);
        let kept = entries(&world, 1);
        assert!(
            kept <= 16,
            "round {round}: {kept} entries in a replay node of 6"
        );
    }
    no_violation(&world);
    assert_eq!(entries(&world, 0), 3 * 42);
}

/// A replay node that has not pruned yet must not be mistaken for an archive.
#[test]
fn a_replay_node_that_has_not_pruned_yet_is_not_a_replica() {
    let replay_node = || NodeSpec::replay(30).trusting(0, 10, Role::Archive);
    let other = replay_node().trusting(1, 5, Role::Replay);
    let first = replay_node().trusting(2, 5, Role::Replay);
    let mut world = joined_through(&[0, 2], vec![NodeSpec::archive(), first, other]);
    world.start(1);
    world.start(2);
    world.run_for(5 * SEC);
    write(&mut world, 1, 5);
    world.run_for(300 * SEC);
    write(&mut world, 1, 60);
    assert_eq!(entries(&world, 1), 130);
    world.stop(2);
    world.start(0);
    reaches(&mut world, 0, 130, 120 * SEC);
    no_violation(&world);
}

/// `STO-225`: a peer has not undertaken to keep them.
#[test]
fn a_peer_does_not_stand_in_for_an_absent_archive() {
    let replay_node = NodeSpec::replay(6).trusting(2, 200, Role::Peer);
    let mut world = world(vec![NodeSpec::archive(), replay_node, NodeSpec::peer()]);
    super::support::start_all(&mut world);
    world.run_for(5 * SEC);
    world.stop(0);
    write(&mut world, 1, 20);
    world.run_for(200 * SEC);
    write(&mut world, 1, 1);
    assert_eq!(entries(&world, 2), 42);
    world.stop(2);
    world.start(0);
    reaches(&mut world, 0, 42, 120 * SEC);
}

/// `CMP-219`: the owner has pruned nothing yet when it gets the first entries.
#[test]
fn an_owner_that_will_prune_does_not_stand_in_for_an_absent_archive() {
    let member = NodeSpec::replay(6).trusting(2, 100, Role::Archive);
    let mut world = world(vec![NodeSpec::replay(50), member, NodeSpec::archive()]);
    world.start(0);
    world.start(1);
    write(&mut world, 1, 20);
    world.run_for(200 * SEC);
    write(&mut world, 1, 40);
    no_violation(&world);
    assert_eq!(world.pending(1, 0), Some(120));
    assert_eq!(entries(&world, 1), 120);
}

/// GOS-8: once the archive has filled the gap, its state hash equals that of a replay node which has not.
#[test]
fn a_replay_node_fills_a_gap_that_it_has_shared_with_the_archive() {
    let (archive, replay) = (0, 1);
    for first in [archive, replay] {
        let mut world = world(vec![NodeSpec::archive(), NodeSpec::replay(10)]);
        world.start(archive);
        world.start(replay);
        let mut chain = Chain::in_topic(9_000, world.topic(0));
        for _ in 0..30 {
            world.deliver(
                archive,
                [chain.at(world.wall(archive).as_millis()).next(b"old")],
            );
            world.run_for(SEC);
        }
        let now = world.wall(archive).as_millis();
        let [late, early] = [0, 1].map(|n| chain.at(now + n).next(b"new"));
        world.deliver(first, [early]);
        world.run_for(10 * SEC);
        world.deliver(archive, [late.clone()]);
        world.run_for(10 * SEC);
        no_violation(&world);
        let log = world.read_log(replay, 0, Lsn::START);
        assert!(
            log.iter().any(|(_, hash)| *hash == late.hash()),
            "n{first} had the gap first"
        );
    }
}
