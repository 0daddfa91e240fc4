//! What admins and the owner may change (`ROS-6`, `ROS-10`).

use std::collections::BTreeSet;

use osier_core::{MemberId, NodeId, TopicId, limit::SPACE_TOPICS_MAX};

use super::{Link, MemberRole, Roster, Topic};
use crate::{
    change::{Change, NewTopic, Readers, Server},
    grant::Grant,
    limit::ARCHIVES_MAX,
    refusal::{Limited, Refusal, require_room},
};

impl Roster {
    pub(super) fn permit_management(
        &self,
        admin: MemberId,
        change: &Change,
    ) -> Result<BTreeSet<Grant>, Refusal> {
        let mut removals = BTreeSet::new();
        match change {
            Change::Invite { key, .. } => {
                self.require_unused(*key)?;
                self.require_room_for_keys(1)?;
            }
            Change::CloseInvite(key) => {
                if !self.open_link(*key)?.is_invite() {
                    return Err(Refusal::WrongLink);
                }
                removals.insert(Grant::Link(*key));
            }
            Change::RemoveMember {
                member,
                keeps_invites,
            } => {
                removals = self.all_of(*member)?;
                if self.members[member].role == MemberRole::Admin {
                    self.require_owner(admin)?;
                }
                if !keeps_invites {
                    removals.extend(self.links_where(Link::is_invite));
                }
            }
            Change::CreateTopic(topic) => self.permit_topic(admin, topic)?,
            Change::RenameTopic { topic, name } => {
                self.topic_read_by(admin, *topic)?;
                self.require_unused_name(name)?;
            }
            Change::RemoveTopic(topic) => {
                self.topic_managed_by(admin, *topic)?;
                removals.insert(Grant::Topic(*topic));
            }
            Change::AddReader { topic, member } => {
                self.known_member(*member)?;
                let listed = self.topic_read_by(admin, *topic)?.listed_readers()?;
                require_effect(!listed.contains(member))?;
            }
            Change::RemoveReader { topic, member } => {
                let listed = self.topic_managed_by(admin, *topic)?.listed_readers()?;
                require_effect(listed.contains(member))?;
                removals.insert(Grant::Reader(*topic, *member));
            }
            Change::Retract { topic, message } => {
                let retracted = &self.topic_read_by(admin, *topic)?.retracted;
                require_effect(!retracted.contains(message))?;
            }
            Change::Erase(erased) => self.permit_erasure(admin, *erased)?,
            Change::Settle {
                topic,
                device,
                entries,
                takes,
            } => {
                self.topic_managed_by(admin, *topic)?;
                self.permit_settlement((*topic, *device), *entries, *takes)?;
            }
            _ => {
                self.require_owner(admin)?;
                removals = self.permit_appointment(change)?;
            }
        }
        Ok(removals)
    }

    fn permit_appointment(&self, change: &Change) -> Result<BTreeSet<Grant>, Refusal> {
        let mut removals = BTreeSet::new();
        match change {
            Change::AddAdmin(member) => {
                require_effect(self.known_member(*member)?.role == MemberRole::Member)?;
            }
            Change::RemoveAdmin(member) if *member == self.owner => {
                return Err(Refusal::OwnerStays);
            }
            Change::RemoveAdmin(member) => {
                require_effect(self.known_member(*member)?.role == MemberRole::Admin)?;
                removals.insert(Grant::Admin(*member));
                removals.extend(self.links_where(|link| link.is_invite() && link.maker == *member));
            }
            Change::SetArchive(Server { node, addresses }) => match self.archives.get(node) {
                Some(known) => require_effect(known != addresses)?,
                None => require_room(self.archives.len(), ARCHIVES_MAX, Limited::Archives)?,
            },
            Change::RemoveArchive(node) if *node == self.sequencer => {
                return Err(Refusal::IsSequencer);
            }
            Change::RemoveArchive(node) => {
                require_effect(self.archives.contains_key(node))?;
                removals.insert(Grant::Archive(*node));
            }
            Change::Upgrade => require_effect(!self.is_upgraded())?,
            Change::DismissLoss => require_effect(
                self.topics
                    .values()
                    .any(|topic| topic.loss.before().is_some()),
            )?,
            _ => unreachable!("`signer` has sorted the changes"),
        }
        Ok(removals)
    }

    pub(super) fn permit_acceptance(&self, change: &Change) -> Result<BTreeSet<Grant>, Refusal> {
        let Change::AcceptLoss(records) = change else {
            unreachable!("`signer` has sorted the changes");
        };
        require_effect(!records.is_subset(&self.accepted_losses))?;
        self.require_no_eraser(&|device| {
            self.suspensions
                .get(&Grant::Device(device))
                .is_some_and(|suspension| records.contains(&suspension.removal))
        })?;
        Ok(BTreeSet::new())
    }

    fn permit_topic(&self, maker: MemberId, topic: &NewTopic) -> Result<(), Refusal> {
        self.require_unused_id(topic.id(self.space, maker))?;
        if !topic.readers.includes(maker) {
            return Err(Refusal::NotReader);
        }
        if let Readers::Listed(members) = &topic.readers {
            for member in members {
                self.known_member(*member)?;
            }
        }
        self.require_room_for_topic(&topic.name)
    }

    pub(super) fn require_unused_id(&self, id: TopicId) -> Result<(), Refusal> {
        if self.topics.contains_key(&id) || self.removed_topics.contains(&id) {
            return Err(Refusal::KeyUsed);
        }
        Ok(())
    }

    pub(super) fn require_room_for_topic(&self, name: &str) -> Result<(), Refusal> {
        self.require_unused_name(name)?;
        require_room(self.topics.len(), SPACE_TOPICS_MAX, Limited::Topics)
    }

    pub(super) fn require_unused_name(&self, name: &str) -> Result<(), Refusal> {
        if self.topics.values().any(|topic| topic.name == name) {
            return Err(Refusal::NameUsed);
        }
        Ok(())
    }

    pub(super) fn require_owner(&self, member: MemberId) -> Result<(), Refusal> {
        if member != self.owner {
            return Err(Refusal::NotOwner);
        }
        Ok(())
    }

    fn topic_read_by(&self, admin: MemberId, id: TopicId) -> Result<&Topic, Refusal> {
        let topic = self.topics.get(&id).ok_or(Refusal::UnknownTopic(id))?;
        if !topic.readers.includes(admin) || self.is_suspended(Grant::Reader(id, admin)) {
            return Err(Refusal::NotReader);
        }
        Ok(topic)
    }

    /// The owner can take away from any topic, so that one without an admin among its readers can be removed.
    pub(super) fn topic_managed_by(&self, admin: MemberId, id: TopicId) -> Result<&Topic, Refusal> {
        if admin == self.owner {
            return self.topics.get(&id).ok_or(Refusal::UnknownTopic(id));
        }
        self.topic_read_by(admin, id)
    }

    /// An archive receives every topic. A removal that left it one would end nothing, and look as if it had.
    pub(super) fn require_no_archive(&self, removals: &BTreeSet<Grant>) -> Result<(), Refusal> {
        let mut devices: Vec<NodeId> = Vec::new();
        for removal in removals {
            match removal {
                Grant::Device(device) => devices.push(*device),
                Grant::Reader(_, member) => devices.extend(&self.members[member].devices),
                _ => {}
            }
        }
        devices.retain(|node| !removals.contains(&Grant::Archive(*node)));
        match devices.iter().find(|node| self.archives.contains_key(node)) {
            Some(archive) => Err(Refusal::IsArchive(*archive)),
            None => Ok(()),
        }
    }
}

impl Topic {
    const fn listed_readers(&self) -> Result<&BTreeSet<MemberId>, Refusal> {
        match &self.readers {
            Readers::Listed(members) => Ok(members),
            Readers::All => Err(Refusal::NotPrivate),
        }
    }
}

/// A record that changed nothing could be repeated without end, also in a full roster.
pub(super) const fn require_effect(has_effect: bool) -> Result<(), Refusal> {
    if has_effect {
        Ok(())
    } else {
        Err(Refusal::NoEffect)
    }
}
