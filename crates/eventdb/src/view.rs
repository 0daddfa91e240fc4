//! A snapshot of the index: every answer comes from the same moment.

use std::sync::Arc;

use osier_nostr::{
    Commit, CountAnswer, Event, EventId, Filter, Hidden, Page, Published, Seconds, hidden_from_all,
    nip::nip17::Viewer,
};
use osier_store::{ItemReader, RangeSet, Store};
use redb::ReadTransaction;

use crate::{
    apply::read_text,
    count::Count,
    db::EventDb,
    error::{Cause, Context, EventDbError},
    gather::Gathering,
    meta,
    records::Records,
    row::{EventRow, damaged},
    scan::Scan,
    schema::ReadTables,
};

/// The index as of one durable batch. Clones are the same snapshot. Holds disk pages until it is
/// dropped, so the file grows while it is kept. The gate of viewers is that of
/// [`crate::Settings::gate`].
#[derive(Debug, Clone)]
pub struct EventView {
    inner: Arc<Inner>,
}

pub(crate) struct Inner {
    pub(crate) db: Arc<EventDb>,
    pub(crate) txn: ReadTransaction,
    pub(crate) tables: ReadTables,
    pub(crate) items: ItemReader,
    pub(crate) commit: Commit,
    /// Whether the index holds what the log holds.
    pub(crate) is_whole: bool,
}

/// Whether an event may be appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    /// It is not held and nothing hides it.
    New,
    /// It is held and nothing hides it from all.
    Held,
    /// It would not be shown (`NOS-32`).
    Hidden(Hidden),
}

impl Admission {
    /// What the publisher of an event that is not appended is told; none if it is to be appended.
    pub fn answer(self) -> Option<Published> {
        match self {
            Self::New => None,
            Self::Held => Some(Published::Duplicate),
            Self::Hidden(hidden) => Some(Published::Refused(hidden.reason())),
        }
    }
}

impl EventView {
    pub(crate) fn open(db: &Arc<EventDb>, store: &Store) -> Result<Self, Cause> {
        let txn = store.begin_read()?;
        let tables = ReadTables::open(&txn)?;
        let inner = Arc::new(Inner {
            db: Arc::clone(db),
            items: ItemReader::open(&txn)?,
            commit: meta::commit(&tables.meta)?,
            is_whole: !meta::is_behind(&tables.meta)?,
            tables,
            txn,
        });
        Ok(Self { inner })
    }

    pub(crate) fn inner(&self) -> &Inner {
        &self.inner
    }

    /// The last batch that the snapshot holds.
    pub fn commit(&self) -> Commit {
        self.inner.commit
    }

    /// Whether the index holds all that the log holds. It does not while it is built; then no
    /// scan is drained and counts are approximate (`NOS-60`).
    pub fn is_whole(&self) -> bool {
        self.inner.is_whole
    }

    /// Whether a verified event may be appended as of this snapshot. What else waits for the same
    /// batch is not looked at.
    ///
    /// # Errors
    /// Our disk is at fault.
    pub fn admit(&self, event: &Event, now: Seconds) -> Result<Admission, EventDbError> {
        let doing = "look an event up in";
        if let Some(hidden) = hidden_from_all(event, &self.inner.tables, now).context(doing)? {
            return Ok(Admission::Hidden(hidden));
        }
        let row = self.inner.row(&event.id()).context(doing)?;
        Ok(row.map_or(Admission::New, |_| Admission::Held))
    }

    /// The event with an id, if it is held and this viewer may see it.
    ///
    /// # Errors
    /// Our disk is at fault.
    pub fn get(
        &self,
        id: &EventId,
        viewer: &Viewer,
        now: Seconds,
    ) -> Result<Option<Event>, EventDbError> {
        let doing = "read an event of";
        let row = self.inner.row(id).context(doing)?;
        if row.is_none_or(|row| row.expires.is_over(now)) {
            return Ok(None);
        }
        let event = self.inner.load(id).context(doing)?;
        Ok(viewer.sees(&event).then_some(event))
    }

    /// The stored events for a request: newest first, in one second the lowest id first (`NOS-10`),
    /// each once, each page with its own bounds. Nothing is read yet.
    pub fn scan(&self, pages: Vec<Page>, viewer: &Viewer, now: Seconds) -> Scan {
        Scan::new(self.clone(), pages, viewer, now)
    }

    /// The size of the union of what filters match (`NOS-60`), and for one filter with a tag, and
    /// without a limit, a sketch. Nothing is read yet.
    ///
    /// It is counted from index rows alone, as long as one condition besides kinds and times is
    /// asked for; of others the events are read. So are those of several values of one tag, for the
    /// sketch: it is left out where they are too many (`NOS-60`).
    pub fn start_count(&self, filters: Vec<Filter>, viewer: &Viewer, now: Seconds) -> Count {
        Count::new(self.clone(), filters, viewer, now)
    }

    /// The same, to its end at once: for those who keep nobody waiting.
    ///
    /// # Errors
    /// As of [`Count::next`].
    pub fn count(
        &self,
        filters: &[Filter],
        viewer: &Viewer,
        now: Seconds,
    ) -> Result<CountAnswer, EventDbError> {
        let mut count = self.start_count(filters.to_vec(), viewer, now);
        loop {
            if let Some(answer) = count.next(usize::MAX)? {
                return Ok(answer);
            }
        }
    }

    /// The set that a NIP-77 session compares (`NOS-80`). More than `cap` items are not gathered
    /// (`NOS-80`): then [`Records::gathered`] says so, its length is more than `cap`, and it holds
    /// nothing else that is right. What an order index holds (`NOS-80`) has no cap. Nothing is
    /// read yet.
    pub fn start_records(
        &self,
        filter: Filter,
        viewer: &Viewer,
        now: Seconds,
        cap: u64,
    ) -> Gathering {
        Gathering::new(self.clone(), filter, viewer, now, cap)
    }

    /// The same, to its end at once: for those who keep nobody waiting.
    ///
    /// # Errors
    /// As of [`Gathering::next`].
    pub fn records(
        &self,
        filter: &Filter,
        viewer: &Viewer,
        now: Seconds,
        cap: u64,
    ) -> Result<Records, EventDbError> {
        let mut gathering = self.start_records(filter.clone(), viewer, now, cap);
        loop {
            if let Some(records) = gathering.next(usize::MAX)? {
                return Ok(records);
            }
        }
    }
}

impl Inner {
    /// What is known of an event without its text; none if it is not in the index.
    pub(crate) fn row(&self, id: &EventId) -> Result<Option<EventRow>, redb::Error> {
        self.tables.event_row(id)
    }

    /// The text of an event that is in the index.
    pub(crate) fn load(&self, id: &EventId) -> Result<Event, redb::Error> {
        if let Some(event) = self.db.cache.get(id) {
            return Ok(event);
        }
        let row = self
            .row(id)?
            .ok_or_else(|| damaged("an event that a row names"))?;
        let event = read_text(&self.items, row.place)?;
        self.db.cache.insert(&event);
        Ok(event)
    }

    /// A set that can be reconciled.
    pub(crate) fn set(&self, set: u32) -> Result<RangeSet, redb::Error> {
        let version = self.tables.version_of_set(set)?;
        self.db.sets.open(&self.txn, set, version)
    }
}

impl std::fmt::Debug for Inner {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "EventView(as of {:?})", self.commit)
    }
}
