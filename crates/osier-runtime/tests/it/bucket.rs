//! What a node hands out for its bucket.

use bytes::Bytes;
use osier_core::{Kind, Role};

use crate::support::{open, start, store, ticket, topic, within};

/// `STO-212`: one of those commits may store the id that the checkpoint names.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_waits_for_the_commits_before_it() {
    const ENTRIES: u64 = 250;
    let node = start(1, store(1)).await;
    open(&node, &ticket(), Role::Archive).await;
    for round in 1..=5 {
        let items = (0..ENTRIES).map(|n| vec![Bytes::from(format!("{round} {n}"))]);
        let write = node.publish(topic(), Kind::APPLICATION, items.collect());
        let both = async { tokio::join!(biased; write, node.bucket_snapshot(topic())) };
        let (written, snapshot) = within("a write and a snapshot", both).await;
        written.unwrap();
        assert_eq!(snapshot.unwrap().point.last.get(), round * ENTRIES);
    }
}
