//! The one way in which a roster changes: copy, disk, topics, and then everybody else (`CLO-12`).

use std::{collections::BTreeSet, sync::Arc};

use osier_core::{MemberId, NodeId, Note, RosterStep, Timestamp, TopicId};
use osier_roster::{
    Body, Dropped, Exchange, Log, Position, Record, Refusal, Request, Revision, Staged, Submission,
    Term,
};

use super::{
    CAN_SEQUENCE, Space, SpaceContext,
    chores::Chore,
    office::{Decision, Preparation},
};
use crate::{
    context::Context,
    cuts::CutQuestion,
    input::{BatchId, DiskError, SessionKey},
    inspection::{Inspection, Question},
    output::{Commit, Output},
    topic::{Topic, closed::Directive},
};

#[derive(Debug)]
pub(super) enum Item {
    Message(SessionKey, Box<Exchange>),
    Submission(Submitter, Box<Submission>, Preparation),
    AcceptLosses,
    Chore(Box<Chore>),
}

/// Who waits for the answer to a submission.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Submitter {
    /// `None` for this node.
    pub(super) stream: Option<SessionKey>,
    pub(super) id: u64,
}

/// What is done once the changes before it are durable.
#[derive(Debug)]
pub(super) enum Sequel {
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
pub(super) enum Step {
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
pub(super) struct Cutting {
    pub(super) purpose: Purpose,
    pub(super) questions: Vec<CutQuestion>,
}

#[derive(Debug)]
pub(super) enum Purpose {
    /// It ends the write access of some devices.
    Request(Submitter, Box<Request>),
    MakeGood(Arc<Dropped>),
    Review,
}

impl Purpose {
    fn resume(self, cuts: Vec<Revision>) -> Item {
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

/// What comes with a change of the log.
#[derive(Debug, Default)]
pub(super) struct Effects {
    pub(super) sequels: Vec<Sequel>,
    pub(super) directives: Vec<(TopicId, Directive)>,
    pub(super) created: Vec<TopicId>,
    /// They stay frozen until the topics know their cuts.
    pub(super) cut_devices: BTreeSet<NodeId>,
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

impl Space {
    /// Takes all that waits into one commit, up to a request that needs cuts.
    pub(super) fn take_inbox(&mut self, sx: &mut SpaceContext<'_>) {
        let durable = self.log.clone();
        let mut staged = Staged::new(self.first_record(), durable.as_deref());
        let mut effects = Effects::default();
        let mut cutting = None;
        while cutting.is_none()
            && let Some(item) = self.inbox.pop_front()
        {
            cutting = self.take(item, &mut staged, &mut effects, sx);
        }
        let Some((log, rows)) = staged.finish() else {
            self.run_sequels(effects.sequels, &mut sx.cx);
            if let Some(cutting) = cutting {
                self.step = Step::Settling(Box::new(cutting));
                self.update_freeze(sx);
            }
            return;
        };
        if let Some(cutting) = cutting {
            self.inbox.push_front(cutting.purpose.resume(Vec::new()));
        }
        self.store(log, rows, effects, &mut sx.cx);
    }

    fn take(
        &mut self,
        item: Item,
        staged: &mut Staged<'_>,
        effects: &mut Effects,
        sx: &mut SpaceContext<'_>,
    ) -> Option<Cutting> {
        let (from, submission, preparation) = match item {
            Item::Submission(from, submission, preparation) => (from, *submission, preparation),
            Item::Message(key, message) => {
                let (id, submission, preparation) =
                    self.take_message(key, *message, staged, effects, &mut sx.cx)?;
                let stream = Some(key);
                (Submitter { stream, id }, submission, preparation)
            }
            Item::Chore(chore) => {
                return CAN_SEQUENCE.then(|| self.do_chore(*chore, staged, effects, sx))?;
            }
            Item::AcceptLosses => {
                staged.accept_losses();
                return None;
            }
        };
        let answer = match self.decide(staged.log(), (&submission, preparation), effects, sx) {
            Ok(Decision::Known) => Ok(()),
            Ok(Decision::Append(records)) => {
                effects.append(&records, staged, sx.cx.wall);
                Ok(())
            }
            Ok(Decision::Cut(request, writers)) => {
                let question = |(topic, device)| CutQuestion::New { topic, device };
                return Some(Cutting {
                    purpose: Purpose::Request(from, Box::new(request)),
                    questions: writers.into_iter().map(question).collect(),
                });
            }
            Ok(Decision::TakeOver(term)) => {
                self.begin_takeover(from, term, sx.cx.now);
                return None;
            }
            Err(refusal) => Err(refusal),
        };
        effects.sequels.push(Sequel::Answer(from, answer));
        None
    }

    fn store(&mut self, log: Log, rows: Vec<Vec<u8>>, effects: Effects, cx: &mut Context<'_>) {
        let is_new = |record: &&Record| {
            self.log
                .as_ref()
                .is_none_or(|old| !old.contains(record.hash()))
        };
        let added = log.records().iter().rev().take_while(is_new).count();
        let devices = further_devices(&log, log.records().len() - added);
        let created = effects
            .created
            .iter()
            .map(|topic| (*topic, cx.wall))
            .collect();
        let batch = cx.next_batch();
        cx.push(Output::Commit(Commit {
            batch,
            topic: cx.topic,
            entries: Vec::new(),
            token: None,
            control: Vec::new(),
            trust: None,
            unreplicated: None,
            prunes: false,
            spared: None,
            cache: None,
            notes: vec![Note::Roster(RosterStep {
                rows,
                devices,
                created,
                is_upgraded: log.roster().is_upgraded(),
            })],
        }));
        let log = Arc::new(log);
        self.step = Step::Storing {
            batch,
            log,
            effects,
        };
    }

    pub(super) fn on_durable(&mut self, result: Result<(), DiskError>, sx: &mut SpaceContext<'_>) {
        let Step::Storing { log, effects, .. } = std::mem::replace(&mut self.step, Step::Idle)
        else {
            return;
        };
        if let Err(error) = result {
            return self.on_commit_failed(effects.sequels, &error, &mut sx.cx);
        }
        self.set_log(Arc::clone(&log));
        self.direct_all(&Directive::Follow(log), sx);
        for (topic, directive) in effects.directives {
            sx.direct(topic, directive);
        }
        self.gather_news(sx);
        self.step = Step::Applying(effects.sequels);
    }

    /// A peer takes the records that it has sent to be here, so its stream must begin anew.
    fn on_commit_failed(&mut self, sequels: Vec<Sequel>, error: &DiskError, cx: &mut Context<'_>) {
        self.commands.note_disk_error(error);
        self.pause_chores(cx.now);
        for sequel in sequels {
            match sequel {
                Sequel::Answer(to, _) => self.refuse(to, Refusal::Storage, cx),
                Sequel::Refused(from, refusal) => self.on_refused(from, &refusal, cx),
                Sequel::Received(key, _)
                | Sequel::Position(key, ..)
                | Sequel::Resign(key, _)
                | Sequel::Resigned(key, _) => self.close_stream(key, cx),
            }
        }
    }

    pub(super) fn advance_step(&mut self, sx: &mut SpaceContext<'_>) {
        let topics = self.topics.iter().copied();
        self.step = match std::mem::replace(&mut self.step, Step::Idle) {
            Step::Settling(cutting) if sx.all_are(topics.clone(), Topic::has_settled_freeze) => {
                let id = sx.cx.random_u64();
                let question = Question::Chains {
                    space: sx.cx.topic,
                    id,
                    questions: cutting.questions.clone(),
                };
                sx.cx.push(Output::Inspect(Inspection(question)));
                Step::Reading(id, cutting)
            }
            Step::Applying(sequels) if sx.all_are(topics, |topic| !topic.is_applying_roster()) => {
                self.publish(sequels, sx);
                Step::Idle
            }
            step => step,
        };
    }

    pub(super) fn on_chains(&mut self, id: u64, cuts: Option<Vec<Revision>>, cx: &mut Context<'_>) {
        match std::mem::replace(&mut self.step, Step::Idle) {
            Step::Reading(asked, cutting) if asked == id => match (cuts, cutting.purpose) {
                (Some(cuts), purpose) => self.inbox.push_front(purpose.resume(cuts)),
                (None, Purpose::Request(from, _)) => self.refuse(from, Refusal::Storage, cx),
                (None, Purpose::MakeGood(_) | Purpose::Review) => self.pause_chores(cx.now),
            },
            step => self.step = step,
        }
    }

    fn publish(&mut self, sequels: Vec<Sequel>, sx: &mut SpaceContext<'_>) {
        self.tell_applications(sx);
        for stream in self.streams.values_mut() {
            stream.is_due = true;
        }
        self.run_sequels(sequels, &mut sx.cx);
    }

    /// A refusal goes after the records that explain it.
    fn run_sequels(&mut self, sequels: Vec<Sequel>, cx: &mut Context<'_>) {
        let mut refusals = Vec::new();
        for sequel in sequels {
            match sequel {
                Sequel::Received(key, last) => self.on_received(key, &last),
                Sequel::Position(key, position, link) => self.on_position(key, position, link, cx),
                Sequel::Answer(_, Ok(())) => {}
                Sequel::Answer(to, Err(refusal)) => refusals.push((to, refusal)),
                Sequel::Refused(from, refusal) => self.on_refused(from, &refusal, cx),
                Sequel::Resign(key, term) => self.on_resign(key, &term, cx),
                Sequel::Resigned(key, result) => self.on_resigned(key, result),
            }
        }
        self.inform_peers(cx);
        for (to, refusal) in refusals {
            self.refuse(to, refusal, cx);
        }
    }

    pub(super) fn refuse(&mut self, to: Submitter, refusal: Refusal, cx: &mut Context<'_>) {
        let id = to.id;
        match to.stream {
            // Of the refusals that it can read, this one also sends it to the owner.
            Some(key) if refusal == Refusal::NeedsUpgrade && self.is_outdated(key) => {
                self.refuse(to, Refusal::Incomplete, cx);
            }
            Some(key) => self.send(key, Exchange::Refused { id, refusal }, cx),
            None => self.on_refused(to, &refusal, cx),
        }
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
