//! Timelines: a range is proven before the whole topic, and never when it is not.

use std::{collections::BTreeSet, num::NonZeroU32};

use osier_core::Role;
use osier_session::Mark;
use osier_sim::{Lie, MS, NodeSpec, SEC, World};
use osier_status::TopicPhase;
use osier_sync::{Rule, TimelineId, TimelineVerdict};

use super::support::{
    alone_with_liar, entries, no_violation, phase, reaches, start_all, tuned, world,
};

fn verdict(world: &World, timeline: TimelineId) -> &TimelineVerdict {
    &world
        .timeline(timeline)
        .expect("the engine answers")
        .verdict
}

fn is_proven(world: &World, timeline: TimelineId) -> bool {
    matches!(verdict(world, timeline), TimelineVerdict::Proven { .. })
}

fn becomes_proven(world: &mut World, timeline: TimelineId, within: u64) {
    world.run_while(within, |world| !is_proven(world, timeline));
    no_violation(world);
    assert!(is_proven(world, timeline), "{:?}", verdict(world, timeline));
}

fn is_never_proven(world: &mut World, timeline: TimelineId) {
    world.run_while(30 * SEC, |world| !is_proven(world, timeline));
    no_violation(world);
    let verdict = verdict(world, timeline);
    let has_said_so = matches!(
        verdict,
        TimelineVerdict::Failed { .. } | TimelineVerdict::Diverged
    );
    assert!(has_said_so, "{verdict:?}");
}

fn fetched(world: &World, timeline: TimelineId) -> BTreeSet<Mark> {
    let excerpts = &world.timeline(timeline).expect("it is open").excerpts;
    excerpts
        .iter()
        .flat_map(|held| held.keys().copied())
        .collect()
}

/// Writes one entry in each of `count` milliseconds.
fn write_slowly(world: &mut World, node: usize, count: u64) {
    for _ in 0..count {
        world.publish(node, 0, 1);
        world.run_for(3 * MS);
    }
}

/// `TML-10`.
#[test]
fn the_newest_messages_are_proven_long_before_the_history_is_here() {
    let specs = vec![NodeSpec::archive(), NodeSpec::peer()];
    let mut world = tuned(specs, |knobs| knobs.bandwidth_kib = 64);
    world.start(0);
    world.publish(0, 0, 3_000);
    world.run_for(SEC);
    world.start(1);
    let timeline = world.open_timeline(1, 0, None, 50);
    becomes_proven(&mut world, timeline, 400 * MS);
    assert_eq!(fetched(&world, timeline).len(), 50);
    assert_eq!(entries(&world, 1), 0);
    reaches(&mut world, 1, 3_000, 60 * SEC);
    assert!(is_proven(&world, timeline));
    assert!(fetched(&world, timeline).is_empty(), "the store has them");
}

/// `TML-8`.
#[test]
fn a_light_node_fetches_each_page_once() {
    let mut world = world(vec![NodeSpec::archive(), NodeSpec::replay(10)]);
    world.start(0);
    write_slowly(&mut world, 0, 200);
    world.start(1);
    world.run_for(10 * SEC);
    let timeline = world.open_timeline(1, 0, None, 20);
    becomes_proven(&mut world, timeline, SEC);
    let before = world.entries_sent(0, 1);
    for _ in 0..4 {
        world.scroll_back(timeline, 30);
        assert!(!is_proven(&world, timeline));
        becomes_proven(&mut world, timeline, SEC);
    }
    assert_eq!(fetched(&world, timeline).len(), 140);
    assert!(world.entries_sent(0, 1) - before <= 120);
    assert!(entries(&world, 1) <= 20);
}

/// `TML-6`.
#[test]
fn a_provider_that_withholds_messages_proves_nothing() {
    for lie in [
        Lie::Withholds,
        Lie::DropsBatch,
        Lie::BadSignatures,
        Lie::NeverAnswers,
    ] {
        let mut world = alone_with_liar(lie, |_| {});
        let timeline = world.open_timeline(1, 0, None, 30);
        while world.now() < 30 * SEC && phase(&world, 1) != Some(TopicPhase::Synced) {
            let is_whole = fetched(&world, timeline).len() == 30;
            assert!(is_whole || !is_proven(&world, timeline), "{lie:?}");
            world.run_for(10 * MS);
        }
        no_violation(&world);
    }
}

/// `TML-7`: only another provider can expose a marker that matches a censored history.
#[test]
fn a_quorum_sees_through_a_provider_that_hides_the_newest_messages() {
    let liar = NodeSpec::archive().lying(Lie::Stale);
    let mut reader = NodeSpec::replay(5).trusting(1, 1, Role::Archive);
    let n = NonZeroU32::new(2).unwrap();
    reader.rule = Rule::Quorum { n, role: None };
    let mut world = world(vec![NodeSpec::archive(), liar, reader]);
    world.start(0);
    world.start(1);
    write_slowly(&mut world, 0, 40);
    reaches(&mut world, 1, 40, 10 * SEC);
    world.start(2);
    let timeline = world.open_timeline(2, 0, None, 10);
    is_never_proven(&mut world, timeline);
}

/// `TML-7`: the owner has shown entries and died, and the other archive never saw them.
#[test]
fn an_outdated_archive_proves_nothing_against_an_announcement() {
    let reader = NodeSpec::replay(5).trusting(1, 10, Role::Archive);
    let owner = NodeSpec::archive().trusting(1, 10, Role::Archive);
    let mut world = world(vec![owner, NodeSpec::archive(), reader]);
    start_all(&mut world);
    write_slowly(&mut world, 0, 20);
    reaches(&mut world, 1, 20, 10 * SEC);
    world.partition(&[0, 2], &[1]);
    world.run_for(20 * SEC);
    write_slowly(&mut world, 0, 40);
    world.run_for(10 * SEC);
    world.crash(0);
    world.run_for(20 * SEC);
    let timeline = world.open_timeline(2, 0, None, 50);
    world.reconnect(&[0, 2], &[1]);
    is_never_proven(&mut world, timeline);
    world.start(0);
    becomes_proven(&mut world, timeline, 90 * SEC);
}

/// `TML-9`.
#[test]
fn messages_from_the_future_take_no_place_of_real_ones() {
    let futurist = NodeSpec {
        wall_off_ms: 86_400_000,
        ..NodeSpec::peer()
    };
    let mut world = world(vec![NodeSpec::archive(), futurist, NodeSpec::replay(5)]);
    world.start(0);
    world.start(1);
    write_slowly(&mut world, 1, 40);
    write_slowly(&mut world, 0, 40);
    reaches(&mut world, 0, 80, 10 * SEC);
    world.start(2);
    let timeline = world.open_timeline(2, 0, None, 10);
    becomes_proven(&mut world, timeline, SEC);
    let now = Mark::at(world.wall(0));
    assert_eq!(fetched(&world, timeline).range(..now).count(), 10);
    assert_eq!(fetched(&world, timeline).range(now..).count(), 10);
}

/// `TML-9`.
#[test]
fn a_reader_whose_clock_is_behind_gets_the_newest_messages() {
    let reader = NodeSpec {
        wall_off_ms: -86_400_000,
        ..NodeSpec::replay(5)
    };
    let mut world = world(vec![NodeSpec::archive(), reader]);
    world.start(0);
    write_slowly(&mut world, 0, 60);
    let written = world.stamps(0, 0);
    world.start(1);
    let timeline = world.open_timeline(1, 0, None, 10);
    becomes_proven(&mut world, timeline, SEC);
    let newest = fetched(&world, timeline).last().map(Mark::time);
    assert_eq!(newest, written.iter().map(|(_, time)| *time).max());
}

/// `TML-8`.
#[test]
fn a_proof_ends_with_its_provider_and_says_why() {
    let mut world = world(vec![NodeSpec::archive(), NodeSpec::replay(5)]);
    start_all(&mut world);
    write_slowly(&mut world, 0, 40);
    world.run_for(5 * SEC);
    let timeline = world.open_timeline(1, 0, None, 20);
    becomes_proven(&mut world, timeline, SEC);
    world.stop(0);
    world.run_for(20 * SEC);
    let TimelineVerdict::Failed { reasons } = verdict(&world, timeline) else {
        panic!("{:?}", verdict(&world, timeline));
    };
    assert_eq!(reasons[0].0, world.node_id(0));
    assert_eq!(fetched(&world, timeline).len(), 20, "the messages stay");
    world.start(0);
    becomes_proven(&mut world, timeline, 30 * SEC);
}
