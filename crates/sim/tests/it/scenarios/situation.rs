//! Ordinary situations in which inferring "complete" goes wrong (`POL-5`). Each has a counterpart
//! with real processes in `tests/it/situation.rs`.

use osier_core::{Control, Coverage, Role};
use osier_engine::{Synced, TopicPhase};
use osier_sim::{Action, MS, NodeSpec, SEC, World};

use super::support::{entries, made, no_violation, phase, reaches, start_all, synced};

const OWNER: usize = 0;
const ARCHIVE: usize = 1;
const MEMBER: usize = 2;
const JOINER: usize = 3;

/// An owner, a second archive and two members. `canary` is a deliberate bug, or 0.
fn four_nodes(canary: u64, buckets: u64) -> World {
    let (archive, peer) = (NodeSpec::archive(), NodeSpec::peer());
    let specs = vec![archive.clone(), archive, peer.clone(), peer];
    made(specs, &[OWNER, ARCHIVE, MEMBER], |knobs| {
        knobs.canary = canary;
        knobs.buckets = buckets;
        knobs.bandwidth_kib = 200;
        knobs.window_kib = 64;
    })
}

fn grant_archive(world: &mut World) {
    let grant = Control::Grant {
        node: world.node_id(ARCHIVE),
        rank: 100,
        role: Role::Archive,
    };
    world.publish_control(OWNER, 0, &grant);
}

/// The owner and a granted archive are in sync with 101 entries.
pub(super) fn two_archives(canary: u64) -> World {
    let mut world = four_nodes(canary, 0);
    world.start(OWNER);
    world.publish(OWNER, 0, 100);
    grant_archive(&mut world);
    world.start(ARCHIVE);
    world.run_for(20 * SEC);
    world
}

fn complete(world: &World, node: usize) -> Option<Synced> {
    no_violation(world);
    let said = world.state(node, 0)?.synced;
    said.filter(|synced| synced.coverage == Coverage::Complete)
}

/// The entries that a node held each time that it said "complete" after a time.
fn completions(world: &World, node: usize, after: u64) -> Vec<u64> {
    no_violation(world);
    let said = synced(world, node).into_iter();
    let complete = said.filter(|(at, it)| *at >= after && it.coverage == Coverage::Complete);
    complete.map(|(_, synced)| synced.entries).collect()
}

/// The archive was off while the owner wrote 900 entries and then lost them. Returns when.
pub(super) fn lose_what_the_archive_missed(world: &mut World, has_backup: bool) -> u64 {
    world.act(&Action::BackUp { node: OWNER });
    world.stop(ARCHIVE);
    world.publish(OWNER, 0, 900);
    world.run_for(30 * SEC);
    world.stop(OWNER);
    if has_backup {
        world.restore(OWNER);
    } else {
        world.wipe(OWNER);
    }
    let lost = world.now();
    world.start(ARCHIVE);
    world.run_for(10 * SEC);
    world.start(OWNER);
    world.start(JOINER);
    world.run_for(120 * SEC);
    lost
}

#[test]
fn an_outdated_archive_and_an_owner_that_lost_entries_wait_for_a_person() {
    for has_backup in [false, true] {
        let mut world = two_archives(0);
        let lost = lose_what_the_archive_missed(&mut world, has_backup);
        for node in [OWNER, ARCHIVE, JOINER] {
            assert_eq!(completions(&world, node, lost), [0; 0], "n{node}");
            assert_eq!(phase(&world, node), Some(TopicPhase::Failed));
        }
        world.declare_complete(ARCHIVE, 0);
        world.run_for(10 * SEC);
        for node in [OWNER, ARCHIVE, JOINER] {
            assert!(complete(&world, node).is_some(), "n{node}");
        }
    }
}

pub(super) fn write_while_the_archive_sleeps(world: &mut World) {
    world.suspend(ARCHIVE, 60 * SEC);
    world.run_for(30 * SEC);
    world.publish(OWNER, 0, 900);
    world.run_for(5 * SEC);
    world.stop(OWNER);
    world.run_for(60 * SEC);
}

#[test]
fn an_archive_that_slept_saw_nothing() {
    let mut world = two_archives(0);
    write_while_the_archive_sleeps(&mut world);
    no_violation(&world);
    assert_eq!(phase(&world, ARCHIVE), Some(TopicPhase::Failed));
    world.start(OWNER);
    reaches(&mut world, ARCHIVE, 1_001, 20 * SEC);
}

/// The owner dies while it sends 4,000 new entries to a joiner. The archive left it in sync.
pub(super) fn die_during_a_download(world: &mut World) {
    world.stop(OWNER);
    world.run_for(10 * SEC);
    world.stop(ARCHIVE);
    world.start(OWNER);
    world.publish(OWNER, 0, 4_000);
    world.run_for(10 * SEC);
    world.start(JOINER);
    world.run_while(30 * SEC, |world| entries(world, JOINER) < 200);
    world.run_for(100 * MS);
    world.crash(OWNER);
    world.run_for(20 * SEC);
}

#[test]
fn an_announcement_outlives_its_archive_and_a_restart() {
    let mut world = two_archives(0);
    die_during_a_download(&mut world);
    world.crash(JOINER);
    world.start(JOINER);
    world.start(ARCHIVE);
    world.run_for(60 * SEC);
    assert_eq!(completions(&world, JOINER, 0), [0; 0]);
    assert!(entries(&world, JOINER) < 4_101);
    let providers = world.state(JOINER, 0).unwrap().providers;
    let owner = providers.iter().find(|it| it.node == world.node_id(OWNER));
    let caveat = owner.unwrap().caveat.clone().unwrap();
    assert!(caveat.contains("4101 entries"), "{caveat}");
    assert_eq!(complete(&world, ARCHIVE), None, "the joiner has told it");
}

#[test]
fn a_rolled_back_owner_reads_its_bucket_before_it_is_complete() {
    let mut world = four_nodes(0, 1);
    world.start(OWNER);
    world.publish(OWNER, 0, 100);
    world.run_for(SEC);
    world.upload(OWNER);
    world.stop(OWNER);
    world.act(&Action::BackUp { node: OWNER });
    world.start(OWNER);
    world.publish(OWNER, 0, 900);
    world.run_for(10 * SEC);
    world.upload(OWNER);
    world.stop(OWNER);
    world.roll_back(OWNER);
    let back = world.now();
    world.start(OWNER);
    world.publish(OWNER, 0, 1);
    world.run_for(60 * SEC);
    assert_eq!(completions(&world, OWNER, back).first(), Some(&1_000));
    assert_eq!(complete(&world, OWNER).unwrap().as_of, None);
    let state = world.state(OWNER, 0).unwrap();
    assert_eq!((state.entries, state.forks.shown.len()), (1_001, 0));
}

#[test]
fn a_new_archive_is_as_outdated_as_its_source() {
    let mut specs = vec![NodeSpec::archive(); 3];
    specs[OWNER] = NodeSpec::archive().trusting(ARCHIVE, 100, Role::Archive);
    let new = 2;
    let mut world = made(specs, &[OWNER], |_| {});
    world.start(OWNER);
    world.publish(OWNER, 0, 1);
    world.start(ARCHIVE);
    world.run_for(10 * SEC);
    world.stop(OWNER);
    world.publish(ARCHIVE, 0, 5);
    world.run_for(SEC);
    world.stop(ARCHIVE);
    let outdated = world.now();
    world.start(OWNER);
    world.start(new);
    world.run_for(30 * SEC);
    world.trust(OWNER, 0, new, Some((100, Role::Archive)));
    world.run_for(30 * SEC);
    for node in [OWNER, new] {
        assert_eq!(completions(&world, node, outdated), [0; 0], "n{node}");
    }
    world.start(ARCHIVE);
    reaches(&mut world, new, 6, 20 * SEC);
}

/// A member erases an entry's text, and the second archive joins through it while the owner is off.
pub(super) fn join_through_a_member_without_the_text(
    canary: u64,
) -> (World, osier_core::EntryHash) {
    let mut world = four_nodes(canary, 0);
    world.start(OWNER);
    world.publish(OWNER, 0, 20);
    world.start(MEMBER);
    world.run_for(10 * SEC);
    let hash = world.drop_text(MEMBER, 7).unwrap();
    world.stop(OWNER);
    world.start(ARCHIVE);
    world.run_for(20 * SEC);
    assert_eq!(entries(&world, ARCHIVE), 20);
    assert!(!world.has_text(ARCHIVE, world.topic(0), &hash));
    world.start(OWNER);
    world.run_for(20 * SEC);
    (world, hash)
}

#[test]
fn text_that_a_stranger_dropped_is_fetched_from_the_archive() {
    let (world, hash) = join_through_a_member_without_the_text(0);
    assert!(complete(&world, ARCHIVE).is_some());
    assert!(world.has_text(ARCHIVE, world.topic(0), &hash));
    assert!(
        !world.has_text(MEMBER, world.topic(0), &hash),
        "it hides it"
    );
}

#[test]
fn commands_on_a_stopped_owner_have_the_same_result_as_on_a_running_one() {
    let mut world = four_nodes(0, 1);
    start_all(&mut world);
    world.run_for(10 * SEC);
    for node in [OWNER, ARCHIVE, MEMBER, JOINER] {
        world.stop(node);
    }
    world.wipe(JOINER);
    world.while_stopped(OWNER, |world| {
        world.publish(OWNER, 0, 5);
        world.run_for(500 * MS);
        world.upload(OWNER);
    });
    world.start(JOINER);
    reaches(&mut world, JOINER, 5, 10 * SEC);

    world.while_stopped(OWNER, |world| {
        grant_archive(world);
        world.run_for(500 * MS);
    });
    world.start(OWNER);
    reaches(&mut world, OWNER, 6, 10 * SEC);
}
