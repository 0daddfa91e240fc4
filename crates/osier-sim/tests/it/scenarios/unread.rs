//! An unread count is exact, or not proven (`VAL-12`).

use osier_core::testing::Chain;
use osier_session::{ReadMark, limit::UNREAD_EXAMINED_MAX};
use osier_sim::{NodeSpec, SEC, World};
use osier_sync::Composition;

use super::support::{running, start_all, world, write};

const SERVER: usize = 0;
const MEMBER: usize = 1;

fn count(world: &mut World, since: ReadMark) -> Composition {
    let view = world.open_unread(MEMBER, 0, since);
    world.run_for(SEC);
    world.screen(view)
}

#[test]
fn own_messages_stay_read_when_they_are_offloaded() {
    let mut world = running(&[NodeSpec::light(10)], |knobs| {
        knobs.buckets = 1;
        knobs.offloads = 2;
    });
    write(&mut world, MEMBER, 5);
    write(&mut world, SERVER, 40);
    world.run_for(30 * SEC);
    world.upload(SERVER);
    let shown = count(&mut world, ReadMark::START);
    assert_eq!((shown.unproven, shown.unread.count), (None, 40));
}

/// The member has never reached the archive, or it would have a saved screen.
#[test]
fn the_mark_of_an_empty_screen_without_an_archive_proves_no_count() {
    let mut world = world(vec![NodeSpec::archive(), NodeSpec::light(10)]);
    world.start(SERVER);
    write(&mut world, SERVER, 20);
    world.stop(SERVER);
    world.start(MEMBER);
    let window = world.open_timeline(MEMBER, 0, None, 50);
    world.run_for(30 * SEC);
    assert!(world.screen(window).messages.is_empty());
    let mark = world.screen(window).read_mark;
    world.start(SERVER);
    world.run_for(30 * SEC);
    assert_eq!(count(&mut world, ReadMark::START).unproven, None);
    assert!(count(&mut world, mark).unproven.is_some());
}

/// It signs 50,000 entries.
#[test]
#[ignore = "takes long"]
fn a_count_that_stops_among_other_entries_is_not_proven() {
    let mut world = world(vec![NodeSpec::archive(), NodeSpec::light(10)]);
    let mut writer = Chain::in_topic(10_000, world.topic(0));
    writer.at(1_000);
    let mut entries: Vec<_> = (0..UNREAD_EXAMINED_MAX)
        .map(|_| writer.set("list", "key", None))
        .collect();
    entries.push(writer.next(b"unread"));
    world.preload(SERVER, entries);
    start_all(&mut world);
    world.run_for(5 * SEC);
    let shown = count(&mut world, ReadMark::START);
    assert!(shown.unread.has_more && shown.unproven.is_some());
}
