//! Keeps each topic within a limit in bytes, so that one cannot fill the disk for all (`STO-230`).

use std::collections::BTreeMap;

use osier_core::TopicId;
use osier_store::{Store, StoreError, Urgency};
use osier_sync::{Commit, DiskError};
use osier_task::Instant;

/// A topic is measured again only after this many times as long as that last took. So a member who
/// keeps writing to a full topic costs the other topics little.
const REST_PER_MEASUREMENT: u32 = 20;

#[derive(Debug)]
pub(super) struct TopicSizes {
    bytes_max: u64,
    topics: BTreeMap<TopicId, Size>,
    /// The size at which each was found to be full. That can be far beyond the limit.
    full_at: BTreeMap<TopicId, u64>,
}

#[derive(Debug, Clone, Copy)]
struct Size {
    /// An upper bound, since it counts duplicates and no removals.
    bytes: u64,
    measure_after: Instant,
}

impl TopicSizes {
    pub(super) const fn new(bytes_max: u64) -> Self {
        Self {
            bytes_max,
            topics: BTreeMap::new(),
            full_at: BTreeMap::new(),
        }
    }

    /// Counts the commits' entries, or fails and counts none. Only a topic that is full already refuses
    /// them: nobody could retract a backlog that never fits, and it may bring its own retractions.
    pub(super) fn admit(
        &mut self,
        store: &Store,
        commits: &[Commit],
        urgency: Urgency,
    ) -> Result<(), DiskError> {
        let mut added = BTreeMap::<TopicId, u64>::new();
        for entry in commits.iter().flat_map(|commit| &commit.entries) {
            *added.entry(entry.header().topic()).or_default() += entry.to_wire().size() as u64;
        }
        for topic in added.keys() {
            let held = self.bytes(store, *topic, self.most(*topic, urgency));
            let held = held.map_err(|error| DiskError::Other(error.to_string()))?;
            if held > self.bytes_max {
                self.full_at.entry(*topic).or_insert(held);
            } else {
                self.full_at.remove(topic);
            }
            if held > self.most(*topic, urgency)
                && !(urgency == Urgency::Record && is_by_owner(store, *topic, commits))
            {
                return Err(DiskError::TopicFull(self.bytes_max));
            }
        }
        for (topic, bytes) in added {
            if let Some(size) = self.topics.get_mut(&topic) {
                size.bytes += bytes;
            }
        }
        Ok(())
    }

    /// As much again as the limit has room to remove every message, and still bounds a flood.
    fn most(&self, topic: TopicId, urgency: Urgency) -> u64 {
        let beyond = match urgency {
            Urgency::Message => 0,
            Urgency::Removal => self.full_at.get(&topic).copied().unwrap_or(self.bytes_max),
            Urgency::Record => self.bytes_max,
        };
        self.bytes_max.saturating_add(beyond)
    }

    /// Measures the topic if it is new, or seems to have more than `expected`.
    fn bytes(&mut self, store: &Store, topic: TopicId, expected: u64) -> Result<u64, StoreError> {
        let began = Instant::now();
        if let Some(size) = self.topics.get(&topic)
            && (size.bytes <= expected || began < size.measure_after)
        {
            return Ok(size.bytes);
        }
        let bytes = store.topic_bytes(topic)?;
        let measure_after = began + began.elapsed() * REST_PER_MEASUREMENT;
        self.topics.insert(
            topic,
            Size {
                bytes,
                measure_after,
            },
        );
        Ok(bytes)
    }
}

/// An owner can clean up even a topic that was far larger when the limit was set.
fn is_by_owner(store: &Store, topic: TopicId, commits: &[Commit]) -> bool {
    let Ok(owner) = store.owner(topic) else {
        return false;
    };
    let of_topic = commits.iter().filter(|commit| commit.topic == topic);
    of_topic
        .flat_map(|commit| &commit.entries)
        .all(|entry| entry.signer() == owner)
}
