//! Values on a light node (`specs/21-values.md`), where random runs are too small or too mild to test them.

use osier_core::{Control, Entry, Role, Verified};
use osier_session::Mark;
use osier_sim::{Flaw, MS, NodeSpec, SEC, World};
use osier_sync::{Message, Rule, Values};

use super::support::{
    author, newest, no_violation, start_all, three_nodes, tuned, with_values, write,
};

const ARCHIVE: usize = 0;
const LIGHT: usize = 1;
const OTHER: usize = 2;

fn reactions(world: &World, message: &Entry, count: u64) -> Vec<Verified<Entry>> {
    let react = |n| author(world, 100_000 + n).set_on(message, "reaction", Some("yes"));
    (0..count).map(react).collect()
}

fn texts(values: &Values) -> Vec<&str> {
    values
        .list
        .iter()
        .filter_map(|value| value.text())
        .collect()
}

fn edit(message: &Message) -> Option<&str> {
    message.values.get(message.author(), "edit")?.text()
}

fn traffic(world: &World) -> u64 {
    world.bytes_sent(ARCHIVE, LIGHT) + world.bytes_sent(LIGHT, ARCHIVE)
}

/// `VAL-7`, `VAL-10`.
#[test]
fn a_crowd_of_reactions_hides_neither_an_edit_nor_the_readers_own() {
    let mut world = three_nodes();
    let mut writer = author(&world, 0);
    let message = writer.next(b"Monday");
    let mut entries = vec![
        message.clone(),
        writer.set_on(&message, "edit", Some("Friday")),
    ];
    entries.extend(reactions(&world, &message, 2_000));
    world.preload(ARCHIVE, entries);
    start_all(&mut world);
    let timeline = world.open_timeline(LIGHT, 0, None, 50);
    let shown = newest(&mut world, timeline, 2 * SEC);
    assert_eq!(edit(&shown), Some("Friday"));
    assert_eq!((shown.values.list.len(), shown.values.count), (51, 2_001));

    // The edit needs no request. The count does, and the window stays proven meanwhile.
    let mark = Some(Mark::of(&message));
    for round in 0..20 {
        world.set_value((OTHER, 0), mark, &format!("reaction {round}"), Some("yes"));
        let text = format!("day {round}");
        world.deliver(ARCHIVE, [writer.set_on(&message, "edit", Some(&text))]);
        assert_eq!(edit(&newest(&mut world, timeline, 300 * MS)), Some(&*text));
    }
    world.set_value((LIGHT, 0), mark, "reaction", Some("mine"));
    let shown = newest(&mut world, timeline, 3 * SEC);
    assert_eq!(shown.values.count, 2_022);
    assert!(texts(&shown.values).contains(&"mine"));
}

/// `TML-12`. The archive's snapshot precedes the edit, and the receipt comes before the subscription brings it.
#[test]
fn a_window_keeps_an_own_edit_whose_receipt_comes_before_its_proof() {
    for delay in [0, 100 * MS] {
        let mut world = three_nodes();
        start_all(&mut world);
        write(&mut world, ARCHIVE, 120);
        world.publish_large(ARCHIVE, 0, 4, 60_000);
        world.run_for(SEC);
        write(&mut world, LIGHT, 1);
        world.run_for(10 * SEC);
        let own = world.offline_window(LIGHT, 0, 1).messages[0].mark;
        world.limit_downlink(LIGHT, 500);

        let timeline = world.open_timeline(LIGHT, 0, None, 50);
        world.run_for(delay);
        world.set_value((LIGHT, 0), Some(own), "edit", Some("Friday"));
        world.run_for(100 * MS);
        for _ in 0..1_000 {
            world.run_for(MS);
            let last = world.screen(timeline).messages.pop().unwrap();
            assert_eq!(edit(&last), Some("Friday"));
        }
        newest(&mut world, timeline, 0);
    }
}

/// `VAL-18`.
#[test]
fn a_value_that_is_set_offline_after_a_rollback_counts() {
    for member in [NodeSpec::light(100), NodeSpec::peer()] {
        // The offline messages make the new branch the longer one.
        for (talk, offline) in [(0, 0), (300, 0), (300, 10)] {
            let mut world = with_values(vec![NodeSpec::archive(), member.clone()], None);
            start_all(&mut world);
            write(&mut world, LIGHT, 1);
            world.run_for(10 * SEC);
            world.act(&osier_sim::Action::BackUp { node: LIGHT });
            write(&mut world, LIGHT, 3);
            world.set_value((LIGHT, 0), None, "name", Some("old"));
            world.run_for(SEC);
            write(&mut world, ARCHIVE, talk);
            world.run_for(10 * SEC);
            world.stop(LIGHT);
            world.stop(ARCHIVE);
            world.roll_back(LIGHT);
            world.start(LIGHT);
            world.set_value((LIGHT, 0), None, "name", Some("new"));
            write(&mut world, LIGHT, offline);
            world.run_for(SEC);
            world.stop(LIGHT);
            start_all(&mut world);
            let views = [ARCHIVE, LIGHT].map(|node| world.open_values(node, 0, 10));
            world.run_for(60 * SEC);
            no_violation(&world);
            for view in views {
                let shown = world.screen(view);
                assert_eq!(
                    (shown.unproven, texts(&shown.values)),
                    (None, vec!["new"]),
                    "{talk}, {offline}"
                );
            }
        }
    }
}

/// `VAL-7`: the flood has more bytes than a page, also after its retraction by the declared sizes.
#[test]
fn one_members_values_hide_nobody_elses_even_once_they_are_retracted() {
    let mut world = three_nodes();
    let large = "x".repeat(64 * 1024);
    let mut spammer = author(&world, 1_000);
    let flood: Vec<_> = (0..130)
        .map(|n| spammer.set("list", &n.to_string(), Some(&large)))
        .collect();
    let mut entries = vec![author(&world, 0).set("list", "name", Some("Ada"))];
    entries.extend(flood.iter().cloned());
    world.preload(ARCHIVE, entries);
    start_all(&mut world);
    let views = [ARCHIVE, LIGHT].map(|node| world.open_values(node, 0, 10_000));
    world.run_for(20 * SEC);
    for view in views {
        let shown = world.screen(view);
        assert_eq!((shown.unproven, shown.values.count), (None, 131));
        assert_eq!(shown.values.list[0].key, "name");
    }
    world.deliver(
        ARCHIVE,
        flood.iter().map(|value| spammer.retract(value.hash())),
    );
    let newest = world.open_values(OTHER, 0, 1);
    world.run_for(20 * SEC);
    for view in views.into_iter().chain([newest]) {
        let shown = world.screen(view);
        assert_eq!((shown.unproven, texts(&shown.values)), (None, vec!["Ada"]));
    }
    no_violation(&world);
}

/// `VAL-13`: both archives have three values and list the same one, and together they have four.
#[test]
fn archives_that_leave_out_different_values_prove_no_count() {
    let light = NodeSpec::light(100).trusting(OTHER, 1, Role::Archive);
    let mut world = with_values(vec![NodeSpec::archive(), light, NodeSpec::archive()], None);
    let [first, second, older, newest] =
        [0, 1, 2, 3].map(|n| author(&world, n).set("list", "key", Some("text")));
    world.preload(ARCHIVE, vec![older, newest]);
    start_all(&mut world);
    write(&mut world, ARCHIVE, 200);
    world.run_for(30 * SEC);
    world.partition(&[ARCHIVE], &[OTHER]);
    world.deliver(ARCHIVE, [first]);
    world.deliver(OTHER, [second]);
    world.run_for(SEC);
    let view = world.open_values(LIGHT, 0, 1);
    world.run_for(2 * SEC);
    assert!(world.screen(view).unproven.is_some());
    world.reconnect(&[ARCHIVE], &[OTHER]);
    world.run_for(60 * SEC);
    let shown = world.screen(view);
    assert_eq!((shown.unproven, shown.values.count), (None, 4));
}

#[test]
fn live_values_cost_no_request() {
    let mut world = three_nodes();
    start_all(&mut world);
    world.publish(ARCHIVE, 0, 50);
    let timeline = world.open_timeline(LIGHT, 0, None, 50);
    let mark = Some(newest(&mut world, timeline, 5 * SEC).mark);
    let before = world.entries_sent(ARCHIVE, LIGHT);
    for round in 0..10 {
        world.set_value((OTHER, 0), mark, "reaction", Some(&round.to_string()));
        let shown = newest(&mut world, timeline, 300 * MS);
        assert_eq!(texts(&shown.values), [round.to_string()]);
    }
    assert_eq!(world.entries_sent(ARCHIVE, LIGHT) - before, 10);
}

/// `VAL-10`.
#[test]
fn a_value_that_arrives_before_its_message_is_shown_with_it() {
    let mut world = three_nodes();
    start_all(&mut world);
    let timeline = world.open_timeline(LIGHT, 0, None, 50);
    world.run_for(5 * SEC);
    let message = author(&world, 0).next(b"late");
    world.set_value(
        (OTHER, 0),
        Some(Mark::of(&message)),
        "reaction",
        Some("early"),
    );
    world.run_for(5 * SEC);
    world.deliver(ARCHIVE, [message]);
    assert_eq!(
        texts(&newest(&mut world, timeline, 3 * SEC).values),
        ["early"]
    );
}

/// `VAL-10`: neither archive has both.
#[test]
fn a_message_of_one_archive_gets_its_values_from_another() {
    let second = NodeSpec::archive();
    let light = NodeSpec::light(100).trusting(OTHER, 1, Role::Archive);
    let mut world = with_values(vec![NodeSpec::archive(), light, second], None);
    start_all(&mut world);
    let timeline = world.open_timeline(LIGHT, 0, None, 50);
    world.run_for(10 * SEC);
    world.partition(&[ARCHIVE], &[OTHER]);
    let message = author(&world, 0).next(b"text");
    world.set_value(
        (OTHER, 0),
        Some(Mark::of(&message)),
        "reaction",
        Some("elsewhere"),
    );
    world.run_for(3 * SEC);
    world.deliver(ARCHIVE, [message]);
    assert_eq!(
        texts(&newest(&mut world, timeline, 4 * SEC).values),
        ["elsewhere"]
    );
}

#[test]
fn an_archive_that_lacks_many_messages_is_asked_about_each_once() {
    let light = NodeSpec::light(100).trusting(OTHER, 1, Role::Archive);
    let mut world = with_values(vec![NodeSpec::archive(), light, NodeSpec::archive()], None);
    start_all(&mut world);
    let timeline = world.open_timeline(LIGHT, 0, None, 50);
    world.run_for(10 * SEC);
    world.partition(&[ARCHIVE], &[OTHER]);
    let mut writer = author(&world, 0);
    let messages: Vec<_> = (0..40).map(|_| writer.next(b"text")).collect();
    world.set_value(
        (OTHER, 0),
        Some(Mark::of(&messages[39])),
        "reaction",
        Some("elsewhere"),
    );
    world.run_for(3 * SEC);
    world.deliver(ARCHIVE, messages);
    assert_eq!(
        texts(&newest(&mut world, timeline, 5 * SEC).values),
        ["elsewhere"]
    );
}

/// `VAL-10`: a revocation keeps the message from the archive, but not the reaction to it.
#[test]
fn no_proven_screen_shows_a_pending_message_without_its_values() {
    let specs = vec![NodeSpec::archive(), NodeSpec::light(100)];
    let mut world = tuned(specs, |knobs| {
        knobs.values = 1;
        knobs.granted = 1;
    });
    start_all(&mut world);
    let node = world.node_id(LIGHT);
    let grant = Control::Grant {
        node,
        rank: Control::WRITER_RANK,
        role: Role::Peer,
    };
    world.publish_control(ARCHIVE, 0, &grant);
    world.run_for(10 * SEC);
    world.partition(&[ARCHIVE], &[LIGHT]);
    world.publish(LIGHT, 0, 1);
    world.publish_control(ARCHIVE, 0, &Control::Revoke { node, last: None });
    world.run_for(SEC);
    let first = world.open_timeline(LIGHT, 0, None, 50);
    let pending = world.screen(first).messages.pop().unwrap();
    world.set_value((ARCHIVE, 0), Some(pending.mark), "reaction", Some("seen"));
    world.reconnect(&[ARCHIVE], &[LIGHT]);
    world.run_for(30 * SEC);

    // The engine proves this one before it hears what the screen shows.
    let second = world.open_timeline(LIGHT, 0, None, 50);
    world.run_for(500 * MS);
    for timeline in [first, second] {
        let mut proven = 0;
        for _ in 0..50 {
            let screen = world.screen(timeline);
            if screen.unproven.is_none() {
                let shown = screen.messages.last().unwrap();
                assert!(shown.is_pending);
                assert_eq!(texts(&shown.values), ["seen"]);
                proven += 1;
            }
            world.run_for(20 * MS);
        }
        assert!(proven > 0);
    }
    no_violation(&world);
}

#[test]
fn an_own_value_beyond_the_page_is_counted_once() {
    let mut world = three_nodes();
    start_all(&mut world);
    let view = world.open_values(LIGHT, 0, 0);
    world.run_for(5 * SEC);
    world.set_value((LIGHT, 0), None, "reply", Some("mine"));
    world.run_for(3 * SEC);
    let screen = world.screen(view);
    assert_eq!((screen.values.count, screen.unproven), (1, None));
}

/// `VAL-5`: the retraction is older than all that the cache holds.
#[test]
fn a_writer_erases_its_value_about_a_message_that_was_retracted_long_ago() {
    let mut world = three_nodes();
    let mut writer = author(&world, 0);
    let message = writer.next(b"old");
    let mut entries = vec![message.clone(), writer.retract(message.hash())];
    entries.extend((0..300).map(|_| writer.next(b"later")));
    world.preload(ARCHIVE, entries);
    start_all(&mut world);
    world.run_for(5 * SEC);
    world.set_value(
        (LIGHT, 0),
        Some(Mark::of(&message)),
        "reply",
        Some("quotes it"),
    );
    world.run_for(5 * SEC);
    no_violation(&world);
    assert_eq!(world.unerased(&[ARCHIVE, LIGHT, OTHER], 0), None);
}

/// `LGT-18`: one refresh uploads the value. With enough later messages, the next one evicts it.
#[test]
fn a_writer_erases_what_it_wrote_offline_about_a_retracted_message() {
    for later in [1, 150] {
        let mut world = three_nodes();
        let mut writer = author(&world, 0);
        let message = writer.next(b"old");
        let mut entries = vec![message.clone(), writer.retract(message.hash())];
        entries.extend((0..300).map(|_| writer.next(b"later")));
        world.preload(ARCHIVE, entries);
        start_all(&mut world);
        world.run_for(5 * SEC);
        world.stop(ARCHIVE);
        world.set_value(
            (LIGHT, 0),
            Some(Mark::of(&message)),
            "reply",
            Some("quotes it"),
        );
        write(&mut world, LIGHT, later);
        world.start(ARCHIVE);
        world.publish(ARCHIVE, 0, 1);
        world.run_for(60 * SEC);
        no_violation(&world);
        assert_eq!(world.unerased(&[ARCHIVE, LIGHT, OTHER], 0), None, "{later}");
    }
}

/// `LGT-3`.
#[test]
fn reactions_do_not_push_a_screen_out_of_the_cache() {
    let specs = vec![NodeSpec::archive(), NodeSpec::light(1_000)];
    let mut world = with_values(specs, None);
    let mut writer = author(&world, 0);
    let mut entries: Vec<_> = (0..1_100).map(|_| writer.next(&[b'x'; 100])).collect();
    let last = entries[1_099].clone();
    entries.extend((0..300).map(|n| writer.set_on(&last, &n.to_string(), Some("yes"))));
    world.preload(ARCHIVE, entries);
    start_all(&mut world);
    world.run_for(5 * SEC);
    assert_eq!(world.stored_count(LIGHT, 0), 350);
}

/// `VAL-5`: the cache has the edit, and lacks the message.
#[test]
fn retracting_a_message_erases_its_values_where_it_is_not_stored() {
    let mut world = three_nodes();
    let mut writer = author(&world, 0);
    let message = writer.next(b"old");
    let mut others = author(&world, 1);
    let mut entries = vec![message.clone()];
    entries.extend((0..300).map(|_| others.next(b"later")));
    world.preload(ARCHIVE, entries);
    start_all(&mut world);
    world.run_for(5 * SEC);
    world.set_value(
        (OTHER, 0),
        Some(Mark::of(&message)),
        "reply",
        Some("quotes it"),
    );
    world.run_for(2 * SEC);
    let (_, reply) = *world
        .read_log(LIGHT, 0, osier_session::Lsn::START)
        .last()
        .unwrap();
    assert!(world.has_text(LIGHT, world.topic(0), &reply));
    assert!(!world.has_text(LIGHT, world.topic(0), &message.hash()));

    world.deliver(ARCHIVE, [writer.retract(message.hash())]);
    world.run_for(2 * SEC);
    for node in [ARCHIVE, LIGHT, OTHER] {
        assert!(!world.has_text(node, world.topic(0), &reply), "n{node}");
    }
}

/// `VAL-3`.
#[test]
fn a_revocation_makes_the_older_value_current() {
    let light = NodeSpec::light(100);
    let specs = vec![NodeSpec::archive(), light.clone(), light];
    let mut world = tuned(specs, |knobs| knobs.granted = 1);
    start_all(&mut world);
    let node = world.node_id(OTHER);
    let grant = Control::Grant {
        node,
        rank: Control::WRITER_RANK,
        role: Role::Peer,
    };
    world.publish_control(ARCHIVE, 0, &grant);
    let view = world.open_values(LIGHT, 0, 100);
    world.run_for(10 * SEC);
    world.set_value((OTHER, 0), None, "name", Some("polite"));
    world.run_for(2 * SEC);
    let (_, polite) = *world
        .read_log(ARCHIVE, 0, osier_session::Lsn::START)
        .last()
        .unwrap();
    world.set_value((OTHER, 0), None, "name", Some("rude"));
    world.run_for(2 * SEC);
    assert_eq!(texts(&world.screen(view).values), ["rude"]);

    let last = Some((osier_core::Seq::FIRST, polite));
    world.publish_control(ARCHIVE, 0, &Control::Revoke { node, last });
    world.run_for(3 * SEC);
    no_violation(&world);
    let screen = world.screen(view);
    assert_eq!(
        (texts(&screen.values), &screen.unproven),
        (vec!["polite"], &None)
    );
}

#[test]
fn an_offline_write_shows_at_once_and_stays_when_it_is_archived() {
    let mut world = three_nodes();
    start_all(&mut world);
    let view = world.open_values(LIGHT, 0, 100);
    world.set_value((LIGHT, 0), None, "milk", Some("open"));
    world.run_for(5 * SEC);
    world.partition(&[LIGHT], &[ARCHIVE, OTHER]);
    world.set_value((LIGHT, 0), None, "milk", Some("done"));
    world.run_for(40 * SEC);
    let screen = world.screen(view);
    assert!(screen.unproven.is_some() && screen.values.list[0].is_pending);

    world.reconnect(&[LIGHT], &[ARCHIVE, OTHER]);
    for _ in 0..1_000 {
        assert_eq!(texts(&world.screen(view).values), ["done"]);
        world.run_for(20 * MS);
    }
    let screen = world.screen(view);
    assert!(screen.unproven.is_none() && !screen.values.list[0].is_pending);
    no_violation(&world);
}

#[test]
fn an_old_value_costs_the_same_with_any_history() {
    let cost = |messages| {
        let mut world = three_nodes();
        let mut writer = author(&world, 0);
        let mut entries = vec![writer.set("list", "name", Some("found"))];
        entries.extend((0..messages).map(|_| writer.next(b"later")));
        world.preload(ARCHIVE, entries);
        start_all(&mut world);
        world.run_for(10 * SEC);
        let before = traffic(&world);
        let view = world.open_values(LIGHT, 0, 100);
        assert!(world.run_while(SEC, |world| world.screen(view).unproven.is_some()));
        assert_eq!(texts(&world.screen(view).values), ["found"]);
        traffic(&world) - before
    };
    let (small, large) = (cost(300), cost(3_000));
    assert!(
        large <= small + 20 && large < 3_000,
        "{large} against {small}"
    );
}

#[test]
fn a_proven_screen_with_an_overwritten_or_retracted_value_is_found() {
    for (flaw, expected) in [
        (Flaw::DropsValues, "ShowsOverwritten"),
        (Flaw::DropsRetractions, "ShowsRetracted"),
    ] {
        let specs = vec![NodeSpec::archive(), NodeSpec::light(100)];
        let mut world = with_values(specs, Some(flaw));
        let mut writer = author(&world, 0);
        let first = writer.set("list", "day", Some("Monday"));
        let mut entries = vec![first.clone()];
        entries.extend((0..200).map(|_| writer.next(b"later")));
        world.preload(ARCHIVE, entries);
        start_all(&mut world);
        world.open_values(LIGHT, 0, 100);
        world.run_for(5 * SEC);
        no_violation(&world);
        let change = match flaw {
            Flaw::DropsValues => writer.set("list", "day", Some("Friday")),
            _ => writer.retract(first.hash()),
        };
        world.deliver(ARCHIVE, [change]);
        world.run_for(10 * SEC);
        let what = &world.violation().expect("the check fails").what;
        assert!(what.contains(expected), "{what}");
    }
}

/// `VAL-9`: the entry that clears the reaction is too old for the voter's store, and for the archive's page.
#[test]
fn a_voter_that_has_pruned_brings_back_no_cleared_reaction() {
    let (peer, replay, reader) = (1, 2, 3);
    let mut voting = NodeSpec::replay(5)
        .trusting(peer, 200, Role::Peer)
        .trusting(replay, 200, Role::Replay);
    voting.rule = Rule::StrictMajority;
    let mut world = with_values(
        vec![
            NodeSpec::archive(),
            NodeSpec::peer(),
            NodeSpec::replay(5),
            voting,
        ],
        None,
    );
    let now = world.wall(ARCHIVE).as_millis();
    let message = author(&world, 0).at(now).next(b"Monday");
    let mut fickle = author(&world, 1);
    let mut entries = reactions(&world, &message, 60);
    entries.push(fickle.at(now).set_on(&message, "reaction", Some("no")));
    entries.push(
        fickle
            .at(now - 7_200_000)
            .set_on(&message, "reaction", None),
    );
    entries.extend((0..100).map(|_| fickle.next(b"text")));
    entries.push(message);
    world.preload(ARCHIVE, entries);
    start_all(&mut world);
    world.run_for(30 * SEC);
    let window = world.open_timeline(reader, 0, None, 1);
    assert_eq!(
        texts(&newest(&mut world, window, 3 * SEC).values),
        ["yes"; 50]
    );
}

/// `VAL-9`: a value that arrives without its content is not shown until its subject has been asked for again.
#[test]
fn an_update_in_doubt_does_not_account_for_an_archive_that_is_away() {
    let specs = [
        NodeSpec::archive(),
        NodeSpec::replay(10),
        NodeSpec::archive(),
    ];
    let specs = specs.map(|spec| spec.trusting(OTHER, 100, Role::Archive));
    let mut world = with_values(specs.to_vec(), None);
    start_all(&mut world);
    for _ in 0..40 {
        world.publish(ARCHIVE, 0, 1);
        world.run_for(10 * MS);
    }
    let mut writer = author(&world, 0);
    let message = writer.next(b"Monday");
    world.deliver(OTHER, [message.clone()]);
    world.run_for(10 * SEC);
    world.partition(&[LIGHT], &[OTHER]);
    let timeline = world.open_timeline(LIGHT, 0, None, 50);
    world.run_for(30 * SEC);
    for _ in 0..20 {
        let edit = writer.set_on(&message, "edit", Some("Friday"));
        let entries = [writer.retract(edit.hash()), edit];
        for archive in [OTHER, ARCHIVE] {
            world.deliver(archive, entries.clone());
        }
        world.run_for(700 * MS);
    }
    newest(&mut world, timeline, 5 * SEC);
}

/// `RET-5`: gossip brings the value, all states agree, and only a session would bring the record.
#[test]
fn a_replay_node_erases_a_late_value_of_a_message_whose_retraction_it_has_pruned() {
    let (peer, replay) = (1, 2);
    let specs = vec![NodeSpec::archive(), NodeSpec::peer(), NodeSpec::replay(5)];
    let mut world = with_values(specs, None);
    let mut writer = author(&world, 0);
    let message = writer.next(b"Monday");
    let mut entries = vec![message.clone(), writer.retract(message.hash())];
    entries.extend((0..100).map(|_| writer.next(b"text")));
    world.preload(ARCHIVE, entries);
    start_all(&mut world);
    world.run_for(100 * SEC);
    world.set_value((peer, 0), Some(Mark::of(&message)), "note", Some("Monday?"));
    world.run_for(90 * SEC);
    assert_eq!(world.unerased(&[ARCHIVE, peer, replay], 0), None);
    no_violation(&world);
}
