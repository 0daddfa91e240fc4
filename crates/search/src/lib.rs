//! The full-text index of Nostr events (`NOS-50`), kept by tantivy in a directory of its own.
//!
//! ```text
//!  event index --journal--> follower thread --> writer --> segments
//!       |          '-- backlog --> ranking <------------------'
//!       '------------------------> search: loads each hit and checks that the viewer may see it
//! ```
//!
//! This index only proposes candidates. The event index decides what exists and who sees it, so a
//! stale search index can miss an event, and says so, but never shows a hidden one.
//!
//! | module | contents |
//! | --- | --- |
//! | `index` | the handles, and the thread's life cycle |
//! | `follower` | which events to add and remove |
//! | `writer`, `segment` | the files: commits, merges, erasure, lookups |
//! | `schema` | events as documents, filters as queries |
//! | `ranking`, `search`, `count` | queries, in bounded steps |
//! | `limit`, `error` | limits with their reasons, errors |

mod count;
mod error;
mod follower;
mod index;
mod limit;
mod ranking;
mod schema;
mod search;
mod segment;
mod writer;

pub use count::SearchCount;
pub use error::SearchError;
pub use index::{Indexer, SearchIndex, remove};
pub use search::Search;

#[cfg(test)]
mod tests;
