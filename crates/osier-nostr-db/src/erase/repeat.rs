//! Repeats what hides an event, when a node that lacks old records has taken that event again (`NOS-261`).
//!
//! Such a node refuses what is dated before its history. That does not stop an event which was dated
//! ahead of its deletion, or a gift wrap, whose date means nothing.

use std::collections::BTreeMap;

use osier_core::{Timestamp, TopicId};
use osier_nostr::{Event, EventId, EventKind, Seconds};
use osier_store::{ItemLocation, TopicNo};

use crate::{
    erase::{purge::held_event, request},
    error::{Cause, Context, EventDbError},
    index::EventIndex,
    limit,
    query::view::EventView,
    write::{
        apply::EventWriter,
        postdated::seconds_of,
        topic_effect::{Action, Slot},
    },
};

/// By topic and by the event that hides them, the latest hidden events that have arrived.
pub(crate) type Returns = BTreeMap<(TopicNo, EventId), Return>;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Return {
    /// What the hiding event does.
    action: Action,
    /// The time of the hidden event's entry.
    arrived: Timestamp,
    /// A node whose history begins in this second or later refuses the event.
    refused_from: Seconds,
}

impl Return {
    /// Whether a node can have the event, and lack a record that was last written at this time.
    fn outlasts(self, written: Timestamp) -> bool {
        written < self.arrived && seconds_of(written) < self.refused_from
    }
}

impl EventIndex {
    /// Takes the events that should be written to their topics again.
    pub fn take_repeats(&self) -> Result<Vec<(TopicId, Event)>, EventDbError> {
        self.read_repeats().context("find records to repeat in")
    }

    fn read_repeats(&self) -> Result<Vec<(TopicId, Event)>, Cause> {
        let returns = std::mem::take(&mut *self.db.returns.lock());
        if returns.is_empty() {
            return Ok(Vec::new());
        }
        // Another archive may have repeated some meanwhile.
        let positions = self
            .store
            .project("read the event index of", |txn, items| {
                let writer = EventWriter::new(&self.db, txn, items, None)?;
                let mut positions = Vec::new();
                for (&(topic, cause), &hidden) in &returns {
                    positions.extend(writer.outlasted_copy(topic, &cause, hidden)?);
                }
                Ok(positions)
            })?;
        let view = EventView::open(&self.db, &self.store)?;
        let snapshot = view.snapshot();
        let mut repeats = Vec::new();
        for (id, topic) in self.topics(&snapshot.txn)? {
            for position in positions.iter().filter(|position| position.topic == topic) {
                if let Some(event) = held_event(&snapshot.items, *position)? {
                    repeats.push((id, event));
                }
            }
        }
        Ok(repeats)
    }
}

impl EventWriter<'_> {
    /// Handles an event that is hidden on arrival.
    pub(crate) fn note_return(&self, event: &Event, at: ItemLocation) -> Result<(), redb::Error> {
        let Some(arrived) = self.items.time(at.topic, at.lsn)? else {
            return Ok(());
        };
        let refused_from = match event.kind() {
            EventKind::GIFT_WRAP => Seconds::MAX,
            _ => event.created_at(),
        };
        for slot in Slot::affecting(event) {
            let Some(cause) = slot.get(&self.tables, at.topic)? else {
                continue;
            };
            let hidden = Return {
                action: slot.0,
                arrived,
                refused_from,
            };
            let hides = cause.created_at >= event.created_at() && cause.id != event.id();
            if hides && self.outlasted_copy(at.topic, &cause.id, hidden)?.is_some() {
                let mut returns = self.db.returns.lock();
                if returns.len() < limit::REPEATS_MAX {
                    returns.insert((at.topic, cause.id), hidden);
                }
            }
        }
        Ok(())
    }

    /// A copy of `cause` in the topic, unless one of them reaches every node that has the hidden event.
    fn outlasted_copy(
        &self,
        topic: TopicNo,
        cause: &EventId,
        hidden: Return,
    ) -> Result<Option<ItemLocation>, redb::Error> {
        let mut copies = match hidden.action {
            Action::Replace => self.tables.positions(cause)?,
            _ => request::positions_in(&self.txn.open_table(request::REQUESTS)?, cause)?,
        };
        copies.retain(|copy| copy.topic == topic);
        for copy in &copies {
            let written = self.items.time(topic, copy.lsn)?;
            if written.is_some_and(|written| !hidden.outlasts(written)) {
                return Ok(None);
            }
        }
        Ok(copies.pop())
    }
}
