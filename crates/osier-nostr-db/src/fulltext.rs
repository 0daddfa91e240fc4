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
//! | `directory`, `writer`, `segment` | the files: commits, merges, erasure, lookups |
//! | `schema` | events as documents, filters as queries |
//! | `ranking`, `search`, `count` | queries, in bounded steps |
//! | `absent` | stand-ins for a build without the feature `search` |
//! | `limit`, `error` | limits with their reasons, errors |

#[cfg(not(feature = "search"))]
mod absent;
#[cfg(feature = "search")]
mod count;
mod directory;
mod error;
#[cfg(feature = "search")]
mod follower;
#[cfg(feature = "search")]
mod index;
#[cfg_attr(
    not(feature = "search"),
    expect(dead_code, reason = "most limits are about the index")
)]
mod limit;
#[cfg(feature = "search")]
mod ranking;
#[cfg(feature = "search")]
mod schema;
#[cfg(feature = "search")]
mod search;
#[cfg(feature = "search")]
mod segment;
#[cfg(feature = "search")]
mod writer;

#[cfg(not(feature = "search"))]
pub use self::absent::{Indexer, Search, SearchCount, SearchIndex};
#[cfg(feature = "search")]
pub use self::{
    count::SearchCount,
    index::{Indexer, SearchIndex},
    search::Search,
};
pub use self::{
    directory::{FORMAT as FORMAT_VERSION, remove},
    error::SearchError,
};

#[cfg(test)]
mod tests;
