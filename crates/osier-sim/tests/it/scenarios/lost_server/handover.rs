//! A space passes from one server to another, by a move or after a replacement.

use std::collections::BTreeSet;

use osier_roster::{Change, Grant};
use osier_sim::{Action, MS, NodeSpec, Person, SEC};

use super::{
    AUTHOR, SERVER, SPARE, WITNESS, bring_back, club, first_message, replace, roster, stop_all,
};
use crate::scenarios::support::{entries, no_violation, running, write};

/// `CLO-15`.
#[test]
fn a_handover_ends_when_its_recipient_is_replaced() {
    let host = NodeSpec {
        person: Person::Nobody,
        ..NodeSpec::archive()
    };
    let mut world = club(host);
    world.publish(SERVER, 0, 3_000);
    world.run_for(20 * SEC);
    stop_all(&mut world);
    world.start(SPARE);
    world.start(WITNESS);
    assert!(world.replace_server(SPARE, WITNESS));
    world.limit_uplink(SERVER, 20);
    world.start(SERVER);
    assert!(world.run_while(90 * SEC, |world| entries(world, WITNESS) == 0));

    assert!(
        world.replace_server(SPARE, SPARE),
        "{:?}",
        world.violation()
    );
    world.run_for(90 * SEC);
    no_violation(&world);
    assert!(world.stored_count(WITNESS, 0) < 3_000);
}

/// `ROS-22`.
#[test]
fn a_suspended_topic_is_handed_over_and_moves_with_its_space() {
    let host = NodeSpec {
        person: Person::Nobody,
        ..NodeSpec::archive()
    };
    let mut world = club(host);
    let topic = world.topic(0);
    write(&mut world, AUTHOR, 3);
    world.change_roster(SERVER, Change::RemoveTopic(topic));
    replace(&mut world);
    bring_back(&mut world, SERVER);
    assert!(roster(&world, SPARE).is_suspended(Grant::Topic(topic)));
    assert!(!roster(&world, SPARE).awaits_handover());
    assert!(!roster(&world, SPARE).lists_reader(topic, world.node_id(AUTHOR)));

    bring_back(&mut world, WITNESS);
    world.move_space(SPARE, WITNESS);
    world.run_for(60 * SEC);
    no_violation(&world);
    assert_eq!(world.sequencer(), Some(WITNESS));
    assert_eq!(entries(&world, WITNESS), 3);
}

/// `CLO-15`. The old server hears of the term from a member, and offers its entries before its roster.
#[test]
fn a_handover_is_not_over_before_the_old_roster_has_arrived() {
    let (old, new, owner) = (1, 2, 0);
    let host = NodeSpec {
        person: Person::Nobody,
        ..NodeSpec::archive()
    };
    let phone = NodeSpec {
        person: Person::SameAs(owner),
        ..NodeSpec::peer()
    };
    let mut world = running(&[host.clone(), host, phone], |knobs| knobs.closed = 1);
    write(&mut world, owner, 1);
    let (topic, message) = (world.topic(0), first_message(&world));
    world.move_space(owner, old);
    world.run_for(30 * SEC);
    world.stop(owner);
    world.change_roster(3, Change::Retract { topic, message });
    stop_all(&mut world);
    world.start(owner);
    world.start(new);
    assert!(world.replace_server(owner, new));
    world.run_for(10 * SEC);
    world.start(old);
    assert!(world.run_while(30 * SEC, |world| roster(world, new).awaits_handover()));
    assert!(
        roster(&world, new).topics()[&topic]
            .retracted
            .contains(&message)
    );
}

/// `STO-212`. The copy is from before the space moved there, and no entry shows that anything has happened since.
#[test]
fn a_new_server_that_is_put_back_completes_its_empty_topics_by_itself() {
    let host = NodeSpec {
        person: Person::Nobody,
        ..NodeSpec::archive()
    };
    let new_server = 1;
    let mut world = running(&[host], |knobs| knobs.closed = 1);
    world.act(&Action::BackUp { node: new_server });
    world.move_space(SERVER, new_server);
    world.run_for(30 * SEC);
    assert_eq!(world.sequencer(), Some(new_server));
    world.stop(new_server);
    world.roll_back(new_server);
    bring_back(&mut world, new_server);
    assert!(world.state(new_server, 0).unwrap().synced.is_some());
}

/// `CLO-11`. Whenever the new server stops or is cut off, the move happens everywhere or nowhere.
#[test]
fn a_move_that_is_interrupted_drops_no_later_change() {
    let moving = || {
        let mut world = club(NodeSpec::peer());
        world.start(SPARE);
        world.change_roster(SERVER, Change::SetArchive(world.server(SPARE)));
        world.run_for(10 * SEC);
        world.move_space(SERVER, SPARE);
        world
    };
    let mut world = moving();
    assert!(world.run_while(15 * SEC, |world| {
        roster(world, SERVER).sequencer() == world.node_id(SERVER)
    }));
    let moved_at = world.now();

    let mut sequencers = BTreeSet::new();
    for (lead_ms, is_stopped) in (0..48).step_by(6).flat_map(|ms| [(ms, true), (ms, false)]) {
        let mut world = moving();
        world.run_until(moved_at - lead_ms * MS);
        world.partition(&[SPARE], &[SERVER, AUTHOR, WITNESS]);
        if is_stopped {
            world.stop(SPARE);
        }
        world.run_for(20 * SEC);
        let sequencer = roster(&world, SERVER).sequencer();
        if sequencer == world.node_id(SERVER) {
            world.invite(SERVER, None);
        }
        if is_stopped {
            world.start(SPARE);
        }
        world.reconnect(&[SPARE], &[SERVER, AUTHOR, WITNESS]);
        world.run_for(90 * SEC);
        no_violation(&world);
        for node in [SERVER, SPARE, AUTHOR] {
            assert_eq!(roster(&world, node).sequencer(), sequencer, "{lead_ms}");
        }
        sequencers.insert(sequencer);
    }
    assert_eq!(
        sequencers.len(),
        2,
        "the faults span the moment of the move"
    );
}

/// `CLO-5`: the server learns of the removal in the stream that brings the term.
#[test]
fn a_removed_device_with_the_recovery_link_replaces_a_server_that_still_lists_it() {
    let mut world = club(NodeSpec::peer());
    bring_back(&mut world, SPARE);
    world.change_roster(SERVER, Change::KeepDevices([world.node_id(SERVER)].into()));
    world.run_for(120 * SEC);
    world.stop(AUTHOR);
    world.stop(WITNESS);
    world.stop(SERVER);
    world.roll_back(SERVER);
    world.start(SERVER);
    assert!(world.replace_server(SPARE, SERVER));
    no_violation(&world);
}
