//! A dropped removal may have been invented by whoever has the old server, so a sequencer only suspends what it has removed.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{NodeId, TopicId};

use super::Repair;
use crate::{
    amendment::{Amendment, Proposal, Revision},
    change::Change,
    grant::Grant,
    log::LostCut,
    record::{Body, Record},
    roster::LinkKind,
    sequencer::cuts_of,
};

impl Repair<'_> {
    pub(super) fn suspend(&mut self, record: &Record, removed: &BTreeSet<Grant>) {
        let roster = &self.chain.roster;
        let mut grants = BTreeSet::new();
        for grant in removed.difference(&self.kept) {
            grants.extend(self.with_offspring(*grant));
        }
        let suspects: BTreeSet<NodeId> = grants
            .iter()
            .filter_map(|grant| match grant {
                Grant::Device(node) if roster.has_sibling(*node) => Some(*node),
                _ => None,
            })
            .collect();
        let doubts = self.retractions_by(&grants);
        grants = &grants & &roster.suspendable_grants();

        let is_by_live_device = record
            .request()
            .is_some_and(|request| roster.live_member_of(request.signer()).is_some());
        if !self.dropped.is_witnessed() && !is_by_live_device || roster.has_settled(record.hash()) {
            return;
        }
        let writers = roster.writers_removed_by(&grants);
        // The suspension ends the halt of the nodes that have kept the text, so these go first.
        for doubt in doubts {
            self.amend(self.sequencer.now, doubt);
        }
        for device in &suspects {
            self.dispute_repeated_cuts(*device);
        }

        let mut revisions = BTreeMap::new();
        for &(topic, device) in &writers {
            let revision = self.read_cut(topic, device, suspects.contains(&device));
            revisions.extend(revision.map(|revision| ((topic, device), revision)));
        }
        let cut_of = |topic, device| {
            revisions
                .get(&(topic, device))
                .map_or_default(|revision| revision.cut.clone())
        };
        let cuts = cuts_of(&writers, &cut_of);
        self.amend(
            self.sequencer.now,
            Amendment::Suspend {
                removal: record.hash(),
                grants,
                cuts,
            },
        );
        for revision in revisions.values() {
            self.record_dispute(revision);
        }
    }

    pub(super) fn read_cut(
        &mut self,
        topic: TopicId,
        device: NodeId,
        is_suspect: bool,
    ) -> Option<Revision> {
        let dropped = self.dropped.chain.roster.cut(topic, device);
        let lost = LostCut {
            topic,
            device,
            is_suspect: is_suspect && dropped.is_some(),
            dropped: dropped.unwrap_or_default(),
            present: self.chain.roster.cut(topic, device),
        };
        // One branch may end a device's writing first, and remove it later.
        let is_suspect = lost.is_suspect;
        self.lost_cuts
            .entry((topic, device))
            .or_insert(lost)
            .is_suspect |= is_suspect;
        (self.read)(topic, device)
    }

    /// What the holders of these grants have retracted as admins on this branch.
    fn retractions_by(&self, grants: &BTreeSet<Grant>) -> Vec<Amendment> {
        let mut doubts = Vec::new();
        for record in &self.chain.records[self.shared..] {
            if let Body::Change { request, .. } = record.body()
                && self.acts_by(request.signer(), grants)
                && !self.dropped.chain.requests.contains_key(&request.hash())
            {
                match *request.change() {
                    Change::Retract { topic, message } => doubts.push(Amendment::Propose {
                        dropped: record.hash(),
                        proposal: Proposal::Disputed { topic, message },
                    }),
                    Change::Erase(_) => doubts.push(Amendment::Reinstate(record.hash())),
                    _ => {}
                }
            }
        }
        doubts
    }

    /// Whether a device needs one of these grants to act as an admin.
    fn acts_by(&self, device: NodeId, grants: &BTreeSet<Grant>) -> bool {
        let role = self.chain.roster.member_of(device).map(Grant::Admin);
        grants.contains(&Grant::Device(device)) || role.is_some_and(|role| grants.contains(&role))
    }

    /// A grant, and the ways back in that its holder may have made on this branch, for itself or for others.
    fn with_offspring(&self, grant: Grant) -> BTreeSet<Grant> {
        let roster = &self.chain.roster;
        let mut grants = BTreeSet::from([grant]);
        if let Grant::Member(member) = grant {
            grants.extend(roster.all_of(member).unwrap_or_default());
        }
        let mut devices = BTreeSet::new();
        let mut links = BTreeSet::new();
        match grant {
            Grant::Device(node) => _ = devices.insert(node),
            Grant::Link(key) => _ = links.insert(key),
            _ => {}
        }
        for record in &self.chain.records[self.shared..] {
            // A carried request was known to whoever asked for the removal.
            let Some(request) = record
                .request()
                .filter(|request| !self.dropped.chain.requests.contains_key(&request.hash()))
            else {
                continue;
            };
            let is_by_holder =
                devices.contains(&request.signer()) || self.acts_by(request.signer(), &grants);
            match request.change() {
                Change::Invite { key, .. } if is_by_holder => _ = links.insert(*key),
                Change::AddReader { topic, member } if is_by_holder => {
                    grants.insert(Grant::Reader(*topic, *member));
                }
                Change::AddAdmin(member) if is_by_holder => {
                    grants.insert(Grant::Admin(*member));
                }
                Change::SetArchive(server)
                    if is_by_holder && !self.kept.contains(&Grant::Archive(server.node)) =>
                {
                    grants.insert(Grant::Archive(server.node));
                }
                Change::OpenDeviceLink(key) if devices.contains(&request.signer()) => {
                    _ = links.insert(*key);
                }
                // The removed has made this invite, or may know it.
                Change::Join { .. } if request.link().is_some_and(|key| links.contains(&key)) => {
                    let member = roster.member_of(request.signer());
                    grants.extend(
                        member
                            .and_then(|member| roster.all_of(member).ok())
                            .unwrap_or_default(),
                    );
                }
                Change::AddDevice { .. }
                    if request
                        .link()
                        .is_some_and(|key| links.contains(&key) && key != roster.owner_key()) =>
                {
                    devices.insert(request.signer());
                }
                _ => {}
            }
        }
        for (key, link) in roster.links() {
            if matches!(link.kind, LinkKind::Invite { device, .. } if devices.contains(&device) || grant == Grant::Admin(link.maker))
            {
                links.insert(*key);
            }
        }
        grants.extend(
            devices
                .into_iter()
                .flat_map(|node| [Grant::Device(node), Grant::Archive(node)]),
        );
        grants.extend(links.into_iter().map(Grant::Link));
        grants
    }
}
