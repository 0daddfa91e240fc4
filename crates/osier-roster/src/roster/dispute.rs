//! Retractions that a thief may have made (`CLO-17`). Until a person decides, their targets are neither shown nor erased.

use osier_core::{Entry, NodeId, Retraction, TopicId};

use super::Roster;
use crate::{amendment::Beyond, refusal::Refusal};

impl Roster {
    /// Like [`Roster::set_aside`], for the devices whose entries would erase those of others.
    pub fn erasers(&self, topic: TopicId) -> impl Iterator<Item = (NodeId, &Beyond, bool)> {
        self.set_aside(topic)
            .filter(|(_, beyond, _)| !beyond.erases.is_empty())
    }

    /// Whether a device's member has had another device, whose entries this one can retract.
    pub(crate) fn has_sibling(&self, device: NodeId) -> bool {
        self.member_of(device)
            .is_some_and(|member| self.devices_of(member).any(|other| other != device))
    }

    /// Whether an undecided retraction would remove an entry's content.
    pub fn disputes(&self, entry: &Entry) -> bool {
        let topic = entry.header().topic();
        Retraction::targets_for(entry).any(|(target, author)| {
            let is_proposed = self
                .proposed_retractions()
                .any(|(_, of, message)| (of, message) == (topic, target));
            is_proposed
                || self.erasers(topic).any(|(device, beyond, is_dismissed)| {
                    !is_dismissed
                        && beyond.erases.contains(&target)
                        && self.author_of(device) == self.author_of(author)
                })
        })
    }

    /// How many retractions a person has decided against. Some nodes may have applied them.
    pub fn rejected_retractions(&self, topic: TopicId) -> usize {
        let of_admins = self
            .unrepeated_retractions()
            .filter(|(dropped, of, _)| *of == topic && self.has_settled(*dropped));
        let dismissed = self
            .erasers(topic)
            .filter(|(.., is_dismissed)| *is_dismissed);
        of_admins.count()
            + dismissed
                .map(|(_, beyond, _)| beyond.erases.len())
                .sum::<usize>()
    }

    /// All entries of a device count once it writes again.
    pub(super) fn require_no_eraser(
        &self,
        returns: &dyn Fn(NodeId) -> bool,
    ) -> Result<(), Refusal> {
        for topic in self.topics.keys() {
            let mut devices = self.beyond_cuts(*topic);
            if let Some((device, ..)) =
                devices.find(|(device, beyond, _)| !beyond.erases.is_empty() && returns(*device))
            {
                return Err(Refusal::WouldErase(device));
            }
        }
        Ok(())
    }
}
