//! Best-effort delivery of ephemeral items to local listeners (`GOS-10`).

use std::collections::BTreeMap;

use bytes::Bytes;
use osier_core::{Kind, TopicId};
use tokio::sync::broadcast::{Receiver, Sender, channel, error::RecvError};

use crate::{limit::EPHEMERAL_WAITING_MAX, metric::SharedCounters};

#[derive(Debug)]
pub(crate) struct Listeners {
    topics: BTreeMap<TopicId, Sender<(Kind, Bytes)>>,
    counters: SharedCounters,
}

/// Ephemeral items from a topic's other nodes. Ends when the topic is closed.
///
/// A slow listener skips the oldest items, which the `ephemeral_missed` metric counts.
#[derive(Debug)]
pub struct EphemeralStream {
    items: Receiver<(Kind, Bytes)>,
    counters: SharedCounters,
}

impl EphemeralStream {
    /// The next item's kind and unvalidated bytes, or `None` once the topic is closed or the node
    /// has stopped. Cancel-safe.
    pub async fn next(&mut self) -> Option<(Kind, Bytes)> {
        loop {
            match self.items.recv().await {
                Ok(item) => return Some(item),
                Err(RecvError::Lagged(missed)) => self.counters.ephemeral_missed.add(missed),
                Err(RecvError::Closed) => return None,
            }
        }
    }
}

impl Listeners {
    pub(crate) fn new(counters: SharedCounters) -> Self {
        Self {
            topics: BTreeMap::new(),
            counters,
        }
    }

    pub(crate) fn add(&mut self, topic: TopicId) -> EphemeralStream {
        let sender = self
            .topics
            .entry(topic)
            .or_insert_with(|| channel(EPHEMERAL_WAITING_MAX).0);
        EphemeralStream {
            items: sender.subscribe(),
            counters: SharedCounters::clone(&self.counters),
        }
    }

    pub(crate) fn deliver(&mut self, topic: TopicId, kind: Kind, item: Bytes) {
        self.counters.ephemeral_heard.one();
        let Some(sender) = self.topics.get(&topic) else {
            return;
        };
        if sender.send((kind, item)).is_err() {
            self.topics.remove(&topic);
        }
    }

    /// Ends the topic's streams.
    pub(crate) fn remove(&mut self, topic: TopicId) {
        self.topics.remove(&topic);
    }
}

#[cfg(test)]
mod tests {
    use osier_core::testing::topic;

    use super::*;

    /// GOS-10.
    #[tokio::test]
    async fn a_slow_listener_skips_the_oldest_items() {
        let counters = SharedCounters::default();
        let mut listeners = Listeners::new(SharedCounters::clone(&counters));
        let item = |n: usize| Bytes::from(n.to_string());
        listeners.deliver(topic(), Kind::NOSTR, item(0));
        let mut heard = listeners.add(topic());
        let over = EPHEMERAL_WAITING_MAX + 3;
        (0..over).for_each(|n| listeners.deliver(topic(), Kind::NOSTR, item(n)));
        assert_eq!(heard.next().await, Some((Kind::NOSTR, item(3))));
        assert_eq!(counters.read().ephemeral_missed, 3);
        listeners.remove(topic());
        let mut left = 0;
        while heard.next().await.is_some() {
            left += 1;
        }
        assert_eq!(left, EPHEMERAL_WAITING_MAX - 1);
        drop(listeners.add(topic()));
        listeners.deliver(topic(), Kind::NOSTR, item(1));
        assert!(listeners.topics.is_empty());
    }
}
