//! A stream says when it has delivered everything, and when it has skipped something (`CMP-227`).

use std::{assert_matches, path::Path, time::Duration};

use osier::{
    Cursor, EntryHash, Event, JoinOptions, Kind, Order, Osier, Position, Removal, Role,
    SpaceCursor, SpaceMessageWatch, SpaceUpdate, SyncEvent, Topic, TopicId, Watch, Window, Writing,
    internal::{JoinRole, core::Retraction},
};
use tokio::{
    sync::Notify,
    time::{sleep, timeout},
};

const PATIENCE: Duration = Duration::from_mins(1);

const PARTIAL: [JoinRole; 2] = [JoinRole::Light, JoinRole::Replica(Role::Replay)];

async fn open(folder: &Path, name: &str) -> Osier {
    let builder = Osier::builder()
        .data_dir(folder.join(name))
        .replay_entries(20);
    builder.open().await.expect("it opens")
}

async fn write(topic: &Topic, count: usize) {
    let batch = count.div_ceil(300).max(1);
    for _ in 0..count / batch {
        topic
            .publish_many(vec!["text".into(); batch])
            .await
            .expect("it may write");
        sleep(Duration::from_millis(1)).await;
    }
}

/// Returns the number of entries, and whether there was a gap.
async fn until_synced(watch: &mut Watch) -> (usize, bool) {
    let mut entries = 0;
    let mut has_gap = false;
    loop {
        let event = timeout(PATIENCE, watch.next()).await.expect("it syncs");
        has_gap |= watch.follows_gap();
        match event.expect("the stream goes on") {
            Event::Entry { .. } => entries += 1,
            Event::Sync(SyncEvent::HistorySynced(_)) => return (entries, has_gap),
            _ => {}
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_ends_after_the_whole_history_in_every_role_and_state() {
    let folder = tempfile::tempdir().unwrap();
    let owner = open(folder.path(), "owner").await;
    let original = owner.create_topic("document").await.unwrap();
    write(&original, 300).await;
    for role in PARTIAL.into_iter().chain([JoinRole::Replica(Role::Peer)]) {
        for has_synced in [false, true] {
            let member = open(folder.path(), &format!("{role} {has_synced}")).await;
            let topic = member
                .join_with(
                    &original.ticket().unwrap(),
                    JoinOptions::of(Some(role), false),
                )
                .await
                .unwrap();
            if has_synced {
                until_synced(&mut topic.watch(Position::START).await.unwrap()).await;
            }
            let mut entries = 0;
            let replay =
                topic.replay(|event| entries += usize::from(matches!(event, Event::Entry { .. })));
            timeout(PATIENCE, replay).await.unwrap().unwrap();
            assert_eq!(entries, 300, "{role} {has_synced}");
            member.shutdown().await;
        }
    }
    owner.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_does_not_undo_a_change_of_role() {
    let folder = tempfile::tempdir().unwrap();
    let owner = open(folder.path(), "owner").await;
    let original = owner.create_topic("document").await.unwrap();
    let ticket = original.ticket().unwrap();
    owner.shutdown().await;
    let member = open(folder.path(), "member").await;
    let topic = member.join(&ticket).await.unwrap();
    let has_begun = Notify::new();
    let replay = timeout(PATIENCE, topic.replay(|_| has_begun.notify_one()));
    let make_light = async {
        has_begun.notified().await;
        member.join_with(&ticket, JoinOptions::new().light()).await
    };
    let (replayed, light) = tokio::join!(replay, make_light);
    assert_matches!(replayed, Ok(Err(osier::Error::PartialHistory)));
    assert!(light.unwrap().is_light().unwrap());
    member.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_resumed_stream_reports_a_gap_exactly_if_it_has_skipped_entries() {
    let folder = tempfile::tempdir().unwrap();
    let owner = open(folder.path(), "owner").await;
    let original = owner.create_topic("chat").await.unwrap();
    write(&original, 200).await;
    for role in PARTIAL {
        let mut member = open(folder.path(), &role.to_string()).await;
        let topic = member
            .join_with(
                &original.ticket().unwrap(),
                JoinOptions::of(Some(role), false),
            )
            .await
            .unwrap();
        let mut watch = topic.watch(Position::START).await.unwrap();
        until_synced(&mut watch).await;
        for missed in [0, 5, 3_000, 5] {
            member.shutdown().await;
            write(&original, missed).await;
            member = open(folder.path(), &role.to_string()).await;
            watch = resume(&member, topic.id(), watch.cursor()).await;
            let (entries, has_gap) = until_synced(&mut watch).await;
            assert_eq!(
                (entries < missed, has_gap),
                (missed > 20, missed > 20),
                "{role}: {entries} of {missed}"
            );
        }
        member.shutdown().await;
    }
    owner.shutdown().await;
}

async fn is_stored(topic: &Topic, hash: EntryHash) -> bool {
    let after = Position::START;
    let page = topic.page(Order::Arrival { after }, 1_000).await;
    let entries = page.expect("it reads").entries;
    entries.iter().any(|(_, entry)| entry.hash() == hash)
}

async fn until_stored(topic: &Topic, hash: EntryHash) {
    let stored = async {
        while !is_stored(topic, hash).await {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(PATIENCE, stored).await.expect("it arrives");
}

async fn resume(member: &Osier, id: TopicId, cursor: Cursor) -> Watch {
    let topic = member.topic(id).expect("it has joined");
    let position = topic.resume(cursor).await.expect("it was not restored");
    topic.watch(position).await.expect("it runs")
}

/// Few entries are missed, so the floor hardly moves. They are too old for the node to fetch them.
#[tokio::test(flavor = "multi_thread")]
async fn a_stream_reports_entries_that_arrived_late_while_its_node_was_away() {
    for role in PARTIAL {
        let folder = tempfile::tempdir().unwrap();
        let owner = open(folder.path(), "owner").await;
        let original = owner.create_topic("chat").await.unwrap();
        let ticket = original.ticket().unwrap();
        let traveller = open(folder.path(), "traveller").await;
        traveller
            .join(&ticket)
            .await
            .unwrap()
            .replay(drop)
            .await
            .unwrap();
        traveller.shutdown().await;
        let builder = Osier::builder().data_dir(folder.path().join("traveller"));
        let traveller = builder.isolated().open().await.unwrap();
        let topic = traveller.topic(original.id()).unwrap();
        write(&topic, 2).await;
        let late = topic.publish("late").await.unwrap();
        traveller.shutdown().await;
        write(&original, 200).await;

        let member = open(folder.path(), "member").await;
        let topic = member
            .join_with(&ticket, JoinOptions::of(Some(role), false))
            .await
            .unwrap();
        let mut watch = topic.watch(Position::START).await.unwrap();
        assert!(!until_synced(&mut watch).await.1, "{role}");
        member.shutdown().await;
        let traveller = open(folder.path(), "traveller").await;
        until_stored(&original, late).await;
        traveller.shutdown().await;

        for is_skipped in [true, false] {
            write(&original, 1).await;
            let member = open(folder.path(), "member").await;
            watch = resume(&member, original.id(), watch.cursor()).await;
            let (entries, has_gap) = until_synced(&mut watch).await;
            assert_eq!(has_gap, is_skipped, "{role}: {entries} entries");
            member.shutdown().await;
        }
        owner.shutdown().await;
    }
}

/// The node trims its log meanwhile, and removes only what the reader has had.
#[tokio::test(flavor = "multi_thread")]
async fn a_reader_that_keeps_up_is_told_of_no_gap() {
    let folder = tempfile::tempdir().unwrap();
    let owner = open(folder.path(), "owner").await;
    let original = owner.create_topic("chat").await.unwrap();
    write(&original, 200).await;
    for role in PARTIAL {
        let member = open(folder.path(), &role.to_string()).await;
        let ticket = original.ticket().unwrap();
        let topic = member
            .join_with(&ticket, JoinOptions::of(Some(role), false))
            .await
            .unwrap();
        let mut watch = topic.watch(Position::START).await.unwrap();
        until_synced(&mut watch).await;
        let oldest = original.publish("oldest").await.unwrap();
        until_stored(&topic, oldest).await;
        let mut rounds_left = 400;
        let mut is_trimmed = false;
        while !is_trimmed {
            is_trimmed = !is_stored(&topic, oldest).await;
            let writer = [&original, &topic][rounds_left % 2];
            let hash = writer.publish_many(vec!["text".into(); 5]).await.unwrap()[4];
            loop {
                let event = timeout(PATIENCE, watch.next()).await.unwrap().unwrap();
                assert!(!watch.follows_gap(), "{role}");
                if matches!(event, Event::Entry { entry, .. } if entry.hash() == hash) {
                    break;
                }
            }
            sleep(Duration::from_millis(50)).await;
            rounds_left -= 1;
            assert!(rounds_left > 0, "{role} never trims");
        }
        member.shutdown().await;
    }
    owner.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn joining_again_leaves_a_synced_topics_streams_open() {
    let folder = tempfile::tempdir().unwrap();
    let owner = open(folder.path(), "owner").await;
    let original = owner.create_topic("chat").await.unwrap();
    let ticket = original.ticket().unwrap();
    for role in PARTIAL.into_iter().chain([JoinRole::Replica(Role::Peer)]) {
        let member = open(folder.path(), &role.to_string()).await;
        let topic = member
            .join_with(&ticket, JoinOptions::of(Some(role), false))
            .await
            .unwrap();
        let mut watch = topic.watch(Position::START).await.unwrap();
        until_synced(&mut watch).await;
        member
            .join_with(&ticket, JoinOptions::of(Some(role), false))
            .await
            .unwrap();
        write(&original, 1).await;
        loop {
            let event = timeout(PATIENCE, watch.next()).await.unwrap();
            if matches!(event.expect("the stream goes on"), Event::Entry { .. }) {
                break;
            }
        }
        member.shutdown().await;
    }
    owner.shutdown().await;
}

async fn next_update(watch: &mut SpaceMessageWatch) -> String {
    loop {
        match timeout(PATIENCE, watch.next())
            .await
            .expect("an update is due")
            .expect("the stream goes on")
        {
            SpaceUpdate::Message(message) => return format!("message {}", message.entry.hash()),
            SpaceUpdate::Retracted(_, hash) => return format!("retracted {hash}"),
            SpaceUpdate::Gap(_) => return "gap".to_owned(),
            _ => {}
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_spaces_stream_resumes_and_reports_only_valid_retractions() {
    let folder = tempfile::tempdir().unwrap();
    let owner = open(folder.path(), "owner").await;
    let space = owner.create_space("club").await.unwrap();
    let topic = space.create_topic(Writing::Open, "general").await.unwrap();
    let first = topic.publish("first").await.unwrap();
    let second = topic.publish("second").await.unwrap();
    let mut watch = space.resume_messages(SpaceCursor::START).await.unwrap();
    assert_eq!(next_update(&mut watch).await, format!("message {first}"));
    let saved = watch.cursor().to_string();

    topic.retract(first).await.unwrap();
    let stranger = open(folder.path(), "stranger").await;
    let joined = stranger.join(&topic.ticket().unwrap()).await.unwrap();
    let forged = vec![vec![Retraction::new(second).to_bytes().into()]];
    joined
        .publish_entries(Kind::RETRACTION, forged)
        .await
        .unwrap();
    let third = joined.publish("third").await.unwrap();
    let mut watch = space.resume_messages(saved.parse().unwrap()).await.unwrap();
    for expected in [
        format!("message {second}"),
        format!("retracted {first}"),
        format!("message {third}"),
    ] {
        assert_eq!(next_update(&mut watch).await, expected);
    }
    stranger.shutdown().await;
    owner.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_spaces_stream_reports_what_it_left_out_while_a_topic_was_off_the_list() {
    let folder = tempfile::tempdir().unwrap();
    let owner = open(folder.path(), "owner").await;
    let space = owner.create_space("club").await.unwrap();
    let topic = space.create_topic(Writing::Open, "general").await.unwrap();
    let mut watch = space.watch_messages().await.unwrap();
    let read_on = async |watch: &mut SpaceMessageWatch| {
        let updates = timeout(Duration::from_secs(2), next_update(watch)).await;
        assert!(updates.is_err(), "{updates:?}");
    };
    space.remove(topic.id()).await.unwrap();
    read_on(&mut watch).await;
    topic.publish("off the list").await.unwrap();
    read_on(&mut watch).await;
    space.add(&topic).await.unwrap();
    assert_eq!(next_update(&mut watch).await, "gap");
    owner.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_spaces_stream_reports_that_a_new_topic_is_longer_than_the_node_keeps() {
    for role in PARTIAL {
        let folder = tempfile::tempdir().unwrap();
        let owner = open(folder.path(), "owner").await;
        let space = owner.create_space("club").await.unwrap();
        let short = owner.create_topic("short").await.unwrap();
        let first = short.publish("first").await.unwrap();
        let long = owner.create_topic("long").await.unwrap();
        write(&long, 200).await;
        let member = open(folder.path(), "member").await;
        let ticket = space.ticket().unwrap();
        let joined = match role {
            JoinRole::Light => {
                member
                    .join_space_with(&ticket, JoinOptions::new().light())
                    .await
            }
            JoinRole::Replica(role) => member.join_space_as(&ticket, role).await,
        };
        let mut watch = joined.unwrap().watch_messages().await.unwrap();
        space.add(&short).await.unwrap();
        assert_eq!(next_update(&mut watch).await, format!("message {first}"));
        space.add(&long).await.unwrap();
        while next_update(&mut watch).await != "gap" {}
        member.shutdown().await;
        owner.shutdown().await;
    }
}

/// Release 0.2.0 writes such a record.
#[tokio::test(flavor = "multi_thread")]
async fn a_retracted_entry_of_nostr_events_shows_as_retracted() {
    let folder = tempfile::tempdir().unwrap();
    let owner = open(folder.path(), "owner").await;
    let topic = owner.create_topic("relay").await.unwrap();
    let events = vec![vec!["{}".into()]];
    let hash = topic.publish_entries(Kind::NOSTR, events).await.unwrap()[0];
    let record = vec![vec![Retraction::new(hash).to_bytes().into()]];
    topic
        .publish_entries(Kind::RETRACTION, record)
        .await
        .unwrap();
    let timeline = topic.timeline(Window::newest(1)).await.unwrap();
    let shown = timeline.loaded().await.unwrap().messages;
    assert_eq!(shown[0].removed, Some(Removal::Retracted));
    owner.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn retracting_all_in_a_space_reaches_its_topics() {
    let folder = tempfile::tempdir().unwrap();
    let owner = open(folder.path(), "owner").await;
    let space = owner.create_space("club").await.unwrap();
    for name in ["one", "two"] {
        let topic = space.create_topic(Writing::Open, name).await.unwrap();
        write(&topic, 3).await;
    }
    let control = owner.topic(space.id()).unwrap();
    assert_eq!(control.retract_all(owner.id()).await.unwrap().len(), 6);
    owner.shutdown().await;
}
