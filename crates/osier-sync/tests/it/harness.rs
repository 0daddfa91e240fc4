//! The harness of these tests, and builders for their inputs.
//!
//! Nodes are numbered, and [`node`] gives the id of a number. The methods that read outputs, such
//! as [`Harness::take_events`], discard all other outputs.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use osier_core::{
    Duration, Entry, Forks, Instant, Kind, NodeId, RequestId, Role, SessionId, SetSum, StateHash,
    Ticket, Timestamp, TopicId, TopicNotes, TopicSecret, Verified,
    testing::{Chain, secret},
};
use osier_policy::Rule;
use osier_session::{
    ClientEnd, Gossip, GossipMessage, Hello, Lsn, Mode, ResumePoint, StoreId, StorePoint, Summary,
    Token, TokenSeal, WIRE_VERSION, Watermark, encode_gossip,
    limit::GOSSIP_PAYLOAD_BYTES_MAX,
    testing::{MemorySource, Pair, PairConfig},
};
use osier_status::{SyncEvent, TopicPhase};
use osier_sync::{
    AccessList, AskId, CommandId, Engine, EngineConfig, Input, Now, Output, Rank, SessionEvent,
    SessionKey, TopicReport, TopicSetup,
};

/// An engine with one open topic, a manual clock and a fake disk.
pub(crate) struct Harness {
    pub(crate) engine: Engine,
    pub(crate) now: Instant,
    pub(crate) topic: TopicId,
    pub(crate) lsn: u64,
    me: u64,
    owner: u64,
    pub(crate) wall_ms: u64,
    pub(crate) sequence: u64,
    /// Holes on the fake disk.
    pub(crate) holes: u64,
    pub(crate) outputs: VecDeque<Output>,
    /// Persisted notes, for a restart.
    pub(crate) notes: TopicNotes,
}

pub(crate) fn ticket(owner: u64) -> Ticket {
    Ticket::new(
        secret(owner).node_id(),
        TopicSecret::from_bytes([1; 32]),
        "t",
    )
    .expect("a legal name")
}

/// An empty topic owned by node `owner`.
pub(crate) fn setup(owner: u64, role: Role) -> TopicSetup {
    TopicSetup {
        roster: None,
        ticket: ticket(owner),
        role,
        light: None,
        keep: None,
        rule: Rule::default(),
        trust: Vec::new(),
        tokens: Vec::new(),
        access: AccessList::default(),
        summary: Summary::empty(),
        point: StorePoint {
            store: StoreId::from_bytes([0; 16]),
            last: Lsn::START,
            pruned: 0,
        },
        holes: 0,
        newest: None,
        latest_record: Timestamp::default(),
        own_tip: None,
        notes: TopicNotes::default(),
        forks: Forks::default(),
        heads: Vec::new(),
        missing_text: osier_session::MissingText::default(),
        own_bucket: None,
        has_unjudged: false,
    }
}

impl Harness {
    /// Node `me` takes part in a topic of node `owner`.
    pub(crate) fn open(me: u64, owner: u64, role: Role) -> Self {
        Self::open_with_tokens(me, owner, role, Vec::new())
    }

    /// Like `open`, with tokens from earlier sessions.
    pub(crate) fn open_with_tokens(
        me: u64,
        owner: u64,
        role: Role,
        tokens: Vec<(NodeId, Token)>,
    ) -> Self {
        let setup = TopicSetup {
            tokens,
            ..setup(owner, role)
        };
        Self::open_with_setup(me, owner, setup)
    }

    /// Like `open`, with arbitrary stored state.
    pub(crate) fn open_with_setup(me: u64, owner: u64, setup: TopicSetup) -> Self {
        let now = Instant::START;
        let config = EngineConfig {
            secret: secret(me),
            seed: [u8::try_from(me).expect("few nodes") + 1; 32],
            is_evictable: false,
            cache_bytes: 0,
        };
        let clock = Now {
            at: now,
            wall: Timestamp::default(),
        };
        let engine = Engine::new(config, clock);
        let outputs = VecDeque::new();
        let mut harness = Self {
            engine,
            now,
            topic: setup.ticket.topic(),
            lsn: 0,
            me,
            owner,
            wall_ms: 1_000,
            sequence: 0,
            holes: 0,
            outputs,
            notes: TopicNotes::default(),
        };
        harness.input(Input::Open(Box::new(setup)));
        harness
    }

    pub(crate) fn clock(&self) -> Now {
        Now {
            at: self.now,
            wall: Timestamp::from_millis(self.wall_ms),
        }
    }

    /// Passes an input to the engine, and appends its outputs to `outputs`.
    pub(crate) fn input(&mut self, input: Input) {
        self.engine.handle(self.clock(), input);
        while let Some(output) = self.engine.poll() {
            if let Output::Commit(commit) = &output {
                commit.notes.iter().for_each(|note| self.notes.keep(note));
            }
            self.outputs.push_back(output);
        }
    }

    /// Lets time pass, waking the engine whenever it asks for it.
    pub(crate) fn advance(&mut self, ms: u64) {
        let end = self.now.after(Duration::from_millis(ms));
        while let Some(at) = self.engine.deadline().filter(|at| *at <= end) {
            self.now = self.now.max(at);
            self.input(Input::Tick);
        }
        self.now = end;
        self.input(Input::Tick);
    }

    /// Drains the outputs, and returns the events among them.
    pub(crate) fn take_events(&mut self) -> Vec<SyncEvent> {
        let is_event = |output: Output| match output {
            Output::Emit { event, .. } => Some(event),
            _ => None,
        };
        self.outputs.drain(..).filter_map(is_event).collect()
    }

    /// Delivers a watermark that claims `entries` entries.
    pub(crate) fn receive_watermark(&mut self, from: u64, entries: u8) {
        let mut summary = Summary::empty();
        summary.set = SetSum::from_parts(u64::from(entries), [entries; 32]);
        summary.state = StateHash::from_bytes([entries; 32]);
        let last = Lsn::new(u64::from(entries));
        self.receive_gossip(from, Gossip::Watermark(Watermark { summary, last }));
    }

    /// Delivers a gossip message.
    pub(crate) fn receive_gossip(&mut self, from: u64, body: Gossip) {
        let said = self.sign_gossip(from, body);
        self.receive_signed(&said);
    }

    /// Gossips an entry, leaving `holes` holes on the fake disk.
    pub(crate) fn receive_entry(&mut self, author: u64, holes: u64) {
        let entry = Chain::in_topic(author, self.topic).next(b"gossiped");
        self.holes = holes;
        self.receive_gossip(author, Gossip::Live(entry.to_wire()));
    }

    /// Signs a gossip message that is newer than all earlier ones.
    pub(crate) fn sign_gossip(&mut self, from: u64, body: Gossip) -> Bytes {
        self.sequence += 1;
        let message = GossipMessage {
            topic: self.topic,
            sequence: self.sequence,
            body,
        };
        let bytes = encode_gossip(&secret(from), &message, GOSSIP_PAYLOAD_BYTES_MAX);
        bytes.expect("it fits")
    }

    /// Delivers a previously signed message.
    pub(crate) fn receive_signed(&mut self, said: &Bytes) {
        let topic = self.topic;
        let bytes = said.clone();
        self.input(Input::Gossip { topic, bytes });
    }

    /// Drains the requested sessions and their peers.
    pub(crate) fn take_opened(&mut self) -> Vec<(NodeId, SessionKey)> {
        let outputs = self.outputs.drain(..);
        let opened = outputs.filter_map(|output| match output {
            Output::OpenSession(open) => Some((open.provider, open.key)),
            _ => None,
        });
        opened.collect()
    }

    pub(crate) fn add_neighbor(&mut self) {
        self.input(Input::Neighbor {
            topic: self.topic,
            peer: node(7),
            up: true,
        });
    }

    /// Trusts a node as an archive.
    pub(crate) fn trust_archive(&mut self, other: u64) {
        self.trust_as(other, Role::Archive);
    }

    pub(crate) fn trust_as(&mut self, other: u64, role: Role) {
        self.input(Input::Trust {
            command: CommandId(7),
            topic: self.topic,
            node: node(other),
            entry: Some((Rank::DEFAULT, role)),
        });
        self.finish_commits();
    }

    /// Grants an outbound session.
    pub(crate) fn start_session(&mut self, key: SessionKey, mode: Mode) {
        self.start_session_with(key, mode, Summary::empty());
    }

    /// Like `start_session`, with the provider's snapshot summary.
    pub(crate) fn start_session_with(&mut self, key: SessionKey, mode: Mode, summary: Summary) {
        let event = SessionEvent::Started {
            session: SessionId::from_bytes([7; 16]),
            mode,
            summary,
            role: Role::Archive,
            token_unserviceable: false,
        };
        self.input(Input::Session { key, event });
    }

    /// Fails an outbound session.
    pub(crate) fn fail_dial(&mut self, key: SessionKey) {
        let cause = "the dial failed".to_owned();
        let event = SessionEvent::Unreachable { cause };
        self.input(Input::Session { key, event });
    }

    /// A node asks for a session.
    pub(crate) fn receive_request(&mut self, from: u64) {
        let binding = [5; 32];
        let request = RequestId::from_bytes([6; 16]);
        let keys = ticket(self.owner).keys();
        let hello = Hello {
            versions: vec![WIRE_VERSION],
            request,
            proof: keys.proof(node(from), node(self.me), &binding, request),
            role: Role::Peer,
            summary: Summary::empty(),
            token: None,
        };
        self.input(Input::SessionRequested {
            roster: None,
            ask: AskId(1),
            peer: node(from),
            binding,
            hello: Box::new(hello),
        });
    }

    /// Completes the requested session against an empty provider.
    pub(crate) fn drain_empty(&mut self) {
        let nothing = || MemorySource::with(1, &[]);
        let mut pair = Pair::new(PairConfig::new(&nothing(), &nothing()));
        pair.run();
        let key = self.outputs.iter().find_map(|output| match output {
            Output::OpenSession(open) => Some(open.key),
            _ => None,
        });
        let end = pair.client_ends.pop().expect("it has an end");
        self.input(Input::Session {
            key: key.expect("it has asked"),
            event: SessionEvent::ClientEnded(end),
        });
        self.outputs.clear();
    }

    /// Completes a session against a provider of `theirs`. The local entries may match or differ.
    pub(crate) fn drain_session(&mut self, key: SessionKey, theirs: &[Verified<Entry>]) {
        self.input(Input::Session {
            key,
            event: SessionEvent::ClientEnded(drained_of(theirs)),
        });
    }

    /// Drains and counts the requested sessions.
    pub(crate) fn count_opened(&mut self) -> usize {
        self.take_opened().len()
    }

    /// Applies every commit to the fake disk.
    pub(crate) fn finish_commits(&mut self) {
        let outputs: Vec<_> = self.outputs.drain(..).collect();
        for output in outputs {
            if let Output::Commit(commit) = output {
                let mut summary = Summary::empty();
                let appended = commit
                    .entries
                    .iter()
                    .map(|entry| {
                        self.lsn += 1;
                        summary.set.insert(&entry.hash());
                        summary.state = StateHash::from_bytes(*entry.hash().as_bytes());
                        (Lsn::new(self.lsn), entry.hash())
                    })
                    .collect();
                let report = TopicReport {
                    topic: commit.topic,
                    appended,
                    unreported: Vec::new(),
                    holes_opened: self.holes,
                    forked: Vec::new(),
                    summary,
                    last: Lsn::new(self.lsn),
                    holes: self.holes,
                    withheld: Vec::new(),
                    removed: Vec::new(),
                    heads: Vec::new(),
                    missed: false,
                    is_chain_partial: BTreeMap::new(),
                    missing_text: None,
                    is_pruning: false,
                };
                self.input(Input::Durable {
                    batch: commit.batch,
                    result: Ok(vec![report]),
                });
            } else {
                self.outputs.push_back(output);
            }
        }
    }

    pub(crate) fn publish(&mut self, body: Vec<u8>) {
        self.input(Input::Publish {
            key: None,
            command: CommandId(1),
            topic: self.topic,
            kind: Kind::APPLICATION,
            entries: vec![vec![Bytes::from(body)]],
        });
    }

    pub(crate) fn phase(&self) -> TopicPhase {
        self.engine
            .state(self.topic, self.clock())
            .expect("the topic is open")
            .phase
    }
}

/// Drains the events and counts `Behind`.
pub(crate) fn count_behind(harness: &mut Harness) -> usize {
    let is_behind = |event: &SyncEvent| matches!(event, SyncEvent::Behind { .. });
    harness.take_events().into_iter().filter(is_behind).count()
}

pub(crate) fn node(n: u64) -> NodeId {
    secret(n).node_id()
}

/// The end of a session that has drained a provider of these entries.
pub(crate) fn drained_of(theirs: &[Verified<Entry>]) -> ClientEnd {
    let sources = (MemorySource::with(1, theirs), MemorySource::with(2, theirs));
    let mut pair = Pair::new(PairConfig::new(&sources.0, &sources.1));
    pair.run();
    pair.client_ends.pop().expect("it has an end")
}

/// A token of an earlier session with a node.
pub(crate) fn token(of: u64) -> (NodeId, Token) {
    let point = ResumePoint {
        store: StoreId::from_bytes([1; 16]),
        topic: ticket(of).topic(),
        lsn: Lsn::START,
        prefix: Summary::empty().set,
        pruned: 0,
    };
    (node(of), TokenSeal::new(&secret(of)).seal(&point))
}

/// An empty node's watermark.
pub(crate) fn empty_watermark() -> Gossip {
    let summary = Summary::empty();
    let last = Lsn::START;
    Gossip::Watermark(Watermark { summary, last })
}
