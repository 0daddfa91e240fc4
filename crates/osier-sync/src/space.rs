//! The state machine of one closed space: it fetches, stores and passes on the roster, and appends to it while this
//! node is the sequencer (`specs/23-closed-spaces.md`).
//!
//! All changes take the same way. They wait in the *inbox*, are applied to a copy of the log, become durable, and
//! are applied to the topics. Only then do peers and applications hear of them.
//!
//! | module | what it decides |
//! | --- | --- |
//! | `inbox` | that way |
//! | `streams` | what to send to each peer |
//! | `dials` | with whom to have a stream |
//! | `commands` | this node's own requests |
//! | `office` | the sequencer's answers |
//! | `chores` | what it records without a request |
//! | `handover` | how one sequencer takes over from another |

mod chores;
mod commands;
mod dials;
mod handover;
mod inbox;
mod office;
mod streams;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

use osier_core::{Instant, NodeId, RecordHash, Ticket, TopicId};
use osier_roster::{Log, Revision};
use osier_session::Hello;

use self::{
    chores::Chores,
    commands::Commands,
    dials::Dial,
    handover::{Resignation, Takeover},
    inbox::{Item, Step},
    streams::Stream,
};
pub use self::{
    commands::{RosterCommand, TermPlan},
    inbox::further_devices,
};
use crate::{
    context::Context,
    input::{AskId, BatchId, CommandId, DiskError, SessionEvent, SessionKey},
    output::Output,
    schedule::TopicTimer,
    topic::{
        Topic, TopicEvent,
        closed::{Directive, Freeze},
    },
};

/// A browser is never a sequencer, and need not download that code.
pub(crate) const CAN_SEQUENCE: bool = !cfg!(target_family = "wasm");

#[derive(Debug)]
pub(crate) struct Space {
    /// Of its control topic.
    ticket: Ticket,
    /// The durable roster. `None` until this node has any record.
    log: Option<Arc<Log>>,
    /// Its topics that are open here, with the control topic.
    topics: BTreeSet<TopicId>,
    /// Each stream has at most a few messages in it, and this node one request.
    inbox: VecDeque<Item>,
    step: Step,
    streams: BTreeMap<SessionKey, Stream>,
    dials: BTreeMap<NodeId, Dial>,
    /// When to ask the sequencer again whether it lists this node. `None` while an answer is due.
    recheck_at: Option<Instant>,
    /// When to ask other members where the space is. `None` while the sequencer answers.
    search_at: Option<Instant>,
    commands: Commands,
    chores: Chores,
    takeover: Option<Takeover>,
    resignation: Option<Resignation>,
    /// What its topics were last told.
    freeze: Freeze,
    is_stopping: bool,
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

/// The engine's resources and topics, lent to a space for one event.
#[derive(Debug)]
pub(crate) struct SpaceContext<'a> {
    /// That of the control topic.
    pub(crate) cx: Context<'a>,
    pub(crate) topics: &'a mut BTreeMap<TopicId, Box<Topic>>,
}

impl Space {
    pub(crate) fn new(ticket: Ticket, log: Option<Arc<Log>>) -> Self {
        Self {
            ticket,
            log,
            topics: BTreeSet::new(),
            inbox: VecDeque::new(),
            step: Step::Idle,
            streams: BTreeMap::new(),
            dials: BTreeMap::new(),
            recheck_at: None,
            search_at: None,
            commands: Commands::default(),
            chores: Chores::default(),
            takeover: None,
            resignation: None,
            freeze: Freeze::default(),
            is_stopping: false,
        }
    }

    /// Applies an event, then does all that has become possible.
    pub(crate) fn handle(&mut self, event: SpaceEvent, sx: &mut SpaceContext<'_>) {
        match event {
            SpaceEvent::Start(topics) => self.start(topics, sx),
            SpaceEvent::TopicOpened(topic) => {
                self.topics.insert(topic);
                sx.direct(topic, Directive::Freeze(self.freeze.clone()));
            }
            SpaceEvent::TopicClosed(topic) => _ = self.topics.remove(&topic),
            SpaceEvent::Command(id, command) => self.queue_command(id, *command, sx),
            SpaceEvent::StreamRequested(ask, peer, hello) => self.admit(ask, peer, &hello, sx),
            SpaceEvent::Stream(key, event) => self.on_stream_event(key, event, &mut sx.cx),
            SpaceEvent::Durable(result) => self.on_durable(result, sx),
            SpaceEvent::Chains(id, cuts) => self.on_chains(id, cuts, &mut sx.cx),
            SpaceEvent::Refused(peer) => self.visit(peer, sx.cx.now),
            SpaceEvent::Reached(peer) => self.hasten(peer),
            SpaceEvent::Slept => self.redial_all(&mut sx.cx),
            SpaceEvent::Stop => {
                self.is_stopping = true;
                self.abandon_commands(&mut sx.cx);
            }
            SpaceEvent::Poll => {}
        }
        self.advance(sx);
    }

    fn start(&mut self, topics: Vec<TopicId>, sx: &mut SpaceContext<'_>) {
        self.topics.extend(topics);
        // They may have missed a record that became durable while the space was closed.
        if let Some(log) = self.log.clone() {
            self.direct_all(&Directive::Follow(log), sx);
            self.tell_applications(sx);
        }
        self.direct_all(&Directive::Freeze(Freeze::default()), sx);
        self.gather_news(sx);
        self.plan_first_visits(&sx.cx);
    }

    fn tell_applications(&self, sx: &mut SpaceContext<'_>) {
        if let Some(log) = self.log.clone() {
            let space = sx.cx.topic;
            sx.cx.push(Output::Roster { space, log });
        }
        for topic in &self.topics {
            if sx.all_are([*topic], Topic::is_ahead_of_applications) {
                sx.direct(*topic, Directive::Published);
            }
        }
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
                self.queue_chore(sx);
            }
            if self.inbox.is_empty() {
                break;
            }
            self.take_inbox(sx);
        }
        self.update_freeze(sx);
        self.close_idle_streams(&mut sx.cx);
        self.dial(sx);
        self.set_timer(&mut sx.cx);
    }

    /// The deadlines that have passed wait for the disk, whose answer is an event too.
    fn set_timer(&self, cx: &mut Context<'_>) {
        let mut deadlines = self.command_deadlines();
        deadlines.extend(self.handover_deadlines());
        deadlines.extend(self.dial_deadlines());
        deadlines.extend(self.chores.deadlines());
        deadlines.extend(
            self.streams
                .values()
                .filter_map(|stream| self.idle_at(stream, cx.me)),
        );
        match deadlines.into_iter().filter(|at| *at > cx.now).min() {
            Some(at) => cx.wake_at(TopicTimer::Space, at),
            None => cx.cancel(TopicTimer::Space),
        }
    }

    /// Its control topic.
    pub(crate) fn id(&self) -> TopicId {
        self.ticket.topic()
    }

    /// The hash of the first record.
    fn first_record(&self) -> RecordHash {
        RecordHash::first_of(self.ticket.topic())
    }

    pub(crate) const fn log(&self) -> Option<&Arc<Log>> {
        self.log.as_ref()
    }

    pub(crate) fn is_storing(&self, batch: BatchId) -> bool {
        matches!(&self.step, Step::Storing { batch: own, .. } if *own == batch)
    }

    /// Whether an event of one of its topics may let it go on.
    pub(crate) const fn awaits_topics(&self) -> bool {
        matches!(self.step, Step::Settling(_) | Step::Applying(_))
            || self.takeover.is_some()
            || self.resignation.is_some()
    }

    fn direct_all(&self, directive: &Directive, sx: &mut SpaceContext<'_>) {
        for topic in &self.topics {
            sx.direct(*topic, directive.clone());
        }
    }

    fn update_freeze(&mut self, sx: &mut SpaceContext<'_>) {
        let freeze = Freeze {
            devices: self.step.frozen_devices(),
            is_total: self.resignation.is_some(),
        };
        if freeze != self.freeze {
            self.freeze = freeze.clone();
            self.direct_all(&Directive::Freeze(freeze), sx);
        }
    }
}

impl SpaceContext<'_> {
    fn direct(&mut self, id: TopicId, directive: Directive) {
        if let Some(topic) = self.topics.get_mut(&id) {
            let control = std::mem::replace(&mut self.cx.topic, id);
            topic.handle(TopicEvent::Space(directive), &mut self.cx);
            self.cx.topic = control;
        }
    }

    /// Whether each of these topics is open, and passes a test.
    fn all_are(
        &self,
        ids: impl IntoIterator<Item = TopicId>,
        test: impl Fn(&Topic) -> bool,
    ) -> bool {
        let mut ids = ids.into_iter();
        ids.all(|id| self.topics.get(&id).is_some_and(|topic| test(topic)))
    }
}
