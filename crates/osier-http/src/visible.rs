//! Entries as they may be shown (`RET-8`).
//!
//! The log can be behind a removal: a deleted Nostr event stays there until the next purge, and an
//! entry may have been read before its retraction arrived.

use osier::{
    DropReason, Kind, MemberId, Position, Topic,
    internal::{Authors, core::Retraction},
};
use osier_api::{Entry, hex};

use crate::shared::Shared;

/// The indexes of an entry's items that must not be shown, each with its reason if there is one.
pub type HiddenItems = Vec<(usize, Option<DropReason>)>;

/// What a node's Nostr relay knows about the events in an entry.
pub trait NostrRemovals: Send + Sync {
    /// The events that a deletion, a request to vanish or a moderator has removed.
    fn deleted(&self, entry: &osier::Entry) -> osier::Result<HiddenItems>;

    /// All that the relay would not serve: also replaced, expired and invalid ones.
    fn unserved(&self, entry: &osier::Entry) -> osier::Result<HiddenItems>;
}

/// Which Nostr events lose their text. Retracted messages always do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Hide {
    Nothing,
    Deleted,
    Unserved,
}

/// An entry without its retracted or deleted text. It need not be in the store.
pub(crate) fn show(
    shared: &Shared,
    topic: &Topic,
    entry: &osier::Entry,
    at: Option<Position>,
) -> osier::Result<Entry> {
    show_logged(shared, entry, &topic.authors()?, at, Hide::Deleted)
}

/// For an entry of the log. Disputed text gets no reason, because it may return (`CLO-17`).
pub(crate) fn show_logged(
    shared: &Shared,
    entry: &osier::Entry,
    authors: &Authors,
    at: Option<Position>,
    hide: Hide,
) -> osier::Result<Entry> {
    let member = authors.member_of(entry.header().author());
    let mut shown = show_without(shared, entry, member, at, hide)?;
    if authors.disputes(entry) {
        for index in Retraction::removed_items(entry).map(usize::from) {
            shown.hide(entry, index, None);
        }
    }
    Ok(shown)
}

pub(crate) fn show_without(
    shared: &Shared,
    entry: &osier::Entry,
    member: Option<MemberId>,
    at: Option<Position>,
    hide: Hide,
) -> osier::Result<Entry> {
    let mut shown = Entry::new(entry, at);
    shown.member = member.map(hex);
    for (index, reason) in hidden_items(shared, entry, hide)? {
        shown.hide(entry, index, reason);
    }
    Ok(shown)
}

fn hidden_items(shared: &Shared, entry: &osier::Entry, hide: Hide) -> osier::Result<HiddenItems> {
    if shared.osier.store()?.is_retracted(entry)? {
        let removed = Retraction::removed_items(entry);
        return Ok(removed
            .map(|index| (index.into(), Some(DropReason::Deleted)))
            .collect());
    }
    let Some(nostr) = &shared.nostr else {
        return Ok(Vec::new());
    };
    match hide {
        _ if entry.header().kind() != Kind::NOSTR => Ok(Vec::new()),
        Hide::Nothing => Ok(Vec::new()),
        Hide::Deleted => nostr.deleted(entry),
        Hide::Unserved => nostr.unserved(entry),
    }
}
