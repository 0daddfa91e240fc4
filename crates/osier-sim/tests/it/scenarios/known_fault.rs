//! Each test asserts a result that is wrong, and names the [`osier_sim::Exemption`] that hides it from the seeds, if a
//! check would see it. A fix changes the assertion, and deletes the exemption.

use osier_core::{EntryHash, Role};
use osier_roster::Change;
use osier_session::{Lsn, ReadMark};
use osier_sim::{Action, Knobs, NodeSpec, Person, SEC, World};

use super::support::{running, write};

const SERVER: usize = 0;
const MEMBER: usize = 1;
const OTHER: usize = 2;

fn offloading(knobs: &mut Knobs) {
    knobs.buckets = 1;
    knobs.offloads = 2;
}

fn proven_count(world: &mut World, node: usize) -> u32 {
    let view = world.open_unread(node, 0, ReadMark::START);
    world.run_for(SEC);
    let shown = world.screen(view);
    assert_eq!(shown.unproven, None);
    shown.unread.count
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

/// The owner's stolen phone has retracted a message, and is removed. Only the stopped member has the retraction, and the
/// server's copy lacks the removal.
fn after_a_theft() -> (World, EntryHash) {
    let phone = NodeSpec {
        person: Person::SameAs(SERVER),
        ..NodeSpec::peer()
    };
    let mut world = running(&[NodeSpec::peer(), NodeSpec::peer(), phone], |knobs| {
        knobs.closed = 1;
    });
    let phone = 3;
    write(&mut world, SERVER, 1);
    let message = world.read_log(SERVER, 0, Lsn::START)[0].1;
    world.act(&Action::BackUp { node: SERVER });
    world.stop(SERVER);
    world.stop(OTHER);
    world.retract(phone, 0, message);
    world.run_for(30 * SEC);
    world.stop(phone);
    world.stop(MEMBER);
    world.start(SERVER);
    world.change_roster(SERVER, Change::KeepDevices([world.node_id(SERVER)].into()));
    (world, message)
}

fn visit(world: &mut World, node: usize) {
    world.start(node);
    world.run_for(60 * SEC);
    world.stop(node);
}

fn lose_the_server(world: &mut World) {
    world.stop(SERVER);
    world.roll_back(SERVER);
    world.start(SERVER);
    assert!(world.replace_server(SERVER, SERVER));
}

/// The retraction should be disputed (`CLO-17`), and the node that knew of the removal should keep the text.
#[test]
fn a_retraction_erases_text_if_it_overtakes_the_lost_removal_of_its_device() {
    let (mut world, message) = after_a_theft();
    visit(&mut world, OTHER);
    lose_the_server(&mut world);
    visit(&mut world, MEMBER);
    assert!(world.has_text(OTHER, world.topic(0), &message));
    visit(&mut world, OTHER);
    assert!(!world.has_text(OTHER, world.topic(0), &message));
}

/// The dropped revision should be carried, so that the text stays withheld (`CLO-17`).
#[test]
fn a_dispute_ends_undecided_when_its_record_is_dropped() {
    let (mut world, _) = after_a_theft();
    let disputes = |world: &World| {
        world
            .roster(SERVER)
            .unwrap()
            .roster()
            .erasers(world.topic(0))
            .count()
    };
    world.act(&Action::BackUp { node: SERVER });
    visit(&mut world, MEMBER);
    visit(&mut world, OTHER);
    assert_eq!(disputes(&world), 1);
    lose_the_server(&mut world);
    visit(&mut world, OTHER);
    assert_eq!(disputes(&world), 0);
}
