//! Whether a link may admit a device (`ROS-7`, `ROS-8`).

use osier_core::{LinkKey, NodeId, Timestamp};

use super::{DeviceState, Link, LinkKind, Roster};
use crate::{
    change::Change,
    grant::Grant,
    refusal::{LinkEnd, Refusal},
    request::Request,
};

impl Roster {
    pub(super) fn permit_admission(
        &self,
        device: NodeId,
        request: &Request,
        time: Timestamp,
    ) -> Result<(), Refusal> {
        if self.live_member_of(device).is_some() {
            return Err(Refusal::AlreadyMember);
        }
        if self.is_erased(device) {
            return Err(Refusal::DeviceErased);
        }
        let link = self.link_at(request.link().ok_or(Refusal::UnknownLink)?, time)?;
        if self.author_of(device).is_some() {
            self.require_no_eraser(&|other| other == device)?;
        }
        match (request.change(), link.kind) {
            (Change::Join { recovery, .. }, LinkKind::Invite { uses, position, .. }) => {
                self.permit_return(device, (uses, position))?;
                self.require_unused(*recovery)?;
                self.require_room_for_keys(2)
            }
            // The device takes the place of the link, which was counted when it was opened.
            (Change::AddDevice { .. }, LinkKind::Device) => self.require_unbound(device, link),
            (Change::AddDevice { .. }, LinkKind::Recovery) => {
                self.require_unbound(device, link)?;
                self.require_room_for_device(link.maker)?;
                if self.is_owners_recovery(request) {
                    return Ok(());
                }
                self.require_room_for_recovery(link.maker)?;
                self.require_room_for_keys(1)
            }
            _ => Err(Refusal::WrongLink),
        }
    }

    /// Whether the owner's recovery link asks for this, which is beyond the limits of the space.
    /// Otherwise a stolen device could fill the space, and keep the owner out.
    pub(super) fn is_owners_recovery(&self, request: &Request) -> bool {
        request.link() == Some(self.owner_key())
            || matches!(request.change(), Change::AcceptLoss(_))
    }

    /// A link that is open at a time on the sequencer's clock.
    pub fn link_at(&self, key: LinkKey, time: Timestamp) -> Result<&Link, Refusal> {
        let link = self.open_link(key)?;
        if link.has_expired(time) {
            return Err(Refusal::LinkClosed(LinkEnd::Expired));
        }
        Ok(link)
    }

    /// A link that no record has closed.
    pub fn open_link(&self, key: LinkKey) -> Result<&Link, Refusal> {
        if let Some(end) = self.closed_links.get(&key) {
            return Err(Refusal::LinkClosed(*end));
        }
        if self.is_suspended(Grant::Link(key)) {
            return Err(Refusal::LinkClosed(LinkEnd::Withdrawn));
        }
        self.links.get(&key).ok_or(Refusal::UnknownLink)
    }

    /// A device that comes back brings back its member, with a recovery link of its choice. So it needs an invite
    /// that an admin has made for one person, knowing of the removal. A thief could use any other.
    fn permit_return(&self, device: NodeId, (uses, made_at): (u32, usize)) -> Result<(), Refusal> {
        let Some(known) = self.devices.get(&device) else {
            return Ok(());
        };
        match known.state {
            DeviceState::Removed(removed) if !self.members.contains_key(&known.member) => {
                if uses == 1 && made_at > removed.position {
                    Ok(())
                } else {
                    Err(Refusal::DeviceRemoved)
                }
            }
            _ => Err(Refusal::DeviceBound(known.member)),
        }
    }

    fn require_unbound(&self, device: NodeId, link: &Link) -> Result<(), Refusal> {
        match self.member_of(device) {
            Some(member) if member != link.maker => Err(Refusal::DeviceBound(member)),
            Some(_) | None => Ok(()),
        }
    }
}
