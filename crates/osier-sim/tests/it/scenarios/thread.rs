//! Threads and reactions (`specs/24-threads.md`), where random runs are too small to test them.

use std::assert_matches;

use osier_core::{Entry, Role, Verified, testing::Chain};
use osier_roster::Change;
use osier_session::{Anchor, Mark, ReadMark};
use osier_sim::{Action, MS, NodeSpec, SEC, World};
use osier_sync::{Message, TimelineId, Unproven};

use super::support::{no_violation, running, start_all, three_nodes, write};

const ARCHIVE: usize = 0;
const LIGHT: usize = 1;
const OTHER: usize = 2;

/// An author who is no node, and has written a day ago.
fn author(world: &World, n: u64) -> Chain {
    let mut chain = Chain::in_topic(10_000 + n, world.topic(0));
    chain.at(world.wall(ARCHIVE).as_millis() - 86_400_000 + n);
    chain
}

fn proven(world: &mut World, timeline: TimelineId, span: u64) -> Vec<Message> {
    world.run_for(span);
    no_violation(world);
    let screen = world.screen(timeline);
    assert_eq!(screen.unproven, None);
    screen.messages
}

fn reactions(message: &Message) -> Vec<(&str, u64, bool)> {
    let all = message.reactions.as_ref().expect("they are counted").iter();
    all.map(|reaction| (&*reaction.name, reaction.count, reaction.is_own))
        .collect()
}

fn texts(messages: &[Message]) -> Vec<&str> {
    let texts = messages.iter().map(Message::text);
    texts.map(|text| text.unwrap_or("(removed)")).collect()
}

/// A message with reactions of two kinds and with replies, and how long a newcomer takes to prove it.
fn first_screen(reactors: u64, replies: u64) -> (Message, u64) {
    let mut world = three_nodes();
    let message = author(&world, 0).next(b"question");
    let mut entries = vec![message.clone()];
    for n in 0..reactors {
        let key = ["reaction/yes", "reaction/no"][usize::from(n % 4 == 0)];
        entries.push(author(&world, 1_000 + n).set_on(&message, key, Some("1")));
    }
    let mut replier = author(&world, 1);
    entries.extend((0..replies).flat_map(|_| replier.reply(&message, "answer")));
    world.preload(ARCHIVE, entries);
    start_all(&mut world);
    world.run_for(10 * SEC);
    let before = world.excerpts_asked(LIGHT);
    let timeline = world.open_timeline(LIGHT, 0, Some(Anchor::At(Mark::of(&message))), 1);
    assert!(world.run_while(5 * SEC, |world| world.screen(timeline).unproven.is_some()));
    no_violation(&world);
    let shown = world.screen(timeline).messages.remove(0);
    (shown, world.excerpts_asked(LIGHT) - before)
}

/// `THR-4`, `THR-5`.
#[test]
fn one_request_proves_a_screen_with_its_counts() {
    let (shown, requests) = first_screen(10_000, 300);
    assert_eq!(
        reactions(&shown),
        [("yes", 7_500, false), ("no", 2_500, false)]
    );
    assert_eq!(
        (shown.replies, shown.values.list.len(), requests),
        (Some(300), 50, 1)
    );
}

/// `THR-5`.
#[test]
fn a_member_with_many_reactions_hides_no_other_and_the_counts_follow() {
    let mut world = three_nodes();
    let message = author(&world, 0).next(b"question");
    let mut entries = vec![message.clone()];
    entries
        .extend((10..110).map(|n| author(&world, n).set_on(&message, "reaction/yes", Some("1"))));
    entries.push(author(&world, 200).set_on(&message, "reaction/rare", Some("1")));
    let mut flooder = author(&world, 300);
    entries.extend((0..500).map(|n| flooder.set_on(&message, &format!("reaction/{n}"), Some("1"))));
    world.preload(ARCHIVE, entries);
    start_all(&mut world);
    let timelines = [ARCHIVE, LIGHT].map(|node| world.open_timeline(node, 0, None, 5));
    let mark = Some(Mark::of(&message));
    for (writer, text, expected) in [
        (OTHER, Some("1"), 101),
        (LIGHT, Some("1"), 102),
        (LIGHT, None, 101),
    ] {
        world.set_value((writer, 0), mark, "reaction/yes", text);
        for timeline in timelines {
            let shown = proven(&mut world, timeline, 3 * SEC);
            let is_own = expected == 102 && timeline == timelines[1];
            assert_eq!(reactions(&shown[0])[0], ("yes", expected, is_own));
            assert!(reactions(&shown[0]).contains(&("rare", 1, false)));
        }
    }
}

/// `THR-1`, `THR-4`, `THR-6`.
#[test]
fn a_reply_is_announced_counted_edited_and_retracted_in_its_place() {
    let mut world = three_nodes();
    let mut asker = author(&world, 0);
    let question = asker.next(b"question");
    let old: Vec<Verified<Entry>> = ["one", "two"]
        .iter()
        .flat_map(|text| asker.reply(&question, text))
        .collect();
    world.preload(ARCHIVE, [vec![question.clone()], old.clone()].concat());
    start_all(&mut world);
    write(&mut world, ARCHIVE, 300);
    world.run_for(10 * SEC);
    let anchor = Some(Anchor::At(Mark::of(&question)));
    let channel = world.open_timeline(LIGHT, 0, anchor, 1);
    let thread = world.open_thread(LIGHT, 0, question.hash(), 50);
    assert_eq!(texts(&proven(&mut world, thread, SEC)), ["one", "two"]);

    world.reply((OTHER, 0), question.hash(), "three");
    assert!(world.run_while(SEC, |world| world.screen(thread).messages.len() < 3));
    assert_eq!(proven(&mut world, channel, 2 * SEC)[0].replies, Some(3));
    let unread = world.open_unread(LIGHT, 0, ReadMark::START);
    world.run_for(SEC);
    assert_eq!(world.screen(unread).unread.count, 304);

    world.deliver(
        ARCHIVE,
        [
            asker.set_on(&old[1], "edit", Some("first")),
            asker.retract(old[3].hash()),
        ],
    );
    let shown = proven(&mut world, thread, 2 * SEC);
    assert_eq!(texts(&shown), ["one", "(removed)", "three"]);
    assert_eq!(shown[0].value("edit").unwrap().text(), Some("first"));
    assert_eq!(proven(&mut world, channel, SEC)[0].replies, Some(2));

    // The thread outlives its first message, also for a newcomer.
    world.deliver(ARCHIVE, [asker.retract(question.hash())]);
    assert_eq!(proven(&mut world, channel, 2 * SEC)[0].replies, Some(2));
    let later = world.open_thread(OTHER, 0, question.hash(), 2);
    assert_eq!(
        texts(&proven(&mut world, later, SEC)),
        ["(removed)", "three"]
    );
    world.scroll_back(later, 5);
    assert_eq!(proven(&mut world, later, SEC).len(), 3);
    assert!(!world.screen(later).has_older);
}

/// `THR-4`: it is neither missed nor counted twice on its way to the archive.
#[test]
fn an_own_reply_counts_at_once_and_only_once() {
    let mut world = three_nodes();
    let question = author(&world, 0).next(b"question");
    world.preload(ARCHIVE, vec![question.clone()]);
    start_all(&mut world);
    write(&mut world, ARCHIVE, 300);
    let anchor = Some(Anchor::At(Mark::of(&question)));
    let channel = world.open_timeline(LIGHT, 0, anchor, 1);
    proven(&mut world, channel, 10 * SEC);
    for round in 1..=3 {
        world.reply((LIGHT, 0), question.hash(), "mine");
        assert!(
            world.run_while(100 * MS, |world| world.screen(channel).messages[0].replies
                < Some(round))
        );
        for _ in 0..10 {
            assert_eq!(proven(&mut world, channel, 50 * MS)[0].replies, Some(round));
        }
    }
}

/// `THR-3`, `VAL-10`.
#[test]
fn replies_count_that_arrive_before_their_parent_or_without_their_pointer() {
    for has_pointer in [true, false] {
        let mut world = three_nodes();
        start_all(&mut world);
        write(&mut world, ARCHIVE, 300);
        let question = author(&world, 0).next(b"question");
        let [pointer, reply] = author(&world, 1).reply(&question, "early");
        let anchor = Some(Anchor::At(Mark::of(&question)));
        // The reply is outside the window, so only the archive's count has it.
        let mut between = author(&world, 2);
        let time_ms = question.header().time().as_millis();
        world.deliver(ARCHIVE, [between.at(time_ms).next(b"between")]);
        let channel = world.open_timeline(LIGHT, 0, anchor, 1);
        world.run_for(10 * SEC);
        world.deliver(
            ARCHIVE,
            has_pointer.then_some(pointer).into_iter().chain([reply]),
        );
        world.run_for(SEC);
        world.deliver(ARCHIVE, [question.clone()]);
        let shown = proven(&mut world, channel, 30 * SEC);
        let shown = shown.iter().find(|shown| shown.hash() == question.hash());
        assert_eq!(shown.unwrap().replies, Some(1));
        let thread = world.open_thread(LIGHT, 0, question.hash(), 5);
        assert_eq!(texts(&proven(&mut world, thread, SEC)), ["early"]);
    }
}

/// `VAL-10`, `THR-4`: an admin's retraction is a record of the roster, which no subscription brings.
#[test]
fn counts_follow_an_admins_retraction() {
    let mut world = running(&[NodeSpec::light(10), NodeSpec::peer()], |knobs| {
        knobs.closed = 1;
        knobs.values = 1;
    });
    write(&mut world, ARCHIVE, 1);
    let question = world.offline_window(ARCHIVE, 0, 1).messages[0].mark;
    write(&mut world, ARCHIVE, 200);
    world.reply((OTHER, 0), question.hash(), "spam");
    for key in ["old", "new"] {
        world.set_value((OTHER, 0), None, key, Some("spam"));
        world.run_for(SEC);
    }
    let channel = world.open_timeline(LIGHT, 0, Some(Anchor::At(question)), 1);
    let view = world.open_values(LIGHT, 0, 1);
    assert_eq!(proven(&mut world, channel, 5 * SEC)[0].replies, Some(1));
    assert_eq!(world.screen(view).values.count, 2);

    let reply = world.offline_window(ARCHIVE, 0, 1).messages[0].hash();
    let left_out = world.offline_values(ARCHIVE, 0, 2).list[0].mark.hash();
    for message in [reply, left_out] {
        let topic = world.topic(0);
        world.change_roster(ARCHIVE, Change::Retract { topic, message });
    }
    assert_eq!(proven(&mut world, channel, 3 * SEC)[0].replies, Some(0));
    let shown = world.screen(view);
    assert_eq!((shown.unproven, shown.values.count), (None, 1));
}

/// `THR-2`, `VAL-18`: both replies have the same sequence number.
#[test]
fn a_thread_has_the_replies_from_before_and_after_a_rollback() {
    let mut world = three_nodes();
    let question = author(&world, 0).next(b"question");
    world.preload(ARCHIVE, vec![question.clone()]);
    start_all(&mut world);
    write(&mut world, LIGHT, 1);
    world.run_for(10 * SEC);
    world.act(&Action::BackUp { node: LIGHT });
    world.reply((LIGHT, 0), question.hash(), "before");
    world.run_for(10 * SEC);
    world.stop(LIGHT);
    world.stop(ARCHIVE);
    world.roll_back(LIGHT);
    world.start(LIGHT);
    world.reply((LIGHT, 0), question.hash(), "after");
    world.run_for(SEC);
    world.start(ARCHIVE);
    world.run_for(60 * SEC);
    for node in [ARCHIVE, LIGHT, OTHER] {
        let thread = world.open_thread(node, 0, question.hash(), 5);
        assert_eq!(
            texts(&proven(&mut world, thread, 5 * SEC)),
            ["before", "after"]
        );
    }
}

/// `VAL-13`: each archive has one reply, and together they have two.
#[test]
fn archives_with_different_replies_prove_no_count() {
    let light = NodeSpec::light(100).trusting(OTHER, 100, Role::Archive);
    let mut world = running(&[light, NodeSpec::archive()], |knobs| knobs.values = 1);
    let question = author(&world, 0).next(b"question");
    world.deliver(ARCHIVE, [question.clone()]);
    write(&mut world, ARCHIVE, 300);
    world.run_for(30 * SEC);
    let anchor = Some(Anchor::At(Mark::of(&question)));
    let channel = world.open_timeline(LIGHT, 0, anchor, 1);
    proven(&mut world, channel, SEC);
    world.partition(&[ARCHIVE], &[OTHER]);
    world.reply((ARCHIVE, 0), question.hash(), "here");
    world.reply((OTHER, 0), question.hash(), "there");
    world.run_for(5 * SEC);
    assert_matches!(world.screen(channel).unproven, Some(Unproven::Failed(_)));

    world.reconnect(&[ARCHIVE], &[OTHER]);
    assert!(world.run_while(120 * SEC, |world| world.screen(channel).unproven.is_some()));
    assert_eq!(proven(&mut world, channel, SEC)[0].replies, Some(2));
}

/// `THR-3`: archives with one log must agree, whichever of them offloads.
#[test]
fn a_reply_whose_text_is_erased_counts_the_same_once_it_is_offloaded() {
    for is_erased_first in [true, false] {
        let mut world = running(&[NodeSpec::light(100)], |knobs| {
            knobs.values = 1;
            knobs.buckets = 1;
            knobs.offloads = 2;
        });
        let question = author(&world, 0).next(b"question");
        world.deliver(ARCHIVE, [question.clone()]);
        world.deliver(ARCHIVE, author(&world, 1).reply(&question, "answer"));
        world.run_for(SEC);
        if is_erased_first {
            world.drop_text(ARCHIVE, 1).expect("it has the text");
        }
        write(&mut world, ARCHIVE, 300);
        world.run_for(30 * SEC);
        world.upload(ARCHIVE);
        if !is_erased_first {
            world.drop_text(ARCHIVE, 1).expect("it has the text");
        }
        let anchor = Some(Anchor::At(Mark::of(&question)));
        let channel = world.open_timeline(LIGHT, 0, anchor, 1);
        assert_eq!(proven(&mut world, channel, SEC)[0].replies, Some(1));
    }
}
