//! The commands that the API suggests solve the problem that it reports.

use osier::{Event, Rank, Role, SyncEvent, Topic, Writing};

use super::*;

async fn synced(topic: &Topic) {
    let mut watch = topic.watch_events().await.unwrap();
    while topic.info().await.unwrap().state.unwrap().synced.is_none() {
        let event = timeout(Duration::from_mins(1), watch.next()).await;
        assert!(event.is_ok(), "it stays at {:?}", topic.info().await);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn joining_through_a_replay_node_leads_to_the_archive() {
    let owner = Rig::start(|_| {}).await;
    let joiner = Rig::start(|_| {}).await;
    let topic = owner.osier.create_topic("photos").await.unwrap();
    topic.publish_many(vec!["x".into(); 50]).await.unwrap();
    let dir = tempfile::tempdir().unwrap();
    let replay = Osier::builder().data_dir(dir.path()).replay_entries(5);
    let replay = replay.open().await.unwrap();
    let topic = replay
        .join_as(&topic.ticket().unwrap(), Role::Replay)
        .await
        .unwrap();
    synced(&topic).await;
    owner.stop().await;

    let topic = joiner.osier.join(&topic.ticket().unwrap()).await.unwrap();
    let mut watch = topic.watch_events().await.unwrap();
    let failure = loop {
        let event = timeout(Duration::from_mins(1), watch.next())
            .await
            .unwrap()
            .unwrap();
        if let Event::Sync(SyncEvent::HistorySyncFailed { .. }) = event {
            let at = watch.cursor();
            let detail = watch.completion();
            break osier_api::Message::read(&topic, joiner.osier.id(), at, detail, &event).await;
        }
    };
    let id = topic.id().short();
    let step = "Start the owner with `osier run`, or make it reachable.";
    assert!(failure.text.ends_with(step), "{}", failure.text);
    let status = || joiner.json(&format!("/v1/topics/{id}"))["status"].take();
    assert!(status()["details"].as_str().unwrap().ends_with(step));

    topic
        .trust(replay.id(), Rank::DEFAULT, Role::Replay)
        .await
        .unwrap();
    synced(&topic).await;
    assert_eq!(status()["badge"]["kind"], "floor");
    assert_eq!(status()["complete"], false);
    joiner.stop().await;
    replay.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_writer_without_a_grant_is_told_to_ask_for_a_peer_grant() {
    let owner = Rig::start(|_| {}).await;
    let writer = Rig::start(|_| {}).await;
    let topic = owner
        .osier
        .create_topic_for(Writing::Granted, "news")
        .await
        .unwrap();
    writer.osier.join(&topic.ticket().unwrap()).await.unwrap();
    let (status, body) = writer.post("/v1/topics/news/entries", "text/plain", b"hello");
    assert_eq!(status, 400);
    let id = topic.id().short();
    let node = writer.osier.id();
    let error = body["hint"].as_str().unwrap();
    assert!(
        error.ends_with(&format!("`osier grant {id} {node} --role writer`")),
        "{error}"
    );
    assert!(error.len() < 240, "{error}");
    writer.stop().await;
    owner.stop().await;
}
