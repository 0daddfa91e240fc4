//! Erases the text of removed events from the log (`MOD-203`).
//!
//! Unlike [`crate::erase::purge`], this is not optional, and does not wait for the topic to hold
//! the cause.

use std::collections::BTreeSet;

use osier_core::{DropReason, TopicId};
use osier_nostr::Effects;
use osier_store::ItemLocation;
use redb::{ReadableTable, ReadableTableMetadata};

use super::{Moderated, table::ERASE_QUEUE};
use crate::{
    erase::purge::held_event,
    error::{Cause, Context, EventDbError},
    index::EventIndex,
    layout::{key, meta},
    limit,
    query::view::EventView,
    schema::open_if_exists,
    write::apply::EventWriter,
};

const DOING: &str = "erase removed events from";

impl EventWriter<'_> {
    pub(crate) fn queue_erasure(&self, positions: &[ItemLocation]) -> Result<(), redb::Error> {
        let mut queue = self.txn.open_table(ERASE_QUEUE)?;
        for position in positions {
            queue.insert(&key::position(position), ())?;
        }
        self.db
            .moderation
            .stage(|staged| staged.has_removals = true);
        Ok(())
    }
}

impl EventIndex {
    /// Erases removed events in bounded transactions, and returns the number of copies.
    pub fn erase_removed(&self) -> Result<u64, EventDbError> {
        // The queue goes first, because finding the hidden copies can take a while.
        let queued = self.erase(&self.queued().context(DOING)?)?;
        Ok(queued + self.erase(&self.hidden_and_removed().context(DOING)?)?)
    }

    /// The topics from which these actions removed events.
    pub fn topics_of(&self, moderated: &Moderated) -> Result<Vec<TopicId>, EventDbError> {
        let txn = self.store.begin_read().context(DOING)?;
        let mut topics = self.topics(&txn).context(DOING)?;
        topics.retain(|(_, number)| moderated.topics.contains(number));
        Ok(topics.into_iter().map(|(id, _)| id).collect())
    }

    fn queued(&self) -> Result<Vec<ItemLocation>, Cause> {
        let mut positions = Vec::new();
        if let Some(queue) = open_if_exists(&self.store.begin_read()?, ERASE_QUEUE)? {
            for row in queue.iter()? {
                positions.push(key::decode_position(row?.0.value()));
            }
        }
        Ok(positions)
    }

    /// Copies that were hidden before they were removed, so that no index row leads to them.
    fn hidden_and_removed(&self) -> Result<Vec<ItemLocation>, Cause> {
        let view = EventView::open(&self.db, &self.store)?;
        let tables = &view.snapshot().tables;
        let items = &view.snapshot().items;
        let mut hidden = BTreeSet::new();
        let mut removed = Vec::new();
        if tables.history.is_empty()? {
            return Ok(removed);
        }
        for row in tables.retained.iter()? {
            hidden.insert(key::decode_retained(row?.0.value()));
        }
        for row in tables.drop_queue.iter()? {
            hidden.insert(key::decode_position(row?.0.value()));
        }
        for position in hidden {
            if let Some(event) = held_event(items, position)?
                && tables.removes(&event)?
            {
                removed.push(position);
            }
        }
        Ok(removed)
    }

    fn erase(&self, positions: &[ItemLocation]) -> Result<u64, EventDbError> {
        let step = |positions: &[ItemLocation]| {
            let entries = positions
                .iter()
                .map(|position| (position.topic, position.lsn));
            let store = self.store.with_entries(entries)?;
            store.drop_items(DOING, |txn, items| {
                let mut writer = EventWriter::new(&self.db, txn, items, None)?;
                let mut queue = txn.open_table(ERASE_QUEUE)?;
                for position in positions {
                    queue.remove(&key::position(position))?;
                    let Some(event) = held_event(items, *position)? else {
                        continue;
                    };
                    writer.forget_copy(&event, position, false)?;
                    if event.kind().is_removal() || event.address().is_some() {
                        // No rebuild could recompute its effects.
                        meta::set_pruned(&mut writer.tables.meta)?;
                    }
                }
                Ok(positions
                    .iter()
                    .map(|position| (*position, DropReason::Deleted))
                    .collect())
            })
        };
        let steps = positions.chunks(limit::DROP_STEP_ITEMS).map(step);
        steps.sum::<Result<u64, _>>().context(DOING)
    }
}
