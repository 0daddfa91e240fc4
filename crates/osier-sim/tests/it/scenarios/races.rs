//! Two things that reach a light or replay node in an unlucky order.

use osier_core::{Control, Role};
use osier_session::Lsn;
use osier_sim::{Action, MS, NodeSpec, Person, SEC};

use super::support::{no_violation, publish_grant, running, write};

const SERVER: usize = 0;
const MEMBER: usize = 1;
const OTHER: usize = 2;

/// `CLO-9`.
#[test]
fn a_cache_gets_a_retraction_before_the_record_of_its_device() {
    for delay_ms in [1, 20, 60] {
        let phone = NodeSpec {
            person: Person::Nobody,
            ..NodeSpec::peer()
        };
        let mut world = running(&[NodeSpec::light(10), phone], |knobs| {
            (knobs.closed, knobs.delay_ms) = (1, delay_ms);
        });
        write(&mut world, SERVER, 1);
        let (_, message) = world.read_log(MEMBER, 0, Lsn::START)[0];
        world.stop(MEMBER);
        world.join(OTHER, &world.recovery_link(SERVER));
        world.run_for(5 * SEC);
        world.retract(OTHER, 0, message);
        world.run_for(5 * SEC);
        world.start(MEMBER);
        world.run_for(10 * SEC);
        assert!(!world.has_text(MEMBER, world.topic(0), &message));
    }
}

/// `LGT-7`.
#[test]
fn an_archive_is_lost_between_its_receipt_and_its_echo() {
    let light = NodeSpec::light(10).trusting(OTHER, 100, Role::Archive);
    let mut world = running(&[light, NodeSpec::archive()], |_| {});
    write(&mut world, SERVER, 30);
    world.run_for(30 * SEC);
    world.partition(&[SERVER], &[OTHER]);
    world.publish(MEMBER, 0, 1);
    for _ in 0..10_000 {
        world.run_for(MS / 10);
        if world.stored_count(SERVER, 0) + world.stored_count(OTHER, 0) > 60
            && world.detail(MEMBER, 0).unwrap().pending_entries == 0
        {
            break;
        }
    }
    let (home, heir) = if world.stored_count(SERVER, 0) > 30 {
        (SERVER, OTHER)
    } else {
        (OTHER, SERVER)
    };
    world.partition(&[home], &[MEMBER]);
    world.disconnect(home, MEMBER);
    world.run_for(2 * SEC);
    no_violation(&world);
    assert_eq!(world.stored_count(heir, 0), 31);
}

/// `CMP-219`.
#[test]
fn a_replay_node_prunes_during_the_session_that_would_confirm_its_entries() {
    let mut world = running(&[NodeSpec::replay(8)], |_| {});
    write(&mut world, SERVER, 5);
    world.publish(MEMBER, 0, 2);
    assert!(world.run_while(SEC, |world| world.stored_count(SERVER, 0) < 7));
    world.stop(MEMBER);
    write(&mut world, SERVER, 3);
    world.start(MEMBER);
    world.run_for(200 * SEC);
    assert_eq!(world.detail(MEMBER, 0).unwrap().pending_entries, 0);
}

/// `LGT-9`.
#[test]
fn a_light_node_that_was_rolled_back_writes_before_it_hears_of_its_revocation() {
    let mut world = running(&[NodeSpec::light(10)], |knobs| {
        knobs.granted = 1;
    });
    publish_grant(&mut world, MEMBER, Control::WRITER_RANK, Role::Peer);
    write(&mut world, SERVER, 1);
    world.act(&Action::BackUp { node: MEMBER });
    write(&mut world, MEMBER, 4);
    world.revoke(0, world.node_id(MEMBER), 0);
    world.stop(MEMBER);
    world.run_for(5 * SEC);
    world.roll_back(MEMBER);
    world.start(MEMBER);
    world.publish(MEMBER, 0, 2);
    world.run_for(90 * SEC);
    no_violation(&world);
    assert_eq!(world.detail(MEMBER, 0).unwrap().pending_entries, 2);
}

/// `GOS-204`. The members' watermarks must not suppress that of the server, which is their receipt.
#[test]
fn a_server_that_offloads_confirms_each_message_at_once() {
    let mut world = running(
        &[NodeSpec::peer(), NodeSpec::peer(), NodeSpec::peer()],
        |knobs| {
            (knobs.closed, knobs.buckets, knobs.offloads) = (1, 1, 2);
        },
    );
    for _ in 0..10 {
        (0..4).for_each(|node| world.stop(node));
        (0..4).for_each(|node| world.start(node));
        world.run_for(SEC);
        write(&mut world, 1, 1);
        assert_eq!(world.pending(1, 0), Some(0));
    }
}

/// `LGT-8`. It is synced by that peer, so it joins no swarm.
#[test]
fn a_light_node_without_an_archive_passes_its_messages_to_a_trusted_peer() {
    let light = NodeSpec::light(100).trusting(1, 100, Role::Peer);
    let mut world = running(&[NodeSpec::peer(), light], |_| {});
    world.stop(0);
    world.run_for(60 * SEC);
    write(&mut world, 2, 1);
    assert_eq!(
        (world.stored_count(1, 0), world.pending(2, 0)),
        (1, Some(1))
    );
}

/// `LGT-18`. A refusal would make the member a replay node, which does not offer what it has kept.
#[test]
fn a_light_member_refills_a_wiped_server_that_offloads() {
    let mut world = running(&[NodeSpec::light(4)], |knobs| {
        (knobs.closed, knobs.buckets, knobs.offloads) = (2, 1, 100);
    });
    for _ in 0..20 {
        world.publish(MEMBER, 0, 1);
        world.run_for(50 * MS);
    }
    assert_eq!(world.pending(MEMBER, 0), Some(0));
    world.crash(SERVER);
    world.wipe(SERVER);
    world.start(SERVER);
    world.run_for(120 * SEC);
    no_violation(&world);
    assert_eq!(world.stored_count(SERVER, 0), 20);
}
