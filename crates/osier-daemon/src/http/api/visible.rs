//! Entries as they may be shown (`RET-8`).
//!
//! The log can be behind a removal: a deleted Nostr event stays there until the next purge, and an
//! entry may have been read before its retraction arrived.

use osier::{DropReason, Kind, Position};
use osier_api::{Entry, Item};
use tokio::task::block_in_place;

use crate::http::server::Shared;

/// Which Nostr events lose their text. Retracted messages always do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Hide {
    Nothing,
    /// Those that a deletion, a request to vanish or a moderator has removed.
    Deleted,
    /// All that the relay would not serve: also replaced, expired and invalid ones.
    Unserved,
}

/// An entry without its retracted or deleted text. It need not be in the store.
pub(crate) fn show(
    shared: &Shared,
    entry: &osier::Entry,
    at: Option<Position>,
) -> osier::Result<Entry> {
    show_without(shared, entry, at, Hide::Deleted)
}

pub(crate) fn show_without(
    shared: &Shared,
    entry: &osier::Entry,
    at: Option<Position>,
    hide: Hide,
) -> osier::Result<Entry> {
    let mut shown = Entry::new(entry, at);
    for (index, reason) in hidden_items(shared, entry, hide)? {
        shown.items[index] = Item::dropped(&entry.items()[index], reason);
    }
    Ok(shown)
}

fn hidden_items(
    shared: &Shared,
    entry: &osier::Entry,
    hide: Hide,
) -> osier::Result<Vec<(usize, Option<DropReason>)>> {
    if shared.osier.store()?.is_retracted(entry)? {
        let all = 0..entry.items().len();
        return Ok(all
            .map(|index| (index, Some(DropReason::Deleted)))
            .collect());
    }
    let Some(nostr) = &shared.nostr else {
        return Ok(Vec::new());
    };
    let hidden = match hide {
        _ if entry.header().kind() != Kind::NOSTR => Ok(Vec::new()),
        Hide::Nothing => Ok(Vec::new()),
        Hide::Deleted => block_in_place(|| nostr.exporter.deleted_items(entry)),
        Hide::Unserved => block_in_place(|| nostr.exporter.hidden_items(entry)),
    };
    hidden.map_err(|error| osier::Error::Read(error.to_string()))
}
