//! Divides a light node's bytes among its caches (`LGT-3`).

use std::collections::BTreeSet;

use osier_core::TopicId;
use osier_session::{Demand, OwnBudget};

use crate::limit::{CACHE_GROWTH_SHARE, CACHES_MAX, UNREAD_CACHE_BYTES_MAX, UNREAD_CACHES_SHARE};

#[derive(Debug)]
pub(crate) struct CacheBudget {
    bytes: u64,
    /// For the own entries that have left the caches.
    own_bytes: u64,
    topics: BTreeSet<TopicId>,
    /// Those whose entries the application reads.
    read: BTreeSet<TopicId>,
}

impl CacheBudget {
    pub(crate) const fn new(bytes: u64) -> Self {
        Self {
            bytes,
            own_bytes: OwnBudget::BYTES_MAX,
            topics: BTreeSet::new(),
            read: BTreeSet::new(),
        }
    }

    pub(crate) fn lower_to(&mut self, bytes: u64) {
        self.bytes = self.bytes.min(bytes);
        self.own_bytes = self.own_bytes.min(bytes);
    }

    pub(crate) const fn own_bytes(&self) -> u64 {
        self.own_bytes
    }

    /// Gives a topic its share, unless there are too many.
    pub(crate) fn add(&mut self, topic: TopicId, demand: Demand) {
        if self.topics.len() < CACHES_MAX {
            self.topics.insert(topic);
        }
        if demand > Demand::Screens && self.has(topic) {
            self.read.insert(topic);
        }
    }

    pub(crate) fn remove(&mut self, topic: TopicId) {
        self.topics.remove(&topic);
        self.read.remove(&topic);
    }

    pub(crate) fn has(&self, topic: TopicId) -> bool {
        self.topics.contains(&topic)
    }

    /// The bytes that a refresh may fill. The rest of the share is for what arrives until the next.
    pub(crate) fn share(&self, demand: Demand) -> u64 {
        let for_unread = self.bytes / UNREAD_CACHES_SHARE;
        let topics = self.topics.len().max(1) as u64;
        let screen = UNREAD_CACHE_BYTES_MAX.min(for_unread / topics);
        let share = match demand {
            Demand::Screens => screen,
            // Each topic's saved screen may take as much again (`LGT-19`).
            Demand::New | Demand::Recent => {
                (self.bytes - for_unread - topics * screen) / self.read.len().max(1) as u64
            }
        };
        share / (CACHE_GROWTH_SHARE + 1) * CACHE_GROWTH_SHARE
    }
}
