//! Monotonic counters since the node started. Their doc comments are the metrics' help texts.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

#[derive(Debug, Default)]
pub(crate) struct Counter(AtomicU64);

impl Counter {
    pub(crate) fn add(&self, n: u64) {
        self.0.fetch_add(n, Ordering::Relaxed);
    }

    pub(crate) fn one(&self) {
        self.add(1);
    }

    fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

/// A counter's name, description and value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Figure {
    /// The name of its field in [`NodeMetrics`].
    pub name: &'static str,
    /// What is counted.
    pub help: &'static str,
    /// The count since the node started.
    pub value: u64,
}

macro_rules! metrics {
    ($($(#[doc = $help:literal])* $name:ident,)*) => {
        /// The counters, shared by all tasks of a node.
        #[derive(Debug, Default)]
        pub(crate) struct Counters {
            $($(#[doc = $help])* pub(crate) $name: Counter,)*
        }

        /// The counters at one moment.
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
        pub struct NodeMetrics {
            $($(#[doc = $help])* pub $name: u64,)*
        }

        impl Counters {
            pub(crate) fn read(&self) -> NodeMetrics {
                NodeMetrics { $($name: self.$name.get(),)* }
            }
        }

        impl NodeMetrics {
            /// Each counter.
            pub fn all(&self) -> Vec<Figure> {
                vec![$(Figure {
                    name: stringify!($name),
                    help: concat!($($help),*).trim(),
                    value: self.$name,
                },)*]
            }
        }
    };
}

metrics! {
    /// Sessions opened as client.
    sessions_opened,
    /// Sessions granted as provider.
    sessions_granted,
    /// Session requests refused by the engine.
    sessions_refused,
    /// Sessions whose task panicked.
    sessions_crashed,
    /// Bytes read from session streams.
    session_received_bytes,
    /// Bytes written to session streams.
    session_sent_bytes,
    /// Streams that ended, or were reset, before a hello.
    streams_without_hello,
    /// Session connections dialed.
    connections_dialed,
    /// Dials that failed.
    dials_failed,
    /// Connections accepted, gossip included.
    connections_accepted,
    /// Connections refused before the handshake because of a connection limit.
    connections_refused,
    /// Inbound sync connections closed because the peer did not prove a shared topic in time.
    connections_unproven,
    /// Dead connections replaced by a newer one from the same peer.
    connections_replaced,
    /// Store transactions.
    disk_transactions,
    /// Commits merged into store transactions.
    disk_commits,
    /// Entries handed to the store, new or not.
    disk_entries,
    /// Commits that failed.
    disk_failures,
    /// Gossip messages received.
    gossip_received,
    /// Gossip messages sent.
    gossip_sent,
    /// Gossip messages dropped because a neighbour's queue was full.
    gossip_dropped,
    /// Gossip messages dropped as too large, which indicates a bug.
    gossip_oversize,
    /// Times that gossip messages were lost on their way to the engine.
    gossip_lagged,
    /// Restarts of the gossip protocol after a panic.
    gossip_restarts,
    /// Events that watchers were too slow for.
    watcher_events_missed,
    /// Ephemeral items handed to the swarms.
    ephemeral_sent,
    /// Ephemeral items received from other nodes.
    ephemeral_heard,
    /// Ephemeral items that listeners were too slow for.
    ephemeral_missed,
}

pub(crate) type SharedCounters = Arc<Counters>;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_counter_has_a_name_and_its_value() {
        let counters = Counters::default();
        counters.disk_entries.add(3);
        let entries = Figure {
            name: "disk_entries",
            help: "Entries handed to the store, new or not.",
            value: 3,
        };
        assert!(counters.read().all().contains(&entries));
    }
}
