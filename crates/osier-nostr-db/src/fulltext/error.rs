//! Errors of the search index.

use std::io;

use crate::{EventDbError, fulltext::limit};

#[derive(Debug, thiserror::Error)]
pub enum SearchError {
    #[error(transparent)]
    Events(#[from] EventDbError),
    #[error("cannot use the search index: {0}; check the disk, or turn relay.search off")]
    Index(#[from] io::Error),
    #[error(
        "a search counts at most {} events; ask for more words or a shorter time",
        limit::COUNT_EVENTS_MAX
    )]
    TooManyMatches,
}

#[cfg(feature = "search")]
impl From<tantivy::TantivyError> for SearchError {
    fn from(error: tantivy::TantivyError) -> Self {
        Self::Index(io::Error::other(error))
    }
}

pub(super) type Result<T> = std::result::Result<T, SearchError>;
