//! The fault simulator: nodes, network, gossip, disks and clocks on one event queue.
//!
//! Each event and its immediate effects finish before the next, so the seed determines the run.
//!
//! | module | what it does |
//! | --- | --- |
//! | `dispatch`, `disk`, `bucket` | runs the engines, and executes their commits and reads |
//! | `link`, `session`, `send`, `receive`, `swarm` | connections, sessions, streams and gossip |
//! | `lifecycle`, `inject`, `mishap`, `operator` | what happens to nodes, and what people do to them |
//! | `space`, `task` | a closed space, and the calls that take several steps |
//! | `announce`, `claim`, `pending`, `relay`, `timeline`, `screen`, `offline`, `value`, `thread`, `unread`, `retraction` | feeds the checks |
//! | `probe`, `meter`, `usage` | shows scenarios and `reach` what has happened |
//! | `flaw` | deliberate bugs that the checks must find |

macro_rules! trace {
    ($world:ident, $node:expr, $($format:tt)*) => {
        $world.trace.note($world.now, $node, format_args!($($format)*))
    };
}

mod announce;
mod bucket;
mod claim;
mod disk;
mod dispatch;
mod flaw;
mod inject;
mod lifecycle;
mod link;
mod meter;
mod mishap;
mod offline;
mod operator;
mod pending;
mod probe;
mod receive;
mod relay;
mod retraction;
mod screen;
mod send;
mod session;
mod space;
mod swarm;
mod task;
mod thread;
mod timeline;
mod unread;
mod usage;
mod value;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use osier_core::{EntryHash, Instant, NodeId, Ticket, TopicId, TopicSecret, Writing};
use osier_session::ReadMark;
use osier_status::CommandError;
use osier_sync::{CommandId, Input, Inspection, OpenSession, Reply, SessionKey, TimelineId};

pub use self::{flaw::Flaw, space::Link};
pub(crate) use self::{space::request, task::Task};
use crate::{
    author::Author,
    bucket::{Bucket, Download},
    check::{Checks, Violation},
    clock::Time,
    disk::{DiskState, Outcomes},
    event::{Epoch, NodeIndex, Queue},
    gossip::{Overlay, Packet},
    knobs::Knobs,
    network::Network,
    node::{Node, NodeSpec},
    reach::Reach,
    relay::{Indexing, NostrWorkload},
    rng::{Rng, RngStream},
    trace::{Trace, TraceMode},
    workload::Action,
};

#[derive(Debug)]
enum Event {
    /// Discarded if the node has stopped or restarted since it was scheduled.
    Node(NodeIndex, Epoch, NodeEvent),
    /// Data is due at one end of a stream.
    Arrive {
        stream: u64,
        end: usize,
    },
    IdleTimeout {
        connection: u64,
    },
    NeighborTimeout(TopicId, NodeIndex, NodeIndex),
    /// A suspension may be over.
    Resume(NodeIndex),
    Action(Action),
}

#[derive(Debug)]
enum NodeEvent {
    Wake,
    SessionWake(SessionKey),
    Dial {
        open: Box<OpenSession>,
        tries: u32,
    },
    Manifest {
        key: SessionKey,
        writer: NodeIndex,
    },
    Part {
        key: SessionKey,
        rest: Download,
    },
    Inspect(Inspection),
    /// The command that restores a node from its bucket looks whether it is through.
    Restoring,
    DiskDone,
    Task {
        after: Option<CommandId>,
        task: Box<Task>,
    },
    DiskReport(Outcomes),
    Gossip {
        from: NodeIndex,
        packet: Packet,
    },
    AddNeighbor {
        topic: TopicId,
        with: NodeIndex,
    },
    Rejoin {
        topic: TopicId,
        wait: Time,
    },
}

/// An immediate effect, processed before the next event.
#[derive(Debug)]
pub(crate) enum Work {
    Input(NodeIndex, Box<Input>),
    /// A session may be able to make progress.
    Drive(NodeIndex, SessionKey),
}

/// Events per node above which a run counts as a livelock.
const EVENTS_MAX: u64 = 40_000;

/// Smaller worlds get the event budget of this many nodes.
const NODES_MIN: u64 = 5;

#[derive(Debug)]
pub(crate) struct Rngs {
    pub(crate) node: Rng,
    pub(crate) disk: Rng,
    pub(crate) liar: Rng,
    pub(crate) fault: Rng,
    pub(crate) people: Rng,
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
    pub(crate) space: Option<space::Space>,
    pub(crate) network: Network,
    pub(crate) overlay: Overlay,
    pub(crate) disks: Vec<DiskState>,
    buckets: BTreeMap<NodeIndex, Bucket>,
    stalled_downloads: Vec<(NodeIndex, Epoch, SessionKey)>,
    /// The events of suspended nodes. A suspension may end earlier than planned.
    parked: BTreeMap<NodeIndex, Vec<Event>>,
    pub(crate) rng: Rngs,
    pub(crate) trace: Trace,
    pub(crate) checks: Checks,
    pub(crate) drops_gossip: Vec<bool>,
    /// A node whose sessions stall where they would send entries.
    pub(crate) sends_no_entries: Option<NodeIndex>,
    /// Whether broadcasts are recorded for a replay attack.
    pub(crate) records_gossip: bool,
    pub(crate) recorded_gossip: Vec<Packet>,
    pub(crate) authors: Vec<Author>,
    pub(crate) meter: meter::Meter,
    /// Ephemeral items received, in order.
    pub(crate) ephemerals: Vec<(NodeIndex, Bytes)>,
    /// The nodes that erased the text of an entry for a reason of their own.
    dropped_text: BTreeSet<(NodeIndex, EntryHash)>,
    announcements: announce::Announcements,
    readers: BTreeMap<TimelineId, timeline::Reader>,
    next_timeline: u64,
    /// What applications have saved for each topic, and when.
    read_marks: BTreeMap<(NodeIndex, usize), (ReadMark, Time)>,
    pending_reports: pending::PendingReports,
    /// Present if the nodes are relays.
    pub(crate) nostr: Option<NostrWorkload>,
    pub(crate) indexing: Indexing,
    /// Whether the fault phase is over.
    pub(crate) calm: bool,
    pub(crate) next_command: u64,
    pub(crate) replies: BTreeMap<CommandId, Result<Reply, CommandError>>,
    /// How many replacements of a server have succeeded.
    replacements: u64,
    pub(crate) reach: Reach,
    pub(crate) event_count: u64,
}

impl World {
    pub fn new(seed: u64, knobs: Knobs, mode: TraceMode) -> Self {
        let rng = |stream| Rng::new(seed, stream);
        Self {
            network: Network::new(&knobs, rng(RngStream::Network)),
            checks: Checks::new(&knobs),
            nostr: (knobs.relays == 1).then(|| NostrWorkload::new(seed)),
            indexing: if knobs.relays == 1 {
                Indexing::Events
            } else {
                Indexing::Nothing
            },
            knobs,
            seed,
            now: 0,
            queue: Queue::new(),
            work: VecDeque::new(),
            nodes: Vec::new(),
            topics: Vec::new(),
            overlay: Overlay::default(),
            ephemerals: Vec::new(),
            dropped_text: BTreeSet::new(),
            announcements: announce::Announcements::default(),
            readers: BTreeMap::new(),
            pending_reports: pending::PendingReports::default(),
            disks: Vec::new(),
            parked: BTreeMap::new(),
            stalled_downloads: Vec::new(),
            buckets: BTreeMap::new(),
            rng: Rngs {
                node: rng(RngStream::Node),
                disk: rng(RngStream::Disk),
                liar: rng(RngStream::Liar),
                fault: rng(RngStream::Fault),
                people: rng(RngStream::People),
            },
            trace: Trace::new(mode),
            drops_gossip: Vec::new(),
            sends_no_entries: None,
            records_gossip: false,
            recorded_gossip: Vec::new(),
            authors: Vec::new(),
            meter: meter::Meter::default(),
            calm: false,
            next_command: 0,
            space: None,
            replies: BTreeMap::new(),
            replacements: 0,
            reach: Reach::default(),
            next_timeline: 0,
            read_marks: BTreeMap::new(),
            event_count: 0,
        }
    }

    /// Adds a node that is not running yet. Node 0 owns every topic.
    pub fn add_node(&mut self, spec: NodeSpec) -> NodeIndex {
        let index = self.nodes.len();
        let node = Node::new(index, spec, self.indexing, &mut self.rng.node);
        self.checks.add_node(&node.spec);
        self.nodes.push(node);
        self.disks.push(DiskState::default());
        self.drops_gossip.push(false);
        index
    }

    /// Adds a topic whose ticket lists the `bootstrap` nodes. With the knob `closed`, it founds a space with all
    /// topics instead, which takes some seconds.
    pub fn add_topic(&mut self, bootstrap: &[NodeIndex]) -> usize {
        let index = self.topics.len();
        if self.knobs.closed > 0 {
            assert_eq!(index, 0, "a world has one closed space");
            self.found_space(bootstrap);
            return index;
        }
        let secret = TopicSecret::from_bytes(self.rng.node.bytes());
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
        if index == 0 {
            for writer in &self.nodes[..self.knobs.bucket_writers()] {
                ticket = ticket
                    .with_bucket(writer.id, bucket::BUCKET_URL)
                    .expect("few buckets");
            }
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

    pub(crate) fn topic_number(&self, id: TopicId) -> Option<usize> {
        self.topics.iter().position(|ticket| ticket.topic() == id)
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
            let Some((at, event)) = self.queue.pop_due(until) else {
                break;
            };
            assert!(at >= self.now, "time does not go backwards");
            self.now = at;
            self.event_count += 1;
            let most = EVENTS_MAX * (self.nodes.len() as u64).max(NODES_MIN) * self.knobs.rounds;
            if self.event_count > most {
                self.fail(format!("livelock: more than {most} events"));
            }
            self.dispatch(event);
            self.settle();
            self.probe();
            if self.violation().is_some() {
                self.trace_states();
            }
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
    fn push_input(&mut self, node: NodeIndex, input: Input) {
        self.work.push_back(Work::Input(node, Box::new(input)));
    }

    fn schedule(&mut self, at: Time, node: NodeIndex, event: NodeEvent) {
        let epoch = self.nodes[node].epoch;
        self.queue.push(at, Event::Node(node, epoch, event));
    }

    /// Whether a node is running and has not restarted since `epoch`.
    fn is_current(&self, node: NodeIndex, epoch: Epoch) -> bool {
        self.is_up(node) && self.nodes[node].epoch == epoch
    }

    /// A node's monotonic clock.
    fn instant(&self, node: NodeIndex) -> Instant {
        self.nodes[node].clock.read(self.now).at
    }

    fn dispatch(&mut self, event: Event) {
        match event {
            Event::Node(node, epoch, _) if !self.is_current(node, epoch) => {}
            Event::Node(node, ..) if !self.is_awake(node) => {
                self.parked.entry(node).or_default().push(event);
            }
            Event::Node(node, _, event) => match event {
                NodeEvent::Wake => self.wake(node),
                NodeEvent::SessionWake(key) => self.session_wake(node, key),
                NodeEvent::Dial { open, tries } => self.dialed(node, open, tries),
                NodeEvent::Manifest { key, writer } => self.manifest_arrives(node, key, writer),
                NodeEvent::Part { key, rest } => self.part_arrives(node, key, rest),
                NodeEvent::Inspect(inspection) => self.inspect(node, inspection),
                NodeEvent::Restoring => self.finish_restoring(node),
                NodeEvent::Task { after, task } => self.run_task(node, after, *task),
                NodeEvent::DiskDone => self.disk_done(node),
                NodeEvent::DiskReport(results) => self.reported(node, results),
                NodeEvent::Gossip { from, packet } => self.hop(from, node, &packet),
                NodeEvent::AddNeighbor { topic, with } => self.add_neighbor(node, topic, with),
                NodeEvent::Rejoin { topic, wait } => self.rejoin(node, topic, wait),
            },
            Event::Arrive { stream, end } => self.arrive(stream, end),
            Event::IdleTimeout { connection } => self.idle_timeout(connection),
            Event::NeighborTimeout(topic, one, other) => self.neighbor_timeout(topic, one, other),
            Event::Resume(node) if self.asleep_until(node) == Some(self.now) => self.resume(node),
            Event::Resume(_) => {}
            Event::Action(action) => self.act(&action),
        }
    }

    /// Processes all immediate effects.
    pub(crate) fn settle(&mut self) {
        let mut steps = 0_u32;
        while let Some(work) = self.work.pop_front() {
            steps += 1;
            assert!(steps < 1_000_000, "livelock within one event");
            match work {
                Work::Input(node, input) => self.feed_engine(node, *input),
                Work::Drive(node, key) if self.is_awake(node) => self.drive(node, key),
                Work::Drive(..) => {}
            }
        }
    }
}
