//! A client and a provider session, driven against each other without a network.

use std::{collections::VecDeque, sync::Arc};

use osier_core::{
    Completeness, Duration, Instant, NodeId, RequestId, Role, SessionId, TopicId, TopicKeys,
    TopicSecret, testing::secret,
};
use osier_view::Token;

use super::MemorySource;
use crate::{
    checkpoints::Checkpoints,
    client::{ClientConfig, ClientSession, Evidence, TextRequest},
    frame::encode_frame,
    message::{Hello, Message},
    output::{ClientEnd, Ingest, ProviderEnd, SessionOutput, Started},
    peer_address::PeerAddress,
    provider::{ProviderConfig, ProviderSession},
    session::Session,
    token::TokenSeal,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    ToProvider,
    ToClient,
}

/// What the network does with a message.
#[derive(Debug)]
pub enum Transit {
    /// Delivers these messages instead.
    Deliver(Vec<Message>),
    /// Breaks the connection. Earlier messages still arrive.
    Cut,
}

type Tamper = Box<dyn FnMut(Direction, Message) -> Transit>;

/// Test node 1 is the client, and test node 2 the provider.
#[derive(Debug, Clone)]
pub struct PairConfig {
    pub client: Arc<MemorySource>,
    pub provider: Arc<MemorySource>,
    pub topic: TopicKeys,
    /// Overrides the provider's keys, to make it a non-member.
    pub provider_topic: Option<TopicKeys>,
    pub token: Option<Token>,
    /// Seeds the request and session ids.
    pub nonce: u8,
    /// The test node whose key signs the marker.
    pub provider_node: u64,
    pub completeness: Completeness,
    /// Sent by both sides.
    pub checkpoints: Option<Checkpoints>,
    pub text: TextRequest,
    /// Nodes of the topic that both sides know.
    pub peers: Vec<PeerAddress>,
}

impl PairConfig {
    /// The keys of the topic of most tests.
    pub fn keys() -> TopicKeys {
        TopicKeys::derive(NodeId::NOBODY, &TopicSecret::from_bytes([3; 32]), "pair")
    }

    pub fn topic() -> TopicId {
        Self::keys().topic()
    }

    /// Two stores, no token.
    pub fn new(client: &Arc<MemorySource>, provider: &Arc<MemorySource>) -> Self {
        Self {
            client: Arc::clone(client),
            provider: Arc::clone(provider),
            topic: Self::keys(),
            provider_topic: None,
            token: None,
            nonce: 1,
            provider_node: 2,
            checkpoints: None,
            text: TextRequest::default(),
            completeness: Completeness::Complete { away: Vec::new() },
            peers: Vec::new(),
        }
    }

    #[must_use]
    pub fn with_token(mut self, token: &Token) -> Self {
        self.token = Some(token.clone());
        self
    }

    #[must_use]
    pub fn with_nonce(mut self, nonce: u8) -> Self {
        self.nonce = nonce;
        self
    }

    pub fn client_config(&self) -> ClientConfig {
        ClientConfig {
            checkpoints: self.checkpoints.clone(),
            text: self.text,
            me: secret(1).node_id(),
            provider: secret(2).node_id(),
            topic: self.topic.topic(),
            keys: self.topic.clone(),
            binding: [5; 32],
            request: RequestId::from_bytes([self.nonce; 16]),
            role: Role::Peer,
            token: self.token.clone(),
            source: self.client.clone(),
            peers: self.peers.clone(),
        }
    }

    pub fn provider_config(&self) -> ProviderConfig {
        let me = secret(self.provider_node);
        let keys = self.provider_topic.as_ref().unwrap_or(&self.topic);
        ProviderConfig {
            store: osier_core::StoreId::UNNAMED,
            runs: None,
            records: Vec::new(),
            upload_max: None,
            checkpoints: self.checkpoints.clone(),
            seal: TokenSeal::new(&me),
            me,
            client: secret(1).node_id(),
            topic: keys.topic(),
            keys: keys.clone(),
            binding: [5; 32],
            session: SessionId::from_bytes([self.nonce ^ 0x80; 16]),
            role: Role::Archive,
            source: self.provider.clone(),
            completeness: self.completeness.clone(),
            peers: self.peers.clone(),
        }
    }
}

/// Two sessions and the queues between them.
pub struct Pair {
    config: PairConfig,
    pub client: ClientSession,
    /// `None` until the request is granted.
    pub provider: Option<ProviderSession>,
    to_provider: VecDeque<Message>,
    to_client: VecDeque<Message>,
    tamper: Tamper,
    cut: bool,
    told: (bool, bool),
    pub now: Instant,
    /// Round trips until the client's end.
    pub round_trips: u32,
    /// Bytes both ways.
    pub bytes: u64,
    /// Names of the messages sent, in order.
    pub sent: Vec<(Direction, &'static str)>,
    /// A correct session ends exactly once.
    pub client_ends: Vec<ClientEnd>,
    pub provider_ends: Vec<ProviderEnd>,
    pub started: Vec<Started>,
    /// The client's progress, in order.
    pub progress: Vec<(u64, Option<u64>)>,
    /// Nodes of the topic that each side was told of.
    pub peers_told: Vec<(Direction, Vec<PeerAddress>)>,
    pub checkpoints_told: Vec<(Direction, Checkpoints)>,
    /// Entries that the client stored.
    pub stored: u64,
    /// The newest token that came with entries.
    pub token: Option<Token>,
    /// If `false`, the client's batches wait for [`Pair::store_waiting`].
    pub disks_answer: bool,
    /// How long a slice of either machine's work takes, in milliseconds.
    pub work_takes_ms: u64,
    waiting: VecDeque<Ingest>,
}

impl std::fmt::Debug for Pair {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Pair({:?}, {:?})", self.client, self.provider)
    }
}

impl Pair {
    /// A pair on a perfect network. Panics if the client's store is broken.
    pub fn new(config: PairConfig) -> Self {
        Self::with_tamper(
            config,
            Box::new(|_, message| Transit::Deliver(vec![message])),
        )
    }

    /// Like [`Pair::new`], passing every message through `tamper`.
    pub fn with_tamper(config: PairConfig, tamper: Tamper) -> Self {
        let now = Instant::START;
        let client =
            ClientSession::new(config.client_config(), now).expect("the client's store is whole");
        Self {
            config,
            client,
            provider: None,
            to_provider: VecDeque::new(),
            to_client: VecDeque::new(),
            tamper,
            cut: false,
            told: (false, false),
            now,
            round_trips: 0,
            bytes: 0,
            sent: Vec::new(),
            client_ends: Vec::new(),
            provider_ends: Vec::new(),
            started: Vec::new(),
            progress: Vec::new(),
            peers_told: Vec::new(),
            checkpoints_told: Vec::new(),
            stored: 0,
            token: None,
            disks_answer: true,
            work_takes_ms: 0,
            waiting: VecDeque::new(),
        }
    }

    /// Runs both sides to the end, advancing time when idle. Panics if they never finish.
    pub fn run(&mut self) -> &mut Self {
        for _ in 0..100_000 {
            if self.is_over() {
                return self;
            }
            if !self.step() && !self.pass_time() {
                return self;
            }
        }
        panic!("a session does not end: {self:?}");
    }

    /// Runs one round trip. Returns `false` if nothing happened.
    pub fn step(&mut self) -> bool {
        if self.client_ends.is_empty() {
            self.round_trips += 1;
        }
        let before = self.sent.len();
        self.pump_client();
        while let Some(message) = self.to_provider.pop_front() {
            self.give_provider(message);
            self.pump_provider();
        }
        self.pump_provider();
        while let Some(message) = self.to_client.pop_front() {
            self.client.handle(message, self.now);
            self.pump_client();
        }
        self.pump_client();
        self.tell_closed() || self.sent.len() > before
    }

    /// Jumps to the next deadline; false when there is none.
    pub fn pass_time(&mut self) -> bool {
        if self.client_ends.is_empty() {
            self.round_trips = self.round_trips.saturating_sub(1);
        }
        let provider = self.provider.as_ref().and_then(Session::deadline);
        let Some(next) = self.client.deadline().into_iter().chain(provider).min() else {
            return false;
        };
        self.now = self.now.max(next).after(Duration::from_nanos(1));
        self.client.on_time(self.now);
        if let Some(provider) = &mut self.provider {
            provider.on_time(self.now);
        }
        self.pump_client();
        self.pump_provider();
        true
    }

    fn pass(&mut self, ms: u64) {
        self.now = self.now.after(Duration::from_millis(ms));
    }

    /// The client's disk stores what it was given.
    pub fn store_waiting(&mut self) {
        while let Some(ingest) = self.waiting.pop_front() {
            self.stored += ingest.entries.len() as u64;
            for entry in &ingest.entries {
                self.config.client.insert(entry);
            }
            self.token = ingest.token.or(self.token.take());
            self.client.durable(ingest.batch, true, self.now);
        }
    }

    pub fn cut(&mut self) {
        self.cut = true;
    }

    pub fn is_over(&self) -> bool {
        let provider = self.provider.as_ref().is_none_or(Session::is_over);
        self.client.is_over() && provider && self.to_provider.is_empty()
    }

    /// Panics unless the client ended exactly once, as drained.
    pub fn evidence(&self) -> &Evidence {
        match self.client_ends.as_slice() {
            [ClientEnd::Drained(evidence)] => evidence,
            other => panic!("not drained: {other:?}"),
        }
    }

    /// Panics unless the client ended exactly once.
    pub fn client_end(&self) -> &ClientEnd {
        match self.client_ends.as_slice() {
            [end] => end,
            other => panic!("not one end: {other:?}"),
        }
    }

    fn give_provider(&mut self, message: Message) {
        match (&mut self.provider, message) {
            (None, Message::Hello(hello)) => self.accept(hello),
            (None, _) => {}
            (Some(provider), message) => provider.handle(message, self.now),
        }
    }

    fn accept(&mut self, hello: Hello) {
        match ProviderSession::accept(self.config.provider_config(), hello, self.now) {
            Ok(provider) => self.provider = Some(provider),
            Err(refuse) => self.transit(Direction::ToClient, Message::Refuse(refuse)),
        }
    }

    fn transit(&mut self, direction: Direction, message: Message) {
        if self.cut {
            return;
        }
        self.sent.push((direction, message.name()));
        self.bytes += encode_frame(&message).len() as u64;
        match (self.tamper)(direction, message) {
            Transit::Deliver(messages) => match direction {
                Direction::ToProvider => self.to_provider.extend(messages),
                Direction::ToClient => self.to_client.extend(messages),
            },
            Transit::Cut => self.cut = true,
        }
    }

    fn pump_client(&mut self) {
        loop {
            if let Some(output) = self.client.poll() {
                self.client_output(output);
                continue;
            }
            let bulk = self.client.poll_bulk(self.now);
            if bulk.is_none() && !self.client.has_output() {
                if !self.client.has_work() {
                    return;
                }
                self.pass(self.work_takes_ms);
                self.client.work(self.now);
            }
            if let Some(message) = bulk {
                self.transit(Direction::ToProvider, message);
            }
        }
    }

    fn client_output(&mut self, output: SessionOutput) {
        match output {
            SessionOutput::Appended(_)
            | SessionOutput::Notice(_)
            | SessionOutput::Refreshed(_)
            | SessionOutput::Archived(_)
            | SessionOutput::Standby(..)
            | SessionOutput::AtPlace(..)
            | SessionOutput::Reaffirmed(..)
            | SessionOutput::Recalled
            | SessionOutput::Roster(_) => panic!("only a subscription reports this"),
            SessionOutput::Send(message) => self.transit(Direction::ToProvider, message),
            SessionOutput::Started(started) => self.started.push(started),
            SessionOutput::Progress { received, expected } => {
                self.progress.push((received, expected));
            }
            SessionOutput::Ingest(ingest) => {
                self.waiting.push_back(ingest);
                if self.disks_answer {
                    self.store_waiting();
                }
            }
            SessionOutput::Peers(peers) => self.peers_told.push((Direction::ToClient, peers)),
            SessionOutput::Checkpoints(told) => {
                self.checkpoints_told.push((Direction::ToClient, told));
            }
            SessionOutput::ClientEnded(end) => self.client_ends.push(end),
            SessionOutput::ProviderEnded(end) => panic!("a client's end: {end:?}"),
        }
    }

    fn pump_provider(&mut self) {
        loop {
            let Some(provider) = &mut self.provider else {
                return;
            };
            if let Some(output) = provider.poll() {
                self.provider_output(output);
                continue;
            }
            let bulk = provider.poll_bulk(self.now);
            if bulk.is_none() && !provider.has_output() {
                if !provider.has_work() {
                    return;
                }
                self.now = self.now.after(Duration::from_millis(self.work_takes_ms));
                provider.work(self.now);
            }
            if let Some(message) = bulk {
                self.transit(Direction::ToClient, message);
            }
        }
    }

    fn provider_output(&mut self, output: SessionOutput) {
        match output {
            SessionOutput::Appended(_)
            | SessionOutput::Notice(_)
            | SessionOutput::Refreshed(_)
            | SessionOutput::Archived(_)
            | SessionOutput::Standby(..)
            | SessionOutput::AtPlace(..)
            | SessionOutput::Reaffirmed(..)
            | SessionOutput::Recalled
            | SessionOutput::Roster(_) => panic!("only a subscription reports this"),
            SessionOutput::Send(message) => self.transit(Direction::ToClient, message),
            SessionOutput::Started(_) | SessionOutput::Progress { .. } => {}
            SessionOutput::Ingest(ingest) => {
                ingest
                    .entries
                    .iter()
                    .for_each(|entry| self.config.provider.insert(entry));
                if let Some(provider) = &mut self.provider {
                    provider.durable(ingest.batch, true, self.now);
                }
            }
            SessionOutput::Peers(peers) => self.peers_told.push((Direction::ToProvider, peers)),
            SessionOutput::Checkpoints(told) => {
                self.checkpoints_told.push((Direction::ToProvider, told));
            }
            SessionOutput::ProviderEnded(end) => self.provider_ends.push(end),
            SessionOutput::ClientEnded(end) => panic!("a provider's end: {end:?}"),
        }
    }

    /// Reports a closed stream to each side once. Returns whether it reported any.
    fn tell_closed(&mut self) -> bool {
        let provider_gone = self.provider.as_ref().is_some_and(Session::is_over);
        let mut moved = false;
        if (self.cut || (provider_gone && self.to_client.is_empty())) && !self.told.0 {
            self.told.0 = true;
            moved = true;
            self.client.stream_closed(self.now);
            self.pump_client();
        }
        let client_gone = self.client.is_over() && self.to_provider.is_empty();
        if (self.cut || client_gone) && !self.told.1 {
            self.told.1 = true;
            if let Some(provider) = &mut self.provider {
                moved = true;
                provider.stream_closed(self.now);
                self.pump_provider();
            }
        }
        moved
    }
}
