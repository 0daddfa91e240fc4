//! An unread count is exact, or not proven (`VAL-12`).

use osier_core::{Role, testing::Chain};
use osier_session::{ReadMark, limit::UNREAD_EXAMINED_MAX};
use osier_sim::{MS, NodeSpec, SEC, World};
use osier_sync::Composition;

use super::support::{
    author, newest, no_violation, running, start_all, three_nodes, with_values, world, write,
};

const SERVER: usize = 0;
const MEMBER: usize = 1;
const OTHER: usize = 2;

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

#[test]
fn unread_messages_are_counted_by_arrival() {
    let mut world = three_nodes();
    start_all(&mut world);
    world.publish(SERVER, 0, 200);
    let timeline = world.open_timeline(MEMBER, 0, None, 10);
    world.run_for(5 * SEC);
    let read = world.screen(timeline).read_mark;
    world.deliver(SERVER, [author(&world, 0).next(b"written offline")]);
    world.publish(OTHER, 0, 2);
    world.publish(MEMBER, 0, 5);
    world.set_value((OTHER, 0), None, "name", Some("no message"));
    world.run_for(2 * SEC);
    for (since, expected) in [(read, 3), (ReadMark::START, 203)] {
        let count = world.open_unread(MEMBER, 0, since);
        world.run_for(200 * MS);
        let screen = world.screen(count);
        assert_eq!(
            (screen.unread.count, screen.unread.is_by_date),
            (expected, false)
        );
        assert_eq!(screen.unproven, None);
    }
    no_violation(&world);
}

/// The mark names only the log of the archive that lags.
#[test]
fn a_count_by_position_does_not_hide_the_messages_of_another_archive() {
    let light = NodeSpec::light(100).trusting(OTHER, 100, Role::Archive);
    let mut world = with_values(vec![NodeSpec::archive(), light, NodeSpec::archive()], None);
    start_all(&mut world);
    world.publish(SERVER, 0, 1);
    world.run_for(10 * SEC);
    world.stop(SERVER);
    let window = world.open_timeline(MEMBER, 0, None, 10);
    newest(&mut world, window, 10 * SEC);
    let mark = world.screen(window).read_mark;
    world.start(SERVER);
    world.run_for(30 * SEC);

    world.partition(&[SERVER], &[OTHER]);
    world.publish(SERVER, 0, 3);
    world.run_for(SEC);
    let count = world.open_unread(MEMBER, 0, mark);
    world.run_for(SEC);
    let shown = world.screen(count);
    assert_eq!((shown.unread.count, shown.unread.is_by_date), (3, true));
    assert!(shown.unproven.is_some());
}
