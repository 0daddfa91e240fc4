//! Keeps the search index equal to the searchable part of the event index.
//!
//! The journal names recent changes. A *sweep* finds all others by comparing the ids of the two
//! indexes. It runs at every start and after a gap in the journal, and so covers the first build,
//! a crash, a restored store and an offline import without any stored position.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
    path::Path,
    time::Instant,
};

use osier_nostr::{EventId, SearchText};
use tantivy::Searcher;

use crate::{
    EventIndex, EventView,
    fulltext::{
        error::Result,
        index::{SearchIndex, Snapshot},
        limit, segment,
        writer::{Erase, SearchWriter},
    },
};

pub(super) struct Follower {
    events: EventIndex,
    index: SearchIndex,
    writer: SearchWriter,
    sweep: Option<Sweep>,
    /// A running sweep may already have passed the events of a gap.
    needs_sweep: bool,
}

struct Sweep {
    /// The first bytes of the ids that remain to be compared.
    prefixes: RangeInclusive<u8>,
    differences: Vec<EventId>,
}

impl Follower {
    pub(super) fn open(dir: &Path, events: EventIndex, index: SearchIndex) -> Result<Self> {
        Ok(Self {
            events,
            index,
            writer: SearchWriter::open(dir, Instant::now())?,
            sweep: None,
            needs_sweep: true,
        })
    }

    /// Commits one batch of changes. Returns whether a sweep is under way.
    pub(super) fn step(&mut self, now: Instant) -> Result<bool> {
        // Opening a view applies the commits that the store has deferred.
        self.events.view()?;
        let changes = self.index.journal().take();
        self.needs_sweep |= changes.has_gap;
        let view = self.events.view()?;
        let later = Erase::After(now + limit::OUTDATED_KEPT);
        let routine = changes.added.into_iter().chain(changes.outdated);
        let mut batch: BTreeMap<_, _> = routine.map(|id| (id, later)).collect();
        // Anybody can delete, so those rewrites queue up instead of delaying a moderator's.
        batch.extend(
            changes
                .deleted
                .into_iter()
                .map(|id| (id, Erase::After(now))),
        );
        // A sweep cannot tell why an event is gone.
        let urgent = changes.removed.into_iter().chain(self.sweep(&view)?);
        batch.extend(urgent.map(|id| (id, Erase::Now)));
        for (id, erase) in batch {
            match view.get_ungated(&id)? {
                Some(event) => self.writer.add(&event)?,
                None => self.writer.delete(&id, erase)?,
            }
        }
        // The store cannot reuse pages while a view is open.
        drop(view);
        self.writer.commit(now)?;
        self.index.publish(Snapshot {
            searcher: self.writer.searcher(),
            is_swept: self.sweep.is_none() && !self.needs_sweep,
        });
        // Last, so that queries find each event in the backlog or in the snapshot.
        self.index.journal().acknowledge();
        Ok(self.sweep.is_some())
    }

    fn sweep(&mut self, view: &EventView) -> Result<Vec<EventId>> {
        if self.sweep.is_none() && self.needs_sweep && view.is_caught_up() {
            tracing::info!("the search index is catching up; searches may miss events");
            self.needs_sweep = false;
            self.sweep = Some(Sweep {
                prefixes: 0..=u8::MAX,
                differences: Vec::new(),
            });
        }
        let Some(sweep) = &mut self.sweep else {
            return Ok(Vec::new());
        };
        let differences = sweep.next(view, &self.writer.searcher())?;
        if sweep.prefixes.is_empty() && sweep.differences.is_empty() {
            tracing::info!("the search index has caught up");
            self.sweep = None;
        }
        Ok(differences)
    }
}

impl Sweep {
    /// The next ids that only one of the indexes has.
    fn next(&mut self, view: &EventView, searcher: &Searcher) -> Result<Vec<EventId>> {
        let started = Instant::now();
        while self.differences.len() < limit::SWEEP_EVENTS
            && started.elapsed() < limit::SWEEP_TIME
            && let Some(prefix) = self.prefixes.next()
        {
            let stored = BTreeSet::from_iter(view.ids_with_prefix(prefix, SearchText::covers)?);
            let mut indexed = BTreeSet::new();
            for segment in searcher.segment_readers() {
                indexed.extend(segment::ids_with_prefix(segment, prefix)?);
            }
            self.differences
                .extend(stored.symmetric_difference(&indexed));
        }
        let count = self.differences.len().min(limit::SWEEP_EVENTS);
        Ok(self.differences.drain(..count).collect())
    }
}
