//! Whether a request of a dropped branch may follow, and what it does (`ROS-23`). Its base is not checked, so the
//! [`Log`](crate::Log) sees to it that it applies only once.

use std::collections::BTreeSet;

use osier_core::{
    EntryHash, MemberId, NodeId, RecordHash, Timestamp, TopicId, limit::TOPIC_NAME_BYTES_MAX,
};

use super::{Place, Roster, amend::Suspension, manage::require_effect, signer::Signer};
use crate::{
    amendment::{Amendment, Proposal},
    change::{Change, NewTopic, Readers},
    grant::Grant,
    record::Record,
    refusal::Refusal,
    request::Request,
};

impl Roster {
    /// Returns what it has taken away. A refused request changes nothing.
    pub(super) fn carry(
        &mut self,
        request: &Request,
        (place, time): (Place, Timestamp),
    ) -> Result<BTreeSet<Grant>, Refusal> {
        let maker = self.member_of(request.signer());
        let admin = Some(self.maker_of(request.signer()))
            .filter(|member| self.was_admin(*member))
            .ok_or(Refusal::NotAdmin);
        match request.change() {
            // A retraction does not depend on what has become of its device or its admin.
            Change::Retract { topic, message } => {
                let admin = admin?;
                let listed = self
                    .topics
                    .get_mut(topic)
                    .ok_or(Refusal::UnknownTopic(*topic))?;
                require_effect(listed.retracted.insert(*message))?;
                self.move_bases(Signer::Manager(admin), place);
            }
            Change::Erase(erased) => {
                let admin = admin?;
                self.permit_erasure(admin, *erased)?;
                self.erase(*erased, place);
                self.move_bases(Signer::Manager(admin), place);
            }
            // Nor do the messages of all members depend on the admin who has made their topic.
            Change::CreateTopic(topic) => {
                let admin = admin?;
                self.carry_topic(admin, topic.clone())?;
                self.move_bases(Signer::Manager(admin), place);
            }
            // It gives no role. It only shows that the member's retractions and topics were an admin's.
            Change::AddAdmin(member) => {
                if maker != Some(self.owner) {
                    return Err(Refusal::NotOwner);
                }
                require_effect(self.appointed.insert(*member))?;
            }
            change => {
                let signer = self.signer(request.signer(), change)?;
                // It may have been removed since it signed this.
                let is_known_device = matches!(signer, Signer::Newcomer(_)) && maker.is_some();
                if !change.is_about_joining() || is_known_device {
                    return Err(Refusal::Stale);
                }
                let permit = self.permit_from(signer, request, time)?;
                self.enact(request, &permit, &[], (place, time));
                return Ok(permit.removals);
            }
        }
        Ok(BTreeSet::new())
    }

    pub(super) fn propose(
        &mut self,
        dropped: RecordHash,
        proposal: &Proposal,
        place: Place,
    ) -> Result<(), Refusal> {
        require_effect(!self.has_proposal(dropped) && !self.has_settled(dropped))?;
        match proposal {
            Proposal::Topic { maker, topic } => {
                self.carry_topic(*maker, topic.clone())?;
                let grant = Grant::Topic(topic.id(self.space, *maker));
                self.suspensions.insert(
                    grant,
                    Suspension {
                        removal: dropped,
                        place,
                    },
                );
                self.answered_removals.insert(dropped);
                self.last_amendment = place;
            }
            Proposal::Retraction { topic, message } => {
                require_effect(self.lacks_retraction(*topic, *message))?;
            }
            Proposal::Disputed { topic, message } => {
                let listed = self
                    .topics
                    .get_mut(topic)
                    .ok_or(Refusal::UnknownTopic(*topic))?;
                listed.retracted.remove(message);
                self.last_removal = place;
            }
        }
        self.proposals.insert(dropped, proposal.clone());
        Ok(())
    }

    /// The retractions that no admin has repeated, and whose loss the owner has not accepted. Each has its dropped record.
    pub fn proposed_retractions(&self) -> impl Iterator<Item = (RecordHash, TopicId, EntryHash)> {
        self.unrepeated_retractions()
            .filter(|(dropped, ..)| !self.has_settled(*dropped))
    }

    /// The same, with those whose loss the owner has accepted.
    pub(crate) fn unrepeated_retractions(
        &self,
    ) -> impl Iterator<Item = (RecordHash, TopicId, EntryHash)> {
        self.proposals.iter().filter_map(|(dropped, proposal)| {
            let (Proposal::Retraction { topic, message } | Proposal::Disputed { topic, message }) =
                *proposal
            else {
                return None;
            };
            self.lacks_retraction(topic, message)
                .then_some((*dropped, topic, message))
        })
    }

    pub(crate) fn has_proposal(&self, dropped: RecordHash) -> bool {
        self.proposals.contains_key(&dropped)
    }

    pub(crate) fn proposal_count(&self) -> usize {
        self.proposals.len()
    }

    fn lacks_retraction(&self, topic: TopicId, message: EntryHash) -> bool {
        self.topics
            .get(&topic)
            .is_some_and(|listed| !listed.retracted.contains(&message))
    }

    /// The topic that one of this roster's records has created, if any.
    pub fn topic_created_by(&self, record: &Record) -> Option<TopicId> {
        match self.proposal_for(record)? {
            Proposal::Topic { maker, topic } => Some(topic.id(self.space, maker)),
            Proposal::Retraction { .. } | Proposal::Disputed { .. } => None,
        }
    }

    /// What another branch could propose in place of one of this roster's records.
    pub(crate) fn proposal_for(&self, record: &Record) -> Option<Proposal> {
        if let Some(Amendment::Propose { proposal, .. }) = record.amendment() {
            return Some(match *proposal {
                // The other branch may have an honest retraction of that message.
                Proposal::Disputed { topic, message } => Proposal::Retraction { topic, message },
                _ => proposal.clone(),
            });
        }
        let request = record.request()?;
        match request.change() {
            Change::CreateTopic(topic) => Some(Proposal::Topic {
                maker: self.maker_of(request.signer()),
                topic: topic.clone(),
            }),
            &Change::Retract { topic, message } => Some(Proposal::Retraction { topic, message }),
            _ => None,
        }
    }

    /// A member has the id of its first device, so that device needs no join to show whose it is.
    fn maker_of(&self, device: NodeId) -> MemberId {
        self.member_of(device)
            .unwrap_or(MemberId::from_bytes(*device.as_bytes()))
    }

    fn carry_topic(&mut self, maker: MemberId, mut topic: NewTopic) -> Result<(), Refusal> {
        let id = topic.id(self.space, maker);
        if self.require_unused_name(&topic.name).is_err() {
            let suffix = format!("-{}", id.short());
            topic.name.truncate(
                topic
                    .name
                    .floor_char_boundary(TOPIC_NAME_BYTES_MAX - suffix.len()),
            );
            topic.name.push_str(&suffix);
        }
        if let Readers::Listed(members) = &mut topic.readers {
            members.retain(|member| self.members.contains_key(member));
        }
        self.require_unused_id(id)?;
        self.require_room_for_topic(&topic.name)?;
        self.add_topic(id, topic);
        Ok(())
    }

    pub(super) fn was_admin(&self, member: MemberId) -> bool {
        member == self.owner || self.appointed.contains(&member)
    }
}
