//! What a node has lost with a branch that a term has dropped (`ROS-17`, `ROS-18`).
//!
//! Lost removals are found in the records, and not by comparing member lists. If a term drops a join too, the
//! member is absent from both lists, but its invite is open again.

use std::collections::BTreeSet;

use super::{Chain, Recipient};
use crate::{record::Record, removal::Removal, roster::Roster};

#[derive(Debug, Clone)]
pub(super) struct Loss {
    records: Vec<Record>,
    /// The roster at the end of the dropped branch.
    roster: Roster,
    /// How many records the chain has had in common with that branch ever since.
    shared: usize,
    /// Those that nobody has repeated.
    removals: BTreeSet<Removal>,
    /// Those of them that the chain now contradicts. The others wait, since a removed device may yet join.
    open: BTreeSet<Removal>,
}

impl Loss {
    pub(super) fn new(mut dropped: Chain, shared: usize) -> Self {
        let roster = dropped.roster;
        let mut removals: BTreeSet<Removal> = dropped.removals.drain(shared..).flatten().collect();
        removals.retain(|removal| !roster.still_grants(*removal));
        // No removal has had to close a link that was used up or had expired, and now it is open again.
        let is_about_members = |removal: &Removal| !matches!(removal, Removal::Archive(_));
        if removals.iter().any(is_about_members) {
            removals.extend(roster.links_closed_from(shared).map(Removal::Link));
        }
        Self {
            records: dropped.records.split_off(shared),
            roster,
            shared,
            removals,
            open: BTreeSet::new(),
        }
    }

    /// Takes in the chain's records from `start` on. They may have replaced others.
    pub(super) fn update(&mut self, chain: &Chain, start: usize) {
        self.shared = self.shared.min(start);
        // A later term may continue the dropped branch.
        self.records
            .retain(|record| !chain.positions.contains_key(&record.hash()));
        for repeated in chain.removals[start..].iter().flatten() {
            // Closing a link does not remove those who have come in meanwhile.
            if !matches!(repeated, Removal::Link(_)) {
                self.removals.remove(repeated);
            }
        }
        let granted = self.removals.iter().copied();
        self.open = granted
            .filter(|removal| chain.roster.still_grants(*removal))
            .collect();
        if self.removals.is_empty() {
            return;
        }
        for (device, link) in chain.roster.admissions() {
            let device = Removal::Device(device);
            if self.removals.contains(&Removal::Link(link)) && !self.roster.still_grants(device) {
                self.open.insert(device);
            }
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.records.is_empty() && self.removals.is_empty()
    }

    pub(super) fn is_open(&self) -> bool {
        !self.open.is_empty()
    }

    pub(super) fn records(&self) -> &[Record] {
        &self.records
    }

    pub(super) const fn open_removals(&self) -> &BTreeSet<Removal> {
        &self.open
    }

    pub(super) const fn roster(&self) -> &Roster {
        &self.roster
    }

    /// Whoever had no right to all of the dropped branch gets nothing of the new one.
    pub(super) fn records_for(&self, recipient: Recipient) -> usize {
        if self.roster.is_party(recipient) {
            usize::MAX
        } else {
            self.shared
        }
    }
}
