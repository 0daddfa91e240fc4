//! Reads offloaded entries back (`TIE-2`).

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use osier_core::{Entry, EntryHash, OrderKey, TopicId, Verified};

use super::stub::Stub;
use crate::{
    error::{Cause, Result, StoreFault},
    key::TopicNo,
    store::Store,
};

/// The buckets of a store's topics. Calls may block. Errors are sentences for the operator.
pub trait ColdStorage: Send + Sync {
    /// Finds the topic's bucket and returns whether it has one, reachable or not. Precedes the
    /// other calls, which may run within a write and must not use the store.
    fn connect(&self, store: &Store, id: TopicId, topic: TopicNo) -> bool;

    /// The entry with this time and hash, or `None` if the bucket lacks it.
    fn entry(&self, topic: TopicNo, key: &OrderKey)
    -> Result<Option<Arc<Verified<Entry>>>, String>;

    /// Looks for new uploads. Returns a positive number that changes with the bucket's content.
    fn refresh(&self, topic: TopicNo) -> Result<u64, String>;

    /// Whether the bucket answers too slowly for commits to wait for it.
    fn is_slow(&self, _topic: TopicNo) -> bool {
        false
    }
}

/// Why an offloaded entry cannot be read. The store itself is intact.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ColdFault {
    /// A later attempt may succeed.
    #[error("older entries are in the topic's bucket, which cannot be read: {0}")]
    Unavailable(String),
    /// The bucket once had the entry.
    #[error(
        "the topic's bucket no longer has the entry {0}; archive the topic to it again from a \
         node that has everything"
    )]
    Lost(EntryHash),
}

impl ColdFault {
    /// The fault behind the error of a projection's read, if the bucket caused it.
    pub fn of(error: &redb::Error) -> Option<&Self> {
        match error {
            redb::Error::Io(error) => error.get_ref()?.downcast_ref(),
            _ => None,
        }
    }
}

/// One transaction's access to the buckets.
#[derive(Default)]
pub(crate) struct Cold {
    storage: Option<Arc<dyn ColdStorage>>,
    was_used: AtomicBool,
}

impl Store {
    pub(crate) fn cold(&self) -> Cold {
        Cold {
            storage: self.offloader().storage.get().cloned(),
            was_used: AtomicBool::new(false),
        }
    }
}

impl Cold {
    /// The bucket's copy of an offloaded entry. It may have items that were dropped here.
    pub(crate) fn fetch(&self, no: TopicNo, stub: &Stub) -> Result<Arc<Verified<Entry>>> {
        if let Some(entry) = self.find(no, &stub.key)? {
            return Ok(entry);
        }
        self.refresh(no)?;
        let lost = StoreFault::Bucket(ColdFault::Lost(stub.key.hash));
        Ok(self.find(no, &stub.key)?.ok_or(lost)?)
    }

    pub(super) fn find(&self, no: TopicNo, key: &OrderKey) -> Result<Option<Arc<Verified<Entry>>>> {
        let entry = self.storage()?.entry(no, key).map_err(unavailable)?;
        Ok(entry.filter(|entry| entry.hash() == key.hash))
    }

    pub(super) fn refresh(&self, no: TopicNo) -> Result<u64> {
        self.storage()?.refresh(no).map_err(unavailable)
    }

    /// Such a transaction cannot be replayed while the store opens.
    pub(crate) fn was_used(&self) -> bool {
        self.was_used.load(Ordering::Relaxed)
    }

    fn storage(&self) -> Result<&dyn ColdStorage> {
        self.was_used.store(true, Ordering::Relaxed);
        let absent = || unavailable("the store was opened without its buckets".to_owned());
        self.storage.as_deref().ok_or_else(absent)
    }
}

fn unavailable(why: String) -> Cause {
    StoreFault::Bucket(ColdFault::Unavailable(why)).into()
}
