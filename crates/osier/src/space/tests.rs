//! Concurrent list changes and briefly closed topics.

use std::time::Duration;

use futures_util::future::join_all;
use osier_core::Role;
use tokio::time::timeout;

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
    assert!(matches!(refused, Error::Listed { .. }), "{refused}");

    osier.leave(space.id()).await.unwrap();
    osier.leave(topic.id()).await.unwrap();
    let ended = async { while watch.next().await.is_some() {} };
    timeout(Duration::from_secs(30), ended).await.unwrap();
    osier.shutdown().await;
}
