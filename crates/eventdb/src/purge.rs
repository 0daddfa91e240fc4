//! Drops the bodies of permanently hidden events from the log (`NOS-27`).

use osier_core::DropReason;
use osier_nostr::{
    Effects, Event, EventId, EventKind, Hidden, Letter, hidden_from_all, nip::nip01::Version,
};
use osier_store::ItemPlace;
use redb::{ReadableTable, ReadableTableMetadata};

use crate::{
    apply::Writer,
    cursor::Window,
    error::{Context, EventDbError},
    index::EventIndex,
    key::{self, Facet},
    limit, meta,
    row::damaged,
    schema,
};

/// Whether a peer that never sees this event still reaches the same state, because a newer version,
/// an address deletion or a vanish request implies its effects.
fn effects_are_implied<F: Effects>(event: &Event, effects: &F) -> Result<bool, F::Error> {
    if matches!(event.kind(), EventKind::DELETION | EventKind::VANISH) {
        return Ok(false);
    }
    let Some(address) = event.address() else {
        return Ok(true);
    };
    let at = Some(event.created_at());
    let newest = effects.newest(&address)?;
    Ok(newest.is_some_and(|newest| newest != Version::of(event))
        || effects.address_deleted_until(&address)? >= at
        || effects.vanished_until(&event.pubkey())? >= at)
}

impl Writer<'_> {
    /// Queues the body of a newly hidden event for dropping, in the topic that hides it.
    pub(crate) fn purge_hidden(
        &mut self,
        event: &Event,
        hidden: Hidden,
    ) -> Result<(), redb::Error> {
        let mut positions = self.tables.positions(&event.id())?;
        positions.retain(|position| self.topic.is_none_or(|topic| position.topic == topic));
        self.queue_drop(event, hidden, &positions)
    }

    /// Queues these copies for [`EventIndex::drop_hidden`], unless peers still need the event.
    pub(crate) fn queue_drop(
        &mut self,
        event: &Event,
        hidden: Hidden,
        positions: &[ItemPlace],
    ) -> Result<(), redb::Error> {
        let implied = effects_are_implied(event, &self.tables)?;
        let Some(reason) = hidden.drop_reason().filter(|_| implied) else {
            return Ok(());
        };
        for position in positions {
            let why = [reason.to_byte()];
            self.tables
                .drop_queue
                .insert(&key::position(position), &why)?;
        }
        Ok(())
    }

    /// Whether a bounded search finds the cause of hiding in the batch's topic. Only then do that
    /// topic's peers learn why the body is missing.
    pub(crate) fn is_hidden_in_topic(
        &self,
        event: &Event,
        hidden: Hidden,
    ) -> Result<bool, redb::Error> {
        let Ok(by_batch) = hidden_from_all(event, &self.batch_effects, self.purged);
        if by_batch.is_some() {
            return Ok(true);
        }
        let author = key::author(&event.pubkey());
        let address = event.address();
        match hidden {
            Hidden::Expired => Ok(true),
            Hidden::Gated => Ok(false),
            Hidden::Vanished => self.topic_has_request(&author, EventKind::VANISH, event),
            Hidden::Replaced => {
                let newest = address.map(|address| self.tables.newest(&address));
                match newest.transpose()?.flatten() {
                    Some(newest) => self.topic_has_event(&newest.id),
                    None => Ok(false),
                }
            }
            Hidden::Deleted => {
                let by_id = key::tag(Letter::E, &event.id().to_string());
                if self.topic_has_request(&by_id, EventKind::DELETION, event)? {
                    return Ok(true);
                }
                let Some(address) = address else {
                    return Ok(false);
                };
                let by_address = key::tag(Letter::A, &address.to_string());
                self.topic_has_request(&by_address, EventKind::DELETION, event)
            }
        }
    }

    /// Whether the facet's newest events include a request of this kind, by the same author and in
    /// the batch's topic.
    fn topic_has_request(
        &self,
        facet: &Facet,
        kind: EventKind,
        of: &Event,
    ) -> Result<bool, redb::Error> {
        let rows = self.tables.facet_rows(Window::ALL.keys(facet))?;
        for row in rows.take(limit::HIDING_ROWS_MAX) {
            let (key, row) = row?;
            if row.kind != kind {
                continue;
            }
            let (_, id) = key::decode_facet(&key).ok_or_else(|| damaged("a facet row"))?;
            let request = self.load(&id)?;
            if request.is_some_and(|request| request.pubkey() == of.pubkey())
                && self.topic_has_event(&id)?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn topic_has_event(&self, id: &EventId) -> Result<bool, redb::Error> {
        let Some(topic) = self.topic else {
            return Ok(true);
        };
        Ok(self
            .tables
            .positions(id)?
            .iter()
            .any(|it| it.topic == topic))
    }

    /// Why the event is permanently hidden, if it is.
    pub(crate) fn hidden(&self, event: &Event) -> Result<Option<Hidden>, redb::Error> {
        Ok(hidden_from_all(event, &self.tables, self.purged)?)
    }
}

impl EventIndex {
    /// Drops the queued bodies in bounded transactions and returns their number. The log keeps each
    /// one's hash and the reason.
    pub fn drop_hidden(&self) -> Result<u64, EventDbError> {
        let doing = "drop hidden events of";
        let mut dropped = 0;
        loop {
            let view = self.view()?;
            if view
                .snapshot()
                .tables
                .drop_queue
                .is_empty()
                .context(doing)?
            {
                return Ok(dropped);
            }
            drop(view);
            let step = self.store.drop_items(doing, |txn, _| {
                if !meta::is_current(txn, &self.db.state)? {
                    return Ok(Vec::new());
                }
                let mut table = txn.open_table(schema::drop_queue)?;
                let mut chosen = Vec::new();
                for row in table.iter()?.take(limit::DROP_STEP_ITEMS) {
                    let (position, why) = row?;
                    let [why] = *why.value();
                    let why = DropReason::from_byte(why);
                    let why = why.ok_or_else(|| damaged("a drop reason"))?;
                    chosen.push((key::decode_position(position.value()), why));
                }
                for (position, _) in &chosen {
                    table.remove(&key::position(position))?;
                }
                Ok(chosen)
            });
            dropped += step.context(doing)?;
        }
    }
}
