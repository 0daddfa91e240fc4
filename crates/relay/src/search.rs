//! Starts the search index, or deletes it while search is off.

use osier_search::{Indexer, SearchError};

use crate::server::Attached;

pub(crate) fn start(attached: &Attached) -> Result<Option<Indexer>, SearchError> {
    let dir = attached.osier.home().dir().join("search-index");
    if !attached.settings.nostr.search {
        // An index that is not updated would keep the words of removed events.
        osier_search::remove(&dir)?;
        return Ok(None);
    }
    tokio::task::block_in_place(|| Indexer::start(dir, attached.index.clone())).map(Some)
}
