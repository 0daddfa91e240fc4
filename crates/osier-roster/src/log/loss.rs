//! What a node has lost with a branch that a term has dropped (`ROS-17`, `ROS-18`).
//!
//! A removed device is free on the new branch. It can add devices, invite guests, use dropped keys again and even
//! remove itself, so no record there shows that its removal was repeated. The node therefore relies on nothing that
//! was granted after the branches parted, until nothing of that is left or the owner has accepted the loss.
//!
//! A loss depends only on the two branches. It is worked out anew whenever the node changes its branch.

use std::{collections::BTreeSet, sync::Arc};

use osier_core::RecordHash;

use super::{Chain, precedence::beats};
use crate::{grant::Grant, record::Record, roster::Roster};

#[derive(Debug, Clone)]
pub(super) struct Loss {
    dropped: Arc<Chain>,
    /// How many records the branches have in common.
    shared: usize,
    /// The dropped records that have removed something, and are not settled.
    removals: BTreeSet<RecordHash>,
    /// What was granted where the branches parted, and has been removed on neither.
    undisputed: BTreeSet<Grant>,
    /// Whether the new branch has reached the term that makes it win. Its earlier states may be older than
    /// what was dropped, and so settle nothing.
    has_won: bool,
}

impl Loss {
    /// `trunk` has the records that both branches have.
    pub(super) fn new(dropped: Arc<Chain>, trunk: &Chain) -> Self {
        let shared = trunk.records.len();
        let granted: BTreeSet<Grant> = trunk.roster.grants().into_iter().collect();
        let mut undisputed = granted.clone();
        let mut removals = BTreeSet::new();
        let mut has_removed_a_newcomer = false;
        for (record, removed) in dropped.records.iter().zip(&dropped.removed).skip(shared) {
            for grant in removed {
                removals.insert(record.hash());
                undisputed.remove(grant);
                has_removed_a_newcomer |=
                    matches!(grant, Grant::Device(_)) && !granted.contains(grant);
            }
        }
        for (key, link) in trunk.roster.links() {
            // No removal has had to close a link that was used up. And an invite admits a device whose removal
            // the new branch lacks.
            let was_closed = !dropped.roster.links().contains_key(key);
            if was_closed || (has_removed_a_newcomer && link.is_invite()) {
                undisputed.remove(&Grant::Link(*key));
            }
        }
        Self {
            dropped,
            shared,
            removals,
            undisputed,
            has_won: false,
        }
    }

    /// Takes in the chain's last record.
    pub(super) fn follow(&mut self, chain: &Chain) {
        if self.is_settled() {
            return;
        }
        let last = chain.records.len() - 1;
        for grant in &chain.removed[last] {
            self.undisputed.remove(grant);
        }
        if !self.has_won && chain.records[last].term().is_some() {
            self.has_won = beats(&chain.records, &self.dropped.records);
        }
        let roster = &chain.roster;
        self.removals.retain(|record| !roster.has_settled(*record));
        if self.has_won && self.is_harmless(roster) {
            self.removals.clear();
        }
    }

    fn is_harmless(&self, roster: &Roster) -> bool {
        let mut disputed = roster.grants();
        disputed.retain(|grant| !self.relies_on(*grant, roster));
        // An archive lets nobody in, so a dropped move casts no doubt on anything else.
        let mut removed = self.dropped.removed[self.shared..].iter().flatten();
        disputed.is_empty()
            || removed.all(|grant| matches!(grant, Grant::Archive(_)) && !disputed.contains(grant))
    }

    /// The owner key has chosen the sequencer, and both must be able to end the dispute.
    pub(super) fn relies_on(&self, grant: Grant, roster: &Roster) -> bool {
        self.is_settled()
            || self.undisputed.contains(&grant)
            || grant == Grant::Archive(roster.sequencer())
            || grant == Grant::Link(roster.owner_key())
    }

    pub(super) fn is_settled(&self) -> bool {
        self.removals.is_empty()
    }

    pub(super) fn is_unsettled(&self, record: &Record) -> bool {
        self.removals.contains(&record.hash())
    }

    pub(super) fn records(&self) -> &[Record] {
        &self.dropped.records[self.shared..]
    }

    pub(super) const fn dropped(&self) -> &Arc<Chain> {
        &self.dropped
    }

    pub(super) const fn shared(&self) -> usize {
        self.shared
    }
}
