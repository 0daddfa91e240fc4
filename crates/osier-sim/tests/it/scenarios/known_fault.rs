//! Each test asserts a result that is wrong, and names the [`osier_sim::Exemption`] that hides it from the seeds. A fix
//! changes the assertion, and deletes the exemption.

use osier_session::ReadMark;
use osier_sim::{Knobs, NodeSpec, Person, SEC, World};

use super::support::{running, write};

const SERVER: usize = 0;
const MEMBER: usize = 1;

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
