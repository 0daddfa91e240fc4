//! The messages that a store has for a request, and the token that saves sending them (`TML-16`).

use std::collections::BTreeMap;

use osier_core::{Domain, Entry, Verified, encode_canonical};
use osier_view::{Mark, MarkRange, Token, View, ViewError};

use super::{Anchor, Extent, select::MessageSet};
use crate::limit::{EXCERPT_MESSAGES_MAX, EXCERPT_SIDE_BYTES};

#[derive(Debug, Default)]
pub(super) struct Answer {
    /// The range that the messages fill. `None` if the message that the anchor names is not here.
    pub(super) range: Option<MarkRange>,
    pub(super) anchor: Option<Mark>,
    pub(super) messages: BTreeMap<Mark, Verified<Entry>>,
}

impl Answer {
    pub(super) fn select(
        view: &dyn View,
        set: MessageSet,
        extent: &Extent,
    ) -> Result<Self, ViewError> {
        let anchor = match extent.anchor {
            Anchor::At(mark) => Some(mark),
            Anchor::Message(hash) => set.mark_of(view, &hash)?,
        };
        let Some(anchor) = anchor else {
            return Ok(Self::default());
        };
        let count = |asked: u32| asked.min(EXCERPT_MESSAGES_MAX) as usize;
        let older = set.before(view, anchor, count(extent.older), EXCERPT_SIDE_BYTES)?;
        let newer = set.at_or_after(view, anchor, count(extent.newer), EXCERPT_SIDE_BYTES)?;
        let oldest = older.messages.keys().next().copied().unwrap_or(anchor);
        let range = Some(MarkRange {
            from: older.next.map(|_| oldest),
            until: newer.next,
        });
        let mut messages = older.messages;
        messages.extend(newer.messages);
        Ok(Self {
            range,
            anchor: Some(anchor),
            messages,
        })
    }

    /// Leaves out the messages before `first`.
    pub(super) fn start_at(&mut self, first: Mark) {
        self.messages = self.messages.split_off(&first);
        if let Some(range) = &mut self.range {
            range.from = Some(first);
        }
    }

    /// Leaves out the messages from `next` on.
    pub(super) fn end_before(&mut self, next: Mark) {
        self.messages.retain(|mark, _| *mark < next);
        if let Some(range) = &mut self.range {
            range.until = Some(next);
        }
    }

    /// Equal on two nodes if they have the same messages, and the text of the same items.
    pub(super) fn token(&self) -> Option<Token> {
        if self.messages.is_empty() {
            return None;
        }
        let mut listed = Vec::new();
        for entry in self.messages.values() {
            let has_text: Vec<bool> = entry
                .items()
                .iter()
                .map(|item| item.bytes().is_some())
                .collect();
            listed.push((entry.hash(), has_text));
        }
        Some(Token(
            Domain::ExcerptToken
                .hash(&[&encode_canonical(&listed)])
                .to_vec(),
        ))
    }
}
