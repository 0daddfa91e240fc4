//! The handle of an attached index.

use std::sync::Arc;

use osier_core::TopicId;
use osier_nostr::{Commit, Event, EventId, Hidden, Seconds};
use osier_store::{ItemLocation, ItemSource, LogItems, Lsn, Store};
use redb::{ReadableTable, WriteTransaction};

use crate::{
    db::EventDb,
    error::{Cause, Context, EventDbError},
    layout::{
        key, meta,
        row::{EntryRow, Expires},
    },
    limit,
    query::view::{EventView, Snapshot},
    write::{
        apply::{EventWriter, read_event},
        moved::Brought,
    },
};

/// A shared handle to the index of an open store.
#[derive(Debug, Clone)]
pub struct EventIndex {
    pub(crate) db: Arc<EventDb>,
    pub(crate) store: Store,
}

/// The events that an entry added to the index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fresh {
    /// Comparable with [`EventView::commit`].
    pub commit: Commit,
    /// In entry order, without those hidden since. The caller must still apply gating.
    pub events: Vec<Event>,
}

impl EventIndex {
    /// The index itself, for [`EventDb::mark_verified`].
    pub fn db(&self) -> &Arc<EventDb> {
        &self.db
    }

    pub fn store(&self) -> &Store {
        &self.store
    }

    /// A snapshot at the last durable commit.
    pub fn view(&self) -> Result<EventView, EventDbError> {
        EventView::open(&self.db, &self.store).context("open")
    }

    /// A cheaper snapshot for [`EventView::admit`]. It has all effects, but its queries may miss
    /// the latest events that have none.
    pub fn admission_view(&self) -> Result<EventView, EventDbError> {
        self.db.shared_view(&self.store).context("open")
    }

    /// Whether the entries `after + 1..=upto` are known to hold Nostr events, and so nothing else. It never reads the disk,
    /// and knows only the latest entries.
    pub fn are_known_events(&self, topic: TopicId, after: Lsn, upto: Lsn) -> bool {
        self.db.are_deferred(topic, after, upto)
    }

    /// The new events of a durable entry, for live delivery (`NOS-248`). Returns `None` if the
    /// entry is unknown or has no events. May be called more than once.
    pub fn fresh(
        &self,
        topic: TopicId,
        lsn: Lsn,
        now: Seconds,
    ) -> Result<Option<Fresh>, EventDbError> {
        let doing = "read new events from";
        let Some(mut fresh) = self.read_fresh(topic, lsn, now).context(doing)? else {
            return Ok(None);
        };
        if self.db.settings().gate.lacks_records() {
            let view = self.admission_view()?;
            for event in std::mem::take(&mut fresh.events) {
                if self.withholds(&view, topic, &event)?.is_none() {
                    fresh.events.push(event);
                }
            }
        }
        Ok(Some(fresh))
    }

    fn read_fresh(&self, id: TopicId, lsn: Lsn, now: Seconds) -> Result<Option<Fresh>, Cause> {
        let view = self.db.shared_view(&self.store)?;
        let snapshot = view.snapshot();
        if let Some(mut fresh) = snapshot.deferred.lock().entries.get(&(id, lsn)).cloned() {
            fresh
                .events
                .retain(|event| !Expires::of(event).is_expired(now));
            return Ok(Some(fresh));
        }
        let Some(topic) = self.store.topic_number(&snapshot.txn, &id)? else {
            return Ok(None);
        };
        let moved = self.db.moves.lock().pass(id, lsn);
        let Some(row) = snapshot.tables.entry.get(&key::entry(topic, lsn))? else {
            return Ok(moved
                .map(|moved| fresh_of_moved(snapshot, &moved, now))
                .transpose()?);
        };
        let EntryRow { commit, first } = EntryRow::decode(row.value())?;
        let cached = self.db.fresh.lock().remove(&(id, lsn));
        let mut added = Vec::new();
        if let Some(cached) = cached.filter(|cached| cached.commit == commit) {
            added = cached.events;
        } else {
            for item in first.into_iter().map(u16::from) {
                let position = ItemLocation { topic, lsn, item };
                // The body may have been dropped since.
                if snapshot.items.item(position)?.is_some() {
                    added.push(read_event(&snapshot.items, position)?);
                }
            }
        }
        let mut events = Vec::with_capacity(added.len());
        for event in added {
            if let Some(row) = snapshot.row(&event.id())?
                && !row.expires.is_expired(now)
            {
                events.push(event);
            }
        }
        Ok(Some(Fresh { commit, events }))
    }

    /// The last durable commit, without the cost of opening a view.
    pub fn commit(&self) -> Commit {
        self.db.durable()
    }

    /// Removes expired events in bounded transactions and returns their number. They are already
    /// hidden, so this only frees space.
    pub fn purge(&self, now: Seconds) -> Result<u64, EventDbError> {
        let mut purged = 0;
        loop {
            let step = self.purge_step(now).context("purge")?;
            purged += step;
            if step < limit::PURGE_STEP_EVENTS as u64 {
                return Ok(purged);
            }
        }
    }

    fn purge_step(&self, now: Seconds) -> Result<u64, Cause> {
        let last = key::expiry(now, &EventId::from_bytes([0xff; 32]));
        // Usually nothing is due: find out without a write transaction.
        let view = EventView::open(&self.db, &self.store)?;
        let next = view
            .snapshot()
            .tables
            .expiry
            .first()?
            .map(|row| *row.0.value());
        if next.is_none_or(|next| next > last) {
            return Ok(0);
        }
        drop(view);
        let run = |txn: &WriteTransaction, items: &LogItems<'_>| {
            if !meta::is_current(txn, &self.db.state)? {
                return Ok(0);
            }
            let mut writer = EventWriter::new(&self.db, txn, items, None)?;
            let due = writer.tables.expiry.range(..=&last)?;
            let mut gone = Vec::new();
            for row in due.take(limit::PURGE_STEP_EVENTS) {
                gone.extend(writer.load(&key::decode_expiry(row?.0.value()))?);
            }
            for event in &gone {
                writer.purge_hidden(event, Hidden::Expired)?;
            }
            writer.change(&[], &gone)?;
            if gone.len() < limit::PURGE_STEP_EVENTS {
                meta::set_purged(&mut writer.tables.meta, writer.purged.max(now))?;
            }
            Ok(gone.len() as u64)
        };
        Ok(self.store.project("purge the event index of", run)?)
    }
}

/// Reads the events that an entry brought before it moved, from wherever they are now.
fn fresh_of_moved(
    snapshot: &Snapshot,
    moved: &Brought,
    now: Seconds,
) -> Result<Fresh, redb::Error> {
    let mut events = Vec::new();
    for id in &moved.ids {
        if let Some(row) = snapshot.row(id)?
            && !row.expires.is_expired(now)
        {
            events.push(read_event(&snapshot.items, row.position)?);
        }
    }
    Ok(Fresh {
        commit: moved.commit,
        events,
    })
}
