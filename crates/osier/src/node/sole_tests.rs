//! A node whose only file is its store, as in a browser (`STO-226`).

use std::{io, time::Duration};

use osier_session::View;
use osier_store::SoleFile;
use redb::{BackendError, StorageBackend};

use super::*;
use crate::{ErrorKind, JoinOptions, Rank, Role};

/// A file in memory, under a quota.
#[derive(Debug, Clone, Default)]
struct File {
    bytes: Arc<Mutex<Vec<u8>>>,
    quota: Arc<Mutex<Option<u64>>>,
}

impl File {
    /// What a closed tab leaves behind.
    fn copy(&self) -> Self {
        let copy = Self::default();
        copy.bytes.lock().clone_from(&self.bytes.lock());
        copy
    }

    fn contains(&self, text: &str) -> bool {
        let bytes = self.bytes.lock();
        bytes.windows(text.len()).any(|at| at == text.as_bytes())
    }

    fn admit(&self, length: u64) -> io::Result<()> {
        if self.quota.lock().is_some_and(|quota| length > quota) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        Ok(())
    }
}

fn index(offset: u64) -> usize {
    usize::try_from(offset).unwrap()
}

impl StorageBackend for File {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.bytes.lock().len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        out.copy_from_slice(&self.bytes.lock()[index(offset)..][..out.len()]);
        Ok(())
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        self.admit(length)?;
        self.bytes.lock().resize(index(length), 0);
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        self.bytes.lock()[index(offset)..][..data.len()].copy_from_slice(data);
        Ok(())
    }
}

impl SoleFile for File {
    fn reserve(&self, bytes: u64) -> io::Result<()> {
        self.admit(self.len()? + bytes)
    }
}

async fn open(file: &File) -> Osier {
    let opening = Osier::builder().open_sole(file.clone(), "the file");
    opening.await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_key_and_the_entries_survive_together() {
    let file = File::default();
    let node = open(&file).await;
    let topic = node.create_topic("notes").await.unwrap();
    let hash = topic.publish("kept").await.unwrap();

    let reloaded = open(&file.copy()).await;
    assert_eq!(reloaded.id(), node.id());
    let again = reloaded.topic(topic.id()).unwrap();
    assert!(again.entry(hash).await.unwrap().is_some());

    let evicted = open(&File::default()).await;
    assert_ne!(evicted.id(), node.id());
    for node in [node, reloaded, evicted] {
        node.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unfinished_creation_starts_again_and_other_bytes_are_refused() {
    let file = File::default();
    file.set_len(1 << 20).unwrap();
    open(&file).await.shutdown().await;

    let foreign = File::default();
    foreign.bytes.lock().resize(1 << 20, 7);
    let refused = Osier::builder().open_sole(foreign.clone(), "the file");
    assert_eq!(refused.await.unwrap_err().kind(), ErrorKind::Damaged);
    assert!(foreign.bytes.lock().iter().all(|byte| *byte == 7));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_quota_refuses_writes_until_there_is_room() {
    let file = File::default();
    let node = open(&file).await;
    let topic = node.create_topic("notes").await.unwrap();
    let before = topic.publish("before").await.unwrap();

    *file.quota.lock() = Some(file.len().unwrap());
    let refused = topic.publish("refused").await.unwrap_err();
    assert_eq!(refused.kind(), ErrorKind::DiskFull);
    assert!(topic.entry(before).await.unwrap().is_some());

    *file.quota.lock() = None;
    topic.publish("after").await.unwrap();
    assert_eq!(topic.info().await.unwrap().own_seq, 2);
    assert_eq!(node.check().await.unwrap().faults, Vec::<String>::new());
    node.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_has_left_does_not_start_its_chain_again() {
    let owner = open(&File::default()).await;
    let ticket = owner.create_topic("lobby").await.unwrap().ticket().unwrap();
    owner.shutdown().await;
    let file = File::default();
    let node = open(&file).await;
    let topic = node.join(&ticket).await.unwrap();
    topic.publish("first").await.unwrap();
    node.leave(topic.id()).await.unwrap();
    node.shutdown().await;

    let node = open(&file).await;
    let topic = node.join(&ticket).await.unwrap();
    assert!(topic.completion().await.unwrap().is_recovering);
    node.shutdown().await;
}

/// CMP-219.
#[tokio::test(flavor = "multi_thread")]
async fn an_owners_entries_are_pending_until_another_archive_has_them() {
    let owner = open(&File::default()).await;
    let topic = owner.create_topic("notes").await.unwrap();
    topic.publish("only here").await.unwrap();
    assert!(topic.pending_entries().await.unwrap() > 0);

    let directory = tempfile::tempdir().unwrap();
    let archive = Osier::builder().data_dir(directory.path());
    let archive = archive.listen(([127, 0, 0, 1], 0).into());
    let archive = archive.open().await.unwrap();
    topic
        .grant(archive.id(), Rank::new(10), Role::Archive)
        .await
        .unwrap();
    let ticket = topic.ticket().unwrap();
    archive.join_as(&ticket, Role::Archive).await.unwrap();
    let archived = async {
        while topic.pending_entries().await.unwrap() > 0 {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    let archived = tokio::time::timeout(Duration::from_mins(2), archived).await;
    archived.expect("the entries are still pending");
    archive.shutdown().await;
    owner.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn retracted_text_leaves_the_file() {
    let file = File::default();
    let node = open(&file).await;
    let topic = node.create_topic("notes").await.unwrap();
    let text = "words that their author regrets";
    let hash = topic.publish(text).await.unwrap();
    assert!(file.contains(text));
    topic.retract(hash).await.unwrap();
    // A tab is closed without a shutdown, so the text must go while the node runs.
    let erased = async {
        while file.contains(text) {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    let erased = tokio::time::timeout(Duration::from_mins(2), erased).await;
    erased.expect("the text is still in the file");
    node.shutdown().await;
}

/// `LGT-15`. The default budget alone would take the file beyond the quota.
#[tokio::test(flavor = "multi_thread")]
async fn a_cache_makes_room_for_own_writes_under_a_small_quota() {
    const MIB: usize = 1 << 20;
    let directory = tempfile::tempdir().unwrap();
    let archive = Osier::builder().data_dir(directory.path());
    let archive = archive.listen(([127, 0, 0, 1], 0).into());
    let archive = archive.open().await.unwrap();
    let file = File::default();
    *file.quota.lock() = Some(60 * MIB as u64);
    let node = open(&file).await;
    let mut topics = Vec::new();
    for name in ["files", "chat"] {
        let original = archive.create_topic(name).await.unwrap();
        let cache = node
            .join_with(&original.ticket().unwrap(), JoinOptions::new().light())
            .await
            .unwrap();
        topics.push((original, cache));
    }
    let [(files, followed), (chat, written)] = &topics[..] else {
        unreachable!()
    };
    let start = followed.before_last(1).await.unwrap();
    let _reader = followed.watch(start).await.unwrap();

    let store = node.store().unwrap();
    for _ in 0..100 {
        let end = followed.info().await.unwrap().end;
        files.publish(vec![b'x'; MIB / 3]).await.unwrap();
        written.publish("mine").await.unwrap();
        tokio::time::sleep(Duration::from_millis(50)).await;
        let arrived = async {
            while store.cache_limit().is_none() && followed.info().await.unwrap().end == end {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        let arrived = tokio::time::timeout(Duration::from_mins(2), arrived).await;
        arrived.expect("the cache follows its archive");
    }
    assert!(store.cache_limit().is_some());
    let last = files.publish("after them all").await.unwrap();
    let has_last = || store.snapshot(followed.id()).unwrap().holds(&last).unwrap();
    let settled = async {
        while chat.info().await.unwrap().entries < 100
            || !has_last()
            || followed.info().await.unwrap().entries > 10
            || followed.completion().await.unwrap().refusal.is_some()
        {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    let settled = tokio::time::timeout(Duration::from_mins(2), settled).await;
    settled.expect("the cache shrinks, and follows its archive");
    assert_eq!(node.check().await.unwrap().faults, Vec::<String>::new());
    node.shutdown().await;
    archive.shutdown().await;
}
