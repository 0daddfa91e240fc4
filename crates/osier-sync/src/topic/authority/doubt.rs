//! Entries that a removed device may have signed after its removal (`CLO-14`).
//!
//! A store tells such an entry from an honest one by following the chain that the cut names. Until it has all of that
//! chain, it counts any entry with a lower `seq`.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Instant, NodeId, WriteAccess};

use crate::topic::authority::roster::RosterAuthority;

#[derive(Debug)]
pub(crate) struct DoubtedCuts {
    /// The devices of which the store may count entries that are not on their cut's chain.
    pub(super) authors: BTreeSet<NodeId>,
    /// When the last of them was added.
    pub(super) since: Instant,
    /// The authors whose entries have all come from an archive that knew this access. So a newcomer doubts nothing
    /// while it downloads a chain.
    pub(super) vouched: BTreeMap<NodeId, WriteAccess>,
}

impl DoubtedCuts {
    /// The store does not record where its entries came from, so every partial chain is in doubt after a start.
    pub(super) const fn new(partial_chains: BTreeSet<NodeId>, now: Instant) -> Self {
        Self {
            authors: partial_chains,
            since: now,
            vouched: BTreeMap::new(),
        }
    }
}

impl RosterAuthority {
    /// When the latest doubt arose, if there is any.
    pub(crate) fn doubted_since(&self) -> Option<Instant> {
        (!self.doubt.authors.is_empty()).then_some(self.doubt.since)
    }

    /// Takes in a commit's report. Returns whether another author is in doubt.
    pub(crate) fn note_partial_chains(
        &mut self,
        is_chain_partial: &BTreeMap<NodeId, bool>,
        now: Instant,
    ) -> bool {
        let mut has_grown = false;
        for (author, is_partial) in is_chain_partial {
            if !is_partial || self.doubt.vouched.contains_key(author) {
                self.doubt.authors.remove(author);
            } else if self.doubt.authors.insert(*author) {
                self.doubt.since = now;
                has_grown = true;
            }
        }
        has_grown
    }

    pub(crate) fn end_doubt(&mut self) {
        self.doubt.authors.clear();
    }
}
