//! Best-effort delivery of ephemeral items to local listeners (`GOS-10`).
//!
//! The items arrive by gossip and are never stored. `osier-sync` sends them and limits their rate.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use bytes::Bytes;
use osier_core::{Kind, TopicId};
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::{limit::EPHEMERAL_WAITING_MAX, metric::SharedCounters};

/// Not a broadcast channel, which allocates its whole capacity: 64 KiB for every idle topic.
type Queue = Arc<Mutex<VecDeque<(Kind, Bytes)>>>;

#[derive(Debug)]
pub(crate) struct Listeners {
    topics: BTreeMap<TopicId, Vec<(Queue, watch::Sender<()>)>>,
    counters: SharedCounters,
}

/// Ephemeral items from a topic's other nodes. Ends when the topic is closed.
///
/// A slow listener skips the oldest items, which the `ephemeral_missed` metric counts.
#[derive(Debug)]
pub struct EphemeralStream {
    items: Queue,
    pushed: watch::Receiver<()>,
}

impl EphemeralStream {
    /// The next item's kind and unvalidated bytes, or `None` once the topic is closed or the node
    /// has stopped. Cancel-safe.
    pub async fn next(&mut self) -> Option<(Kind, Bytes)> {
        loop {
            if let Some(item) = self.items.lock().pop_front() {
                return Some(item);
            }
            self.pushed.changed().await.ok()?;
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
        let items = Queue::default();
        let (push, pushed) = watch::channel(());
        let listeners = self.topics.entry(topic).or_default();
        listeners.retain(|(_, push)| !push.is_closed());
        listeners.push((Arc::clone(&items), push));
        EphemeralStream { items, pushed }
    }

    pub(crate) fn deliver(&mut self, topic: TopicId, kind: Kind, item: &Bytes) {
        self.counters.ephemeral_heard.one();
        let Some(listeners) = self.topics.get_mut(&topic) else {
            return;
        };
        listeners.retain(|(items, push)| {
            let mut items = items.lock();
            if items.len() >= EPHEMERAL_WAITING_MAX {
                items.pop_front();
                self.counters.ephemeral_missed.one();
            }
            items.push_back((kind, item.clone()));
            push.send(()).is_ok()
        });
        if listeners.is_empty() {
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
        listeners.deliver(topic(), Kind::NOSTR, &item(0));
        let mut heard = listeners.add(topic());
        let over = EPHEMERAL_WAITING_MAX + 3;
        (0..over).for_each(|n| listeners.deliver(topic(), Kind::NOSTR, &item(n)));
        assert_eq!(heard.next().await, Some((Kind::NOSTR, item(3))));
        assert_eq!(counters.read().ephemeral_missed, 3);
        listeners.remove(topic());
        let mut left = 0;
        while heard.next().await.is_some() {
            left += 1;
        }
        assert_eq!(left, EPHEMERAL_WAITING_MAX - 1);
        drop(listeners.add(topic()));
        listeners.deliver(topic(), Kind::NOSTR, &item(1));
        assert!(listeners.topics.is_empty());
    }
}
