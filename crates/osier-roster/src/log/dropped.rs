//! The branches that a term has dropped, and who may bring one to the sequencer (`ROS-23`).

mod repair;

use std::collections::BTreeSet;

use osier_core::{Cut, Entry, EntryHash, NodeId, Timestamp, TopicId, WriteAccess};

use super::{Chain, Log, Rejection};
use crate::{
    amendment::Amendment,
    change::{Change, Erased},
    record::{Body, Record},
    request::Request,
    roster::Topic,
};

/// A valid branch that loses against a log's own.
#[derive(Debug, Clone)]
pub struct Dropped {
    chain: Chain,
    bringer: Bringer,
}

/// Who has brought a dropped branch. Whoever has stolen a server can sign any number of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bringer {
    /// Its word counts for what a removed device has asked: a listed node, or a former sequencer whose loss is still shown.
    Witness,
    /// One whose loss the owner has dismissed. What it has of removed devices is kept for the admins, and takes no effect.
    FormerSequencer,
    Stranger,
}

impl Dropped {
    fn is_witnessed(&self) -> bool {
        self.bringer == Bringer::Witness
    }
}

/// A device whose chain a sequencer must read before it can answer a dropped removal.
#[derive(Debug, Clone)]
pub struct LostCut {
    pub topic: TopicId,
    pub device: NodeId,
    /// These entries precede the removal.
    pub dropped: Cut,
    /// `None` while the device writes.
    pub present: Option<Cut>,
    /// Whether its later retractions of other devices' entries are disputed (`CLO-17`).
    pub is_suspect: bool,
}

impl Log {
    /// The branches that this node has lost something with, each from where it parts.
    pub fn dropped_branches(&self) -> impl Iterator<Item = &[Record]> {
        let branches = self.losses.iter().map(super::Loss::records);
        branches.filter(|records| !records.iter().all(|record| self.has_made_good(record)))
    }

    /// Whether the chain has what takes the place of a dropped record.
    pub fn has_made_good(&self, dropped: &Record) -> bool {
        let roster = self.roster();
        let is_repeated = match dropped.body() {
            Body::Change { request, .. } if *request.change() == Change::Upgrade => {
                roster.is_upgraded()
            }
            Body::Change { request, .. } if matches!(request.change(), Change::AddAdmin(_)) => {
                false
            }
            Body::Change { request, .. } | Body::Carried { request, .. } => {
                matches!(
                    self.record_of(request).map(Record::body),
                    Some(Body::Carried { .. })
                )
            }
            Body::Amendment {
                time,
                amendment: Amendment::Loss { topics, .. },
            } => self.unmarked(topics, *time).is_empty(),
            Body::Amendment {
                amendment: Amendment::Suspend { grants, .. },
                ..
            } => grants.is_empty(),
            Body::Amendment {
                amendment: Amendment::Strays(devices),
                ..
            } => devices
                .iter()
                .all(|device| roster.author_of(*device).is_some()),
            Body::Amendment {
                amendment: Amendment::Propose { dropped, .. },
                ..
            } => roster.has_proposal(*dropped),
            Body::Amendment {
                amendment: Amendment::Revise(revisions),
                ..
            } => revisions
                .iter()
                .all(|revision| revision.dispute().is_none()),
            Body::Amendment {
                amendment: Amendment::Reinstate(erasure),
                ..
            } => roster.erasures().values().all(|record| record != erasure),
            // A sequencer finds these out again.
            Body::Amendment { .. } => true,
            Body::Term(_) | Body::Expiry { .. } => false,
        };
        // A node that has had a removal waits for its suspension, also if that finds nothing left to suspend.
        let is_awaited = self.losses.iter().any(|loss| loss.is_unsettled(dropped));
        is_repeated && !is_awaited || roster.has_answered(dropped.hash())
    }

    /// As the roster says, except that a lost cut goes on holding back a device's retractions (`CLO-17`).
    pub fn write_access(&self, topic: TopicId, device: NodeId) -> WriteAccess {
        let held = self
            .losses
            .iter()
            .find_map(|loss| loss.held_access(topic, device, self.roster()));
        held.unwrap_or_else(|| self.roster().write_access(topic, device))
    }

    /// Whether a topic waits for the sequencer to answer a lost removal, because a thief may have retracted in it (`CLO-17`).
    pub fn holds_back(&self, topic: TopicId) -> bool {
        self.losses
            .iter()
            .any(|loss| loss.holds_back(topic, self.roster()))
    }

    /// Likewise for one of the roster's own retractions.
    pub fn holds_back_retraction(&self, topic: TopicId, message: EntryHash) -> bool {
        self.roster().is_upgraded()
            && self
                .losses
                .iter()
                .any(|loss| loss.holds_back_retraction(topic, message))
    }

    /// The topics to delete. Those that a thief may have erased wait for the sequencer, which takes that back (`CLO-17`).
    pub fn erased_topics(&self) -> impl Iterator<Item = TopicId> {
        let is_held_back = |erased| {
            self.losses
                .iter()
                .any(|loss| loss.holds_back_erasure(erased))
        };
        self.roster()
            .erasures()
            .keys()
            .filter_map(move |erased| match *erased {
                Erased::Topic(topic) if !is_held_back(*erased) => Some(topic),
                Erased::Topic(_) | Erased::Member(_) => None,
            })
    }

    /// Whether an undecided retraction would remove an entry's content. A dispute outlasts the loss of its record.
    pub fn disputes(&self, entry: &Entry) -> bool {
        let is_lost_dispute = |record: &Record| {
            matches!(
                record.amendment(),
                Some(Amendment::Revise(_) | Amendment::Propose { .. })
            ) && !self.has_made_good(record)
        };
        self.roster().disputes(entry)
            || self.losses.iter().any(|loss| {
                loss.dropped().roster.disputes(entry) && loss.records().iter().any(is_lost_dispute)
            })
    }

    /// The messages whose text `node` must fetch again if it has erased them for a dropped record (`CLO-17`).
    ///
    /// A member waits for the owner's decision. An archive does not, because it may become the only one before that.
    pub fn reinstated(&self, topic: TopicId, node: NodeId) -> BTreeSet<EntryHash> {
        let roster = self.roster();
        let is_archive = roster.archives().contains_key(&node);
        let mut messages = BTreeSet::new();
        for (dropped, of, message) in roster.unrepeated_retractions() {
            if of == topic && (is_archive || roster.has_settled(dropped)) {
                messages.insert(message);
            }
        }
        // An admin may have repeated one, in a record that is yet to be carried.
        for record in self.losses.iter().flat_map(super::Loss::records) {
            if let Some(Change::Retract { message, .. }) = record.request().map(Request::change)
                && !roster.has_proposal(record.hash())
            {
                messages.remove(message);
            }
        }
        messages
    }

    /// Whether a node may hand over its entries as a former sequencer. One that was removed as a device may be in a thief's
    /// hands.
    pub fn takes_handover_from(&self, node: NodeId) -> bool {
        let roster = self.roster();
        let was_sequencer = self.was_sequencer(node)
            || roster
                .topics()
                .values()
                .any(|topic| topic.loss.awaits(node));
        was_sequencer && roster.member_of(node) == roster.live_member_of(node)
    }

    pub fn bringer(&self, node: NodeId) -> Bringer {
        let is_former = self.takes_handover_from(node);
        let is_named = |topic: &Topic| topic.loss.names(node);
        if self.roster().lists(node) || is_former && self.roster().topics().values().any(is_named) {
            Bringer::Witness
        } else if is_former {
            Bringer::FormerSequencer
        } else {
            Bringer::Stranger
        }
    }

    /// Replays consecutive records that [`Log::offer`] has rejected as superseded.
    pub fn check_dropped(
        &self,
        records: &[Record],
        bringer: Bringer,
    ) -> Result<Dropped, Rejection> {
        let new = &records[records
            .iter()
            .take_while(|record| self.contains(record.hash()))
            .count()..];
        let parent = new
            .first()
            .and_then(Record::prev)
            .and_then(|prev| self.chain.positions.get(&prev));
        let trunk = &self.records()[..=*parent.ok_or(Rejection::Unconnected)?];
        let mut chain = Chain::found(trunk[0].clone())?;
        for record in trunk[1..].iter().chain(new) {
            chain.push(record)?;
        }
        Ok(Dropped { chain, bringer })
    }

    fn unmarked(&self, topics: &BTreeSet<TopicId>, time: Timestamp) -> BTreeSet<TopicId> {
        let listed = self.roster().topics();
        let is_unmarked = |id: &TopicId| {
            listed
                .get(id)
                .is_some_and(|topic| !topic.loss.has_declaration(time))
        };
        topics.iter().copied().filter(is_unmarked).collect()
    }
}
