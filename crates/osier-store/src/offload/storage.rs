//! Reads offloaded entries back (`TIE-2`).

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use osier_core::{Entry, EntryHash, OrderKey, TopicId, Verified};
use osier_view::{Copies, Lsn};

use super::stub::Stub;
use crate::{
    error::{Cause, Result, StoreError, StoreFault},
    schema::{ReadTables, key::TopicNo},
    store::Store,
};

/// The buckets of a store's topics. Errors are sentences for the operator.
pub trait OffloadStorage: Send + Sync {
    /// Finds the topic's bucket and returns whether it has one, reachable or not. Sends no request.
    /// Precedes the other calls, which must not use the store.
    fn connect(&self, store: &Store, id: TopicId, topic: TopicNo) -> bool;

    /// The entry if it was read lately (`TIE-203`). Never waits: a miss has it fetched for the next
    /// attempt.
    fn cached(&self, topic: TopicNo, key: &OrderKey) -> Option<Arc<Verified<Entry>>>;

    /// The entry with this time and hash, or `None` if the bucket has lost it. May wait for a few
    /// seconds, and is never called within a write.
    fn entry(&self, topic: TopicNo, key: &OrderKey)
    -> Result<Option<Arc<Verified<Entry>>>, String>;

    /// Reads entries back for [`Store::offload_step`]. May wait.
    fn copies(&self, topic: TopicNo, keys: &[OrderKey]) -> Result<Copies, String>;

    /// Says that a topic has many entries to offload.
    fn wake(&self) {}
}

/// Offloaded entries that were fetched before a write.
pub(crate) type Fetched = BTreeMap<EntryHash, Arc<Verified<Entry>>>;

/// Why an offloaded entry cannot be read. The store itself is intact.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum OffloadFault {
    /// A later attempt may succeed.
    #[error("older entries are in the topic's bucket, which cannot be read: {0}")]
    Unavailable(String),
    /// The bucket once had the entry.
    #[error(
        "the topic's bucket no longer has the entry {0}; repair the bucket from a node that has \
         the whole history"
    )]
    Lost(EntryHash),
}

impl OffloadFault {
    /// The fault behind the error of a projection's read, if the bucket caused it.
    #[doc(hidden)]
    pub fn of(error: &redb::Error) -> Option<&Self> {
        match error {
            redb::Error::Io(error) => error.get_ref()?.downcast_ref(),
            _ => None,
        }
    }
}

/// One transaction's access to the buckets.
#[derive(Default)]
pub(crate) struct OffloadReader {
    storage: Option<Arc<dyn OffloadStorage>>,
    fetched: Option<Arc<Fetched>>,
    /// False in a write, because all topics share the one writer.
    may_wait: bool,
    was_used: AtomicBool,
}

impl Store {
    /// A handle whose writes can read the entries at these positions, even if they are offloaded.
    /// Waits for the bucket, but holds no snapshot meanwhile.
    pub fn with_entries(
        &self,
        positions: impl IntoIterator<Item = (TopicNo, Lsn)>,
    ) -> Result<Self, StoreError> {
        let doing = "fetch offloaded entries of";
        let stubs = self.read(doing, |txn| {
            let tables = ReadTables::lazy(txn);
            let mut stubs = Vec::new();
            for (no, lsn) in positions {
                stubs.extend(tables.stub_at(no, lsn)?.map(|stub| (no, stub)));
            }
            Ok(stubs)
        })?;
        let reader = self.offload_reader();
        let mut fetched = Fetched::new();
        for (no, stub) in stubs {
            let entry = reader.fetch(no, &stub);
            fetched.insert(
                stub.key.hash,
                entry.map_err(|cause| self.error(doing, cause))?,
            );
        }
        let mut handle = self.clone();
        handle.fetched = Some(Arc::new(fetched));
        Ok(handle)
    }

    /// A reader for snapshots, which may wait for the bucket.
    pub(crate) fn offload_reader(&self) -> OffloadReader {
        OffloadReader {
            may_wait: true,
            ..self.offload_reader_in_write()
        }
    }

    /// A reader that sees only fetched and cached entries.
    pub(crate) fn offload_reader_in_write(&self) -> OffloadReader {
        OffloadReader {
            storage: self.offloader().storage.get().cloned(),
            fetched: self.fetched.clone(),
            may_wait: false,
            was_used: AtomicBool::new(false),
        }
    }
}

impl OffloadReader {
    /// The bucket's copy of an offloaded entry. It may have items that were dropped here.
    pub(crate) fn fetch(&self, no: TopicNo, stub: &Stub) -> Result<Arc<Verified<Entry>>> {
        self.was_used.store(true, Ordering::Relaxed);
        let hash = stub.key.hash;
        if let Some(entry) = self.fetched.as_ref().and_then(|fetched| fetched.get(&hash)) {
            return Ok(Arc::clone(entry));
        }
        let Some(storage) = &self.storage else {
            return Err(unavailable("the store was opened without its buckets"));
        };
        let copy = if self.may_wait {
            storage.entry(no, &stub.key).map_err(unavailable)?
        } else {
            // Waiting here would stall the writes of all topics. The miss starts a fetch, so the
            // caller can try again.
            let pending = || unavailable("an entry is still being fetched; try again");
            Some(storage.cached(no, &stub.key).ok_or_else(pending)?)
        };
        match copy {
            Some(copy) if copy.hash() == hash => Ok(copy),
            _ => Err(StoreFault::Bucket(OffloadFault::Lost(hash)).into()),
        }
    }

    /// Whether the transaction has read an offloaded entry. If so, it cannot be replayed while the
    /// store opens.
    pub(crate) fn was_used(&self) -> bool {
        self.was_used.load(Ordering::Relaxed)
    }
}

pub(super) fn unavailable(why: impl Into<String>) -> Cause {
    StoreFault::Bucket(OffloadFault::Unavailable(why.into())).into()
}
