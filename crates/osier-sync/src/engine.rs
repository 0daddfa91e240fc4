//! Owns the topics and their timers, and routes each [`Input`] to its topic.

mod standby;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use osier_core::{
    Checkpoint, Completeness, Instant, KeyCache, NodeId, NodeSecret, RunSnapshot, Signed,
    Timestamp, TopicId,
};
use osier_policy::Archived;
use osier_session::{FailureReason, Hello, RefuseReason, RequestKind, find_topic};
use osier_status::{CommandError, CompletionDetail, TopicState};
use rand_chacha::ChaCha20Rng;
use rand_core::{Rng, SeedableRng};

use crate::{
    budget::CacheBudget,
    context::Context,
    input::{BatchId, CommandId, DiskError, Input, TopicReport, TopicSetup},
    output::{Output, Reply},
    own_chain::Writes,
    routes::{Routes, Side},
    schedule::{Due, Round, Schedule, TopicTimer},
    space::{Space, SpaceContext, SpaceEvent},
    standby::{HeldStandbys, ServedStandbys},
    topic::{Topic, TopicEvent},
};

/// The current time on both clocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Now {
    /// Monotonic time, used for all deadlines.
    pub at: Instant,
    /// Wall-clock time, used for timestamps and gossip sequence numbers.
    pub wall: Timestamp,
}

/// What an [`Engine`] knows of its node.
#[derive(Debug)]
pub struct EngineConfig {
    /// Signs local entries and gossip.
    pub secret: NodeSecret,
    /// Must be securely random outside the simulator: session and request ids derive from it.
    pub seed: [u8; 32],
    /// Whether the store may be deleted without notice, as a browser's may.
    pub is_evictable: bool,
    /// The bytes of entries that all caches of a light node share.
    pub cache_bytes: u64,
}

/// The sans-I/O state machine that makes all of a node's sync decisions.
///
/// Call [`Engine::handle`] for each input, then drain [`Engine::poll`] and execute the outputs.
#[derive(Debug)]
pub struct Engine {
    me: NodeId,
    secret: NodeSecret,
    is_evictable: bool,
    random: ChaCha20Rng,
    keys: KeyCache,
    topics: BTreeMap<TopicId, Box<Topic>>,
    /// The topics by how the ids of requests for them begin.
    by_prefix: BTreeSet<([u8; 2], TopicId)>,
    /// The closed spaces, by their control topic.
    spaces: BTreeMap<TopicId, Box<Space>>,
    /// Local writes that were still being committed when their topic closed.
    orphaned: BTreeMap<BatchId, (TopicId, Writes)>,
    routes: Routes,
    held_standbys: HeldStandbys,
    served_standbys: ServedStandbys,
    budget: CacheBudget,
    schedule: Schedule,
    outbox: VecDeque<Output>,
    last: Instant,
}

/// What an upload states beside its entries.
#[derive(Debug)]
pub struct BucketStatement {
    pub completeness: Completeness,
    pub time: Timestamp,
    pub checkpoint: Signed<Checkpoint>,
    /// `None` if the checkpoint lists them all.
    pub runs: Option<RunSnapshot>,
}

impl Engine {
    /// Creates an engine without topics.
    pub fn new(config: EngineConfig, now: Now) -> Self {
        Self {
            me: config.secret.node_id(),
            secret: config.secret,
            is_evictable: config.is_evictable,
            random: ChaCha20Rng::from_seed(config.seed),
            keys: KeyCache::new(),
            topics: BTreeMap::new(),
            by_prefix: BTreeSet::new(),
            spaces: BTreeMap::new(),
            orphaned: BTreeMap::new(),
            routes: Routes::default(),
            held_standbys: HeldStandbys::default(),
            served_standbys: ServedStandbys::default(),
            budget: CacheBudget::new(config.cache_bytes),
            schedule: Schedule::default(),
            outbox: VecDeque::new(),
            last: now.at,
        }
    }

    /// Handles an input, then fires the timers that are due. Panics if time goes backwards.
    pub fn handle(&mut self, now: Now, input: Input) {
        assert!(now.at >= self.last, "time does not go backwards");
        self.last = now.at;
        match input {
            Input::Open(setup) => self.open(*setup, now),
            Input::Close { topic } => self.close(topic, now),
            Input::PeerLost { peer } => {
                self.held_standbys.on_peer_lost(peer);
                self.dispatch_all(|| Input::PeerLost { peer }, now);
            }
            Input::Session { key, event } if let Some(route) = self.standby_route(key) => {
                self.on_standby_event((key, route), event, now);
            }
            Input::Reconnected { peer } => self.dispatch_all(|| Input::Reconnected { peer }, now),
            Input::Replaced { peer } => self.dispatch_all(|| Input::Replaced { peer }, now),
            Input::Slept { entropy } => {
                self.reseed(entropy);
                self.dispatch_all(|| Input::Slept { entropy }, now);
                self.tell_spaces(|| SpaceEvent::Slept, now);
            }
            Input::CacheLimit { bytes } => {
                self.budget.lower_to(bytes);
                self.dispatch_all(|| Input::CacheLimit { bytes }, now);
            }
            Input::Stop => {
                self.dispatch_all(|| Input::Stop, now);
                self.tell_spaces(|| SpaceEvent::Stop, now);
                self.held_standbys.stop();
            }
            input => match self.recipient(&input) {
                Some(topic) => self.route(topic, input, now),
                None => self.decline(input),
            },
        }
        self.fire_timers(now);
    }

    fn fire_timers(&mut self, now: Now) {
        let mut round = Round::at(now.at);
        self.drive_standbys(now);
        while let Some(due) = round.next(&mut self.schedule) {
            match due {
                Due::Fire((space, TopicTimer::Space)) => {
                    self.tell_space(space, SpaceEvent::Poll, now);
                }
                Due::Fire((topic, timer)) => self.dispatch(topic, TopicEvent::Timer(timer), now),
                Due::Spinning((topic, timer)) => {
                    let timer = timer.into();
                    self.outbox.push_back(Output::Spinning { topic, timer });
                }
            }
            self.drive_standbys(now);
        }
    }

    /// Returns the next output to execute.
    pub fn poll(&mut self) -> Option<Output> {
        self.outbox.pop_front()
    }

    /// When the driver must send [`Input::Tick`], unless another input arrives first. It is always later
    /// than the last input.
    pub fn deadline(&self) -> Option<Instant> {
        let deadlines = [self.schedule.deadline(), self.held_standbys.deadline()];
        deadlines.into_iter().flatten().min()
    }

    /// Returns `None` if the topic is not open.
    pub fn state(&self, topic: TopicId, now: Now) -> Option<TopicState> {
        let topic = self.topics.get(&topic)?;
        Some(topic.state(now.at))
    }

    /// The evidence behind [`Self::state`].
    pub fn detail(&self, topic: TopicId, now: Now) -> Option<CompletionDetail> {
        let on_standby = self.served_standbys.members(topic);
        let topic = self.topics.get(&topic)?;
        let mut detail = topic.detail(now);
        detail.light_members += on_standby;
        if topic.is_reconnecting(&self.routes) {
            detail.is_reconnecting = true;
            detail.next_step = None;
        }
        Some(detail)
    }

    /// This node's own entries that are not pending (`CMP-219`).
    pub fn archived(&self, topic: TopicId) -> Option<Archived> {
        Some(self.topics.get(&topic)?.archived())
    }

    /// What to state in a bucket, whose snapshot must be taken afterwards.
    pub fn checkpoint(&mut self, topic: TopicId, now: Now) -> Option<BucketStatement> {
        let topic = self.topics.get_mut(&topic)?;
        Some(topic.bucket_statement(&self.secret, now))
    }

    /// The open topics.
    pub fn topics(&self) -> impl Iterator<Item = TopicId> + '_ {
        self.topics.keys().copied()
    }

    /// Two copies of one machine's memory must not draw the same runs (`CMP-208`).
    fn reseed(&mut self, entropy: [u8; 32]) {
        let mut seed = [0; 32];
        self.random.fill_bytes(&mut seed);
        for (byte, fresh) in seed.iter_mut().zip(entropy) {
            *byte ^= fresh;
        }
        self.random = ChaCha20Rng::from_seed(seed);
    }

    /// Passes an event to a topic, if it is open.
    fn dispatch(&mut self, id: TopicId, event: TopicEvent, now: Now) {
        let (mut sx, spaces) = self.lend(id, now);
        let Some(topic) = sx.topics.get_mut(&id) else {
            return;
        };
        topic.handle(event, &mut sx.cx);
        let Some(space) = topic.closed_space().and_then(|id| spaces.get_mut(&id)) else {
            return;
        };
        if space.note_news(id, &topic.take_news(), now.at) || space.awaits_topics() {
            let space = space.id();
            self.tell_space(space, SpaceEvent::Poll, now);
        }
    }

    /// Passes an input to a topic, or to the closed space that the topic controls.
    fn route(&mut self, id: TopicId, input: Input, now: Now) {
        let Some(space) = self.topics.get(&id).and_then(|topic| topic.closed_space()) else {
            return self.dispatch(id, TopicEvent::Input(input), now);
        };
        let route_of = |key| self.routes.session(key);
        let is_storing = |batch| {
            self.spaces
                .get(&space)
                .is_some_and(|space| space.is_storing(batch))
        };
        let event = match input {
            Input::Roster { command, what, .. } => SpaceEvent::Command(command, what),
            Input::Chains { id, cuts, .. } => SpaceEvent::Chains(id, cuts),
            Input::Durable { batch, result } if is_storing(batch) => {
                SpaceEvent::Durable(result.map(drop))
            }
            Input::SessionRequested {
                ask, peer, hello, ..
            } if id == space && hello.kind() == Some(RequestKind::Roster) => {
                SpaceEvent::StreamRequested(ask, peer, hello)
            }
            Input::Session { key, event }
                if route_of(key).is_some_and(|route| route.side == Side::Roster) =>
            {
                SpaceEvent::Stream(key, event)
            }
            input => {
                let news = match &input {
                    Input::Reached { peer, .. } => Some(SpaceEvent::Reached(*peer)),
                    Input::Session { key, event } if event.is_roster_refusal() => {
                        route_of(*key).map(|route| SpaceEvent::Refused(route.peer))
                    }
                    _ => None,
                };
                self.dispatch(id, TopicEvent::Input(input), now);
                let Some(news) = news else {
                    return;
                };
                news
            }
        };
        self.tell_space(space, event, now);
    }

    fn tell_space(&mut self, id: TopicId, event: SpaceEvent, now: Now) {
        let (mut sx, spaces) = self.lend(id, now);
        if let Some(space) = spaces.get_mut(&id) {
            space.handle(event, &mut sx);
        }
    }

    fn tell_spaces(&mut self, event: impl Fn() -> SpaceEvent, now: Now) {
        for id in self.spaces.keys().copied().collect::<Vec<_>>() {
            self.tell_space(id, event(), now);
        }
    }

    /// Divides the engine into what a topic or a space borrows for one event, and the spaces.
    fn lend(
        &mut self,
        topic: TopicId,
        now: Now,
    ) -> (SpaceContext<'_>, &mut BTreeMap<TopicId, Box<Space>>) {
        let cx = Context {
            topic,
            me: self.me,
            now: now.at,
            wall: now.wall,
            secret: &self.secret,
            keys: &mut self.keys,
            routes: &mut self.routes,
            held_standbys: &mut self.held_standbys,
            served_standbys: &mut self.served_standbys,
            budget: &mut self.budget,
            schedule: &mut self.schedule,
            random: &mut self.random,
            outbox: &mut self.outbox,
        };
        let topics = &mut self.topics;
        (SpaceContext { cx, topics }, &mut self.spaces)
    }

    fn dispatch_all(&mut self, input: impl Fn() -> Input, now: Now) {
        for id in self.topics().collect::<Vec<_>>() {
            self.dispatch(id, TopicEvent::Input(input()), now);
        }
    }

    /// Finds the open topic that an input belongs to.
    fn recipient(&mut self, input: &Input) -> Option<TopicId> {
        let topic = match input {
            Input::Publish { topic, .. }
            | Input::SetValue { topic, .. }
            | Input::PassOn { topic, .. }
            | Input::Trust { topic, .. }
            | Input::DeclareComplete { topic, .. }
            | Input::DeclareRestored { topic, .. }
            | Input::AllowWrites { topic, .. }
            | Input::BucketAhead { topic, .. }
            | Input::Inspected { topic, .. }
            | Input::Reviewed { topic, .. }
            | Input::Outranked { topic, .. }
            | Input::DismissLoss { topic, .. }
            | Input::SetRule { topic, .. }
            | Input::Demand { topic, .. }
            | Input::ListChain { topic, .. }
            | Input::Timeline { topic, .. }
            | Input::Neighbor { topic, .. }
            | Input::Reached { topic, .. }
            | Input::Gossip { topic, .. }
            | Input::GossipLagged { topic }
            | Input::Forks { topic, .. }
            | Input::LossFound { topic }
            | Input::SetAside { topic }
            | Input::Unreadable { topic, .. }
            | Input::TextLost { topic, .. }
            | Input::Close { topic } => *topic,
            Input::Pruned(report) => report.topic,
            Input::Roster { space, .. } | Input::Chains { space, .. } => {
                return self.spaces.contains_key(space).then_some(*space);
            }
            Input::Session { key, .. } => self.routes.session(*key)?.topic,
            Input::Durable { batch, .. } => self.routes.end_batch(*batch)?,
            // A request identifies its topic only by proving knowledge of the secret (`SES-203`).
            Input::SessionRequested {
                peer,
                binding,
                hello,
                ..
            } => self.requested_topic(hello, *peer, binding)?,
            Input::Open(_)
            | Input::PeerLost { .. }
            | Input::Reconnected { .. }
            | Input::Replaced { .. }
            | Input::Slept { .. }
            | Input::CacheLimit { .. }
            | Input::Stop
            | Input::Tick => return None,
        };
        self.topics.contains_key(&topic).then_some(topic)
    }

    /// Earlier releases send no prefix. An outsider's request always takes the time for all topics.
    fn requested_topic(
        &self,
        hello: &Hello,
        client: NodeId,
        binding: &[u8; 32],
    ) -> Option<TopicId> {
        let prefix = *hello.request.as_bytes().first_chunk()?;
        let likely = self
            .topics_with_prefix(prefix)
            .map(|id| self.topics[&id].keys());
        let all = self.topics.values().map(|topic| topic.keys());
        find_topic(hello, client, self.me, binding, likely)
            .or_else(|| find_topic(hello, client, self.me, binding, all))
    }

    fn topics_with_prefix(&self, prefix: [u8; 2]) -> impl Iterator<Item = TopicId> {
        let [first, last] = [0, u8::MAX].map(|byte| (prefix, TopicId::from_bytes([byte; 32])));
        self.by_prefix.range(first..=last).map(|(_, id)| *id)
    }

    /// Answers an input whose topic is not open, so that its sender does not wait forever.
    fn decline(&mut self, input: Input) {
        match input {
            Input::Publish { command, topic, .. }
            | Input::SetValue { command, topic, .. }
            | Input::PassOn { command, topic, .. }
            | Input::Trust { command, topic, .. }
            | Input::Demand { command, topic, .. }
            | Input::ListChain { command, topic, .. }
            | Input::DeclareRestored { command, topic }
            | Input::AllowWrites { command, topic }
            | Input::DismissLoss { command, topic }
            | Input::Roster {
                command,
                space: topic,
                ..
            }
            | Input::DeclareComplete { command, topic } => {
                self.reply(command, Err(CommandError::UnknownTopic(topic)));
            }
            Input::SessionRequested { ask, hello, .. } => {
                let refusal = Output::refusal(ask, &hello, RefuseReason::UnknownTopic, 0);
                self.outbox.push_back(refusal);
            }
            Input::Durable { batch, result } => self.answer_orphaned(batch, &result),
            _ => {}
        }
    }

    fn reply(&mut self, command: CommandId, result: Result<Reply, CommandError>) {
        self.outbox.push_back(Output::Reply { command, result });
    }

    /// Does nothing if the topic is already open.
    fn open(&mut self, mut setup: TopicSetup, now: Now) {
        let id = setup.ticket.topic();
        if self.topics.contains_key(&id) {
            return;
        }
        let space = setup.ticket.closed_space();
        let mut controlled = None;
        if space == Some(id) {
            controlled = Some(Space::new(setup.ticket.clone(), setup.roster.clone()));
        } else if let Some(space) = space.and_then(|space| self.spaces.get(&space)) {
            setup.roster = space.log().cloned();
        }
        let topic = Topic::new(setup, self.me, self.is_evictable, now, &mut self.random);
        self.by_prefix
            .insert((topic.keys().request_prefix(self.me), id));
        self.topics.insert(id, Box::new(topic));
        self.dispatch(id, TopicEvent::Start, now);
        if let Some(controlled) = controlled {
            self.spaces.insert(id, Box::new(controlled));
            let its = self
                .topics
                .iter()
                .filter(|(_, topic)| topic.closed_space() == space);
            let topics = its.map(|(id, _)| *id).collect();
            self.tell_space(id, SpaceEvent::Start(topics), now);
        } else if let Some(space) = space {
            self.tell_space(space, SpaceEvent::TopicOpened(id), now);
        }
    }

    /// Cancels the topic's sessions and rejects its queued commands.
    fn close(&mut self, id: TopicId, now: Now) {
        self.dispatch(id, TopicEvent::Input(Input::Close { topic: id }), now);
        self.tell_space(id, SpaceEvent::Stop, now);
        self.spaces.remove(&id);
        let Some(mut topic) = self.topics.remove(&id) else {
            return;
        };
        self.by_prefix
            .remove(&(topic.keys().request_prefix(self.me), id));
        if let Some(space) = topic.closed_space() {
            self.tell_space(space, SpaceEvent::TopicClosed(id), now);
        }
        let (queued, in_flight) = topic.abandon_writes();
        for command in queued {
            self.reply(command, Err(CommandError::UnknownTopic(id)));
        }
        if let Some((batch, writes)) = in_flight {
            self.routes.end_batch(batch);
            self.orphaned.insert(batch, (id, writes));
        }
        for key in self.routes.close(id) {
            let reason = FailureReason::NotProvider;
            let (mut sx, _) = self.lend(id, now);
            sx.cx.push(Output::CancelSession { key, reason });
        }
        self.schedule.cancel_topic(id);
        self.budget.remove(id);
        self.outbox.push_back(Output::LeaveGossip { topic: id });
    }

    /// Replies to publishers whose commit outlived its topic.
    fn answer_orphaned(&mut self, batch: BatchId, result: &Result<Vec<TopicReport>, DiskError>) {
        let Some((topic, writes)) = self.orphaned.remove(&batch) else {
            return;
        };
        for (command, hashes) in writes {
            let reply = match result {
                Err(error) => Err(CommandError::from(error)),
                Ok(reports) => {
                    let appended = || reports.iter().flat_map(|report| &report.appended);
                    let is_kept = |hash| appended().any(|(_, kept)| kept == hash);
                    if hashes.iter().all(is_kept) {
                        Ok(Reply::Published(hashes))
                    } else {
                        Err(CommandError::UnknownTopic(topic))
                    }
                }
            };
            self.reply(command, reply);
        }
    }
}
