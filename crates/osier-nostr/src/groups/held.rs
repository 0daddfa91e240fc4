//! Holds back group events that have overtaken other entries (`GRP-8`).
//!
//! Gossip can deliver a message before the removal that preceded it. The message's entry then opens
//! a hole in its topic, and nobody reads the message until that is filled. On a node with groups off, the
//! missing entry may be the first record (`GRP-213`).

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard},
};

use osier_core::TopicId;

use super::limit;
use crate::{event::Event, key::EventId};

/// Clones share the state.
#[derive(Debug, Clone, Default)]
pub struct HeldBack(Arc<RwLock<Held>>);

#[derive(Debug, Default)]
struct Held {
    /// Only topics that have holes.
    topics: BTreeMap<TopicId, Holes>,
}

#[derive(Debug, Default)]
struct Holes {
    count: u64,
    /// Those that a trusted provider lacks too. Waiting would not fill them.
    dangling: u64,
    events: BTreeSet<EventId>,
    /// Set when it is not known which events have overtaken others.
    holds_all: bool,
}

impl HeldBack {
    /// Notes the group events that a commit brings from other nodes, and the holes after it.
    pub fn observe_commit(&self, topic: TopicId, events: Vec<EventId>, count: u64) {
        let mut held = self.write();
        let holes = held.topics.entry(topic).or_default();
        holes.count = count;
        holes.events.extend(events);
        if holes.events.len() > limit::HELD_EVENTS_MAX {
            holes.holds_all = true;
            holes.events.clear();
        }
        held.release(topic);
    }

    /// Notes the holes that a topic had when the node stopped.
    pub fn observe_old_holes(&self, topic: TopicId, count: u64) {
        let holes = Holes {
            count,
            holds_all: true,
            ..Holes::default()
        };
        let mut held = self.write();
        held.topics.insert(topic, holes);
        held.release(topic);
    }

    /// Notes that a topic is synced, with this many dangling holes. All of them for one that is left.
    pub fn observe_dangling(&self, topic: TopicId, dangling: u64) {
        let mut held = self.write();
        if let Some(holes) = held.topics.get_mut(&topic) {
            holes.dangling = dangling;
            held.release(topic);
        }
    }

    pub fn contains(&self, event: &Event) -> bool {
        let holds = |holes: &Holes| holes.holds_all || holes.events.contains(&event.id());
        super::is_group_event(event) && self.read().topics.values().any(holds)
    }

    pub(crate) fn is_empty(&self) -> bool {
        let holds_none = |holes: &Holes| !holes.holds_all && holes.events.is_empty();
        self.read().topics.values().all(holds_none)
    }

    fn read(&self) -> RwLockReadGuard<'_, Held> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, Held> {
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Held {
    fn release(&mut self, topic: TopicId) {
        let Some(holes) = self.topics.get_mut(&topic) else {
            return;
        };
        if holes.count == 0 {
            self.topics.remove(&topic);
        } else if holes.count <= holes.dangling {
            holes.dangling = holes.count;
            holes.events.clear();
            holes.holds_all = false;
        }
    }
}
