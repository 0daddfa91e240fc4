//! The part of the local store that a timeline shows, kept in memory.
//!
//! A new entry or a further page costs only its own reads, however large the window has grown.

use std::collections::BTreeMap;

use osier_core::{Entry, Retraction, Verified};
use osier_session::{Lsn, Mark, MarkRange, MessageSet, Selection, View, ViewError};

use super::message::{Message, Removal};
use crate::{limit::TIMELINE_BYTES_MAX, log::read_log};

/// New entries that are read one by one. After more, reading the window again is cheaper.
pub(super) const NEW_ENTRIES_MAX: u64 = 1024;

/// All stored messages of a range.
#[derive(Debug)]
pub(super) struct Stored {
    set: MessageSet,
    pub(super) messages: BTreeMap<Mark, Message>,
    pub(super) range: MarkRange,
    /// The end of the log that this reflects.
    upto: Lsn,
}

impl Stored {
    /// An empty range at `anchor`.
    pub(super) fn at(view: &dyn View, set: MessageSet, anchor: Mark) -> Self {
        Self {
            set,
            messages: BTreeMap::new(),
            range: MarkRange {
                from: Some(anchor),
                until: Some(anchor),
            },
            upto: view.point().last,
        }
    }

    /// Whether it can be brought up to date by reading the end of the log.
    pub(super) fn can_follow(&self, view: &dyn View, anchor: Mark) -> bool {
        let new = view.point().last.get().saturating_sub(self.upto.get());
        new <= NEW_ENTRIES_MAX
            && self.range.from.is_none_or(|from| from <= anchor)
            && self.range.until.is_none_or(|until| anchor <= until)
    }

    /// Takes in the entries that were stored since, and returns the retractions among them.
    pub(super) fn follow(&mut self, view: &dyn View) -> Result<Vec<Verified<Entry>>, ViewError> {
        let mut retractions = Vec::new();
        let last = view.point().last;
        read_log(view, self.upto, last, |entry| {
            if Retraction::of(&entry).is_some() {
                retractions.push(entry);
            } else if self.set.contains(&entry) && self.range.contains(&Mark::of(&entry)) {
                let message = stored_message(view, entry)?;
                self.messages.insert(message.mark, message);
            }
            Ok(())
        })?;
        self.upto = last;
        Ok(retractions)
    }

    /// Reads or forgets messages at both ends, until the sides of `anchor` have these sizes.
    pub(super) fn resize(
        &mut self,
        view: &dyn View,
        anchor: Mark,
        (older, newer): (usize, usize),
    ) -> Result<(), ViewError> {
        let newer_held = self.messages.range(anchor..).count();
        let older_held = self.messages.len() - newer_held;
        for _ in older..older_held {
            self.forget_oldest(anchor);
        }
        for _ in newer..newer_held {
            self.range.until = self.messages.pop_last().map(|(mark, _)| mark);
        }
        let bytes: usize = self.messages.values().map(|held| held.entry.size()).sum();
        let Some(room) = TIMELINE_BYTES_MAX.checked_sub(bytes) else {
            // New messages must go on arriving, so the oldest makes room for them.
            if older_held > 1 {
                self.forget_oldest(anchor);
            }
            return Ok(());
        };
        if let Some(from) = self.range.from
            && (older_held < older || older == 0)
        {
            let found = self
                .set
                .before(view, from, older.saturating_sub(older_held), room)?;
            let oldest = found.messages.keys().next().copied().unwrap_or(from);
            self.range.from = found.next.map(|_| oldest);
            self.add(view, found)?;
        }
        if let Some(until) = self.range.until
            && (newer_held < newer || newer == 0)
        {
            let found =
                self.set
                    .at_or_after(view, until, newer.saturating_sub(newer_held), room)?;
            self.range.until = found.next;
            self.add(view, found)?;
        }
        Ok(())
    }

    fn forget_oldest(&mut self, anchor: Mark) {
        self.messages.pop_first();
        let oldest = self.messages.keys().next().copied();
        self.range.from = Some(oldest.map_or(anchor, |oldest| oldest.min(anchor)));
    }

    fn add(&mut self, view: &dyn View, found: Selection) -> Result<(), ViewError> {
        for (mark, entry) in found.messages {
            self.messages.insert(mark, stored_message(view, entry)?);
        }
        Ok(())
    }
}

pub(super) fn stored_message(
    view: &dyn View,
    entry: Verified<Entry>,
) -> Result<Message, ViewError> {
    // Any member can pass an entry on without its text, and give any reason (`CMP-43`).
    let is_explained = entry.has_all_text() || view.missing_items(&entry.hash())?.is_empty();
    let mut message = Message::new(entry, is_explained);
    // In an entry of Nostr events, a retraction leaves the same reason as a deletion request.
    if matches!(message.removed, Some(Removal::Dropped(_))) && view.is_retracted(&message.entry)? {
        message.removed = Some(Removal::Retracted);
    }
    Ok(message)
}
