//! The view that readers share between two transactions, and the events that became durable
//! meanwhile (`STO-24`).
//!
//! Only new, visible events without effects are deferred. So the shared view still decides
//! admission, and they can be delivered without a look at the tables.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering},
};

use osier_core::{Entry, TopicId, Verified};
use osier_nostr::{Class, Commit, Event, EventId, effects, moderation};
use osier_store::{Lsn, Store, TopicNo};
use parking_lot::Mutex;

use crate::{
    db::EventDb,
    error::Cause,
    index::Fresh,
    query::view::{Admission, EventView},
    write::verify::LoggedEvent,
};

/// The time from the end of one transaction to the start of the next.
#[derive(Debug, Default, Clone)]
pub(crate) struct Epoch {
    /// Opened on first use.
    view: Option<EventView>,
    deferred: Arc<Mutex<Deferred>>,
}

/// Bounded by the store's backlog.
#[derive(Debug, Default)]
pub(crate) struct Deferred {
    pub(crate) events: BTreeMap<EventId, Event>,
    /// The commit of the newest.
    last: Option<Commit>,
    pub(crate) entries: BTreeMap<(TopicId, Lsn), Fresh>,
}

impl Deferred {
    /// The events with these ids, and the commit up to which that list is complete. `None` if tables at the commit
    /// `applied` have them all, because a later transaction may have deleted some.
    pub(crate) fn look_up<'a>(
        &self,
        ids: impl Iterator<Item = &'a EventId>,
        applied: Commit,
    ) -> Option<(BTreeMap<EventId, Event>, Commit)> {
        let last = self.last.filter(|last| *last > applied)?;
        let found = ids.filter_map(|id| Some((*id, self.events.get(id)?.clone())));
        Some((found.collect(), last))
    }
}

impl EventDb {
    /// A view that has every durable event either in its tables or among its deferred ones.
    pub(crate) fn shared_view(self: &Arc<Self>, store: &Store) -> Result<EventView, Cause> {
        if let Some(view) = self
            .epoch
            .lock()
            .as_ref()
            .and_then(|epoch| epoch.view.clone())
        {
            return Ok(view);
        }
        // First, because it ends the epoch.
        store.apply_deferred()?;
        let deferred = self.epoch.lock().clone().unwrap_or_default().deferred;
        let view = EventView::read(self, store, Arc::clone(&deferred))?;
        // A transaction may have begun since the view was read. Share it only within the same
        // epoch.
        if let Some(epoch) = &mut *self.epoch.lock()
            && Arc::ptr_eq(&epoch.deferred, &deferred)
        {
            epoch.view = Some(view.clone());
        }
        Ok(view)
    }

    pub(crate) fn are_deferred(&self, topic: TopicId, after: Lsn, upto: Lsn) -> bool {
        let Some(epoch) = &*self.epoch.lock() else {
            return false;
        };
        let deferred = epoch.deferred.lock();
        (after.get() + 1..=upto.get())
            .all(|lsn| deferred.entries.contains_key(&(topic, Lsn::new(lsn))))
    }

    /// The events of these entries, if all of them can be deferred.
    pub(crate) fn deferrable(
        self: &Arc<Self>,
        store: &Store,
        topic: TopicNo,
        entries: &[(Lsn, &Verified<Entry>)],
    ) -> Option<Vec<LoggedEvent>> {
        if entries
            .iter()
            .any(|(_, entry)| entry.header().kind() == moderation::ENTRY_KIND)
        {
            return None;
        }
        let events = self.verified_events(topic, entries);
        if events.is_empty() {
            return Some(events);
        }
        // The transaction that indexes them later need not check the signatures again.
        for logged in &events {
            self.mark_verified(&logged.event);
        }
        // After an error the commit takes the direct path, which reports it.
        let view = self.shared_view(store).ok()?;
        let purged = view.snapshot().purged;
        let mut ids = BTreeSet::new();
        let is_plain = |LoggedEvent { event, .. }: &LoggedEvent| {
            event.kind().class() == Class::Regular
                && !event.kind().is_removal()
                && effects(event, &self.settings().urls).is_empty()
                && ids.insert(event.id())
                && matches!(view.admit(event, purged), Ok(Admission::New))
        };
        // Without a commit number, the index may be outdated and not yet attached.
        (self.durable() > Commit(0) && events.iter().all(is_plain)).then_some(events)
    }

    /// Records that deferred events have become durable.
    pub(crate) fn add_deferred(&self, topic: TopicId, events: Vec<LoggedEvent>) {
        if events.is_empty() {
            return;
        }
        let commit = Commit(self.durable.fetch_add(1, Ordering::SeqCst) + 1);
        let Some(epoch) = &*self.epoch.lock() else {
            return;
        };
        let mut deferred = epoch.deferred.lock();
        deferred.last = Some(commit);
        for LoggedEvent { event, position } in events {
            deferred.events.insert(event.id(), event.clone());
            let fresh = Fresh {
                commit,
                events: Vec::new(),
            };
            deferred
                .entries
                .entry((topic, position.lsn))
                .or_insert(fresh)
                .events
                .push(event);
        }
    }
}
