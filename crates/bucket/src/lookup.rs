//! Finds single entries in an archive, for a store that has offloaded them (`TIE-2`).
//!
//! Entries are found by time and hash, so it does not matter how segments are merged or rewritten.

use std::{
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
        mpsc,
    },
    time::{Duration, Instant},
};

use osier_core::{Entry, OrderKey, SignedEntry, Timestamp, Verified};
use parking_lot::Mutex;
use tokio::{runtime::Handle, task::block_in_place};
use tokio_util::task::AbortOnDropHandle;

use crate::{
    archive::Archive,
    cache::{Cache, Decoded, Entries},
    error::{BucketError, Result},
    manifest::Manifest,
    segment::{Block, Extent, Segment, Span},
};

/// How long a reader waits for a request and its retries: less than a session may be silent.
const WAIT_MAX: Duration = Duration::from_secs(8);

/// After an outage, requests fail unsent for this many times as long as it took to notice. Readers
/// share threads with queries that need no bucket.
const PAUSE_FACTOR: u32 = 4;

/// A request that takes longer marks the bucket as slow.
const SLOW_AFTER: Duration = Duration::from_millis(500);

/// The least time between two requests for the manifest.
const RELOAD_AFTER: Duration = Duration::from_secs(1);

/// A blocking reader of one archive.
#[derive(Debug)]
pub struct Lookup {
    archive: Archive,
    cache: Arc<Cache>,
    runtime: Handle,
    /// The newest one seen, so that a rollback has no effect.
    manifest: Mutex<Option<Arc<Manifest>>>,
    reloaded: Mutex<Option<(Instant, Result<Arc<Manifest>>)>>,
    paused: Mutex<Option<(Instant, BucketError)>>,
    is_slow: AtomicBool,
}

impl Lookup {
    pub fn new(archive: Archive, cache: Arc<Cache>, runtime: Handle) -> Self {
        Self {
            archive,
            cache,
            runtime,
            manifest: Mutex::default(),
            reloaded: Mutex::default(),
            paused: Mutex::default(),
            is_slow: AtomicBool::new(false),
        }
    }

    /// Returns `None` if the last manifest lacks the entry. The caller must have authenticated the
    /// hash, which the result is checked against.
    pub fn entry(&self, key: &OrderKey) -> Result<Option<Arc<Verified<Entry>>>> {
        let known = self.manifest.lock().clone();
        match known.map(|manifest| self.find(&manifest, key)) {
            // Segments disappear a day after they were replaced.
            None | Some(Err(BucketError::Missing(_))) => self.find(&*self.reload()?, key),
            Some(found) => found,
        }
    }

    /// Fetches the manifest again and returns its time.
    pub fn refresh(&self) -> Result<Timestamp> {
        Ok(self.reload()?.marker.time)
    }

    /// Whether it was made from this archive, or a clone.
    pub fn reads(&self, archive: &Archive) -> bool {
        Arc::ptr_eq(&self.archive.keys, &archive.keys)
    }

    /// Whether the archive was never read, because it is absent or access is denied. Never waits.
    pub fn is_unusable(&self) -> bool {
        use BucketError::{Denied, Missing};
        let last = self.reloaded.try_lock();
        matches!(
            last.as_deref(),
            Some(Some((_, Err(Denied(_) | Missing(_)))))
        ) && self.manifest.lock().is_none()
    }

    /// Whether the last request was slow.
    pub fn is_slow(&self) -> bool {
        self.is_slow.load(Ordering::Relaxed)
    }

    fn reload(&self) -> Result<Arc<Manifest>> {
        // Held throughout, so that concurrent readers share the request.
        let mut reloaded = block_in_place(|| self.reloaded.lock());
        if let Some((at, result)) = &*reloaded
            && at.elapsed() < RELOAD_AFTER
        {
            return result.clone();
        }
        let archive = self.archive.clone();
        let result = self
            .wait(async move { archive.manifest().await })
            .map(|fetched| {
                let mut known = self.manifest.lock();
                known.take_if(|known| known.marker.time <= fetched.marker.time);
                Arc::clone(known.get_or_insert_with(|| Arc::new(fetched)))
            });
        *reloaded = Some((Instant::now(), result.clone()));
        result
    }

    fn find(&self, manifest: &Manifest, key: &OrderKey) -> Result<Option<Arc<Verified<Entry>>>> {
        let covers = |span: &Span| (span.oldest..=span.newest).contains(key);
        let prefix: [u8; 4] = std::array::from_fn(|at| key.hash.as_bytes()[at]);
        for segment in manifest.segments.iter().filter(|it| covers(&it.span)) {
            let open = |sealed: &[u8]| Ok(self.archive.open_index(segment, sealed)?.into());
            let index = self.read(&self.cache.indexes, segment, segment.index, open)?;
            for block in index.iter().filter(|it| covers(&it.span)) {
                for at in (0..block.prefixes.len()).filter(|at| block.prefixes[*at] == prefix) {
                    let entry = self.entry_at(segment, block, at)?;
                    if entry.hash() == key.hash {
                        return Ok(Some(entry));
                    }
                }
            }
        }
        Ok(None)
    }

    fn entry_at(
        &self,
        segment: &Segment,
        block: &Block,
        at: usize,
    ) -> Result<Arc<Verified<Entry>>> {
        let entries: Arc<Entries> =
            self.read(&self.cache.blocks, segment, block.extent, |sealed| {
                let rows = self.archive.open_block(segment, block, sealed)?.into_iter();
                Ok(rows.map(|(_, wire)| (wire, OnceLock::new())).collect())
            })?;
        let entry = entries.get(at).and_then(|(wire, parsed)| {
            let parse = || {
                Some(Arc::new(
                    SignedEntry::parse(wire.clone()).ok()?.trust_stored(),
                ))
            };
            parsed.get_or_init(parse).clone()
        });
        entry.ok_or_else(|| self.archive.corrupt(segment, "an entry is malformed"))
    }

    /// Reads from memory, disk or the bucket, whichever has the extent first.
    fn read<T: ?Sized>(
        &self,
        memory: &Decoded<T>,
        segment: &Segment,
        extent: Extent,
        open: impl FnOnce(&[u8]) -> Result<Arc<T>>,
    ) -> Result<Arc<T>> {
        if let Some(decoded) = memory.lock().get(&extent.hash.0) {
            return Ok(Arc::clone(decoded));
        }
        let decoded = if let Some(sealed) = self.cache.read(extent.hash) {
            open(&sealed)?
        } else {
            let (archive, segment) = (self.archive.clone(), segment.clone());
            let sealed = self.wait(async move { archive.fetch(&segment, &extent).await })?;
            if let Err(error) = self.cache.write(extent.hash, &sealed) {
                tracing::warn!(cache = ?self.cache, %error, "cannot cache a part of the bucket");
            }
            open(&sealed)?
        };
        memory.lock().put(extent.hash.0, Arc::clone(&decoded));
        Ok(decoded)
    }

    /// Unlike `block_on`, this does not panic while the runtime shuts down.
    fn wait<T: Send + 'static>(
        &self,
        request: impl Future<Output = Result<T>> + Send + 'static,
    ) -> Result<T> {
        let started = Instant::now();
        if let Some((until, error)) = &*self.paused.lock()
            && started < *until
        {
            return Err(error.clone());
        }
        let (sender, receiver) = mpsc::sync_channel(1);
        let task = self
            .runtime
            .spawn(async move { drop(sender.send(request.await)) });
        let _task = AbortOnDropHandle::new(task);
        let silent = |_| Err(BucketError::Unreachable("it does not answer".to_owned()));
        let result = block_in_place(|| receiver.recv_timeout(WAIT_MAX)).unwrap_or_else(silent);
        self.is_slow
            .store(started.elapsed() > SLOW_AFTER, Ordering::Relaxed);
        if let Err(error @ BucketError::Unreachable(_)) = &result {
            let until = Instant::now() + started.elapsed() * PAUSE_FACTOR;
            *self.paused.lock() = Some((until, error.clone()));
        }
        result
    }
}
