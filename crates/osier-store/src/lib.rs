//! The log and its indexes, in one redb file per node.
//!
//! There is one writer and any number of snapshots. All calls block; the node supplies the thread.
//! `specs/06-store.md` specifies the format and its crash guarantees.
//!
//! | module | purpose |
//! | --- | --- |
//! | `store` | the handle, the write lock and transactions |
//! | `commit` | the write path, [`Store::commit`]: **start here** |
//! | `wal` | the write-ahead log, which makes small commits durable cheaply |
//! | `log` | the rows that hold entries, and items that are missing or dropped |
//! | `index` | state derived from the log, and support for other crates' indexes |
//! | `snapshot`, `lookup` | the read path |
//! | `retention`, `offload`, `acl` | optional per topic: pruning, a bucket, write access |
//! | `cache` | a light node's topic, which lacks most entries |
//! | `retraction` | removes the items of retracted messages |
//! | `value` | the index of values by subject |
//! | `topic` | topic metadata: settings, tokens, trust, control records, notes |
//! | `schema` | the tables and their encoding |
//! | `file` | opening, the format version, disk space |
//! | `maintenance` | backup, restore, check, topic removal, erasure |
//! | `error` | errors |
//! | `testing` | a simulated disk, with the feature `testing` |
//!
//! The crate uses no clock, randomness or threads. Opening a store reads nothing that grows with
//! history.

mod acl;
mod cache;
mod commit;
mod error;
mod file;
mod index;
mod log;
mod lookup;
mod maintenance;
mod offload;
mod retention;
mod retraction;
mod schema;
mod snapshot;
mod store;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod topic;
mod value;
mod wal;

pub use acl::quarantine::{
    QUARANTINE_BYTES_MAX, QUARANTINE_BYTES_PER_AUTHOR_MAX, QUARANTINE_MAX,
    QUARANTINE_PER_AUTHOR_MAX,
};
pub use commit::batch::Urgency;
pub use error::{StoreError, StoreFault};
pub use file::sole::SoleFile;
pub use offload::step::OffloadStep;
#[cfg(any(test, feature = "testing"))]
pub use offload::testing::MemoryBucket;
// Types that projections need.
pub use osier_core::StoreId;
pub use osier_reconcile::{Bound, Item, Storage, Sum, Summary, VectorStorage};
pub use osier_view::{LogRow, Lsn, View, ViewError};
pub use retention::{FUTURE_SLACK_MS, PruneReport, Retention, Unseen};
pub use snapshot::Snapshot;
pub use store::Store;
pub use topic::{
    TOPIC_RECORD_BYTES_MAX, TopicRecord, hosting::TokenRecord, leftover::Leftover,
    roster::SpaceNote,
};

pub use self::{
    commit::batch::{Batch, Committed, CommittedTopic, InsertOutcome},
    file::{
        disk_space::FREE_BYTES_MIN,
        format::VERSION as FORMAT_VERSION,
        open::{CACHE_BYTES_DEFAULT, StoreOptions},
    },
    index::{
        fork::FORKS_SHOWN_MAX,
        projection::{LogChange, Projection},
        range_set::{RangeSet, RangeSets},
    },
    log::item::{ItemLocation, ItemReader, ItemSource, LogEnd, LogItems},
    maintenance::{
        backup::BackupReport,
        check::{CheckReport, FINDINGS_MAX, Finding},
        restore::{Compacted, Restored, compact, restore},
        scrub_schedule::ScrubSchedule,
    },
    offload::storage::{OffloadFault, OffloadStorage},
    schema::key::TopicNo,
    topic::{
        control::{CONTROLS_KEPT_MAX, ControlRow},
        note::KNOWN_PEERS_MAX,
        replaced::Comparison,
        settings::TopicSettings,
        trust::TrustRow,
    },
    wal::{flush::QueuedFlush, write_behind::QueuedWrites},
};

#[cfg(test)]
mod tests;
