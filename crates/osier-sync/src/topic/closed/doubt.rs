//! Entries that a removed device may have signed after its removal (`CLO-14`).
//!
//! A store tells such an entry from an honest one by following the chain that the cut names. Until it has all of that
//! chain, it counts any entry with a lower `seq`.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Instant, NodeId, WriteAccess};
use osier_status::BehindCause;

use crate::{context::Context, timeline::TimelineVerdict, topic::Topic};

#[derive(Debug)]
pub(super) struct Doubt {
    /// The devices of which the store may count entries that are not on their cut's chain.
    authors: BTreeSet<NodeId>,
    /// When the last of them was added.
    since: Instant,
    /// The authors whose entries have all come from an archive that knew this access. So a newcomer doubts nothing
    /// while it downloads a chain.
    pub(super) vouched: BTreeMap<NodeId, WriteAccess>,
}

impl Doubt {
    /// The store does not record where its entries came from, so every partial chain is in doubt after a start.
    pub(super) const fn new(partial_chains: BTreeSet<NodeId>, now: Instant) -> Self {
        Self {
            authors: partial_chains,
            since: now,
            vouched: BTreeMap::new(),
        }
    }
}

impl Topic {
    /// Whether the store may count an entry that is beyond a cut. What the sequencer holds counts by definition, an
    /// archive judges the entries of a cache, and a replay node keeps no unlinked ones.
    pub(in crate::topic) fn doubts_cut(&self, me: NodeId) -> bool {
        let closed = self.closed.as_ref();
        closed.is_some_and(|closed| !closed.doubt.authors.is_empty())
            && !self.decides_cuts(me)
            && !self.is_light()
            && !self.drops_unlinked(me)
    }

    pub(in crate::topic) fn note_partial_chains(
        &mut self,
        is_chain_partial: &BTreeMap<NodeId, bool>,
        cx: &mut Context<'_>,
    ) {
        let was_in_doubt = self.doubts_cut(cx.me);
        let Some(closed) = &mut self.closed else {
            return;
        };
        let mut has_grown = false;
        for (author, is_partial) in is_chain_partial {
            if !is_partial || closed.doubt.vouched.contains_key(author) {
                closed.doubt.authors.remove(author);
            } else if closed.doubt.authors.insert(*author) {
                closed.doubt.since = cx.now;
                has_grown = true;
            }
        }
        let is_in_doubt = self.doubts_cut(cx.me);
        self.facts_changed |= is_in_doubt != was_in_doubt;
        if is_in_doubt && has_grown {
            self.fall_behind(BehindCause::Gap, cx);
        }
    }

    /// The rest of a chain may have been lost with a sequencer. An archive that says that it has everything holds
    /// what the present one counts.
    pub(in crate::topic) fn end_doubt(&mut self) {
        let Some(closed) = &self.closed else {
            return;
        };
        let provider = self.completion.complete_by_session();
        let is_settled = provider.is_some_and(|provider| {
            self.is_archive(provider) && self.has_drained_since(provider, closed.doubt.since)
        });
        if is_settled && let Some(closed) = &mut self.closed {
            closed.doubt.authors.clear();
        }
    }

    /// A timeline shows the store's entries beside those of an excerpt, so an excerpt does not end the doubt.
    pub(in crate::topic) fn limit_by_doubt(
        &self,
        verdict: TimelineVerdict,
        me: NodeId,
    ) -> TimelineVerdict {
        if !matches!(verdict, TimelineVerdict::Proven { .. }) || !self.doubts_cut(me) {
            return verdict;
        }
        let waiting = self.peers_where(|node, peer| self.is_archive(node) && peer.is_connected());
        TimelineVerdict::Pending { waiting }
    }
}
