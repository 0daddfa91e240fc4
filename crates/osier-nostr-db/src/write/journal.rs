//! Lets the full-text index follow this one from another thread (`NOS-50`).
//!
//! The journal only names the events that may have entered or left. The follower looks each one up,
//! so order, repeats and aborted transactions don't matter. The journal is kept in memory: after a
//! start or an overflow, the follower compares its ids with [`EventView::ids_with_prefix`].

use std::{mem::take, sync::Arc};

use osier_nostr::{Event, EventId, EventKind, Hidden};
use parking_lot::Mutex;
use redb::ReadableTable;

use crate::{
    db::EventDb,
    error::{Context, EventDbError},
    index::EventIndex,
    layout::row::EventRow,
    query::view::EventView,
    write::{
        apply::{EventWriter, read_event},
        verify::LoggedEvent,
    },
};

/// The follower's end of the journal. Nothing is recorded once it is dropped.
#[derive(Debug)]
pub(crate) struct Journal(Arc<EventDb>);

#[derive(Debug, Clone, Default)]
pub(crate) struct Changes {
    pub(crate) added: Vec<EventId>,
    /// Replaced, expired or pruned events.
    pub(crate) outdated: Vec<EventId>,
    /// Events that their authors deleted, or whose entries were retracted or revoked.
    pub(crate) deleted: Vec<EventId>,
    /// Events that moderators removed.
    pub(crate) removed: Vec<EventId>,
    /// Other events may have changed too.
    pub(crate) has_gap: bool,
}

/// The writer's end of the journal.
#[derive(Debug, Default)]
pub(crate) struct Recorder(Mutex<Option<Recording>>);

#[derive(Debug)]
struct Recording {
    follows: fn(EventKind) -> bool,
    /// From the open transaction.
    open: Changes,
    ready: Changes,
    /// Handed to the follower, but not acknowledged.
    taken: Changes,
}

impl EventIndex {
    /// Starts recording changes to events of some kinds. An index has one journal at a time.
    pub(crate) fn journal(&self, follows: fn(EventKind) -> bool) -> Result<Journal, EventDbError> {
        // Within a transaction, so that no other is left half recorded.
        let started = self.store.project("follow the event index of", |_, _| {
            *self.db.journal.0.lock() = Some(Recording {
                follows,
                open: Changes::default(),
                ready: Changes::default(),
                taken: Changes::default(),
            });
            Ok(Journal(Arc::clone(&self.db)))
        });
        started.context("follow")
    }
}

impl Journal {
    /// The unacknowledged changes of finished transactions. Later views reflect them.
    pub(crate) fn take(&self) -> Changes {
        self.0.journal.with(|recording| {
            recording.taken.append(take(&mut recording.ready));
            recording.taken.clone()
        })
    }

    /// Forgets the changes that were taken.
    pub(crate) fn acknowledge(&self) {
        self.0
            .journal
            .with(|recording| recording.taken = Changes::default());
    }

    /// The newest `max` unacknowledged additions, and whether there are no others. Includes the
    /// open transaction, whose commit a view can see before the journal hears of it.
    pub(crate) fn backlog(&self, max: usize) -> (Vec<EventId>, bool) {
        self.0.journal.with(|recording| {
            let stages = [&recording.taken, &recording.ready, &recording.open];
            let mut added = stages.iter().flat_map(|stage| &stage.added).rev();
            let newest = added.by_ref().take(max).copied().collect();
            let has_gap = stages.iter().any(|stage| stage.has_gap);
            (newest, added.next().is_none() && !has_gap)
        })
    }
}

impl Drop for Journal {
    fn drop(&mut self) {
        *self.0.journal.0.lock() = None;
    }
}

impl Changes {
    fn append(&mut self, other: Self) {
        self.has_gap |= other.has_gap;
        for (list, more) in [
            (&mut self.added, other.added),
            (&mut self.outdated, other.outdated),
            (&mut self.deleted, other.deleted),
            (&mut self.removed, other.removed),
        ] {
            let room = IDS_MAX - list.len();
            self.has_gap |= more.len() > room;
            list.extend(more.into_iter().take(room));
        }
    }
}

impl Recorder {
    pub(crate) fn end_transaction(&self) {
        self.with(|recording| recording.ready.append(take(&mut recording.open)));
    }

    /// Records that the open transaction changes events without naming them.
    pub(crate) fn record_gap(&self) {
        self.with(|recording| recording.open.has_gap = true);
    }

    /// Records that the text of an event must go, although no request has hidden it.
    pub(crate) fn record_deletion(&self, event: &Event) {
        self.with(|recording| {
            if (recording.follows)(event.kind()) {
                recording.open.append(Changes {
                    deleted: vec![event.id()],
                    ..Changes::default()
                });
            }
        });
    }

    fn with<T: Default>(&self, run: impl FnOnce(&mut Recording) -> T) -> T {
        self.0.lock().as_mut().map_or_default(run)
    }
}

impl EventWriter<'_> {
    pub(crate) fn journal(
        &self,
        added: &[LoggedEvent],
        removed: &[Event],
    ) -> Result<(), redb::Error> {
        let Some(follows) = self.db.journal.with(|recording| Some(recording.follows)) else {
            return Ok(());
        };
        let added = added.iter().filter(|logged| follows(logged.event.kind()));
        let mut changes = Changes {
            added: added.map(|logged| logged.event.id()).collect(),
            ..Changes::default()
        };
        for event in removed.iter().filter(|event| follows(event.kind())) {
            let list = match self.hidden(event)? {
                None | Some(Hidden::Replaced | Hidden::Expired) => &mut changes.outdated,
                Some(Hidden::Deleted | Hidden::Vanished) => &mut changes.deleted,
                Some(_) => &mut changes.removed,
            };
            list.push(event.id());
        }
        self.db
            .journal
            .with(|recording| recording.open.append(changes));
        Ok(())
    }
}

impl EventView {
    /// The indexed events of some kinds whose ids start with this byte, whoever may see them.
    pub(crate) fn ids_with_prefix(
        &self,
        prefix: u8,
        follows: fn(EventKind) -> bool,
    ) -> Result<Vec<EventId>, EventDbError> {
        let doing = "list the events of";
        let mut from = [0; 32];
        let mut to = [0xff; 32];
        from[0] = prefix;
        to[0] = prefix;
        let table = &self.snapshot().tables.event;
        let mut ids = Vec::new();
        for row in table.range(&from..=&to).context(doing)? {
            let (id, row) = row.context(doing)?;
            if follows(EventRow::decode(row.value()).context(doing)?.kind) {
                ids.push(EventId::from_bytes(*id.value()));
            }
        }
        Ok(ids)
    }

    /// An indexed event, whoever may see it. Bypasses the cache, which a rebuild would flush.
    pub(crate) fn get_ungated(&self, id: &EventId) -> Result<Option<Event>, EventDbError> {
        let doing = "read an event of";
        let row = self.snapshot().row(id).context(doing)?;
        let event = row.map(|row| read_event(&self.snapshot().items, row.position));
        event.transpose().context(doing)
    }
}

/// Ids per list of [`Changes`]: a second or two of indexing. Beyond it: a gap. The lists are
/// separate so that a bulk import cannot crowd out a removal.
const IDS_MAX: usize = 32_768;
