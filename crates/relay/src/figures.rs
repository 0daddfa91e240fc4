//! Metrics of a running relay. Counters start with the relay.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use osier_nostr::Prefix;

use crate::{hub::Hub, relay::Relay, tally::Counters};

/// A handle to the metrics. Reading a gauge briefly locks each hub shard.
#[derive(Debug, Clone)]
pub struct Figures {
    hub: Arc<Hub>,
    tally: Arc<Counters>,
}

/// Non-zero refusal counts by reason prefix.
pub type Refusals = Vec<(&'static str, u64)>;

impl Figures {
    pub(crate) fn of(relay: &Relay) -> Self {
        Self {
            hub: Arc::clone(&relay.hub),
            tally: Arc::clone(&relay.tally),
        }
    }

    pub fn connections(&self) -> usize {
        self.hub.connections()
    }

    pub fn subscriptions(&self) -> usize {
        self.hub.subscriptions()
    }

    /// Published events that were stored or broadcast.
    pub fn events_taken(&self) -> u64 {
        self.tally.taken.load(Ordering::Relaxed)
    }

    /// Published events that were duplicates.
    pub fn events_known(&self) -> u64 {
        self.tally.known.load(Ordering::Relaxed)
    }

    /// Stored and live events queued for clients.
    pub fn events_sent(&self) -> u64 {
        self.tally.sent.load(Ordering::Relaxed)
    }

    pub fn events_refused(&self) -> Refusals {
        refusals(&self.tally.events)
    }

    /// `REQ`, `COUNT` and `NEG-OPEN` requests that the relay refused or closed.
    pub fn requests_refused(&self) -> Refusals {
        refusals(&self.tally.requests)
    }
}

fn refusals(counters: &[AtomicU64; Prefix::COUNT]) -> Refusals {
    let all = Prefix::ALL.iter().zip(counters);
    let read = all.map(|(prefix, counter)| (prefix.as_str(), counter.load(Ordering::Relaxed)));
    read.filter(|(_, count)| *count > 0).collect()
}
