//! A restore in place of a store that has run while nobody was watching (`STO-233`, `STO-234`).

use osier_core::Role;
use osier_roster::Change;
use osier_sim::{Action, Knobs, NodeSpec, SEC, World};
use osier_status::NextStep;

use super::support::{entries, made, no_violation, publish_grant, running, start_all, write};

const OWNER: usize = 0;
const ARCHIVE: usize = 1;
const MEMBER: usize = 2;

/// Two archives and their members. The owner has a backup, and the other archive has seen it leave. All are off.
fn stopped(members: usize) -> World {
    stopped_with(members, |knobs| knobs.replaces = 1)
}

fn stopped_with(members: usize, tune: impl FnOnce(&mut Knobs)) -> World {
    let mut specs = vec![NodeSpec::archive(); 2];
    specs.extend(vec![NodeSpec::replay(1_000); members]);
    let mut world = made(specs, &[OWNER, ARCHIVE], tune);
    start_all(&mut world);
    publish_grant(&mut world, ARCHIVE, 100, Role::Archive);
    world.run_for(70 * SEC);
    world.act(&Action::BackUp { node: OWNER });
    world.stop(OWNER);
    world.run_for(20 * SEC);
    for node in (ARCHIVE..world.node_count()).rev() {
        world.stop(node);
    }
    world
}

fn restore_and_start_both(world: &mut World) {
    world.restore(OWNER);
    world.start(OWNER);
    world.start(ARCHIVE);
    world.run_for(60 * SEC);
}

fn complete(world: &World) -> [bool; 2] {
    no_violation(world);
    [OWNER, ARCHIVE].map(|node| {
        let synced = world.state(node, 0).expect("it runs").synced;
        synced.is_some_and(|synced| synced.coverage.is_complete())
    })
}

fn write_alone(world: &mut World) {
    world.start(OWNER);
    write(world, OWNER, 1);
    world.stop(OWNER);
}

#[test]
fn what_only_the_replaced_store_has_is_missed_until_a_person_decides() {
    let mut world = stopped(0);
    write_alone(&mut world);
    restore_and_start_both(&mut world);
    assert_eq!(complete(&world), [false; 2]);
    let detail = world.detail(OWNER, 0).unwrap();
    assert!(detail.is_recovering);
    assert_eq!(detail.next_step, Some(NextStep::DeclareComplete));

    world.declare_complete(OWNER, 0);
    world.run_for(60 * SEC);
    assert_eq!(complete(&world), [true; 2]);
    assert!(world.detail(ARCHIVE, 0).unwrap().lost_before.is_some());
}

#[test]
fn a_message_that_was_delivered_is_missed_until_its_author_returns() {
    let mut world = stopped(1);
    world.start(OWNER);
    let before = entries(&world, OWNER);
    world.start(MEMBER);
    write(&mut world, MEMBER, 1);
    world.stop(MEMBER);
    world.stop(OWNER);
    restore_and_start_both(&mut world);
    assert_eq!(complete(&world), [false; 2]);

    world.start(MEMBER);
    world.run_for(90 * SEC);
    assert_eq!(complete(&world), [true; 2]);
    assert_eq!(entries(&world, OWNER), before + 1);
}

#[test]
fn a_second_restore_does_not_hide_the_first() {
    for runs_between in [false, true] {
        let mut world = stopped(0);
        write_alone(&mut world);
        world.restore(OWNER);
        world.act(&Action::BackUp { node: OWNER });
        if runs_between {
            world.start(OWNER);
            world.run_for(20 * SEC);
            world.stop(OWNER);
        }
        restore_and_start_both(&mut world);
        assert_eq!(complete(&world), [false; 2], "{runs_between}");
    }
}

#[test]
fn a_run_that_took_nothing_raises_no_alarm() {
    let mut world = stopped(0);
    world.start(OWNER);
    world.run_for(20 * SEC);
    world.stop(OWNER);
    restore_and_start_both(&mut world);
    assert_eq!(complete(&world), [true; 2]);
}

/// The owner crashes before it has announced what it fetched, and the other archive goes on writing.
#[test]
fn entries_that_the_other_archive_has_raise_no_alarm() {
    let mut world = stopped(0);
    start_all(&mut world);
    world.run_for(20 * SEC);
    let before = entries(&world, OWNER);
    world.publish(ARCHIVE, 0, 3);
    world.run_for(SEC / 5);
    assert_eq!(entries(&world, OWNER), before + 3);
    world.crash(OWNER);
    world.run_for(30 * SEC);
    write(&mut world, ARCHIVE, 2);
    world.restore(OWNER);
    world.start(OWNER);
    world.run_for(10 * SEC);
    assert_eq!(complete(&world), [true; 2]);
}

#[test]
fn a_removal_that_only_the_replaced_store_has_still_holds() {
    let mut world = running(&[NodeSpec::archive(), NodeSpec::peer()], |knobs| {
        knobs.closed = 1;
        knobs.archives = 2;
        knobs.replaces = 1;
    });
    world.act(&Action::BackUp { node: OWNER });
    for node in [OWNER, ARCHIVE, MEMBER] {
        world.stop(node);
        world.run_for(20 * SEC);
    }
    world.start(OWNER);
    world.remove_member(MEMBER);
    world.stop(OWNER);
    restore_and_start_both(&mut world);
    assert_eq!(complete(&world), [true; 2]);

    let before = entries(&world, OWNER);
    world.start(MEMBER);
    write(&mut world, OWNER, 1);
    world.run_for(60 * SEC);
    assert_eq!(entries(&world, ARCHIVE), before + 1);
    assert_eq!(entries(&world, MEMBER), before);
}

#[test]
fn a_backup_from_after_the_stop_that_was_seen_shows_that_the_lost_store_ran_again() {
    let mut world = stopped_with(0, |_| {});
    write_alone(&mut world);
    world.act(&Action::BackUp { node: OWNER });
    write_alone(&mut world);
    restore_and_start_both(&mut world);
    assert_eq!(complete(&world), [false; 2]);
    let detail = world.detail(OWNER, 0).unwrap();
    assert_eq!(detail.next_step, Some(NextStep::DeclareComplete));

    world.declare_complete(OWNER, 0);
    world.run_for(60 * SEC);
    assert_eq!(complete(&world), [true; 2]);
    assert!(world.detail(ARCHIVE, 0).unwrap().lost_before.is_some());
}

/// As when a server is moved.
#[test]
fn a_backup_of_the_store_that_was_seen_to_stop_raises_no_alarm() {
    let mut world = stopped_with(0, |_| {});
    world.act(&Action::BackUp { node: OWNER });
    restore_and_start_both(&mut world);
    assert_eq!(complete(&world), [true; 2]);
}

/// The control topic has no entries, and a bucket may have only its checkpoint from before the run.
#[test]
fn a_space_whose_lost_server_ran_again_takes_no_change_until_its_owner_decides() {
    for from_bucket in [false, true] {
        let mut world = running(&[NodeSpec::archive(), NodeSpec::peer()], |knobs| {
            knobs.closed = 1;
            knobs.archives = 2;
            knobs.buckets = from_bucket.into();
        });
        for node in [OWNER, ARCHIVE, MEMBER] {
            world.stop(node);
            world.run_for(20 * SEC);
        }
        world.start(OWNER);
        world.run_for(70 * SEC);
        write(&mut world, OWNER, 1);
        if from_bucket {
            world.upload(OWNER);
            world.run_for(5 * SEC);
        }
        world.act(&Action::BackUp { node: OWNER });
        world.remove_member(MEMBER);
        world.crash(OWNER);
        if from_bucket {
            world.restore_from_bucket(OWNER);
            world.run_for(20 * SEC);
            world.start(ARCHIVE);
            world.run_for(60 * SEC);
        } else {
            restore_and_start_both(&mut world);
        }
        let refused = world.try_change(OWNER, Change::RemoveArchive(world.node_id(ARCHIVE)));
        let refused = refused
            .expect_err("the roster may have lost records")
            .to_string();
        assert!(refused.contains("has lost part of the space"), "{refused}");

        // The owner follows that advice on a device that has yet to join.
        let device = world.add_node(NodeSpec::light(8));
        world.start(device);
        assert!(world.replace_server(device, OWNER), "{from_bucket}");
    }
}

#[test]
fn a_bucket_shows_that_the_lost_store_ran_again() {
    for is_unseen in [false, true] {
        let mut world = stopped_with(0, |knobs| knobs.buckets = 1);
        world.start(OWNER);
        if !is_unseen {
            world.start(ARCHIVE);
        }
        write(&mut world, OWNER, 1);
        world.upload(OWNER);
        world.run_for(5 * SEC);
        world.crash(OWNER);
        world.run_for(30 * SEC);
        if !is_unseen {
            world.stop(ARCHIVE);
        }
        world.restore_from_bucket(OWNER);
        world.run_for(20 * SEC);
        world.start(ARCHIVE);
        world.run_for(60 * SEC);
        assert_eq!(complete(&world), [!is_unseen; 2]);
    }
}
