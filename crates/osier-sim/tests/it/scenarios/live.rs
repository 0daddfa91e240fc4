//! An entry is live because of when it was written, not because of how it came (`CMP-50`,
//! `GOS-20`).

use osier_core::Role;
use osier_sim::{MS, NodeSpec, SEC, Time, World};
use osier_status::{EntryPhase, SyncEvent, TopicPhase};

use super::support::{no_violation, phase, reaches, start_all, tuned, world};

const OWNER: usize = 0;
const WRITER: usize = 1;
const READER: usize = 2;

/// Too large for gossip.
const LARGE: usize = 20_000;

fn members() -> Vec<NodeSpec> {
    vec![NodeSpec::archive(), NodeSpec::peer(), NodeSpec::peer()]
}

/// All nodes are synced with two entries, one of which came by gossip.
fn in_conversation(mut world: World) -> World {
    start_all(&mut world);
    for _ in 0..2 {
        world.publish(OWNER, 0, 1);
        world.run_for(15 * SEC);
    }
    world
}

/// The phase of each entry that a node has delivered since `after`.
fn phases(world: &World, node: usize, after: Time) -> Vec<EntryPhase> {
    let mut phases = Vec::new();
    for (at, event) in world.events(node, 0) {
        if let SyncEvent::Appended { from, upto, phase } = event
            && at >= after
        {
            phases.extend((from.get()..=upto.get()).map(|_| *phase));
        }
    }
    phases
}

fn verdicts(world: &World, node: usize, after: Time) -> Vec<&SyncEvent> {
    let events = world.events(node, 0).into_iter();
    let recent = events
        .filter(|(at, _)| *at >= after)
        .map(|(_, event)| event);
    recent
        .filter(|event| {
            matches!(
                event,
                SyncEvent::Behind { .. } | SyncEvent::HistorySynced(_)
            )
        })
        .collect()
}

#[test]
fn large_entries_are_live_and_show_no_spinner() {
    let mut trusting = members();
    trusting[READER] = NodeSpec::peer().trusting(WRITER, 200, Role::Peer);
    for (specs, author) in [(members(), OWNER), (members(), WRITER), (trusting, WRITER)] {
        let mut world = in_conversation(world(specs));
        let start = world.now();
        world.publish_large(author, 0, 3, LARGE);
        // This one names a large one, and so opens a hole.
        world.publish(author, 0, 1);
        for _ in 0..20 {
            world.run_for(400 * MS);
            world.publish_large(author, 0, 1, LARGE);
        }
        world.run_for(30 * SEC);
        no_violation(&world);
        for node in [OWNER, WRITER, READER] {
            let which = format!("n{node}, written by n{author}");
            assert_eq!(
                phases(&world, node, start),
                [EntryPhase::Live; 24],
                "{which}"
            );
            let verdicts = verdicts(&world, node, start);
            assert!(verdicts.is_empty(), "{which}: {verdicts:?}");
        }
    }
}

#[test]
fn a_slow_fetch_shows_the_spinner_and_is_live_all_the_same() {
    let slow = tuned(members(), |knobs| knobs.bandwidth_kib = 50);
    let mut world = in_conversation(slow);
    let start = world.now();
    world.publish_large(OWNER, 0, 1, 500_000);
    world.run_for(4 * SEC);
    assert_eq!(phase(&world, READER), Some(TopicPhase::Behind));
    reaches(&mut world, READER, 3, 60 * SEC);
    assert_eq!(phases(&world, READER, start), [EntryPhase::Live]);
}

#[test]
fn what_was_written_during_an_absence_is_backfill() {
    type Absence = fn(&mut World, &dyn Fn(&mut World));
    let stopped: Absence = |world, meanwhile| {
        world.stop(READER);
        meanwhile(world);
        world.start(READER);
    };
    let cut_off: Absence = |world, meanwhile| {
        world.partition(&[READER], &[OWNER, WRITER]);
        world.run_for(60 * SEC);
        meanwhile(world);
        world.reconnect(&[READER], &[OWNER, WRITER]);
    };
    let asleep: Absence = |world, meanwhile| {
        world.suspend(READER, 60 * SEC);
        world.run_for(40 * SEC);
        meanwhile(world);
    };
    for absence in [stopped, cut_off, asleep] {
        let mut world = in_conversation(world(members()));
        let start = world.now();
        absence(&mut world, &|world| {
            world.publish(OWNER, 0, 2);
            world.run_for(SEC);
        });
        reaches(&mut world, READER, 4, 120 * SEC);
        assert_eq!(phases(&world, READER, start), [EntryPhase::Backfill; 2]);
    }
}

/// The reader has no neighbour yet, so the message comes with the history.
#[test]
fn the_first_message_after_joining_is_live() {
    let mut world = world(members());
    world.start(OWNER);
    world.publish(OWNER, 0, 1);
    world.run_for(10 * SEC);
    world.start(READER);
    world.run_for(MS);
    world.publish(OWNER, 0, 1);
    reaches(&mut world, READER, 2, 10 * SEC);
    assert_eq!(
        phases(&world, READER, 0),
        [EntryPhase::Backfill, EntryPhase::Live]
    );
}
