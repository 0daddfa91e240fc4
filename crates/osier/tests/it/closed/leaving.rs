//! Leaving deletes nothing that exists nowhere else (`STO-231`).

use osier::{JoinOptions, Role};

use super::{Club, Person, shows};
use crate::light::until_synced;

#[tokio::test(flavor = "multi_thread")]
async fn pending_messages_outlast_leaving_and_are_delivered_after_a_return() {
    for options in [JoinOptions::new(), JoinOptions::new().light()] {
        let mut club = Club::found().await;
        let member = club.admit("member").await;
        let general = member.topic("general").await;
        general.publish("delivered").await.unwrap();
        shows(&general, &["delivered"]).await;
        club.owner.node.shutdown().await;
        club.server.shutdown().await;
        general.publish("pending").await.unwrap();
        member.space.leave().await.unwrap();

        let kept = member.node.leftovers().unwrap();
        assert_eq!(kept.iter().map(|leftover| leftover.entries).sum::<u64>(), 2);
        let link = kept
            .into_iter()
            .find_map(|leftover| leftover.recovery_link)
            .unwrap();
        club.server = club.node("server").await;
        let space = member.node.join_link_with(&link, options).await.unwrap();
        let member = Person { space, ..member };
        shows(&member.topic("general").await, &["delivered", "pending"]).await;
        member.space.forget_recovery_link().await.unwrap();
        assert!(member.node.leftovers().unwrap().is_empty());
        club.close(&[&member.node]).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn leaving_delivers_first() {
    let club = Club::found().await;
    let member = club.admit("member").await;
    member.space.forget_recovery_link().await.unwrap();
    let general = member.topic("general").await;
    // A node that is not synced keeps everything.
    for topic in [member.space.control(), &general] {
        until_synced(topic).await;
    }
    general.publish("goodbye").await.unwrap();
    member.space.leave().await.unwrap();
    let kept = member.node.leftovers().unwrap();
    assert!(kept.is_empty(), "{kept:?}");
    shows(&club.owner.topic("general").await, &["goodbye"]).await;
    club.close(&[&member.node]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_only_copy_of_a_history_stays_until_it_is_discarded() {
    let dir = tempfile::tempdir().unwrap();
    let node = osier::Osier::builder()
        .data_dir(dir.path())
        .open()
        .await
        .unwrap();
    let topic = node.create_topic("diary").await.unwrap();
    // More than one commit brings back.
    for page in 0..6 {
        topic.publish(vec![page; 1_000_000]).await.unwrap();
    }
    let before = topic.info().await.unwrap().state_hash;
    node.leave(topic.id()).await.unwrap();

    let kept = node.leftovers().unwrap().remove(0);
    assert_eq!(kept.entries, 6);
    let ticket = kept.ticket.unwrap();
    let topic = node.join_as(&ticket, Role::Archive).await.unwrap();
    assert_eq!(topic.info().await.unwrap().state_hash, before);
    assert!(node.leftovers().unwrap().is_empty());

    node.leave(topic.id()).await.unwrap();
    node.discard_leftover(topic.id()).await.unwrap();
    let topic = node.join_as(&ticket, Role::Archive).await.unwrap();
    assert_eq!(topic.info().await.unwrap().entries, 0);
    node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_join_that_a_crash_has_interrupted_gets_its_leftover_at_the_next_start() {
    let dir = tempfile::tempdir().unwrap();
    let open = || osier::Osier::builder().data_dir(dir.path()).open();
    let node = open().await.unwrap();
    let topic = node.create_topic("diary").await.unwrap();
    topic.publish("the last copy").await.unwrap();
    let (id, before) = (topic.id(), topic.info().await.unwrap().state_hash);
    let record = node.store().unwrap().topic(id).unwrap().unwrap();
    node.leave(id).await.unwrap();
    // The first step of a join.
    node.store().unwrap().set_topic(id, &record).unwrap();
    node.shutdown().await;

    let node = open().await.unwrap();
    let info = node.topic(id).unwrap().info().await.unwrap();
    assert_eq!(info.state_hash, before);
    assert!(node.leftovers().unwrap().is_empty());
    node.shutdown().await;
}
