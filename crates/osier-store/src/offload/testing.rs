//! A bucket in memory.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use osier_core::{Entry, OrderKey, TopicId, Verified};
use osier_view::{Copies, Lsn, View};
use parking_lot::Mutex;

use crate::{OffloadStorage, Store, TopicNo, log};

/// One bucket for all topics. It has no cache, so a write that needs it fails.
#[derive(Debug, Default)]
pub struct MemoryBucket {
    entries: Mutex<BTreeMap<OrderKey, Arc<Verified<Entry>>>>,
    is_down: AtomicBool,
}

impl MemoryBucket {
    /// Connects a new, empty bucket to a store.
    pub fn of(store: &Store) -> Arc<Self> {
        let bucket = Arc::<Self>::default();
        store
            .set_offload_storage(Arc::<Self>::clone(&bucket))
            .expect("the store is readable");
        bucket
    }

    /// Replaces the content.
    pub fn fill(&self, entries: &[Verified<Entry>]) {
        let keyed = entries
            .iter()
            .map(|entry| (entry.order_key(), Arc::new(entry.clone())));
        *self.entries.lock() = keyed.collect();
    }

    /// Uploads a topic's log and offloads all that is due.
    pub fn archive(&self, store: &Store, topic: TopicId) {
        let view = store.snapshot(topic).expect("the store is readable");
        let page = view.log(Lsn::START, usize::MAX, usize::MAX);
        for (_, wire) in page.expect("the log is readable").entries {
            let entry = Arc::new(log::trusted(wire).expect("stored entries parse"));
            self.entries
                .lock()
                .entry(entry.order_key())
                .or_insert(entry);
        }
        while store.offload_step(topic).expect("the bucket is up") {}
    }

    pub fn set_down(&self, is_down: bool) {
        self.is_down.store(is_down, Ordering::Relaxed);
    }
}

impl OffloadStorage for MemoryBucket {
    fn connect(&self, _: &Store, _: TopicId, _: TopicNo) -> bool {
        true
    }

    fn cached(&self, _: TopicNo, _: &OrderKey) -> Option<Arc<Verified<Entry>>> {
        None
    }

    fn entry(&self, no: TopicNo, key: &OrderKey) -> Result<Option<Arc<Verified<Entry>>>, String> {
        Ok(self.copies(no, &[*key])?.entries.pop().flatten())
    }

    fn copies(&self, _: TopicNo, keys: &[OrderKey]) -> Result<Copies, String> {
        if self.is_down.load(Ordering::Relaxed) {
            return Err("it is down".to_owned());
        }
        let entries = self.entries.lock();
        Ok(Copies {
            revision: entries.len() as u64,
            entries: keys.iter().map(|key| entries.get(key).cloned()).collect(),
        })
    }
}
