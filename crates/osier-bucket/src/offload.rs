//! The bucket copies that hold one topic's offloaded entries (`TIE-1`, `TIE-2`).

pub(crate) mod cache;
pub(crate) mod lookup;

use std::{
    sync::{Arc, mpsc},
    time::Duration,
};

use futures_util::FutureExt;
use osier_core::{Entry, OrderKey, Verified};
use osier_session::Copies;
use osier_task::block_in_place;
use parking_lot::Mutex;
use tokio::{runtime::Handle, sync::Semaphore, time::Instant};

use crate::{
    error::{BucketError, Result},
    manifest::Manifest,
    offload::lookup::{Found, Lookup, Pass},
};

/// Entry bytes read back in one step, which holds them all in memory.
const COPIES_BYTES_MAX: usize = 16 * 1024 * 1024;

/// After this long, a step ends with what it has, so that a slow bucket loses little to a failure.
const COPIES_TIME_MAX: Duration = Duration::from_secs(5);

/// How long a blocking reader waits: less than a session may be silent. The request goes on, and a
/// later attempt finds its result in the cache.
const WAIT_MAX: Duration = Duration::from_secs(8);

/// After an outage, blocking readers fail at once for this many times as long as it took to notice.
/// They hold snapshots, and share threads with queries that need no bucket.
const PAUSE_FACTOR: u32 = 4;

/// Fetches that nobody waits for. Further ones are left to a later attempt.
const PREFETCHES_MAX: usize = 4;

#[derive(Debug)]
pub struct OffloadSources {
    /// In order of preference.
    lookups: Mutex<Arc<[Arc<Lookup>]>>,
    /// Why there are none, if they could not be opened.
    unopened: Mutex<Option<String>>,
    /// An offloaded entry that none of them had when it was last asked for.
    lost: Mutex<Option<OrderKey>>,
    paused: Mutex<Option<(Instant, BucketError)>>,
    prefetches: Arc<Semaphore>,
}

impl Default for OffloadSources {
    fn default() -> Self {
        Self {
            lookups: Mutex::default(),
            unopened: Mutex::default(),
            lost: Mutex::default(),
            paused: Mutex::default(),
            prefetches: Arc::new(Semaphore::new(PREFETCHES_MAX)),
        }
    }
}

impl OffloadSources {
    pub fn lookups(&self) -> Arc<[Arc<Lookup>]> {
        Arc::clone(&self.lookups.lock())
    }

    pub fn set_lookups(&self, lookups: Arc<[Arc<Lookup>]>) {
        *self.lookups.lock() = lookups;
    }

    pub fn set_unopened(&self, why: String) {
        *self.unopened.lock() = Some(why);
    }

    /// Whether all copies have been absent or refused for a while, and none was ever read.
    pub fn is_unusable(&self) -> bool {
        let lookups = self.lookups();
        !lookups.is_empty() && lookups.iter().all(|lookup| lookup.manifest.is_unusable())
    }

    /// An offloaded entry that cannot be read any more. A node with one must not vouch.
    pub fn lost(&self) -> Option<OrderKey> {
        *self.lost.lock()
    }

    /// Whether every copy is gone. All offloaded entries are lost then, even if nobody has asked
    /// for one.
    pub async fn has_vanished(&self) -> bool {
        let lookups = self.lookups();
        for lookup in &*lookups {
            if !lookup.has_vanished().await {
                return false;
            }
        }
        !lookups.is_empty()
    }

    /// Call it when [`Self::lost`] has left the log.
    pub fn forget_lost(&self) {
        *self.lost.lock() = None;
    }

    /// Fetches an offloaded entry. `None` means that it is lost, and an error that nobody can tell.
    pub async fn entry(&self, key: &OrderKey) -> Result<Option<Arc<Verified<Entry>>>> {
        let lookups = self.lookups();
        let mut absent = Ok(None);
        if lookups.is_empty() {
            return Err(self.no_source());
        }
        for lookup in &*lookups {
            match lookup.entry(key).await {
                Ok(Some(entry)) => {
                    self.lost.lock().take_if(|lost| lost == key);
                    return Ok(Some(entry));
                }
                // The first error is kept: a copy that did not answer may still have the entry.
                other => absent = absent.and(other),
            }
        }
        // An entry counts as lost only if every copy has answered that it lacks the entry.
        if absent.is_ok() {
            self.lost.lock().get_or_insert(*key);
        }
        absent
    }

    /// Reads entries back before the store lets them go, from the buckets as they are now. It
    /// answers at least one key.
    pub async fn copies(&self, keys: &[OrderKey]) -> Result<Copies> {
        let current = self.reload_all().await?;
        let started = Instant::now();
        let times = current
            .iter()
            .map(|(_, manifest)| manifest.marker.time.as_millis());
        let mut copies = Copies {
            revision: times.fold(0, u64::wrapping_add),
            entries: Vec::new(),
        };
        let mut pass = Pass::new();
        let mut bytes = 0;
        for key in keys {
            let entry = match read_back_from_any(&current, key, &mut pass).await {
                Err(error) if copies.entries.is_empty() => return Err(error),
                // The next step meets the error again, if it lasts.
                Err(_) => break,
                Ok(entry) => entry,
            };
            bytes += entry.as_ref().map_or(0, |entry| entry.size());
            copies.entries.push(entry);
            if bytes >= COPIES_BYTES_MAX || started.elapsed() >= COPIES_TIME_MAX {
                break;
            }
        }
        Ok(copies)
    }

    /// Fetches the manifests that are old or were refused, and looks whether a lost entry is back.
    /// Call it every few seconds.
    pub async fn maintain(&self) -> Result<()> {
        let lookups = self.lookups();
        let mut failure = None;
        let mut has_usable = false;
        for lookup in &*lookups {
            let reloaded = lookup.manifest.maintain().await;
            has_usable |= reloaded.is_ok();
            failure = failure.or(reloaded.err());
        }
        if let Some(lost) = self.lost() {
            self.entry(&lost).await?;
        }
        match failure {
            Some(error) if !has_usable => Err(error),
            _ => Ok(()),
        }
    }

    fn no_source(&self) -> BucketError {
        let unnamed = "no bucket is named any more; join the topic again with the bucket's URL";
        let unopened = self.unopened.lock().clone();
        BucketError::Invalid(unopened.unwrap_or_else(|| unnamed.to_owned()))
    }

    /// The copies that can be read, with their manifests. Fails if there is none.
    async fn reload_all(&self) -> Result<Vec<(Arc<Lookup>, Arc<Manifest>)>> {
        let mut current = Vec::new();
        let mut failure = None;
        for lookup in &*self.lookups() {
            match lookup.manifest.reload().await {
                Ok(manifest) => current.push((Arc::clone(lookup), manifest)),
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        if current.is_empty() {
            return Err(failure.unwrap_or_else(|| self.no_source()));
        }
        Ok(current)
    }
}

/// For callers that are not async.
impl OffloadSources {
    /// The entry if it is in the cache. Otherwise it is fetched on `runtime`, for the next attempt.
    pub fn cached_or_prefetch(
        self: &Arc<Self>,
        key: OrderKey,
        runtime: &Handle,
    ) -> Option<Arc<Verified<Entry>>> {
        let cached = self.cached(&key);
        if cached.is_none()
            && let Ok(permit) = Arc::clone(&self.prefetches).try_acquire_owned()
        {
            let sources = Arc::clone(self);
            // The next attempt meets any error again.
            runtime.spawn(async move { drop((sources.entry(&key).await, permit)) });
        }
        cached
    }

    /// Like [`Self::entry`], for a limited time.
    pub fn entry_blocking(
        self: &Arc<Self>,
        key: OrderKey,
        runtime: &Handle,
    ) -> Result<Option<Arc<Verified<Entry>>>> {
        if let Some(entry) = self.cached(&key) {
            return Ok(Some(entry));
        }
        let sources = Arc::clone(self);
        self.wait(runtime, async move { sources.entry(&key).await })
    }

    /// Like [`Self::copies`], for a limited time.
    pub fn copies_blocking(
        self: &Arc<Self>,
        keys: &[OrderKey],
        runtime: &Handle,
    ) -> Result<Copies> {
        let sources = Arc::clone(self);
        let keys = keys.to_vec();
        self.wait(runtime, async move { sources.copies(&keys).await })
    }

    fn cached(&self, key: &OrderKey) -> Found {
        let lookups = self.lookups();
        let cached = |lookup: &Arc<Lookup>| lookup.cached(key).now_or_never().flatten();
        lookups.iter().find_map(cached)
    }

    /// Unlike `block_on`, this does not panic while the runtime shuts down.
    fn wait<T: Send + 'static>(
        self: &Arc<Self>,
        runtime: &Handle,
        request: impl Future<Output = Result<T>> + Send + 'static,
    ) -> Result<T> {
        let started = Instant::now();
        if let Some((until, error)) = &*self.paused.lock()
            && started < *until
        {
            return Err(error.clone());
        }
        let (sender, receiver) = mpsc::sync_channel(1);
        let sources = Arc::clone(self);
        runtime.spawn(async move {
            let result = request.await;
            if result.is_ok() {
                // The bucket was only slow.
                *sources.paused.lock() = None;
            }
            drop(sender.send(result));
        });
        let silent = |_| Err(BucketError::Unreachable("it does not answer".to_owned()));
        let result = block_in_place(|| receiver.recv_timeout(WAIT_MAX)).unwrap_or_else(silent);
        if let Err(error @ BucketError::Unreachable(_)) = &result {
            let until = Instant::now() + started.elapsed() * PAUSE_FACTOR;
            *self.paused.lock() = Some((until, error.clone()));
        }
        result
    }
}

async fn read_back_from_any(
    current: &[(Arc<Lookup>, Arc<Manifest>)],
    key: &OrderKey,
    pass: &mut Pass,
) -> Result<Found> {
    let mut absent = Ok(None);
    for (lookup, manifest) in current {
        match lookup.read_back(manifest, key, pass).await {
            Ok(Some(entry)) => return Ok(Some(entry)),
            other => absent = absent.and(other),
        }
    }
    absent
}
