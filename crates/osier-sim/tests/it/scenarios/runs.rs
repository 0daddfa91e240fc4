//! Archives with many runs, in a topic whose checkpoints cannot list all tips (`CMP-225`, `SES-33`).

use std::assert_matches;

use osier_core::{Role, limit::CHECKPOINT_TIPS_MAX, testing::Chain};
use osier_sim::{Action, MS, NodeSpec, SEC, World};
use osier_status::TopicPhase;
use osier_sync::TimelineVerdict;

use super::support::{entries, made, no_violation, phase, reaches};

const OWNER: usize = 0;
const ARCHIVE: usize = 1;
const MEMBER: usize = 2;

const AUTHORS: u64 = CHECKPOINT_TIPS_MAX as u64 + 10;

/// The owner is running, with one entry of each author.
fn many_authors(member: NodeSpec, has_archive: bool, buckets: u64) -> World {
    let mut specs = vec![NodeSpec::archive(), NodeSpec::archive(), member];
    let mut bootstrap = vec![OWNER];
    if has_archive {
        bootstrap.push(ARCHIVE);
        for node in [OWNER, MEMBER] {
            specs[node] = specs[node].clone().trusting(ARCHIVE, 100, Role::Archive);
        }
    }
    let mut world = made(specs, &bootstrap, |knobs| knobs.buckets = buckets);
    let topic = world.topic(0);
    let authors = (0..AUTHORS).map(|key| Chain::in_topic(10_000 + key, topic).next(b"hello"));
    world.preload(OWNER, authors.collect());
    world.start(OWNER);
    world
}

/// A node takes a jump of its clock for a suspension, and begins a run. That is cheaper to simulate
/// than a restart.
fn write_in_runs(world: &mut World, runs: u64, each: u64) {
    for _ in 0..runs {
        for by_ms in [6_000, -6_000] {
            world.act(&Action::WallJump { node: OWNER, by_ms });
        }
        world.publish(OWNER, 0, each);
        world.run_for(10 * MS);
    }
}

/// The member last hears of the owner in a run that no later checkpoint lists.
fn visit_early(world: &mut World) {
    write_in_runs(world, 12, 1);
    world.start(MEMBER);
    world.run_for(10 * SEC);
    world.stop(MEMBER);
    write_in_runs(world, 20, 1);
}

fn hand_over_to_the_archive(world: &mut World) {
    world.start(ARCHIVE);
    world.run_for(20 * SEC);
    world.stop(OWNER);
    world.run_for(10 * SEC);
}

/// `CMP-222`.
#[test]
fn an_old_checkpoint_of_an_absent_owner_does_not_alarm_an_archive() {
    let mut world = many_authors(NodeSpec::peer(), true, 0);
    visit_early(&mut world);
    hand_over_to_the_archive(&mut world);
    world.stop(ARCHIVE);
    world.start(ARCHIVE);
    world.start(MEMBER);
    world.run_for(30 * SEC);
    for node in [ARCHIVE, MEMBER] {
        reaches(&mut world, node, AUTHORS + 32, SEC);
    }
}

#[test]
fn a_replay_node_asks_about_the_run_that_it_last_heard_of() {
    let mut world = many_authors(NodeSpec::replay(5), true, 0);
    visit_early(&mut world);
    hand_over_to_the_archive(&mut world);
    world.start(MEMBER);
    let timeline = world.open_timeline(MEMBER, 0, None, 20);
    let is_proven = world.run_while(8 * SEC, |world| {
        let verdict = &world.timeline(timeline).unwrap().verdict;
        assert!(
            !matches!(verdict, TimelineVerdict::Failed { .. }),
            "{verdict:?}"
        );
        !matches!(verdict, TimelineVerdict::Proven { .. })
    });
    no_violation(&world);
    assert!(is_proven);
}

/// `POL-206`: each message of the owner is announced before the archive's next excerpt has it.
#[test]
fn a_timeline_does_not_fail_while_an_owner_out_of_reach_writes() {
    let mut world = many_authors(NodeSpec::replay(5), true, 0);
    world.partition(&[OWNER], &[MEMBER]);
    world.start(ARCHIVE);
    world.start(MEMBER);
    world.run_for(20 * SEC);
    let timeline = world.open_timeline(MEMBER, 0, None, 20);
    let verdict = |world: &World| world.timeline(timeline).unwrap().verdict.clone();
    for _ in 0..20 {
        world.publish(OWNER, 0, 1);
        let has_failed = world.run_while(2 * SEC, |world| {
            !matches!(verdict(world), TimelineVerdict::Failed { .. })
        });
        assert!(!has_failed, "{:?}", verdict(&world));
    }
    world.run_for(5 * SEC);
    no_violation(&world);
    assert_matches!(verdict(&world), TimelineVerdict::Proven { .. });
}

/// `BKT-208`.
#[test]
fn an_owner_restored_from_its_bucket_knows_its_old_runs() {
    let mut world = many_authors(NodeSpec::peer(), false, 1);
    visit_early(&mut world);
    world.run_for(10 * SEC);
    world.upload(OWNER);
    world.crash(OWNER);
    world.restore_from_bucket(OWNER);
    world.run_for(10 * SEC);
    world.start(MEMBER);
    world.run_for(30 * SEC);
    no_violation(&world);
    for node in [OWNER, MEMBER] {
        let synced = world.state(node, 0).unwrap().synced;
        assert!(
            synced.is_some_and(|synced| synced.as_of.is_none()),
            "n{node}"
        );
    }
}

#[test]
#[ignore = "takes long"]
fn ten_thousand_runs_cost_a_joining_member_no_more_than_ten() {
    let [few, many] = [10, 10_000].map(|runs| {
        let mut world = many_authors(NodeSpec::peer(), false, 0);
        write_in_runs(&mut world, runs, 10_000 / runs);
        world.start(MEMBER);
        world.run_for(30 * SEC);
        no_violation(&world);
        assert_eq!(phase(&world, MEMBER), Some(TopicPhase::Synced));
        assert_eq!(entries(&world, MEMBER), AUTHORS + 10_000);
        world.bytes_sent(OWNER, MEMBER) + world.bytes_sent(MEMBER, OWNER)
    });
    println!("ten runs: {few} bytes, ten thousand: {many}");
    assert!(many <= few + 20_000, "{few} and {many} bytes");
}
