//! Who reads and who writes, by this chain alone. Whom a node serves also depends on what it has lost, so that
//! question goes to [`Log::may_receive`](crate::Log::may_receive).

use std::collections::BTreeSet;

use osier_core::{LinkKey, MemberId, NodeId, TopicId, WriteAccess};

use super::{DeviceState, MemberRole, Roster, Topic};
use crate::{change::Writers, log::Recipient, removal::Removal};

type IsKept<'a> = &'a dyn Fn(Removal) -> bool;

impl Roster {
    /// `is_kept` says whether to rely on something that the roster grants.
    pub(crate) fn admits(&self, id: TopicId, node: NodeId, is_kept: IsKept<'_>) -> bool {
        let topic = self.topics.get(&id);
        let Some(topic) = topic.filter(|_| is_kept(Removal::Topic(id))) else {
            return false;
        };
        let reads = |member| topic.readers.includes(member) && is_kept(Removal::Reader(id, member));
        self.is_archive(node, is_kept) || self.kept_member_of(node, is_kept).is_some_and(reads)
    }

    fn is_archive(&self, node: NodeId, is_kept: IsKept<'_>) -> bool {
        self.archives.contains_key(&node) && is_kept(Removal::Archive(node))
    }

    fn kept_member_of(&self, node: NodeId, is_kept: IsKept<'_>) -> Option<MemberId> {
        let member = self.live_member_of(node)?;
        (is_kept(Removal::Device(node)) && is_kept(Removal::Member(member))).then_some(member)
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
    pub(crate) fn is_party(&self, recipient: Recipient, is_kept: IsKept<'_>) -> bool {
        match recipient {
            Recipient::Link(key) => self.links.contains_key(&key) && is_kept(Removal::Link(key)),
            Recipient::Node(node) => {
                self.is_archive(node, is_kept) || self.kept_member_of(node, is_kept).is_some()
            }
        }
    }

    /// Whether a removal would take something away here.
    pub(crate) fn still_grants(&self, removal: Removal) -> bool {
        match removal {
            Removal::Device(node) => self.live_member_of(node).is_some(),
            Removal::Link(key) => self.links.contains_key(&key),
            Removal::Reader(topic, member) => {
                let topic = self.topics.get(&topic);
                self.members.contains_key(&member)
                    && topic.is_some_and(|topic| topic.readers.includes(member))
            }
            Removal::Admin(member) => self
                .member(member)
                .is_some_and(|member| member.role >= MemberRole::Admin),
            Removal::Member(member) => self.members.contains_key(&member),
            Removal::Archive(node) => self.archives.contains_key(&node),
            Removal::Topic(topic) => self.topics.contains_key(&topic),
        }
    }

    /// The links that the records from `position` on have closed, for any reason.
    pub(crate) fn links_closed_from(&self, position: usize) -> impl Iterator<Item = LinkKey> {
        let closed = self.closed_links.iter();
        let later = closed.filter(move |(_, (_, closed_at))| *closed_at >= position);
        later.map(|(key, _)| *key)
    }

    pub(super) fn live_member_of(&self, node: NodeId) -> Option<MemberId> {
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
    pub(super) fn writers_removed_by(
        &self,
        removals: &BTreeSet<Removal>,
    ) -> Vec<(TopicId, NodeId)> {
        let mut affected = BTreeSet::new();
        for removal in removals {
            match removal {
                Removal::Device(node) => affected.extend(self.member_of(*node)),
                Removal::Reader(_, member) | Removal::Admin(member) => _ = affected.insert(*member),
                // A member's devices are listed too, and a removed topic has no entries.
                Removal::Member(_) | Removal::Link(_) | Removal::Archive(_) | Removal::Topic(_) => {
                }
            }
        }
        let mut writers = Vec::new();
        for member in affected {
            let is_demoted = removals.contains(&Removal::Admin(member));
            for (id, topic) in &self.topics {
                if !self.writes(topic, member) {
                    continue;
                }
                let loses_topic = removals.contains(&Removal::Reader(*id, member))
                    || (is_demoted && topic.writers == Writers::Admins);
                for device in &self.members[&member].devices {
                    if loses_topic || removals.contains(&Removal::Device(*device)) {
                        writers.push((*id, *device));
                    }
                }
            }
        }
        writers.sort_unstable();
        writers
    }
}
