//! The log and its indexes, in one redb file per node.
//!
//! There is one writer and any number of snapshots. All calls block; the node supplies the thread.
//! `specs/06-store.md` specifies the format and its crash guarantees.
//!
//! | module | purpose |
//! | --- | --- |
//! | `commit` | the write path, [`Store::commit`]: **start here** |
//! | `wal`, `deferred` | make small commits durable cheaply |
//! | `checkpoint`, `write_behind` | move them to the file without a pause |
//! | `topic_txn`, `author`, `fork`, `order`, `frontier_tree`, `hole` | state derived from the log |
//! | `retention`, `offload`, `acl` | optional per topic: pruning, a bucket, write access |
//! | `missing_text` | items that arrived without their bytes |
//! | `snapshot`, `lookup` | the read path |
//! | `schema`, `table`, `codec`, `key`, `row`, `log` | tables and their encoding |
//! | `topic`, `token`, `trust`, `control`, `note` | topic metadata |
//! | `projection`, `item`, `range_set`, `drop_items` | support for other crates' indexes |
//! | `open`, `probe`, `format`, `file`, `disk_space` | the file |
//! | `backup`, `restore`, `check`, `remove_topic`, `scrub` | maintenance |
//!
//! The crate uses no clock, randomness or threads. Opening a store reads nothing that grows with
//! history.

mod acl;
mod author;
mod backup;
mod batch;
mod check;
mod checkpoint;
mod codec;
mod commit;
mod control;
mod deferred;
mod disk_space;
mod drop_items;
mod error;
mod file;
mod fork;
mod format;
mod frontier_tree;
mod hole;
mod item;
mod key;
mod log;
mod lookup;
mod missing_text;
mod note;
mod offload;
mod open;
mod order;
mod probe;
mod projection;
mod range_set;
mod remove_topic;
mod restore;
mod retention;
mod row;
mod schema;
mod scrub;
mod snapshot;
mod store;
mod table;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod token;
mod topic;
mod topic_txn;
mod trust;
mod wal;
mod want_text;
mod write_behind;

pub use acl::quarantine::{
    QUARANTINE_BYTES_MAX, QUARANTINE_BYTES_PER_AUTHOR_MAX, QUARANTINE_MAX,
    QUARANTINE_PER_AUTHOR_MAX,
};
pub use backup::BackupReport;
pub use batch::{Batch, Committed, CommittedTopic, InsertOutcome};
pub use check::{CheckReport, FINDINGS_MAX, Finding};
pub use control::{CONTROLS_KEPT_MAX, ControlRow};
pub use disk_space::FREE_BYTES_MIN;
pub use error::{StoreError, StoreFault};
pub use fork::FORKS_SHOWN_MAX;
pub use format::VERSION as FORMAT_VERSION;
pub use item::{ItemLocation, ItemReader, ItemSource, LogEnd, LogItems};
pub use key::TopicNo;
pub use note::KNOWN_PEERS_MAX;
#[cfg(any(test, feature = "testing"))]
pub use offload::testing::MemoryBucket;
pub use offload::{
    cold::{ColdFault, ColdStorage},
    step::OffloadStep,
};
pub use open::{CACHE_BYTES_DEFAULT, StoreOptions};
pub use osier_reconcile::{Bound, Item, Storage, Sum, Summary, VectorStorage};
// Types that projections need.
pub use osier_session::{LogRow, Lsn, StoreId, View, ViewError};
pub use projection::{LogChange, Projection};
pub use range_set::{RangeSet, RangeSets};
pub use restore::{Compacted, Restored, compact, restore};
pub use retention::{
    FUTURE_SLACK_MS, PruneReport, Retention, UNREPLICATED_EXTRA_MAX, UNREPLICATED_KEPT_MAX,
    Unreplicated,
};
pub use snapshot::Snapshot;
pub use store::Store;
pub use topic::{TOPIC_RECORD_BYTES_MAX, TopicRecord};
pub use trust::TrustRow;
pub use write_behind::QueuedWrites;

#[cfg(test)]
mod tests;
