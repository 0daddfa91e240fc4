//! The model's state and transitions.

use std::{
    collections::{BTreeSet, VecDeque},
    sync::Arc,
};

use osier_core::{Coverage, EntryHash, Instant, NodeId, Role, testing};
use osier_engine::{Commit, Output, Rank, SyncEvent};
use osier_proto::{Lsn, Message, testing::MemorySource};

use super::{
    Budget, CLIENT_KEY, Cast, ENTRIES, End, Place, SERVERS, Setup, Step,
    line::{Item, Line},
    server::Server,
};
use crate::{
    check::Watch,
    clock::{SEC, Time},
    lean::{Act, Lean, LeanSpec},
};

/// Tolerance on event deadlines.
const SLACK: Time = SEC;

/// Timer wake-ups per wait: half an hour of keep-alives.
const WAKES_MAX: u32 = 4096;

#[derive(Debug, Clone, PartialEq, Eq, strum::Display)]
pub enum Broken {
    /// `HistorySynced` while the client lacks part of the provider's snapshot (`CMP-8`).
    #[strum(to_string = "false completion: {0}")]
    FalseComplete(String),
    /// The application waits past its deadline (`POL-17`).
    #[strum(to_string = "missed deadline: {0}")]
    Overdue(String),
    /// A session does not end exactly once (`CMP-30`).
    #[strum(to_string = "unbalanced session events: {0}")]
    Ends(String),
}

/// The properties that the search checks. Each flag says that its event was emitted at least once.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Facts {
    /// A violation ends the path.
    pub broken: Option<Broken>,
    pub synced: bool,
    pub failed: bool,
    pub degraded: bool,
}

#[derive(Debug)]
pub struct Scene {
    cast: Arc<Cast>,
    left: Budget,
    pub(super) now: Time,
    client: Lean,
    servers: Vec<Server>,
    lines: Vec<Line>,
    /// The client's pending writes.
    disk: VecDeque<Commit>,
    on_disk: BTreeSet<EntryHash>,
    written: usize,
    watch: Watch,
    facts: Facts,
    /// A hash of each actor's inputs: the client, then the archives.
    histories: [[u8; 32]; 1 + SERVERS],
    /// Counts effects other than keep-alives. A wait ends when it grows.
    news: u64,
    /// The events of the last step, for traces.
    pub(super) events: Vec<SyncEvent>,
}

impl Scene {
    /// The state after the client opens the topic.
    pub fn new(setup: &Setup, cast: &Arc<Cast>) -> Self {
        let servers: Vec<Server> = (0..SERVERS)
            .map(|server| Server::new(server, setup, cast))
            .collect();
        let spec = LeanSpec {
            secret: testing::secret(CLIENT_KEY),
            ticket: cast.ticket.clone(),
            role: Role::Peer,
            rule: setup.rule,
            trust: (servers.iter().zip(1..))
                .map(|(server, rank)| (server.id, Some((Rank::new(rank), Role::Archive))))
                .collect(),
        };
        let store = MemorySource::with(1, cast.chosen(setup.holds[0]));
        let mut scene = Self {
            cast: Arc::clone(cast),
            left: setup.budget,
            now: 0,
            client: Lean::new(spec, store),
            servers,
            lines: Vec::new(),
            disk: VecDeque::new(),
            on_disk: cast.chosen(setup.holds[0]).map(|e| e.hash()).collect(),
            written: 0,
            watch: Watch::opened(0, SLACK, Lsn::START),
            facts: Facts::default(),
            histories: [[0; 32]; 1 + SERVERS],
            news: 0,
            events: Vec::new(),
        };
        scene.client.canary = setup.canary;
        scene.client.start([7; 32], 0);
        scene.settle();
        scene
    }

    pub fn facts(&self) -> &Facts {
        &self.facts
    }

    /// The steps enabled in this state.
    pub fn steps(&self) -> Vec<Step> {
        let mut steps = Vec::new();
        if self.facts.broken.is_some() {
            return steps;
        }
        for line in 0..self.lines.len() {
            for to in [End::Client, End::Server] {
                self.steps_of(line, to, &mut steps);
            }
        }
        if !self.disk.is_empty() {
            steps.push(Step::Store);
            if self.left.disk_failures > 0 {
                steps.push(Step::FailStore);
            }
        }
        for (number, server) in self.servers.iter().enumerate() {
            if !server.up {
                steps.push(Step::Restart(number));
            } else if self.left.crashes > 0 {
                steps.push(Step::Crash(number));
            }
            if server.up && self.left.writes > 0 {
                steps.push(Step::Write(number));
            }
        }
        if self.waits_left() > 0 {
            steps.push(Step::Wait);
        }
        steps
    }

    fn is_busy(&self) -> bool {
        let on_its_way = |line: &Line| {
            let ends = [End::Client, End::Server];
            ends.into_iter().any(|end| !line.items(end).is_empty())
        };
        !self.disk.is_empty() || self.lines.iter().any(on_its_way)
    }

    fn waits_left(&self) -> u8 {
        if self.is_busy() {
            self.left.waits
        } else {
            self.left.quiets
        }
    }

    fn steps_of(&self, line: usize, to: End, steps: &mut Vec<Step>) {
        for at in 0..self.lines[line].items(to).len() {
            let place = Place { line, to, at };
            if at == 0 || self.left.overtakes > 0 {
                steps.push(Step::Deliver(place));
            }
            if self.left.losses > 0 {
                steps.push(Step::Lose(place));
            }
            if self.left.doubles > 0 {
                steps.push(Step::Double(place));
            }
        }
    }

    /// Applies one of [`Scene::steps`] and its immediate effects.
    pub fn take(&mut self, step: Step) {
        self.events.clear();
        match step {
            Step::Deliver(place) => self.deliver(place),
            Step::Lose(place) => {
                self.left.losses -= 1;
                self.lines[place.line].take(place.to, place.at);
            }
            Step::Double(place) => {
                self.left.doubles -= 1;
                self.lines[place.line].double(place.to, place.at);
            }
            Step::Store => self.store(true),
            Step::FailStore => {
                self.left.disk_failures -= 1;
                self.store(false);
            }
            Step::Crash(server) => self.crash(server),
            Step::Restart(server) => {
                self.servers[server].up = true;
                self.heard(1 + server, b"up", &[]);
            }
            Step::Write(server) => {
                self.left.writes -= 1;
                let entry = &self.cast.entries[ENTRIES + self.written % 2];
                self.servers[server].write(entry);
                let hash = *entry.hash().as_bytes();
                self.written += 1;
                self.heard(1 + server, b"write", &hash);
            }
            Step::Wait => self.wait(),
        }
        self.settle();
        self.look_for_ends();
    }

    fn deliver(&mut self, place: Place) {
        if place.at > 0 {
            self.left.overtakes -= 1;
        }
        let line = &mut self.lines[place.line];
        let item = line.take(place.to, place.at);
        let (hash, server, key, session) = (item.hash(), line.server, line.key, line.session);
        let at = [&[place.line.to_le_bytes()[0]], &hash[..]].concat();
        let now = Instant::from_nanos(self.now);
        if place.to == End::Client {
            self.heard(0, b"hear", &at);
            return self.client.hear(key, item.into_input(), self.now);
        }
        self.heard(1 + server, b"hear", &at);
        match (session, item) {
            (Some(session), item) => self.servers[server].hear(session, item.into_input(), now),
            (None, Item::Message(Message::Hello(hello))) => {
                match self.servers[server].accept(hello, &self.cast, now) {
                    Ok(session) => self.lines[place.line].session = Some(session),
                    Err(refuse) => {
                        let refusal = Item::Message(Message::Refuse(refuse));
                        self.lines[place.line].send(End::Client, refusal);
                        self.lines[place.line].leave(End::Server);
                    }
                }
            }
            // A stream must begin with `Hello`.
            (None, _) => self.lines[place.line].leave(End::Server),
        }
    }

    fn store(&mut self, ok: bool) {
        let commit = self.disk.pop_front().expect("a write waits");
        self.heard(0, b"disk", &[u8::from(ok)]);
        if ok {
            let entries = commit.entries.iter();
            self.on_disk.extend(entries.map(|entry| entry.hash()));
        }
        self.client.stored(&commit, ok);
    }

    fn crash(&mut self, server: usize) {
        self.left.crashes -= 1;
        self.heard(1 + server, b"crash", &[]);
        self.servers[server].crash();
        let lines = self.lines.iter_mut();
        for line in lines.filter(|line| line.server == server) {
            line.die(End::Server);
        }
    }

    fn wait(&mut self) {
        if self.is_busy() {
            self.left.waits -= 1;
        } else {
            self.left.quiets -= 1;
        }
        let before = self.news;
        for _ in 0..WAKES_MAX {
            let servers = self.servers.iter().filter_map(Server::deadline);
            let next = self.client.deadline().into_iter().chain(servers).min();
            let next = next.unwrap_or(Time::MAX);
            if let Some(due) = self.watch.due().filter(|due| *due < next) {
                let what = format!("nothing was told by {} ms", due / crate::clock::MS);
                return self.break_off(Broken::Overdue(what));
            }
            if next == Time::MAX {
                break;
            }
            self.now = self.now.max(next);
            let now = Instant::from_nanos(self.now);
            self.client.on_time(self.now);
            self.servers
                .iter_mut()
                .for_each(|server| server.on_time(now));
            self.settle();
            if self.news > before || self.facts.broken.is_some() {
                break;
            }
        }
        for actor in 0..=SERVERS {
            self.heard(actor, b"time", &[]);
        }
    }

    /// Executes effects until all actors are idle.
    fn settle(&mut self) {
        while let Some(act) = self.client.poll(self.now) {
            self.carry_out(act);
        }
        for server in 0..SERVERS {
            for (session, item) in self.servers[server].take_said() {
                let line = self
                    .lines
                    .iter_mut()
                    .find(|line| line.server == server && line.session == Some(session))
                    .expect("every session has a stream");
                let before = line.items(End::Client).len();
                match item {
                    Item::Fin => line.leave(End::Server),
                    Item::Message(_) => line.send(End::Client, item),
                }
                self.news += u64::from(line.items(End::Client).len() > before);
            }
        }
    }

    fn carry_out(&mut self, act: Act) {
        match act {
            // The client never restarts, so delaying metadata writes would only multiply paths.
            Act::Output(Output::Commit(commit)) if commit.entries.is_empty() => {
                self.client.stored(&commit, true);
            }
            Act::Output(Output::Commit(commit)) => {
                self.news += 1;
                self.disk.push_back(commit);
            }
            Act::Output(Output::OpenSession(open)) => self.dial(open),
            Act::Send(key, message) => {
                if let Some(line) = self.lines.iter_mut().find(|line| line.key == key) {
                    let before = line.items(End::Server).len();
                    line.send(End::Server, Item::Message(message));
                    self.news += u64::from(line.items(End::Server).len() > before);
                }
            }
            Act::Close(key) => {
                self.news += 1;
                if let Some(line) = self.lines.iter_mut().find(|line| line.key == key) {
                    line.leave(End::Client);
                }
            }
            Act::Output(Output::Emit { upto, event, .. }) => self.told(upto, &event),
            // The client serves no sessions and does not gossip.
            Act::Output(_) | Act::Accepted(..) => {}
        }
    }

    fn dial(&mut self, open: osier_engine::OpenSession) {
        self.news += 1;
        self.watch.asked(self.now, SLACK);
        let server = self.server_of(open.provider);
        let Some(server) = server.filter(|server| self.servers[*server].up) else {
            return self.client.driver.unreachable(open.key);
        };
        self.lines.push(Line::new(server, open.key));
        self.client.connected(open, self.now);
    }

    fn server_of(&self, node: NodeId) -> Option<usize> {
        self.servers.iter().position(|server| server.id == node)
    }

    fn told(&mut self, upto: Lsn, event: &SyncEvent) {
        self.news += 1;
        self.events.push(event.clone());
        if let Some(what) = self.watch.tell(self.now, SLACK, upto, event) {
            self.break_off(Broken::Ends(what));
        }
        match event {
            SyncEvent::HistorySynced(synced) => {
                self.facts.synced = true;
                if let Some(what) = self.lacking(synced) {
                    self.break_off(Broken::FalseComplete(what));
                }
            }
            SyncEvent::HistorySyncFailed { .. } => self.facts.failed = true,
            SyncEvent::HistorySyncDegraded { .. } => self.facts.degraded = true,
            _ => {}
        }
    }

    /// Explains why `synced` is false, if it is.
    fn lacking(&self, synced: &osier_engine::Synced) -> Option<String> {
        if synced.coverage != Coverage::Complete {
            return Some("no archive here is a ring".to_owned());
        }
        let server = self.server_of(synced.provider);
        if server.is_some_and(|server| !self.servers[server].completeness.is_complete()) {
            return Some("it has it from an archive that never had everything".to_owned());
        }
        let vouched = server.and_then(|server| {
            let session = synced.session?;
            self.servers[server].vouched.get(&session)
        });
        let Some(vouched) = vouched else {
            return Some("nobody granted that session".to_owned());
        };
        let missing = vouched.difference(&self.on_disk).count();
        (missing > 0).then(|| format!("{missing} of {} entries are not on disk", vouched.len()))
    }

    /// A finished session must have emitted `SyncEnded` once its writes are durable.
    fn look_for_ends(&mut self) {
        let open = self.lines.iter().filter(|line| !line.is_gone(End::Client));
        let begun = self.watch.open_sessions();
        if self.disk.is_empty() && begun > open.count() {
            let what = format!("{begun} are told to have begun, and machines are done");
            self.break_off(Broken::Ends(what));
        }
    }

    fn break_off(&mut self, broken: Broken) {
        self.facts.broken.get_or_insert(broken);
    }

    fn heard(&mut self, actor: usize, what: &[u8], of: &[u8]) {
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
        hasher.update(&[left.losses, left.doubles, left.overtakes, left.crashes]);
        hasher.update(&[left.disk_failures, left.writes, left.waits, left.quiets]);
        hasher.update(&self.disk.len().to_le_bytes());
        for line in &self.lines {
            for to in [End::Client, End::Server] {
                hasher.update(&[u8::from(line.is_gone(to))]);
                hasher.update(&line.items(to).len().to_le_bytes());
                line.items(to).iter().for_each(|item| {
                    hasher.update(&item.hash());
                });
            }
        }
        *hasher.finalize().as_bytes()
    }

    pub(super) fn item(&self, place: Place) -> &'static str {
        self.lines[place.line].items(place.to)[place.at].name()
    }

    pub(super) fn server_at(&self, line: usize) -> usize {
        self.lines[line].server
    }
}
