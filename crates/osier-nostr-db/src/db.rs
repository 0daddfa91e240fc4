//! The projection that the store calls in each write transaction.

use std::{
    borrow::Borrow,
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc, Weak,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;
use osier_core::{Entry, Item, Label, SubjectId, TopicId, Verified, WireEntry};
use osier_nostr::{
    Commit, ENTRY_KIND, Event, EventId, IMPORT_SUBJECT, groups, nip::nip09, read_item,
};
use osier_store::{ItemLocation, LogChange, LogItems, Lsn, Projection, RangeSets, Store, TopicNo};
use parking_lot::Mutex;
use redb::{ReadTransaction, ReadableTable, WriteTransaction};

use crate::{
    cache::EventCache,
    erase::repeat::Returns,
    error::{Context, EventDbError},
    index::{EventIndex, Fresh},
    layout::{key, meta, row::EntryRow},
    limit, moderation,
    offload::demote,
    schema,
    settings::Settings,
    write::{
        apply::EventWriter,
        build::read_entries,
        deferred::Epoch,
        effect,
        journal::Recorder,
        moved::{Brought, Leaving, Moves},
        postdated::is_postdated_in,
        verify::{LoggedEvent, Verifier},
    },
};

/// The event index of one store. Give it to [`osier_store::StoreOptions::projection`] before the
/// store is opened, then [attach](EventDb::attach) it.
#[derive(Debug)]
pub struct EventDb {
    settings: Settings,
    /// The expected state row: format and settings digest.
    pub(crate) state: Vec<u8>,
    pub(crate) moderation: moderation::Shared,
    pub(crate) sets: RangeSets,
    pub(crate) cache: EventCache,
    pub(crate) verifier: Verifier,
    pub(crate) journal: Recorder,
    /// The new events of recent entries, until the fan-out takes them.
    pub(crate) fresh: Mutex<BTreeMap<(TopicId, Lsn), Fresh>>,
    pub(crate) moves: Mutex<Moves>,
    /// The group events that the open transaction brings from other nodes (`GRP-8`).
    arrivals: Mutex<Vec<EventId>>,
    /// Offloaded events whose bodies turned out to be gone from the bucket.
    pub(crate) bodiless: Mutex<BTreeSet<EventId>>,
    pub(crate) returns: Mutex<Returns>,
    // The commit number of the open transaction (0 if none), and the last durable one.
    pub(crate) pending: AtomicU64,
    pub(crate) durable: AtomicU64,
    /// `None` during a transaction.
    pub(crate) epoch: Mutex<Option<Epoch>>,
    this: Weak<Self>,
}

impl EventDb {
    /// Creates an unattached index. Limits in [`Settings::compared`] are ignored.
    pub fn new(mut settings: Settings) -> Arc<Self> {
        let unlimited = |filter: osier_nostr::Filter| filter.with_limit(None);
        settings.compared = settings.compared.into_iter().map(unlimited).collect();
        Arc::new_cyclic(|this| Self {
            state: meta::state(&settings),
            moderation: moderation::Shared::default(),
            sets: RangeSets::new(schema::ORDER, schema::CHUNK),
            cache: EventCache::new(settings.cache_bytes),
            verifier: Verifier::new(),
            journal: Recorder::default(),
            fresh: Mutex::default(),
            moves: Mutex::default(),
            arrivals: Mutex::default(),
            bodiless: Mutex::default(),
            returns: Mutex::default(),
            pending: AtomicU64::new(0),
            durable: AtomicU64::new(0),
            epoch: Mutex::new(None),
            this: Weak::clone(this),
            settings,
        })
    }

    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Marks an event as verified, so that the identical bytes are not parsed or verified again
    /// when they reach the log. Bounded by [`limit::VOUCHED_BYTES_MAX`].
    pub fn mark_verified(&self, event: &Event) {
        self.verifier.vouched.insert(event);
    }

    /// Catches up with the store and returns the handle for queries (`NOS-245`). Rebuilds the index
    /// if its format or settings differ. `progress` gets the entries done and the total.
    pub fn attach(
        self: &Arc<Self>,
        store: &Store,
        progress: &mut dyn FnMut(u64, u64),
    ) -> Result<EventIndex, EventDbError> {
        let index = EventIndex {
            db: Arc::clone(self),
            store: store.clone(),
        };
        // Rows would point at text that was retracted while the index was absent.
        let is_stale = store.has_unreported_retractions().context("build")?;
        index.catch_up(is_stale, progress).context("build")?;
        if is_stale {
            store.forget_unreported_retractions().context("build")?;
        }
        index.load_groups()?;
        // A later batch may have become durable meanwhile.
        let seen = index.view()?.commit().0;
        self.durable.fetch_max(seen, Ordering::SeqCst);
        Ok(index)
    }

    /// Whether events of a topic are indexed.
    pub fn serves(&self, topic: &TopicId) -> bool {
        self.settings
            .topics
            .as_ref()
            .is_none_or(|topics| topics.contains(topic))
    }

    /// The valid events in these entries.
    pub(crate) fn verified_events(
        &self,
        topic: TopicNo,
        entries: &[(Lsn, impl Borrow<Verified<Entry>>)],
    ) -> Vec<LoggedEvent> {
        self.verifier
            .events(Some(&self.cache), &items(topic, entries))
    }

    /// Splits the postdated events off a batch read from `entries`, which are in log order.
    pub(crate) fn take_postdated(
        &self,
        batch: &mut Vec<LoggedEvent>,
        entries: &[(Lsn, impl Borrow<Verified<Entry>>)],
    ) -> Vec<Event> {
        let postdated = batch.extract_if(.., |logged| {
            is_postdated_in(&self.settings, logged, entries)
        });
        postdated.map(|logged| logged.event).collect()
    }

    /// Indexes a batch and records which events each entry added.
    pub(crate) fn index_batch(
        &self,
        txn: &WriteTransaction,
        items: &LogItems<'_>,
        topic: (TopicId, TopicNo),
        entries: &[(Lsn, impl Borrow<Verified<Entry>>)],
    ) -> Result<(), redb::Error> {
        moderation::stored(self, txn, items, entries)?;
        let mut batch = self.verified_events(topic.1, entries);
        if batch.is_empty() {
            return Ok(());
        }
        let mut writer = EventWriter::new(self, txn, items, Some(topic.1))?;
        let lsns: BTreeSet<Lsn> = batch.iter().map(|logged| logged.position.lsn).collect();
        writer.record_copies(&batch, entries)?;
        let postdated = self.take_postdated(&mut batch, entries);
        let visible = writer.insert_batch(batch, &postdated)?;
        // Before the commit, so that no snapshot is newer than the rules for reading it (`GRP-4`).
        for logged in &visible {
            self.settings.gate.observe(&logged.event);
        }
        self.note_arrivals(&visible, entries);
        // Deferred commits have taken their numbers already.
        let commit = meta::next_commit(&mut writer.tables.meta, self.durable())?;
        self.pending.store(commit.0, Ordering::SeqCst);
        let mut first: BTreeMap<Lsn, Vec<LoggedEvent>> = BTreeMap::new();
        let known = match entries {
            [(_, entry)] => self.moves.lock().arrive(topic.0, entry.borrow().hash()),
            _ => BTreeSet::new(),
        };
        for logged in visible {
            if !known.contains(&logged.event.id()) {
                first.entry(logged.position.lsn).or_default().push(logged);
            }
        }
        for lsn in lsns {
            let mut fresh = first.remove(&lsn).unwrap_or_default();
            fresh.sort_unstable_by_key(|logged| logged.position.item);
            let key = key::entry(topic.1, lsn);
            // An entry that is indexed twice keeps its first row.
            if writer.tables.entry.get(&key)?.is_none() {
                let numbers = fresh
                    .iter()
                    .filter_map(|logged| u8::try_from(logged.position.item).ok());
                let row = EntryRow {
                    commit,
                    first: numbers.collect(),
                };
                writer.tables.entry.insert(&key, row.encode().as_slice())?;
                self.keep_fresh(topic.0, lsn, commit, fresh);
            }
        }
        Ok(())
    }

    /// What this node has accepted itself has overtaken nothing.
    fn note_arrivals(
        &self,
        events: &[LoggedEvent],
        entries: &[(Lsn, impl Borrow<Verified<Entry>>)],
    ) {
        let me = self.moderation.node();
        let own = entries
            .iter()
            .filter(|(_, entry)| Some(entry.borrow().header().author()) == me);
        let own: BTreeSet<Lsn> = own.map(|(lsn, _)| *lsn).collect();
        let remote = events
            .iter()
            .filter(|logged| !own.contains(&logged.position.lsn));
        let in_groups = remote.filter(|logged| groups::is_group_event(&logged.event));
        self.arrivals
            .lock()
            .extend(in_groups.map(|logged| logged.event.id()));
    }

    fn keep_fresh(&self, topic: TopicId, lsn: Lsn, commit: Commit, batch: Vec<LoggedEvent>) {
        let mut fresh = self.fresh.lock();
        while fresh.len() >= limit::FRESH_ENTRIES_MAX {
            fresh.pop_first();
        }
        let events = batch.into_iter().map(|logged| logged.event).collect();
        fresh.insert((topic, lsn), Fresh { commit, events });
    }

    /// Remembers the events of a dropped entry that lacks text, because it may return with more.
    fn note_leaving(&self, lsn: Lsn, entry: &Entry, row: &EntryRow) {
        let id_of = |item: &Item| Some(read_item(item.bytes()?).ok()?.claimed_id());
        let items = entry.items();
        let first = row
            .first
            .iter()
            .filter_map(|number| items.get(usize::from(*number)));
        self.moves.lock().leave(Leaving {
            hash: entry.hash(),
            lsn,
            held: items.iter().filter_map(id_of).collect(),
            brought: Brought {
                commit: row.commit,
                ids: first.filter_map(id_of).collect(),
            },
        });
    }

    /// The last durable commit.
    pub(crate) fn durable(&self) -> Commit {
        Commit(self.durable.load(Ordering::SeqCst))
    }
}

impl Projection for EventDb {
    fn catches_up(&self) -> bool {
        true
    }

    fn invalidate(&self) {
        let epoch = self.epoch.lock().take();
        drop(epoch);
    }

    fn defer(
        &self,
        store: &Store,
        (topic, number): (TopicId, TopicNo),
        entries: &[(Lsn, &Verified<Entry>)],
    ) -> Option<Box<dyn FnOnce() + '_>> {
        let served = if self.serves(&topic) { entries } else { &[] };
        let events = self.this.upgrade()?.deferrable(store, number, served)?;
        Some(Box::new(move || self.add_deferred(topic, events)))
    }

    fn ended(&self, committed: bool) {
        *self.epoch.lock() = Some(Epoch::default());
        self.journal.end_transaction();
        self.arrivals.lock().clear();
        self.moves.lock().end_transaction();
        let pending = self.pending.swap(0, Ordering::SeqCst);
        // The commit number is published only now, so that a rollback leaves no trace of it.
        if committed && pending > 0 {
            self.durable.store(pending, Ordering::SeqCst);
        }
        self.moderation.ended(committed);
    }

    fn stored(
        &self,
        change: &LogChange<'_>,
        entries: &[(Lsn, &Verified<Entry>)],
    ) -> Result<(), redb::Error> {
        let Some((first, _)) = entries.first() else {
            return Ok(());
        };
        if !self.serves(&change.topic()) {
            return Ok(());
        }
        // An index of another format or other settings is rebuilt when it is attached.
        if !meta::is_current(change.txn(), &self.state)? {
            return Ok(());
        }
        let topic = (change.topic(), change.number());
        self.index_batch(change.txn(), change.items(), topic, entries)?;
        let last = entries.last().map_or(*first, |last| last.0);
        advance(change.txn(), change.number(), *first, last)
    }

    fn linked(&self, topic: TopicId, holes: u64) {
        let arrivals = std::mem::take(&mut *self.arrivals.lock());
        let held_back = self.settings.gate.held_back();
        held_back.observe_commit(topic, arrivals, holes);
    }

    fn dropped(
        &self,
        change: &LogChange<'_>,
        entries: &[(Lsn, WireEntry)],
    ) -> Result<(), redb::Error> {
        if !self.serves(&change.topic()) || !meta::is_current(change.txn(), &self.state)? {
            return Ok(());
        }
        let mut writer = EventWriter::new(self, change.txn(), change.items(), None)?;
        meta::set_pruned(&mut writer.tables.meta)?;
        let mut last_row = None;
        for (lsn, _) in entries {
            let key = key::entry(change.number(), *lsn);
            let row = writer.tables.entry.remove(&key)?;
            last_row = row.map(|row| EntryRow::decode(row.value())).transpose()?;
        }
        let entries = read_entries(entries)?;
        if let ([(lsn, entry)], Some(row)) = (&entries[..], last_row)
            && !entry.has_all_text()
        {
            self.note_leaving(*lsn, entry, &row);
        }
        moderation::dropped(change.txn(), &entries)?;
        for (position, item) in items(change.number(), &entries) {
            // No need to verify: no row points at the position of a forged event.
            if let Ok(event) = read_item(&item) {
                let event = event.trust_stored();
                writer.forget_copy(&event, &position, change.is_revocation())?;
                writer.dropped(&event, &position)?;
                if change.is_revocation() {
                    self.journal.record_deletion(&event);
                }
            }
        }
        Ok(())
    }

    /// The events leave the index like pruned ones, and their effects stay (`RET-9`).
    fn retracted(
        &self,
        change: &LogChange<'_>,
        lsn: Lsn,
        entry: &Entry,
    ) -> Result<(), redb::Error> {
        if entry.header().kind() != ENTRY_KIND
            || !self.serves(&change.topic())
            || !meta::is_current(change.txn(), &self.state)?
        {
            return Ok(());
        }
        let topic = change.number();
        let is_offloaded = change.items().is_offloaded(topic, lsn)?;
        let mut writer = EventWriter::new(self, change.txn(), change.items(), None)?;
        meta::set_pruned(&mut writer.tables.meta)?;
        writer.tables.entry.remove(&key::entry(topic, lsn))?;
        for (body, item) in entry.items().iter().zip(0_u16..) {
            let Some(Ok(event)) = body.bytes().map(|bytes| read_item(bytes)) else {
                continue;
            };
            // No need to verify: no row points at the position of a forged event.
            let event = event.trust_stored();
            let position = ItemLocation { topic, lsn, item };
            writer.forget_copy(&event, &position, false)?;
            writer.dropped(&event, &position)?;
            self.journal.record_deletion(&event);
            if is_offloaded {
                // The review finds that the body is gone, and removes the compact rows.
                writer.mark_offloaded(&event.id())?;
            }
        }
        Ok(())
    }

    fn cleans_up(&self, entry: &Entry) -> bool {
        let is_removal = |item| {
            read_item(item).is_ok_and(|event| nip09::is_exempt_removal(&event.trust_stored()))
        };
        // An import that has filled the topic must still be able to end.
        if let Some(label) = Label::of(entry) {
            return label.subject == SubjectId::of_name(IMPORT_SUBJECT);
        }
        entry.header().kind() == ENTRY_KIND
            && entry
                .items()
                .iter()
                .all(|item| item.bytes().is_some_and(|bytes| is_removal(bytes)))
    }

    fn pins(&self, entry: &Entry) -> bool {
        demote::pins(&self.settings, entry)
    }

    fn offloaded(
        &self,
        change: &LogChange<'_>,
        entries: &[(Lsn, Verified<Entry>)],
    ) -> Result<(), redb::Error> {
        if !self.serves(&change.topic()) || !meta::is_current(change.txn(), &self.state)? {
            return Ok(());
        }
        EventWriter::new(self, change.txn(), change.items(), None)?.demote(change.number(), entries)
    }

    /// Copies the effects, which a pruned log cannot reproduce (`NOS-247`).
    fn back_up(&self, from: &ReadTransaction, to: &WriteTransaction) -> Result<u64, redb::Error> {
        let rows = effect::copy(from, to)?;
        if rows > 0 {
            meta::set_pruned(&mut to.open_table(schema::meta)?)?;
        }
        Ok(rows)
    }
}

/// The bodies in Nostr entries, with their positions, in order.
pub(crate) fn items(
    topic: TopicNo,
    entries: &[(Lsn, impl Borrow<Verified<Entry>>)],
) -> Vec<(ItemLocation, Bytes)> {
    let mut items: Vec<(ItemLocation, Bytes)> = Vec::new();
    for (lsn, entry) in entries {
        let lsn = *lsn;
        let entry = entry.borrow();
        if entry.header().kind() != ENTRY_KIND {
            continue;
        }
        for (body, item) in entry.items().iter().zip(0_u16..) {
            let position = ItemLocation { topic, lsn, item };
            items.extend(body.bytes().map(|bytes| (position, bytes.clone())));
        }
    }
    items
}

/// Advances a topic's indexed position, unless that would skip entries.
fn advance(
    txn: &WriteTransaction,
    topic: TopicNo,
    first: Lsn,
    last: Lsn,
) -> Result<(), redb::Error> {
    let mut table = txn.open_table(schema::topic)?;
    if indexed_through(&table, topic)?.get() + 1 == first.get() {
        table.insert(&topic.get().to_be_bytes(), &last.get().to_be_bytes())?;
    }
    Ok(())
}

/// The position through which a topic's log is indexed.
pub(crate) fn indexed_through(
    table: &impl ReadableTable<&'static [u8; 4], &'static [u8; 8]>,
    topic: TopicNo,
) -> Result<Lsn, redb::Error> {
    let row = table.get(&topic.get().to_be_bytes())?;
    Ok(Lsn::new(
        row.map_or(0, |row| u64::from_be_bytes(*row.value())),
    ))
}
