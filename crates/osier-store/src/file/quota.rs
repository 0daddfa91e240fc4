//! Keeps a store within a browser's quota (`STO-226`).
//!
//! redb doubles a file that is full, and a failure to do so would close the store. So a file that may
//! not double takes only the commits that fit into its free pages.

use std::{
    io,
    sync::atomic::{AtomicU64, Ordering},
};

use crate::{
    commit::batch::Batch,
    error::{Result, StoreError, StoreFault},
    file::sole::SoleFile,
    store::Store,
};

/// The least room for a commit: a few entries of the largest size.
const ROOM_BYTES_MIN: u64 = 4 * 1024 * 1024;

/// Ordinary commits leave one part in this many of the file free, for a later eviction.
const SPARE_SHARE: u64 = 8;

/// What an eviction needs besides its new entries. Pages are copied before the old ones are freed.
const EVICTION_BYTES: u64 = 1024 * 1024;

/// Ample for the pages that redb writes with every commit.
const EMPTY_COMMIT_BYTES: u64 = 128 * 1024;

/// Larger commits leave twice the spare part, so that a short message fits even during an eviction.
const SHORT_COMMIT_BYTES_MAX: usize = 64 * 1024;

/// redb rounds a large value up to a power of two.
const PAGE_BYTES_PER_BYTE: u64 = 2;

/// Caches get one part in this many of a file that cannot grow, so that a refresh fits its spare part.
const CACHE_SHARE: u64 = 16;

/// Still a screen for each of 20 channels.
const CACHE_BYTES_MIN: u64 = 2 * 1024 * 1024;

pub(crate) struct Quota {
    /// Returns the file's length if it cannot double.
    probe: Box<dyn Fn() -> io::Result<Option<u64>> + Send + Sync>,
    /// See [`Store::cache_limit`]. `u64::MAX` until the quota is reached.
    cache_limit: AtomicU64,
}

impl Quota {
    pub(crate) fn of(file: impl SoleFile) -> Self {
        let probe = move || {
            let length = file.len()?;
            match file.reserve(length.max(ROOM_BYTES_MIN)) {
                Ok(()) => Ok(None),
                Err(error) if error.kind() == io::ErrorKind::StorageFull => Ok(Some(length)),
                Err(error) => Err(error),
            }
        };
        Self {
            probe: Box::new(probe),
            cache_limit: AtomicU64::new(u64::MAX),
        }
    }
}

impl Store {
    /// The bytes that all caches together should keep, once the file has reached its quota. It does
    /// not rise while the store is open, because larger caches would only meet the quota again.
    pub fn cache_limit(&self) -> Option<u64> {
        let quota = self.options().quota.as_ref()?;
        let limit = quota.cache_limit.load(Ordering::Relaxed);
        (limit < u64::MAX).then_some(limit)
    }

    /// Refuses a commit before it can fail half-way.
    pub(crate) fn check_quota(&self, doing: &'static str, batch: &Batch) -> Result<(), StoreError> {
        match self.fits_quota(batch) {
            Ok(true) => Ok(()),
            // Not through `Store::error`, which would close the store.
            Ok(false) => {
                let fault = StoreFault::DiskFull("the browser's quota is used up".to_owned());
                Err(StoreError::new(doing, self.path(), fault))
            }
            Err(cause) => Err(self.error(doing, cause)),
        }
    }

    fn fits_quota(&self, batch: &Batch) -> Result<bool> {
        let Some(quota) = &self.options().quota else {
            return Ok(true);
        };
        let Some(length) = (quota.probe)()? else {
            return Ok(true);
        };
        let limit = CACHE_BYTES_MIN.max(length / CACHE_SHARE);
        quota.cache_limit.fetch_min(limit, Ordering::Relaxed);

        let needed = room_needed(batch, length);
        let mut free = length.saturating_sub(self.used_bytes()?);
        if (EMPTY_COMMIT_BYTES..needed).contains(&free) {
            // The pages that a commit has given up are free only after the next one.
            self.write_with(&mut *self.writer()?, |_| Ok(()))?;
            free = length.saturating_sub(self.used_bytes()?);
        }
        Ok(free >= needed)
    }

    /// Reads the whole file.
    fn used_bytes(&self) -> Result<u64> {
        let _writer = self.writer()?;
        let txn = self.inner.db.begin_write()?;
        let stats = txn.stats()?;
        txn.abort()?;
        Ok(stats.allocated_pages() * stats.page_size() as u64)
    }
}

/// Large entries are refused first, so other members' files do not take the room for a short message.
fn room_needed(batch: &Batch, length: u64) -> u64 {
    let part = ROOM_BYTES_MIN.max(length / SPARE_SHARE);
    let spare = if batch.evicts() {
        EVICTION_BYTES
    } else if batch.bytes() <= SHORT_COMMIT_BYTES_MAX {
        part
    } else {
        2 * part
    };
    spare + PAGE_BYTES_PER_BYTE * batch.bytes() as u64
}
