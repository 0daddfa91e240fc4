//! Measures load and traffic with thousands of nodes in one topic.
//!
//! Unlike [`World`](crate::World), a crowd has no faults except restarts. It runs real engines and
//! sessions on in-memory stores, over a network that only adds latency.

mod cost;
mod dispatch;
mod swarm;

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Entry, NodeId, Role, Ticket, TopicSecret, Verified, testing};
use osier_session::{Lsn, Message, testing::MemorySource};
use osier_sync::{OpenSession, Rank, Rule, SessionKey};

pub use self::cost::{ARCHIVES, Cost, measure};
use self::swarm::{Hop, Swarm};
use crate::{
    check::EventCheck,
    clock::{MS, SEC, Time},
    event::{Epoch, NodeIndex, Queue, Timer},
    memory_node::{MemoryNode, MemoryNodeSpec},
    rng::{Rng, RngStream},
};

/// One-way latency is between this and twice this.
const DELAY: Time = 20 * MS;

/// Tolerance on event deadlines.
const SLACK: Time = SEC;

#[derive(Debug, Clone)]
pub struct CrowdSpec {
    pub seed: u64,
    /// The first archive owns the topic. Every node trusts all archives.
    pub archives: usize,
    pub clients: usize,
    /// Entries that each archive starts with.
    pub entries: usize,
    /// Whether clients start with those entries too.
    pub equal: bool,
    /// Whether nodes gossip.
    pub swarm: bool,
}

/// Counters summed over all nodes.
#[derive(Debug, Default)]
pub struct Stats {
    /// The provider and time of each session request.
    pub requests: Vec<(NodeIndex, Time)>,
    pub refusals: u64,
    /// The most sessions that one provider served at once.
    pub served_max: usize,
    /// Sessions in which a client resumed by token and was already up to date.
    pub resumed_equal: usize,
    session_bytes: u64,
    /// Gossip bytes for watermarks and role announcements, including framing.
    overhead_bytes: u64,
    watermarks: u64,
    /// The hop count of each gossip delivery.
    hops: Vec<u32>,
}

#[derive(Debug)]
enum Event {
    Wake(NodeIndex),
    /// A connection attempt, with the time spent dialing so far.
    Dialed(NodeIndex, Epoch, Box<OpenSession>, Time),
    /// A message arrives at one end of a stream.
    Arrive(u64, usize, Box<Message>),
    Fin(u64, usize),
    /// The first node notices that its connection to the second is gone.
    Lost(NodeIndex, NodeIndex),
    Hop(Hop),
    Start(NodeIndex),
}

/// One end of a stream.
#[derive(Debug, Clone, Copy)]
struct Endpoint {
    node: NodeIndex,
    epoch: Epoch,
    key: Option<SessionKey>,
    /// Arrival time of the last message, to keep the stream in order.
    last: Time,
}

#[derive(Debug)]
struct Member {
    node: MemoryNode,
    up: bool,
    epoch: Epoch,
    timer: Timer,
    watch: EventCheck,
    synced: bool,
    /// Client sessions since the last start.
    begun: u64,
    connected: BTreeSet<NodeIndex>,
    streams: BTreeMap<SessionKey, (u64, usize)>,
}

#[derive(Debug)]
pub struct Crowd {
    spec: CrowdSpec,
    now: Time,
    last_check: Time,
    queue: Queue<Event>,
    next: u64,
    members: Vec<Member>,
    index: BTreeMap<NodeId, NodeIndex>,
    streams: BTreeMap<u64, [Endpoint; 2]>,
    swarm: Swarm,
    rng: Rng,
    ticket: Ticket,
    history: Vec<Verified<Entry>>,
    stats: Stats,
}

impl Crowd {
    /// Creates the nodes without starting them.
    pub fn new(spec: CrowdSpec) -> Self {
        assert!(spec.archives > 0, "somebody owns the topic");
        let secret = TopicSecret::from_bytes([4; 32]);
        let owner = testing::secret(1).node_id();
        let ticket = Ticket::new(owner, secret, "crowd").expect("a short name");
        let mut writer = testing::Chain::in_topic(1 << 40, ticket.topic());
        let history = (0..spec.entries).map(|_| writer.next(b"history")).collect();
        let mut crowd = Self {
            rng: Rng::new(spec.seed, RngStream::Network),
            now: 0,
            last_check: 0,
            queue: Queue::new(),
            next: 0,
            members: Vec::new(),
            index: BTreeMap::new(),
            streams: BTreeMap::new(),
            swarm: Swarm::default(),
            ticket,
            history,
            stats: Stats::default(),
            spec,
        };
        for _ in 0..crowd.spec.archives {
            crowd.add(Role::Archive, true);
        }
        for _ in 0..crowd.spec.clients {
            crowd.add(Role::Peer, crowd.spec.equal);
        }
        crowd
    }

    fn add(&mut self, role: Role, holds: bool) -> NodeIndex {
        let index = self.members.len();
        let secret = testing::secret(index as u64 + 1);
        let id = secret.node_id();
        let archives = (0..self.spec.archives).filter(|archive| *archive != index);
        let spec = MemoryNodeSpec {
            secret,
            ticket: self.ticket.clone(),
            role,
            rule: Rule::StorageFirst,
            trust: archives
                .map(|archive| {
                    let id = testing::secret(archive as u64 + 1).node_id();
                    (id, Some((Rank::DEFAULT, Role::Archive)))
                })
                .collect(),
        };
        let history = if holds { &self.history[..] } else { &[] };
        let number = index.to_le_bytes()[0];
        self.members.push(Member {
            node: MemoryNode::new(spec, MemorySource::with(number, history)),
            up: false,
            epoch: 0,
            timer: Timer::default(),
            watch: EventCheck::default(),
            synced: false,
            begun: 0,
            connected: BTreeSet::new(),
            streams: BTreeMap::new(),
        });
        self.index.insert(id, index);
        self.swarm.add();
        index
    }

    pub fn now(&self) -> Time {
        self.now
    }

    /// Returns the counters and resets them.
    pub fn take_stats(&mut self) -> Stats {
        std::mem::take(&mut self.stats)
    }

    /// The number of running nodes that are not synced.
    pub fn unsynced(&self) -> usize {
        let running = self.members.iter().filter(|member| member.up);
        running.filter(|member| !member.synced).count()
    }

    pub fn start_at(&mut self, node: NodeIndex, at: Time) {
        self.queue.push(at, Event::Start(node));
    }

    fn start(&mut self, node: NodeIndex) {
        let member = &mut self.members[node];
        assert!(!member.up, "a node runs once");
        member.up = true;
        member.epoch += 1;
        member.begun = 0;
        member.watch = EventCheck::opened(self.now, SLACK, Lsn::new(u64::MAX));
        member.node.start(self.rng.bytes(), self.now);
        self.poll_node(node);
    }

    /// Stops a node gracefully: its peers notice within a round trip.
    pub fn stop(&mut self, node: NodeIndex) {
        let member = &mut self.members[node];
        member.up = false;
        member.timer = Timer::default();
        member.synced = false;
        let streams = std::mem::take(&mut member.streams);
        let peers = std::mem::take(&mut member.connected);
        for (stream, end) in streams.into_values() {
            let at = self.now + self.delay();
            self.queue.push(at, Event::Fin(stream, 1 - end));
        }
        for peer in peers {
            let at = self.now + self.delay();
            self.queue.push(at, Event::Lost(peer, node));
        }
        for peer in self.swarm.leave(node) {
            self.notify_neighbor(peer, node, false);
        }
    }

    pub fn publish(&mut self, node: NodeIndex, bytes: usize) {
        let input = osier_sync::Input::Publish {
            key: None,
            command: osier_sync::CommandId(self.next),
            topic: self.ticket.topic(),
            kind: osier_core::Kind::APPLICATION,
            entries: vec![vec![vec![7; bytes].into()]],
        };
        self.next += 1;
        self.push_input(node, input);
    }

    /// Panics if a node misses an event deadline or a session does not end exactly once.
    pub fn run_until(&mut self, until: Time) {
        while let Some((at, event)) = self.queue.pop_due(until) {
            if at >= self.last_check + SEC {
                self.check_deadlines(at);
            }
            self.now = at;
            self.dispatch(event);
        }
        self.now = self.now.max(until);
        self.check_deadlines(until);
    }

    /// No application waits past its deadline (`POL-17`).
    fn check_deadlines(&mut self, at: Time) {
        self.last_check = at;
        for (node, member) in self.members.iter().enumerate() {
            let late = member.up && member.watch.due().is_some_and(|due| due < at);
            assert!(!late, "at {} ms: n{node} missed its deadline", at / MS);
        }
    }

    pub fn run_for(&mut self, span: Time) {
        self.run_until(self.now + span);
    }

    fn delay(&mut self) -> Time {
        DELAY + self.rng.below(DELAY)
    }
}
