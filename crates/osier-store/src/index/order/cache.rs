//! Order indexes in memory, by topic and version.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;

use super::OrderIndex;
use crate::{
    error::Result,
    schema::{Fixed, key::TopicNo, table::Scan},
};

/// Cached topics, at 72 bytes per 400 entries or so. When full, the cache is cleared.
const TOPICS_MAX: usize = 4096;

/// Versions per topic: the one being written, the durable one, and one for readers that have just
/// started. They share their unchanged blocks.
const VERSIONS_MAX: usize = 3;

type Versions = BTreeMap<u64, Arc<OrderIndex>>;

/// Each version number is stored in the transaction that creates it, so a reader only ever asks for
/// the index of its own snapshot.
pub(crate) struct IndexCache(Mutex<BTreeMap<TopicNo, Versions>>);

impl IndexCache {
    pub(crate) const fn new() -> Self {
        Self(Mutex::new(BTreeMap::new()))
    }

    pub(crate) fn cached(&self, no: TopicNo, version: u64) -> Option<Arc<OrderIndex>> {
        self.0.lock().get(&no)?.get(&version).cloned()
    }

    /// Returns a version, loading it from `chunks` on a miss.
    pub(crate) fn get(
        &self,
        chunks: &impl Scan<44, Fixed<36>>,
        no: TopicNo,
        version: u64,
    ) -> Result<Arc<OrderIndex>> {
        if let Some(index) = self.cached(no, version) {
            return Ok(index);
        }
        let index = Arc::new(OrderIndex::load(chunks, no)?);
        self.insert(no, version, Arc::clone(&index));
        Ok(index)
    }

    /// Writers call this before committing, because a reader may start right after. That also
    /// overwrites any index that a rolled-back transaction left under the same version.
    pub(crate) fn insert(&self, no: TopicNo, version: u64, index: Arc<OrderIndex>) {
        let mut topics = self.0.lock();
        if topics.len() >= TOPICS_MAX {
            topics.clear();
        }
        let versions = topics.entry(no).or_default();
        versions.insert(version, index);
        if versions.len() > VERSIONS_MAX {
            versions.pop_first();
        }
    }

    pub(crate) fn remove(&self, no: TopicNo) {
        self.0.lock().remove(&no);
    }
}
