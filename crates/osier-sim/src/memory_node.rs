//! A [`Driver`] on an in-memory store, with unbounded streams and exact clocks. It is cheap enough
//! to run by the thousand, or to rebuild for every path of the model checker.

mod store;

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use osier_core::{Forks, Instant, NodeId, NodeSecret, Role, Ticket, TopicNotes};
use osier_session::{Lsn, Message, MissingText, Token, View, testing::MemorySource};
use osier_sync::{
    AccessList, AskId, Capacity, Commit, DiskError, Input, OpenSession, Output, Rank, Rule,
    SessionAction, SessionEvent, SessionInput, SessionKey, TopicSetup,
};

use crate::{
    clock::{Clock, Time},
    disk::{read_log, tip},
    driver::{Driver, Effect},
};

/// The channel binding of every in-memory connection.
pub(crate) const BINDING: [u8; 32] = [5; 32];

#[derive(Debug, Clone)]
pub(crate) struct MemoryNodeSpec {
    pub(crate) secret: NodeSecret,
    pub(crate) ticket: Ticket,
    pub(crate) role: Role,
    pub(crate) rule: Rule,
    pub(crate) trust: Vec<(NodeId, Option<(Rank, Role)>)>,
}

/// What the node needs its host to do.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "passed on, never stored")]
pub(crate) enum HostAction {
    /// An engine output other than a session command or grant.
    Output(Output),
    /// The request's stream now belongs to this session.
    Accepted(AskId, SessionKey),
    Send(SessionKey, Message),
    Close(SessionKey),
}

/// A deliberate bug that the model checker must find.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Canary {
    /// Failed writes are reported as durable.
    ForgetfulDisk,
    /// The engine's deadlines are ignored.
    NoTicks,
    /// The engine never learns that a client session ended.
    LostEnd,
}

#[derive(Debug)]
pub(crate) struct MemoryNode {
    pub(crate) driver: Driver,
    pub(crate) spec: MemoryNodeSpec,
    pub(crate) canary: Option<Canary>,
    source: Arc<MemorySource>,
    tokens: BTreeMap<NodeId, Token>,
    notes: TopicNotes,
    inputs: VecDeque<Input>,
    actions: VecDeque<HostAction>,
}

impl MemoryNode {
    /// The node is idle until [`Self::start`].
    pub(crate) fn new(spec: MemoryNodeSpec, source: Arc<MemorySource>) -> Self {
        Self {
            driver: Driver::new(&spec.secret, [0; 32], Clock::default().read(0)),
            spec,
            canary: None,
            source,
            tokens: BTreeMap::new(),
            notes: TopicNotes::default(),
            inputs: VecDeque::new(),
            actions: VecDeque::new(),
        }
    }

    /// Starts or restarts the node from its stored entries, tokens and notes.
    pub(crate) fn start(&mut self, seed: [u8; 32], now: Time) {
        self.driver = Driver::new(&self.spec.secret, seed, Clock::default().read(now));
        let view = self.source.snapshot(self.spec.ticket.topic());
        let log = read_log(&view, Lsn::START);
        self.push_input(Input::Open(Box::new(TopicSetup {
            roster: None,
            ticket: self.spec.ticket.clone(),
            role: self.spec.role,
            light: None,
            keep: None,
            rule: self.spec.rule,
            trust: self.spec.trust.clone(),
            tokens: self.tokens.clone().into_iter().collect(),
            access: AccessList::default(),
            summary: view.summary(),
            point: view.point(),
            holes: view.hole_count(),
            newest: log.values().map(|entry| entry.order_key()).max(),
            latest_record: osier_core::Timestamp::default(),
            own_tip: tip(&view, self.spec.secret.node_id()),
            notes: self.notes.clone(),
            forks: Forks::default(),
            heads: view.heads(None, usize::MAX).expect("memory can be read"),
            missing_text: MissingText::default(),
            own_bucket: None,
            has_unjudged: false,
        })));
    }

    /// Queues an input for the next [`Self::poll`].
    pub(crate) fn push_input(&mut self, input: Input) {
        self.inputs.push_back(input);
    }

    pub(crate) fn handle_session(&mut self, key: SessionKey, input: SessionInput, now: Time) {
        self.driver
            .handle_session(key, input, Instant::from_nanos(now));
    }

    pub(crate) fn connected(&mut self, open: OpenSession, now: Time) {
        let source = self.source.clone();
        let now = Instant::from_nanos(now);
        self.driver.connected(open, BINDING, source, now);
    }

    /// Answers [`Output::Commit`]: writes it if `ok`, and reports a failure otherwise.
    pub(crate) fn stored(&mut self, commit: &Commit, ok: bool) {
        let result = if ok || self.canary == Some(Canary::ForgetfulDisk) {
            self.tokens.extend(commit.token.clone());
            for note in &commit.notes {
                self.notes.keep(note);
            }
            Ok(vec![store::write(&self.source, commit)])
        } else {
            Err(DiskError::Full("the disk is full".to_owned()))
        };
        let batch = commit.batch;
        self.push_input(Input::Durable { batch, result });
    }

    pub(crate) fn deadline(&self) -> Option<Time> {
        self.timers().map(|(at, _)| at).min()
    }

    pub(crate) fn on_time(&mut self, now: Time) {
        let due: Vec<_> = self.timers().filter(|(at, _)| *at <= now).collect();
        for (_, session) in due {
            match session {
                Some(key) => self.handle_session(key, SessionInput::Tick, now),
                None => self.push_input(Input::Tick),
            }
            self.settle(now);
        }
    }

    /// The deadline of each session, then the engine's.
    fn timers(&self) -> impl Iterator<Item = (Time, Option<SessionKey>)> {
        let Driver {
            engine, sessions, ..
        } = &self.driver;
        sessions
            .iter()
            .map(|(key, session)| (session.machine().deadline(), Some(*key)))
            .chain((self.canary != Some(Canary::NoTicks)).then(|| (engine.deadline(), None)))
            .filter_map(|(at, key)| Some((at?.as_nanos(), key)))
    }

    pub(crate) fn poll(&mut self, now: Time) -> Option<HostAction> {
        self.settle(now);
        self.actions.pop_front()
    }

    /// Runs the engine and sessions until they all wait for the host.
    fn settle(&mut self, now: Time) {
        let now = Clock::default().read(now);
        loop {
            match self.driver.poll(now.at) {
                Some(Effect::Output(Output::AdmitSession(grant))) => {
                    let accepted = HostAction::Accepted(grant.ask, grant.key);
                    if self.driver.accept(grant, self.source.clone(), now.at) {
                        self.actions.push_back(accepted);
                    }
                }
                Some(Effect::Output(Output::Inspect(inspection))) => {
                    self.push_input(inspection.run(&*self.source));
                }
                Some(Effect::Output(output)) => self.actions.push_back(HostAction::Output(output)),
                Some(Effect::Runnable(key)) => self.drive(key, now.at),
                Some(Effect::Report(key, event)) => self.push_input(Input::Session { key, event }),
                None => match self.inputs.pop_front() {
                    Some(input) => self.driver.handle(input, now),
                    None => return,
                },
            }
        }
    }

    fn drive(&mut self, key: SessionKey, now: Instant) {
        let Some(session) = self.driver.sessions.get_mut(&key) else {
            return;
        };
        while let Some(action) = session.step(Capacity::UNLIMITED, now) {
            match action {
                SessionAction::Send(message) => {
                    self.actions.push_back(HostAction::Send(key, message));
                }
                SessionAction::Report(SessionEvent::ClientEnded(_))
                    if self.canary == Some(Canary::LostEnd) => {}
                SessionAction::Report(event) => {
                    self.inputs.push_back(Input::Session { key, event });
                }
            }
        }
        if session.machine().is_over() {
            self.driver.sessions.remove(&key);
            self.actions.push_back(HostAction::Close(key));
        }
    }
}
