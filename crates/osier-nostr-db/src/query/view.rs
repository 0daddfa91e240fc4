//! Consistent snapshots of the index.

use std::sync::Arc;

use osier_nostr::{
    Commit, CountAnswer, Event, EventId, Filter, Hidden, Page, Published, Seconds, hidden_from_all,
    nip::nip17::Viewer,
};
use osier_store::{ItemReader, RangeSet, Store};
use parking_lot::Mutex;
use redb::{ReadTransaction, ReadableTable};

use crate::{
    db::EventDb,
    error::{Cause, Context, EventDbError},
    layout::{
        meta,
        row::{EventRow, damaged},
    },
    offload::OffloadTables,
    query::{collect::RecordCollector, count::Count, records::Records, scan::Scan, withheld::Gaps},
    schema::ReadTables,
    write::{apply::read_event, deferred::Deferred},
};

/// The index at one durable commit. Clones share the snapshot. It pins disk pages, so the file
/// grows while it lives. Viewers must use [`crate::Settings::gate`].
#[derive(Debug, Clone)]
pub struct EventView {
    snapshot: Arc<Snapshot>,
}

pub(crate) struct Snapshot {
    pub(crate) db: Arc<EventDb>,
    pub(crate) txn: ReadTransaction,
    pub(crate) tables: ReadTables,
    pub(crate) items: ItemReader,
    pub(crate) offloaded: Option<OffloadTables<ReadTransaction>>,
    pub(crate) commit: Commit,
    /// The time through which expired events have been purged.
    pub(crate) purged: Seconds,
    /// Later events, up to the next transaction.
    pub(crate) deferred: Arc<Mutex<Deferred>>,
    /// Whether the index is up to date with the log.
    pub(crate) is_caught_up: bool,
    pub(crate) gaps: Gaps,
}

/// Whether an event may be appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    /// Neither indexed nor hidden.
    New,
    /// Already indexed.
    Duplicate,
    /// It would never be served (`NOS-32`).
    Hidden(Hidden),
}

impl Admission {
    /// The publisher's answer, or `None` if the event should be appended.
    pub fn answer(self) -> Option<Published> {
        match self {
            Self::New => None,
            Self::Duplicate => Some(Published::Duplicate),
            Self::Hidden(hidden) => Some(Published::Refused(hidden.reason())),
        }
    }
}

impl EventView {
    pub(crate) fn open(db: &Arc<EventDb>, store: &Store) -> Result<Self, Cause> {
        store.apply_deferred()?;
        db.shared_view(store)
    }

    pub(crate) fn read(
        db: &Arc<EventDb>,
        store: &Store,
        deferred: Arc<Mutex<Deferred>>,
    ) -> Result<Self, Cause> {
        let txn = store.begin_read()?;
        let tables = ReadTables::open(&txn)?;
        let snapshot = Arc::new(Snapshot {
            db: Arc::clone(db),
            items: ItemReader::open(&txn)?.with_buckets(store),
            offloaded: OffloadTables::open(&txn)?,
            commit: meta::commit(&tables.meta)?,
            purged: meta::purged(&tables.meta)?,
            is_caught_up: !meta::is_behind(&tables.meta)?,
            gaps: Gaps::default(),
            deferred,
            tables,
            txn,
        });
        Ok(Self { snapshot })
    }

    pub(crate) fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// The last commit in the snapshot.
    pub fn commit(&self) -> Commit {
        self.snapshot.commit
    }

    /// False while the index lags the log (`NOS-60`). Then no scan is drained and counts are
    /// approximate.
    pub fn is_caught_up(&self) -> bool {
        self.snapshot.is_caught_up
    }

    /// Whether any event is indexed, whoever may see it.
    pub fn has_events(&self) -> Result<bool, EventDbError> {
        let first = self.snapshot.tables.event.first();
        Ok(first.context("read an event of")?.is_some())
    }

    /// Whether an event may be appended. Does not consider other events in the same batch.
    pub fn admit(&self, event: &Event, now: Seconds) -> Result<Admission, EventDbError> {
        let doing = "look an event up in";
        // The index would drop an event that expired by then, even if the clock has been set back.
        let now = now.max(self.snapshot.purged);
        if let Some(hidden) = hidden_from_all(event, &self.snapshot.tables, now).context(doing)? {
            return Ok(Admission::Hidden(hidden));
        }
        let offloaded = self
            .snapshot
            .offloaded_positions(&event.id())
            .context(doing)?;
        if !offloaded.is_empty()
            || self
                .snapshot
                .deferred
                .lock()
                .events
                .contains_key(&event.id())
        {
            return Ok(Admission::Duplicate);
        }
        match self.snapshot.row(&event.id()).context(doing)? {
            Some(_) => Ok(Admission::Duplicate),
            None => Ok(Admission::New),
        }
    }

    /// The event with this id, if it is indexed and visible to the viewer.
    pub fn get(
        &self,
        id: &EventId,
        viewer: &Viewer,
        now: Seconds,
    ) -> Result<Option<Event>, EventDbError> {
        let doing = "read an event of";
        let Some(row) = self.snapshot.row(id).context(doing)? else {
            let offloaded = self.snapshot.load_offloaded(id, now).context(doing)?;
            return Ok(offloaded.filter(|event| viewer.sees(event)));
        };
        if row.expires.is_expired(now) {
            return Ok(None);
        }
        let event = self.snapshot.load(id).context(doing)?;
        let is_shown = viewer.sees(&event) && !self.snapshot.withholds(&event).context(doing)?;
        Ok(is_shown.then_some(event))
    }

    /// Starts a lazy scan: newest first, then lowest id, without duplicates (`NOS-202`).
    pub fn scan(&self, pages: Vec<Page>, viewer: &Viewer, now: Seconds) -> Scan {
        Scan::new(self.clone(), pages, viewer, now)
    }

    /// Starts a lazy count of the filters' union (`NOS-230`). A single filter with a tag and no
    /// limit also gets a sketch.
    ///
    /// Index rows suffice for one condition besides kinds and times; otherwise events are loaded. A
    /// sketch over several tag values loads them too, and is omitted if there are too many.
    pub fn start_count(&self, filters: Vec<Filter>, viewer: &Viewer, now: Seconds) -> Count {
        Count::new(self.clone(), filters, viewer, now)
    }

    /// Runs [`Self::start_count`] to completion without yielding.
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

    /// Starts collecting the set for a NIP-77 session (`NOS-80`). If that needs more than `cap`
    /// items in memory, [`Records::gathered`] is `None` and the set cannot be read. Items in an
    /// order index don't count towards the cap.
    pub fn start_records(
        &self,
        filter: Filter,
        viewer: &Viewer,
        now: Seconds,
        cap: u64,
    ) -> RecordCollector {
        RecordCollector::new(self.clone(), filter, viewer, now, cap)
    }

    /// Runs [`Self::start_records`] to completion without yielding.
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

impl Snapshot {
    pub(crate) fn row(&self, id: &EventId) -> Result<Option<EventRow>, redb::Error> {
        self.tables.event_row(id)
    }

    /// Loads an event that must be indexed.
    pub(crate) fn load(&self, id: &EventId) -> Result<Event, redb::Error> {
        if let Some(event) = self.db.cache.get(id) {
            return Ok(event);
        }
        let row = self.row(id)?.ok_or_else(|| damaged("an indexed event"))?;
        let event = read_event(&self.items, row.position)?;
        self.db.cache.insert(&event);
        Ok(event)
    }

    pub(crate) fn set(&self, set: u32) -> Result<RangeSet, redb::Error> {
        let version = self.tables.version_of_set(set)?;
        self.db.sets.open(&self.txn, set, version)
    }
}

impl std::fmt::Debug for Snapshot {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "EventView(as of {:?})", self.commit)
    }
}
