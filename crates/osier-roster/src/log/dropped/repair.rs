//! What a sequencer makes good of a dropped branch (`ROS-23`).
//!
//! It *carries* joins, topics and retractions, and *proposes* the last two if it cannot show that an admin has asked for them.

mod dispute;
mod suspend;

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{MemberId, NodeId, RecordHash, Timestamp, TopicId};

use super::{Bringer, Dropped, LostCut};
use crate::{
    amendment::{Amendment, Proposal, Revision},
    change::Change,
    grant::Grant,
    limit::{LISTED_MAX, UNWITNESSED_PROPOSALS_MAX, UNWITNESSED_STRAYS_MAX},
    log::Chain,
    record::{Body, Record},
    request::Request,
    sequencer::Sequencer,
};

/// The cut that the sequencer's entries call for.
type ReadCut<'a> = &'a dyn Fn(TopicId, NodeId) -> Option<Revision>;

impl Sequencer<'_> {
    /// The records that make good what they can of a branch. They must become durable together, because one may admit a device that
    /// another suspends. They are of use only if `read` has answered for each of the returned devices.
    pub fn make_good(&self, dropped: &Dropped, read: ReadCut<'_>) -> (Vec<Record>, Vec<LostCut>) {
        let branch = &dropped.chain;
        let mut repair = Repair {
            sequencer: *self,
            dropped,
            shared: branch
                .records
                .iter()
                .take_while(|record| self.log.contains(record.hash()))
                .count(),
            kept: branch.roster.grants().into_iter().collect(),
            chain: self.log.chain.clone(),
            read,
            lost_cuts: BTreeMap::new(),
        };
        for (record, removed) in branch
            .records
            .iter()
            .zip(&branch.removed)
            .skip(repair.shared)
        {
            repair.carry(record);
            if !removed.is_empty() {
                repair.suspend(record, removed);
            }
        }
        repair.name_strays();
        (
            repair.chain.records.split_off(self.log.records().len()),
            repair.lost_cuts.into_values().collect(),
        )
    }
}

struct Repair<'a> {
    sequencer: Sequencer<'a>,
    dropped: &'a Dropped,
    /// How many records the branches have in common.
    shared: usize,
    /// What the dropped branch grants at its end.
    kept: BTreeSet<Grant>,
    /// The present branch, with the new records.
    chain: Chain,
    read: ReadCut<'a>,
    lost_cuts: BTreeMap<(TopicId, NodeId), LostCut>,
}

impl Repair<'_> {
    /// What the present roster does not permit stays lost.
    fn carry(&mut self, record: &Record) {
        match record.body() {
            Body::Change { time, request, .. } | Body::Carried { time, request } => {
                self.carry_request(record, *time, request);
            }
            Body::Amendment {
                time,
                amendment: Amendment::Loss { topics, former },
            } if self.dropped.is_witnessed() => {
                let topics = self.sequencer.log.unmarked(topics, *time);
                let former = former.filter(|node| *node != self.chain.roster.sequencer());
                self.amend(*time, Amendment::Loss { topics, former });
            }
            // The retraction that it doubts is on both branches.
            Body::Amendment {
                amendment:
                    doubt @ Amendment::Propose {
                        dropped,
                        proposal: Proposal::Disputed { .. },
                    },
                ..
            } if self.chain.has(*dropped) && self.dropped.is_witnessed() => {
                self.amend(self.sequencer.now, doubt.clone());
            }
            Body::Amendment {
                amendment: doubt @ Amendment::Reinstate(_),
                ..
            } if self.dropped.is_witnessed() => {
                self.amend(self.sequencer.now, doubt.clone());
            }
            Body::Amendment {
                amendment: Amendment::Propose { dropped, .. },
                ..
            } => self.propose(record, *dropped),
            Body::Amendment {
                amendment: Amendment::Revise(revisions),
                ..
            } => self.carry_disputes(record, revisions),
            _ => {}
        }
    }

    fn carry_request(&mut self, dropped: &Record, time: Timestamp, request: &Request) {
        let carried =
            Record::of_carried(self.sequencer.secret, (self.head(), time), request.clone());
        let is_doubted = self.dropped.chain.roster.has_proposal(dropped.hash());
        if !is_doubted
            && self.may_carry(request)
            && !self.retracts_after_removal(request, time)
            && self.chain.push(&carried).is_ok()
        {
            self.await_messages(dropped);
        } else {
            self.propose(dropped, dropped.hash());
        }
    }

    /// A thief may have made the change. But a topic may also have the last copy of the members' messages, and a retraction may
    /// have erased a password.
    fn propose(&mut self, record: &Record, dropped: RecordHash) {
        let has_room = match self.dropped.bringer {
            Bringer::Witness => true,
            Bringer::FormerSequencer => {
                self.chain.roster.proposal_count() < UNWITNESSED_PROPOSALS_MAX
            }
            Bringer::Stranger => false,
        };
        if has_room
            && let Some(proposal) = self.dropped.chain.roster.proposal_for(record)
            && self.amend(self.sequencer.now, Amendment::Propose { dropped, proposal })
        {
            self.await_messages(record);
        }
    }

    /// If the record has created a topic, this node has none of its messages yet.
    fn await_messages(&mut self, dropped: &Record) {
        if let Some(topic) = self.dropped.chain.roster.topic_created_by(dropped) {
            let former =
                Some(dropped.signer()).filter(|node| *node != self.chain.roster.sequencer());
            self.amend(
                self.sequencer.now,
                Amendment::Loss {
                    topics: [topic].into(),
                    former,
                },
            );
        }
    }

    /// Their messages were delivered, and would otherwise vanish unnamed.
    fn name_strays(&mut self) {
        let mut strays = Vec::from_iter(self.dropped.chain.roster.authors());
        strays.retain(|device| self.chain.roster.author_of(*device).is_none());
        // A stolen server can invent any number, and must leave room for those that a witness brings.
        strays.truncate(match self.dropped.bringer {
            Bringer::Witness => usize::MAX,
            Bringer::FormerSequencer => {
                UNWITNESSED_STRAYS_MAX.saturating_sub(self.chain.roster.stray_count())
            }
            Bringer::Stranger => 0,
        });
        for devices in strays.chunks(LISTED_MAX) {
            self.amend(
                self.sequencer.now,
                Amendment::Strays(devices.iter().copied().collect()),
            );
        }
    }

    /// A removal on this branch could not close a link that was only on the other.
    fn may_carry(&self, request: &Request) -> bool {
        let roster = &self.chain.roster;
        let maker = roster.member_of(request.signer());
        match request.change() {
            Change::Invite { .. } => !self.removed_here().any(|grant| {
                matches!(grant, Grant::Member(_))
                    || Some(grant) == maker.map(Grant::Admin)
                    || grant == Grant::Device(request.signer())
            }),
            Change::OpenDeviceLink(_) => !self.removed_here().any(
                |grant| matches!(grant, Grant::Device(node) if roster.member_of(node) == maker),
            ),
            // Its later removal might not be believed.
            Change::Join { .. } | Change::AddDevice { .. } => {
                self.dropped.is_witnessed() || self.kept.contains(&Grant::Device(request.signer()))
            }
            Change::Retract { .. } | Change::Erase(_) | Change::CreateTopic(_) => {
                self.dropped.is_witnessed()
                    || roster
                        .live_member_of(request.signer())
                        .is_some_and(|member| roster.is_admin(member))
            }
            Change::AddAdmin(member) => {
                self.dropped.is_witnessed() && self.has_acted_as_admin(*member)
            }
            change => change.is_about_joining(),
        }
    }

    /// An honest server that was cut off goes on taking a thief's requests. The clocks only hold a retraction back: if that
    /// server's is behind, the removal takes effect so much later.
    fn retracts_after_removal(&self, request: &Request, asked: Timestamp) -> bool {
        let roster = &self.chain.roster;
        let signer = request.signer();
        let is_admin = roster
            .live_member_of(signer)
            .is_some_and(|member| roster.is_admin(member));
        if is_admin || !request.change().is_retraction() {
            return false;
        }
        let rights = [
            Some(Grant::Device(signer)),
            roster.member_of(signer).map(Grant::Admin),
        ];
        let mut since = self
            .chain
            .records
            .iter()
            .zip(&self.chain.removed)
            .skip(self.shared);
        since.any(|(record, removed)| {
            matches!(record.body(), Body::Change { time, .. } if *time < asked)
                && rights.iter().flatten().any(|right| removed.contains(right))
        })
    }

    fn has_acted_as_admin(&self, member: MemberId) -> bool {
        let branch = &self.dropped.chain;
        let mut requests = branch.records[self.shared..]
            .iter()
            .filter_map(Record::request);
        requests.any(|request| {
            let change = request.change();
            (change.is_retraction() || matches!(change, Change::CreateTopic(_)))
                && branch.roster.member_of(request.signer()) == Some(member)
        })
    }

    /// What this branch has taken away since they parted, other than for the dropped one.
    fn removed_here(&self) -> impl Iterator<Item = Grant> {
        let is_own = |record: &Record| !matches!(record.amendment(), Some(Amendment::Suspend { removal, .. }) if self.dropped.chain.has(*removal));
        let since = self
            .chain
            .records
            .iter()
            .zip(&self.chain.removed)
            .skip(self.shared);
        since
            .filter(move |(record, _)| is_own(record))
            .flat_map(|(_, removed)| removed)
            .copied()
    }

    /// Returns whether the roster has taken it.
    fn amend(&mut self, time: Timestamp, amendment: Amendment) -> bool {
        let record = Record::of_amendment(self.sequencer.secret, (self.head(), time), amendment);
        self.chain.push(&record).is_ok()
    }

    const fn head(&self) -> RecordHash {
        self.chain.roster.head()
    }
}
