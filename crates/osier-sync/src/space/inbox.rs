//! What waits to be applied to the roster, and what follows once it is durable (`CLO-12`).
//!
//! It owns the queue of messages, submissions and chores, which waits only while a step is running.

use std::{
    collections::{BTreeSet, VecDeque},
    sync::Arc,
};

use osier_core::{MemberId, NodeId, Timestamp, TopicId};
use osier_roster::{
    Amendment, Body, Dropped, Exchange, Log, Position, Record, Refusal, Request, Revision, Staged,
    Submission, Term,
};

use crate::{
    cuts::CutQuestion,
    input::{BatchId, SessionKey},
    topic::closed::Directive,
};

/// Each stream has at most a few messages in it, and this node one request.
#[derive(Debug, Default)]
pub(crate) struct Inbox(VecDeque<Item>);

#[derive(Debug)]
pub(crate) enum Chore {
    /// With the cuts that were read for it.
    MakeGood(Arc<Dropped>, Vec<Revision>),
    Amend(Amendment, Timestamp),
    Review,
    Revise(Vec<Revision>),
}

#[derive(Debug)]
pub(crate) enum Item {
    Message(SessionKey, Box<Exchange>),
    Submission(Submitter, Box<Submission>, Preparation),
    AcceptLosses,
    Chore(Box<Chore>),
}

/// Who waits for the answer to a submission.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Submitter {
    /// `None` for this node.
    pub(super) stream: Option<SessionKey>,
    pub(super) id: u64,
}

/// What is done once the changes before it are durable.
#[derive(Debug)]
pub(crate) enum Sequel {
    /// The peer has sent records up to this one.
    Received(SessionKey, Record),
    Position(SessionKey, Position, Option<Refusal>),
    /// This node's answer to a submission, apart from its record.
    Answer(Submitter, Result<(), Refusal>),
    /// A sequencer's answer to this node.
    Refused(Submitter, Refusal),
    Resign(SessionKey, Term),
    Resigned(SessionKey, Result<(), Refusal>),
}

#[derive(Debug)]
pub(crate) enum Step {
    Idle,
    /// Some devices are frozen, and their last entries are on their way to the disk.
    Settling(Box<Cutting>),
    /// Their chains are being read.
    Reading(u64, Box<Cutting>),
    Storing {
        batch: BatchId,
        log: Arc<Log>,
        effects: Effects,
    },
    /// The topics are storing what follows from the new roster.
    Applying(Vec<Sequel>),
}

/// Something that waits for chains to be read.
#[derive(Debug)]
pub(crate) struct Cutting {
    pub(super) purpose: CutPurpose,
    pub(super) questions: Vec<CutQuestion>,
}

#[derive(Debug)]
pub(crate) enum CutPurpose {
    /// It ends the write access of some devices.
    Request(Submitter, Box<Request>),
    MakeGood(Arc<Dropped>),
    Review,
}

/// What comes with a change of the log.
#[derive(Debug, Default)]
pub(crate) struct Effects {
    pub(super) sequels: Vec<Sequel>,
    pub(super) directives: Vec<(TopicId, Directive)>,
    pub(super) created: Vec<TopicId>,
    /// They stay frozen until the topics know their cuts.
    pub(super) cut_devices: BTreeSet<NodeId>,
}

/// What has been done for a submission since it first came up.
#[derive(Debug)]
pub(crate) enum Preparation {
    None,
    /// The chains were read, and their devices are frozen.
    Cuts(Vec<Revision>),
    /// The owner has sent the side of a fork that its term continues.
    Branch(Vec<Record>),
}

impl CutPurpose {
    pub(super) fn resume(self, cuts: Vec<Revision>) -> Item {
        match self {
            Self::Request(from, request) => Item::Submission(
                from,
                Box::new(Submission::Request(*request)),
                Preparation::Cuts(cuts),
            ),
            Self::MakeGood(dropped) => Item::Chore(Box::new(Chore::MakeGood(dropped, cuts))),
            Self::Review => Item::Chore(Box::new(Chore::Revise(cuts))),
        }
    }
}

impl Effects {
    /// Appends records that this node has signed as the sequencer.
    pub(super) fn append(&mut self, records: &[Record], staged: &mut Staged<'_>, now: Timestamp) {
        let appended = staged.offer(records);
        assert!(appended.is_ok(), "a sequencer writes only valid records");
        for record in records {
            if let Some(topic) = staged
                .log()
                .and_then(|log| log.roster().topic_created_by(record))
            {
                self.created.push(topic);
                // This node may have it open from the dropped branch.
                if !matches!(record.body(), Body::Change { .. }) {
                    self.directives.push((topic, Directive::Declare(now)));
                }
            }
        }
    }
}

impl Step {
    pub(super) fn frozen_devices(&self) -> BTreeSet<NodeId> {
        match self {
            Self::Settling(cutting) | Self::Reading(_, cutting) => cutting
                .questions
                .iter()
                .filter_map(CutQuestion::device)
                .collect(),
            Self::Storing { effects, .. } => effects.cut_devices.clone(),
            Self::Idle | Self::Applying(_) => BTreeSet::new(),
        }
    }
}

impl Inbox {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn push_back(&mut self, item: Item) {
        self.0.push_back(item);
    }

    /// For an item that has had its turn, and was waiting for chains.
    pub(super) fn push_front(&mut self, item: Item) {
        self.0.push_front(item);
    }

    pub(super) fn pop_front(&mut self) -> Option<Item> {
        self.0.pop_front()
    }

    /// For a stream that has ended. Peers could otherwise fill the inbox by opening one stream after another.
    pub(super) fn drop_messages_of(&mut self, stream: SessionKey) {
        self.0
            .retain(|item| !matches!(item, Item::Message(from, _) if *from == stream));
    }
}

/// The signers of the records from position `from` on, with their members, unless a member has its device's id. The
/// store needs them to judge retractions (`CLO-9`).
pub fn further_devices(log: &Log, from: usize) -> Vec<(NodeId, MemberId)> {
    let mut devices = BTreeSet::new();
    for request in log.records()[from..].iter().filter_map(Record::request) {
        let device = request.signer();
        let member = log.roster().member_of(device);
        let other = member.filter(|member| member.as_bytes() != device.as_bytes());
        devices.extend(other.map(|member| (device, member)));
    }
    devices.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn an_ended_stream_takes_only_its_own_messages_along() {
        let mut inbox = Inbox::default();
        for key in [1, 2, 1] {
            inbox.push_back(Item::Message(
                SessionKey(key),
                Box::new(Exchange::Resigned(Ok(()))),
            ));
        }
        inbox.drop_messages_of(SessionKey(1));
        assert_matches!(inbox.pop_front(), Some(Item::Message(SessionKey(2), _)));
        assert!(inbox.is_empty());
    }
}
