//! Where published events go (`NOS-32`).

use std::collections::BTreeMap;

use osier::{Topic, TopicId};
use osier_nostr::{Event, Filter, Routes};

/// Which events go to which topic of the node. By default no topic takes any: a relay serves what
/// there is, and refuses what is to be stored.
#[derive(Debug, Clone, Default)]
pub struct Target {
    routes: Routes,
    topics: BTreeMap<TopicId, Topic>,
}

impl From<Topic> for Target {
    fn from(topic: Topic) -> Self {
        Self::to(topic)
    }
}

impl Target {
    /// Everything goes to one topic.
    pub fn to(topic: Topic) -> Self {
        Self {
            routes: Routes::to(topic.id()),
            topics: [(topic.id(), topic)].into(),
        }
    }

    /// Events that match go to this topic, unless an earlier route takes them.
    pub fn route(&mut self, filter: Filter, topic: Topic) {
        self.routes.add(filter, topic.id());
        self.topics.insert(topic.id(), topic);
    }

    /// All topics that events go to.
    pub fn topics(&self) -> impl Iterator<Item = &Topic> {
        self.topics.values()
    }

    /// Takes over the routes of another. Its own topics stay known, for events on their way to them.
    pub(crate) fn reroute(&mut self, new: Self) {
        self.routes = new.routes;
        self.topics.extend(new.topics);
    }

    /// Where an event goes; none if no topic takes it.
    pub(crate) fn of(&self, event: &Event) -> Option<TopicId> {
        self.routes.topic_of(event)
    }

    pub(crate) fn topic(&self, id: TopicId) -> Option<&Topic> {
        self.topics.get(&id)
    }
}
