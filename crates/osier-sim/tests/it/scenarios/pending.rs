//! Whether an archive has a node's own writes (`CMP-219`, `CMP-220`).

use std::num::NonZeroU32;

use osier_core::{Control, Role, testing::Chain};
use osier_sim::{MS, NodeSpec, SEC, World};
use osier_status::SyncEvent;

use super::support::{
    entries, joined_through, no_violation, publish_grant, reaches, sessions_begun, start_all,
    tuned, world,
};

/// Each kind of member. The replay node prunes in these scenarios.
fn members() -> [NodeSpec; 2] {
    [NodeSpec::peer(), NodeSpec::replay(8)]
}

/// An archive with some history, and a member that has synced it.
fn archive_and(member: NodeSpec) -> World {
    let mut world = world(vec![NodeSpec::archive(), member]);
    world.start(0);
    for _ in 0..30 {
        world.publish(0, 0, 1);
        world.run_for(3 * MS);
    }
    world.start(1);
    world.run_for(20 * SEC);
    world
}

#[track_caller]
fn clears(world: &mut World, node: usize, within: u64) {
    world.run_for(50 * MS);
    world.run_while(within, |world| world.pending(node, 0) != Some(0));
    no_violation(world);
    assert_eq!(world.pending(node, 0), Some(0));
}

#[test]
fn offline_writes_are_pending_until_the_archive_is_back() {
    for member in members() {
        let mut world = archive_and(member);
        world.open_timeline(1, 0, None, 5);
        world.publish(1, 0, 2);
        clears(&mut world, 1, 2 * SEC);
        world.stop(0);
        world.publish(1, 0, 3);
        world.run_for(3 * SEC);
        assert_eq!(world.pending(1, 0), Some(3));

        world.crash(1);
        world.start(1);
        world.open_timeline(1, 0, None, 5);
        world.run_for(10 * SEC);
        assert_eq!(world.pending(1, 0), Some(3), "the first two are remembered");

        world.start(0);
        reaches(&mut world, 0, 35, 60 * SEC);
        clears(&mut world, 1, 2 * SEC);
        assert_eq!(world.pending(0, 0), Some(0));
    }
}

/// The download compares an empty store, so it says nothing of what is written meanwhile.
#[test]
fn a_first_download_confirms_no_later_write() {
    for delay in 0..10 {
        let mut world = world(vec![NodeSpec::archive(), NodeSpec::replay(8)]);
        world.start(0);
        world.publish(0, 0, 50);
        world.run_for(SEC);
        world.drop_gossip(0, true);
        world.drop_gossip(1, true);
        world.start(1);
        world.run_while(10 * SEC, |world| sessions_begun(world, 1, 0) == 0);
        world.run_for(delay * MS);
        world.publish(1, 0, 3);
        clears(&mut world, 1, 120 * SEC);
    }
}

#[test]
fn a_member_that_is_no_archive_confirms_nothing() {
    let writer = NodeSpec::peer().trusting(2, 10, Role::Peer);
    let specs = vec![NodeSpec::archive(), writer, NodeSpec::peer()];
    let mut world = joined_through(&[0, 2], specs);
    start_all(&mut world);
    world.run_for(5 * SEC);
    world.stop(0);
    world.open_timeline(1, 0, None, 5);
    world.publish(1, 0, 2);
    world.run_for(200 * SEC);
    no_violation(&world);
    assert_eq!(entries(&world, 2), 2);
    assert_eq!(world.pending(1, 0), Some(2));
}

#[test]
fn single_messages_are_confirmed_without_a_session() {
    for member in members() {
        let mut world = archive_and(member);
        world.open_timeline(1, 0, None, 5);
        world.run_for(SEC);
        let start = world.now();
        for _ in 0..4 {
            world.publish(1, 0, 1);
            clears(&mut world, 1, 1_400 * MS);
            world.run_for(3 * SEC);
        }
        assert_eq!(sessions_begun(&world, 1, start), 0);
    }
}

#[test]
fn a_long_burst_costs_few_sessions() {
    let mut world = archive_and(NodeSpec::replay(8));
    world.open_timeline(1, 0, None, 5);
    world.run_for(SEC);
    let start = world.now();
    for _ in 0..60 {
        world.publish(1, 0, 1);
        world.run_for(100 * MS);
    }
    clears(&mut world, 1, 2 * SEC);
    assert!(sessions_begun(&world, 1, start) <= 5);
}

#[test]
fn a_short_burst_costs_no_session_and_leaves_the_topic_synced() {
    let mut world = archive_and(NodeSpec::replay(8));
    world.open_timeline(1, 0, None, 5);
    world.run_for(SEC);
    let start = world.now();
    world.publish(1, 0, 3);
    clears(&mut world, 1, 2 * SEC);
    world.run_for(10 * SEC);
    assert_eq!(
        sessions_begun(&world, 1, start),
        0,
        "the subscription confirms it"
    );
    let mut events = world.events(1, 0).into_iter();
    assert!(!events.any(|(at, event)| at > start && matches!(event, SyncEvent::Behind { .. })));
}

#[test]
fn without_a_timeline_a_burst_is_confirmed_late() {
    let mut world = archive_and(NodeSpec::replay(8));
    let start = world.now();
    world.publish(1, 0, 3);
    world.run_for(5 * SEC);
    assert_eq!(sessions_begun(&world, 1, start), 0);
    assert_eq!(world.pending(1, 0), Some(2), "a tip proves only itself");
    clears(&mut world, 1, 60 * SEC);
}

#[test]
fn a_write_that_gossip_loses_is_sent_and_confirmed_by_sessions() {
    for member in members() {
        let mut world = archive_and(member);
        world.open_timeline(1, 0, None, 5);
        world.drop_gossip(0, true);
        world.drop_gossip(1, true);
        world.publish(1, 0, 1);
        world.run_for(SEC);
        assert_eq!(world.pending(1, 0), Some(1));
        clears(&mut world, 1, 5 * SEC);
    }
}

/// An author can name an entry that never existed. The archive then has a hole for good.
#[test]
fn a_replay_node_is_confirmed_by_an_archive_with_a_hole() {
    let mut world = archive_and(NodeSpec::replay(8));
    let mut chain = Chain::in_topic(77, world.topic(0));
    chain.next(b"never sent");
    world.deliver(0, [chain.next(b"sent")]);
    world.run_for(20 * SEC);
    assert_eq!(world.state(0, 0).unwrap().holes, 1);
    world.open_timeline(1, 0, None, 5);
    world.publish(1, 0, 3);
    clears(&mut world, 1, 2 * SEC);
}

#[test]
fn an_archive_that_has_missed_a_revocation_confirms_nothing_beyond_it() {
    let (owner, archive, light) = (0, 1, 2);
    let specs = vec![
        NodeSpec::archive(),
        NodeSpec::archive(),
        NodeSpec::light(10),
    ];
    let mut world = tuned(specs, |knobs| knobs.granted = 1);
    start_all(&mut world);
    for (node, rank, role) in [
        (archive, 100, Role::Archive),
        (light, Control::WRITER_RANK, Role::Peer),
    ] {
        publish_grant(&mut world, node, rank, role);
    }
    world.run_for(10 * SEC);

    // The revocation overtakes the receipt.
    world.partition(&[archive], &[owner]);
    world.clog(owner, light, 2 * SEC);
    world.clog(archive, light, 3 * SEC);
    world.revoke(0, world.node_id(light), 0);
    world.publish(light, 0, 1);
    world.run_for(SEC);
    assert_eq!(entries(&world, archive), 3);
    world.run_for(2_100 * MS);
    no_violation(&world);
    let window = world.open_timeline(light, 0, None, 1);
    let message = &world.screen(window).messages[0];
    assert!(message.is_pending && message.is_undelivered);
    assert_eq!(world.pending(light, 0), Some(1));
}

/// In an open topic, a revocation ends only the trust in a node.
#[test]
fn a_revoked_node_that_may_still_write_gets_its_entries_confirmed() {
    let kinds = [NodeSpec::archive(), NodeSpec::light(10)];
    for member in members().into_iter().chain(kinds) {
        let mut world = archive_and(member);
        publish_grant(&mut world, 1, 100, Role::Peer);
        world.run_for(5 * SEC);
        let revocation = Control::Revoke {
            node: world.node_id(1),
            last: None,
        };
        world.publish_control(0, 0, &revocation);
        world.run_for(5 * SEC);
        world.open_timeline(1, 0, None, 5);
        world.publish(1, 0, 2);
        clears(&mut world, 1, 10 * SEC);
        assert_eq!(entries(&world, 0), 34);
    }
}

/// The session that follows the join can begin before the disk has returned the entries from the quarantine.
#[test]
fn entries_that_a_second_join_brings_back_are_pending_until_the_server_has_them() {
    let (server, member) = (0, 1);
    for disk_ms in [5, 20, 50, 100] {
        let mut world = tuned(vec![NodeSpec::archive(), NodeSpec::peer()], |knobs| {
            knobs.closed = 1;
            knobs.disk_ms = disk_ms;
        });
        start_all(&mut world);
        world.run_for(5 * SEC);
        world.partition(&[member], &[server]);
        world.run_for(30 * SEC);
        world.publish(member, 0, 3);
        world.remove_member(member);
        world.reconnect(&[member], &[server]);
        world.run_for(70 * SEC);
        assert_eq!(entries(&world, member), 0);

        let invite = world.invite_with_uses(server, NonZeroU32::MIN, None);
        world.join(member, &invite);
        reaches(&mut world, server, 3, 120 * SEC);
        clears(&mut world, member, 120 * SEC);
    }
}

/// LGT-9: the second archive has yet to hear of the grant, and rejects the entries.
#[test]
fn what_a_revocation_has_kept_does_not_stay_pending() {
    let (owner, archive, light) = (0, 1, 2);
    let mut world = tuned(
        vec![
            NodeSpec::archive(),
            NodeSpec::archive(),
            NodeSpec::light(10),
        ],
        |knobs| knobs.granted = 1,
    );
    let grant = |world: &mut World, node, rank, role| {
        publish_grant(world, node, rank, role);
        world.run_for(10 * SEC);
    };
    start_all(&mut world);
    grant(&mut world, archive, 100, Role::Archive);
    world.stop(archive);
    grant(&mut world, light, Control::WRITER_RANK, Role::Peer);
    world.publish(owner, 0, 100);
    world.run_for(30 * SEC);
    world.publish(light, 0, 2);
    world.run_for(SEC);
    world.revoke(0, world.node_id(light), 0);
    world.run_for(SEC);
    world.stop(owner);

    world.start(archive);
    world.run_for(60 * SEC);
    let authors = world
        .stamps(archive, 0)
        .into_iter()
        .map(|(author, _)| author);
    assert_eq!(
        authors
            .filter(|author| *author == world.node_id(light))
            .count(),
        2
    );
    assert_eq!(world.pending(light, 0), Some(0));
}
