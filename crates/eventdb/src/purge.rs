//! What of the log may go: texts of events that are hidden for good (`NOS-27`).

use osier_core::DropReason;
use osier_nostr::{
    Effects, Event, EventId, EventKind, Hidden, Letter, Seconds, hidden_from_all,
    nip::nip01::Version,
};
use osier_store::ItemPlace;
use redb::{ReadableTable, ReadableTableMetadata};

use crate::{
    apply::Writer,
    cursor::Window,
    error::EventDbError,
    fact,
    index::EventIndex,
    key::{self, Facet},
    limit, meta,
    row::{EventRow, FacetRow, damaged},
    schema,
};

/// Why the text of a hidden event is let go.
fn reason(hidden: Hidden) -> Option<DropReason> {
    match hidden {
        Hidden::Vanished => Some(DropReason::Vanished),
        Hidden::Deleted => Some(DropReason::Deleted),
        Hidden::Replaced => Some(DropReason::Replaced),
        Hidden::Expired => Some(DropReason::Expired),
        // Hidden from some, and not for good.
        Hidden::Gated => None,
    }
}

/// Whether a node that never sees the text of this hidden event knows all the same what it does to
/// others: then every node comes to the same set. What is kept says it: a newer version, or a
/// request that takes all versions as old as this one.
fn is_spoken_for<F: Effects>(event: &Event, facts: &F) -> Result<bool, F::Error> {
    if matches!(event.kind(), EventKind::DELETION | EventKind::VANISH) {
        return Ok(false);
    }
    let Some(address) = event.address() else {
        return Ok(true);
    };
    let at = event.created_at();
    let newest = facts.newest(&address)?;
    let newer = newest.is_some_and(|newest| newest != Version::of(event));
    Ok(newer
        || facts
            .address_deleted_until(&address)?
            .is_some_and(|until| until >= at)
        || facts
            .vanished_until(&event.pubkey())?
            .is_some_and(|until| until >= at))
}

impl Writer<'_> {
    /// An event that is in the index is hidden, and is about to leave it: so may its text, wherever
    /// it stands beside what hides it.
    pub(crate) fn purge_hidden(
        &mut self,
        event: &Event,
        hidden: Hidden,
    ) -> Result<(), redb::Error> {
        let row = self.tables.event.get(event.id().as_bytes())?;
        let row = row.map(|row| EventRow::decode(row.value())).transpose()?;
        let first = row.map(|row| row.place);
        let places = first.into_iter().chain(self.copies(&event.id())?);
        let is_here = |place: &ItemPlace| self.topic.is_none_or(|topic| place.topic == topic);
        let places: Vec<ItemPlace> = places.filter(is_here).collect();
        self.note_doomed(event, hidden, &places)
    }

    /// The same for one that never came in.
    pub(crate) fn doom_at(
        &mut self,
        event: &Event,
        hidden: Hidden,
        places: &[ItemPlace],
    ) -> Result<(), redb::Error> {
        if !self.is_hidden_here(event, hidden)? {
            return Ok(());
        }
        self.note_doomed(event, hidden, places)
    }

    fn note_doomed(
        &mut self,
        event: &Event,
        hidden: Hidden,
        places: &[ItemPlace],
    ) -> Result<(), redb::Error> {
        let spoken_for = is_spoken_for(event, &fact::written(&self.tables))?;
        let Some(reason) = reason(hidden).filter(|_| spoken_for) else {
            return Ok(());
        };
        for place in places {
            let why = [reason.to_byte()];
            self.tables.doomed.insert(&key::place(place), &why)?;
        }
        Ok(())
    }

    /// Whether what hides an event stands in the topic that brings it, as far as a short look
    /// tells: whoever gets one of the two from there then gets the other.
    fn is_hidden_here(&self, event: &Event, hidden: Hidden) -> Result<bool, redb::Error> {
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
                let facts = fact::written(&self.tables);
                let newest = address.map(|address| facts.newest(&address)).transpose()?;
                match newest.flatten() {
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

    /// Whether the author of an event has said something of this kind in the topic that is taken
    /// in, among the newest events with a facet.
    fn is_said_here(
        &self,
        facet: &Facet,
        kind: EventKind,
        of: &Event,
    ) -> Result<bool, redb::Error> {
        let all = Window {
            since: Seconds::ZERO,
            until: Seconds::MAX,
        };
        let (from, to) = all.keys(facet);
        let rows = self.tables.facet.range::<&key::FacetKey>(&from..=&to)?;
        for row in rows.take(limit::HIDING_ROWS_MAX) {
            let (key, row) = row?;
            if FacetRow::decode(row.value()).kind != kind {
                continue;
            }
            let (_, id) = key::of_facet(key.value()).ok_or_else(|| damaged("a facet row"))?;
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
        let row = self.tables.event.get(id.as_bytes())?;
        let row = row.map(|row| EventRow::decode(row.value())).transpose()?;
        let mut places = row.map(|row| row.place).into_iter().chain(self.copies(id)?);
        Ok(places.any(|place| place.topic == topic))
    }

    fn copies(&self, id: &EventId) -> Result<Vec<ItemPlace>, redb::Error> {
        let (from, to) = crate::apply::copies(id);
        let mut places = Vec::new();
        for row in self.tables.copy.range::<&[u8; 45]>(&from..=&to)? {
            places.push(key::of_copy(row?.0.value()));
        }
        Ok(places)
    }

    /// Why an event is hidden for good, if it is.
    pub(crate) fn hidden(&self, event: &Event) -> Result<Option<Hidden>, redb::Error> {
        Ok(hidden_from_all(
            event,
            &fact::written(&self.tables),
            self.purged,
        )?)
    }
}

impl EventIndex {
    /// Lets the texts of events that are hidden for good leave the log, in steps of one transaction
    /// each; how many went. Their hashes stay, and why they went.
    ///
    /// # Errors
    /// Our disk is at fault.
    pub fn drop_hidden(&self) -> Result<u64, EventDbError> {
        let doing = "drop hidden events of";
        let mut dropped = 0;
        loop {
            let view = self.view()?;
            let nothing = view.inner().tables.doomed.is_empty();
            if nothing.map_err(|cause| EventDbError::new(doing, redb::Error::from(cause)))? {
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
                    let why = why.ok_or_else(|| damaged("why an event goes"))?;
                    chosen.push((key::of_place(place.value()), why));
                }
                for (place, _) in &chosen {
                    table.remove(&key::place(place))?;
                }
                Ok(chosen)
            });
            dropped += step.map_err(|cause| EventDbError::new(doing, cause))?;
        }
    }
}
