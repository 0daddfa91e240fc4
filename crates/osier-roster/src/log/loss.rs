//! What a node has lost with a branch that a term has dropped (`ROS-17`, `ROS-18`).
//!
//! A removed device is free on the new branch. It can add devices, invite guests, use dropped keys again and even
//! remove itself, so no record there shows that its removal was repeated. The node therefore relies on nothing that
//! was granted after the branches parted, until nothing of that is left or the owner has accepted the loss.

use std::collections::BTreeSet;

use osier_core::RecordHash;

use super::Chain;
use crate::{grant::Grant, record::Record};

#[derive(Debug, Clone)]
pub(super) struct Loss {
    /// Those that the chain lacks.
    records: Vec<Record>,
    /// Those of them that have removed something, and are not settled.
    removals: BTreeSet<RecordHash>,
    /// What was granted where the branches parted, and has been removed on neither.
    undisputed: BTreeSet<Grant>,
    /// How many of the first records the chain has had in common with the branch ever since.
    shared: usize,
}

impl Loss {
    /// `trunk` has the records that both branches have.
    pub(super) fn new(dropped: &Chain, trunk: &Chain) -> Self {
        let shared = trunk.records.len();
        let mut loss = Self {
            records: dropped.records[shared..].to_vec(),
            removals: BTreeSet::new(),
            undisputed: trunk.roster.grants().collect(),
            shared,
        };
        let mut has_removed_a_newcomer = false;
        for (record, removed) in loss.records.iter().zip(&dropped.removed[shared..]) {
            if !removed.is_empty() {
                loss.removals.insert(record.hash());
            }
            for grant in removed {
                loss.undisputed.remove(grant);
                if let Grant::Device(node) = grant {
                    has_removed_a_newcomer |= trunk.roster.member_of(*node).is_none();
                }
            }
        }
        for (key, link) in trunk.roster.links() {
            // No removal has had to close a link that was used up. And every invite admits a device that the
            // new branch has never seen.
            let was_closed = !dropped.roster.links().contains_key(key);
            if was_closed || (has_removed_a_newcomer && link.is_invite()) {
                loss.undisputed.remove(&Grant::Link(*key));
            }
        }
        loss
    }

    /// Another term has replaced the records after `trunk`. Its branch may be the dropped one, or may give their
    /// keys another meaning.
    pub(super) fn rewind(&mut self, trunk: &Chain, chain: &Chain) {
        self.records.retain(|record| !chain.has(record.hash()));
        self.removals.retain(|record| !chain.has(*record));
        let granted: BTreeSet<Grant> = trunk.roster.grants().collect();
        self.undisputed.retain(|grant| granted.contains(grant));
        self.shared = self.shared.min(trunk.records.len());
    }

    /// Takes in the chain's records from `start` on.
    pub(super) fn follow(&mut self, chain: &Chain, start: usize) {
        let roster = &chain.roster;
        self.removals
            .retain(|record| !roster.has_accepted_loss_of(*record));
        if self.is_settled() {
            return self.undisputed.clear();
        }
        for grant in chain.removed[start..].iter().flatten() {
            self.undisputed.remove(grant);
        }
        // The owner key has chosen it.
        self.undisputed.insert(Grant::Archive(roster.sequencer()));
        if roster.grants().all(|grant| self.relies_on(grant)) {
            self.removals.clear();
        }
    }

    pub(super) fn relies_on(&self, grant: Grant) -> bool {
        self.is_settled() || self.undisputed.contains(&grant)
    }

    pub(super) fn is_settled(&self) -> bool {
        self.removals.is_empty()
    }

    pub(super) fn is_unsettled(&self, record: &Record) -> bool {
        self.removals.contains(&record.hash())
    }

    pub(super) fn records(&self) -> &[Record] {
        &self.records
    }

    pub(super) const fn shared(&self) -> usize {
        self.shared
    }
}
