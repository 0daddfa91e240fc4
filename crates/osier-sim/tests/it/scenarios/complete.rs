//! What "complete" means when archives come and go (`POL-5`, `POL-209`, `STO-22`).

use std::assert_matches;

use osier_core::{Coverage, Role};
use osier_sim::{Action, MS, NodeSpec, SEC, World};
use osier_status::{DegradedReason, SyncEvent, Synced, TopicPhase};

use super::support::{
    coverages, entries, has_emitted, joined_through, made, no_violation, phase, reaches, start_all,
    synced, world,
};

const OWNER: usize = 0;
const HOME: usize = 1;
const CLIENT: usize = 2;

/// An owner with a history, a home archive and a client that prefers it. Only the owner runs.
fn owner_with(count: u64) -> World {
    let owner = NodeSpec::archive();
    let client = NodeSpec::peer().trusting(HOME, 1, Role::Archive);
    let specs = vec![owner, NodeSpec::archive(), client];
    let mut world = made(specs, &[OWNER, HOME], |knobs| {
        knobs.bandwidth_kib = 100;
        knobs.window_kib = 64;
    });
    world.start(OWNER);
    world.publish(OWNER, 0, count);
    world.run_for(SEC);
    world
}

fn home_in_sync() -> World {
    let mut world = owner_with(100);
    world.start(HOME);
    reaches(&mut world, HOME, 100, 10 * SEC);
    world.run_for(5 * SEC);
    world
}

/// The archive at home is off with 100 entries, and the owner has gone on to 1,000.
fn home_outdated() -> World {
    let mut world = home_in_sync();
    world.stop(HOME);
    world.publish(OWNER, 0, 900);
    world.run_for(30 * SEC);
    world
}

/// Starts the client, expects it to fail and returns the reason for the home archive.
fn client_fails(world: &mut World) -> String {
    world.start(CLIENT);
    world.run_for(60 * SEC);
    no_violation(world);
    assert_eq!(coverages(world, CLIENT), []);
    assert_eq!(phase(world, CLIENT), Some(TopicPhase::Failed));
    let events = world.events(CLIENT, 0).into_iter();
    let reasons = events.filter_map(|(_, event)| match event {
        SyncEvent::HistorySyncFailed { reasons } => reasons.first(),
        _ => None,
    });
    match &reasons.collect::<Vec<_>>()[..] {
        [(node, DegradedReason::Cut { reason })] if *node == world.node_id(HOME) => reason.clone(),
        other => panic!("one failure that names the archive, not {other:?}"),
    }
}

fn complete(world: &World, node: usize) -> Option<Synced> {
    no_violation(world);
    let said = world.state(node, 0)?.synced;
    said.filter(|synced| synced.coverage == Coverage::Complete)
}

/// How many entries a node held when it first said "complete" after a time.
fn first_complete(world: &World, node: usize, after: u64) -> Option<u64> {
    let mut said = synced(world, node).into_iter();
    let first = said.find(|(at, synced)| *at >= after && synced.coverage == Coverage::Complete);
    first.map(|(_, synced)| synced.entries)
}

#[test]
fn an_archive_that_never_synced_confirms_no_history() {
    let mut world = owner_with(1_000);
    world.stop(OWNER);
    world.start(HOME);
    assert_eq!(
        client_fails(&mut world),
        "it is not complete itself, and its own status says why"
    );

    // The client never meets the owner: it has to notice that the archive has caught up.
    world.partition(&[OWNER], &[CLIENT]);
    world.start(OWNER);
    reaches(&mut world, CLIENT, 1_000, 30 * SEC);
    assert_eq!(first_complete(&world, CLIENT, 0), Some(1_000));
}

#[test]
fn an_outdated_archive_reports_when_it_was_complete_and_the_absent_archives() {
    let mut world = home_outdated();
    world.stop(OWNER);
    world.start(HOME);
    let reason = client_fails(&mut world);
    assert_eq!(entries(&world, CLIENT), 100);
    assert!(reason.starts_with("it was last complete at 20"), "{reason}");
    assert!(reason.contains(&world.node_id(OWNER).short()), "{reason}");
    assert_eq!(phase(&world, HOME), Some(TopicPhase::Failed));
}

#[test]
fn an_archive_that_still_sends_is_waited_for() {
    // Cut off while it was in sync, the home archive calls its 100 entries complete.
    let mut cut_off = home_in_sync();
    cut_off.partition(&[OWNER], &[HOME]);
    cut_off.run_for(60 * SEC);
    cut_off.publish(OWNER, 0, 900);
    cut_off.run_for(SEC);
    assert!(complete(&cut_off, HOME).is_some());
    let mut was_off = home_outdated();
    was_off.partition(&[OWNER], &[HOME]);
    was_off.start(HOME);
    for mut world in [cut_off, was_off] {
        world.start(CLIENT);
        reaches(&mut world, CLIENT, 1_000, 30 * SEC);
        assert_eq!(first_complete(&world, CLIENT, 0), Some(1_000));
    }
}

#[test]
fn an_owner_that_lost_entries_is_not_complete_until_a_person_decides() {
    for has_backup in [false, true] {
        let owner = NodeSpec::archive().trusting(1, 1, Role::Replay);
        let mut world = joined_through(
            &[OWNER, 1],
            vec![owner, NodeSpec::replay(50), NodeSpec::peer()],
        );
        world.start(OWNER);
        world.start(1);
        for round in 0..10 {
            world.publish(OWNER, 0, 50);
            world.run_for(5 * SEC);
            if round == 0 {
                world.act(&Action::BackUp { node: OWNER });
            }
        }
        let lost = world.now();
        if has_backup {
            world.act(&Action::Restore {
                node: OWNER,
                span: SEC,
            });
        } else {
            world.stop(OWNER);
            world.wipe(OWNER);
            world.start(OWNER);
        }
        world.start(CLIENT);
        world.run_for(60 * SEC);
        let held = entries(&world, OWNER);
        assert!((50..500).contains(&held), "{held}");
        assert_eq!(first_complete(&world, OWNER, lost), None);
        assert_eq!(first_complete(&world, CLIENT, lost), None);

        world.declare_complete(OWNER, 0);
        world.run_for(10 * SEC);
        assert!(complete(&world, OWNER).is_some() && complete(&world, CLIENT).is_some());
    }
}

#[test]
fn an_owner_that_lost_its_store_is_completed_by_an_archive() {
    let mut world = home_in_sync();
    world.stop(OWNER);
    world.wipe(OWNER);
    let lost = world.now();
    world.start(OWNER);
    world.run_for(10 * SEC);
    assert_eq!(first_complete(&world, OWNER, lost), None);
    world.trust(OWNER, 0, HOME, Some((1, Role::Archive)));
    world.run_for(10 * SEC);
    assert_eq!(first_complete(&world, OWNER, lost), Some(100));
    assert!(
        world
            .state(OWNER, 0)
            .is_some_and(|state| state.has_everything)
    );
}

#[test]
fn an_owner_that_restarts_compares_with_its_peers_first() {
    // Whichever peer has the news, those that are gone do not use up the time.
    for writer in 1..4 {
        let mut specs = vec![NodeSpec::peer(); 4];
        specs[OWNER] = NodeSpec::archive();
        let mut world = world(specs);
        start_all(&mut world);
        world.run_for(10 * SEC);
        for node in (0..4).filter(|node| *node != writer) {
            world.stop(node);
        }
        world.publish(writer, 0, 30);
        world.run_for(300 * SEC);
        let back = world.now();
        world.start(OWNER);
        world.run_for(5 * SEC + 100 * MS);
        assert_eq!(first_complete(&world, OWNER, back), Some(30));
    }
}

/// `POL-207`.
#[test]
fn the_archive_at_home_is_complete_while_the_laptop_is_closed() {
    for leave in [World::stop, World::crash] {
        let mut world = home_in_sync();
        leave(&mut world, OWNER);
        world.run_for(60 * SEC);
        let away = complete(&world, HOME).expect("it was in sync").away;
        assert_matches!(away[..], [archive] if archive.node == world.node_id(OWNER));

        leave(&mut world, HOME);
        world.run_for(60 * SEC);
        world.start(HOME);
        world.start(CLIENT);
        world.run_for(15 * SEC);
        for node in [HOME, CLIENT] {
            assert_eq!(
                complete(&world, node).map(|synced| synced.away).as_ref(),
                Some(&away)
            );
        }
        let has_failed = |event: &SyncEvent| matches!(event, SyncEvent::HistorySyncFailed { .. });
        assert!(!has_emitted(&world, HOME, has_failed));
    }
}

/// Gossip loses the last writes, and no later entry shows the gap.
#[test]
fn no_node_is_complete_after_the_owner_leaves_with_unsent_entries() {
    let mut world = home_in_sync();
    world.drop_gossip(HOME, true);
    world.publish(OWNER, 0, 5);
    world.run_for(50 * MS);
    world.drop_gossip(HOME, false);
    world.stop(OWNER);
    world.run_for(10 * SEC);
    assert_eq!(entries(&world, HOME), 100);
    assert_eq!(complete(&world, HOME), None);
}

#[test]
fn completeness_is_withdrawn_until_the_new_entries_of_a_returning_owner_arrive() {
    let mut world = home_in_sync();
    world.partition(&[OWNER], &[HOME]);
    world.run_for(60 * SEC);
    world.publish(OWNER, 0, 3_000);
    world.run_for(SEC);
    world.reconnect(&[OWNER], &[HOME]);
    assert!(world.run_while(90 * SEC, |world| entries(world, HOME) == 100));
    assert_eq!(complete(&world, HOME), None);
    world.crash(OWNER);
    world.run_for(60 * SEC);
    assert!(entries(&world, HOME) < 3_100);
    assert_eq!(phase(&world, HOME), Some(TopicPhase::Failed));
}

/// The second archive takes far longer to fill than a provider may be silent.
#[test]
fn other_nodes_stay_complete_while_a_new_archive_fills() {
    let mut world = owner_with(8_000);
    world.trust(OWNER, 0, HOME, Some((1, Role::Archive)));
    world.run_for(SEC);
    world.start(HOME);
    let filled = world.run_while(120 * SEC, |world| {
        assert!(complete(world, OWNER).is_some());
        entries(world, HOME) < 8_000
    });
    assert!(filled && world.now() > 12 * SEC);
}
