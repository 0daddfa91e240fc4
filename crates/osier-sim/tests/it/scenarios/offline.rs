//! Offline, a light node shows its last screens, whatever has happened to its cache (`LGT-19`, `LGT-20`).

use osier_core::{Control, Role, Timestamp, testing::Chain};
use osier_sim::{Action, MS, NodeSpec, Person, SEC, World};
use osier_sync::{Message, Removal};

use super::support::{no_violation, publish_grant, running, start_all, tuned, write};

const SERVER: usize = 0;
const LIGHT: usize = 1;
const MEMBER: usize = 2;

/// The subject of [`World::open_values`].
const LIST: &str = "list";

const DAY_MS: u64 = 24 * 3_600_000;

/// The topic is too long to be cached whole.
fn channel(closed: bool) -> World {
    let mut world = running(&[NodeSpec::light(100), NodeSpec::peer()], |knobs| {
        knobs.closed = closed.into();
        knobs.values = 1;
    });
    write(&mut world, SERVER, 120);
    world
}

fn in_both_spaces(story: impl Fn(&mut World)) {
    for closed in [false, true] {
        let mut world = channel(closed);
        story(&mut world);
        no_violation(&world);
    }
}

fn settle(world: &mut World) {
    world.run_for(15 * SEC);
    no_violation(world);
}

/// The light node's newest 50 messages, which must be the server's.
#[track_caller]
fn last_screen(world: &mut World) -> Vec<Message> {
    settle(world);
    let present = |node| {
        let mut messages = world.offline_window(node, 0, 50).messages;
        messages.retain(|message| !message.is_future);
        messages
    };
    let marks =
        |messages: &[Message]| -> Vec<_> { messages.iter().map(|message| message.mark).collect() };
    let shown = present(LIGHT);
    assert_eq!(marks(&shown), marks(&present(SERVER)));
    assert_eq!(shown.len(), 50);
    shown
}

fn with_text(messages: &[Message]) -> usize {
    let with_text = messages.iter().filter(|message| message.removed.is_none());
    with_text.count()
}

fn names(world: &World) -> Vec<String> {
    let values = world.offline_values(LIGHT, 0, 10_000);
    let texts = values.list.iter().filter_map(|value| value.text());
    texts.map(str::to_owned).collect()
}

fn show_names_once(world: &mut World) {
    let view = world.open_values(LIGHT, 0, 10_000);
    world.run_for(200 * MS);
    world.close_timeline(view);
}

fn away(world: &mut World, meanwhile: impl FnOnce(&mut World)) {
    world.stop(LIGHT);
    meanwhile(world);
    world.start(LIGHT);
    settle(world);
}

#[test]
fn a_large_message_is_a_placeholder_after_the_others() {
    in_both_spaces(|world| {
        world.publish_large(SERVER, 0, 1, 70_000);
        let shown = last_screen(world);
        assert_eq!(with_text(&shown), 49);
        assert_eq!(shown[49].removed, Some(Removal::NotSaved));
        assert_eq!(shown[49].entry.header().body_len(), 70_000);
    });
}

#[test]
fn a_burst_within_one_millisecond_leaves_its_newest_messages() {
    in_both_spaces(|world| {
        world.publish(SERVER, 0, 150);
        assert_eq!(with_text(&last_screen(world)), 50);
    });
}

#[test]
fn messages_keep_their_edits_behind_a_flood_of_values() {
    in_both_spaces(|world| {
        let newest = last_screen(world)[49].mark;
        world.set_value((SERVER, 0), Some(newest), "edit", Some("Friday"));
        world.set_value((MEMBER, 0), Some(newest), "reaction", Some("yes"));
        for n in 0..450 {
            world.run_for(2 * MS);
            world.set_value((MEMBER, 0), None, "read", Some(&n.to_string()));
        }
        let shown = last_screen(world);
        assert_eq!(with_text(&shown), 50);
        let texts = shown[49].values.list.iter().map(|value| value.text());
        assert_eq!(texts.flatten().count(), 2);
        assert_eq!(shown[49].value("edit").unwrap().text(), Some("Friday"));
    });
}

#[test]
fn a_large_message_from_the_future_hides_no_later_one() {
    let ahead = NodeSpec {
        wall_off_ms: (2 * DAY_MS).cast_signed(),
        ..NodeSpec::peer()
    };
    let mut world = running(&[NodeSpec::light(100), ahead], |knobs| knobs.values = 1);
    write(&mut world, SERVER, 120);
    world.publish_large(MEMBER, 0, 1, 70_000);
    write(&mut world, SERVER, 100);
    assert_eq!(with_text(&last_screen(&mut world)), 50);
}

/// The message is too small to call for a refresh.
#[test]
fn a_trusted_peer_brings_new_messages_below_a_floor_in_the_future() {
    let ahead = NodeSpec {
        wall_off_ms: (2 * DAY_MS).cast_signed(),
        ..NodeSpec::peer()
    };
    let mut world = tuned(vec![NodeSpec::peer(), NodeSpec::light(100), ahead], |_| {});
    start_all(&mut world);
    write(&mut world, SERVER, 120);
    world.publish_large(MEMBER, 0, 1, 70_000);
    last_screen(&mut world);
    write(&mut world, SERVER, 1);
    assert_eq!(with_text(&last_screen(&mut world)), 50);
}

#[test]
fn names_outlast_their_view_a_restart_and_any_number_of_messages() {
    in_both_spaces(|world| {
        world.set_value((MEMBER, 0), None, "name", Some("before"));
        write(world, SERVER, 120);
        show_names_once(world);
        assert_eq!(names(world), ["before"]);
        away(world, |world| {
            world.set_value((MEMBER, 0), None, "name", Some("after"));
            write(world, SERVER, 120);
        });
        assert_eq!(names(world), ["after"]);
    });
}

#[test]
fn a_view_of_a_topic_that_was_cached_whole_is_saved_once_it_is_not() {
    let mut world = running(&[NodeSpec::light(100)], |knobs| knobs.values = 1);
    world.set_value((SERVER, 0), None, "name", Some("the server"));
    show_names_once(&mut world);
    away(&mut world, |world| write(world, SERVER, 120));
    assert_eq!(names(&world), ["the server"]);
}

/// `LGT-1`: erasure.
#[test]
fn a_retraction_reaches_a_saved_screen_also_if_the_node_skips_it() {
    for is_skipped in [false, true] {
        in_both_spaces(|world| {
            world.set_value((SERVER, 0), None, "name", Some("rude"));
            write(world, SERVER, 60);
            show_names_once(world);
            world.publish_large(SERVER, 0, 1, 70_000);
            let message = last_screen(world)[48].hash();
            let value = world.offline_values(LIGHT, 0, 10_000).list[0].mark.hash();
            let retract = |world: &mut World| {
                world.retract(SERVER, 0, message);
                world.retract(SERVER, 0, value);
                world.run_for(SEC);
            };
            if is_skipped {
                away(world, |world| {
                    retract(world);
                    world.publish_large(SERVER, 0, 1, 70_000);
                    world.run_for(SEC);
                });
            } else {
                retract(world);
            }
            assert_eq!(world.unerased(&[SERVER, LIGHT], 0), None);
            assert_eq!(names(world), [""; 0]);
            let shown = last_screen(world);
            let retracted = shown.iter().find(|shown| shown.hash() == message);
            assert_eq!(retracted.unwrap().removed, Some(Removal::Retracted));
        });
    }
}

#[test]
fn a_revoked_writer_leaves_a_saved_screen() {
    let mut world = running(&[NodeSpec::light(100), NodeSpec::peer()], |knobs| {
        knobs.granted = 1;
        knobs.values = 1;
    });
    let writer = world.node_id(MEMBER);
    publish_grant(&mut world, MEMBER, Control::WRITER_RANK, Role::Peer);
    write(&mut world, SERVER, 120);
    write(&mut world, MEMBER, 10);
    world.publish_large(SERVER, 0, 1, 70_000);
    let of_writer = |shown: Vec<Message>| shown.iter().filter(|it| it.author() == writer).count();
    assert_eq!(of_writer(last_screen(&mut world)), 10);
    world.revoke(0, writer, 10);
    assert_eq!(of_writer(last_screen(&mut world)), 0);
}

#[test]
fn a_writer_returns_to_a_saved_screen_by_a_grant_that_the_cache_has_missed() {
    let mut world = running(&[NodeSpec::light(100), NodeSpec::peer()], |knobs| {
        knobs.granted = 1;
        knobs.values = 1;
    });
    let node = world.node_id(MEMBER);
    write(&mut world, SERVER, 120);
    world.publish_control(SERVER, 0, &Control::Revoke { node, last: None });
    settle(&mut world);
    away(&mut world, |world| {
        publish_grant(world, MEMBER, Control::WRITER_RANK, Role::Peer);
        write(world, SERVER, 120);
        write(world, MEMBER, 10);
        world.publish_large(SERVER, 0, 1, 70_000);
    });
    let shown = last_screen(&mut world);
    assert_eq!(shown.iter().filter(|it| it.author() == node).count(), 10);
}

/// The member that could refill it is away.
#[test]
fn a_wiped_archive_does_not_empty_a_saved_screen() {
    let mut world = channel(false);
    world.publish_large(SERVER, 0, 1, 70_000);
    last_screen(&mut world);
    world.stop(MEMBER);
    world.stop(SERVER);
    world.wipe(SERVER);
    world.start(SERVER);
    world.run_for(60 * SEC);
    assert_eq!(with_text(&world.offline_window(LIGHT, 0, 50).messages), 49);
    no_violation(&world);
}

/// `TML-12`.
#[test]
fn a_retraction_that_an_archive_has_lost_stays_on_a_saved_screen_and_in_its_window() {
    let mut world = channel(false);
    let secret = last_screen(&mut world)[49].mark.hash();
    world.stop(MEMBER);
    world.act(&Action::BackUp { node: SERVER });
    world.retract(SERVER, 0, secret);
    for n in 0..450 {
        world.run_for(2 * MS);
        world.set_value((SERVER, 0), None, "read", Some(&n.to_string()));
    }
    settle(&mut world);
    away(&mut world, |world| {
        world.stop(SERVER);
        world.roll_back(SERVER);
        world.start(SERVER);
    });
    world.declare_complete(SERVER, 0);
    assert!(world.has_text(SERVER, world.topic(0), &secret));
    let window = world.open_timeline(LIGHT, 0, None, 50);
    settle(&mut world);
    let screen = world.screen(window);
    let shown = screen.messages.iter().find(|shown| shown.hash() == secret);
    assert_eq!(
        (screen.unproven, shown.unwrap().removed),
        (None, Some(Removal::Retracted))
    );
}

/// It stays incomplete until a person declares its loss.
#[test]
fn a_wiped_archive_adds_to_a_saved_screen() {
    let mut world = channel(false);
    world.set_value((SERVER, 0), None, "name", Some("lost"));
    write(&mut world, SERVER, 120);
    show_names_once(&mut world);
    last_screen(&mut world);
    world.stop(MEMBER);
    world.stop(SERVER);
    world.wipe(SERVER);

    let mut writer = Chain::in_topic(10_000, world.topic(0));
    let now_ms = world.wall(SERVER).as_millis();
    let mut entries = vec![writer.at(now_ms).set(LIST, "name", Some("new"))];
    entries.extend((1..=120).map(|ms| writer.at(now_ms + ms).next(b"text")));
    entries.push(writer.at(now_ms + 121).next(&vec![0; 70_000]));
    world.preload(SERVER, entries);
    world.start(SERVER);
    world.run_for(60 * SEC);
    assert!(world.state(SERVER, 0).unwrap().synced.is_none());
    assert_eq!(with_text(&last_screen(&mut world)), 49);
    assert_eq!(names(&world), ["lost", "new"]);
}

/// `VAL-15`: the floor lies a year ahead, and the phone cannot ask which values its member has set.
#[test]
fn another_members_wrong_clock_dates_no_offline_value() {
    let phone = NodeSpec {
        person: Person::SameAs(MEMBER),
        ..NodeSpec::light(100)
    };
    let stranger = NodeSpec {
        wall_off_ms: (365 * DAY_MS).cast_signed(),
        ..NodeSpec::peer()
    };
    let mut world = running(
        &[NodeSpec::light(100), NodeSpec::peer(), phone, stranger],
        |knobs| {
            knobs.closed = 1;
            knobs.values = 1;
        },
    );
    let (phone, stranger) = (3, 4);
    write(&mut world, SERVER, 120);
    world.publish_large(stranger, 0, 1, 70_000);
    settle(&mut world);
    world.stop(SERVER);
    world.set_value((phone, 0), None, "name", Some("mine"));
    settle(&mut world);
    let written = world.offline_values(phone, 0, 100).list[0].mark.time();
    let within_the_hour = Timestamp::from_millis(world.wall(phone).as_millis() + DAY_MS / 24);
    assert!(written < within_the_hour, "{written:?}");
}
