//! Which indexed events a single topic holds. All other queries span the served topics.

use std::collections::BTreeSet;

use osier_core::TopicId;
use osier_nostr::EventId;
use osier_store::{Storage, TopicNo};

use crate::{
    error::{Context, EventDbError},
    index::EventIndex,
    query::{records::Records, view::EventView},
};

const DOING: &str = "look up a topic's events in";

/// A snapshot of one topic's events. Empty if the topic is not served.
#[derive(Debug)]
pub struct TopicView {
    view: EventView,
    topic: Option<TopicNo>,
}

impl EventIndex {
    pub fn topic_view(&self, topic: TopicId) -> Result<TopicView, EventDbError> {
        let view = self.view()?;
        let txn = &view.snapshot().txn;
        let topic = self.store.topic_number(txn, &topic).context(DOING)?;
        Ok(TopicView { view, topic })
    }
}

impl TopicView {
    pub fn contains(&self, id: &EventId) -> Result<bool, EventDbError> {
        let mut positions = self.view.snapshot().tables.positions(id).context(DOING)?;
        positions.extend(
            self.view
                .snapshot()
                .offloaded_positions(id)
                .context(DOING)?,
        );
        Ok(positions
            .iter()
            .any(|position| Some(position.topic) == self.topic))
    }

    /// The ids in `records` that the topic lacks. Costs one lookup per record.
    pub fn missing(&self, records: &Records) -> Result<BTreeSet<EventId>, EventDbError> {
        let mut ids = Vec::new();
        let all = 0..records.len().context(DOING)?;
        records
            .items(all, &mut |item| ids.push(EventId::from_bytes(item.id)))
            .context(DOING)?;
        let mut missing = BTreeSet::new();
        for id in ids {
            if !self.contains(&id)? {
                missing.insert(id);
            }
        }
        Ok(missing)
    }
}
