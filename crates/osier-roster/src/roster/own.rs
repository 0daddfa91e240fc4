//! What a member may change about itself (`ROS-9`).

use std::collections::BTreeSet;

use osier_core::{MemberId, NodeId};

use super::{Link, LinkKind, MemberRole, Roster};
use crate::{
    change::{Change, Readers},
    grant::Grant,
    limit::MEMBER_DEVICES_MAX,
    refusal::{Limited, Refusal, require_room},
};

impl Roster {
    pub(super) fn permit_own(
        &self,
        member: MemberId,
        change: &Change,
    ) -> Result<BTreeSet<Grant>, Refusal> {
        match change {
            Change::OpenDeviceLink(key) => {
                self.require_unused(*key)?;
                self.require_room_for_device(member)?;
                self.require_room_for_keys(1)?;
                self.members[&member]
                    .device_links
                    .require_room(Limited::DeviceLinks)?;
                Ok(BTreeSet::new())
            }
            Change::KeepDevices(kept) => self.keep_devices(member, kept),
            Change::ReplaceRecovery(_) if member == self.owner => Err(Refusal::OwnerKeyNeedsTerm),
            Change::ReplaceRecovery(key) => {
                self.require_unused(*key)?;
                self.require_room_for_recovery(member)?;
                Ok([Grant::Link(self.members[&member].recovery)].into())
            }
            Change::Leave => self.all_of(member),
            _ => unreachable!("`signer` has sorted the changes"),
        }
    }

    /// Also closes the links that a removed device may know.
    fn keep_devices(
        &self,
        member: MemberId,
        kept: &BTreeSet<NodeId>,
    ) -> Result<BTreeSet<Grant>, Refusal> {
        let devices = &self.members[&member].devices;
        if let Some(stranger) = kept.difference(devices).next() {
            return Err(Refusal::UnknownDevice(*stranger));
        }
        let mut removals = BTreeSet::new();
        for device in devices.difference(kept) {
            if *device == self.sequencer {
                return Err(Refusal::IsSequencer);
            }
            removals.insert(Grant::Device(*device));
            // A refusal would let a stolen device of the owner stay by making itself an archive.
            if self.archives.contains_key(device) {
                removals.insert(Grant::Archive(*device));
            }
        }
        removals.extend(self.links_where(|link| match link.kind {
            LinkKind::Invite { device, .. } => link.maker == member && !kept.contains(&device),
            LinkKind::Device => link.maker == member,
            LinkKind::Recovery => false,
        }));
        if removals.is_empty() {
            return Err(Refusal::NoEffect);
        }
        Ok(removals)
    }

    /// Everything that ends with a membership. A member who returns gets none of it back.
    pub(crate) fn all_of(&self, id: MemberId) -> Result<BTreeSet<Grant>, Refusal> {
        let member = self.known_member(id)?;
        let mut removals = BTreeSet::from([Grant::Member(id)]);
        match member.role {
            MemberRole::Owner => return Err(Refusal::OwnerStays),
            MemberRole::Admin => _ = removals.insert(Grant::Admin(id)),
            MemberRole::Member => {}
        }
        removals.extend(member.devices.iter().copied().map(Grant::Device));
        removals.extend(self.links_where(|link| link.maker == id));
        for (topic, state) in &self.topics {
            if matches!(&state.readers, Readers::Listed(members) if members.contains(&id)) {
                removals.insert(Grant::Reader(*topic, id));
            }
        }
        Ok(removals)
    }

    pub(super) fn require_room_for_device(&self, member: MemberId) -> Result<(), Refusal> {
        let is_own = |link: &Link| link.kind == LinkKind::Device && link.maker == member;
        let count = self.members[&member].devices.len() + self.links_where(is_own).count();
        require_room(count, MEMBER_DEVICES_MAX, Limited::Devices)
    }

    pub(super) fn require_room_for_recovery(&self, member: MemberId) -> Result<(), Refusal> {
        self.members[&member]
            .recoveries
            .require_room(Limited::Recoveries)
    }
}
