//! Beyond the limit of topics, only the excess fails.

use osier::{Osier, TOPICS_MAX, Ticket};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "takes long"]
async fn a_topic_beyond_the_limit_is_refused_by_name() {
    let dir = tempfile::tempdir().unwrap();
    let node = Osier::builder()
        .data_dir(dir.path())
        .isolated()
        .open()
        .await
        .unwrap();
    let ticket = |name: &str| Ticket::public(name).unwrap();
    for n in 0..TOPICS_MAX {
        node.join(&ticket(&n.to_string())).await.unwrap();
    }
    let refused = node.join(&ticket("one more")).await.unwrap_err();
    assert!(refused.to_string().contains("\"one more\""), "{refused}");
    let known = node.join(&ticket("0")).await.unwrap();
    node.leave(known.id()).await.unwrap();
    node.join(&ticket("one more")).await.unwrap();
    node.shutdown().await;
}
