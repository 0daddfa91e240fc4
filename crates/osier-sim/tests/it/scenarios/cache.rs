//! What a light node reports while its cache and its archives change (`LGT-1`).

use osier_core::{Control, Role, testing::Chain};
use osier_policy::Rule;
use osier_session::Lsn;
use osier_sim::{Action, MS, NodeSpec, SEC, World};
use osier_status::{NextStep, TopicPhase};

use super::support::{joined_through, no_violation, phase, reaches, start_all, tuned, world};

const OWNER: usize = 0;
const LIGHT: usize = 1;
const ARCHIVE: usize = 2;
const KEPT: u64 = 10;

fn one_archive() -> Vec<NodeSpec> {
    vec![NodeSpec::archive(), NodeSpec::light(KEPT)]
}

fn two_archives() -> Vec<NodeSpec> {
    let mut specs = one_archive();
    specs.push(NodeSpec::archive());
    let trusting = |spec: NodeSpec| spec.trusting(ARCHIVE, 100, Role::Archive);
    specs.into_iter().map(trusting).collect()
}

/// The messages have different times, so that a floor can lie between them.
fn outgrow_the_cache(world: &mut World) {
    for _ in 0..3 * KEPT {
        world.publish(OWNER, 0, 1);
        world.run_for(10 * MS);
    }
}

fn has_whole_history(world: &World) -> bool {
    world
        .state(LIGHT, 0)
        .expect("it runs")
        .coverage
        .is_complete()
}

/// `LGT-18`: the author of these messages is gone, so the light node has the only copies.
#[test]
fn a_light_node_that_has_yet_to_reach_an_archive_prunes_nothing() {
    let mut world = world(one_archive());
    world.start(LIGHT);
    // It joins the swarm only for a window that has failed.
    world.open_timeline(LIGHT, 0, None, 50);
    world.run_for(30 * SEC);
    let mut gone = Chain::in_topic(10_000, world.topic(0));
    gone.at(world.wall(LIGHT).as_millis() - 60_000);
    world.deliver(LIGHT, [gone.next(b"first"), gone.next(b"second")]);
    for _ in 0..3 * KEPT {
        world.run_for(10 * MS);
        world.publish(LIGHT, 0, 1);
    }
    world.start(OWNER);
    reaches(&mut world, OWNER, 3 * KEPT + 2, 90 * SEC);
}

fn restore_the_owner(world: &mut World) {
    world.stop(OWNER);
    world.restore(OWNER);
    world.start(OWNER);
    world.run_for(30 * SEC);
}

/// The engine hears of a commit later than a reader of the store sees it.
#[test]
fn a_cache_stops_being_complete_before_it_evicts() {
    let mut world = tuned(one_archive(), |knobs| knobs.report_ms = 300);
    start_all(&mut world);
    world.publish(OWNER, 0, 1);
    reaches(&mut world, LIGHT, 1, 10 * SEC);
    assert!(has_whole_history(&world));
    let (_, oldest) = world.read_log(LIGHT, 0, Lsn::START)[0];

    outgrow_the_cache(&mut world);
    let deadline = world.now() + 20 * SEC;
    while world.has_text(LIGHT, world.topic(0), &oldest) {
        assert!(world.now() < deadline, "the cache is never trimmed");
        world.run_for(2 * MS);
    }
    assert!(!has_whole_history(&world));
    no_violation(&world);
}

/// `CMP-44`: even a cache holds all that an empty store has announced.
#[test]
fn a_cache_is_not_complete_until_the_time_of_an_empty_store() {
    let mut world = world(two_archives());
    world.start(OWNER);
    world.start(ARCHIVE);
    world.run_for(10 * SEC);
    world.start(LIGHT);
    world.run_for(5 * SEC);
    world.stop(ARCHIVE);
    outgrow_the_cache(&mut world);
    assert!(world.run_while(20 * SEC, |world| has_whole_history(world)));
    // The first floor voids all proofs. The next refresh looks again which checkpoints are held.
    world.run_for(SEC);
    world.disconnect(OWNER, LIGHT);
    world.run_for(20 * SEC);
    assert_eq!(world.detail(LIGHT, 0).unwrap().complete_until, None);
    no_violation(&world);
}

/// Only the subscriptions show it, because appended entries cause no refresh.
#[test]
fn a_light_node_sees_its_archives_agree_again() {
    let mut specs = two_archives();
    specs[LIGHT].rule = Rule::StrictMajority;
    let mut world = world(specs);
    world.start(OWNER);
    world.start(ARCHIVE);
    // Too old for the cache, so the light node cannot carry it from one archive to the other.
    let late = Chain::in_topic(9_000, world.topic(0)).at(1).next(b"late");
    outgrow_the_cache(&mut world);
    world.run_for(10 * SEC);
    world.partition(&[OWNER], &[ARCHIVE]);
    world.deliver(OWNER, [late.clone()]);
    world.start(LIGHT);
    world.run_for(3 * SEC);
    assert_eq!(phase(&world, LIGHT), Some(TopicPhase::Diverged));

    world.deliver(ARCHIVE, [late]);
    world.run_for(2 * SEC);
    assert_eq!(phase(&world, LIGHT), Some(TopicPhase::Synced));
    no_violation(&world);
}

/// `TML-9` hides a future message only if no archive has its text.
#[test]
fn a_future_message_stays_while_one_archive_has_its_text() {
    const YEAR_MS: u64 = 365 * 24 * 3_600_000;
    let mut world = world(two_archives());
    world.start(OWNER);
    world.start(ARCHIVE);
    let future = world.wall(OWNER).as_millis() + YEAR_MS;
    let mut chain = Chain::in_topic(9_000, world.topic(0));
    world.deliver(OWNER, [chain.at(future).next(b"early")]);
    reaches(&mut world, ARCHIVE, 1, 10 * SEC);
    world.drop_text(ARCHIVE, 0).expect("it has the text");

    world.start(LIGHT);
    let timeline = world.open_timeline(LIGHT, 0, None, 10);
    world.run_for(5 * SEC);
    let screen = world.screen(timeline);
    assert_eq!((screen.messages.len(), screen.unproven), (1, None));
    no_violation(&world);
}

/// `CMP-222`. The ticket makes it a known member, as having been a gossip neighbour does. Its
/// refresh or its refusal shows its role.
#[test]
fn no_recovery_waits_for_a_light_node_that_has_left() {
    let mut world = joined_through(&[OWNER, LIGHT], one_archive());
    start_all(&mut world);
    world.publish(OWNER, 0, 3);
    world.run_for(20 * SEC);
    world.stop(LIGHT);
    world.act(&Action::BackUp { node: OWNER });
    restore_the_owner(&mut world);
    let next_step = world.detail(OWNER, 0).unwrap().next_step;
    assert_eq!(next_step, Some(NextStep::DeclareComplete));
    no_violation(&world);
}

/// An owner that is no archive remembers no roles, so only the refusal can end its wait.
#[test]
fn no_recovery_waits_for_a_light_node_that_refuses_sessions() {
    let specs = vec![NodeSpec::peer(), NodeSpec::light(KEPT)];
    let mut world = joined_through(&[OWNER, LIGHT], specs);
    start_all(&mut world);
    world.publish(OWNER, 0, 3);
    world.run_for(10 * SEC);
    world.stop(LIGHT);
    world.act(&Action::BackUp { node: OWNER });
    restore_the_owner(&mut world);
    let is_recovering = |world: &mut World| world.detail(OWNER, 0).unwrap().is_recovering;
    assert!(is_recovering(&mut world));

    world.start(LIGHT);
    assert!(world.run_while(70 * SEC, is_recovering));
    no_violation(&world);
}

/// `LGT-7`: the archive lacks no entry, so the checkpoints must go without any.
#[test]
fn a_light_node_tells_a_restored_archive_of_its_earlier_store() {
    let mut world = world(one_archive());
    start_all(&mut world);
    world.publish(OWNER, 0, 3);
    let timeline = world.open_timeline(LIGHT, 0, None, 10);
    reaches(&mut world, LIGHT, 3, 10 * SEC);
    world.act(&Action::BackUp { node: OWNER });
    restore_the_owner(&mut world);
    world.declare_complete(OWNER, 0);
    world.run_for(30 * SEC);
    let screen = world.screen(timeline);
    assert_eq!((screen.unproven, screen.away), (None, vec![]));
    no_violation(&world);
}

/// `LGT-9`: without it, its messages would stay pending for good.
#[test]
fn a_light_node_returns_its_grant_to_an_archive_that_has_lost_it() {
    let mut world = tuned(one_archive(), |knobs| knobs.granted = 1);
    world.start(OWNER);
    outgrow_the_cache(&mut world);
    world.act(&Action::BackUp { node: OWNER });
    let grant = Control::Grant {
        node: world.node_id(LIGHT),
        rank: Control::WRITER_RANK,
        role: Role::Peer,
    };
    world.publish_control(OWNER, 0, &grant);
    world.start(LIGHT);
    world.run_for(10 * SEC);
    outgrow_the_cache(&mut world);
    world.run_for(30 * SEC);
    restore_the_owner(&mut world);
    world.declare_complete(OWNER, 0);

    world.publish(LIGHT, 0, 2);
    world.run_for(30 * SEC);
    let detail = world.detail(LIGHT, 0).unwrap();
    assert_eq!((detail.pending_entries, detail.refused_by), (0, None));
    no_violation(&world);
}

/// `LGT-7`: the remaining archive's subscription goes on, so nothing else would lead to a refresh.
#[test]
fn a_cache_hands_over_what_it_had_from_an_archive_that_is_gone() {
    let mut world = world(two_archives());
    start_all(&mut world);
    outgrow_the_cache(&mut world);
    world.run_for(30 * SEC);
    world.partition(&[OWNER], &[ARCHIVE]);
    world.publish(ARCHIVE, 0, 1);
    world.run_for(10 * SEC);
    let (_, message) = world.read_log(ARCHIVE, 0, Lsn::START).pop().unwrap();
    assert!(!world.has_text(OWNER, world.topic(0), &message));
    world.crash(ARCHIVE);
    world.run_for(60 * SEC);
    no_violation(&world);
    assert!(world.has_text(OWNER, world.topic(0), &message));
}

/// `LGT-7`. The refresh at the remaining archive has compared the cache before that had the message, and changes the cache.
#[test]
fn a_refresh_that_began_before_an_archive_was_lost_is_repeated() {
    let mut world = world(two_archives());
    start_all(&mut world);
    world.run_for(30 * SEC);
    world.stop(LIGHT);
    outgrow_the_cache(&mut world);
    world.run_for(10 * SEC);
    world.partition(&[OWNER], &[ARCHIVE]);
    // Equal archives would spare the light node that comparison.
    world.publish(OWNER, 0, 1);
    world.start(LIGHT);
    world.clog(OWNER, LIGHT, 2 * SEC);
    world.run_for(SEC);
    world.publish(LIGHT, 0, 1);
    world.run_for(900 * MS);
    assert_eq!(world.pending(LIGHT, 0), Some(0));
    let (_, message) = world.read_log(ARCHIVE, 0, Lsn::START).pop().unwrap();
    assert!(!world.has_text(OWNER, world.topic(0), &message));
    world.crash(ARCHIVE);
    world.disconnect(ARCHIVE, LIGHT);
    world.run_for(5 * SEC);
    no_violation(&world);
    assert!(world.has_text(OWNER, world.topic(0), &message));
}
