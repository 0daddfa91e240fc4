//! Who reads and who writes, by this chain alone. Whom a node serves also depends on what it has lost, so that
//! question goes to [`Log::may_receive`](crate::Log::may_receive).

use std::collections::BTreeSet;

use osier_core::{Cut, MemberId, NodeId, TopicId, WriteAccess};

use super::{DeviceState, MemberRole, Place, Roster, Topic};
use crate::{
    change::{Readers, Writers},
    grant::Grant,
    log::Recipient,
};

type ReliesOn<'a> = &'a dyn Fn(Grant) -> bool;

impl Roster {
    /// `relies_on` says whether a grant of the roster counts. The space's control topic is for all its nodes.
    pub(crate) fn admits(&self, id: TopicId, node: NodeId, relies_on: ReliesOn<'_>) -> bool {
        let topic = self.topics.get(&id).filter(|_| relies_on(Grant::Topic(id)));
        let relies_on = &|grant| relies_on(grant) && !self.is_suspended(grant);
        if id.as_bytes() == self.space.as_bytes() {
            return self.is_party(Recipient::Node(node), relies_on);
        }
        let Some(topic) = topic else {
            return false;
        };
        let reads = |member| match &topic.readers {
            Readers::All => true,
            Readers::Listed(members) => {
                members.contains(&member) && relies_on(Grant::Reader(id, member))
            }
        };
        // The archives keep a suspended topic, so that it outlasts a change of server.
        self.is_archive(node, relies_on)
            || !self.is_suspended(Grant::Topic(id))
                && self.reliable_member_of(node, relies_on).is_some_and(reads)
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
        match self.cut(topic, device) {
            None => WriteAccess::All,
            Some(_) if self.is_erased(device) => WriteAccess::Erased,
            Some(cut) => WriteAccess::UpTo(cut),
        }
    }

    /// What counts of a device unless it is erased. `None` while it writes.
    pub(crate) fn cut(&self, topic: TopicId, device: NodeId) -> Option<Cut> {
        let Some(listed) = self.topics.get(&topic) else {
            return Some(Cut::default());
        };
        match self.live_member_of(device) {
            Some(member) if self.writes((topic, listed), member) => None,
            Some(_) | None => Some(
                listed
                    .ended
                    .get(&device)
                    .map_or_default(|ended| ended.cut.clone()),
            ),
        }
    }

    /// Whether it is a live device or an archive.
    pub fn lists(&self, node: NodeId) -> bool {
        self.is_party(Recipient::Node(node), &|_| true)
    }

    pub(crate) fn is_admin(&self, member: MemberId) -> bool {
        self.members[&member].role >= MemberRole::Admin && !self.is_suspended(Grant::Admin(member))
    }

    pub(super) fn suspended_at(&self, grant: Grant) -> Option<Place> {
        Some(self.suspensions.get(&grant)?.place)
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
        let suspended = self
            .suspended_at(Grant::Device(node))
            .max(self.suspended_at(Grant::Archive(node)));
        let removed_at = as_archive.max(as_device.max(suspended).map(|place| place.position));
        removed_at.map_or(0, |position| position + 1)
    }

    /// Whether it is a live device, an archive or an open link.
    pub(crate) fn is_party(&self, recipient: Recipient, relies_on: ReliesOn<'_>) -> bool {
        let relies_on = &|grant| relies_on(grant) && !self.is_suspended(grant);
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
        grants.retain(|grant| !self.is_suspended(*grant));
        grants
    }

    /// The member of a device, unless either was removed or is suspended.
    pub fn live_member_of(&self, node: NodeId) -> Option<MemberId> {
        let device = self.devices.get(&node)?;
        (device.state == DeviceState::Live && !self.is_suspended(Grant::Device(node)))
            .then_some(device.member)
    }

    fn writes(&self, (id, topic): (TopicId, &Topic), member: MemberId) -> bool {
        let has_role = match topic.writers {
            Writers::Readers => true,
            Writers::Admins => self.is_admin(member),
        };
        has_role && topic.readers.includes(member) && !self.is_suspended(Grant::Reader(id, member))
    }

    /// Each device that writes in a topic now, and will not after these removals. Ascending.
    pub(crate) fn writers_removed_by(&self, removals: &BTreeSet<Grant>) -> Vec<(TopicId, NodeId)> {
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
                if !self.writes((*id, topic), member) {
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
        // It keeps the cut of its suspension.
        writers.retain(|(_, device)| !self.is_suspended(Grant::Device(*device)));
        writers.sort_unstable();
        writers
    }
}
