//! Which helper fetches which spans of a long download (`POL-41`).

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Instant, NodeId};
use osier_session::Span;

use crate::{context::Context, input::SessionKey, limit, routes::Side};

/// Lasts as long as the main session.
#[derive(Debug)]
pub(crate) struct Split {
    pub(super) provider: NodeId,
    /// Entries in the provider's snapshot.
    pub(super) total: u64,
    /// The unassigned spans, ascending; `None` until a helper has divided the history.
    pub(super) spans: Option<Vec<Span>>,
    slices: BTreeMap<NodeId, Slice>,
    /// All helpers so far. Each gets one chance.
    pub(super) asked: BTreeSet<NodeId>,
    /// New entries stored from helpers.
    pub(super) stored: u64,
}

/// A helper's current session.
#[derive(Debug)]
pub(crate) struct Slice {
    pub(super) key: SessionKey,
    pub(super) spans: Vec<Span>,
    pub(super) opened: Instant,
    pub(super) stored: u64,
}

impl Split {
    pub(crate) const fn new(provider: NodeId, total: u64) -> Self {
        Self {
            provider,
            total,
            spans: None,
            slices: BTreeMap::new(),
            asked: BTreeSet::new(),
            stored: 0,
        }
    }

    /// Counts a durable batch of `sent` entries, of which `known` were held before.
    pub(crate) fn count_batch(&mut self, (peer, key): (NodeId, SessionKey), sent: u64, known: u64) {
        // The key tells the helper's current slice from an earlier one whose last batch was still
        // in flight. A slice counts all entries, which measures how much of its spans is done. The
        // split counts only new ones, which measures what the helpers have saved.
        if let Some(slice) = self.slices.get_mut(&peer).filter(|slice| slice.key == key) {
            slice.stored += sent;
            self.stored += sent - known;
        }
    }

    pub(crate) fn wants_helper(&self) -> bool {
        self.slices.len() < limit::HELPERS_MAX && self.asked.len() < limit::HELPERS_ASKED_MAX
    }

    pub(crate) fn has_asked(&self, helper: NodeId) -> bool {
        self.asked.contains(&helper)
    }

    pub(crate) fn give_another_chance(&mut self, helper: NodeId) {
        self.asked.remove(&helper);
    }

    pub(crate) fn begin_slice(
        &mut self,
        (helper, key): (NodeId, SessionKey),
        spans: Vec<Span>,
        opened: Instant,
    ) {
        self.asked.insert(helper);
        self.slices.insert(
            helper,
            Slice {
                key,
                spans,
                opened,
                stored: 0,
            },
        );
    }

    /// The spans for a helper that has finished `last`, and has found these `missing`.
    pub(crate) fn spans_after(
        &mut self,
        last: &Slice,
        missing: Vec<Span>,
        held: u64,
        now: Instant,
    ) -> Vec<Span> {
        // A helper that delivered nothing of its spans gets no more. Its first slice has no spans,
        // and is exempt.
        if last.stored == 0 && !last.spans.is_empty() {
            return Vec::new();
        }
        // The first answer divides the history for all helpers, so that their spans do not overlap.
        if self.spans.is_none() && !missing.is_empty() {
            self.spans = Some(missing);
        }
        // A fast helper gets twice as many spans each time, which saves round trips. A slow one
        // stays at its size, so it never holds much of the remaining work.
        let growth = if now.since(last.opened) < limit::SLICE_DURATION {
            2
        } else {
            1
        };
        self.assign((last.spans.len() * growth).max(1), held)
    }

    /// Untouched spans can be assigned again.
    pub(crate) fn end_slice(&mut self, (helper, key): (NodeId, SessionKey)) -> Option<Slice> {
        let (_, slice) = self
            .slices
            .extract_if(helper..=helper, |_, slice| slice.key == key)
            .next()?;
        // It is not known which part of a begun slice has arrived. The final session fetches the
        // rest.
        if slice.stored == 0
            && let Some(spans) = &mut self.spans
        {
            spans.extend(&slice.spans);
            spans.sort_unstable();
        }
        Some(slice)
    }

    pub(crate) fn cancel(self, cx: &mut Context<'_>) {
        for slice in self.slices.values() {
            cx.abandon_session(slice.key);
        }
    }

    /// Takes up to `most` of the newest spans, and at most half of the remaining work, so that all
    /// sources finish at about the same time.
    fn assign(&mut self, most: usize, held: u64) -> Vec<Span> {
        let mut left = self.total.saturating_sub(held);
        // Entries that running slices have yet to deliver are spoken for.
        for slice in self.slices.values() {
            let size = slice
                .spans
                .iter()
                .map(|span| span.entries)
                .fold(0, u64::saturating_add);
            left = left.saturating_sub(size.saturating_sub(slice.stored));
        }
        let mut share = left / 2;
        let mut taken = Vec::new();
        while let Some(spans) = &mut self.spans
            && let Some(span) = spans.pop_if(|span| taken.len() < most && span.entries <= share)
        {
            share -= span.entries;
            taken.push(span);
        }
        taken
    }

    pub(crate) const fn provider(&self) -> NodeId {
        self.provider
    }

    pub(crate) const fn stored(&self) -> u64 {
        self.stored
    }

    pub(crate) const fn total(&self) -> u64 {
        self.total
    }

    pub(super) fn assert_invariants(&self, cx: &Context<'_>) {
        for (helper, slice) in &self.slices {
            assert!(self.asked.contains(helper), "a helper gets one chance");
            assert!(cx.is_routed(slice.key, Side::Slice), "a slice can end");
        }
    }
}
