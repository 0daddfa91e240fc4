//! Recomputes every table from the log and compares it with the index (`NOS-101`).
//!
//! Makes two passes over one snapshot. Memory grows with the number of effects, not of events.

mod fact;
mod sum;

use std::collections::{BTreeMap, BTreeSet};

use osier_core::TopicId;
use osier_nostr::{Event, Ledger, hidden_from_all, read_item};
use osier_store::{ItemPlace, Lsn, RangeSet, RangeSets, TopicNo};
use redb::ReadableTableMetadata;

use crate::{
    build::{Entries, read_entries},
    db::{items, looked_at},
    error::{Context, EventDbError},
    facet,
    index::EventIndex,
    key, limit, meta,
    row::{EventRow, FacetRow},
    schema, sets,
    view::{EventView, Inner},
};

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CheckReport {
    /// Log entries read.
    pub entries: u64,
    /// Events in the index.
    pub events: u64,
    /// At most [`crate::limit::FINDINGS_MAX`] mismatches. Each is a bug or disk damage, which a
    /// rebuild repairs.
    pub findings: Vec<Finding>,
    /// The number of mismatches beyond that limit.
    pub more: u64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    pub table: &'static str,
    pub what: String,
}

impl CheckReport {
    pub fn is_clean(&self) -> bool {
        self.findings.is_empty()
    }

    fn find(&mut self, table: &'static str, what: String) {
        if self.findings.len() < limit::FINDINGS_MAX {
            self.findings.push(Finding { table, what });
        } else {
            self.more += 1;
        }
    }

    fn expect<T: PartialEq + std::fmt::Debug>(
        &mut self,
        table: &'static str,
        what: &str,
        stored: &T,
        right: &T,
    ) {
        if stored != right {
            let what = format!("{what}: found {stored:?}, expected {right:?}");
            self.find(table, what);
        }
    }
}

impl EventIndex {
    /// Checks the index and verifies every signature, at about 30 microseconds each on all cores.
    /// `progress` gets the entries done and the total, counting both passes. Mismatches are
    /// findings, not errors.
    pub fn check(&self, progress: &mut dyn FnMut(u64, u64)) -> Result<CheckReport, EventDbError> {
        let view = self.view()?;
        let topics = self.topics(&view.inner().txn).context("check")?;
        let mut checking = Checking::new(&view, topics, progress).context("check")?;
        checking.run().context("check")?;
        Ok(checking.report)
    }
}

struct Checking<'a> {
    inner: &'a Inner,
    topics: Vec<(TopicId, TopicNo)>,
    report: CheckReport,
    progress: &'a mut dyn FnMut(u64, u64),
    /// Entries to read in both passes together.
    total: u64,
    done: u64,
    /// Items that are not valid events.
    invalid: BTreeSet<ItemPlace>,
    facts: Ledger,
    /// Whether entries or bodies have left the log.
    pruned: bool,
    sets: BTreeMap<u32, RangeSet>,
    right: Totals,
}

/// Expected row counts.
#[derive(Debug, Default)]
struct Totals {
    events: u64,
    copies: u64,
    facets: u64,
    expiries: u64,
    sets: BTreeMap<u32, u64>,
}

impl<'a> Checking<'a> {
    fn new(
        view: &'a EventView,
        topics: Vec<(TopicId, TopicNo)>,
        progress: &'a mut dyn FnMut(u64, u64),
    ) -> Result<Self, redb::Error> {
        let inner = view.inner();
        // Bypass the cached sets, which would mask damage on disk.
        let from_disk = RangeSets::new(schema::ORDER, schema::CHUNK);
        let mut sets = BTreeMap::new();
        for set in sets::all(inner.db.settings()) {
            sets.insert(set, from_disk.open(&inner.txn, set, 0)?);
        }
        let (mut total, mut pruned) = (0, meta::forgets(&inner.tables.meta)?);
        for (_, number) in &topics {
            let end = inner.items.log_end(*number)?;
            total += 2 * end.entries;
            pruned |= end.pruned > 0;
        }
        Ok(Self {
            inner,
            topics,
            report: CheckReport::default(),
            progress,
            total,
            done: 0,
            invalid: BTreeSet::new(),
            facts: Ledger::default(),
            pruned,
            sets,
            right: Totals::default(),
        })
    }

    fn run(&mut self) -> Result<(), redb::Error> {
        self.each_page(|own, topic, entries| {
            own.learn(topic, entries);
            Ok(())
        })?;
        let ledger = std::mem::take(&mut self.facts);
        fact::compare(ledger, &self.inner.tables, self.pruned, &mut self.report)?;
        self.report.entries = self.done;
        self.each_page(Self::compare)?;
        self.check_totals()?;
        sum::check_sets(&self.sets, &self.right.sets, &mut self.report);
        sum::check_sketches(self.inner, &mut self.report)?;
        self.check_progress()
    }

    fn each_page(
        &mut self,
        mut look: impl FnMut(&mut Self, TopicNo, &Entries) -> Result<(), redb::Error>,
    ) -> Result<(), redb::Error> {
        for (_, number) in self.topics.clone() {
            let mut after = Lsn::START;
            loop {
                let (entries_max, bytes_max) = (limit::CATCH_UP_ENTRIES, limit::CATCH_UP_BYTES);
                let page = self
                    .inner
                    .items
                    .entries(number, after, entries_max, bytes_max)?;
                let Some((last, _)) = page.last() else { break };
                after = *last;
                look(self, number, &read_entries(&page)?)?;
                self.done += page.len() as u64;
                (self.progress)(self.done, self.total.max(self.done));
            }
        }
        Ok(())
    }

    /// First pass: finds the valid events and their effects.
    fn learn(&mut self, topic: TopicNo, entries: &Entries) {
        // Bypass the cache: it holds events that were read from disk unverified (`NOS-101`).
        let arrivals = self.inner.db.verifier.events(None, items(topic, entries));
        let mut valid = arrivals.iter().map(|arrival| arrival.place).peekable();
        for (place, _) in items(topic, entries) {
            if valid.next_if_eq(&place).is_none() {
                self.invalid.insert(place);
            }
        }
        // The effects of a dropped body cannot be recomputed.
        let mut items = entries.iter().flat_map(|(_, entry)| entry.items());
        self.pruned |= items.any(|item| item.bytes().is_none());
        for arrival in &arrivals {
            self.facts
                .record_event(&arrival.event, &self.inner.db.settings().urls);
        }
    }

    /// Second pass: checks each event's rows.
    fn compare(&mut self, topic: TopicNo, entries: &Entries) -> Result<(), redb::Error> {
        let purged = meta::purged(&self.inner.tables.meta)?;
        for (place, text) in items(topic, entries) {
            if self.invalid.contains(&place) {
                continue;
            }
            // The first pass verified it.
            let Ok(event) = read_item(&text) else {
                continue;
            };
            let event = event.trust_stored();
            let hidden = hidden_from_all(&event, &self.inner.tables, purged)?;
            let row = self.inner.row(&event.id())?;
            match (hidden, row) {
                (Some(_), None) => {}
                (Some(hidden), Some(_)) => {
                    let what = format!("{:?} is there and should not be: {hidden:?}", event.id());
                    self.report.find("nostr_event", what);
                }
                (None, None) => {
                    let what = format!("{:?} is missing", event.id());
                    self.report.find("nostr_event", what);
                }
                (None, Some(row)) => self.compare_event(&event, place, &row)?,
            }
        }
        Ok(())
    }

    fn compare_event(
        &mut self,
        event: &Event,
        place: ItemPlace,
        row: &EventRow,
    ) -> Result<(), redb::Error> {
        let (tables, settings) = (&self.inner.tables, self.inner.db.settings());
        let (id, time, report) = (event.id(), event.created_at(), &mut self.report);
        if row.place != place {
            self.right.copies += 1;
            if tables.copy.get(&key::copy(&id, &place))?.is_none() || place < row.place {
                report.find("nostr_copy", format!("{id:?} at {place:?} is not known"));
            }
            return Ok(());
        }
        self.right.events += 1;
        let what = format!("a row of {id:?}");
        let right = EventRow::new(event, place);
        report.expect("nostr_event", &what, row, &right);
        if let Some(at) = right.expires.get() {
            self.right.expiries += 1;
            let found = tables.expiry.get(&key::expiry(at, &id))?.is_some();
            report.expect("nostr_expiry", &what, &found, &true);
        }
        for (facet, right) in facet::of(settings, event) {
            self.right.facets += 1;
            let row = tables.facet.get(&key::facet(&facet, time, id.as_bytes()))?;
            let found = row.map(|row| FacetRow::decode(row.value()));
            report.expect("nostr_facet", &what, &found, &Some(right));
        }
        for set in sets::of(settings, event) {
            *self.right.sets.entry(set).or_default() += 1;
            let item = key::item(time, &id);
            let found = self.sets[&set].from(&item, 1)?.first() == Some(&item);
            report.expect(
                schema::ORDER,
                &format!("{id:?} in set {set}"),
                &found,
                &true,
            );
        }
        Ok(())
    }

    /// Detects extra rows.
    fn check_totals(&mut self) -> Result<(), redb::Error> {
        let tables = &self.inner.tables;
        let report = &mut self.report;
        report.events = tables.event.len()?;
        for (table, found, right) in [
            ("nostr_event", tables.event.len()?, self.right.events),
            ("nostr_copy", tables.copy.len()?, self.right.copies),
            ("nostr_facet", tables.facet.len()?, self.right.facets),
            ("nostr_expiry", tables.expiry.len()?, self.right.expiries),
        ] {
            report.expect(table, "number of rows", &found, &right);
        }
        Ok(())
    }

    /// Checks that each topic is indexed to the end of its log.
    fn check_progress(&mut self) -> Result<(), redb::Error> {
        for (topic, number) in &self.topics {
            let last = self.inner.items.log_end(*number)?.last;
            let looked_at = looked_at(&self.inner.tables.topic, *number)?;
            let what = format!("the last indexed entry of {topic:?}");
            self.report.expect("nostr_topic", &what, &looked_at, &last);
        }
        Ok(())
    }
}
