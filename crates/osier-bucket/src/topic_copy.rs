//! Reads one writer's copy of a topic. Every byte is checked against the writer's signature.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    sync::Arc,
};

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream, stream::BoxStream};
use osier_core::{Domain, NodeId, NodeSecret, Ticket, TopicId, WireEntry, keyed_hash};
use osier_session::Lsn;
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use crate::{
    bucket::Bucket,
    error::{BucketError, Result},
    limit::{
        BLOCK_ENTRIES_MAX, DAMAGED_MAX, MANIFEST_BYTES_MAX, PROGRESS_EVERY, REQUESTS_MAX, Sizes,
    },
    manifest::{self, HEAD, Head, Manifest, list_path},
    seal::{Corrupt, Hash, Keys, Purpose},
    segment::{Block, Extent, Segment},
};

/// The directory of one topic and writer (`BKT-1`). Cheap to clone.
#[derive(Debug, Clone)]
pub struct TopicCopy {
    pub(crate) bucket: Bucket,
    pub(crate) keys: Arc<Keys>,
    pub(crate) topic: TopicId,
    writer: NodeId,
    pub(crate) sizes: Sizes,
    /// The lists of the last manifest, so that reading the next one usually takes one request.
    lists: Arc<Mutex<BTreeMap<Hash, Bytes>>>,
    /// The objects that reads have found missing or corrupt. The writer's next upload repairs them.
    pub(crate) damaged: Arc<Mutex<BTreeSet<String>>>,
    /// Unlisted segments whose indexes were read, so that an interrupted search resumes.
    pub(crate) found: Arc<Mutex<BTreeMap<Hash, Segment>>>,
    /// The revision of the runs that this process has uploaded.
    pub(crate) runs_revision: Arc<Mutex<Option<u64>>>,
}

impl TopicCopy {
    /// The copy that every holder of the ticket can read. The topic must not be closed.
    pub fn new(bucket: &Bucket, ticket: &Ticket, writer: NodeId) -> Self {
        assert!(
            ticket.closed_space().is_none(),
            "a removed member keeps the ticket"
        );
        let topic = ticket.topic();
        let secret = ticket.secret();
        let root =
            Domain::BucketKey.hash(&[secret.as_bytes(), topic.as_bytes(), writer.as_bytes()]);
        Self::with_root(bucket, topic, writer, &root)
    }

    /// The copy of any topic, as the node with the key `secret` can use it. The keys of a closed topic
    /// come from its writer's key, so this fails for another writer (`BKT-209`).
    pub fn for_node(
        bucket: &Bucket,
        ticket: &Ticket,
        writer: NodeId,
        secret: &NodeSecret,
    ) -> Result<Self> {
        if ticket.closed_space().is_none() {
            return Ok(Self::new(bucket, ticket, writer));
        }
        if writer != secret.node_id() {
            return Err(BucketError::only_for_writer());
        }
        let topic = ticket.topic();
        let recovery = secret.derive(Domain::BucketRecovery);
        let root = keyed_hash(&recovery, &[b"closed", topic.as_bytes()]);
        Ok(Self::with_root(bucket, topic, writer, &root))
    }

    fn with_root(bucket: &Bucket, topic: TopicId, writer: NodeId, root: &[u8; 32]) -> Self {
        let keys = Keys::derive(root);
        Self {
            bucket: bucket.child(&keys.name(b"")),
            keys: Arc::new(keys),
            topic,
            writer,
            sizes: Sizes::USUAL,
            lists: Arc::default(),
            damaged: Arc::default(),
            found: Arc::default(),
            runs_revision: Arc::default(),
        }
    }

    /// Deletes every object of a topic that has entries. The head goes first, so that nothing lists a missing one.
    #[cfg(feature = "service")]
    pub(crate) async fn delete(&self) -> Result<()> {
        for directory in [
            self.bucket.clone(),
            self.bucket.child("list"),
            self.bucket.child("seg"),
        ] {
            for object in directory.list().await? {
                directory.delete(&object.name).await?;
            }
        }
        Ok(())
    }

    /// Fetches the current manifest. The caller must judge its age.
    pub async fn manifest(&self) -> Result<Manifest> {
        let fetched = async { self.resolve(&self.bucket.get(HEAD, None).await?.0).await };
        fetched.await.inspect_err(|error| self.note(HEAD, error))
    }

    /// The entries of `segments`, in order, a block at a time. Downloads run ahead in parallel.
    /// An empty batch shows that a slow one is making progress.
    ///
    /// A missing or corrupt part hides no other: the first such error comes last.
    pub fn entries(&self, segments: Vec<Segment>) -> BoxStream<'static, Result<Vec<WireEntry>>> {
        let copy = self.clone();
        let blocks = stream::iter(segments)
            // Spawned, so that downloads continue while the caller stores entries.
            .map(move |segment| {
                AbortOnDropHandle::new(tokio::spawn(copy.clone().download(segment)))
            })
            .buffered(REQUESTS_MAX)
            .map(|joined| joined.map_err(BucketError::from).flatten())
            .try_flatten()
            .fuse()
            .boxed();
        let start = (blocks, self.bucket.clone(), None);
        stream::unfold(start, |(mut blocks, bucket, mut damage)| async move {
            let before = bucket.received_bytes();
            let batch = loop {
                match timeout(PROGRESS_EVERY, blocks.next()).await {
                    Ok(Some(Err(error))) if error.is_damage() => {
                        damage.get_or_insert(error);
                        break Ok(Vec::new());
                    }
                    Ok(Some(batch)) => break batch,
                    Ok(None) => break Err(damage.take()?),
                    Err(_) if bucket.received_bytes() > before => break Ok(Vec::new()),
                    Err(_) => {}
                }
            };
            Some((batch, (blocks, bucket, damage)))
        })
        .boxed()
    }

    /// Fetches a segment's index with one range request.
    pub async fn index(&self, segment: &Segment) -> Result<Vec<Block>> {
        self.open_index(segment, &self.fetch(segment, &segment.index).await?)
    }

    /// Fetches a block or index with one range request. It is verified, and still encrypted.
    pub async fn fetch(&self, segment: &Segment, extent: &Extent) -> Result<Bytes> {
        let sealed = self.get(segment, Some(extent.range())).await?;
        extent
            .hash
            .verify(&sealed)
            .map_err(|why| self.corrupt(segment, why))?;
        Ok(sealed)
    }

    pub fn open_index(&self, segment: &Segment, sealed: &[u8]) -> Result<Vec<Block>> {
        self.open(&segment.path(), Purpose::Index, segment.index.hash, sealed)
    }

    pub fn open_block(
        &self,
        segment: &Segment,
        block: &Block,
        sealed: &[u8],
    ) -> Result<Vec<(Lsn, WireEntry)>> {
        let rows: Vec<_> = self.open(&segment.path(), Purpose::Block, block.extent.hash, sealed)?;
        if rows.len() != block.prefixes.len() || !(1..=BLOCK_ENTRIES_MAX).contains(&rows.len()) {
            return Err(self.corrupt(segment, "a block has the wrong number of entries"));
        }
        Ok(rows)
    }

    /// Verifies a head and fetches its lists.
    pub(crate) async fn resolve(&self, sealed: &[u8]) -> Result<Manifest> {
        let corrupt = |why| self.bucket.corrupt(HEAD, why);
        let (head, marker) = Head::open(&self.keys, self.writer, sealed).map_err(corrupt)?;
        if marker.topic != self.topic {
            return Err(corrupt("it describes another topic"));
        }
        let mut segments = Vec::new();
        let mut bytes = 0;
        let named: BTreeSet<&Hash> = head.lists.iter().collect();
        self.lists.lock().retain(|name, _| named.contains(name));
        let mut fetches = stream::iter(head.lists.clone())
            .map(|name| self.fetch_list(name))
            .buffered(REQUESTS_MAX);
        while let Some((name, sealed)) = fetches.try_next().await? {
            let list: Vec<Segment> = self.open(&list_path(name), Purpose::List, name, &sealed)?;
            let tips: usize = list
                .iter()
                .map(|segment| size_of_val(&segment.tips[..]))
                .sum();
            bytes += sealed.len() + size_of_val(&list[..]) + tips;
            if bytes > MANIFEST_BYTES_MAX {
                return Err(corrupt("it lists too many segments"));
            }
            segments.extend(list);
            // At once, so that a slow manifest need not load in one attempt.
            self.lists.lock().insert(name, sealed);
        }
        segments.extend_from_slice(&head.newest);
        if manifest::sum(&segments) != marker.summary.set {
            return Err(corrupt("its segments do not add up to its marker"));
        }
        Ok(Manifest {
            marker,
            segments,
            head,
        })
    }

    pub(crate) fn forget_lists(&self) {
        self.lists.lock().clear();
    }

    pub(crate) fn corrupt(&self, segment: &Segment, why: Corrupt) -> BucketError {
        self.corrupt_at(&segment.path(), why)
    }

    fn corrupt_at(&self, path: &str, why: Corrupt) -> BucketError {
        let error = self.bucket.corrupt(path, why);
        self.note(path, &error);
        error
    }

    pub(crate) fn note(&self, path: &str, error: &BucketError) {
        let mut damaged = self.damaged.lock();
        if error.is_damage() && damaged.len() < DAMAGED_MAX {
            damaged.insert(path.to_owned());
        }
    }

    async fn get(&self, segment: &Segment, range: Option<Range<u64>>) -> Result<Bytes> {
        if segment.is_placeholder() {
            let entries = segment.span.set.count();
            let what = format!("a run of {entries} entries that the writer has lost");
            return Err(BucketError::Missing(what));
        }
        let path = segment.path();
        let is_part = range.is_some();
        let error = match self.bucket.get(&path, range).await {
            Ok((bytes, _)) => return Ok(bytes),
            Err(error) => error,
        };
        // Services have no common way of saying that a range lies beyond an object's end.
        if is_part && error.is_out_of_range() {
            return Err(self.corrupt(segment, "it is cut off"));
        }
        self.note(&path, &error);
        Err(error)
    }

    async fn fetch_list(&self, name: Hash) -> Result<(Hash, Bytes)> {
        let cached = self.lists.lock().get(&name).cloned();
        match cached {
            Some(sealed) => Ok((name, sealed)),
            None => Ok((name, self.bucket.get(&list_path(name), None).await?.0)),
        }
    }

    /// Blocks are opened on demand, so memory does not depend on how well they compress.
    async fn download(
        self,
        segment: Segment,
    ) -> Result<BoxStream<'static, Result<Vec<WireEntry>>>> {
        let object = self.get(&segment, None).await?;
        let index = segment.index.within(&object);
        let index = self.open_index(&segment, index.map_err(|why| self.corrupt(&segment, why))?)?;
        let open = move |block: Block| {
            let sealed = block
                .extent
                .within(&object)
                .map_err(|why| self.corrupt(&segment, why))?;
            let rows = self.open_block(&segment, &block, sealed)?;
            Ok(rows.into_iter().map(|(_, entry)| entry).collect())
        };
        Ok(stream::iter(index).map(open).boxed())
    }

    fn open<T: DeserializeOwned>(
        &self,
        path: &str,
        purpose: Purpose,
        hash: Hash,
        sealed: &[u8],
    ) -> Result<T> {
        hash.verify(sealed)
            .and_then(|()| self.keys.open(purpose, sealed))
            .map_err(|why| self.corrupt_at(path, why))
    }
}
