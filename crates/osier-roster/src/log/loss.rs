//! What a node has lost with a branch that a term has dropped (`ROS-17`, `ROS-18`).
//!
//! It depends only on that branch and the chain, and not on the terms that have come between them.
//!
//! Lost removals are found in the records, and not by comparing member lists. If a term drops a join too, the
//! member is absent from both lists, but its invite is open again.

use std::collections::BTreeSet;

use super::Chain;
use crate::{
    change::{Change, link_key},
    record::{Body, Record},
    removal::Removal,
    request::Request,
    roster::Roster,
};

#[derive(Debug, Clone)]
pub(super) struct Loss {
    dropped: Chain,
    /// How many records the chain has in common with it.
    shared: usize,
    /// Those that nobody has repeated, and what the removed have granted since. Some take nothing from the
    /// roster for now, but a removed device may yet join.
    removals: BTreeSet<Removal>,
}

impl Loss {
    /// `None` if the chain has all records of the branch.
    pub(super) fn new(dropped: Chain, chain: &Chain) -> Option<Self> {
        let mut hashes = dropped.records.iter().map(Record::hash);
        let shared = hashes.position(|hash| !chain.positions.contains_key(&hash))?;
        let all = dropped.removals[shared..].iter().flatten();
        let mut removals: BTreeSet<Removal> = all.copied().collect();
        removals.retain(|removal| !dropped.roster.still_grants(*removal));
        // No removal has had to close a link that was used up or had expired, and now it is open again.
        let is_about_members = |removal: &Removal| !matches!(removal, Removal::Archive(_));
        if removals.iter().any(is_about_members) {
            let closed = dropped.roster.links_closed_from(shared);
            removals.extend(closed.map(Removal::Link));
        }
        let mut loss = Self {
            dropped,
            shared,
            removals,
        };
        loss.follow(chain, shared);
        Some(loss)
    }

    /// The loss against a chain that has replaced the former one.
    pub(super) fn against(self, chain: &Chain) -> Option<Self> {
        Self::new(self.dropped, chain)
    }

    /// Takes in the chain's records from `start` on.
    pub(super) fn follow(&mut self, chain: &Chain, start: usize) {
        for (record, removals) in chain.records[start..].iter().zip(&chain.removals[start..]) {
            match record.body() {
                Body::Change { request, .. } if self.is_suspect(request, &chain.roster) => {
                    let mut granted = grants(request);
                    granted.retain(|grant| !self.dropped.roster.still_grants(*grant));
                    self.removals.extend(granted);
                    continue;
                }
                Body::Term(term) => {
                    let chosen = term.draft().sequencer.node;
                    self.removals.remove(&Removal::Archive(chosen));
                }
                Body::Change { .. } | Body::Expiry => {}
            }
            for repeated in removals {
                self.removals.remove(repeated);
            }
        }
    }

    /// Whether a request rests on something that the dropped branch has removed.
    fn is_suspect(&self, request: &Request, roster: &Roster) -> bool {
        let signer = request.signer();
        let is_removed = self.has(Removal::Device(signer));
        if let Some(link) = request.link() {
            // Whoever has joined on both branches is no stranger.
            let is_known = self.dropped.roster.still_grants(Removal::Device(signer));
            return !is_known && (self.has(Removal::Link(link)) || is_removed);
        }
        let has_lost_the_right = match (request.change(), roster.member_of(signer)) {
            (Change::KeepDevices(_) | Change::ReplaceRecovery(_), _) => {
                self.has(Removal::Link(link_key(signer)))
            }
            (Change::OpenDeviceLink(_) | Change::Leave, _) | (_, None) => false,
            (Change::AddReader { topic, .. }, Some(admin)) => {
                self.has(Removal::Admin(admin)) || self.has(Removal::Reader(*topic, admin))
            }
            (_, Some(admin)) => self.has(Removal::Admin(admin)),
        };
        has_lost_the_right || is_removed
    }

    pub(super) fn has(&self, removal: Removal) -> bool {
        self.removals.contains(&removal)
    }

    pub(super) const fn removals(&self) -> &BTreeSet<Removal> {
        &self.removals
    }

    pub(super) fn records(&self) -> &[Record] {
        &self.dropped.records[self.shared..]
    }

    pub(super) const fn shared(&self) -> usize {
        self.shared
    }
}

/// The removals that would undo the access that a request gives.
fn grants(request: &Request) -> Vec<Removal> {
    let device = Removal::Device(request.signer());
    match request.change() {
        Change::Join { recovery, .. } => vec![device, Removal::Link(*recovery)],
        Change::AddDevice { .. } => vec![device],
        Change::OpenDeviceLink(key) | Change::ReplaceRecovery(key) | Change::Invite { key, .. } => {
            vec![Removal::Link(*key)]
        }
        Change::AddReader { topic, member } => vec![Removal::Reader(*topic, *member)],
        Change::AddAdmin(member) => vec![Removal::Admin(*member)],
        Change::SetArchive(server) => vec![Removal::Archive(server.node)],
        Change::KeepDevices(_)
        | Change::Leave
        | Change::CloseInvite(_)
        | Change::RemoveMember { .. }
        | Change::CreateTopic(_)
        | Change::RenameTopic { .. }
        | Change::RemoveTopic(_)
        | Change::RemoveReader { .. }
        | Change::Retract { .. }
        | Change::RemoveAdmin(_)
        | Change::RemoveArchive(_) => Vec::new(),
    }
}
