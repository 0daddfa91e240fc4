//! Offloading: a replay node with a bucket moves old entries there instead of pruning them
//! (`TIE-1`).
//!
//! The entry's log row becomes a *stub*, which reads resolve through the bucket. No other row
//! changes, so sessions and the engine see an ordinary log without a floor.
//!
//! | module | purpose |
//! | --- | --- |
//! | `sweep` | how far the pass over a topic's log has come |
//! | `step` | one step of that pass: confirms the bucket's copies, and writes stubs or recalls entries |
//! | `search` | a step that looks for values among what an older release has offloaded |
//! | `stub` | the row that stands for an offloaded entry |
//! | `storage` | reading offloaded entries back |

mod search;
pub(crate) mod step;
pub(crate) mod storage;
pub(crate) mod stub;
mod sweep;
#[cfg(any(test, feature = "testing"))]
pub(crate) mod testing;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};

use osier_core::TopicId;
use osier_view::Lsn;
use parking_lot::Mutex;
use redb::ReadableTable;

use self::{storage::OffloadStorage, sweep::Sweep};
use crate::{
    error::{Result, StoreError},
    retention::Retention,
    schema::{ReadTables, TableSet, Tables, Transaction, key::TopicNo},
    store::Store,
};

const DOING: &str = "move entries between the bucket and";

/// Offloaded bytes after which free pages are worth returning to the file system.
const RECLAIM_BYTES_MIN: usize = 16 * 1024 * 1024;

#[derive(Default)]
pub(crate) struct Offloader {
    storage: OnceLock<Arc<dyn OffloadStorage>>,
    /// Never locked while the bucket is read. Concurrent steps only repeat work.
    sweeps: Mutex<BTreeMap<TopicNo, Sweep>>,
    unreclaimed: Mutex<Unreclaimed>,
    /// The topics whose unindexed values somebody is waiting for.
    searched_for: Mutex<BTreeSet<TopicNo>>,
}

/// Bytes offloaded since free space was last reclaimed.
#[derive(Default)]
struct Unreclaimed {
    bytes: usize,
    /// As of the last [`Store::reclaim_offloaded`].
    bytes_before: usize,
}

impl Store {
    /// Connects the store to its topics' buckets. A second storage is ignored.
    pub fn set_offload_storage(&self, storage: Arc<dyn OffloadStorage>) -> Result<(), StoreError> {
        let storage = self.offloader().storage.get_or_init(|| storage);
        for (topic, no) in self.topics_where(has_stubs)? {
            storage.connect(self, topic, no);
        }
        Ok(())
    }

    /// The released name of [`Store::set_offload_storage`].
    #[doc(hidden)]
    pub fn set_cold_storage(&self, storage: Arc<dyn OffloadStorage>) -> Result<(), StoreError> {
        self.set_offload_storage(storage)
    }

    /// The topics for which [`Store::offload_step`] can have work: those with limited retention,
    /// and those that still have stubs.
    pub fn offloading_topics(&self) -> Result<Vec<TopicId>, StoreError> {
        let topics = self.topics_where(|tables, no| {
            let is_limited = retention(tables, no)? != Retention::All;
            Ok(is_limited && !tables.is_light(no)? || has_stubs(tables, no)?)
        })?;
        Ok(topics.into_iter().map(|(topic, _)| topic).collect())
    }

    /// Whether some of a topic's entries are only in its bucket.
    pub fn has_offloaded(&self, topic: TopicNo) -> Result<bool, StoreError> {
        self.read(DOING, |txn| has_stubs(&ReadTables::lazy(txn), topic))
    }

    /// Whether that is so for any topic.
    pub fn has_offloaded_topics(&self) -> Result<bool, StoreError> {
        Ok(!self.topics_where(has_stubs)?.is_empty())
    }

    fn topics_where(
        &self,
        matches: impl Fn(&ReadTables, TopicNo) -> Result<bool>,
    ) -> Result<Vec<(TopicId, TopicNo)>, StoreError> {
        self.read("list the topics of", |txn| {
            let tables = ReadTables::lazy(txn);
            let mut topics = Vec::new();
            for (topic, no) in tables.numbers()? {
                if matches(&tables, no)? {
                    topics.push((topic, no));
                }
            }
            Ok(topics)
        })
    }

    /// Returns free pages to the file system once a burst of offloading has calmed down. Call it
    /// every few seconds.
    pub fn reclaim_offloaded(&self) -> Result<(), StoreError> {
        let mut unreclaimed = self.offloader().unreclaimed.lock();
        let bytes = unreclaimed.bytes;
        let recent = bytes - unreclaimed.bytes_before;
        unreclaimed.bytes_before = bytes;
        if bytes < RECLAIM_BYTES_MIN || recent > 0 {
            return Ok(());
        }
        *unreclaimed = Unreclaimed::default();
        drop(unreclaimed);
        self.scrub()
    }

    pub(crate) fn is_offloading(&self, topic: TopicId) -> bool {
        self.offloader().storage.get().is_some() && matches!(self.sweep(topic), Ok(Some(_)))
    }

    /// Whether a topic's downloads should wait for its offloading, which this call then wakes.
    pub(crate) fn has_offload_backlog(&self, topic: TopicId) -> bool {
        let Some(storage) = self.offloader().storage.get() else {
            return false;
        };
        let is_backlogged =
            matches!(self.sweep(topic), Ok(Some((_, sweep))) if sweep.is_backlogged());
        if is_backlogged {
            storage.wake();
        }
        is_backlogged
    }

    /// The topic's sweep, unless the topic has no use for one. Without one, a replay node prunes.
    pub(crate) fn sweep(&self, topic: TopicId) -> Result<Option<(TopicNo, Sweep)>, StoreError> {
        self.read_topic(DOING, topic, |tables, no| {
            // Offloading would have it download the whole history.
            if tables.is_light(no)? && !has_stubs(tables, no)? {
                return Ok(None);
            }
            let Offloader {
                storage, sweeps, ..
            } = self.offloader();
            let retention = retention(tables, no)?;
            let has_stubs = has_stubs(tables, no)?;
            let kept = match retention {
                Retention::Newest { entries } => entries,
                // The topic has been set to keep everything, so the whole log is recalled.
                Retention::All if has_stubs => 0,
                _ => return Ok(None),
            };
            let has_bucket = storage
                .get()
                .is_some_and(|storage| storage.connect(self, topic, no));
            if !has_bucket && !has_stubs {
                return Ok(None);
            }
            // A change of retention restarts the sweep, because it may reverse the direction.
            let known = sweeps.lock().get(&no).copied();
            let mut sweep = known
                .filter(|sweep| sweep.retention == retention)
                .unwrap_or(Sweep::new(retention));
            if has_bucket || retention == Retention::All {
                sweep.due = Lsn::new(tables.stats(no)?.last.get().saturating_sub(kept));
            } else {
                // A withdrawn bucket may still be read, but nothing more is left to it.
                sweep.pause();
            }
            Ok(Some((no, sweep)))
        })
    }
}

fn retention(tables: &TableSet<impl Transaction>, no: TopicNo) -> Result<Retention> {
    Ok(tables
        .record(no)?
        .map_or(Retention::All, |record| record.retention))
}

pub(crate) fn has_stubs(tables: &ReadTables, no: TopicNo) -> Result<bool> {
    Ok(ReadableTable::get(&tables.meta, flag(no).as_str())?.is_some())
}

/// Records that a topic has no stubs left.
pub(crate) fn forget(tables: &mut Tables<'_>, no: TopicNo) -> Result<()> {
    tables.meta.remove(flag(no).as_str())?;
    crate::value::search::set_unindexed(tables, no, None)
}

/// The `meta` row that marks a topic with stubs.
fn flag(no: TopicNo) -> String {
    format!("offloaded {}", no.get())
}
