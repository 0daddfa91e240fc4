//! Starts the search index, or deletes it while search is off.

use std::{path::PathBuf, time::Duration};

use osier::Health;
use osier_nostr_db::fulltext::{Indexer, SearchIndex};

use crate::{error::RelayError, server::Attached};

/// Longer than the indexer's pause after a fault, so that two reports mean two attempts.
const REPORT_EVERY: Duration = Duration::from_secs(15);

/// Lists a failing indexer among the node's problems.
pub(crate) async fn report_faults(index: SearchIndex, health: Health) {
    loop {
        tokio::time::sleep(REPORT_EVERY).await;
        match index.fault() {
            Some(cause) => health.fail(format_args!("the search index is not updated: {cause}")),
            None => health.succeed(),
        }
    }
}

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
        Ok(osier_nostr_db::fulltext::remove(&self.search_dir())?)
    }

    fn search_dir(&self) -> PathBuf {
        self.osier.home().dir().join("search-index")
    }
}
