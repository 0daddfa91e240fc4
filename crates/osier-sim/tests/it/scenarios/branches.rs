//! An owner goes on after a restore, and a member brings back the records that it has lost (`ENT-243`).

use osier_core::{Control, Manifest, Role, Ticket, TopicSecret, Writing};
use osier_sim::{Action, NodeSpec, SEC, World};

use super::support::{no_violation, publish_grant, running, write};

const OWNER: usize = 0;
const WRITER: usize = 1;
const WITNESS: usize = 2;

fn granted() -> World {
    let mut world = running(&[NodeSpec::peer(), NodeSpec::peer()], |knobs| {
        knobs.granted = 1;
    });
    grant(&mut world);
    world
}

fn grant(world: &mut World) {
    publish_grant(world, WRITER, Control::WRITER_RANK, Role::Peer);
    world.run_for(5 * SEC);
}

fn revoke(world: &mut World) {
    world.revoke(0, world.node_id(WRITER), 0);
    world.run_for(5 * SEC);
}

fn settle(world: &mut World) {
    world.run_for(90 * SEC);
    no_violation(world);
}

/// The lost branch is the longer one.
fn fork(world: &mut World, lost: impl FnOnce(&mut World), later: impl FnOnce(&mut World)) {
    world.act(&Action::BackUp { node: OWNER });
    world.stop(WRITER);
    write(world, OWNER, 10);
    lost(world);
    settle(world);
    world.stop(WITNESS);
    world.stop(OWNER);
    world.restore(OWNER);
    world.start(OWNER);
    world.start(WRITER);
    settle(world);
    world.declare_complete(OWNER, 0);
    settle(world);
    later(world);
    settle(world);
    world.start(WITNESS);
    settle(world);
}

fn may_write(world: &World) -> [bool; 3] {
    [OWNER, WRITER, WITNESS].map(|node| {
        world
            .access_at(&[node], world.topic(0))
            .grant(world.node_id(WRITER))
            == Some(true)
    })
}

fn written(world: &World) -> [usize; 2] {
    [OWNER, WITNESS].map(|node| {
        world
            .stamps(node, 0)
            .iter()
            .filter(|(id, _)| *id == world.node_id(WRITER))
            .count()
    })
}

#[test]
fn a_lost_grant_does_not_undo_a_later_revocation() {
    let mut world = granted();
    fork(&mut world, grant, |world| {
        write(world, WRITER, 3);
        revoke(world);
    });
    assert_eq!((may_write(&world), written(&world)), ([false; 3], [3; 2]));

    world.stop(OWNER);
    world.act(&Action::WallJump {
        node: OWNER,
        by_ms: -86_400_000,
    });
    world.start(OWNER);
    grant(&mut world);
    settle(&mut world);
    assert_eq!(may_write(&world), [true; 3]);
}

#[test]
fn a_lost_revocation_stands_until_the_owner_has_seen_it() {
    let mut world = granted();
    fork(&mut world, revoke, |world| {
        grant(world);
        write(world, WRITER, 3);
    });
    assert_eq!(may_write(&world), [false; 3]);
    grant(&mut world);
    settle(&mut world);
    assert_eq!((may_write(&world), written(&world)), ([true; 3], [3; 2]));
}

#[test]
fn of_two_revocations_the_stricter_stands() {
    for (lost_back, later_back, padding) in [(2, 0, 0), (2, 0, 20), (0, 2, 0)] {
        let mut world = granted();
        write(&mut world, WRITER, 3);
        let writer = world.node_id(WRITER);
        fork(
            &mut world,
            |world| world.revoke(0, writer, lost_back),
            |world| {
                write(world, OWNER, padding);
                world.revoke(0, writer, later_back);
            },
        );
        assert_eq!(written(&world), [1; 2]);
        world.take_set_aside(0);
        settle(&mut world);
        assert_eq!(written(&world), [3; 2]);
    }
}

/// `ENT-212`.
#[test]
fn a_lost_order_to_erase_spares_what_was_delivered_since() {
    let mut world = granted();
    let erasure = Control::Revoke {
        node: world.node_id(WRITER),
        last: None,
    };
    fork(
        &mut world,
        |world| world.publish_control(OWNER, 0, &erasure),
        |world| {
            write(world, WRITER, 3);
            world.stop(WRITER);
        },
    );
    assert_eq!(written(&world), [0; 2]);
    world.take_set_aside(0);
    settle(&mut world);
    assert_eq!(written(&world), [3; 2]);
}

#[test]
fn a_space_lists_the_edits_of_both_branches() {
    let publish = |world: &mut World, first: u64, lists: &[&str]| {
        for (version, names) in (first..).zip(lists) {
            let ticket = |name: char| {
                Ticket::of(
                    Writing::Open,
                    world.node_id(OWNER),
                    TopicSecret::from_bytes([name as u8; 32]),
                    &name.to_string(),
                )
                .unwrap()
            };
            let manifest =
                Manifest::new(version, &names.chars().map(ticket).collect::<Vec<_>>()).unwrap();
            world.publish_control(OWNER, 0, &Control::Space(manifest));
            world.run_for(5 * SEC);
        }
    };
    let listed = |world: &World| {
        let access = world.access_at(&[WITNESS], world.topic(0));
        let manifest = access.manifest().unwrap();
        (
            manifest.version(),
            manifest
                .topics()
                .iter()
                .map(|topic| topic.name.as_str())
                .collect::<String>(),
        )
    };
    let mut world = granted();
    publish(&mut world, 1, &["abc"]);
    fork(
        &mut world,
        |world| publish(world, 2, &["abcd", "bcd", "bcde"]),
        |world| publish(world, 2, &["abcf", "acf"]),
    );
    assert_eq!(listed(&world), (5, "cdef".to_owned()));
    publish(&mut world, 6, &["cde", "cdea"]);
    settle(&mut world);
    assert_eq!(listed(&world), (7, "cdea".to_owned()));
}
