//! Finds single entries in a copy, for a store that has offloaded them (`TIE-2`).
//!
//! Entries are found by time and hash, so it does not matter how segments are merged or rewritten.

mod manifest;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
    time::Duration,
};

use bytes::Bytes;
use osier_core::{Entry, OrderKey, SignedEntry, Verified};
use parking_lot::Mutex;
use tokio::time::Instant;

pub(crate) use self::manifest::KnownManifest;
use crate::{
    error::{BucketError, Result},
    manifest::Manifest,
    offload::cache::{Cache, Decoded, Entries},
    seal::Hash,
    segment::{Block, Extent, Segment},
    topic_copy::TopicCopy,
};

/// How long a damaged part or a search for unlisted segments is not repeated. Reading a lost range
/// would otherwise cost a request per entry.
const RETRY_AFTER: Duration = Duration::from_secs(10);

/// The segments searched for an entry that is dated after the manifest, and so is probably in none.
const SEGMENTS_IF_LATER_MAX: usize = 2;

pub(crate) type Found = Option<Arc<Verified<Entry>>>;

/// Whose copy is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    /// This node's, so it may also use the segments that the head does not list.
    Own,
    Foreign,
}

/// A reader of one copy.
#[derive(Debug)]
pub struct Lookup {
    copy: TopicCopy,
    origin: Origin,
    cache: Arc<Cache>,
    pub(crate) manifest: KnownManifest,
    unlisted: tokio::sync::Mutex<Option<(Instant, Arc<[Segment]>)>>,
    /// By the hash of the part.
    damaged: Mutex<BTreeMap<Hash, (Instant, BucketError)>>,
}

/// Where a search gets the parts of segments.
enum Reach<'a> {
    Cache,
    CacheOrBucket,
    /// The entry itself must come from the bucket, in this pass.
    Bucket(&'a mut Pass),
}

/// What one pass of reading entries back has fetched. The shared cache would hide that a segment
/// has been damaged since it was filled.
pub(crate) struct Pass {
    cache: Cache,
    /// The segments whose indexes were fetched.
    segments: BTreeSet<Hash>,
}

impl Pass {
    pub(crate) fn new() -> Self {
        Self {
            cache: Cache::in_memory(),
            segments: BTreeSet::new(),
        }
    }
}

impl Lookup {
    pub fn new(copy: TopicCopy, origin: Origin, cache: Arc<Cache>) -> Self {
        Self {
            manifest: KnownManifest::new(copy.clone()),
            copy,
            origin,
            cache,
            unlisted: tokio::sync::Mutex::default(),
            damaged: Mutex::default(),
        }
    }

    /// Whether it was made from this copy, or a clone.
    pub fn reads(&self, copy: &TopicCopy) -> bool {
        Arc::ptr_eq(&self.copy.keys, &copy.keys)
    }

    /// Whether the bucket answers, and has nothing in which an entry could be found.
    pub(crate) async fn has_vanished(&self) -> bool {
        if !self.manifest.is_missing().await {
            return false;
        }
        match self.origin {
            Origin::Foreign => true,
            Origin::Own => self.unlisted().await.is_ok_and(|found| found.is_empty()),
        }
    }

    /// Sends no request, and is ready at its first poll.
    pub(crate) async fn cached(&self, key: &OrderKey) -> Found {
        let manifest = self.manifest.get()?;
        let segments = nearest_first(&manifest.segments, key);
        self.find(segments, key, Reach::Cache).await.ok()?
    }

    /// Returns `None` if the copy lacks the entry. The caller must have authenticated the hash,
    /// which the result is checked against.
    pub(crate) async fn entry(&self, key: &OrderKey) -> Result<Found> {
        if let Some(known) = self.manifest.get() {
            let found = self.find_in(&known.segments, key).await;
            // Any other failure may only mean that the manifest is old. Segments disappear a day
            // after they were replaced, and S3 then denies them to readers who may not list.
            if matches!(found, Ok(Some(_)) | Err(BucketError::Unreachable(_))) {
                return found;
            }
        }
        let found = match self.manifest.reload().await {
            Ok(manifest) => self.find_in(&manifest.segments, key).await,
            Err(error) => Err(error),
        };
        match found {
            Ok(None) => {}
            Err(error) if error.is_damage() => {}
            found => return found,
        }
        if self.origin == Origin::Foreign {
            return Ok(None);
        }
        undamaged(self.find_in(&self.unlisted().await?, key).await)
    }

    /// Reads an entry back from a segment that `manifest` lists (`TIE-1`).
    pub(crate) async fn read_back(
        &self,
        manifest: &Manifest,
        key: &OrderKey,
        pass: &mut Pass,
    ) -> Result<Found> {
        let mut segments = nearest_first(&manifest.segments, key);
        if key.time > manifest.marker.time {
            // If that misses the entry, it only stays on disk for longer.
            segments.truncate(SEGMENTS_IF_LATER_MAX);
        }
        undamaged(self.find(segments, key, Reach::Bucket(pass)).await)
    }

    async fn find_in(&self, segments: &[Segment], key: &OrderKey) -> Result<Found> {
        self.find(nearest_first(segments, key), key, Reach::CacheOrBucket)
            .await
    }

    /// A damaged segment does not hide the others, but is the error if none has the entry.
    async fn find(
        &self,
        segments: Vec<&Segment>,
        key: &OrderKey,
        mut reach: Reach<'_>,
    ) -> Result<Found> {
        let mut absent = Ok(None);
        for segment in segments {
            match self.search(segment, key, &mut reach).await {
                Ok(None) => {}
                Err(error) if error.is_damage() => absent = Err(error),
                found => return found,
            }
        }
        absent
    }

    async fn search(
        &self,
        segment: &Segment,
        key: &OrderKey,
        reach: &mut Reach<'_>,
    ) -> Result<Found> {
        let may_fetch = !matches!(reach, Reach::Cache);
        let Some(index) = self.index(segment, may_fetch).await? else {
            return Ok(None);
        };
        let prefix: [u8; 4] = std::array::from_fn(|at| key.hash.as_bytes()[at]);
        for block in index.iter() {
            if block.span.depth_of(key).is_none() || !block.prefixes.contains(&prefix) {
                continue;
            }
            let cache = match reach {
                Reach::Bucket(pass) => {
                    if !pass.segments.contains(&segment.name) {
                        self.fetch(segment, segment.index).await?;
                        pass.segments.insert(segment.name);
                    }
                    &pass.cache
                }
                Reach::Cache | Reach::CacheOrBucket => &self.cache,
            };
            let Some(entries) = self.block(cache, segment, block, may_fetch).await? else {
                continue;
            };
            for at in (0..entries.len()).filter(|at| block.prefixes[*at] == prefix) {
                let entry = parsed(&entries, at)
                    .ok_or_else(|| self.copy.corrupt(segment, "an entry is malformed"))?;
                if entry.hash() == key.hash {
                    return Ok(Some(entry));
                }
            }
        }
        Ok(None)
    }

    async fn index(&self, segment: &Segment, may_fetch: bool) -> Result<Option<Arc<[Block]>>> {
        let open = |sealed: &[u8]| Ok(self.copy.open_index(segment, sealed)?.into());
        let caches = (&self.cache.indexes, &*self.cache);
        self.read(caches, (segment, segment.index), may_fetch, open)
            .await
    }

    async fn block(
        &self,
        cache: &Cache,
        segment: &Segment,
        block: &Block,
        may_fetch: bool,
    ) -> Result<Option<Arc<Entries>>> {
        let open = |sealed: &[u8]| {
            let rows = self.copy.open_block(segment, block, sealed)?.into_iter();
            Ok(rows.map(|(_, wire)| (wire, OnceLock::new())).collect())
        };
        let caches = (&cache.blocks, cache);
        self.read(caches, (segment, block.extent), may_fetch, open)
            .await
    }

    /// Reads from memory, disk or the bucket, whichever has the extent first.
    async fn read<T: ?Sized + Send + Sync>(
        &self,
        (memory, disk): (&Decoded<T>, &Cache),
        (segment, extent): (&Segment, Extent),
        may_fetch: bool,
        open: impl FnOnce(&[u8]) -> Result<Arc<T>>,
    ) -> Result<Option<Arc<T>>> {
        if let Some(decoded) = memory.lock().get(&extent.hash.0) {
            return Ok(Some(Arc::clone(decoded)));
        }
        let decoded = if let Some(sealed) = disk.read(extent.hash) {
            open(&sealed)?
        } else if may_fetch {
            let sealed = self.fetch(segment, extent).await?;
            if let Err(error) = disk.write(extent.hash, &sealed) {
                tracing::warn!(cache = ?disk, %error, "cannot cache a part of the bucket");
            }
            open(&sealed)?
        } else {
            return Ok(None);
        };
        memory.lock().put(extent.hash.0, Arc::clone(&decoded));
        Ok(Some(decoded))
    }

    async fn fetch(&self, segment: &Segment, extent: Extent) -> Result<Bytes> {
        {
            let mut damaged = self.damaged.lock();
            damaged.retain(|_, (at, _)| at.elapsed() < RETRY_AFTER);
            if let Some((_, error)) = damaged.get(&extent.hash) {
                return Err(error.clone());
            }
        }
        let fetched = self.copy.fetch(segment, &extent).await;
        if let Err(error) = &fetched
            && error.is_damage()
        {
            let failure = (Instant::now(), error.clone());
            self.damaged.lock().insert(extent.hash, failure);
        }
        fetched
    }

    async fn unlisted(&self) -> Result<Arc<[Segment]>> {
        // Held throughout, so that concurrent readers share the search.
        let mut last = self.unlisted.lock().await;
        if let Some((at, segments)) = &*last
            && at.elapsed() < RETRY_AFTER
        {
            return Ok(Arc::clone(segments));
        }
        let known = self.manifest.get();
        let listed = known
            .as_ref()
            .map_or(&[][..], |manifest| &manifest.segments);
        let segments: Arc<[Segment]> = self.copy.unlisted(listed).await?.into();
        *last = Some((Instant::now(), Arc::clone(&segments)));
        Ok(segments)
    }
}

/// The segments whose times include the entry's. One entry from a wrong clock stretches a segment
/// over all later or earlier ones, but its other bound still lies near the rest of its entries.
fn nearest_first<'a>(segments: &'a [Segment], key: &OrderKey) -> Vec<&'a Segment> {
    let stored = segments.iter().filter(|segment| !segment.is_placeholder());
    let mut candidates: Vec<&Segment> = stored
        .filter(|segment| segment.span.depth_of(key).is_some())
        .collect();
    candidates.sort_by_key(|segment| segment.span.depth_of(key));
    candidates
}

fn parsed(entries: &Entries, at: usize) -> Found {
    let (wire, parsed) = entries.get(at)?;
    let parse = || {
        let entry = SignedEntry::parse(wire.clone()).ok()?;
        Some(Arc::new(entry.trust_stored()))
    };
    parsed.get_or_init(parse).clone()
}

/// A damaged copy is no copy.
fn undamaged(found: Result<Found>) -> Result<Found> {
    match found {
        Err(error) if error.is_damage() => Ok(None),
        found => found,
    }
}
