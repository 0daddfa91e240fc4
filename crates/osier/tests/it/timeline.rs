//! Timelines between nodes on loopback.

use std::{ops::RangeInclusive, time::Duration};

use osier::{
    EntryHash, ErrorKind, Osier, Rank, Removal, Role, Timeline, TimelineUpdate, Topic, Unproven,
    Window,
};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

const PATIENCE: Duration = Duration::from_mins(1);

/// What a replay node keeps.
const KEPT: u64 = 20;

async fn node() -> (Osier, TempDir) {
    let folder = tempfile::tempdir().expect("a folder");
    let builder = Osier::builder().data_dir(folder.path()).mdns(false);
    let node = builder.replay_entries(KEPT).open().await;
    (node.expect("a node opens"), folder)
}

/// Writes the numbers, ten in a millisecond.
async fn write(topic: &Topic, numbers: RangeInclusive<u32>) -> Vec<EntryHash> {
    let mut hashes = Vec::new();
    for batch in numbers.collect::<Vec<_>>().chunks(10) {
        let batch = batch.iter().map(|n| n.to_string().into()).collect();
        hashes.extend(topic.publish_many(batch).await.expect("it may write"));
        sleep(Duration::from_millis(2)).await;
    }
    hashes
}

/// A replay node that has pruned.
async fn join_lightly(node: &Osier, topic: &Topic) -> Topic {
    let ticket = topic.ticket().expect("a ticket");
    let joined = node.join_as(&ticket, Role::Replay).await.expect("it joins");
    let has_pruned = async {
        loop {
            let state = joined.info().await.expect("a state").state;
            let synced = state.and_then(|state| state.synced);
            if synced.is_some_and(|synced| synced.entries < 4 * KEPT) {
                break;
            }
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(PATIENCE, has_pruned).await.expect("it prunes");
    joined
}

async fn until(timeline: &mut Timeline, holds: impl Fn(&TimelineUpdate) -> bool) -> TimelineUpdate {
    let found = async {
        loop {
            let update = timeline
                .next()
                .await
                .expect("it is open")
                .expect("it reads");
            if holds(&update) {
                return update;
            }
        }
    };
    timeout(PATIENCE, found).await.expect("the update comes")
}

#[track_caller]
fn assert_shows(update: &TimelineUpdate, numbers: RangeInclusive<u32>) {
    let shown: Vec<_> = update.messages.iter().filter_map(|m| m.text()).collect();
    assert_eq!(shown, numbers.map(|n| n.to_string()).collect::<Vec<_>>());
    assert_eq!(update.status.unproven, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_timeline_pages_in_both_directions_and_shows_only_messages() {
    let (owner, _folder) = node().await;
    let topic = owner.create_topic("chat").await.unwrap();
    let hashes = write(&topic, 1..=50).await;
    let stranger = osier_core::testing::secret(9).node_id();
    topic
        .grant(stranger, Rank::DEFAULT, Role::Peer)
        .await
        .unwrap();
    write(&topic, 51..=100).await;

    let timeline = topic
        .timeline(Window::around(hashes[44], 5, 10))
        .await
        .unwrap();
    let update = timeline.loaded().await.unwrap();
    assert_shows(&update, 40..=54);
    assert!(update.status.has_older && update.status.has_newer);
    assert_shows(&timeline.older(9).await.unwrap(), 31..=54);
    assert_shows(&timeline.newer(6).await.unwrap(), 31..=60);
    timeline.older(500).await.unwrap();
    let update = timeline.newer(500).await.unwrap();
    assert_shows(&update, 1..=100);
    assert!(!update.status.has_older && !update.status.has_newer);

    let refused = timeline.older(10_000).await.unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::InvalidInput);
    let nowhere = Window::around(EntryHash::MIN, 5, 5);
    let update = topic
        .timeline(nowhere)
        .await
        .unwrap()
        .loaded()
        .await
        .unwrap();
    assert_eq!(update.status.unproven, Some(Unproven::NoSuchMessage));
    owner.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_light_node_scrolls_back_beyond_what_it_keeps() {
    let (owner, _folder) = node().await;
    let (member, _folder) = node().await;
    let topic = owner.create_topic("chat").await.unwrap();
    let hashes = write(&topic, 1..=300).await;
    let light = join_lightly(&member, &topic).await;

    let mut timeline = light.timeline(Window::newest(50)).await.unwrap();
    assert_shows(&timeline.loaded().await.unwrap(), 251..=300);
    let update = timeline.older(100).await.unwrap();
    assert_shows(&update, 151..=300);
    assert!(update.status.has_older && !update.status.is_topic_complete);

    write(&topic, 301..=301).await;
    let update = until(&mut timeline, |update| !update.live.is_empty()).await;
    assert_eq!(update.live[0].text(), Some("301"));
    assert_shows(&timeline.loaded().await.unwrap(), 151..=301);
    let update = timeline.older(1_000).await.unwrap();
    assert_shows(&update, 1..=301);
    assert!(!update.status.has_older);

    let old = light.entry(hashes[6]).await.unwrap().unwrap();
    assert_eq!(old.items()[0].bytes().unwrap(), "7");
    assert_eq!(light.entry(EntryHash::MIN).await.unwrap(), None);
    assert!(light.info().await.unwrap().entries < 4 * KEPT);

    owner.shutdown().await;
    let has_failed =
        |update: &TimelineUpdate| matches!(update.status.unproven, Some(Unproven::Failed(_)));
    assert_eq!(until(&mut timeline, has_failed).await.messages.len(), 301);
    assert_eq!(
        light.entry(hashes[6]).await.unwrap_err().kind(),
        ErrorKind::Network
    );
    member.shutdown().await;
    while timeout(PATIENCE, timeline.next()).await.unwrap().is_some() {}
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retraction_reaches_a_message_that_only_the_timeline_has() {
    let (owner, _folder) = node().await;
    let (member, _folder) = node().await;
    let topic = owner.create_topic("chat").await.unwrap();
    let hashes = write(&topic, 1..=200).await;
    topic.retract(hashes[100]).await.unwrap();
    let light = join_lightly(&member, &topic).await;

    let mut timeline = light.timeline(Window::newest(100)).await.unwrap();
    let update = timeline.loaded().await.unwrap();
    assert_eq!(update.messages[0].removed, Some(Removal::Retracted));
    assert_eq!(update.messages[1].text(), Some("102"));

    topic.retract(hashes[101]).await.unwrap();
    let update = until(&mut timeline, |update| update.messages[1].removed.is_some()).await;
    assert_eq!(update.messages[1].removed, Some(Removal::Retracted));
    assert_eq!(update.messages[1].text(), None);
    assert_eq!(
        light.retract(hashes[5]).await.unwrap_err().kind(),
        ErrorKind::NotPermitted
    );
    owner.shutdown().await;
    member.shutdown().await;
}

/// `TML-8`: the newcomer has never seen the archive's grant.
#[tokio::test(flavor = "multi_thread")]
async fn a_granted_archive_proves_a_timeline_while_the_owner_is_off() {
    let (owner, _folder) = node().await;
    let (server, _folder) = node().await;
    let (member, _folder) = node().await;
    let topic = owner.create_topic("chat").await.unwrap();
    topic
        .grant(server.id(), Rank::DEFAULT, Role::Archive)
        .await
        .unwrap();
    write(&topic, 1..=200).await;
    let archived = server
        .join_as(&topic.ticket().unwrap(), Role::Archive)
        .await
        .unwrap();
    let mut timeline = archived.timeline(Window::newest(1)).await.unwrap();
    until(&mut timeline, |update| update.status.is_topic_complete).await;
    owner.shutdown().await;

    let light = member
        .join_as(&archived.ticket().unwrap(), Role::Replay)
        .await
        .unwrap();
    let mut timeline = light.timeline(Window::newest(100)).await.unwrap();
    let update = until(&mut timeline, |update| update.status.is_proven()).await;
    assert_shows(&update, 101..=200);
    assert_eq!(update.status.away[0].node, owner.id());
    server.shutdown().await;
    member.shutdown().await;
}

fn pending(update: &TimelineUpdate) -> Vec<&str> {
    let pending = update.messages.iter().filter(|message| message.is_pending);
    pending.filter_map(|message| message.text()).collect()
}

/// `CMP-219`.
#[tokio::test(flavor = "multi_thread")]
async fn a_message_is_pending_until_the_archive_has_it() {
    let (owner, _owners_folder) = node().await;
    let (member, folder) = node().await;
    let owners = owner.create_topic("chat").await.unwrap();
    write(&owners, 1..=100).await;
    assert_eq!(owners.pending_entries().await.unwrap(), 0);
    let topic = join_lightly(&member, &owners).await;
    let mut timeline = topic.timeline(Window::newest(10)).await.unwrap();
    let shows = |update: &TimelineUpdate, text| {
        let mut messages = update.messages.iter();
        messages.any(|message| message.text() == Some(text))
    };
    write(&topic, 101..=103).await;
    until(&mut timeline, |update| {
        shows(update, "103") && pending(update).is_empty()
    })
    .await;
    assert_eq!(owners.info().await.unwrap().entries, 103);

    owner.shutdown().await;
    write(&topic, 104..=105).await;
    let update = until(&mut timeline, |update| shows(update, "105")).await;
    assert_eq!(pending(&update), ["104", "105"]);
    assert_eq!(topic.pending_entries().await.unwrap(), 2);

    member.shutdown().await;
    let offline = Osier::builder().data_dir(folder.path()).offline();
    let member = offline.open().await.unwrap();
    let topic = member.topic(topic.id()).unwrap();
    assert_eq!(topic.pending_entries().await.unwrap(), 2);
    let timeline = topic.timeline(Window::newest(10)).await.unwrap();
    assert_eq!(pending(&timeline.loaded().await.unwrap()), ["104", "105"]);
}
