//! Metrics of a running relay. Counters start with the relay.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use osier_nostr::{AnswerKind, Frame, Prefix};

use crate::{live::hub::Hub, relay::Relay};

/// A handle to the metrics. Reading a gauge briefly locks each hub shard.
#[derive(Debug, Clone)]
pub struct Metrics {
    hub: Arc<Hub>,
    counters: Arc<Counters>,
}

/// Non-zero refusal counts by reason prefix.
pub type Refusals = Vec<(&'static str, u64)>;

impl Metrics {
    pub(crate) fn of(relay: &Relay) -> Self {
        Self {
            hub: Arc::clone(&relay.hub),
            counters: Arc::clone(&relay.counters),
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
        self.counters.taken.load(Ordering::Relaxed)
    }

    /// Published events that were duplicates.
    pub fn events_known(&self) -> u64 {
        self.counters.known.load(Ordering::Relaxed)
    }

    /// Stored and live events queued for clients.
    pub fn events_sent(&self) -> u64 {
        self.counters.sent.load(Ordering::Relaxed)
    }

    pub fn events_refused(&self) -> Refusals {
        refusals(&self.counters.events)
    }

    /// `REQ`, `COUNT` and `NEG-OPEN` requests that the relay refused or closed.
    pub fn requests_refused(&self) -> Refusals {
        refusals(&self.counters.requests)
    }
}

fn refusals(counters: &[AtomicU64; Prefix::COUNT]) -> Refusals {
    let all = Prefix::ALL.iter().zip(counters);
    let read = all.map(|(prefix, counter)| (prefix.as_str(), counter.load(Ordering::Relaxed)));
    read.filter(|(_, count)| *count > 0).collect()
}

#[derive(Debug, Default)]
pub(crate) struct Counters {
    taken: AtomicU64,
    known: AtomicU64,
    sent: AtomicU64,
    /// Events refused, by prefix.
    events: [AtomicU64; Prefix::COUNT],
    /// Requests refused or ended, by prefix.
    requests: [AtomicU64; Prefix::COUNT],
}

impl Counters {
    pub(crate) fn record(&self, frame: &Frame) {
        let counter = match frame {
            Frame::Text(_) => return,
            Frame::Event { .. } => &self.sent,
            Frame::Answer { kind, .. } => match kind {
                AnswerKind::Taken => &self.taken,
                AnswerKind::Known => &self.known,
                AnswerKind::EventRefused(prefix) => &self.events[prefix.index()],
                AnswerKind::RequestRefused(prefix) => &self.requests[prefix.index()],
            },
        };
        counter.fetch_add(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answers_are_counted_by_reason() {
        let counters = Counters::default();
        let answer = |kind| Frame::Answer {
            text: String::new(),
            kind,
        };
        counters.record(&answer(AnswerKind::Taken));
        counters.record(&answer(AnswerKind::EventRefused(Prefix::Closed)));
        counters.record(&answer(AnswerKind::RequestRefused(Prefix::RateLimited)));
        counters.record(&Frame::Text("[\"EOSE\"]".into()));
        let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        assert_eq!((read(&counters.taken), read(&counters.sent)), (1, 0));
        assert_eq!(read(&counters.events[Prefix::Closed.index()]), 1);
        assert_eq!(read(&counters.requests[Prefix::RateLimited.index()]), 1);
        let requests = counters.requests.iter().map(read);
        assert_eq!(requests.sum::<u64>(), 1);
    }
}
