//! Recomputes every table from the log and compares it with the index (`NOS-250`).
//!
//! Makes two passes over one snapshot. Memory grows with the number of effects, not of events.

mod aggregate;
mod effect;
mod purge;

use std::collections::{BTreeMap, BTreeSet};

use osier_core::TopicId;
use osier_nostr::{Effect, Event, EventKind, Ledger, effects, hidden_from_all, read_item};
use osier_store::{ItemLocation, Lsn, RangeSet, RangeSets, TopicNo};
use redb::{ReadableTable, ReadableTableMetadata};

use self::purge::PurgeChecker;
use crate::{
    db::{indexed_through, items},
    erase::request,
    error::{Context, EventDbError},
    index::EventIndex,
    layout::{
        facet, key, meta,
        row::{EventRow, FacetRow},
        sets,
    },
    limit,
    query::view::{EventView, Snapshot},
    schema,
    write::{
        build::{Entries, read_entries},
        postdated,
        verify::LoggedEvent,
    },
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
        expected: &T,
    ) {
        if stored != expected {
            let what = format!("{what}: found {stored:?}, expected {expected:?}");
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
        let topics = self.topics(&view.snapshot().txn).context("check")?;
        let mut checker = Checker::new(&view, topics, progress).context("check")?;
        checker.run().context("check")?;
        Ok(checker.report)
    }
}

struct Checker<'a> {
    snapshot: &'a Snapshot,
    topics: Vec<(TopicId, TopicNo)>,
    report: CheckReport,
    progress: &'a mut dyn FnMut(u64, u64),
    /// Entries to read in both passes together.
    total: u64,
    done: u64,
    /// Items that are not valid events, or are postdated.
    invalid: BTreeSet<ItemLocation>,
    effects: Ledger,
    purge: PurgeChecker<'a>,
    /// Whether entries or bodies have left the log.
    pruned: bool,
    sets: BTreeMap<u32, RangeSet>,
    expected: Totals,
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

impl<'a> Checker<'a> {
    fn new(
        view: &'a EventView,
        topics: Vec<(TopicId, TopicNo)>,
        progress: &'a mut dyn FnMut(u64, u64),
    ) -> Result<Self, redb::Error> {
        let snapshot = view.snapshot();
        // Bypass the cached sets, which would mask damage on disk.
        let from_disk = RangeSets::new(schema::ORDER, schema::CHUNK);
        let mut sets = BTreeMap::new();
        for set in sets::all(snapshot.db.settings()) {
            sets.insert(set, from_disk.open(&snapshot.txn, set, 0)?);
        }
        let mut total = 0;
        let mut pruned = meta::is_pruned(&snapshot.tables.meta)?;
        for (_, number) in &topics {
            let end = snapshot.items.log_end(*number)?;
            total += 2 * end.entries;
            pruned |= end.pruned > 0;
        }
        Ok(Self {
            snapshot,
            topics,
            report: CheckReport::default(),
            progress,
            total,
            done: 0,
            invalid: BTreeSet::new(),
            effects: Ledger::default(),
            purge: PurgeChecker::new(snapshot),
            pruned,
            sets,
            expected: Totals::default(),
        })
    }

    fn run(&mut self) -> Result<(), redb::Error> {
        self.each_page(Self::learn)?;
        let ledger = std::mem::take(&mut self.effects);
        effect::compare(ledger, &self.snapshot.tables, self.pruned, &mut self.report)?;
        self.report.entries = self.done;
        self.each_page(Self::compare)?;
        self.check_totals()?;
        self.purge.finish(self.pruned, &mut self.report)?;
        aggregate::check_sets(&self.sets, &self.expected.sets, &mut self.report);
        aggregate::check_sketches(self.snapshot, &mut self.report)?;
        self.check_progress()
    }

    fn each_page(
        &mut self,
        mut visit: impl FnMut(&mut Self, TopicNo, &Entries) -> Result<(), redb::Error>,
    ) -> Result<(), redb::Error> {
        for (_, number) in self.topics.clone() {
            let mut after = Lsn::START;
            loop {
                let entries_max = limit::CATCH_UP_ENTRIES;
                let bytes_max = limit::CATCH_UP_BYTES;
                let page = self
                    .snapshot
                    .items
                    .entries(number, after, entries_max, bytes_max)?;
                let Some((last, _)) = page.last() else { break };
                after = *last;
                visit(self, number, &read_entries(&page)?)?;
                self.done += page.len() as u64;
                (self.progress)(self.done, self.total.max(self.done));
            }
        }
        Ok(())
    }

    /// First pass: finds the valid events and their effects.
    fn learn(&mut self, topic: TopicNo, entries: &Entries) -> Result<(), redb::Error> {
        let db = &self.snapshot.db;
        let held = items(topic, entries);
        self.invalid
            .extend(held.iter().map(|(position, _)| *position));
        // Bypass the cache: it holds events that were read from disk unverified (`NOS-250`).
        for logged @ LoggedEvent { event, position } in &db.verifier.events(None, &held) {
            let effects = if postdated::is_postdated_in(db.settings(), logged, entries) {
                self.purge
                    .check_postdated(event, position, &mut self.report)?;
                postdated::effects(db.settings(), event)
            } else {
                self.invalid.remove(position);
                self.effects_of(event)?
            };
            self.purge
                .learn(event, position, &effects, &mut self.report)?;
            for effect in effects {
                self.effects.record(effect);
            }
        }
        // The effects of a dropped body cannot be recomputed.
        let mut items = entries.iter().flat_map(|(_, entry)| entry.items());
        self.pruned |= items.any(|item| item.bytes().is_none());
        Ok(())
    }

    fn effects_of(&self, event: &Event) -> Result<Vec<Effect>, redb::Error> {
        if event.kind() == EventKind::VANISH
            && let Some(honoured) = schema::open_if_exists(&self.snapshot.txn, request::HONOURED)?
            && honoured.get(event.id().as_bytes())?.is_some()
        {
            return Ok(vec![request::vanish_effect(event)]);
        }
        Ok(effects(event, &self.snapshot.db.settings().urls))
    }

    /// Second pass: checks each event's rows.
    fn compare(&mut self, topic: TopicNo, entries: &Entries) -> Result<(), redb::Error> {
        let purged = meta::purged(&self.snapshot.tables.meta)?;
        for (position, text) in items(topic, entries) {
            if self.invalid.contains(&position) {
                continue;
            }
            // The first pass verified it.
            let Ok(event) = read_item(&text) else {
                continue;
            };
            let event = event.trust_stored();
            if let Some(is_sound) = self.snapshot.check_offloaded(&event, &position)? {
                let what = format!("all rows of {:?}", event.id());
                self.report.expect("nostr_cold", &what, &is_sound, &true);
                continue;
            }
            let hidden = hidden_from_all(&event, &self.snapshot.tables, purged)?;
            let row = self.snapshot.row(&event.id())?;
            match (hidden, row) {
                (Some(_), None) => self
                    .purge
                    .check_hidden(&event, &position, &mut self.report)?,
                // Its removal was cleared before the text was erased.
                (None, None) if self.purge.is_erasing(&position)? => {}
                (Some(hidden), Some(_)) => {
                    let what = format!(
                        "{:?} is indexed although it is hidden: {hidden:?}",
                        event.id()
                    );
                    self.report.find("nostr_event", what);
                }
                (None, None) => {
                    let what = format!("{:?} is missing", event.id());
                    self.report.find("nostr_event", what);
                }
                (None, Some(row)) => self.compare_event(&event, position, &row)?,
            }
        }
        Ok(())
    }

    fn compare_event(
        &mut self,
        event: &Event,
        position: ItemLocation,
        row: &EventRow,
    ) -> Result<(), redb::Error> {
        let tables = &self.snapshot.tables;
        let settings = self.snapshot.db.settings();
        let id = event.id();
        let time = event.created_at();
        let report = &mut self.report;
        if row.position != position {
            self.expected.copies += 1;
            if tables.copy.get(&key::copy(&id, &position))?.is_none() || position < row.position {
                report.find("nostr_copy", format!("{id:?} at {position:?} is not known"));
            }
            return Ok(());
        }
        self.expected.events += 1;
        let what = format!("a row of {id:?}");
        let expected = EventRow::new(event, position);
        report.expect("nostr_event", &what, row, &expected);
        if let Some(at) = expected.expires.get() {
            self.expected.expiries += 1;
            let found = tables.expiry.get(&key::expiry(at, &id))?.is_some();
            report.expect("nostr_expiry", &what, &found, &true);
        }
        for (facet, expected) in facet::of(settings, event) {
            self.expected.facets += 1;
            let row = tables.facet.get(&key::facet(&facet, time, id.as_bytes()))?;
            let found = row.map(|row| FacetRow::decode(row.value()));
            report.expect("nostr_facet", &what, &found, &Some(expected));
        }
        for set in sets::of(settings, event) {
            *self.expected.sets.entry(set).or_default() += 1;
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
        let tables = &self.snapshot.tables;
        let report = &mut self.report;
        report.events = tables.event.len()?;
        for (table, found, expected) in [
            ("nostr_event", tables.event.len()?, self.expected.events),
            ("nostr_copy", tables.copy.len()?, self.expected.copies),
            ("nostr_facet", tables.facet.len()?, self.expected.facets),
            ("nostr_expiry", tables.expiry.len()?, self.expected.expiries),
        ] {
            report.expect(table, "number of rows", &found, &expected);
        }
        Ok(())
    }

    /// Checks that each topic is indexed to the end of its log.
    fn check_progress(&mut self) -> Result<(), redb::Error> {
        for (topic, number) in &self.topics {
            let last = self.snapshot.items.log_end(*number)?.last;
            let indexed_through = indexed_through(&self.snapshot.tables.topic, *number)?;
            let what = format!("the last indexed entry of {topic:?}");
            self.report
                .expect("nostr_topic", &what, &indexed_through, &last);
        }
        Ok(())
    }
}
