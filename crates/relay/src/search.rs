//! Starts the search index, or deletes it while search is off.

use std::path::PathBuf;

use osier_search::Indexer;

use crate::{error::RelayError, server::Attached};

impl Attached {
    pub(crate) fn start_search(&self) -> Result<Option<Indexer>, RelayError> {
        if !self.settings.nostr.search {
            self.remove_search_index()?;
            return Ok(None);
        }
        let start = || Indexer::start(self.search_dir(), self.index.clone());
        Ok(Some(tokio::task::block_in_place(start)?))
    }

    /// For a node that runs without search: a stale index would keep the words of removed events.
    pub fn remove_search_index(&self) -> Result<(), RelayError> {
        Ok(osier_search::remove(&self.search_dir())?)
    }

    fn search_dir(&self) -> PathBuf {
        self.osier.home().dir().join("search-index")
    }
}
