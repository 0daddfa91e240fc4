//! A write with a key happens once (`STO-229`).

use std::assert_matches;

use futures_util::FutureExt;
use osier::{Bytes, Error, Osier};

#[tokio::test(flavor = "multi_thread")]
async fn a_key_writes_once_through_cancellation_and_a_restart_until_it_is_old() {
    let folder = tempfile::tempdir().unwrap();
    let open = async || {
        Osier::builder()
            .data_dir(folder.path().join("node"))
            .open()
            .await
            .unwrap()
    };
    let text = || vec![Bytes::from("one"), Bytes::from("two")];
    let node = open().await;
    let topic = node.create_topic("notes").await.unwrap();
    drop(topic.publish_once("a", text()).now_or_never());
    let (first, second) = tokio::join!(
        topic.publish_once("a", text()),
        topic.publish_once("a", text())
    );
    let hashes = first.unwrap();
    assert_eq!(second.unwrap(), hashes);
    node.shutdown().await;

    let node = open().await;
    let topic = node.topic(topic.id()).unwrap();
    assert_eq!(topic.publish_once("a", text()).await.unwrap(), hashes);
    let other = topic.publish_once("a", vec![Bytes::from("onetwo")]).await;
    assert_matches!(other, Err(Error::KeyReused));
    assert_eq!(topic.info().await.unwrap().entries, 2);

    topic
        .publish_once("b", vec![Bytes::new(); 16_383])
        .await
        .unwrap();
    assert_eq!(topic.publish_once("a", text()).await.unwrap(), hashes);
    topic.publish_once("c", vec![Bytes::new()]).await.unwrap();
    assert_ne!(topic.publish_once("a", text()).await.unwrap(), hashes);
    node.shutdown().await;
}
