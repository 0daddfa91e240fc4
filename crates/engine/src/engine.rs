//! The engine: owns the topics and the schedule, and hands every [`Input`] to the topic that it is
//! for. What it means is decided there.

use std::collections::{BTreeMap, VecDeque};

use osier_core::{Instant, KeyCache, NodeId, NodeSecret, Timestamp, TopicId};
use osier_proto::{FailureReason, RefuseReason};
use rand_chacha::ChaCha20Rng;
use rand_core::SeedableRng;

use crate::{
    context::Context,
    event::TopicState,
    input::{BatchId, CommandId, DiskError, Input, TopicReport, TopicSetup},
    output::{CommandError, Output, Reply},
    own_chain::Writes,
    routes::Routes,
    schedule::Schedule,
    topic::{Topic, TopicEvent},
};

/// One moment on both of a node's clocks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Now {
    /// Monotonic; every deadline is on it.
    pub at: Instant,
    /// The wall clock; it stamps own entries, numbers gossip, and decides nothing.
    pub wall: Timestamp,
}

/// What an engine starts from.
#[derive(Debug)]
pub struct EngineConfig {
    /// The node's key: signs own entries and gossip.
    pub secret: NodeSecret,
    /// 32 bytes from the operating system's randomness (or the simulator's seed): names of
    /// sessions and requests must not be guessed.
    pub seed: [u8; 32],
}

/// The node's brain. Pure: it never waits, reads no clock and draws no randomness but its seed's.
///
/// Call [`Engine::handle`] with every input as it comes and with [`Input::Tick`] at
/// [`Engine::deadline`], then [`Engine::poll`] until it gives none and carry out each output.
/// Time must not go backwards.
#[derive(Debug)]
pub struct Engine {
    me: NodeId,
    secret: NodeSecret,
    random: ChaCha20Rng,
    keys: KeyCache,
    topics: BTreeMap<TopicId, Topic>,
    /// Own writes that were on their way to disk when their topic was closed.
    orphaned: BTreeMap<BatchId, (TopicId, Writes)>,
    routes: Routes,
    schedule: Schedule,
    outbox: VecDeque<Output>,
    last: Instant,
}

impl Engine {
    /// An engine without topics.
    pub fn new(config: EngineConfig, now: Now) -> Self {
        Self {
            me: config.secret.node_id(),
            secret: config.secret,
            random: ChaCha20Rng::from_seed(config.seed),
            keys: KeyCache::new(),
            topics: BTreeMap::new(),
            orphaned: BTreeMap::new(),
            routes: Routes::default(),
            schedule: Schedule::default(),
            outbox: VecDeque::new(),
            last: now.at,
        }
    }

    /// Takes one input.
    ///
    /// # Panics
    /// If `now` is before an earlier call's.
    pub fn handle(&mut self, now: Now, input: Input) {
        assert!(now.at >= self.last, "time does not go backwards");
        self.last = now.at;
        match input {
            Input::Open(setup) => self.open(*setup, now),
            Input::Close { topic } => self.close(topic, now),
            Input::PeerLost { peer } => self.give_all(|| Input::PeerLost { peer }, now),
            Input::Stop => self.give_all(|| Input::Stop, now),
            input => match self.recipient(&input) {
                Some(topic) => self.give(topic, TopicEvent::Input(input), now),
                None => self.decline(input),
            },
        }
        while let Some((topic, timer)) = self.schedule.pop_due(now.at) {
            self.give(topic, TopicEvent::Timer(timer), now);
        }
    }

    /// The next thing to do; none when all is done.
    pub fn poll(&mut self) -> Option<Output> {
        self.outbox.pop_front()
    }

    /// When to call again with [`Input::Tick`] if nothing comes before.
    pub fn deadline(&self) -> Option<Instant> {
        self.schedule.deadline()
    }

    /// Where a topic stands; none when this node does not take part in it.
    pub fn state(&self, topic: TopicId, now: Now) -> Option<TopicState> {
        let topic = self.topics.get(&topic)?;
        Some(topic.state(self.me, now.at))
    }

    /// The topics that this node takes part in.
    pub fn topics(&self) -> impl Iterator<Item = TopicId> + '_ {
        self.topics.keys().copied()
    }

    /// Hands an event to a topic. One that is closed takes none.
    fn give(&mut self, id: TopicId, event: TopicEvent, now: Now) {
        let Some(topic) = self.topics.get_mut(&id) else {
            return;
        };
        let mut context = Context {
            topic: id,
            me: self.me,
            now: now.at,
            wall: now.wall,
            secret: &self.secret,
            keys: &mut self.keys,
            routes: &mut self.routes,
            schedule: &mut self.schedule,
            random: &mut self.random,
            outbox: &mut self.outbox,
        };
        topic.handle(event, &mut context);
    }

    fn give_all(&mut self, input: impl Fn() -> Input, now: Now) {
        for id in self.topics().collect::<Vec<_>>() {
            self.give(id, TopicEvent::Input(input()), now);
        }
    }

    /// The open topic that an input is for.
    fn recipient(&mut self, input: &Input) -> Option<TopicId> {
        let topic = match input {
            Input::Publish { topic, .. }
            | Input::PassOn { topic, .. }
            | Input::Trust { topic, .. }
            | Input::DeclareComplete { topic, .. }
            | Input::SetRule { topic, .. }
            | Input::Neighbor { topic, .. }
            | Input::Reached { topic, .. }
            | Input::Gossip { topic, .. }
            | Input::GossipLagged { topic }
            | Input::Forks { topic, .. }
            | Input::LossFound { topic }
            | Input::Close { topic } => *topic,
            Input::Pruned(report) => report.topic,
            Input::Session { key, .. } => self.routes.session(*key)?.topic,
            Input::Durable { batch, .. } => self.routes.end_batch(*batch)?,
            // A request names no topic: it proves that the peer holds the secret of one (`SES-2`).
            Input::SessionAsked {
                peer,
                binding,
                hello,
                ..
            } => {
                let keys = self.topics.values().map(Topic::keys);
                osier_proto::find_topic(hello, *peer, self.me, binding, keys)?
            }
            Input::Open(_) | Input::PeerLost { .. } | Input::Stop | Input::Tick => return None,
        };
        self.topics.contains_key(&topic).then_some(topic)
    }

    /// Answers an input that no open topic takes, if anybody waits for an answer.
    fn decline(&mut self, input: Input) {
        match input {
            Input::Publish { command, topic, .. }
            | Input::PassOn { command, topic, .. }
            | Input::Trust { command, topic, .. }
            | Input::DeclareComplete { command, topic } => {
                self.reply(command, Err(CommandError::UnknownTopic(topic)));
            }
            Input::SessionAsked { ask, hello, .. } => {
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

    /// Takes part in a topic; one that is open already stays as it is.
    fn open(&mut self, setup: TopicSetup, now: Now) {
        let id = setup.ticket.topic();
        if self.topics.contains_key(&id) {
            return;
        }
        let topic = Topic::new(setup, self.me, now, &mut self.random);
        self.topics.insert(id, topic);
        self.give(id, TopicEvent::Start, now);
    }

    /// Leaves a topic. Its sessions end, its waiting commands are refused.
    fn close(&mut self, id: TopicId, now: Now) {
        self.give(id, TopicEvent::Input(Input::Close { topic: id }), now);
        let Some(mut topic) = self.topics.remove(&id) else {
            return;
        };
        for command in topic.own.refuse_waiting() {
            self.reply(command, Err(CommandError::UnknownTopic(id)));
        }
        if let Some(batch) = topic.own_batch() {
            self.routes.end_batch(batch);
            self.orphaned.insert(batch, (id, topic.own.abandon()));
        }
        for key in self.routes.close(id) {
            let reason = FailureReason::NotProvider;
            self.outbox.push_back(Output::CancelSession { key, reason });
        }
        self.schedule.cancel_topic(id);
        self.outbox.push_back(Output::LeaveGossip { topic: id });
    }

    /// Whoever wrote in a topic that was closed meanwhile is told what became of it.
    fn answer_orphaned(&mut self, batch: BatchId, result: &Result<Vec<TopicReport>, DiskError>) {
        let Some((topic, writes)) = self.orphaned.remove(&batch) else {
            return;
        };
        for (command, hashes) in writes {
            let reply = match result {
                Err(error) => Err(CommandError::Disk(error.to_string())),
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
