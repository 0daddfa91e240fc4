//! A stolen device retracts its member's message, and the server is lost with what it knew of that (`CLO-17`).

use osier_core::{EntryHash, MemberId};
use osier_roster::{Change, Grant};
use osier_sim::{Action, NodeSpec, Person, SEC, World};

use super::{SERVER, WITNESS, bring_back, first_message, roll_back, roster};
use crate::scenarios::support::{entries, no_violation, running, write};

const CARRIER: usize = 1;
const PHONE: usize = 3;

fn club(witness: NodeSpec) -> World {
    let phone = NodeSpec {
        person: Person::SameAs(SERVER),
        ..NodeSpec::peer()
    };
    running(&[NodeSpec::peer(), witness, phone], |knobs| {
        knobs.closed = 1;
    })
}

/// The phone has written around its retraction, and is removed. Only the stopped carrier has those three entries, and the
/// server's copy lacks the removal.
fn after_a_theft(witness: NodeSpec) -> (World, EntryHash) {
    let mut world = club(witness);
    write(&mut world, SERVER, 1);
    let message = first_message(&world);
    world.act(&Action::BackUp { node: SERVER });
    world.stop(SERVER);
    world.stop(WITNESS);
    write(&mut world, PHONE, 1);
    world.retract(PHONE, 0, message);
    write(&mut world, PHONE, 1);
    world.run_for(30 * SEC);
    world.stop(PHONE);
    world.stop(CARRIER);
    world.start(SERVER);
    remove_phone(&mut world);
    (world, message)
}

fn remove_phone(world: &mut World) {
    world.change_roster(SERVER, Change::KeepDevices([world.node_id(SERVER)].into()));
}

fn visit(world: &mut World, node: usize) {
    bring_back(world, node);
    world.stop(node);
}

fn lose_the_server(world: &mut World) {
    roll_back(world);
    assert!(world.replace_server(SERVER, SERVER));
}

fn is_shown(world: &mut World, node: usize) -> bool {
    let timeline = world.open_timeline(node, 0, None, 10);
    world.run_for(10 * SEC);
    let screen = world.screen(timeline);
    assert_eq!(screen.unproven, None);
    screen.messages[0].text().is_some()
}

fn settle(world: &mut World, entries: u64, takes: bool) {
    world.change_roster(
        SERVER,
        Change::Settle {
            topic: world.topic(0),
            device: world.node_id(PHONE),
            entries,
            takes,
        },
    );
    world.run_for(90 * SEC);
    no_violation(world);
}

#[test]
fn a_retraction_that_overtakes_the_lost_removal_of_its_device_is_disputed() {
    for witness in [
        NodeSpec::peer,
        || NodeSpec::replay(10),
        || NodeSpec::light(10),
    ] {
        for (repeats_removal, takes) in [(false, false), (true, false), (false, true)] {
            let (mut world, message) = after_a_theft(witness());
            let topic = world.topic(0);
            visit(&mut world, WITNESS);
            lose_the_server(&mut world);
            bring_back(&mut world, CARRIER);
            assert!(!world.has_text(SERVER, topic, &message));
            if repeats_removal {
                remove_phone(&mut world);
            }

            bring_back(&mut world, WITNESS);
            assert_eq!(
                [WITNESS, SERVER].map(|node| world.has_text(node, topic, &message)),
                [true; 2]
            );
            assert!(!is_shown(&mut world, WITNESS));
            assert_eq!(
                entries(&world, SERVER),
                3,
                "the phone's messages were delivered"
            );

            settle(&mut world, 1, takes);
            assert_eq!(
                [SERVER, CARRIER, WITNESS].map(|node| world.has_text(node, topic, &message)),
                [!takes; 3]
            );
            assert_eq!(is_shown(&mut world, WITNESS), !takes);
        }
    }
}

#[test]
fn a_dispute_outlives_any_number_of_servers() {
    for is_removal_lost in [false, true] {
        let (mut world, message) = after_a_theft(NodeSpec::peer());
        if !is_removal_lost {
            world.act(&Action::BackUp { node: SERVER });
        }
        visit(&mut world, CARRIER);
        visit(&mut world, WITNESS);
        for _ in 0..2 {
            lose_the_server(&mut world);
            bring_back(&mut world, WITNESS);
            assert_eq!(
                [SERVER, WITNESS].map(|node| is_shown(&mut world, node)),
                [false; 2]
            );
        }

        settle(&mut world, 3, false);
        let records = world.roster(SERVER).unwrap().records().len();
        bring_back(&mut world, CARRIER);
        assert_eq!(
            world.roster(SERVER).unwrap().records().len(),
            records,
            "the decision stands"
        );
        assert_eq!(
            roster(&world, SERVER).rejected_retractions(world.topic(0)),
            1
        );
        assert!(world.has_text(CARRIER, world.topic(0), &message));
        assert!(is_shown(&mut world, WITNESS));
    }
}

#[test]
fn what_a_phone_does_as_an_admin_while_its_removal_is_lost_waits_for_the_owner() {
    for (repeats_removal, is_lost_again) in [(false, false), (true, false), (false, true)] {
        let mut world = club(NodeSpec::peer());
        write(&mut world, WITNESS, 1);
        let (topic, message) = (world.topic(0), first_message(&world));
        world.act(&Action::BackUp { node: SERVER });
        world.stop(CARRIER);
        world.stop(PHONE);
        remove_phone(&mut world);
        world.run_for(SEC);
        lose_the_server(&mut world);
        bring_back(&mut world, PHONE);
        let accomplice = MemberId::from_bytes(*world.node_id(CARRIER).as_bytes());
        world.change_roster(PHONE, Change::AddAdmin(accomplice));
        world.change_roster(PHONE, Change::Retract { topic, message });
        if repeats_removal {
            remove_phone(&mut world);
        }
        bring_back(&mut world, WITNESS);
        if is_lost_again {
            lose_the_server(&mut world);
            bring_back(&mut world, WITNESS);
            // The server notices its rollback only now, and asks for the absent member.
            world.follow_next_step(&[SERVER], 0);
            world.run_for(30 * SEC);
        } else {
            assert!(roster(&world, SERVER).is_suspended(Grant::Admin(accomplice)));
        }
        assert_eq!(
            [WITNESS, SERVER].map(|node| world.has_text(node, topic, &message)),
            [true; 2]
        );
        assert!(!is_shown(&mut world, WITNESS));

        let proposed = roster(&world, SERVER)
            .proposed_retractions()
            .map(|(record, ..)| record)
            .collect();
        world
            .try_change(SERVER, Change::AcceptLoss(proposed))
            .unwrap();
        world.run_for(60 * SEC);
        assert!(is_shown(&mut world, SERVER));
        no_violation(&world);
    }
}
