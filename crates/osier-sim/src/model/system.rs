//! The model's state and transitions.

use std::{
    collections::{BTreeSet, VecDeque},
    sync::Arc,
};

use osier_core::{Coverage, EntryHash, Instant, NodeId, Role, testing};
use osier_session::{Lsn, Message, testing::MemorySource};
use osier_status::SyncEvent;
use osier_sync::{Commit, Output, Rank};

use super::{
    Budget, CLIENT_KEY, ENTRIES, End, Fixture, PROVIDERS, Setup, Slot, Step,
    provider::Provider,
    stream::{Frame, Stream},
};
use crate::{
    check::EventCheck,
    clock::{SEC, Time},
    memory_node::{HostAction, MemoryNode, MemoryNodeSpec},
};

/// Tolerance on event deadlines.
const SLACK: Time = SEC;

/// Timer wake-ups per wait: half an hour of keep-alives.
const WAKES_MAX: u32 = 4096;

#[derive(Debug, Clone, PartialEq, Eq, strum::Display)]
pub enum Failure {
    /// `HistorySynced` while the client lacks part of the provider's snapshot (`CMP-8`).
    #[strum(to_string = "false completion: {0}")]
    FalseComplete(String),
    /// The application waits past its deadline (`POL-17`).
    #[strum(to_string = "missed deadline: {0}")]
    Overdue(String),
    /// A session does not end exactly once (`CMP-212`).
    #[strum(to_string = "unbalanced session events: {0}")]
    Ends(String),
}

/// The properties that the checker verifies. Each flag says that its event was emitted at least
/// once.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Properties {
    /// A violation ends the path.
    pub failure: Option<Failure>,
    pub synced: bool,
    pub failed: bool,
    pub degraded: bool,
}

#[derive(Debug)]
pub struct System {
    fixture: Arc<Fixture>,
    left: Budget,
    pub(super) now: Time,
    client: MemoryNode,
    providers: Vec<Provider>,
    streams: Vec<Stream>,
    /// The client's pending writes.
    disk: VecDeque<Commit>,
    on_disk: BTreeSet<EntryHash>,
    written: usize,
    watch: EventCheck,
    properties: Properties,
    /// A hash of each actor's inputs: the client, then the archives.
    histories: [[u8; 32]; 1 + PROVIDERS],
    /// Counts effects other than keep-alives. A wait ends when it grows.
    effects: u64,
    /// The events of the last step, for traces.
    pub(super) events: Vec<SyncEvent>,
}

impl System {
    /// The state after the client opens the topic.
    pub fn new(setup: &Setup, fixture: &Arc<Fixture>) -> Self {
        let providers: Vec<Provider> = (0..PROVIDERS)
            .map(|provider| Provider::new(provider, setup, fixture))
            .collect();
        let spec = MemoryNodeSpec {
            secret: testing::secret(CLIENT_KEY),
            ticket: fixture.ticket.clone(),
            role: Role::Peer,
            rule: setup.rule,
            trust: (providers.iter().zip(1..))
                .map(|(provider, rank)| (provider.id, Some((Rank::new(rank), Role::Archive))))
                .collect(),
        };
        let store = MemorySource::with(1, fixture.chosen(setup.holds[0]));
        let mut system = Self {
            fixture: Arc::clone(fixture),
            left: setup.budget,
            now: 0,
            client: MemoryNode::new(spec, store),
            providers,
            streams: Vec::new(),
            disk: VecDeque::new(),
            on_disk: fixture.chosen(setup.holds[0]).map(|e| e.hash()).collect(),
            written: 0,
            watch: EventCheck::opened(0, SLACK, Lsn::START),
            properties: Properties::default(),
            histories: [[0; 32]; 1 + PROVIDERS],
            effects: 0,
            events: Vec::new(),
        };
        system.client.canary = setup.canary;
        system.client.start([7; 32], 0);
        system.settle();
        system
    }

    pub fn properties(&self) -> &Properties {
        &self.properties
    }

    /// The steps enabled in this state.
    pub fn steps(&self) -> Vec<Step> {
        let mut steps = Vec::new();
        if self.properties.failure.is_some() {
            return steps;
        }
        for stream in 0..self.streams.len() {
            for to in [End::Client, End::Provider] {
                self.steps_of(stream, to, &mut steps);
            }
        }
        if !self.disk.is_empty() {
            steps.push(Step::Store);
            if self.left.disk_failures > 0 {
                steps.push(Step::FailStore);
            }
        }
        for (number, provider) in self.providers.iter().enumerate() {
            if !provider.up {
                steps.push(Step::Restart(number));
            } else if self.left.crashes > 0 {
                steps.push(Step::Crash(number));
            }
            if provider.up && self.left.writes > 0 {
                steps.push(Step::Write(number));
            }
        }
        if self.waits_left() > 0 {
            steps.push(Step::Wait);
        }
        steps
    }

    fn is_busy(&self) -> bool {
        let on_its_way = |stream: &Stream| {
            let ends = [End::Client, End::Provider];
            ends.into_iter().any(|end| !stream.items(end).is_empty())
        };
        !self.disk.is_empty() || self.streams.iter().any(on_its_way)
    }

    fn waits_left(&self) -> u8 {
        if self.is_busy() {
            self.left.waits
        } else {
            self.left.idle_waits
        }
    }

    fn steps_of(&self, stream: usize, to: End, steps: &mut Vec<Step>) {
        for at in 0..self.streams[stream].items(to).len() {
            let slot = Slot { stream, to, at };
            if at == 0 || self.left.reorders > 0 {
                steps.push(Step::Deliver(slot));
            }
            if self.left.losses > 0 {
                steps.push(Step::Lose(slot));
            }
            if self.left.duplicates > 0 {
                steps.push(Step::Duplicate(slot));
            }
        }
    }

    /// Applies one of [`System::steps`] and its immediate effects.
    pub fn take(&mut self, step: Step) {
        self.events.clear();
        match step {
            Step::Deliver(slot) => self.deliver(slot),
            Step::Lose(slot) => {
                self.left.losses -= 1;
                self.streams[slot.stream].take(slot.to, slot.at);
            }
            Step::Duplicate(slot) => {
                self.left.duplicates -= 1;
                self.streams[slot.stream].duplicate(slot.to, slot.at);
            }
            Step::Store => self.store(true),
            Step::FailStore => {
                self.left.disk_failures -= 1;
                self.store(false);
            }
            Step::Crash(provider) => self.crash(provider),
            Step::Restart(provider) => {
                self.providers[provider].up = true;
                self.record_input(1 + provider, b"up", &[]);
            }
            Step::Write(provider) => {
                self.left.writes -= 1;
                let entry = &self.fixture.entries[ENTRIES + self.written % 2];
                self.providers[provider].write(entry);
                let hash = *entry.hash().as_bytes();
                self.written += 1;
                self.record_input(1 + provider, b"write", &hash);
            }
            Step::Wait => self.wait(),
        }
        self.settle();
        self.check_session_ends();
    }

    fn deliver(&mut self, slot: Slot) {
        if slot.at > 0 {
            self.left.reorders -= 1;
        }
        let stream = &mut self.streams[slot.stream];
        let item = stream.take(slot.to, slot.at);
        let hash = item.hash();
        let provider = stream.provider;
        let key = stream.key;
        let session = stream.session;
        let at = [&[slot.stream.to_le_bytes()[0]], &hash[..]].concat();
        let now = Instant::from_nanos(self.now);
        if slot.to == End::Client {
            self.record_input(0, b"hear", &at);
            return self.client.handle_session(key, item.into_input(), self.now);
        }
        self.record_input(1 + provider, b"hear", &at);
        match (session, item) {
            (Some(session), item) => {
                self.providers[provider].handle_session(session, item.into_input(), now);
            }
            (None, Frame::Message(Message::Hello(hello))) => {
                match self.providers[provider].accept(hello, &self.fixture, now) {
                    Ok(session) => self.streams[slot.stream].session = Some(session),
                    Err(refuse) => {
                        let refusal = Frame::Message(Message::Refuse(refuse));
                        self.streams[slot.stream].send(End::Client, refusal);
                        self.streams[slot.stream].leave(End::Provider);
                    }
                }
            }
            // A stream must begin with `Hello`.
            (None, _) => self.streams[slot.stream].leave(End::Provider),
        }
    }

    fn store(&mut self, ok: bool) {
        let commit = self.disk.pop_front().expect("a write waits");
        self.record_input(0, b"disk", &[u8::from(ok)]);
        if ok {
            let entries = commit.entries.iter();
            self.on_disk.extend(entries.map(|entry| entry.hash()));
        }
        self.client.stored(&commit, ok);
    }

    fn crash(&mut self, provider: usize) {
        self.left.crashes -= 1;
        self.record_input(1 + provider, b"crash", &[]);
        self.providers[provider].crash();
        let streams = self.streams.iter_mut();
        for stream in streams.filter(|stream| stream.provider == provider) {
            stream.die(End::Provider);
        }
    }

    fn wait(&mut self) {
        if self.is_busy() {
            self.left.waits -= 1;
        } else {
            self.left.idle_waits -= 1;
        }
        let before = self.effects;
        for _ in 0..WAKES_MAX {
            let providers = self.providers.iter().filter_map(Provider::deadline);
            let next = self.client.deadline().into_iter().chain(providers).min();
            let next = next.unwrap_or(Time::MAX);
            if let Some(due) = self.watch.due().filter(|due| *due < next) {
                let what = format!("no event by {} ms", due / crate::clock::MS);
                return self.fail(Failure::Overdue(what));
            }
            if next == Time::MAX {
                break;
            }
            self.now = self.now.max(next);
            let now = Instant::from_nanos(self.now);
            self.client.on_time(self.now);
            self.providers
                .iter_mut()
                .for_each(|provider| provider.on_time(now));
            self.settle();
            if self.effects > before || self.properties.failure.is_some() {
                break;
            }
        }
        for actor in 0..=PROVIDERS {
            self.record_input(actor, b"time", &[]);
        }
    }

    /// Executes effects until all actors are idle.
    fn settle(&mut self) {
        while let Some(action) = self.client.poll(self.now) {
            self.execute(action);
        }
        for provider in 0..PROVIDERS {
            for (session, item) in self.providers[provider].take_outgoing() {
                let stream = self
                    .streams
                    .iter_mut()
                    .find(|stream| stream.provider == provider && stream.session == Some(session))
                    .expect("every session has a stream");
                let before = stream.items(End::Client).len();
                match item {
                    Frame::Fin => stream.leave(End::Provider),
                    Frame::Message(_) => stream.send(End::Client, item),
                }
                self.effects += u64::from(stream.items(End::Client).len() > before);
            }
        }
    }

    fn execute(&mut self, action: HostAction) {
        match action {
            // The client never restarts, so delaying metadata writes would only multiply paths.
            HostAction::Output(Output::Commit(commit)) if commit.entries.is_empty() => {
                self.client.stored(&commit, true);
            }
            HostAction::Output(Output::Commit(commit)) => {
                self.effects += 1;
                self.disk.push_back(commit);
            }
            HostAction::Output(Output::OpenSession(open)) => self.dial(open),
            HostAction::Send(key, message) => {
                if let Some(stream) = self.streams.iter_mut().find(|stream| stream.key == key) {
                    let before = stream.items(End::Provider).len();
                    stream.send(End::Provider, Frame::Message(message));
                    self.effects += u64::from(stream.items(End::Provider).len() > before);
                }
            }
            HostAction::Close(key) => {
                self.effects += 1;
                if let Some(stream) = self.streams.iter_mut().find(|stream| stream.key == key) {
                    stream.leave(End::Client);
                }
            }
            HostAction::Output(Output::Emit { upto, event, .. }) => self.on_event(upto, &event),
            // The client serves no sessions and does not gossip.
            HostAction::Output(_) | HostAction::Accepted(..) => {}
        }
    }

    fn dial(&mut self, mut open: osier_sync::OpenSession) {
        // The providers have no engine to read them, and each message multiplies the paths.
        open.checkpoints = None;
        self.effects += 1;
        self.watch.asked(self.now, SLACK);
        let provider = self.provider_of(open.provider);
        let Some(provider) = provider.filter(|provider| self.providers[*provider].up) else {
            return self.client.driver.unreachable(open.key);
        };
        self.streams.push(Stream::new(provider, open.key));
        self.client.connected(open, self.now);
    }

    fn provider_of(&self, node: NodeId) -> Option<usize> {
        self.providers
            .iter()
            .position(|provider| provider.id == node)
    }

    fn on_event(&mut self, upto: Lsn, event: &SyncEvent) {
        self.effects += 1;
        self.events.push(event.clone());
        if let Some(what) = self.watch.observe(self.now, SLACK, upto, event) {
            self.fail(Failure::Ends(what));
        }
        match event {
            SyncEvent::HistorySynced(synced) => {
                self.properties.synced = true;
                if let Some(what) = self.lacking(synced) {
                    self.fail(Failure::FalseComplete(what));
                }
            }
            SyncEvent::HistorySyncFailed { .. } => self.properties.failed = true,
            SyncEvent::HistorySyncDegraded { .. } => self.properties.degraded = true,
            _ => {}
        }
    }

    /// Explains why `synced` is false, if it is.
    fn lacking(&self, synced: &osier_status::Synced) -> Option<String> {
        if synced.coverage != Coverage::Complete {
            return Some("no archive here is a replay node".to_owned());
        }
        let provider = self.provider_of(synced.provider);
        if provider.is_some_and(|provider| !self.providers[provider].completeness.is_complete()) {
            return Some("it has it from an archive that never had everything".to_owned());
        }
        let snapshots = provider.and_then(|provider| {
            let session = synced.session?;
            self.providers[provider].snapshots.get(&session)
        });
        let Some(snapshots) = snapshots else {
            return Some("nobody granted that session".to_owned());
        };
        let missing = snapshots.difference(&self.on_disk).count();
        (missing > 0).then(|| format!("{missing} of {} entries are not on disk", snapshots.len()))
    }

    /// A finished session must have emitted `SyncEnded` once its writes are durable.
    fn check_session_ends(&mut self) {
        let open = self
            .streams
            .iter()
            .filter(|stream| !stream.is_gone(End::Client));
        let begun = self.watch.open_sessions();
        if self.disk.is_empty() && begun > open.count() {
            let what = format!("{begun} sessions look open, but fewer are running");
            self.fail(Failure::Ends(what));
        }
    }

    fn fail(&mut self, failure: Failure) {
        self.properties.failure.get_or_insert(failure);
    }

    fn record_input(&mut self, actor: usize, what: &[u8], of: &[u8]) {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.histories[actor]);
        hasher.update(&self.now.to_le_bytes());
        hasher.update(what);
        hasher.update(of);
        self.histories[actor] = *hasher.finalize().as_bytes();
    }

    /// Identifies the state: see [`crate::model`].
    pub fn key(&self) -> [u8; 32] {
        let mut hasher = blake3::Hasher::new();
        hasher.update(self.histories.as_flattened());
        hasher.update(&self.now.to_le_bytes());
        let left = self.left;
        hasher.update(&[left.losses, left.duplicates, left.reorders, left.crashes]);
        hasher.update(&[left.disk_failures, left.writes, left.waits, left.idle_waits]);
        hasher.update(&self.disk.len().to_le_bytes());
        for stream in &self.streams {
            for to in [End::Client, End::Provider] {
                hasher.update(&[u8::from(stream.is_gone(to))]);
                hasher.update(&stream.items(to).len().to_le_bytes());
                stream.items(to).iter().for_each(|item| {
                    hasher.update(&item.hash());
                });
            }
        }
        *hasher.finalize().as_bytes()
    }

    pub(super) fn item(&self, slot: Slot) -> &'static str {
        self.streams[slot.stream].items(slot.to)[slot.at].name()
    }

    pub(super) fn provider_at(&self, stream: usize) -> usize {
        self.streams[stream].provider
    }
}
