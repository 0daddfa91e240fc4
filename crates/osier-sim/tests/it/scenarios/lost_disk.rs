//! Who can account for an archive's lost disk, and when a person must (`POL-205`, `CMP-222`).

use osier_core::{Control, Role};
use osier_policy::Rule;
use osier_sim::{Action, MS, NodeSpec, SEC, World};
use osier_status::{NextStep, SyncEvent};

use super::support::{
    entries, has_emitted, joined_through, no_violation, reaches, start_all, tuned, world, write,
};

const OWNER: usize = 0;
const ARCHIVE: usize = 1;
const THIRD: usize = 2;

fn grant(world: &mut World, node: usize) {
    let grant = Control::Grant {
        node: world.node_id(node),
        rank: 100,
        role: Role::Archive,
    };
    world.publish_control(OWNER, 0, &grant);
}

/// The owner and the archives that it has granted, all in sync.
fn archives(count: usize, rule: Rule) -> World {
    let spec = NodeSpec {
        rule,
        ..NodeSpec::archive()
    };
    let mut world = joined_through(&[OWNER, ARCHIVE], vec![spec; count]);
    start_all(&mut world);
    for node in 1..count {
        grant(&mut world, node);
    }
    world.run_for(20 * SEC);
    world
}

fn is_complete(world: &World, node: usize) -> bool {
    no_violation(world);
    let synced = world.state(node, 0).expect("it runs").synced;
    synced.is_some_and(|synced| synced.coverage.is_complete() && synced.as_of.is_none())
}

fn next_step(world: &World, node: usize) -> Option<NextStep> {
    world.detail(node, 0).expect("it runs").next_step
}

/// Meeting the new store shows that the old one has gone.
#[test]
fn a_witness_of_a_wiped_disk_need_not_have_lost_its_link() {
    let mut world = archives(3, Rule::StorageFirst);
    world.stop(THIRD);
    world.run_for(5 * SEC);
    world.crash(ARCHIVE);
    world.wipe(ARCHIVE);
    world.start(ARCHIVE);
    world.run_for(30 * SEC);
    let provider = world.node_id(ARCHIVE);
    let down = SyncEvent::ProviderDown { provider };
    assert!(!has_emitted(&world, OWNER, |event| *event == down));
    assert!(is_complete(&world, OWNER) && is_complete(&world, ARCHIVE));

    // An archive that was away has only the owner's word for it.
    world.partition(&[THIRD], &[ARCHIVE]);
    world.start(THIRD);
    world.run_for(20 * SEC);
    assert!(is_complete(&world, THIRD));
}

/// It cannot tell the jump from a suspension, in which the lost disk may have taken more entries.
#[test]
fn an_archive_whose_clock_jumps_is_no_witness_of_a_lost_disk() {
    for (by_ms, is_witness) in [(0, true), (3_600_000, false)] {
        let mut world = archives(2, Rule::StorageFirst);
        world.crash(ARCHIVE);
        world.wipe(ARCHIVE);
        world.run_for(SEC);
        world.act(&Action::WallJump { node: OWNER, by_ms });
        world.run_for(15 * SEC);
        world.start(ARCHIVE);
        world.run_for(30 * SEC);
        assert_eq!(is_complete(&world, OWNER), is_witness);
        let expected = (!is_witness).then_some(NextStep::DeclareComplete);
        assert_eq!(next_step(&world, OWNER), expected);
    }
}

/// The crash forgets the new store id, and the owner cannot have seen that store go (`STO-212`).
#[test]
fn a_crash_right_after_a_restore_needs_no_declaration() {
    for after_ms in [10, 20, 40, 80, 160] {
        let specs = vec![NodeSpec::archive(), NodeSpec::archive(), NodeSpec::peer()];
        let mut world = tuned(specs, |knobs| knobs.disk_ms = 120);
        start_all(&mut world);
        grant(&mut world, ARCHIVE);
        world.run_for(20 * SEC);
        world.act(&Action::BackUp { node: ARCHIVE });
        world.stop(ARCHIVE);
        world.run_for(20 * SEC);
        world.restore(ARCHIVE);

        world.partition(&[OWNER], &[ARCHIVE]);
        world.start(ARCHIVE);
        world.run_for(after_ms * MS);
        world.crash(ARCHIVE);
        world.run_for(20 * SEC);
        world.heal(OWNER, ARCHIVE);
        world.heal(ARCHIVE, OWNER);
        world.start(ARCHIVE);
        world.run_for(120 * SEC);
        for node in [OWNER, ARCHIVE, THIRD] {
            assert!(is_complete(&world, node), "n{node} after {after_ms} ms");
        }
    }
}

/// `STO-215`: a write takes the new member's address to disk before the ledger is due.
#[test]
fn a_backup_that_knows_a_visitor_knows_that_it_keeps_little() {
    let (member, visitor) = (1, 2);
    let specs = vec![NodeSpec::archive(), NodeSpec::peer(), NodeSpec::replay(5)];
    let mut world = joined_through(&[OWNER], specs);
    world.start(OWNER);
    world.start(member);
    world.publish(OWNER, 0, 1);
    world.run_for(20 * SEC);
    world.start(visitor);
    world.run_for(500 * MS);
    world.publish(OWNER, 0, 1);
    world.run_for(500 * MS);
    world.act(&Action::BackUp { node: OWNER });
    world.retire(visitor);
    world.publish(OWNER, 0, 1);
    world.run_for(20 * SEC);

    world.stop(OWNER);
    world.roll_back(OWNER);
    world.start(OWNER);
    world.run_for(120 * SEC);
    assert_eq!(next_step(&world, OWNER), None);
    assert!(is_complete(&world, OWNER));
}

/// The copy was taken before the restored disk was first started, so it still records the loss.
#[test]
fn a_rollback_to_a_restored_disk_needs_another_declaration() {
    let mut world = world(vec![NodeSpec::archive()]);
    world.start(OWNER);
    world.publish(OWNER, 0, 3);
    world.stop(OWNER);
    world.act(&Action::BackUp { node: OWNER });
    world.restore(OWNER);
    world.act(&Action::BackUp { node: OWNER });
    let start_and_declare = |world: &mut World| {
        world.start(OWNER);
        world.run_for(20 * SEC);
        assert!(!is_complete(world, OWNER));
        assert_eq!(next_step(world, OWNER), Some(NextStep::DeclareComplete));
        world.declare_complete(OWNER, 0);
        world.run_for(5 * SEC);
        assert!(is_complete(world, OWNER));
    };
    start_and_declare(&mut world);

    world.stop(OWNER);
    world.roll_back(OWNER);
    start_and_declare(&mut world);
}

/// `STO-212`: the bucket is older than the other archive's grant, so the restore counts as a declaration.
#[test]
fn an_archive_that_is_restored_alone_accounts_for_its_lost_disk() {
    let mut world = tuned(vec![NodeSpec::archive(); 2], |knobs| knobs.buckets = 1);
    world.start(OWNER);
    world.publish(OWNER, 0, 5);
    world.run_for(5 * SEC);
    world.upload(OWNER);
    grant(&mut world, ARCHIVE);
    world.start(ARCHIVE);
    reaches(&mut world, ARCHIVE, 6, 10 * SEC);
    world.stop(ARCHIVE);
    world.publish(OWNER, 0, 3);
    world.run_for(SEC);

    world.crash(OWNER);
    world.restore_from_bucket(OWNER);
    world.run_for(20 * SEC);
    assert!(is_complete(&world, OWNER));
    assert_eq!(entries(&world, OWNER), 5);

    world.start(ARCHIVE);
    world.run_for(30 * SEC);
    for node in [OWNER, ARCHIVE] {
        assert!(is_complete(&world, node));
        assert_eq!(entries(&world, node), 6);
    }
}

/// `POL-207`: it is in reach and drained, but "complete" leaves out what it has announced.
#[test]
fn an_archive_whose_lost_entries_are_outvoted_is_listed_as_away() {
    let mut world = archives(3, Rule::StrictMajority);
    world.act(&Action::BackUp { node: THIRD });
    // Gossip only announces a large entry, and no download of it finishes.
    world.limit_uplink(THIRD, 16);
    world.publish_large(THIRD, 0, 1, 200_000);
    world.run_for(3 * SEC);
    world.stop(THIRD);
    world.restore(THIRD);
    world.start(THIRD);
    world.run_for(20 * SEC);

    assert!(is_complete(&world, OWNER));
    let synced = world.state(OWNER, 0).unwrap().synced.unwrap();
    let away: Vec<_> = synced.away.iter().map(|away| away.node).collect();
    assert_eq!(away, [world.node_id(THIRD)]);
}

/// `CMP-210`.
#[test]
fn an_owner_in_the_role_peer_is_told_how_to_end_its_recovery() {
    let mut world = world(vec![NodeSpec::peer(), NodeSpec::replay(2)]);
    (0..2).for_each(|node| world.start(node));
    write(&mut world, 0, 1);
    world.act(&Action::BackUp { node: 0 });
    write(&mut world, 0, 20);
    world.run_for(120 * SEC);
    world.stop(0);
    world.restore(0);
    world.start(0);
    for _ in 0..3 {
        world.run_for(30 * SEC);
        world.follow_next_step(&[0], 0);
    }
    assert!(!world.detail(0, 0).unwrap().is_recovering);
}

/// `STO-215`. The archive has stored that it met the owner's second store, but not yet that it holds all of it.
#[test]
fn an_archive_that_does_not_list_a_store_has_not_seen_it_go() {
    let mut world = archives(2, Rule::default());
    world.run_for(70 * SEC);
    world.act(&Action::BackUp { node: OWNER });
    world.stop(OWNER);
    world.restore(OWNER);
    world.start(OWNER);
    world.run_for(5 * SEC);
    assert!(is_complete(&world, OWNER));

    world.act(&Action::BackUp { node: OWNER });
    world.crash(ARCHIVE);
    write(&mut world, OWNER, 3);
    world.stop(OWNER);
    world.restore(OWNER);
    start_all(&mut world);
    world.run_for(60 * SEC);
    assert!(!is_complete(&world, OWNER) && !is_complete(&world, ARCHIVE));
    assert_eq!(next_step(&world, OWNER), Some(NextStep::DeclareComplete));
}
