//! Does a closed space keep its promises (`specs/23-closed-spaces.md`)?
//!
//! Three servers and some people's devices run the real engine and store. The people invite, join, write, remove and
//! move the space, while nodes crash, are cut off, are restored and are evicted. Some devices are *stolen*: they
//! ignore the roster, and go on asking and writing.
//!
//! | module | what it does |
//! | --- | --- |
//! | this one | the event loop |
//! | `host` | what a node does around its engine: disk, topics and screens |
//! | `net` | streams and gossip |
//! | `people` | the calls and the mishaps |
//! | `ending` | repairs what needs a person, and checks what must hold at rest |
//! | `promises` | checks calls, their results and the bytes sent |

macro_rules! trace {
    ($club:ident, $node:expr, $($format:tt)*) => {
        $club.trace.note($club.now, $node, format_args!($($format)*))
    };
}

mod ending;
mod host;
mod net;
mod people;
mod promises;

use std::collections::VecDeque;

use bytes::Bytes;
use osier_core::{NodeId, Ticket, TopicId};
use osier_sync::{Input, Inspection, OpenSession, SessionKey};

pub use self::promises::Tally;
use self::{host::Host, net::Net, people::People, promises::Promises};
use crate::{
    clock::{MS, SEC, Time},
    event::{Epoch, NodeIndex, Queue},
    rng::{Rng, RngStream},
    trace::{Trace, TraceMode},
};

/// Events above which a run counts as a livelock.
const EVENTS_MAX: u64 = 600_000;

/// A way out of a node that ignores the roster, which the checks must notice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Leak {
    /// A request that the engine has refused is served.
    Admission,
    /// The node opens a session with a device that it knows is removed.
    Request,
    /// Running sessions are not cancelled.
    Expulsion,
    Gossip,
    /// A removed device is sent all records.
    Roster,
}

#[derive(Debug)]
pub struct Outcome {
    pub violation: Option<String>,
    pub tally: Tally,
}

#[derive(Debug)]
enum Event {
    /// Discarded if the node has restarted since.
    Node(NodeIndex, Epoch, NodeEvent),
    /// A frame, or the end of the stream, reaches one of its ends.
    Arrive {
        stream: u64,
        end: usize,
        frame: Option<Bytes>,
    },
    /// Two nodes notice that they have lost each other, if they have.
    Timeout(NodeIndex, NodeIndex),
    Start(NodeIndex),
    Reconnect(NodeIndex, NodeIndex),
}

#[derive(Debug)]
enum NodeEvent {
    Wake,
    SessionWake(SessionKey),
    Dial(Box<OpenSession>),
    DialFailed(SessionKey),
    Inspect(Inspection),
    DiskDone,
    Gossip {
        from: NodeIndex,
        topic: TopicId,
        bytes: Bytes,
    },
    Rejoin(TopicId),
}

#[derive(Debug)]
struct Club {
    now: Time,
    queue: Queue<Event>,
    /// Inputs that follow at once from the present event.
    inputs: VecDeque<(NodeIndex, Input)>,
    events: u64,
    rng: Rng,
    trace: Trace,
    leak: Option<Leak>,
    hosts: Vec<Host>,
    net: Net,
    /// Of the control topic.
    ticket: Ticket,
    people: People,
    promises: Promises,
}

/// Plays one seed. A panic counts as a violation.
pub fn run(seed: u64, leak: Option<Leak>, mode: TraceMode) -> Outcome {
    let play = || {
        let mut club = Club::found(Rng::new(seed, RngStream::Workload), leak, Trace::new(mode));
        club.live();
        club.end();
        club.promises.into_outcome()
    };
    std::panic::catch_unwind(play).unwrap_or_else(|panic| {
        let text = panic.downcast_ref::<String>().map(String::as_str);
        let text = text.or(panic.downcast_ref::<&str>().copied());
        Outcome {
            violation: Some(format!("panic: {}", text.unwrap_or_default())),
            tally: Tally::default(),
        }
    })
}

impl Club {
    fn run_for(&mut self, span: Time) {
        let until = self.now + span;
        self.settle();
        while !self.promises.is_broken() {
            let Some((at, event)) = self.queue.pop_due(until) else {
                break;
            };
            self.now = at;
            self.events += 1;
            if self.events > EVENTS_MAX {
                self.fail("livelock".to_owned());
            }
            self.dispatch(event);
            self.settle();
        }
        self.now = until;
    }

    /// Returns whether the condition came to hold in time.
    fn run_until(&mut self, span: Time, holds: impl Fn(&Self) -> bool) -> bool {
        let until = self.now + span;
        while !holds(self) && self.now < until && !self.promises.is_broken() {
            self.run_for(50 * MS);
        }
        holds(self)
    }

    fn settle(&mut self) {
        let mut steps = 0_u32;
        while let Some((node, input)) = self.inputs.pop_front() {
            steps += 1;
            assert!(steps < 100_000, "livelock within one event");
            self.feed(node, input);
        }
    }

    fn dispatch(&mut self, event: Event) {
        match event {
            Event::Node(node, epoch, _) if !self.is_current(node, epoch) => {}
            Event::Node(node, _, event) => match event {
                NodeEvent::Wake => self.wake(node),
                NodeEvent::SessionWake(key) => self.wake_session(node, key),
                NodeEvent::Dial(open) => self.dial(node, *open),
                NodeEvent::DialFailed(key) => self.fail_dial(node, key),
                NodeEvent::Inspect(inspection) => {
                    let found = inspection.run(&*self.hosts[node].storage.source());
                    self.inputs.push_back((node, found));
                }
                NodeEvent::DiskDone => self.finish_write(node),
                NodeEvent::Gossip { from, topic, bytes } => {
                    self.hear_gossip((from, node), topic, bytes);
                }
                NodeEvent::Rejoin(topic) => self.rejoin(node, topic),
            },
            Event::Arrive { stream, end, frame } => self.arrive(stream, end, frame.as_deref()),
            Event::Timeout(one, other) => self.time_out(one, other),
            Event::Start(node) => self.start(node),
            Event::Reconnect(one, other) => self.net.heal(one, other),
        }
    }

    fn schedule(&mut self, after: Time, node: NodeIndex, event: NodeEvent) {
        let epoch = self.hosts[node].epoch;
        self.queue
            .push(self.now + after, Event::Node(node, epoch, event));
    }

    fn is_current(&self, node: NodeIndex, epoch: Epoch) -> bool {
        self.hosts[node].up.is_some() && self.hosts[node].epoch == epoch
    }

    fn index_of(&self, id: NodeId) -> Option<NodeIndex> {
        self.hosts.iter().position(|host| host.id == id)
    }

    fn fail(&mut self, what: impl std::fmt::Display) {
        self.promises
            .fail(format!("at {} ms: {what}", self.now / MS));
    }

    fn draw(&mut self, low_ms: u64, high_ms: u64) -> Time {
        self.rng.range(low_ms, high_ms) * MS + self.rng.below(SEC / 4_000)
    }
}
