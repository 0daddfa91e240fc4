//! Values go by member, whichever device has written them and whatever its clock shows (`CLO-9`, `VAL-15`).

use osier_sim::{NodeSpec, Person, SEC, World};
use osier_sync::TimelineId;

use super::support::{no_violation, running, write};

const SERVER: usize = 0;
const LAPTOP: usize = 1;
const PHONE: usize = 2;
const READER: usize = 3;

const HOUR_MS: i64 = 3_600_000;

/// The laptop's clock is `ahead_ms` ahead.
fn club(phone: Person, ahead_ms: i64) -> World {
    let laptop = NodeSpec {
        wall_off_ms: ahead_ms,
        ..NodeSpec::peer()
    };
    let phone = NodeSpec {
        person: phone,
        ..NodeSpec::light(10)
    };
    running(&[laptop, phone, NodeSpec::light(10)], |knobs| {
        knobs.closed = 1;
        knobs.values = 1;
    })
}

fn set(world: &mut World, device: usize, text: Option<&str>) {
    world.set_value((device, 0), None, "day", text);
    world.run_for(5 * SEC);
}

/// Leaves the earlier values below every cache.
fn talk(world: &mut World) {
    write(world, SERVER, 200);
    world.run_for(30 * SEC);
}

fn proven(world: &mut World, view: TimelineId) -> Vec<String> {
    world.run_for(5 * SEC);
    no_violation(world);
    let shown = world.screen(view);
    assert_eq!(shown.unproven, None);
    let texts = shown.values.list.iter().filter_map(|value| value.text());
    texts.map(str::to_owned).collect()
}

fn shown_to(world: &mut World, node: usize) -> Vec<String> {
    let view = world.open_values(node, 0, 100);
    proven(world, view)
}

#[test]
fn a_page_without_room_counts_a_member_once() {
    let mut world = club(Person::SameAs(LAPTOP), 0);
    set(&mut world, LAPTOP, Some("Monday"));
    set(&mut world, PHONE, Some("Friday"));
    talk(&mut world);
    for (node, limit) in [(SERVER, 100), (SERVER, 0), (READER, 0)] {
        let view = world.open_values(node, 0, limit);
        proven(&mut world, view);
        assert_eq!(world.screen(view).values.count, 1);
    }
}

/// `VAL-7`.
#[test]
fn reactions_hide_no_edit_from_another_device() {
    let mut world = club(Person::SameAs(LAPTOP), 0);
    talk(&mut world);
    write(&mut world, LAPTOP, 1);
    let window = world.open_timeline(READER, 0, None, 1);
    world.run_for(SEC);
    let mark = Some(world.screen(window).messages[0].mark);
    world.set_value((PHONE, 0), mark, "edit", Some("Friday"));
    world.run_for(SEC);
    for n in 0..60 {
        world.set_value((SERVER, 0), mark, &format!("reaction/{n}"), Some("yes"));
    }
    proven(&mut world, window);
    let values = &world.screen(window).messages[0].values;
    assert_eq!(
        (values.list[0].text(), values.list.len(), values.count),
        (Some("Friday"), 51, 61)
    );
}

/// `VAL-14`.
#[test]
fn a_view_of_a_member_follows_it_to_a_new_device() {
    let mut world = club(Person::Nobody, 0);
    set(&mut world, LAPTOP, Some("Monday"));
    set(&mut world, SERVER, Some("of another member"));
    talk(&mut world);
    let views = [SERVER, LAPTOP, READER].map(|node| world.open_values_of(node, 0, LAPTOP, 100));
    for view in views {
        assert_eq!(proven(&mut world, view), ["Monday"]);
    }
    world.join(PHONE, &world.recovery_link(LAPTOP));
    world.run_for(5 * SEC);
    set(&mut world, PHONE, Some("Friday"));
    for view in views {
        assert_eq!(proven(&mut world, view), ["Friday"]);
    }
}

#[test]
fn a_device_clears_offline_what_another_has_set() {
    let mut world = club(Person::SameAs(LAPTOP), 0);
    set(&mut world, LAPTOP, Some("Monday"));
    talk(&mut world);
    assert_eq!(shown_to(&mut world, PHONE), ["Monday"]);
    world.stop(SERVER);
    set(&mut world, PHONE, None);
    world.run_for(30 * SEC);
    world.start(SERVER);
    world.run_for(60 * SEC);
    for node in [SERVER, LAPTOP, PHONE, READER] {
        assert_eq!(shown_to(&mut world, node), [""; 0]);
    }
    set(&mut world, LAPTOP, Some("Sunday"));
    assert_eq!(shown_to(&mut world, READER), ["Sunday"]);
}

/// The laptop writes before it has read an archive's clock.
#[test]
fn a_change_follows_that_of_a_member_whose_clock_is_hours_ahead() {
    let mut world = club(Person::Member, 2 * HOUR_MS);
    world.stop(SERVER);
    world.stop(LAPTOP);
    world.start(LAPTOP);
    set(&mut world, LAPTOP, Some("done"));
    world.start(SERVER);
    world.run_for(60 * SEC);
    set(&mut world, SERVER, Some("open"));
    assert_eq!(shown_to(&mut world, READER), ["done", "open"]);
}

#[test]
fn a_change_follows_that_of_the_own_device_whose_clock_is_years_ahead() {
    let mut world = club(Person::SameAs(LAPTOP), 20_000 * HOUR_MS);
    for (device, text) in [(LAPTOP, "Monday"), (PHONE, "Friday"), (LAPTOP, "Sunday")] {
        set(&mut world, device, Some(text));
        assert_eq!(shown_to(&mut world, READER), [text]);
    }
}

/// After its restart the phone knows neither the value nor the server's time.
#[test]
fn an_offline_change_on_a_slow_device_beats_a_value_below_its_cache() {
    for behind_ms in [HOUR_MS, 72 * HOUR_MS] {
        let phone = NodeSpec {
            person: Person::SameAs(LAPTOP),
            wall_off_ms: -behind_ms,
            ..NodeSpec::light(10)
        };
        let mut world = running(&[NodeSpec::peer(), phone], |knobs| {
            knobs.closed = 1;
            knobs.values = 1;
        });
        set(&mut world, LAPTOP, Some("Monday"));
        // Messages from the future take only bytes of a cache.
        world.publish_large(SERVER, 0, 1, 700_000);
        talk(&mut world);
        assert_eq!(shown_to(&mut world, PHONE), ["Monday"]);
        world.stop(SERVER);
        world.stop(PHONE);
        world.start(PHONE);
        set(&mut world, PHONE, Some("Friday"));
        world.start(SERVER);
        world.run_for(60 * SEC);
        assert_eq!(shown_to(&mut world, SERVER), ["Friday"]);
    }
}

/// The view is closed by then, and the cache has never had the value.
#[test]
fn a_light_node_whose_clock_is_behind_beats_a_value_that_it_has_fetched() {
    let slow = NodeSpec {
        wall_off_ms: -50_000,
        ..NodeSpec::light(10)
    };
    let mut world = running(&[slow], |knobs| knobs.values = 1);
    world.stop(1);
    set(&mut world, SERVER, Some("done"));
    world.publish_large(SERVER, 0, 1, 700_000);
    world.run_for(SEC);
    world.start(1);
    let view = world.open_values(1, 0, 100);
    assert_eq!(proven(&mut world, view), ["done"]);
    world.close_timeline(view);
    set(&mut world, 1, Some("open"));
    assert_eq!(shown_to(&mut world, SERVER), ["done", "open"]);
}
