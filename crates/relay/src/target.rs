//! Routes events to topics (`NOS-32`).

use std::collections::BTreeMap;

use osier::{Topic, TopicId};
use osier_eventdb::{EventDbError, EventIndex, TopicView};
use osier_nostr::{Event, Filter, Routes};

/// The default has no topic and refuses all events.
#[derive(Debug, Clone, Default)]
pub struct Target {
    routes: Routes,
    topics: BTreeMap<TopicId, Topic>,
    /// The topic given to [`Target::fill`].
    pub(crate) filled: Option<TopicId>,
}

impl From<Topic> for Target {
    fn from(topic: Topic) -> Self {
        Self::to(topic)
    }
}

impl Target {
    pub fn to(topic: Topic) -> Self {
        Self {
            routes: Routes::to(topic.id()),
            topics: [(topic.id(), topic)].into(),
            filled: None,
        }
    }

    /// For a topic that the user named. Unlike [`Target::to`], imports and pulls also write the
    /// events that another topic already holds.
    pub fn fill(topic: Topic) -> Self {
        Self {
            filled: Some(topic.id()),
            ..Self::to(topic)
        }
    }

    pub(crate) fn filled_view(
        &self,
        index: &EventIndex,
    ) -> Result<Option<TopicView>, EventDbError> {
        self.filled.map(|id| index.topic_view(id)).transpose()
    }

    /// Adds a route. The first match wins.
    pub fn route(&mut self, filter: Filter, topic: Topic) {
        self.routes.add(filter, topic.id());
        self.topics.insert(topic.id(), topic);
    }

    pub fn topics(&self) -> impl Iterator<Item = &Topic> {
        self.topics.values()
    }

    /// Replaces the routes, but keeps the old topics for events in flight.
    pub(crate) fn reroute(&mut self, new: Self) {
        self.routes = new.routes;
        self.topics.extend(new.topics);
    }

    pub(crate) fn of(&self, event: &Event) -> Option<TopicId> {
        self.routes.topic_of(event)
    }

    pub(crate) fn route_ids(&self) -> impl Iterator<Item = TopicId> + '_ {
        self.routes.topics()
    }

    /// Whether the topic is the default or that of a current route.
    pub(crate) fn routes_to(&self, id: TopicId) -> bool {
        self.routes.topics().any(|topic| topic == id)
    }

    pub(crate) fn topic(&self, id: TopicId) -> Option<&Topic> {
        self.topics.get(&id)
    }
}
