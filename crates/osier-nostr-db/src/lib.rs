//! The index of Nostr events: a projection of the log, in the same file and the same transaction.
//!
//! ```text
//!  EventDb::new(Settings) --> StoreOptions::projection --> store opened
//!  EventDb::attach(&Store) --> EventIndex          catches up with the log
//!       mark_verified(&Event)                      before a batch: no second Schnorr check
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
//! bodies stay in the log. `specs/07-nostr.md` defines the tables (`NOS-246`).
//!
//! | module | contents |
//! | --- | --- |
//! | `settings`, [`limit`], `error` | configuration, limits, errors |
//! | `db`, `index` | the projection, and its handle |
//! | `write` | the write path: **start at `write::apply`** |
//! | `query` | the read path: **start at `query::plan`** |
//! | `schema`, `layout` | the tables, and the rows that an event has in them |
//! | `cache` | recently used events |
//! | `erase` | removing hidden events from the log, and passing deletions on |
//! | `moderation` | removals, bans, reports and their log |
//! | `group` | events of NIP-29 groups |
//! | `offload` | compact rows for events that have moved to a bucket |
//! | `covered` | mirror progress |
//! | [`fulltext`] | NIP-50 search, in a directory of its own |
//! | `check` | comparing the index with the log |
//!
//! Queries never read a clock: each brings its `now`. Threads are used only for signatures and by
//! [`fulltext`].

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
        withheld::Withheld,
    },
    write::verify::verify_in_parallel,
};

#[cfg(test)]
mod tests;
