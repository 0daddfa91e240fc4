//! Deleting a removed topic, or all that a former member has written (`ROS-24`).
//!
//! The member's devices keep their cuts, which count again if the erasure turns out to be a thief's.

use std::collections::BTreeMap;

use osier_core::{MemberId, NodeId, RecordHash, TopicId};

use super::{Place, Roster, manage::require_effect};
use crate::{change::Erased, grant::Grant, refusal::Refusal};

impl Roster {
    /// Each with its record.
    pub const fn erasures(&self) -> &BTreeMap<Erased, RecordHash> {
        &self.erasures
    }

    /// The erased devices that have been able to write in a topic.
    pub fn erased_writers(&self, topic: TopicId) -> impl Iterator<Item = NodeId> + '_ {
        let listed = self.topics.get(&topic).into_iter();
        let ended = listed.flat_map(|listed| listed.ended.keys().copied());
        ended.filter(|device| self.is_erased(*device))
    }

    pub(crate) fn is_erased(&self, device: NodeId) -> bool {
        self.member_of(device)
            .is_some_and(|member| self.erasures.contains_key(&Erased::Member(member)))
    }

    /// What would refuse an erasure even after the removal that it needs.
    pub fn may_erase(&self, admin: MemberId, erased: Erased) -> Result<(), Refusal> {
        if !self.is_upgraded() {
            return Err(Refusal::NeedsUpgrade);
        }
        // Nothing shows any more who has read a removed topic.
        let Erased::Member(member) = erased else {
            return self.require_owner(admin);
        };
        let devices: Vec<NodeId> = self.devices_of(member).collect();
        if devices.is_empty() {
            return Err(Refusal::UnknownMember(member));
        }
        if self.was_admin(member) {
            self.require_owner(admin)?;
        }
        for (id, topic) in &self.topics {
            if devices
                .iter()
                .any(|device| topic.ended.contains_key(device))
            {
                self.topic_managed_by(admin, *id)?;
            }
        }
        Ok(())
    }

    pub(super) fn permit_erasure(&self, admin: MemberId, erased: Erased) -> Result<(), Refusal> {
        self.may_erase(admin, erased)?;
        if !self.is_gone(erased) {
            return Err(Refusal::NotRemoved);
        }
        require_effect(!self.erasures.contains_key(&erased))
    }

    pub(super) fn erase(&mut self, erased: Erased, place: Place) {
        self.erasures.insert(erased, place.hash);
        self.last_removal = place;
    }

    pub(super) fn reinstate(&mut self, erasure: RecordHash, place: Place) -> Result<(), Refusal> {
        require_effect(self.erasures.values().any(|record| *record == erasure))?;
        self.erasures.retain(|_, record| *record != erasure);
        self.last_removal = place;
        Ok(())
    }

    /// Ends the erasures of the members whose suspension has been lifted.
    pub(super) fn reinstate_returned_members(&mut self) {
        let mut erasures = std::mem::take(&mut self.erasures);
        erasures.retain(|erased, _| self.is_gone(*erased));
        self.erasures = erasures;
    }

    /// A member's suspension stands in for its removal, so that the erasure outlives its server (`ROS-23`).
    fn is_gone(&self, erased: Erased) -> bool {
        match erased {
            Erased::Member(member) => {
                !self.members.contains_key(&member) || self.is_suspended(Grant::Member(member))
            }
            Erased::Topic(topic) => self.removed_topics.contains(&topic),
        }
    }
}
