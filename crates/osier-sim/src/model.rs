//! A system small enough for model checking: one client, two providers and a faulty network.
//!
//! The client is a real engine. The providers are real session machines that may lie or crash.
//! Machines cannot be cloned, so the checker represents a state by its path and replays that on a
//! new [`System`].
//!
//! Paths merge when their [`System::key`] is equal. It covers each actor's timed input history,
//! the messages in flight and the remaining faults. Actors are deterministic, so equal keys have
//! equal futures; every replay verifies this by reaching the recorded key. Equivalent states may
//! have different keys, which only costs time.
//!
//! A [`Budget`] of faults bounds the exploration. There is no depth limit.

mod provider;
mod stream;
mod system;
mod trace;

use osier_core::{Entry, Ticket, TopicSecret, Verified, testing};
use osier_sync::Rule;

pub use self::{
    system::{Failure, Properties, System},
    trace::render_path,
};
use crate::liar::Lie;
pub use crate::memory_node::Canary;

/// Archive A, which owns the topic and ranks first, and archive B.
pub const PROVIDERS: usize = 2;

/// Initial entries: two by one author, one by another, one by the client.
pub const ENTRIES: usize = 4;

/// How often each fault may occur on one path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct Budget {
    pub losses: u8,
    pub duplicates: u8,
    pub reorders: u8,
    /// Provider crashes. The provider may restart.
    pub crashes: u8,
    pub disk_failures: u8,
    /// New entries at a provider.
    pub writes: u8,
    /// [`Step::Wait`]s while messages or writes are pending: a slow network or disk.
    pub waits: u8,
    /// [`Step::Wait`]s while nothing is pending.
    pub idle_waits: u8,
}

#[derive(Debug, Clone)]
pub struct Setup {
    pub rule: Rule,
    /// The initial entries of the client, archive A and archive B, as bit sets.
    pub holds: [u8; 1 + PROVIDERS],
    pub liar: Option<(usize, Lie)>,
    /// An archive that never finished a session, and knows it is incomplete.
    pub joined_empty: Option<usize>,
    pub budget: Budget,
    pub canary: Option<Canary>,
}

impl Setup {
    /// An empty client, two archives with the same three entries, and no faults.
    pub fn calm() -> Self {
        Self {
            rule: Rule::StorageFirst,
            holds: [0b0000, 0b0111, 0b0111],
            liar: None,
            joined_empty: None,
            budget: Budget::default(),
            canary: None,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Step {
    Deliver(Slot),
    Lose(Slot),
    Duplicate(Slot),
    /// The client's oldest pending write becomes durable.
    Store,
    FailStore,
    Crash(usize),
    Restart(usize),
    /// An archive gains an entry.
    Write(usize),
    /// Time advances without deliveries until a timer has an effect.
    Wait,
}

/// Identifies a message in flight.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Slot {
    /// The stream, in the order the client opened them.
    pub stream: usize,
    pub to: End,
    /// The number of messages ahead of it.
    pub at: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum End {
    Client,
    Provider,
}

/// The topic and entries of a model check, signed once and shared by all states.
#[derive(Debug)]
pub struct Fixture {
    ticket: Ticket,
    /// The initial [`ENTRIES`], then those for [`Step::Write`].
    entries: Vec<Verified<Entry>>,
}

impl Default for Fixture {
    fn default() -> Self {
        let owner = testing::secret(key_of(0)).node_id();
        let secret = TopicSecret::from_bytes([3; 32]);
        let ticket = Ticket::new(owner, secret, "model").expect("a short name");
        let chain = |author| testing::Chain::in_topic(author, ticket.topic());
        let mut one = chain(11);
        let mut other = chain(12);
        let mut own = chain(CLIENT_KEY);
        let mut entries = vec![one.next(b"1"), one.next(b"2"), other.next(b"3")];
        entries.push(own.next(b"own"));
        entries.extend([other.next(b"4"), one.next(b"5")]);
        Self { ticket, entries }
    }
}

impl Fixture {
    fn chosen(&self, bits: u8) -> impl Iterator<Item = &Verified<Entry>> {
        let all = self.entries[..ENTRIES].iter().enumerate();
        all.filter(move |(at, _)| bits & (1 << at) != 0)
            .map(|(_, entry)| entry)
    }
}

const CLIENT_KEY: u64 = 1;

const fn key_of(provider: usize) -> u64 {
    2 + provider as u64
}

const NAMES: [&str; PROVIDERS] = ["archive A", "archive B"];
