//! An admin deletes all that a removed member has written (`ROS-24`).

use osier_core::{EntryHash, MemberId, Role};
use osier_roster::{Change, Erased};
use osier_session::Lsn;
use osier_sim::{Action, NodeSpec, Person, SEC, World};
use osier_status::TopicPhase;

use super::support::{entries, no_violation, phase, running, write};

const SERVER: usize = 0;
const SPAMMER: usize = 1;
const READER: usize = 2;
/// The owner's second device.
const PHONE: usize = 3;

/// Five messages of the owner, 200 of the spammer, and one of the reader that depends on those.
fn spammed(reader: NodeSpec) -> (World, EntryHash) {
    let phone = NodeSpec {
        person: Person::SameAs(SERVER),
        ..NodeSpec::peer()
    };
    let mut world = running(&[NodeSpec::peer(), reader, phone], |knobs| {
        knobs.closed = 1;
        knobs.values = 1;
    });
    write(&mut world, SERVER, 5);
    world.set_value((SPAMMER, 0), None, "name", Some("spam"));
    write(&mut world, SPAMMER, 200);
    world.run_for(5 * SEC);
    let (_, spam) = *world
        .read_log(SERVER, 0, Lsn::START)
        .last()
        .expect("it has written");
    write(&mut world, READER, 1);
    world.run_for(10 * SEC);
    (world, spam)
}

fn erasure(world: &World) -> Change {
    let spammer = MemberId::from_bytes(*world.node_id(SPAMMER).as_bytes());
    Change::Erase(Erased::Member(spammer))
}

fn erase(world: &mut World) {
    world.remove_member(SPAMMER);
    world.change_roster(SERVER, erasure(world));
}

fn restart(world: &mut World, nodes: &[usize]) {
    for node in nodes {
        world.start(*node);
    }
    world.run_for(90 * SEC);
    no_violation(world);
}

/// The server is put back from its copy, while all others are stopped.
fn lose_the_server(world: &mut World) {
    for node in [PHONE, READER, SPAMMER, SERVER] {
        if world.is_up(node) {
            world.stop(node);
        }
    }
    world.roll_back(SERVER);
    world.start(SERVER);
    assert!(world.replace_server(SERVER, SERVER));
}

#[track_caller]
fn assert_gone(world: &World, node: usize, spam: EntryHash) {
    no_violation(world);
    assert_eq!(phase(world, node), Some(TopicPhase::Synced));
    assert!(!world.has_text(node, world.topic(0), &spam));
    assert_eq!(world.set_aside(node, 0), []);
    // A replay node has pruned the messages before the spam.
    let is_replay = world
        .state(node, 0)
        .is_some_and(|state| state.role == Role::Replay);
    let offline = world.offline_window(node, 0, 50).messages.len();
    assert!(
        offline == 6 || is_replay && offline > 0,
        "n{node} has {offline}"
    );
    assert_eq!(world.offline_values(node, 0, 10).count, 0);
}

#[test]
fn it_leaves_every_disk_and_every_open_window() {
    for reader in [NodeSpec::peer(), NodeSpec::light(100), NodeSpec::replay(20)] {
        for is_away in [false, true] {
            let (mut world, spam) = spammed(reader.clone());
            let mut window = world.open_timeline(READER, 0, None, 50);
            world.run_for(5 * SEC);
            if is_away {
                world.stop(READER);
            }
            assert!(world.try_change(SERVER, erasure(&world)).is_err());
            erase(&mut world);
            if is_away {
                world.start(READER);
                window = world.open_timeline(READER, 0, None, 50);
            }
            world.run_for(4 * SEC);
            no_violation(&world);
            let screen = world.screen(window);
            assert_eq!((screen.messages.len(), screen.unproven), (6, None));
            world.run_for(60 * SEC);
            for node in [SERVER, READER, PHONE] {
                assert_gone(&world, node, spam);
            }

            world.stop(SERVER);
            restart(&mut world, &[SERVER]);
            assert_gone(&world, SERVER, spam);
            assert_gone(&world, READER, spam);
            let invite = world.invite(SERVER, None);
            assert!(!world.try_join(SPAMMER, &invite));
        }
    }
}

/// `ROS-23`.
#[test]
fn it_outlives_its_server() {
    for is_removal_lost in [false, true] {
        let (mut world, spam) = spammed(NodeSpec::peer());
        world.act(&Action::BackUp { node: SERVER });
        world.remove_member(SPAMMER);
        if !is_removal_lost {
            world.act(&Action::BackUp { node: SERVER });
        }
        world.change_roster(SERVER, erasure(&world));
        world.run_for(SEC);
        lose_the_server(&mut world);
        assert!(world.has_text(SERVER, world.topic(0), &spam));
        restart(&mut world, &[READER, PHONE]);
        for node in [SERVER, READER] {
            assert_gone(&world, node, spam);
        }
    }
}

/// `CLO-17`.
#[test]
fn what_a_thief_erases_while_its_removal_is_lost_comes_back() {
    let (mut world, victim) = spammed(NodeSpec::peer());
    let all = entries(&world, SERVER);
    world.act(&Action::BackUp { node: SERVER });
    world.stop(PHONE);
    world.stop(SPAMMER);
    world.change_roster(SERVER, Change::KeepDevices([world.node_id(SERVER)].into()));
    world.run_for(SEC);
    lose_the_server(&mut world);
    restart(&mut world, &[PHONE]);
    world.remove_member(SPAMMER);
    world.change_roster(PHONE, erasure(&world));
    world.run_for(5 * SEC);
    assert_eq!(entries(&world, SERVER), 6);

    restart(&mut world, &[READER]);
    for node in [SERVER, READER] {
        assert!(world.has_text(node, world.topic(0), &victim));
        assert_eq!(entries(&world, node), all);
    }
}
