//! The index of Nostr events: a projection of the log, in the same file and the same transaction.
//!
//! ```text
//!  EventDb::new(Settings) --> StoreOptions::projection --> store opened
//!  EventDb::attach(&Store) --> EventIndex          catches up with the log
//!       vouch(&Event)                              before a batch: no second Schnorr check
//!  EventIndex::fresh(topic, lsn, now)              after a batch: the events to fan out
//!  EventIndex::view() --> EventView                a snapshot, for REQ, COUNT and NIP-77:
//!       admit(&event, now)                         new, duplicate or hidden
//!       scan(pages, viewer, now) --> Scan          newest first, in chunks
//!       count(filters, viewer, now)                from index rows
//!       records(filter, viewer, now, cap)          a `Storage` to reconcile over
//! ```
//!
//! An event is indexed under its *facets*: its author, its kind and each tag value. A facet is
//! hashed to 16 bytes, and its rows are in result order:
//!
//! ```text
//!  facet 16 | inverted time 8 | id 32  ->  kind 2, expiration 5, sketch contribution 2
//! ```
//!
//! Each condition is therefore a key range, and a query plan is a merge of ranges (`NOS-10`). Event
//! bodies stay in the log. `specs/07-nostr.md` defines the tables (`NOS-101`).
//!
//! | module | contents |
//! | --- | --- |
//! | `settings`, [`limit`], `error` | configuration, limits, errors |
//! | `db`, `index`, `build` | the projection, its handle, catching up with the log |
//! | `schema`, `key`, `row`, `meta` | tables and their encodings |
//! | `verify`, `cache` | signature checks, the event cache |
//! | `effect` | stored replacements, deletions and vanish requests |
//! | `postdated` | events dated too far ahead to take effect |
//! | `facet`, `sets`, `sketch` | an event's index rows, NIP-77 sets and cached counts |
//! | `apply`, `deferred`, `purge`, `grace` | the write path, dropping hidden bodies |
//! | `moved` | live delivery when an entry gains missing text |
//! | `topic_effect`, `request`, `outbox` | getting deletions into the topics of their targets |
//! | `moderation` | removals, bans, reports and their log |
//! | `plan`, `cursor`, `merge`, `search`, `walk` | from a filter to candidates |
//! | `query_context`, `work_budget` | checking candidates, yielding to other queries |
//! | `view`, `scan`, `count`, `collect` | snapshots, `REQ`, `COUNT`, NIP-77 |
//! | `records`, `overlay`, `expired` | the sets that NIP-77 reconciles |
//! | `clock` | recovery from a wrong clock |
//! | `cold` | compact rows for events that have moved to a bucket |
//! | `covered` | mirror progress |
//! | `journal` | recent changes, for the search index |
//! | `check` | comparing the index with the log |
//!
//! Queries never read a clock: each brings its `now`. Threads are used only for signatures.

mod cache;
mod check;
mod covered;
mod db;
mod erase;
mod error;
pub mod fulltext;
mod group;
mod index;
mod layout;
pub mod limit;
mod moderation;
mod offload;
mod query;
mod schema;
mod settings;
mod write;

pub use check::{CheckReport, Finding};
pub use covered::{CoverageKey, Logs};
pub use db::EventDb;
pub use error::EventDbError;
pub use index::{EventIndex, Fresh};
pub use moderation::{Decision, LogCursor, Moderated, Reported, Reports};
pub use settings::{CACHE_BYTES_DEFAULT, Settings};

pub use self::{
    erase::outbox::OutboxBatch,
    layout::meta::FORMAT as FORMAT_VERSION,
    query::{
        collect::RecordCollector,
        count::Count,
        records::Records,
        scan::{Budget, Hit, Scan, ScanChunk, ScanOutcome},
        topic_view::TopicView,
        view::{Admission, EventView},
    },
    write::{
        build::RebuildReport,
        journal::{Changes, Journal},
        verify::verify_in_parallel,
    },
};

#[cfg(test)]
mod tests;
