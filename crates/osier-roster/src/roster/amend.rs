//! Whether an amendment may follow, and what it does (`ROS-22`).

use std::collections::BTreeSet;

use osier_core::{Cut, MemberId, NodeId, RecordHash, Timestamp, TopicId, WriteAccess};

use super::{LinkKind, Place, Roster, Topic, manage::require_effect, require_cuts_of};
use crate::{
    amendment::{Amendment, Beyond, Revision},
    grant::Grant,
    limit::{KEYS_MAX, MEMBER_REVISIONS_MAX},
    record::DeviceCut,
    refusal::{Limited, Refusal, require_room},
};

/// What a topic has of a device without write access.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct EndedWriter {
    pub(super) cut: Cut,
    beyond: Option<Beyond>,
    /// What an admin has last declined. A new sequencer collects the same entries again.
    dismissed: Option<Beyond>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Suspension {
    /// The dropped record.
    pub(super) removal: RecordHash,
    pub(super) place: Place,
}

/// What persons have given up of one topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeclaredLoss {
    /// The time of each declaration, so that none is recorded twice.
    declarations: BTreeSet<Timestamp>,
    /// The replaced sequencers that have yet to hand the topic over, also after a dismissal.
    awaited: BTreeSet<NodeId>,
    /// The latest that is not dismissed. A handover does not end it, because an older copy of a server cannot tell that it is one.
    outstanding: Option<Timestamp>,
    /// The sequencers that were replaced since the last dismissal.
    replaced: BTreeSet<NodeId>,
}

impl DeclaredLoss {
    /// Messages from before this time may be missing.
    pub const fn before(&self) -> Option<Timestamp> {
        self.outstanding
    }

    /// It outlasts the handover, because the node's dropped records may come after its entries.
    pub(crate) fn names(&self, former: NodeId) -> bool {
        self.replaced.contains(&former)
    }

    pub fn awaits_any(&self) -> bool {
        !self.awaited.is_empty()
    }

    pub fn awaits(&self, former: NodeId) -> bool {
        self.awaited.contains(&former)
    }

    pub fn has_declaration(&self, time: Timestamp) -> bool {
        self.declarations.contains(&time)
    }

    pub(super) fn dismiss(&mut self) {
        self.replaced.clear();
        self.outstanding = None;
    }
}

impl Roster {
    /// Returns what it has taken away. A refused amendment changes nothing.
    pub(super) fn amend(
        &mut self,
        amendment: &Amendment,
        (place, time): (Place, Timestamp),
    ) -> Result<BTreeSet<Grant>, Refusal> {
        match amendment {
            Amendment::Revise(revisions) => self.revise(revisions, place)?,
            Amendment::Suspend {
                removal,
                grants,
                cuts,
            } => {
                self.suspend(
                    Suspension {
                        removal: *removal,
                        place,
                    },
                    grants,
                    cuts,
                )?;
                return Ok(grants.clone());
            }
            Amendment::Loss { topics, former } => {
                require_effect(
                    !topics.is_empty()
                        && topics.iter().all(|topic| self.topics.contains_key(topic)),
                )?;
                for topic in topics {
                    // A topic that only a former sequencer vouches for must not make that a witness again.
                    let witness = former.filter(|_| !self.is_suspended(Grant::Topic(*topic)));
                    let loss = &mut self.topic_mut(*topic).loss;
                    loss.declarations.insert(time);
                    loss.awaited.extend(former);
                    loss.replaced.extend(witness);
                    loss.outstanding = loss.outstanding.max(Some(time));
                }
                self.last_amendment = place;
            }
            Amendment::Return { topic, former } => {
                let listed = self
                    .topics
                    .get_mut(topic)
                    .ok_or(Refusal::UnknownTopic(*topic))?;
                require_effect(listed.loss.awaited.remove(former))?;
            }
            Amendment::Release { node, is_outdated } => {
                require_effect(self.lacks_release(*node, *is_outdated))?;
                self.outdated.insert(*node, *is_outdated);
            }
            Amendment::Propose { dropped, proposal } => self.propose(*dropped, proposal, place)?,
            Amendment::Reinstate(erasure) => self.reinstate(*erasure, place)?,
            Amendment::Strays(devices) => {
                require_effect(
                    !devices.is_empty()
                        && devices
                            .iter()
                            .all(|device| self.author_of(*device).is_none()),
                )?;
                require_room(
                    self.strays.len() + devices.len() - 1,
                    KEYS_MAX,
                    Limited::Keys,
                )?;
                self.strays.extend(devices);
                self.last_amendment = place;
            }
        }
        Ok(BTreeSet::new())
    }

    fn revise(&mut self, revisions: &[Revision], place: Place) -> Result<(), Refusal> {
        require_effect(!revisions.is_empty())?;
        let mut members = BTreeSet::new();
        for revision in revisions {
            members.insert(self.permit_revision(revision)?);
        }
        for member in members {
            *self.revisions.entry(member).or_default() += 1;
        }
        for revision in revisions {
            let ended = self
                .topic_mut(revision.topic)
                .ended
                .entry(revision.device)
                .or_default();
            ended.beyond.clone_from(&revision.beyond);
            if ended.cut != revision.cut {
                ended.cut = revision.cut.clone();
                self.last_removal = place;
            }
        }
        Ok(())
    }

    /// Returns the device's member.
    pub fn permit_revision(&self, revision: &Revision) -> Result<MemberId, Refusal> {
        let Revision {
            topic,
            device,
            cut,
            beyond,
        } = revision;
        let listed = self
            .topics
            .get(topic)
            .ok_or(Refusal::UnknownTopic(*topic))?;
        let member = self
            .author_of(*device)
            .ok_or(Refusal::UnknownDevice(*device))?;
        let WriteAccess::UpTo(present) = self.write_access(*topic, *device) else {
            return Err(Refusal::WrongCuts);
        };
        if present != *cut && self.is_untaken_stray(*topic, *device) {
            return Err(Refusal::WrongCuts);
        }
        require_effect(present != *cut || listed.beyond(*device) != beyond.as_ref())?;
        let count = self.revisions.get(&member).copied().unwrap_or(0);
        require_room(count, MEMBER_REVISIONS_MAX, Limited::Revisions)?;
        Ok(member)
    }

    /// Whether only an admin can make a device's entries count. Otherwise a sequencer could admit a writer.
    pub fn is_untaken_stray(&self, topic: TopicId, device: NodeId) -> bool {
        self.member_of(device).is_none()
            && self.write_access(topic, device) == WriteAccess::UpTo(Cut::default())
    }

    fn suspend(
        &mut self,
        suspension: Suspension,
        grants: &BTreeSet<Grant>,
        cuts: &[DeviceCut],
    ) -> Result<(), Refusal> {
        require_effect(
            !self.has_settled(suspension.removal) && grants.is_subset(&self.suspendable_grants()),
        )?;
        let writers = self.writers_removed_by(grants);
        require_cuts_of(&writers, cuts)?;
        self.end_writers(&writers, cuts);
        self.answered_removals.insert(suspension.removal);
        self.last_amendment = suspension.place;
        for grant in grants {
            match grant {
                // Another such link is quickly made, so nobody need decide.
                Grant::Link(key) if self.links[key].kind != LinkKind::Recovery => {
                    self.remove_all(&[*grant].into(), suspension.place);
                }
                _ => _ = self.suspensions.insert(*grant, suspension),
            }
        }
        Ok(())
    }

    pub(crate) fn suspendable_grants(&self) -> BTreeSet<Grant> {
        let essential = self.essential_grants();
        self.grants()
            .into_iter()
            .filter(|grant| !essential.contains(grant))
            .collect()
    }

    /// What it takes to end a suspension.
    pub(super) fn essential_grants(&self) -> [Grant; 4] {
        [
            Grant::Member(self.owner),
            Grant::Admin(self.owner),
            Grant::Link(self.owner_key()),
            Grant::Archive(self.sequencer),
        ]
    }

    pub(super) fn accept_loss(&mut self, records: &BTreeSet<RecordHash>, place: Place) {
        self.accepted_losses.extend(records);
        let before = self.suspensions.len();
        self.suspensions
            .retain(|_, suspension| !records.contains(&suspension.removal));
        if self.suspensions.len() < before {
            self.reinstate_returned_members();
            self.last_amendment = place;
        }
    }

    pub(super) fn end_writers(&mut self, writers: &[(TopicId, NodeId)], cuts: &[DeviceCut]) {
        for (topic, device) in writers {
            self.topic_mut(*topic).ended.remove(device);
        }
        for DeviceCut { topic, device, cut } in cuts {
            self.topic_mut(*topic).ended.entry(*device).or_default().cut = cut.clone();
        }
    }

    pub(super) fn permit_settlement(
        &self,
        (topic, device): (TopicId, NodeId),
        entries: u64,
        takes: bool,
    ) -> Result<(), Refusal> {
        match self.set_aside(topic).find(|(of, ..)| *of == device) {
            Some((_, beyond, is_dismissed)) if beyond.entries == entries => {
                require_effect(takes || !is_dismissed)
            }
            Some((_, beyond, _)) => Err(Refusal::SetAsideChanged(beyond.entries)),
            None => Err(Refusal::NoEffect),
        }
    }

    pub(super) fn settle(&mut self, (topic, device): (TopicId, NodeId), takes: bool) {
        let author = self
            .author_of(device)
            .expect("it has entries that are set aside");
        self.revisions.remove(&author);
        let ended = self.topic_mut(topic).ended.entry(device).or_default();
        if let Some(taken) = ended.beyond.take_if(|_| takes) {
            ended.cut = taken.cut;
        }
        ended.dismissed = ended.beyond.clone();
    }
}

/// What applications see.
impl Roster {
    /// Each device with entries beyond its cut, those entries, and whether an admin has dismissed them.
    pub fn set_aside(&self, topic: TopicId) -> impl Iterator<Item = (NodeId, &Beyond, bool)> {
        self.beyond_cuts(topic)
            .filter(|(device, ..)| !self.is_erased(*device))
    }

    /// The same, with the devices whose entries are erased.
    pub(super) fn beyond_cuts(
        &self,
        topic: TopicId,
    ) -> impl Iterator<Item = (NodeId, &Beyond, bool)> {
        let ended = self
            .topics
            .get(&topic)
            .into_iter()
            .flat_map(|listed| &listed.ended);
        ended.filter_map(move |(device, ended)| {
            let beyond = ended.beyond.as_ref()?;
            let has_cut = self.write_access(topic, *device) != WriteAccess::All;
            has_cut.then_some((*device, beyond, ended.beyond == ended.dismissed))
        })
    }

    /// Whether a replaced sequencer has yet to hand something over.
    pub fn awaits_handover(&self) -> bool {
        self.topics.values().any(|topic| topic.loss.awaits_any())
    }

    pub fn is_suspended(&self, grant: Grant) -> bool {
        self.suspensions.contains_key(&grant)
    }

    /// Each with the dropped record that has removed it.
    pub fn suspensions(&self) -> impl Iterator<Item = (Grant, RecordHash)> {
        self.suspensions
            .iter()
            .map(|(grant, suspension)| (*grant, suspension.removal))
    }

    /// The listed nodes that run a release which cannot read this roster.
    pub fn outdated(&self) -> impl Iterator<Item = NodeId> {
        self.outdated
            .iter()
            .filter(|(node, is_outdated)| **is_outdated && self.lists(**node))
            .map(|(node, _)| *node)
    }

    /// Whether [`Amendment::Release`] may say this. It does so once each way, so that no node can fill the roster.
    pub fn lacks_release(&self, node: NodeId, is_outdated: bool) -> bool {
        let is_news = match self.outdated.get(&node) {
            None => is_outdated,
            Some(was_outdated) => *was_outdated && !is_outdated,
        };
        is_news && self.lists(node)
    }
}

impl Topic {
    /// The devices whose write access has ever ended with some entries.
    pub fn cut_devices(&self) -> impl Iterator<Item = NodeId> {
        self.ended.keys().copied()
    }

    fn beyond(&self, device: NodeId) -> Option<&Beyond> {
        self.ended.get(&device)?.beyond.as_ref()
    }
}
