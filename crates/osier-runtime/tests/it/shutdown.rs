//! `IR-10`: acknowledged writes survive a shutdown, and the node can restart immediately.

use std::{
    future::{Future, poll_fn},
    pin::pin,
    task::Poll,
};

use bytes::Bytes;
use osier_core::{Kind, Role};
use osier_runtime::{Node, NodeConfig};
use osier_session::StoreId;
use osier_store::Store;

use crate::support::{
    entries, log, open, publish, secret, start, store, ticket, ticket_through, topic, wait_held,
    within,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_same_store_and_port_open_at_once_after_a_shutdown() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("store");
    let open_store = || Store::open(&path, StoreId::from_bytes([1; 16])).unwrap();
    let node = Node::start(NodeConfig::new(secret(1)), open_store())
        .await
        .unwrap();
    let listen = node.addresses()[0].parse().unwrap();
    open(&node, &ticket(), Role::Archive).await;
    let mut written = publish(&node, 500, "before").await;

    // A connected reader gives the shutdown a peer to notify.
    let reader = start(2, store(2)).await;
    open(&reader, &ticket_through(&[&node]), Role::Peer).await;
    let mut events = reader.events(topic()).await.unwrap();
    wait_held(&reader, &mut events, written[499]).await;

    let config = NodeConfig::new(secret(1)).listen(listen);
    let mut node = node;
    for round in 0..3 {
        written.extend(publish(&node, 50, "more").await);
        within("a shutdown", node.shutdown()).await;
        let reopened = open_store();
        assert_eq!(log(&reopened), written, "round {round}");
        drop(reopened);
        node = Node::start(config.clone(), open_store()).await.unwrap();
        assert_eq!(node.topics().await.unwrap(), [topic()]);
    }
    within("a second shutdown", node.shutdown()).await;
    assert_eq!(within("the end", node.ended()).await, None);
    within("a third does nothing", node.shutdown()).await;
    assert_eq!(entries(&open_store()), written.len() as u64);
}

/// Reopening or removing a topic relies on its pending writes being durable and acknowledged.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_topic_is_closed_once_its_writes_are_on_disk() {
    let node = start(1, store(1)).await;
    open(&node, &ticket(), Role::Archive).await;
    let items = (0..2_000).map(|n| vec![Bytes::from(format!("{n}"))]);
    let mut write = pin!(node.publish(topic(), Kind::APPLICATION, items.collect()));
    let begun = poll_fn(|cx| Poll::Ready(write.as_mut().poll(cx)));
    assert!(begun.await.is_pending());
    within("a close", node.close(topic())).await.unwrap();
    assert_eq!(entries(&node.store().unwrap()), 2_000);
    assert_eq!(within("an answer", write).await.unwrap().len(), 2_000);
    node.shutdown().await;
}
