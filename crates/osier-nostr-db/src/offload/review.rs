//! Removes offloaded copies that have become hidden, or that no longer stand for anything in a
//! bucket.

use std::{collections::BTreeSet, mem::take, ops::Bound};

use osier_nostr::{Event, EventId, EventKind, Seconds};
use osier_store::{ItemLocation, LogItems, TopicNo};
use redb::{ReadableTable, WriteTransaction};

use super::{OffloadTables, OffloadedCopy, TOPICS, fingerprint, fingerprints, position, slot};
use crate::{
    error::{Cause, Context, EventDbError},
    index::EventIndex,
    layout::{
        key::{self, Facet, concat, part},
        meta,
    },
    query::{
        cursor::Window,
        view::{EventView, Snapshot},
    },
    write::apply::EventWriter,
};

const DOING: &str = "review offloaded events of";

/// Events per transaction. Each may take a request to the bucket first.
const STEP_EVENTS: usize = 64;

/// Rows visited per transaction after a topic was left or recalled.
const SWEEP_ROWS: usize = 16_384;

/// A retained copy has no compact rows, so only its position counts.
fn review_of_retained(position: &ItemLocation) -> [u8; 57] {
    concat(&[&[0; 44], &key::position(position)])
}

impl Snapshot {
    /// Whether a retained copy is offloaded, and has yet to be read back for effects that have arrived since.
    pub(crate) fn awaits_review(&self, position: &ItemLocation) -> Result<bool, redb::Error> {
        let Some(offloaded) = &self.offloaded else {
            return Ok(false);
        };
        let review = offloaded.reviews.get(&review_of_retained(position))?;
        Ok(review.is_some())
    }
}

impl<'a> EventWriter<'a> {
    /// Collects the offloaded events that may have a facet.
    pub(crate) fn collect_offloaded_ids(
        &self,
        facet: &Facet,
        window: Window,
        kind: Option<EventKind>,
        found: &mut BTreeSet<EventId>,
    ) -> Result<(), redb::Error> {
        if let Some(offloaded) = self.existing_offload_tables()? {
            let mut copies = offloaded.posted(fingerprint(facet), window)?;
            copies.retain(|copy| kind.is_none_or(|kind| kind == copy.row.kind));
            found.extend(copies.iter().map(|copy| copy.version().id));
        }
        Ok(())
    }

    /// Marks the offloaded copies of an event that may have become hidden. Returns those not yet
    /// marked.
    pub(crate) fn mark_offloaded(&self, id: &EventId) -> Result<Vec<OffloadedCopy>, redb::Error> {
        let mut marked = Vec::new();
        if let Some(mut offloaded) = self.existing_offload_tables()? {
            for copy in offloaded.of_event(id)? {
                if offloaded
                    .reviews
                    .insert(&copy.review(Seconds::ZERO), ())?
                    .is_none()
                {
                    marked.push(copy);
                }
            }
        }
        Ok(marked)
    }

    /// Marks a retained copy that is offloaded.
    pub(crate) fn review_later(&self, position: &ItemLocation) -> Result<(), redb::Error> {
        OffloadTables::create(self.txn)?
            .reviews
            .insert(&review_of_retained(position), ())?;
        Ok(())
    }

    pub(super) fn edit_offloaded_topics(
        &mut self,
        edit: impl FnOnce(&mut BTreeSet<TopicNo>) -> bool,
    ) -> Result<(), redb::Error> {
        let mut topics = offloaded_topics(&self.tables.meta)?;
        if edit(&mut topics) {
            let row: Vec<u8> = topics
                .iter()
                .flat_map(|topic| topic.get().to_be_bytes())
                .collect();
            self.tables.meta.insert(TOPICS, row.as_slice())?;
        }
        Ok(())
    }

    fn existing_offload_tables(
        &self,
    ) -> Result<Option<OffloadTables<&'a WriteTransaction>>, redb::Error> {
        let exists = self.tables.meta.get(TOPICS)?.is_some();
        Ok(exists
            .then(|| OffloadTables::create(self.txn))
            .transpose()?)
    }

    /// Settles a review, given the event if its body still exists.
    fn settle(&mut self, review: &[u8; 57], event: Option<&Event>) -> Result<(), redb::Error> {
        let mut offloaded = OffloadTables::create(self.txn)?;
        let key = part(review, 8);
        offloaded.reviews.remove(review)?;
        let Some(event) = event else {
            offloaded.copies.remove(&key)?;
            return Ok(());
        };
        let Some(hidden) = self.hidden(event)? else {
            return Ok(());
        };
        offloaded.copies.remove(&key)?;
        // Copies in one slot may share postings. A surplus one does no harm.
        if offloaded.in_slot(slot(&key))?.is_empty() {
            for fingerprint in fingerprints(self.db.settings(), event) {
                offloaded
                    .postings
                    .remove(&concat(&[&fingerprint, &slot(&key)]))?;
            }
        }
        self.forget_retained(event, &position(&key))?;
        self.purge_copies(event, hidden, &[position(&key)])
    }

    /// Advances the purge time, unless an event on disk has expired since the last purge.
    fn advance_purged(&mut self, now: Seconds) -> Result<bool, redb::Error> {
        let next = self
            .tables
            .expiry
            .first()?
            .map(|row| u64::from_be_bytes(part(row.0.value(), 0)));
        if next.is_some_and(|next| next <= now.get()) {
            return Ok(false);
        }
        self.purged = self.purged.max(now);
        meta::set_purged(&mut self.tables.meta, self.purged)?;
        Ok(true)
    }
}

impl EventIndex {
    /// Queues the bodies of hidden offloaded events for dropping. Queries already hide them. Blocks
    /// on the bucket. Call it after [`Self::purge`].
    pub fn review_offloaded(&self, now: Seconds) -> Result<(), EventDbError> {
        self.mark_bodiless().context(DOING)?;
        while self.review_step(now).context(DOING)? {}
        while let Some(topic) = self.former_offloaded_topic().context(DOING)? {
            self.index_again(topic).context(DOING)?;
            self.sweep(topic).context(DOING)?;
        }
        Ok(())
    }

    /// Marks the events whose bodies a query found to be gone from the bucket.
    fn mark_bodiless(&self) -> Result<(), Cause> {
        let ids = take(&mut *self.db.bodiless.lock());
        if ids.is_empty() {
            return Ok(());
        }
        self.edit_offload_tables(|writer| {
            ids.iter()
                .try_for_each(|id| writer.mark_offloaded(id).map(drop))
        })
    }

    /// Returns whether it settled any review.
    fn review_step(&self, now: Seconds) -> Result<bool, Cause> {
        let view = EventView::open(&self.db, &self.store)?;
        let mut due = Vec::new();
        if let Some(offloaded) = &view.snapshot().offloaded {
            let last = concat(&[&now.get().to_be_bytes(), &[0xff; 49]]);
            for row in offloaded.reviews.range(..=&last)?.take(STEP_EVENTS) {
                let review = *row?.0.value();
                due.push((review, view.snapshot().fetch(position(&part(&review, 8)))?));
            }
        }
        drop(view);
        if due.is_empty() {
            return Ok(false);
        }
        self.edit_offload_tables(|writer| {
            if !writer.advance_purged(now)? {
                return Ok(false);
            }
            for (review, event) in &due {
                writer.settle(review, event.as_ref())?;
            }
            Ok(true)
        })
    }

    /// A topic that has offloaded copies although it was left, or has recalled its entries
    /// (`TIE-3`).
    fn former_offloaded_topic(&self) -> Result<Option<TopicNo>, Cause> {
        let view = EventView::open(&self.db, &self.store)?;
        for topic in offloaded_topics(&view.snapshot().tables.meta)? {
            if !self.store.has_offloaded(topic)? {
                return Ok(Some(topic));
            }
        }
        Ok(None)
    }

    /// Gives recalled events their full rows. Those take precedence over the compact ones.
    fn index_again(&self, topic: TopicNo) -> Result<(), Cause> {
        let key = topic.get().to_be_bytes();
        self.edit_offload_tables(|writer| Ok(writer.tables.topic.remove(&key).map(drop)?))?;
        self.catch_up(false, &mut |_, _| {}).map(drop)
    }

    /// Removes a topic's copies, then every posting that leads nowhere. Spares those of entries
    /// that were offloaded again meanwhile.
    fn sweep(&self, topic: TopicNo) -> Result<(), Cause> {
        self.in_steps(|offloaded, items, after| {
            let keys = keys_after(&offloaded.copies, after)?;
            for key in keys.iter().filter(|key| position(key).topic == topic) {
                if !items.is_offloaded(topic, position(key).lsn)? {
                    offloaded.copies.remove(key)?;
                }
            }
            Ok(keys.last().copied())
        })?;
        self.in_steps(|offloaded, _, after| {
            let keys = keys_after(&offloaded.postings, after)?;
            for key in &keys {
                if offloaded.in_slot(part(key, 4))?.is_empty() {
                    offloaded.postings.remove(key)?;
                }
            }
            Ok(keys.last().copied())
        })?;
        if self.store.has_offloaded(topic)? {
            return Ok(());
        }
        self.edit_offload_tables(|writer| {
            writer.edit_offloaded_topics(|topics| topics.remove(&topic))
        })
    }

    /// Runs one transaction after another, each from the key that the last one returned.
    fn in_steps<const N: usize>(
        &self,
        step: impl Fn(
            &mut OffloadTables<&WriteTransaction>,
            &LogItems<'_>,
            &[u8; N],
        ) -> Result<Option<[u8; N]>, redb::Error>,
    ) -> Result<(), Cause> {
        let mut next = Some([0; N]);
        while let Some(after) = next {
            next = self.edit_offload_tables(|writer| {
                step(
                    &mut OffloadTables::create(writer.txn)?,
                    writer.items,
                    &after,
                )
            })?;
        }
        Ok(())
    }

    fn edit_offload_tables<T>(
        &self,
        edit: impl FnOnce(&mut EventWriter<'_>) -> Result<T, redb::Error>,
    ) -> Result<T, Cause> {
        Ok(self.store.project(DOING, |txn, items| {
            edit(&mut EventWriter::new(&self.db, txn, items, None)?)
        })?)
    }
}

fn keys_after<const N: usize, V: redb::Value + 'static>(
    table: &impl ReadableTable<&'static [u8; N], V>,
    after: &[u8; N],
) -> redb::Result<Vec<[u8; N]>> {
    let rows = table.range((Bound::Excluded(after), Bound::Unbounded))?;
    rows.take(SWEEP_ROWS)
        .map(|row| Ok(*row?.0.value()))
        .collect()
}

fn offloaded_topics(
    meta: &impl ReadableTable<&'static str, &'static [u8]>,
) -> redb::Result<BTreeSet<TopicNo>> {
    let row = meta.get(TOPICS)?;
    let numbers = row.iter().flat_map(|row| row.value().as_chunks().0);
    Ok(numbers
        .map(|bytes| TopicNo::new(u32::from_be_bytes(*bytes)))
        .collect())
}
