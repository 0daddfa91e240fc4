//! The state machine of one closed space: it fetches, stores and passes on the roster, and appends to it while this
//! node is the sequencer (`specs/23-closed-spaces.md`).
//!
//! All changes take the same way (`CLO-12`). They wait in the inbox, are applied to a copy of the log, become durable, and
//! are applied to the topics. Only then do peers and applications hear of them. This file leads them along that way, and
//! tells the parts, which `docs/architecture.md` lists in order.

pub(crate) mod base;
mod chores;
mod commands;
pub(crate) mod context;
mod dials;
mod handover;
mod inbox;
mod intake;
mod journal;
mod office;
mod streams;

use std::sync::Arc;

use osier_core::{Instant, NodeId, Note, RosterStep, Ticket, TopicId};
use osier_roster::{Log, Refusal, Revision, Staged};
use osier_session::Hello;

pub(crate) use self::context::{CAN_SEQUENCE, SpaceContext};
pub use self::{
    commands::{RosterCommand, TermPlan},
    inbox::further_devices,
    journal::carry_roster,
};
use crate::{
    context::Context,
    cuts::CutQuestion,
    input::{AskId, BatchId, CommandId, DiskError, SessionEvent, SessionKey},
    inspection::{Inspection, Question},
    output::{Commit, Output, Pruning},
    schedule::TopicTimer,
    space::{
        base::SpaceBase,
        chores::Chores,
        commands::Commands,
        dials::Dials,
        handover::Handovers,
        inbox::{CutPurpose, Cutting, Effects, Item, Sequel, Step, Submitter},
        intake::Intake,
        office::Decision,
    },
    topic::{Topic, authority::roster::Freeze, closed::Directive, collector::TopicNews},
};

#[derive(Debug)]
pub(crate) struct Space {
    base: SpaceBase,
    step: Step,
    commands: Commands,
    handovers: Handovers,
    chores: Chores,
    dials: Dials,
}

#[derive(Debug)]
pub(crate) enum SpaceEvent {
    /// The control topic was opened. These topics may have been open before.
    Start(Vec<TopicId>),
    TopicOpened(TopicId),
    TopicClosed(TopicId),
    Command(CommandId, Box<RosterCommand>),
    StreamRequested(AskId, NodeId, Box<Hello>),
    Stream(SessionKey, SessionEvent),
    Durable(Result<(), DiskError>),
    Chains(u64, Option<Vec<Revision>>),
    /// A peer has refused a session because of its roster.
    Refused(NodeId),
    /// One of the topics has a connection with this peer.
    Reached(NodeId),
    Slept,
    Stop,
    /// Time has passed, or a topic has moved on.
    Poll,
}

impl Space {
    pub(crate) fn new(ticket: Ticket, log: Option<Arc<Log>>) -> Self {
        Self {
            base: SpaceBase::new(ticket, log),
            step: Step::Idle,
            commands: Commands::default(),
            handovers: Handovers::default(),
            chores: Chores::default(),
            dials: Dials::default(),
        }
    }

    pub(crate) const fn log(&self) -> Option<&Arc<Log>> {
        self.base.log()
    }

    /// Applies an event, then does all that has become possible.
    pub(crate) fn handle(&mut self, event: SpaceEvent, sx: &mut SpaceContext<'_>) {
        match event {
            SpaceEvent::Start(topics) => self.start(topics, sx),
            SpaceEvent::TopicOpened(topic) => {
                self.base.add_topic(topic);
                sx.direct(topic, Directive::Freeze(self.base.freeze().clone()));
            }
            SpaceEvent::TopicClosed(topic) => self.base.remove_topic(topic),
            SpaceEvent::Command(id, command) => self.commands.queue(&self.base, id, *command, sx),
            SpaceEvent::StreamRequested(ask, peer, hello) => self.dials.admit(
                &mut self.base,
                &self.commands,
                (ask, peer),
                &hello,
                &mut sx.cx,
            ),
            SpaceEvent::Stream(key, event) => self.on_stream_event(key, event, &mut sx.cx),
            SpaceEvent::Durable(result) => self.on_durable(result, sx),
            SpaceEvent::Chains(id, cuts) => self.on_chains(id, cuts, &mut sx.cx),
            SpaceEvent::Refused(peer) => self.dials.visit(peer, sx.cx.now),
            SpaceEvent::Reached(peer) => self.dials.hasten(peer),
            SpaceEvent::Slept => self
                .dials
                .redial_all(&mut self.base, &self.commands, &mut sx.cx),
            SpaceEvent::Stop => {
                self.base.begin_stop();
                self.commands.abandon(&mut sx.cx);
            }
            SpaceEvent::Poll => {}
        }
        self.advance(sx);
        if cfg!(debug_assertions) {
            self.assert_invariants(&sx.cx);
        }
    }

    /// The checks walk all state, so only tests and the simulator run them.
    fn assert_invariants(&self, cx: &Context<'_>) {
        assert!(
            self.base.inbox.is_empty() || !matches!(self.step, Step::Idle),
            "the inbox waits only for a running step"
        );
        self.base.streams.assert_invariants(cx);
        self.commands.assert_invariants();
        self.handovers.assert_invariants();
        self.chores.assert_invariants();
        self.dials.assert_invariants(cx);
    }

    fn start(&mut self, topics: Vec<TopicId>, sx: &mut SpaceContext<'_>) {
        for topic in topics {
            self.base.add_topic(topic);
        }
        // They may have missed a record that became durable while the space was closed.
        if let Some(log) = self.base.log().cloned() {
            self.base.direct_all(&Directive::Follow(log), sx);
            self.base.tell_applications(sx);
        }
        self.base
            .direct_all(&Directive::Freeze(Freeze::default()), sx);
        self.chores.gather_news(&self.base, sx);
        self.dials.plan_first_visits(&self.base, &sx.cx);
    }

    fn advance(&mut self, sx: &mut SpaceContext<'_>) {
        loop {
            self.advance_step(sx);
            self.expire_commands(sx);
            if !matches!(self.step, Step::Idle) {
                break;
            }
            if CAN_SEQUENCE {
                self.advance_handover(sx);
            }
            self.advance_commands(sx);
            if CAN_SEQUENCE {
                self.chores.queue_next(&mut self.base, &self.handovers, sx);
            }
            if self.base.inbox.is_empty() {
                break;
            }
            self.take_inbox(sx);
        }
        self.update_freeze(sx);
        self.dials
            .close_idle_streams(&mut self.base, &self.commands, &mut sx.cx);
        self.dials
            .dial(&mut self.base, &self.commands, &self.chores, sx);
        self.set_timer(&mut sx.cx);
    }

    fn advance_handover(&mut self, sx: &mut SpaceContext<'_>) {
        if let Some(key) = self.handovers.expire_resignation(sx.cx.now) {
            self.dials
                .close_stream(&mut self.base, &self.commands, key, &mut sx.cx);
        }
        if let Some((to, refusal)) = self.handovers.advance(&mut self.base, sx) {
            self.commands.refuse(&self.base, to, refusal, &mut sx.cx);
        }
    }

    /// The deadlines that have passed wait for the disk, whose answer is an event too.
    fn set_timer(&self, cx: &mut Context<'_>) {
        let mut deadlines = self.commands.deadlines();
        deadlines.extend(self.handovers.deadlines());
        deadlines.extend(self.dials.deadlines());
        deadlines.extend(self.chores.deadlines());
        deadlines.extend(self.base.streams.values().filter_map(|stream| {
            self.dials
                .idle_at(&self.base, &self.commands, stream, cx.me)
        }));
        match deadlines.into_iter().filter(|at| *at > cx.now).min() {
            Some(at) => cx.wake_at(TopicTimer::Space, at),
            None => cx.cancel(TopicTimer::Space),
        }
    }

    /// Its control topic.
    pub(crate) fn id(&self) -> TopicId {
        self.base.ticket().topic()
    }

    pub(crate) fn is_storing(&self, batch: BatchId) -> bool {
        matches!(&self.step, Step::Storing { batch: own, .. } if *own == batch)
    }

    /// Whether an event of one of its topics may let it go on.
    pub(crate) fn awaits_topics(&self) -> bool {
        matches!(self.step, Step::Settling(_) | Step::Applying(_)) || self.handovers.is_under_way()
    }

    fn update_freeze(&mut self, sx: &mut SpaceContext<'_>) {
        let freeze = Freeze {
            devices: self.step.frozen_devices(),
            is_total: self.handovers.has_resigned(),
        };
        self.base.set_freeze(freeze, sx);
    }

    /// Returns whether the space has something to do.
    pub(crate) fn note_news(&mut self, topic: TopicId, news: &TopicNews, now: Instant) -> bool {
        if let Some(former) = news
            .returned_by
            .filter(|former| CAN_SEQUENCE && !self.chores.has_compared(*former))
        {
            self.dials.visit(former, now);
        }
        CAN_SEQUENCE && self.chores.note_news(topic, news, now)
    }

    fn advance_commands(&mut self, sx: &mut SpaceContext<'_>) {
        while self.commands.is_waiting() {
            self.begin_command(sx);
            let result = match self.commands.try_first(&mut self.base, &mut sx.cx) {
                Ok(None) => return,
                Ok(Some(record)) => Ok(record),
                Err(error) => Err(error.into()),
            };
            self.commands.finish(result, &mut sx.cx);
            self.commands.note_progress(sx.cx.now);
        }
    }

    fn begin_command(&mut self, sx: &mut SpaceContext<'_>) {
        let now = sx.cx.now;
        let Some(what) = self.commands.begin_first(now) else {
            return;
        };
        if matches!(what, RosterCommand::AcceptLosses) {
            self.base.inbox.push_back(Item::AcceptLosses);
        }
        self.dials
            .visit_for(&mut self.base, &self.commands, &what, sx);
        self.base.streams.mark_all_due();
        self.base
            .inform_peers(self.commands.named_server(), &mut sx.cx);
        self.dials
            .dial(&mut self.base, &self.commands, &self.chores, sx);
    }

    fn expire_commands(&mut self, sx: &mut SpaceContext<'_>) {
        while self.commands.is_waiting() {
            let failure = self.dials.failure(self.commands.target(&self.base));
            let Some(expired) = self.commands.expire_first(failure, &mut sx.cx) else {
                return;
            };
            if expired.is_in_doubt {
                self.dials.recheck_now();
            }
            if let Some(key) = expired.silent {
                self.dials
                    .close_stream(&mut self.base, &self.commands, key, &mut sx.cx);
            }
        }
    }

    /// Takes all that waits into one commit, up to a request that needs cuts.
    fn take_inbox(&mut self, sx: &mut SpaceContext<'_>) {
        let durable = self.base.log().cloned();
        let mut staged = Staged::new(self.base.first_record(), durable.as_deref());
        let mut effects = Effects::default();
        let mut cutting = None;
        while cutting.is_none()
            && let Some(item) = self.base.inbox.pop_front()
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
            self.base
                .inbox
                .push_front(cutting.purpose.resume(Vec::new()));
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
                let (id, submission, preparation) = self
                    .intake()
                    .take_message(key, *message, staged, effects, &mut sx.cx)?;
                let stream = Some(key);
                (Submitter { stream, id }, submission, preparation)
            }
            Item::Chore(chore) => {
                return CAN_SEQUENCE.then(|| {
                    self.chores
                        .do_chore(&self.base, &self.handovers, *chore, staged, effects, sx)
                })?;
            }
            Item::AcceptLosses => {
                staged.accept_losses();
                return None;
            }
        };
        let answer = match office::decide(
            &self.base,
            &self.handovers,
            staged.log(),
            (&submission, preparation),
            effects,
            sx,
        ) {
            Ok(Decision::Known) => Ok(()),
            Ok(Decision::Append(records)) => {
                effects.append(&records, staged, sx.cx.wall);
                Ok(())
            }
            Ok(Decision::Cut(request, writers)) => {
                let question = |(topic, device)| CutQuestion::New { topic, device };
                return Some(Cutting {
                    purpose: CutPurpose::Request(from, Box::new(request)),
                    questions: writers.into_iter().map(question).collect(),
                });
            }
            Ok(Decision::TakeOver(term)) => {
                self.handovers.begin_takeover(from, term, sx.cx.now);
                return None;
            }
            Err(refusal) => Err(refusal),
        };
        effects.sequels.push(Sequel::Answer(from, answer));
        None
    }

    fn store(&mut self, log: Log, rows: Vec<Vec<u8>>, effects: Effects, cx: &mut Context<'_>) {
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
            pruning: Pruning::Never,
            spared: None,
            cache: None,
            notes: vec![Note::Roster(RosterStep {
                created,
                ..journal::step(self.base.log().map(Arc::as_ref), &log, rows)
            })],
        }));
        let log = Arc::new(log);
        self.step = Step::Storing {
            batch,
            log,
            effects,
        };
    }

    fn on_durable(&mut self, result: Result<(), DiskError>, sx: &mut SpaceContext<'_>) {
        let Step::Storing { log, effects, .. } = std::mem::replace(&mut self.step, Step::Idle)
        else {
            return;
        };
        if let Err(error) = result {
            return self.on_commit_failed(effects.sequels, &error, &mut sx.cx);
        }
        self.base.set_log(Arc::clone(&log));
        // This drops what a slow reader has yet to take. A joiner dials again, and then hears why.
        let streams = &self.base.streams;
        for key in streams.matching(|stream| stream.outlives_link(&log)) {
            self.dials
                .close_stream(&mut self.base, &self.commands, key, &mut sx.cx);
        }
        self.base.direct_all(&Directive::Follow(log), sx);
        for (topic, directive) in effects.directives {
            sx.direct(topic, directive);
        }
        self.chores.gather_news(&self.base, sx);
        self.step = Step::Applying(effects.sequels);
    }

    /// A peer takes the records that it has sent to be here, so its stream must begin anew.
    fn on_commit_failed(&mut self, sequels: Vec<Sequel>, error: &DiskError, cx: &mut Context<'_>) {
        self.commands.note_disk_error(error);
        self.chores.pause(&self.base, cx.now);
        for sequel in sequels {
            match sequel {
                Sequel::Answer(to, _) => self.commands.refuse(&self.base, to, Refusal::Storage, cx),
                Sequel::Refused(from, refusal) => {
                    self.commands.on_refused(&self.base, from, &refusal, cx);
                }
                Sequel::Received(key, _)
                | Sequel::Position(key, ..)
                | Sequel::Resign(key, _)
                | Sequel::Resigned(key, _) => {
                    self.dials
                        .close_stream(&mut self.base, &self.commands, key, cx);
                }
            }
        }
    }

    fn advance_step(&mut self, sx: &mut SpaceContext<'_>) {
        let topics = self.base.topics().iter().copied();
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

    fn on_chains(&mut self, id: u64, cuts: Option<Vec<Revision>>, cx: &mut Context<'_>) {
        match std::mem::replace(&mut self.step, Step::Idle) {
            Step::Reading(asked, cutting) if asked == id => match (cuts, cutting.purpose) {
                (Some(cuts), purpose) => self.base.inbox.push_front(purpose.resume(cuts)),
                (None, CutPurpose::Request(from, _)) => {
                    self.commands.refuse(&self.base, from, Refusal::Storage, cx);
                }
                (None, CutPurpose::MakeGood(_) | CutPurpose::Review) => {
                    self.chores.pause(&self.base, cx.now);
                }
            },
            step => self.step = step,
        }
    }

    fn publish(&mut self, sequels: Vec<Sequel>, sx: &mut SpaceContext<'_>) {
        self.base.tell_applications(sx);
        self.base.streams.mark_all_due();
        self.run_sequels(sequels, &mut sx.cx);
    }

    /// The answer to a submission is its record. A peer that cannot get it would wait in vain, so it must dial again (`CLO-5`).
    fn close_if_unanswerable(&mut self, to: Submitter, cx: &mut Context<'_>) {
        if let (Some(key), Some(log)) = (to.stream, self.base.log())
            && let Some(stream) = self.base.streams.get(key)
            && stream.must_prove_link_again(log)
        {
            self.dials
                .close_stream(&mut self.base, &self.commands, key, cx);
        }
    }

    /// A refusal goes after the records that explain it.
    fn run_sequels(&mut self, sequels: Vec<Sequel>, cx: &mut Context<'_>) {
        let mut refusals = Vec::new();
        for sequel in sequels {
            match sequel {
                Sequel::Received(key, last) => self.base.on_received(key, &last),
                Sequel::Position(key, position, link) => {
                    self.intake().on_position(key, position, link, cx);
                }
                Sequel::Answer(to, Ok(())) => self.close_if_unanswerable(to, cx),
                Sequel::Answer(to, Err(refusal)) => refusals.push((to, refusal)),
                Sequel::Refused(from, refusal) => {
                    self.commands.on_refused(&self.base, from, &refusal, cx);
                }
                Sequel::Resign(key, term) => self.handovers.on_resign(&self.base, key, &term, cx),
                Sequel::Resigned(key, result) => self.handovers.on_resigned(key, result),
            }
        }
        self.base.inform_peers(self.commands.named_server(), cx);
        for (to, refusal) in refusals {
            self.commands.refuse(&self.base, to, refusal, cx);
        }
    }

    fn on_stream_event(&mut self, key: SessionKey, event: SessionEvent, cx: &mut Context<'_>) {
        let Some(stream) = self.base.streams.get_mut(key) else {
            return;
        };
        match event {
            SessionEvent::Roster(message) => {
                stream.note_message(cx.now);
                self.base.inbox.push_back(Item::Message(key, message));
            }
            event if event.is_end() => {
                cx.routes.forget_session(key);
                self.dials
                    .remove_stream(&mut self.base, &self.commands, key, Some(&event), cx);
            }
            _ => {}
        }
    }

    const fn intake(&mut self) -> Intake<'_> {
        Intake {
            base: &mut self.base,
            commands: &mut self.commands,
            chores: &mut self.chores,
            dials: &mut self.dials,
        }
    }
}
