//! Who reads and who writes, by this chain alone. Whom a node serves also depends on what it has lost, so that
//! question goes to [`Log::may_receive`](crate::Log::may_receive).

use std::collections::BTreeSet;

use osier_core::{MemberId, NodeId, TopicId, WriteAccess};

use super::{DeviceState, MemberRole, Roster, Topic};
use crate::{
    change::{Readers, Writers},
    grant::Grant,
    log::Recipient,
};

type ReliesOn<'a> = &'a dyn Fn(Grant) -> bool;

impl Roster {
    /// `relies_on` says whether a grant of the roster counts. The space's control topic is for all its nodes.
    pub(crate) fn admits(&self, id: TopicId, node: NodeId, relies_on: ReliesOn<'_>) -> bool {
        if id.as_bytes() == self.space.as_bytes() {
            return self.is_party(Recipient::Node(node), relies_on);
        }
        let topic = self.topics.get(&id);
        let Some(topic) = topic.filter(|_| relies_on(Grant::Topic(id))) else {
            return false;
        };
        let reads = |member| match &topic.readers {
            Readers::All => true,
            Readers::Listed(members) => {
                members.contains(&member) && relies_on(Grant::Reader(id, member))
            }
        };
        self.is_archive(node, relies_on)
            || self.reliable_member_of(node, relies_on).is_some_and(reads)
    }

    /// Whether this chain gives a node a topic. A node joins such a topic even while a halt keeps it away, so that
    /// its application sees what is missing.
    pub fn lists_reader(&self, topic: TopicId, node: NodeId) -> bool {
        self.admits(topic, node, &|_| true)
    }

    fn is_archive(&self, node: NodeId, relies_on: ReliesOn<'_>) -> bool {
        self.archives.contains_key(&node) && relies_on(Grant::Archive(node))
    }

    fn reliable_member_of(&self, node: NodeId, relies_on: ReliesOn<'_>) -> Option<MemberId> {
        let member = self.live_member_of(node)?;
        (relies_on(Grant::Device(node)) && relies_on(Grant::Member(member))).then_some(member)
    }

    /// Which of a device's entries count in a topic (`ROS-12`).
    pub fn write_access(&self, topic: TopicId, device: NodeId) -> WriteAccess {
        let Some(topic) = self.topics.get(&topic) else {
            return WriteAccess::UpTo(None);
        };
        match self.live_member_of(device) {
            Some(member) if self.writes(topic, member) => WriteAccess::All,
            Some(_) | None => WriteAccess::UpTo(topic.cuts.get(&device).copied()),
        }
    }

    /// How many of the first records a recipient may have. One that was removed may learn that it was.
    pub(crate) fn records_for(&self, recipient: Recipient) -> usize {
        if self.is_party(recipient, &|_| true) {
            return self.head.position + 1;
        }
        let Recipient::Node(node) = recipient else {
            return 0;
        };
        let as_device = self
            .devices
            .get(&node)
            .and_then(|device| device.state.end());
        let as_archive = self.former_archives.get(&node).copied();
        let removed_at = as_archive.max(as_device.map(|place| place.position));
        removed_at.map_or(0, |position| position + 1)
    }

    /// Whether it is a live device, an archive or an open link.
    pub(crate) fn is_party(&self, recipient: Recipient, relies_on: ReliesOn<'_>) -> bool {
        match recipient {
            Recipient::Link(key) => self.links.contains_key(&key) && relies_on(Grant::Link(key)),
            Recipient::Node(node) => {
                self.is_archive(node, relies_on)
                    || self.reliable_member_of(node, relies_on).is_some()
            }
        }
    }

    pub(crate) fn grants(&self) -> Vec<Grant> {
        let mut grants = Vec::new();
        for (id, member) in &self.members {
            grants.push(Grant::Member(*id));
            grants.extend(member.devices.iter().copied().map(Grant::Device));
            if member.role >= MemberRole::Admin {
                grants.push(Grant::Admin(*id));
            }
        }
        for (id, topic) in &self.topics {
            grants.push(Grant::Topic(*id));
            if let Readers::Listed(members) = &topic.readers {
                grants.extend(members.iter().map(|member| Grant::Reader(*id, *member)));
            }
        }
        grants.extend(self.links.keys().copied().map(Grant::Link));
        grants.extend(self.archives.keys().copied().map(Grant::Archive));
        grants
    }

    /// The member of a device, unless either was removed.
    pub fn live_member_of(&self, node: NodeId) -> Option<MemberId> {
        let device = self.devices.get(&node)?;
        (device.state == DeviceState::Live).then_some(device.member)
    }

    fn writes(&self, topic: &Topic, member: MemberId) -> bool {
        let has_role = match topic.writers {
            Writers::Readers => true,
            Writers::Admins => self.members[&member].role >= MemberRole::Admin,
        };
        has_role && topic.readers.includes(member)
    }

    /// Each device that writes in a topic now, and will not after these removals. Ascending.
    pub(super) fn writers_removed_by(&self, removals: &BTreeSet<Grant>) -> Vec<(TopicId, NodeId)> {
        let mut affected = BTreeSet::new();
        for removal in removals {
            match removal {
                Grant::Device(node) => affected.extend(self.member_of(*node)),
                Grant::Reader(_, member) | Grant::Admin(member) => _ = affected.insert(*member),
                // A member's devices are listed too, and a removed topic has no entries.
                Grant::Member(_) | Grant::Link(_) | Grant::Archive(_) | Grant::Topic(_) => {}
            }
        }
        let mut writers = Vec::new();
        for member in affected {
            let is_demoted = removals.contains(&Grant::Admin(member));
            for (id, topic) in &self.topics {
                if !self.writes(topic, member) {
                    continue;
                }
                let loses_topic = removals.contains(&Grant::Reader(*id, member))
                    || (is_demoted && topic.writers == Writers::Admins);
                for device in &self.members[&member].devices {
                    if loses_topic || removals.contains(&Grant::Device(*device)) {
                        writers.push((*id, *device));
                    }
                }
            }
        }
        writers.sort_unstable();
        writers
    }
}
