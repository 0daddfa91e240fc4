//! Partial updates of topic settings.

use osier_core::{Role, Writing};
use osier_policy::Rule;
use osier_store::{Retention, TopicRecord};

use super::*;

async fn offline(dir: &tempfile::TempDir, replay_entries: u64) -> Osier {
    let builder = Osier::builder().data_dir(dir.path()).offline();
    builder.replay_entries(replay_entries).open().await.unwrap()
}

fn record(osier: &Osier, topic: &Topic) -> TopicRecord {
    osier.store().unwrap().topic(topic.id()).unwrap().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_node_keeps_its_retention_after_a_rule_change_or_a_second_join() {
    let dir = tempfile::tempdir().unwrap();
    let osier = offline(&dir, 7).await;
    let ticket = osier.new_ticket(Writing::Open, "ring").unwrap();
    osier.join_as(&ticket, Role::Replay).await.unwrap();
    osier.shutdown().await;

    let osier = offline(&dir, 100).await;
    let topic = osier.topic(ticket.topic()).unwrap();
    let kept = Retention::Newest { entries: 7 };
    topic.set_rule(Rule::FirstTrusted).await.unwrap();
    assert_eq!(record(&osier, &topic).retention, kept);
    let joined = osier.join(&ticket).await.unwrap();
    assert_eq!(record(&osier, &joined).retention, kept);
    assert_eq!(record(&osier, &joined).role, Role::Replay);
    let rule = joined.info().await.unwrap().rule;
    assert_eq!(rule, Rule::FirstTrusted);

    osier.join_as(&ticket, Role::Replay).await.unwrap();
    let asked_for = Retention::Newest { entries: 100 };
    assert_eq!(record(&osier, &topic).retention, asked_for);
    osier.shutdown().await;
}

/// Shutdown does not wait for a running check.
#[tokio::test(flavor = "multi_thread")]
async fn a_running_check_does_not_delay_shutdown() {
    let dir = tempfile::tempdir().unwrap();
    let osier = offline(&dir, 7).await;
    let (begun, has_begun) = std::sync::mpsc::sync_channel(1);
    let (end, may_end) = std::sync::mpsc::sync_channel::<()>(1);
    let may_end = Mutex::new(may_end);
    osier.check_also(move || {
        begun.send(()).unwrap();
        let _ = may_end.lock().recv();
        Ok(Vec::new())
    });
    let checked = osier.clone();
    let check = tokio::spawn(async move { checked.check().await });
    tokio::task::block_in_place(|| has_begun.recv()).unwrap();
    osier.shutdown().await;
    end.send(()).unwrap();
    check.await.unwrap().unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watch_does_not_keep_the_store_open() {
    let dir = tempfile::tempdir().unwrap();
    let open = || {
        Osier::builder()
            .data_dir(dir.path())
            .listen(([127, 0, 0, 1], 0).into())
            .open()
    };
    let node = open().await.unwrap();
    let topic = node.create_topic("lobby").await.unwrap();
    let watch = topic.watch(crate::Position::START).await.unwrap();
    node.shutdown().await;
    open().await.unwrap().shutdown().await;
    drop(watch);
}
