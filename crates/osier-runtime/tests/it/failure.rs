//! A failed node stops and reports the cause.

use std::assert_matches;

use bytes::Bytes;
use osier_core::{Kind, Role};
use osier_runtime::NodeError;
use osier_session::StoreId;
use osier_store::{
    StoreOptions,
    testing::{DiskFault, SimDisk},
};

use crate::support::{open, publish, start, ticket, topic, within};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_disk_failure_stops_the_node_and_reports_the_cause() {
    let disk = SimDisk::new();
    let store = disk.open(StoreOptions::new(), StoreId::from_bytes([1; 16]));
    let node = start(1, store.unwrap()).await;
    open(&node, &ticket(), Role::Archive).await;
    publish(&node, 10, "before").await;

    disk.fail_after(0, DiskFault::Full);
    let items = vec![vec![Bytes::from_static(b"too much")]];
    let refused = node.publish(topic(), Kind::APPLICATION, items);
    let refused = within("an answer", refused).await.unwrap_err();
    assert!(
        refused.to_string().contains("the disk is full"),
        "{refused}"
    );

    let why = within("the node's end", node.ended()).await;
    assert_matches!(why, Some(NodeError::StoreUnusable { .. }));
    let late = node.topics().await.unwrap_err();
    assert_eq!(Some(late), why);
}
