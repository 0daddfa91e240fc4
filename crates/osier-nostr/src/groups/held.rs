//! Holds back group events that have overtaken other entries (`GRP-8`).
//!
//! Gossip can deliver a message before the removal that preceded it. The message's entry then opens
//! a hole in its topic, and nobody reads the message until that is filled.

use std::collections::{BTreeMap, BTreeSet};

use osier_core::TopicId;

use super::{Groups, limit};
use crate::{event::Event, key::EventId};

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Held {
    /// Only topics that have holes.
    topics: BTreeMap<TopicId, Holes>,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Holes {
    count: u64,
    /// Those that a trusted provider lacks too. Waiting would not fill them.
    dangling: u64,
    events: BTreeSet<EventId>,
    /// Set when it is not known which events have overtaken others.
    holds_all: bool,
}

impl Groups {
    /// Notes the group events that a commit brings from other nodes, and the holes after it.
    pub fn observe_commit(&self, topic: TopicId, events: Vec<EventId>, count: u64) {
        let held = &mut self.write().held;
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
        let held = &mut self.write().held;
        held.topics.insert(topic, holes);
        held.release(topic);
    }

    /// Notes that a topic is synced, with this many dangling holes. All of them for one that is left.
    pub fn observe_dangling(&self, topic: TopicId, dangling: u64) {
        let held = &mut self.write().held;
        if let Some(holes) = held.topics.get_mut(&topic) {
            holes.dangling = dangling;
            held.release(topic);
        }
    }

    pub fn holds_back(&self, event: &Event) -> bool {
        super::is_group_event(event) && self.read().held.contains(event)
    }
}

impl Held {
    pub(super) fn contains(&self, event: &Event) -> bool {
        let mut topics = self.topics.values();
        topics.any(|holes| holes.holds_all || holes.events.contains(&event.id()))
    }

    pub(super) fn is_empty(&self) -> bool {
        let mut topics = self.topics.values();
        topics.all(|holes| !holes.holds_all && holes.events.is_empty())
    }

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
