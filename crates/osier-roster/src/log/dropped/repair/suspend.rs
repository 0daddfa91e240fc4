//! A dropped removal may have been invented by whoever has the old server, so a sequencer only suspends what it has removed.

use std::collections::BTreeSet;

use super::Repair;
use crate::{
    amendment::Amendment,
    change::Change,
    grant::Grant,
    record::Record,
    roster::LinkKind,
    sequencer::{CutOf, cuts_of},
};

impl Repair<'_> {
    pub(super) fn suspend(
        &mut self,
        record: &Record,
        removed: &BTreeSet<Grant>,
        cut_of: CutOf<'_>,
    ) {
        let roster = &self.chain.roster;
        let mut grants = BTreeSet::new();
        for grant in removed.difference(&self.kept) {
            grants.extend(self.with_offspring(*grant));
        }
        grants = &grants & &roster.suspendable_grants();

        let is_by_live_device = record
            .request()
            .is_some_and(|request| roster.live_member_of(request.signer()).is_some());
        if !self.dropped.is_witnessed() && !is_by_live_device {
            return;
        }
        let writers = roster.writers_removed_by(&grants);
        let cuts = cuts_of(&writers, cut_of);
        if self.amend(
            self.sequencer.now,
            Amendment::Suspend {
                removal: record.hash(),
                grants,
                cuts,
            },
        ) {
            self.writers.extend(writers);
        }
    }

    /// A grant, and the ways back in that its holder may have made on this branch.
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
            match request.change() {
                Change::OpenDeviceLink(key) if devices.contains(&request.signer()) => {
                    _ = links.insert(*key);
                }
                // The removal has closed this invite, because the removed may know it.
                Change::Join { .. } if request.link().map(Grant::Link) == Some(grant) => {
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
