//! The write path: updates the index as events enter and leave the log.
//!
//! The result depends only on the set of events (`NOS-27`, `NOS-101`). Arrival order and batching
//! show only in the `entry` table and in those of [`crate::erase::purge`].

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
};

use osier_nostr::{
    Effect, Effects, Event, EventId, EventKind, Letter, Seconds, UnverifiedEvent, effects,
};
use osier_store::{Item, ItemLocation, ItemSource, LogItems, TopicNo};
use redb::{CursorError, ReadableTable, Table, WriteTransaction};

use crate::{
    db::EventDb,
    layout::{
        facet,
        key::{self, Facet, FacetKey},
        row::{EventRow, Expires, FACET_BYTES, damaged},
        sets,
        sketch::SketchChanges,
    },
    query::cursor::Window,
    schema::Tables,
    write::{effect, postdated, verify::LoggedEvent},
};

/// Events removed per step, to bound memory.
const REMOVE_STEP: usize = 1_024;

/// The number of rows of one facet from which a cursor beats single inserts.
const RUN_MIN: usize = 8;

type FacetPair = (FacetKey, [u8; FACET_BYTES]);
type FacetTable<'txn> = Table<'txn, &'static FacetKey, &'static [u8; FACET_BYTES]>;

/// The index within one write transaction.
pub(crate) struct EventWriter<'a> {
    pub(crate) db: &'a EventDb,
    pub(crate) txn: &'a WriteTransaction,
    pub(crate) tables: Tables<'a>,
    pub(crate) items: &'a LogItems<'a>,
    /// The topic of the batch; `None` when only removing events.
    pub(crate) topic: Option<TopicNo>,
    /// The subjects and times that this batch's effects reach.
    pub(crate) to_review: Vec<(Facet, Window)>,
    /// Events that expired by this time have been purged and must not return.
    pub(crate) purged: Seconds,
}

impl<'a> EventWriter<'a> {
    pub(crate) fn new(
        db: &'a EventDb,
        txn: &'a WriteTransaction,
        items: &'a LogItems<'a>,
        topic: Option<TopicNo>,
    ) -> Result<Self, redb::Error> {
        let tables = Tables::open(txn)?;
        let purged = crate::layout::meta::purged(&tables.meta)?;
        Ok(Self {
            db,
            txn,
            tables,
            items,
            topic,
            to_review: Vec::new(),
            purged,
        })
    }

    /// Indexes a batch. Returns the new visible events, each at its first position.
    pub(crate) fn insert_batch(
        &mut self,
        batch: Vec<LoggedEvent>,
        postdated: &[Event],
    ) -> Result<Vec<LoggedEvent>, redb::Error> {
        let settings = self.db.settings();
        // 1. An event that is already indexed only gains copies. Its effects are in force, but this
        // topic may not have held them yet.
        let mut unknown = Vec::new();
        for (id, mut copies) in by_id(batch) {
            copies.sort_unstable_by_key(|logged| logged.position);
            match self.tables.event_row(&id)? {
                Some(row) => {
                    self.record_in_topic(id, &effects(&copies[0].event, &settings.urls))?;
                    self.add_copies(&id, row, copies.iter().map(|logged| logged.position))?;
                }
                None => unknown.push(copies),
            }
        }
        // 2. Store all effects before judging any event. A note and its deletion in one batch then
        // give the same result in either order. An event that is hidden still has its effects.
        let mut affected = BTreeSet::new();
        for logged in unknown.iter().filter_map(|copies| copies.first()) {
            let event = &logged.event;
            self.record(event.id(), effects(event, &settings.urls), &mut affected)?;
        }
        for event in postdated {
            self.record(
                event.id(),
                postdated::effects(settings, event),
                &mut affected,
            )?;
        }
        // 3. Remove the indexed events that those effects hide.
        self.remove_hidden(&affected)?;
        // 4. Index the new events that nothing hides.
        let visible = self.insert_visible(unknown)?;
        // 5. Hidden events that were kept in the log may be free to go now.
        self.review_retained()?;
        Ok(visible)
    }

    /// Records more copies of an indexed event. The lowest position becomes the primary one, so
    /// arrival order does not matter.
    fn add_copies(
        &mut self,
        id: &EventId,
        mut row: EventRow,
        positions: impl Iterator<Item = ItemLocation>,
    ) -> Result<(), redb::Error> {
        for position in positions {
            // Catching up can index an entry a second time.
            if position == row.position {
                continue;
            }
            // The event row holds the lowest position, and the `copy` table all the others.
            self.tables
                .copy
                .insert(&key::copy(id, &row.position.max(position)), ())?;
            if position < row.position {
                row.position = position;
                self.tables.event.insert(id.as_bytes(), &row.encode())?;
                self.db.cache.take(id);
            }
        }
        Ok(())
    }

    /// Stores an event's effects and collects the events they may hide.
    pub(crate) fn record(
        &mut self,
        id: EventId,
        effects: Vec<Effect>,
        affected: &mut BTreeSet<EventId>,
    ) -> Result<(), redb::Error> {
        self.record_in_topic(id, &effects)?;
        for effect in effects {
            if self.find_affected(&effect, affected)? {
                effect::insert(&mut self.tables, &effect)?;
            }
        }
        Ok(())
    }

    /// Collects the events that an effect may hide. Returns false if a stored effect implies it.
    fn find_affected(
        &self,
        effect: &Effect,
        affected: &mut BTreeSet<EventId>,
    ) -> Result<bool, redb::Error> {
        match effect {
            Effect::Replaces { address, version } => {
                let newest = self.tables.newest(address)?;
                if newest.is_some_and(|newest| !version.beats(&newest)) {
                    return Ok(false);
                }
                affected.extend(newest.map(|newest| newest.id));
            }
            Effect::DeletesEvent { id, by } => {
                if self.tables.deletes_event(id, by)? {
                    return Ok(false);
                }
                affected.insert(*id);
            }
            Effect::DeletesAddress { address, until } => {
                if self.tables.address_deleted_until(address)? >= Some(*until) {
                    return Ok(false);
                }
                // Only the newest version of an address is indexed.
                affected.extend(self.tables.newest(address)?.map(|newest| newest.id));
            }
            &Effect::Vanishes { pubkey, until } => {
                let known = self.tables.vanished_until(&pubkey)?;
                if known >= Some(until) {
                    return Ok(false);
                }
                // An earlier request has already removed everything up to its own time.
                let since = known.map_or(Seconds::ZERO, |known| known.after(1));
                let window = Window { since, until };
                // The request reaches the key's own events and the gift wraps sent to it. Gated
                // events are found under `involved`.
                let mentions = key::tag(Letter::P, &pubkey.to_string());
                self.collect_ids(&key::author(&pubkey), window, None, affected)?;
                self.collect_ids(&mentions, window, Some(EventKind::GIFT_WRAP), affected)?;
                self.collect_ids(&key::involved(&pubkey), window, None, affected)?;
            }
        }
        Ok(true)
    }

    /// Collects a facet's events within a window, optionally of one kind.
    pub(crate) fn collect_ids(
        &self,
        facet: &Facet,
        window: Window,
        kind: Option<EventKind>,
        found: &mut BTreeSet<EventId>,
    ) -> Result<(), redb::Error> {
        for row in self.tables.facet_rows(window.keys(facet))? {
            let (key, row) = row?;
            if kind.is_none_or(|kind| kind == row.kind) {
                let (_, id) = key::decode_facet(&key).ok_or_else(|| damaged("a facet row"))?;
                found.insert(id);
            }
        }
        self.collect_offloaded_ids(facet, window, kind, found)
    }

    /// Removes the given events if they are now permanently hidden.
    pub(crate) fn remove_hidden(
        &mut self,
        affected: &BTreeSet<EventId>,
    ) -> Result<(), redb::Error> {
        let mut stale = Vec::new();
        for id in affected {
            // An offloaded copy cannot be judged here, because a commit must not wait for the
            // bucket. It is marked for a later review.
            self.mark_offloaded(id)?;
            let Some(event) = self.load(id)? else {
                continue;
            };
            // `affected` holds only candidates. For example, a deletion by another key hides
            // nothing.
            if let Some(hidden) = self.hidden(&event)? {
                self.purge_hidden(&event, hidden)?;
                stale.push(event);
            }
            if stale.len() == REMOVE_STEP {
                self.change(&[], &std::mem::take(&mut stale))?;
            }
        }
        self.change(&[], &stale)
    }

    fn insert_visible(
        &mut self,
        unknown: Vec<Vec<LoggedEvent>>,
    ) -> Result<Vec<LoggedEvent>, redb::Error> {
        let mut visible = Vec::new();
        for copies in unknown {
            let positions: Vec<ItemLocation> = copies.iter().map(|copy| copy.position).collect();
            let mut copies = copies.into_iter();
            let Some(first) = copies.next() else { continue };
            if let Some(hidden) = self.hidden(&first.event)? {
                // It never enters the index, but its text is in the log.
                self.purge_copies(&first.event, hidden, &positions)?;
                self.note_return(&first.event, first.position)?;
                continue;
            }
            for other in copies {
                self.tables
                    .copy
                    .insert(&key::copy(&first.event.id(), &other.position), ())?;
            }
            visible.push(first);
        }
        self.change(&visible, &[])?;
        Ok(visible)
    }

    /// Loads an event if it is indexed.
    pub(crate) fn load(&self, id: &EventId) -> Result<Option<Event>, redb::Error> {
        let Some(row) = self.tables.event_row(id)? else {
            return Ok(None);
        };
        if let Some(event) = self.db.cache.get(id) {
            return Ok(Some(event));
        }
        read_event(self.items, row.position).map(Some)
    }

    /// Forgets a copy that has left the log, and the event with its last copy.
    pub(crate) fn dropped(
        &mut self,
        event: &Event,
        position: &ItemLocation,
    ) -> Result<(), redb::Error> {
        let id = event.id();
        let Some(mut row) = self.tables.event_row(&id)? else {
            return Ok(());
        };
        if row.position != *position {
            self.tables.copy.remove(&key::copy(&id, position))?;
            return Ok(());
        }
        // The primary copy has left, so the next lowest takes its place.
        let Some(next) = self.first_copy(&id)? else {
            return self.change(&[], std::slice::from_ref(event));
        };
        self.tables.copy.remove(&key::copy(&id, &next))?;
        row.position = next;
        self.tables.event.insert(id.as_bytes(), &row.encode())?;
        self.db.cache.take(&id);
        Ok(())
    }

    fn first_copy(&self, id: &EventId) -> Result<Option<ItemLocation>, redb::Error> {
        let (from, to) = key::copies(id);
        let first = self.tables.copy.range(&from..=&to)?.next();
        Ok(first
            .transpose()?
            .map(|(key, _)| key::decode_copy(key.value())))
    }

    /// Inserts and removes the events' rows, table by table and in key order for locality.
    pub(crate) fn change(
        &mut self,
        added: &[LoggedEvent],
        removed: &[Event],
    ) -> Result<(), redb::Error> {
        if added.is_empty() && removed.is_empty() {
            return Ok(());
        }
        self.journal(added, removed)?;
        let mut sketches = SketchChanges::default();
        self.event_rows(added, removed)?;
        self.facet_rows(added, removed, &mut sketches)?;
        self.set_items(added, removed)?;
        sketches.write(&mut self.tables, self.db.settings())?;
        for logged in added {
            self.db.cache.insert(&logged.event);
        }
        for event in removed {
            self.db.cache.take(&event.id());
            if let Some(groups) = self.db.settings().gate.groups() {
                groups.forget(event);
            }
        }
        Ok(())
    }

    fn event_rows(&mut self, added: &[LoggedEvent], removed: &[Event]) -> Result<(), redb::Error> {
        for event in removed {
            let id = event.id();
            self.tables.event.remove(id.as_bytes())?;
            if let Some(at) = Expires::of(event).get() {
                self.tables.expiry.remove(&key::expiry(at, &id))?;
            }
            let (from, to) = key::copies(&id);
            self.tables.copy.retain_in(&from..=&to, |_, ()| false)?;
        }
        let mut rows: Vec<_> = added
            .iter()
            .map(|logged| {
                (
                    logged.event.id(),
                    EventRow::new(&logged.event, logged.position),
                )
            })
            .collect();
        rows.sort_unstable_by_key(|(id, _)| *id);
        for (id, row) in rows {
            self.tables.event.insert(id.as_bytes(), &row.encode())?;
            if let Some(at) = row.expires.get() {
                self.tables.expiry.insert(&key::expiry(at, &id), ())?;
            }
        }
        Ok(())
    }

    fn facet_rows(
        &mut self,
        added: &[LoggedEvent],
        removed: &[Event],
        sketches: &mut SketchChanges,
    ) -> Result<(), redb::Error> {
        let settings = self.db.settings();
        let mut stale: Vec<FacetKey> = Vec::new();
        for event in removed {
            let facets = facet::of(settings, event);
            sketches.remove(settings, event, &facets);
            let time = event.created_at();
            let id = event.id();
            for (facet, _) in &facets {
                stale.push(key::facet(facet, time, id.as_bytes()));
            }
        }
        stale.sort_unstable();
        for key in &stale {
            self.tables.facet.remove(key)?;
        }
        let mut rows: Vec<FacetPair> = Vec::new();
        for LoggedEvent { event, .. } in added {
            let facets = facet::of(settings, event);
            sketches.add(settings, event, &facets);
            let time = event.created_at();
            let id = event.id();
            for (facet, row) in &facets {
                rows.push((key::facet(facet, time, id.as_bytes()), row.encode()));
            }
        }
        rows.sort_unstable();
        for run in rows.chunk_by(|(one, _), (two, _)| one[..16] == two[..16]) {
            if run.len() < RUN_MIN {
                for (key, row) in run {
                    self.tables.facet.insert(key, row)?;
                }
            } else {
                insert_run(&mut self.tables.facet, run)?;
            }
        }
        Ok(())
    }

    fn set_items(&mut self, added: &[LoggedEvent], removed: &[Event]) -> Result<(), redb::Error> {
        let settings = self.db.settings();
        let mut changed: BTreeMap<u32, (Vec<Item>, Vec<Item>)> = BTreeMap::new();
        for LoggedEvent { event, .. } in added {
            for set in sets::of(settings, event) {
                let item = key::item(event.created_at(), &event.id());
                changed.entry(set).or_default().0.push(item);
            }
        }
        for event in removed {
            for set in sets::of(settings, event) {
                let item = key::item(event.created_at(), &event.id());
                changed.entry(set).or_default().1.push(item);
            }
        }
        for (set, (mut added, mut removed)) in changed {
            added.sort_unstable();
            removed.sort_unstable();
            let key = set.to_be_bytes();
            let version = self.tables.version_of_set(set)?;
            self.db
                .sets
                .edit(self.txn, set, version, &added, &removed)?;
            // Sets are cached in memory by version, so every edit needs a new one.
            self.tables.set.insert(&key, &(version + 1).to_be_bytes())?;
        }
        Ok(())
    }
}

/// Reads an indexed event from the log. It was verified before it was indexed.
pub(crate) fn read_event(
    items: &impl ItemSource,
    position: ItemLocation,
) -> Result<Event, redb::Error> {
    let item = items
        .item(position)?
        .ok_or_else(|| damaged("an event that the log should hold"))?;
    let text = std::str::from_utf8(&item).map_err(|_| damaged("an event's text"))?;
    let event = UnverifiedEvent::parse(text).map_err(|_| damaged("an event's text"))?;
    Ok(event.trust_stored())
}

/// Inserts sorted rows of one facet. New events are usually the newest, so the rows tend to fall
/// into one gap and each page is written once.
fn insert_run(table: &mut FacetTable<'_>, run: &[FacetPair]) -> Result<(), redb::Error> {
    let mut rest = run;
    while let Some((first, _)) = rest.first() {
        let mut cursor = table.lower_bound_mut(Bound::Included(first))?;
        let mut done = 0;
        for (key, row) in rest {
            match cursor.insert_before(key, row) {
                Ok(()) => done += 1,
                // A stored row lies in between, so the rest needs a new cursor.
                Err(CursorError::UnorderedKey) if done > 0 => break,
                Err(error) => return Err(error.into()),
            }
        }
        cursor.close()?;
        rest = rest.get(done..).unwrap_or_default();
    }
    Ok(())
}

fn by_id(batch: Vec<LoggedEvent>) -> BTreeMap<EventId, Vec<LoggedEvent>> {
    let mut by_id: BTreeMap<EventId, Vec<LoggedEvent>> = BTreeMap::new();
    for logged in batch {
        by_id.entry(logged.event.id()).or_default().push(logged);
    }
    by_id
}
