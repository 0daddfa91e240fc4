//! A key that the application keeps.

use std::path::Path;

use osier::{ErrorKind, NodeKey, Osier};

async fn open(dir: &Path, key: Option<&NodeKey>) -> Result<Osier, osier::Error> {
    let mut builder = Osier::builder().data_dir(dir).isolated();
    if let Some(key) = key {
        builder = builder.key(key.clone());
    }
    builder.open().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_opens_only_with_its_key_and_does_not_store_it() {
    let dir = tempfile::tempdir().unwrap();
    let key = NodeKey::generate().unwrap();
    let node = open(dir.path(), Some(&key)).await.unwrap();
    let topic = node.create_topic("notes").await.unwrap().id();
    node.shutdown().await;
    assert!(!dir.path().join("key").exists());

    let other = NodeKey::generate().unwrap();
    for wrong in [None, Some(&other)] {
        let refused = open(dir.path(), wrong).await.unwrap_err();
        assert_eq!(refused.kind(), ErrorKind::Key, "{refused}");
    }

    let node = open(dir.path(), Some(&key)).await.unwrap();
    assert_eq!(node.id(), key.node_id());
    assert_eq!(node.topic(topic).unwrap().name(), "notes");
    node.shutdown().await;
}
