//! Concurrent list changes, briefly closed topics, and states that only a crash or an upgrade leaves.

use std::{assert_matches, time::Duration};

use futures_util::future::join_all;
use osier_core::{Role, testing::secret};
use osier_policy::Rank;
use tokio::time::{sleep, timeout};

use super::*;

async fn node(dir: &tempfile::TempDir) -> Osier {
    Osier::builder().data_dir(dir.path()).open().await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn topics_that_are_added_at_once_are_all_listed() {
    let dir = tempfile::tempdir().unwrap();
    let osier = node(&dir).await;
    let space = osier.create_space("team").await.unwrap();
    let mut topics = Vec::new();
    for name in ["a", "b", "c", "d"] {
        topics.push(osier.create_topic(name).await.unwrap());
    }
    let added = join_all(topics.iter().map(|topic| space.add(topic))).await;
    let mut versions: Vec<u64> = added.into_iter().map(|version| version.unwrap()).collect();
    versions.sort_unstable();
    assert_eq!(versions, [2, 3, 4, 5]);
    let manifest = space.manifest().unwrap().unwrap();
    assert_eq!(manifest.topics().len(), 4);
    osier.shutdown().await;
}

/// POL-6
#[tokio::test(flavor = "multi_thread")]
async fn a_listed_topic_that_is_closed_is_followed_once_it_is_open() {
    let dir = tempfile::tempdir().unwrap();
    let osier = node(&dir).await;
    let space = osier.create_space("team").await.unwrap();
    let topic = osier.create_topic("a").await.unwrap();
    space.add(&topic).await.unwrap();
    let running = osier.inner.running().unwrap();
    running.close(topic.id()).await.unwrap();

    let mut watch = space.watch().await.unwrap();
    osier.join_as(&topic.ticket, Role::Archive).await.unwrap();
    let synced = async {
        loop {
            match watch.next().await.unwrap() {
                SpaceEvent::Synced { topics, .. } => break topics,
                SpaceEvent::Broken(error) => panic!("{error}"),
                SpaceEvent::State(_) | SpaceEvent::Withdrawn(_) => {}
            }
        }
    };
    let synced = timeout(Duration::from_secs(30), synced).await;
    assert_eq!(synced.unwrap(), 1);
    osier.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_listed_topic_is_left_once_its_space_was() {
    let dir = tempfile::tempdir().unwrap();
    let osier = node(&dir).await;
    let space = osier.create_space("team").await.unwrap();
    let topic = osier.create_topic("a").await.unwrap();
    space.add(&topic).await.unwrap();
    let mut watch = space.watch().await.unwrap();
    let refused = osier.leave(topic.id()).await.unwrap_err();
    assert_matches!(refused, Error::Listed { .. });

    osier.leave(space.id()).await.unwrap();
    osier.leave(topic.id()).await.unwrap();
    let ended = async { while watch.next().await.is_some() {} };
    timeout(Duration::from_secs(30), ended).await.unwrap();
    osier.shutdown().await;
}

/// `ENT-230`
#[tokio::test(flavor = "multi_thread")]
async fn a_space_of_an_earlier_release_shares_its_grants_only_when_asked() {
    let dir = tempfile::tempdir().unwrap();
    let osier = node(&dir).await;
    let options = JoinPlan {
        space_role: Some(Role::Peer),
        ..JoinPlan::CREATE
    };
    let ticket = osier.new_ticket(Writing::Open, "team").unwrap();
    let space = Space::new(&osier, osier.join_planned(&ticket, options).await.unwrap());
    let member = secret(5).node_id();
    let before = space.create_topic(Writing::Granted, "a").await.unwrap();
    space.grant_writer(member).await.unwrap();
    let after = space.create_topic(Writing::Granted, "b").await.unwrap();
    let closed = space.create_topic(Writing::Granted, "c").await.unwrap();
    closed.revoke(member).await.unwrap();
    let granted = || [&before, &after, &closed].map(|topic| topic.is_granted(member).unwrap());
    assert!(!space.shares_grants().unwrap());
    assert_eq!(granted(), [false, false, false]);

    space.share_grants().await.unwrap();
    assert!(space.shares_grants().unwrap());
    assert_eq!(granted(), [true, true, false]);
    osier.shutdown().await;
}

/// `ENT-231`
#[tokio::test(flavor = "multi_thread")]
async fn a_start_finishes_an_interrupted_copy_and_keeps_exceptions() {
    let dir = tempfile::tempdir().unwrap();
    let osier = node(&dir).await;
    let space = osier.create_space("team").await.unwrap();
    let topic = space.create_topic(Writing::Granted, "a").await.unwrap();
    let [kicked, pardoned] = [5, 6].map(|n| secret(n).node_id());
    space.grant_writer(kicked).await.unwrap();
    space.grant_writer(pardoned).await.unwrap();
    space.revoke(pardoned).await.unwrap();
    topic.grant_writer(pardoned).await.unwrap();
    // The node stops between the space's record and its copies.
    let revocation = Control::Revoke {
        node: kicked,
        last: None,
    };
    space.control.publish_control(&revocation).await.unwrap();
    assert!(topic.is_granted(kicked).unwrap());
    osier.shutdown().await;

    let osier = node(&dir).await;
    let topic = osier.topic(topic.id()).unwrap();
    let repaired = async {
        while topic.is_granted(kicked).unwrap() {
            sleep(Duration::from_millis(20)).await;
        }
    };
    timeout(Duration::from_secs(30), repaired).await.unwrap();
    assert!(topic.is_granted(pardoned).unwrap());
    osier.shutdown().await;
}

/// The topic is joined while the space knows only the owner, who then stays away.
#[tokio::test(flavor = "multi_thread")]
async fn a_failed_topic_is_told_of_the_spaces_archive() {
    let dirs = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let owner = node(&dirs[0]).await;
    let archive = node(&dirs[1]).await;
    let member = node(&dirs[2]).await;
    let space = owner.create_space("team").await.unwrap();
    let topic = space.create_topic(Writing::Open, "a").await.unwrap();
    space
        .grant(archive.id(), Rank::DEFAULT, Role::Archive)
        .await
        .unwrap();
    let ticket = space.ticket().unwrap();
    let served = archive.join_space_as(&ticket, Role::Archive).await.unwrap();
    until_complete(&served).await;
    let without_archive = topic.ticket.clone();
    owner.shutdown().await;

    member.join(&without_archive).await.unwrap();
    let joined = member.join_space(&served.ticket().unwrap()).await.unwrap();
    until_complete(&joined).await;
    member.shutdown().await;
    archive.shutdown().await;
}

async fn until_complete(space: &Space) {
    let mut watch = space.watch().await.unwrap();
    let complete = async {
        while !watch.completion().is_complete() {
            watch.next().await.unwrap();
        }
    };
    timeout(Duration::from_mins(1), complete).await.unwrap();
}
