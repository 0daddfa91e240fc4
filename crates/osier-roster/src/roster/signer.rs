//! Who asks for a change, and which record the request must name as its *base* (`ROS-5`).
//!
//! A recorded request is stale or has no effect, so none applies twice. No change moves the base of a removal by a
//! higher authority. If all requests named the last change, a member could put off its own removal by making
//! changes all the time.

use osier_core::{MemberId, NodeId, RecordHash};

use super::{LinkKind, Place, Roster};
use crate::{
    change::{Change, link_key},
    grant::Grant,
    refusal::Refusal,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Signer {
    /// A device that a link vouches for.
    Newcomer(NodeId),
    /// A member's device, about that member.
    Device(MemberId),
    /// A member's recovery link, which outranks its devices.
    RecoveryLink(MemberId),
    /// The owner's recovery link, about lost records.
    OwnerKey,
    /// The device of an admin or the owner, about the space.
    Manager(MemberId),
}

impl Roster {
    pub(super) fn signer(&self, key: NodeId, change: &Change) -> Result<Signer, Refusal> {
        let as_device = self.live_member_of(key).ok_or(Refusal::NotMember);
        let as_recovery_link = || {
            let link = self.open_link(link_key(key)).ok();
            let link = link.filter(|link| link.kind == LinkKind::Recovery)?;
            Some(Signer::RecoveryLink(link.maker))
        };
        match change {
            Change::Join { .. } | Change::AddDevice { .. } => Ok(Signer::Newcomer(key)),
            Change::OpenDeviceLink(_) | Change::Leave => as_device.map(Signer::Device),
            // Anybody can name another's node id as a link's key, but only the node can make it a device.
            Change::KeepDevices(_) => match as_device {
                Ok(member) => Ok(Signer::Device(member)),
                Err(refusal) => as_recovery_link().ok_or(refusal),
            },
            Change::ReplaceRecovery(_) => as_recovery_link().ok_or(Refusal::NotRecoveryLink),
            Change::AcceptLoss(_) if link_key(key) == self.owner_key() => Ok(Signer::OwnerKey),
            Change::AcceptLoss(_) => Err(Refusal::NotOwnerKey),
            Change::Invite { .. }
            | Change::CloseInvite(_)
            | Change::RemoveMember { .. }
            | Change::CreateTopic(_)
            | Change::RenameTopic { .. }
            | Change::RemoveTopic(_)
            | Change::AddReader { .. }
            | Change::RemoveReader { .. }
            | Change::Retract { .. }
            | Change::AddAdmin(_)
            | Change::RemoveAdmin(_)
            | Change::SetArchive(_)
            | Change::RemoveArchive(_)
            | Change::Upgrade
            | Change::Settle { .. }
            | Change::DismissLoss
            | Change::Erase(_) => {
                let member = as_device?;
                if !self.is_admin(member) {
                    return Err(Refusal::NotAdmin);
                }
                Ok(Signer::Manager(member))
            }
        }
    }

    /// A signer that may not ask gets a base that no recorded request has, so that the sequencer does not take its
    /// request for a retry, and tells it why.
    pub(crate) fn base(&self, key: NodeId, change: &Change) -> RecordHash {
        match self.signer(key, change) {
            Ok(signer) => self.base_of(signer),
            Err(_) => self.head.hash,
        }
    }

    /// Only a term or the device's own removal moves it, so a crowd can join at once.
    pub(crate) fn admission_base(&self, device: NodeId) -> RecordHash {
        self.base_of(Signer::Newcomer(device))
    }

    /// A term moves every base, so that no request of a dropped branch can be used again.
    pub(super) fn base_of(&self, signer: Signer) -> RecordHash {
        let last = match signer {
            Signer::Newcomer(device) => {
                let end = self
                    .devices
                    .get(&device)
                    .and_then(|known| known.state.end());
                end.or(self.suspended_at(Grant::Device(device)))
                    .unwrap_or(self.term)
            }
            Signer::Device(member) => self.members[&member].last_own,
            Signer::RecoveryLink(member) => self.members[&member].last_by_recovery,
            // The owner gives up what it has not repeated, so a sequencer must not leave out the repeats. A
            // request that is recorded has no effect again.
            Signer::OwnerKey => self.last_removal,
            Signer::Manager(member) if member == self.owner => self.last_by_owner,
            Signer::Manager(_) => self.last_by_admin,
        };
        last.max(self.term).hash
    }

    /// Moves the signer's base, and those of lower authorities. A newcomer's moves when it is removed.
    pub(super) fn move_bases(&mut self, signer: Signer, place: Place) {
        match signer {
            Signer::Newcomer(_) | Signer::OwnerKey => {}
            Signer::Device(member) => self.member_mut(member).last_own = place,
            Signer::RecoveryLink(member) => {
                let member = self.member_mut(member);
                member.last_own = place;
                member.last_by_recovery = place;
            }
            Signer::Manager(member) => {
                self.last_by_admin = place;
                if member == self.owner {
                    self.last_by_owner = place;
                }
            }
        }
    }
}
