//! Each test asserts a result that is wrong, and names the [`osier_sim::Exemption`] that hides it from the seeds, if a
//! check would see it. A fix changes the assertion, and deletes the exemption.

use osier_core::{Control, Role};
use osier_roster::Change;
use osier_session::{Lsn, ReadMark};
use osier_sim::{Action, Knobs, MS, NodeSpec, Person, SEC, World};

use super::support::{entries, no_violation, publish_grant, start_all, tuned};

const SERVER: usize = 0;
const MEMBER: usize = 1;
const OTHER: usize = 2;
const WRITER: usize = 3;

fn running(members: &[NodeSpec], tune: impl FnOnce(&mut Knobs)) -> World {
    let mut world = tuned([&[NodeSpec::archive()], members].concat(), tune);
    start_all(&mut world);
    world.run_for(5 * SEC);
    world
}

fn offloading(knobs: &mut Knobs) {
    knobs.buckets = 1;
    knobs.offloads = 2;
}

fn write(world: &mut World, node: usize, messages: u64) {
    for _ in 0..messages {
        world.publish(node, 0, 1);
        world.run_for(10 * MS);
    }
    world.run_for(5 * SEC);
    no_violation(world);
}

fn proven_count(world: &mut World, node: usize) -> u32 {
    let view = world.open_unread(node, 0, ReadMark::START);
    world.run_for(SEC);
    let shown = world.screen(view);
    assert_eq!(shown.unproven, None);
    shown.unread.count
}

/// `LostServer`. All five should stay.
#[test]
fn a_removal_after_a_rollback_deletes_delivered_messages() {
    let mut world = running(&[NodeSpec::peer(), NodeSpec::peer()], |knobs| {
        knobs.closed = 1;
    });
    world.act(&Action::BackUp { node: SERVER });
    write(&mut world, MEMBER, 5);
    assert_eq!(
        (world.pending(MEMBER, 0), entries(&world, OTHER)),
        (Some(0), 5)
    );
    for node in [MEMBER, OTHER, SERVER] {
        world.stop(node);
    }
    world.roll_back(SERVER);
    world.start(SERVER);
    world.remove_member(MEMBER);
    world.start(OTHER);
    world.run_for(10 * SEC);
    no_violation(&world);
    assert_eq!(entries(&world, OTHER), 0);
}

/// `LostServer`. The text should be erased again.
#[test]
fn a_rollback_brings_back_a_message_that_an_admin_has_retracted() {
    let mut world = running(&[NodeSpec::peer()], |knobs| knobs.closed = 1);
    write(&mut world, MEMBER, 1);
    world.act(&Action::BackUp { node: SERVER });
    let (_, message) = world.read_log(SERVER, 0, Lsn::START)[0];
    let topic = world.topic(0);
    world.change_roster(SERVER, Change::Retract { topic, message });
    world.run_for(SEC);
    world.stop(MEMBER);
    world.stop(SERVER);
    world.roll_back(SERVER);
    world.start(SERVER);
    assert!(world.replace_server(SERVER, SERVER));
    world.start(MEMBER);
    world.run_for(10 * SEC);
    let is_erased = [SERVER, MEMBER].map(|node| {
        let window = world.open_timeline(node, 0, None, 1);
        world.run_for(SEC);
        world.screen(window).messages[0].removed.is_some()
    });
    assert_eq!(is_erased, [false, true]);
}

/// `CutFork`. All three should stay.
#[test]
fn a_removal_deletes_one_branch_of_a_device_that_was_put_back() {
    let mut world = running(&[NodeSpec::peer()], |knobs| knobs.closed = 1);
    world.act(&Action::BackUp { node: MEMBER });
    write(&mut world, MEMBER, 2);
    world.stop(MEMBER);
    world.roll_back(MEMBER);
    world.start(MEMBER);
    write(&mut world, MEMBER, 1);
    assert_eq!(entries(&world, SERVER), 3);
    world.remove_member(MEMBER);
    no_violation(&world);
    assert_eq!(entries(&world, SERVER), 2);
}

/// `OneArchivesCount`. It should be 305, or not proven.
#[test]
fn archives_that_have_lost_each_other_prove_a_count_that_is_too_low() {
    let light = NodeSpec::light(100).trusting(OTHER, 100, Role::Archive);
    let mut world = running(&[light, NodeSpec::archive()], |_| {});
    write(&mut world, SERVER, 300);
    world.run_for(30 * SEC);
    world.partition(&[SERVER], &[OTHER]);
    write(&mut world, SERVER, 3);
    write(&mut world, OTHER, 2);
    assert_eq!(proven_count(&mut world, MEMBER), 303);
}

/// `DevicesCounted`. The member has one value.
#[test]
fn a_page_without_room_counts_a_value_for_each_device() {
    let phone = NodeSpec {
        person: Person::SameAs(SERVER),
        ..NodeSpec::peer()
    };
    let mut world = running(&[phone], |knobs| knobs.closed = 1);
    for device in [SERVER, MEMBER] {
        world.set_value((device, 0), None, "day", Some("Friday"));
        world.run_for(SEC);
    }
    let counts = [100, 0].map(|limit| {
        let view = world.open_values(SERVER, 0, limit);
        world.screen(view).values.count
    });
    assert_eq!(counts, [1, 2]);
}

/// `OffloadedAuthor`. It should stay 40.
#[test]
fn own_messages_become_unread_when_they_are_offloaded() {
    let mut world = running(&[NodeSpec::light(10)], offloading);
    write(&mut world, MEMBER, 5);
    write(&mut world, SERVER, 40);
    world.run_for(30 * SEC);
    assert_eq!(proven_count(&mut world, MEMBER), 40);
    world.upload(SERVER);
    assert!(proven_count(&mut world, MEMBER) > 40);
}

/// A granted topic that has outgrown the light member's cache, and whose second archive has just stopped.
fn with_absent_archive() -> World {
    let members = [NodeSpec::light(10), NodeSpec::archive(), NodeSpec::peer()];
    let mut world = running(&members, |knobs| knobs.granted = 1);
    grant(&mut world, OTHER, 100, Role::Archive);
    write(&mut world, SERVER, 40);
    world.run_for(30 * SEC);
    world.stop(OTHER);
    world
}

fn grant(world: &mut World, node: usize, rank: u16, role: Role) {
    publish_grant(world, node, rank, role);
    world.run_for(SEC);
}

/// Lets the second archive take over with `unseen` messages of its own. Returns whether it or the light member still has
/// the first archive's last message.
fn survives_takeover(world: &mut World, unseen: u64) -> bool {
    let (_, message) = world
        .read_log(SERVER, 0, Lsn::START)
        .pop()
        .expect("it has a message");
    let holds = |world: &World, node| world.has_text(node, world.topic(0), &message);
    assert!(holds(world, MEMBER));
    world.stop(WRITER);
    world.stop(SERVER);
    world.partition(&[OTHER], &[MEMBER]);
    world.start(OTHER);
    write(world, OTHER, unseen);
    world.reconnect(&[OTHER], &[MEMBER]);
    world.run_for(90 * SEC);
    no_violation(world);
    holds(world, MEMBER) || holds(world, OTHER)
}

/// The message should survive.
#[test]
fn a_cache_deletes_a_message_whose_grant_an_archive_has_missed() {
    let mut world = with_absent_archive();
    grant(&mut world, WRITER, Control::WRITER_RANK, Role::Peer);
    write(&mut world, WRITER, 1);
    assert!(!survives_takeover(&mut world, 0));
}

/// The message should survive both times.
#[test]
fn a_cache_evicts_a_message_that_an_archive_with_newer_ones_lacks() {
    let survives = [0, 40].map(|unseen| {
        let mut world = with_absent_archive();
        write(&mut world, SERVER, 1);
        survives_takeover(&mut world, unseen)
    });
    assert_eq!(survives, [true, false]);
}
