//! The first term, and whether another may follow (`ROS-14`).

use std::collections::{BTreeMap, BTreeSet};

use osier_core::NodeId;

use super::{MemberRole, Place, Roster};
use crate::{
    change::Server,
    grant::Grant,
    record::Record,
    refusal::Refusal,
    term::{Term, TermDraft},
};

impl Roster {
    /// The roster after a first record. The owner's id names its first device.
    pub(crate) fn found(record: &Record) -> Result<Self, Refusal> {
        let term = record.term().filter(|_| record.prev().is_none());
        let term = term.ok_or(Refusal::Stale)?;
        let draft = term.draft();
        if term.is_transfer() {
            return Err(Refusal::NotOwnerKey);
        }
        if record.signer() != draft.sequencer.node {
            return Err(Refusal::NotSequencer(record.signer()));
        }
        let place = Place {
            position: 0,
            hash: record.hash(),
        };
        let mut roster = Self {
            space: place.hash,
            head: place,
            term: place,
            term_number: None,
            owner: draft.owner,
            sequencer: draft.sequencer.node,
            last_by_owner: place,
            last_by_admin: place,
            last_removal: place,
            last_exclusion: place,
            last_amendment: place,
            is_upgraded: false,
            members: BTreeMap::new(),
            devices: BTreeMap::new(),
            strays: BTreeSet::new(),
            proposals: BTreeMap::new(),
            links: BTreeMap::new(),
            closed_links: BTreeMap::new(),
            archives: BTreeMap::new(),
            former_archives: BTreeMap::new(),
            topics: BTreeMap::new(),
            removed_topics: BTreeSet::new(),
            appointed: BTreeSet::new(),
            accepted_losses: BTreeSet::new(),
            answered_removals: BTreeSet::new(),
            suspensions: BTreeMap::new(),
            revisions: BTreeMap::new(),
            outdated: BTreeMap::new(),
            erasures: BTreeMap::new(),
            device_count: 0,
        };
        let device = NodeId::from_bytes(*draft.owner.as_bytes());
        roster.add_member(draft.owner, draft.owner_key, place);
        roster.add_device(device, draft.owner);
        roster.begin_term(term, &BTreeSet::new(), place);
        Ok(roster)
    }

    /// The next term as it would be if nothing changed. `now_us` is the wall clock in microseconds.
    pub fn next_term(&self, now_us: u64) -> TermDraft {
        let lowest = self.term_number.map_or(0, |last| last.saturating_add(1));
        TermDraft {
            number: now_us.max(lowest),
            continues: Some(self.head.hash),
            sequencer: Server {
                node: self.sequencer,
                addresses: self.archives[&self.sequencer].clone(),
            },
            owner: self.owner,
            owner_key: self.owner_key(),
        }
    }

    pub(crate) fn permit_term(&self, term: &Term) -> Result<BTreeSet<Grant>, Refusal> {
        let draft = term.draft();
        if term.signer() != self.owner_key() {
            return Err(Refusal::NotOwnerKey);
        }
        if draft.continues != Some(self.head.hash) {
            return Err(Refusal::Stale);
        }
        let mut removals = BTreeSet::new();
        if draft.owner != self.owner {
            // With a key of its choice, the owner could add a device to any member.
            if draft.owner_key != self.known_member(draft.owner)?.recovery {
                return Err(Refusal::WrongHeirKey);
            }
        } else if term.is_transfer() {
            self.require_unused(draft.owner_key)?;
            removals.insert(Grant::Link(term.signer()));
        } else if let Some(last) = self.term_number.filter(|last| draft.number <= *last) {
            return Err(Refusal::TermNumber(last));
        }
        // It may be dead or hostile. The owner can appoint it again.
        if draft.sequencer.node != self.sequencer {
            removals.insert(Grant::Archive(self.sequencer));
        }
        Ok(removals)
    }

    pub(super) fn begin_term(&mut self, term: &Term, removals: &BTreeSet<Grant>, place: Place) {
        let draft = term.draft();
        self.remove_all(removals, place);
        self.member_mut(self.owner).role = MemberRole::Admin;
        self.owner = draft.owner;
        self.member_mut(draft.owner).role = MemberRole::Owner;
        self.set_recovery(draft.owner, draft.owner_key);
        self.sequencer = draft.sequencer.node;
        self.archives
            .insert(self.sequencer, draft.sequencer.addresses.clone());
        for grant in self.essential_grants() {
            self.suspensions.remove(&grant);
        }
        self.term = place;
        self.term_number = (!term.is_transfer()).then_some(draft.number);
    }
}
