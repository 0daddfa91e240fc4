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

fn reason(hidden: Hidden) -> Option<DropReason> {
    match hidden {
        Hidden::Vanished => Some(DropReason::Vanished),
        Hidden::Deleted => Some(DropReason::Deleted),
        Hidden::Replaced => Some(DropReason::Replaced),
        Hidden::Expired => Some(DropReason::Expired),
        // Still visible to the keys involved.
        Hidden::Gated => None,
    }
}

/// Whether a peer that never sees this event still reaches the same state, because a newer version,
/// an address deletion or a vanish request implies its effects.
fn is_spoken_for<F: Effects>(event: &Event, facts: &F) -> Result<bool, F::Error> {
    if matches!(event.kind(), EventKind::DELETION | EventKind::VANISH) {
        return Ok(false);
    }
    let Some(address) = event.address() else {
        return Ok(true);
    };
    let at = Some(event.created_at());
    let newest = facts.newest(&address)?;
    Ok(newest.is_some_and(|newest| newest != Version::of(event))
        || facts.address_deleted_until(&address)? >= at
        || facts.vanished_until(&event.pubkey())? >= at)
}

impl Writer<'_> {
    /// Queues the body of a newly hidden event for dropping, in the topic that hides it.
    pub(crate) fn purge_hidden(
        &mut self,
        event: &Event,
        hidden: Hidden,
    ) -> Result<(), redb::Error> {
        let mut places = self.tables.places(&event.id())?;
        places.retain(|place| self.topic.is_none_or(|topic| place.topic == topic));
        self.note_doomed(event, hidden, &places)
    }

    /// Queues these copies for [`EventIndex::drop_hidden`], unless peers still need the event.
    pub(crate) fn note_doomed(
        &mut self,
        event: &Event,
        hidden: Hidden,
        places: &[ItemPlace],
    ) -> Result<(), redb::Error> {
        let spoken_for = is_spoken_for(event, &self.tables)?;
        let Some(reason) = reason(hidden).filter(|_| spoken_for) else {
            return Ok(());
        };
        for place in places {
            let why = [reason.to_byte()];
            self.tables.doomed.insert(&key::place(place), &why)?;
        }
        Ok(())
    }

    /// Whether a bounded search finds the cause of hiding in the batch's topic. Only then do that
    /// topic's peers learn why the body is missing.
    pub(crate) fn is_hidden_here(
        &self,
        event: &Event,
        hidden: Hidden,
    ) -> Result<bool, redb::Error> {
        let Ok(by_batch) = hidden_from_all(event, &self.brought, self.purged);
        if by_batch.is_some() {
            return Ok(true);
        }
        let author = key::author(&event.pubkey());
        let address = event.address();
        match hidden {
            Hidden::Expired => Ok(true),
            Hidden::Gated => Ok(false),
            Hidden::Vanished => self.is_said_here(&author, EventKind::VANISH, event),
            Hidden::Replaced => {
                let newest = address.map(|address| self.tables.newest(&address));
                match newest.transpose()?.flatten() {
                    Some(newest) => self.stands_here(&newest.id),
                    None => Ok(false),
                }
            }
            Hidden::Deleted => {
                let by_id = key::tag(Letter::E, &event.id().to_string());
                if self.is_said_here(&by_id, EventKind::DELETION, event)? {
                    return Ok(true);
                }
                let Some(address) = address else {
                    return Ok(false);
                };
                let by_address = key::tag(Letter::A, &address.to_string());
                self.is_said_here(&by_address, EventKind::DELETION, event)
            }
        }
    }

    /// Whether the facet's newest events include a request of this kind, by the same author and in
    /// the batch's topic.
    fn is_said_here(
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
            let (_, id) = key::of_facet(&key).ok_or_else(|| damaged("a facet row"))?;
            let said = self.load(&id)?;
            if said.is_some_and(|said| said.pubkey() == of.pubkey()) && self.stands_here(&id)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn stands_here(&self, id: &EventId) -> Result<bool, redb::Error> {
        let Some(topic) = self.topic else {
            return Ok(true);
        };
        Ok(self.tables.places(id)?.iter().any(|it| it.topic == topic))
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
            if view.inner().tables.doomed.is_empty().context(doing)? {
                return Ok(dropped);
            }
            drop(view);
            let step = self.store.drop_items(doing, |txn, _| {
                if !meta::is_current(txn, &self.db.state)? {
                    return Ok(Vec::new());
                }
                let mut table = txn.open_table(schema::doomed)?;
                let mut chosen = Vec::new();
                for row in table.iter()?.take(limit::DROP_STEP_ITEMS) {
                    let (place, why) = row?;
                    let [why] = *why.value();
                    let why = DropReason::from_byte(why);
                    let why = why.ok_or_else(|| damaged("a drop reason"))?;
                    chosen.push((key::of_place(place.value()), why));
                }
                for (place, _) in &chosen {
                    table.remove(&key::place(place))?;
                }
                Ok(chosen)
            });
            dropped += step.context(doing)?;
        }
    }
}
