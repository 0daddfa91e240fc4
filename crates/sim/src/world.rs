//! The fault simulator: nodes, network, gossip, disks and clocks on one event queue.
//!
//! Each event and its immediate effects finish before the next, so the seed determines the run.

macro_rules! trace {
    ($world:ident, $node:expr, $($format:tt)*) => {
        $world.trace.note($world.now, $node, format_args!($($format)*))
    };
}

mod carry;
mod disk;
mod fault;
mod life;
mod link;
mod meter;
mod probe;
mod receive;
mod relay;
mod session;
mod swarm;
mod wire;

use std::collections::VecDeque;

use bytes::Bytes;
use osier_core::{Instant, NodeId, Ticket, TopicId, TopicSecret, Writing};
use osier_engine::{Input, OpenSession, SessionKey};

use crate::{
    author::Author,
    check::{Checks, Violation},
    clock::Time,
    dice::{Dice, Purpose},
    disk::{Outcomes, Temper},
    event::{Life, NodeIndex, Queue},
    gossip::{Overlay, Rumour},
    network::Network,
    node::{Node, NodeSpec},
    relay::Events,
    swarm::Knobs,
    trace::{Trace, TraceMode},
    workload::Action,
};

#[derive(Debug)]
enum Event {
    /// Discarded if the node has stopped or restarted since it was scheduled.
    Node(NodeIndex, Life, NodeEvent),
    /// Data is due at one end of a stream.
    Arrive {
        stream: u64,
        end: usize,
    },
    IdleOut {
        connection: u64,
    },
    PartWays(TopicId, NodeIndex, NodeIndex),
    Act(Action),
}

#[derive(Debug)]
enum NodeEvent {
    Wake,
    SessionWake(SessionKey),
    Dial { open: Box<OpenSession>, tries: u32 },
    DiskDone,
    DiskReport(Outcomes),
    Gossip { from: NodeIndex, rumour: Rumour },
    Meet { topic: TopicId, with: NodeIndex },
    Lonely { topic: TopicId, wait: Time },
}

/// An immediate effect, processed before the next event.
#[derive(Debug)]
pub(crate) enum Work {
    Tell(NodeIndex, Box<Input>),
    /// A session may be able to make progress.
    Drive(NodeIndex, SessionKey),
}

/// Events per node above which a run counts as a livelock.
const EVENTS_MAX: u64 = 40_000;

/// Smaller worlds get the event budget of this many nodes.
const NODES_MIN: u64 = 5;

#[derive(Debug)]
pub(crate) struct AllDice {
    pub(crate) node: Dice,
    pub(crate) disk: Dice,
    pub(crate) liar: Dice,
    pub(crate) fault: Dice,
}

#[derive(Debug)]
pub struct World {
    pub(crate) knobs: Knobs,
    pub(crate) seed: u64,
    pub(crate) now: Time,
    queue: Queue<Event>,
    pub(crate) work: VecDeque<Work>,
    pub(crate) nodes: Vec<Node>,
    pub(crate) topics: Vec<Ticket>,
    pub(crate) network: Network,
    pub(crate) overlay: Overlay,
    pub(crate) tempers: Vec<Temper>,
    pub(crate) dice: AllDice,
    pub(crate) trace: Trace,
    pub(crate) checks: Checks,
    pub(crate) gossip_deaf: Vec<bool>,
    /// Whether broadcasts are recorded for a replay attack.
    pub(crate) overhears: bool,
    pub(crate) overheard: Vec<Rumour>,
    pub(crate) authors: Vec<Author>,
    pub(crate) meter: meter::Meter,
    /// Ephemeral items received, in order.
    pub(crate) passed: Vec<(NodeIndex, Bytes)>,
    /// Present if the nodes are relays.
    pub(crate) events_published: Option<Events>,
    /// Whether the fault phase is over.
    pub(crate) calm: bool,
    pub(crate) next_command: u64,
    pub(crate) events: u64,
}

impl World {
    pub fn new(seed: u64, knobs: Knobs, mode: TraceMode) -> Self {
        let dice = |purpose| Dice::new(seed, purpose);
        Self {
            network: Network::new(&knobs, dice(Purpose::Network)),
            checks: Checks::new(&knobs),
            events_published: (knobs.relays == 1).then(|| Events::new(seed)),
            knobs,
            seed,
            now: 0,
            queue: Queue::new(),
            work: VecDeque::new(),
            nodes: Vec::new(),
            topics: Vec::new(),
            overlay: Overlay::default(),
            passed: Vec::new(),
            tempers: Vec::new(),
            dice: AllDice {
                node: dice(Purpose::Node),
                disk: dice(Purpose::Disk),
                liar: dice(Purpose::Liar),
                fault: dice(Purpose::Fault),
            },
            trace: Trace::new(mode),
            gossip_deaf: Vec::new(),
            overhears: false,
            overheard: Vec::new(),
            authors: Vec::new(),
            meter: meter::Meter::default(),
            calm: false,
            next_command: 0,
            events: 0,
        }
    }

    /// Adds a node that is not running yet. Node 0 owns every topic.
    pub fn add_node(&mut self, spec: NodeSpec) -> NodeIndex {
        let index = self.nodes.len();
        let is_relay = self.events_published.is_some();
        let node = Node::new(index, spec, is_relay, &mut self.dice.node);
        self.checks.add_node(&node.spec);
        self.nodes.push(node);
        self.tempers.push(Temper::default());
        self.gossip_deaf.push(false);
        index
    }

    /// Adds a topic whose ticket lists the `bootstrap` nodes.
    pub fn add_topic(&mut self, bootstrap: &[NodeIndex]) -> usize {
        let index = self.topics.len();
        let secret = TopicSecret::from_bytes(self.dice.node.bytes());
        let name = format!("topic {index}");
        let owner = self.node_id(0);
        let writing = match self.knobs.granted {
            0 => Writing::Open,
            _ => Writing::Granted,
        };
        let mut ticket = Ticket::of(writing, owner, secret, &name).expect("a short name");
        for node in bootstrap {
            let address = format!("sim:{node}");
            ticket = ticket.with_address(self.nodes[*node].id, &address);
        }
        if writing == Writing::Granted {
            self.checks.grants_in(ticket.topic(), owner);
        }
        self.topics.push(ticket);
        index
    }

    pub fn topic(&self, index: usize) -> TopicId {
        self.topics[index].topic()
    }

    pub fn node_id(&self, index: NodeIndex) -> NodeId {
        self.nodes[index].id
    }

    pub(crate) fn index_of(&self, id: NodeId) -> Option<NodeIndex> {
        self.nodes.iter().position(|node| node.id == id)
    }

    pub fn now(&self) -> Time {
        self.now
    }

    pub fn violation(&self) -> Option<&Violation> {
        self.checks.violation()
    }

    /// Runs until the given time or the first violation.
    pub fn run_until(&mut self, until: Time) {
        self.settle();
        while self.checks.violation().is_none() {
            let Some((at, event)) = self.queue.take(until) else {
                break;
            };
            assert!(at >= self.now, "time does not go backwards");
            self.now = at;
            self.events += 1;
            let most = EVENTS_MAX * (self.nodes.len() as u64).max(NODES_MIN);
            if self.events > most {
                self.fail(format!("livelock: more than {most} events"));
            }
            self.happen(event);
            self.settle();
            self.probe();
        }
        self.now = self.now.max(until);
        self.probe();
    }

    pub fn run_for(&mut self, span: Time) {
        self.run_until(self.now + span);
    }

    /// Runs while the condition holds. Returns false if it still holds after `span`.
    pub fn run_while(&mut self, span: Time, mut goes_on: impl FnMut(&mut Self) -> bool) -> bool {
        let until = self.now + span;
        while self.now < until && self.checks.violation().is_none() {
            if !goes_on(self) {
                return true;
            }
            let step = (self.now + 20 * crate::clock::MS).min(until);
            self.run_until(step);
        }
        !goes_on(self)
    }

    pub(crate) fn fail(&mut self, what: String) {
        self.checks.fail(self.now, what);
    }

    /// Queues an input for a node's engine.
    fn tell(&mut self, node: NodeIndex, input: Input) {
        self.work.push_back(Work::Tell(node, Box::new(input)));
    }

    fn schedule(&mut self, at: Time, node: NodeIndex, event: NodeEvent) {
        let life = self.nodes[node].life;
        self.queue.put(at, Event::Node(node, life, event));
    }

    /// Whether a node is running and has not restarted since `life`.
    fn lives(&self, node: NodeIndex, life: Life) -> bool {
        self.is_up(node) && self.nodes[node].life == life
    }

    /// A node's monotonic clock.
    fn instant(&self, node: NodeIndex) -> Instant {
        self.nodes[node].clock.read(self.now).at
    }

    fn happen(&mut self, event: Event) {
        match event {
            Event::Node(node, life, _) if !self.lives(node, life) => {}
            Event::Node(node, _, event) => match event {
                NodeEvent::Wake => self.wake(node),
                NodeEvent::SessionWake(key) => self.session_wake(node, key),
                NodeEvent::Dial { open, tries } => self.dialed(node, open, tries),
                NodeEvent::DiskDone => self.disk_done(node),
                NodeEvent::DiskReport(results) => self.reported(node, results),
                NodeEvent::Gossip { from, rumour } => self.hop(from, node, &rumour),
                NodeEvent::Meet { topic, with } => self.meet(node, topic, with),
                NodeEvent::Lonely { topic, wait } => self.lonely(node, topic, wait),
            },
            Event::Arrive { stream, end } => self.arrive(stream, end),
            Event::IdleOut { connection } => self.idle_out(connection),
            Event::PartWays(topic, one, other) => self.part_ways(topic, one, other),
            Event::Act(action) => self.act(&action),
        }
    }

    /// Processes all immediate effects.
    pub(crate) fn settle(&mut self) {
        let mut steps = 0_u32;
        while let Some(work) = self.work.pop_front() {
            steps += 1;
            assert!(steps < 1_000_000, "livelock within one event");
            match work {
                Work::Tell(node, input) => self.feed_engine(node, *input),
                Work::Drive(node, key) => self.drive(node, key),
            }
        }
    }
}
