//! Retractions that a server has missed or lost.

use osier_core::{EntryHash, MemberId, TopicId};
use osier_roster::Change;
use osier_sim::{Action, NodeSpec, Person, SEC, World};

use super::{
    AUTHOR, SERVER, SPARE, WITNESS, bring_back, club, club_with, first_message, left_to_admins,
    removal, replace, roll_back, roster, stop_all, take,
};
use crate::scenarios::support::{entries, no_violation, write};

/// `CLO-16`.
#[test]
fn a_retraction_counts_beyond_its_authors_cut_and_brings_nothing_with_it() {
    let mut world = club(NodeSpec::peer());
    write(&mut world, AUTHOR, 1);
    let password = first_message(&world);
    world.stop(SERVER);
    write(&mut world, AUTHOR, 2);
    world.retract(AUTHOR, 0, password);
    world.run_for(30 * SEC);
    stop_all(&mut world);
    world.start(SERVER);
    world.remove_member(AUTHOR);
    bring_back(&mut world, WITNESS);
    bring_back(&mut world, SPARE);
    for node in [SERVER, WITNESS, SPARE] {
        assert!(!world.has_text(node, world.topic(0), &password));
        assert_eq!(
            (entries(&world, node), left_to_admins(&world, node)),
            (2, 2)
        );
    }
}

/// `ROS-23`.
#[test]
fn an_admins_retraction_outlives_its_server() {
    let mut world = club(NodeSpec::peer());
    write(&mut world, AUTHOR, 1);
    world.act(&Action::BackUp { node: SERVER });
    let (topic, message) = (world.topic(0), first_message(&world));
    world.change_roster(SERVER, Change::Retract { topic, message });
    world.run_for(SEC);
    roll_back(&mut world);
    assert!(world.replace_server(SERVER, SERVER));
    assert!(world.has_text(SERVER, topic, &message));
    bring_back(&mut world, WITNESS);
    assert!(!world.has_text(SERVER, topic, &message));
}

/// `ROS-23`.
#[test]
fn a_lost_retraction_outlives_its_admin() {
    for is_appointment_lost in [false, true] {
        let mut world = club(NodeSpec::peer());
        write(&mut world, SERVER, 1);
        world.act(&Action::BackUp { node: SERVER });
        appoint_author(&mut world);
        if !is_appointment_lost {
            world.act(&Action::BackUp { node: SERVER });
        }
        let (topic, message) = (world.topic(0), first_message(&world));
        world.change_roster(AUTHOR, Change::Retract { topic, message });
        world.run_for(SEC);
        roll_back(&mut world);
        assert!(world.replace_server(SERVER, SERVER));
        world.remove_member(AUTHOR);
        assert!(world.has_text(SERVER, topic, &message));
        bring_back(&mut world, WITNESS);
        assert!(!world.has_text(SERVER, topic, &message));
    }
}

fn appoint_author(world: &mut World) {
    world.change_roster(
        SERVER,
        Change::AddAdmin(MemberId::from_bytes(*world.node_id(AUTHOR).as_bytes())),
    );
}

/// The nodes that are `cut_off` do not know that a new server has removed the author.
fn retract_after_removal(world: &mut World, message: EntryHash, cut_off: &[usize]) {
    replace(world);
    world.change_roster(SPARE, removal(world, AUTHOR));
    world.stop(SPARE);
    for node in cut_off {
        bring_back(world, *node);
    }
    world.change_roster(
        AUTHOR,
        Change::Retract {
            topic: world.topic(0),
            message,
        },
    );
    world.run_for(SEC);
    world.stop(AUTHOR);
    bring_back(world, SPARE);
}

fn reject_proposals(world: &mut World) {
    let proposed = roster(world, SERVER)
        .proposed_retractions()
        .map(|(record, ..)| record)
        .collect();
    world
        .try_change(SERVER, Change::AcceptLoss(proposed))
        .expect("it is the owner's device");
    world.run_for(60 * SEC);
    no_violation(world);
}

/// `CLO-17`.
#[test]
fn text_returns_where_a_retraction_was_applied_that_the_owner_has_rejected() {
    for (witness, moves_back_first, offloads) in [
        (NodeSpec::peer(), true, false),
        (NodeSpec::light(10), false, false),
        (NodeSpec::replay(10), true, true),
    ] {
        let mut world = club_with(witness, |knobs| {
            if offloads {
                (knobs.buckets, knobs.offloads) = (1, 2);
            }
        });
        appoint_author(&mut world);
        write(&mut world, WITNESS, 8);
        let (topic, message) = (world.topic(0), first_message(&world));
        if offloads {
            world.upload(SERVER);
        }
        bring_back(&mut world, SPARE);
        retract_after_removal(&mut world, message, &[SERVER, WITNESS, AUTHOR]);

        if moves_back_first {
            world.move_space(SPARE, SERVER);
            world.run_for(60 * SEC);
            world.stop(SPARE);
            assert_eq!(world.sequencer(), Some(SERVER));
        }
        assert!(!world.has_text(WITNESS, topic, &message));
        reject_proposals(&mut world);
        assert_eq!(
            [SERVER, WITNESS].map(|node| world.has_text(node, topic, &message)),
            [true, true]
        );
    }
}

/// `CLO-15`. The new server gets the message from the old one, which has erased it.
#[test]
fn the_last_copy_of_a_wrongly_retracted_text_returns_from_its_author() {
    for witness in [NodeSpec::peer(), NodeSpec::light(3)] {
        let mut world = club(witness);
        appoint_author(&mut world);
        write(&mut world, WITNESS, 12);
        world.run_for(90 * SEC);
        let (topic, message) = (world.topic(0), first_message(&world));
        retract_after_removal(&mut world, message, &[SERVER, AUTHOR]);
        bring_back(&mut world, WITNESS);
        assert!(world.has_text(SPARE, topic, &message));

        reject_proposals(&mut world);
        assert_eq!(
            [SPARE, SERVER].map(|node| world.has_text(node, topic, &message)),
            [true, true]
        );
    }
}

/// `CLO-17`.
#[test]
fn text_returns_when_the_retraction_of_a_stolen_device_is_dismissed() {
    for witness in [NodeSpec::peer(), NodeSpec::replay(10), NodeSpec::light(10)] {
        let mut world = club(witness);
        write(&mut world, SERVER, 1);
        let (topic, message) = (world.topic(0), first_message(&world));
        // A light node hears of the retraction from this archive.
        world.change_roster(SERVER, Change::SetArchive(world.server(SPARE)));
        bring_back(&mut world, SPARE);
        world.stop(SERVER);
        world.run_for(60 * SEC);
        world.retract(SPARE, 0, message);
        world.run_for(60 * SEC);
        assert!(!world.has_text(WITNESS, topic, &message));
        stop_all(&mut world);
        world.start(SERVER);
        world.change_roster(SERVER, Change::RemoveArchive(world.node_id(SPARE)));
        world.run_for(10 * SEC);
        world.change_roster(SERVER, Change::KeepDevices([world.node_id(SERVER)].into()));
        bring_back(&mut world, WITNESS);
        assert!(!world.has_text(WITNESS, topic, &message));

        world.change_roster(
            SERVER,
            Change::Settle {
                topic,
                device: world.node_id(SPARE),
                entries: 1,
                takes: false,
            },
        );
        bring_back(&mut world, AUTHOR);
        assert_eq!(
            [WITNESS, AUTHOR].map(|node| world.has_text(node, topic, &message)),
            [true, true]
        );
    }
}

/// The witness is a stolen device of the owner. It has retracted the message, and the author has brought that to the server.
fn with_dispute() -> (World, TopicId, EntryHash) {
    let mut world = club(NodeSpec {
        person: Person::SameAs(SERVER),
        ..NodeSpec::peer()
    });
    write(&mut world, SERVER, 1);
    let (topic, message) = (world.topic(0), first_message(&world));
    world.stop(SERVER);
    world.retract(WITNESS, 0, message);
    world.run_for(30 * SEC);
    stop_all(&mut world);
    world.start(SERVER);
    world.change_roster(
        SERVER,
        Change::KeepDevices([SERVER, SPARE].map(|node| world.node_id(node)).into()),
    );
    bring_back(&mut world, AUTHOR);
    (world, topic, message)
}

/// `CLO-17`.
#[test]
fn a_dispute_outlives_the_server_that_has_the_retraction() {
    let (mut world, topic, message) = with_dispute();
    world.stop(AUTHOR);
    bring_back(&mut world, SPARE);
    replace(&mut world);
    let timeline = world.open_timeline(SPARE, 0, None, 10);
    world.run_for(60 * SEC);
    assert_eq!(world.screen(timeline).messages[0].text(), None);
    take(&mut world, SPARE, WITNESS, 1);
    bring_back(&mut world, AUTHOR);
    assert!(!world.has_text(SPARE, topic, &message));
}

/// `CLO-17`.
#[test]
fn a_disputed_retraction_erases_nothing_when_the_removal_is_lost() {
    let (mut world, topic, message) = with_dispute();
    replace(&mut world);
    bring_back(&mut world, SERVER);
    assert_eq!(
        [SERVER, SPARE].map(|node| world.has_text(node, topic, &message)),
        [true, true]
    );

    let timeline = world.open_timeline(SPARE, 0, None, 10);
    world.run_for(SEC);
    assert_eq!(world.screen(timeline).messages[0].text(), None);
    let lost = roster(&world, SPARE)
        .suspensions()
        .map(|(_, record)| record)
        .collect();
    let refusal = world
        .try_change(SPARE, Change::AcceptLoss(lost))
        .unwrap_err();
    assert!(refusal.to_string().contains("would erase"), "{refusal}");
    world.change_roster(
        SPARE,
        Change::Settle {
            topic,
            device: world.node_id(WITNESS),
            entries: 1,
            takes: false,
        },
    );
    world.run_for(SEC);
    assert!(world.screen(timeline).messages[0].text().is_some());
}
