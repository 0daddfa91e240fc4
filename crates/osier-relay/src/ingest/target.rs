//! Routes events to topics (`NOS-214`).

use std::{collections::BTreeMap, sync::Arc};

use osier::{Kind, Topic, TopicId};
use osier_nostr::{Event, Filter, Routes, bodies};
use osier_nostr_db::{EventDbError, EventIndex, TopicView};

use crate::ingest::propagate;

/// The default has no topic and refuses all events. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Target {
    routes: Arc<Routes>,
    topics: Arc<BTreeMap<TopicId, Topic>>,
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
            routes: Arc::new(Routes::to(topic.id())),
            topics: Arc::new([(topic.id(), topic)].into()),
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
        Arc::make_mut(&mut self.routes).add(filter, topic.id());
        Arc::make_mut(&mut self.topics).insert(topic.id(), topic);
    }

    pub fn topics(&self) -> impl Iterator<Item = &Topic> {
        self.topics.values()
    }

    /// Replaces the routes, but keeps the old topics for events in flight.
    pub(crate) fn reroute(&mut self, new: Self) {
        self.routes = new.routes;
        Arc::make_mut(&mut self.topics).extend(Arc::unwrap_or_clone(new.topics));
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

    /// Durably stores verified events in a topic, and passes removals on to the other routes.
    pub(crate) async fn store(
        &self,
        index: &EventIndex,
        id: TopicId,
        events: &[&Event],
    ) -> osier::Result<()> {
        let topic = self.topic(id).ok_or(osier::Error::UnknownTopic(id))?;
        // The index would otherwise check each signature again when the entry is committed.
        for event in events {
            index.db().mark_verified(event);
        }
        let entries = bodies(events.iter().copied());
        topic.publish_entries(Kind::NOSTR, entries).await?;
        propagate::to_routes(index, self, events).await;
        Ok(())
    }
}
