//! The integrity check: re-authenticates every entry and recomputes every derived table from the
//! log (`STO-209`).

mod acl;
mod author;
mod hole;
mod log;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use osier_core::{Control, Entry, EntryHash, Kind, Retraction, TopicId};
use osier_reconcile::Summary;
use osier_view::{Lsn, View};
use redb::{ReadTransaction, ReadableTable, TableHandle, Value};

use crate::{
    error::{Cause, Result, StoreError, catch_corruption},
    index::{hole::Missing, order, order::OrderIndex},
    log as log_row,
    offload::stub::is_stub,
    retraction,
    schema::{
        Fixed, ReadTables, key, key::TopicNo, read_table::ReadTable, row::TopicStats, table::Scan,
    },
    snapshot::Snapshot,
    store::Store,
    topic::{control, note},
};

/// Findings listed in a report. Further ones are only counted.
pub const FINDINGS_MAX: usize = 1000;

/// The result of a check.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CheckReport {
    /// Topics checked.
    pub topics: u64,
    /// Entries checked.
    pub entries: u64,
    /// Up to [`FINDINGS_MAX`] problems.
    pub findings: Vec<Finding>,
    /// Findings that are not listed.
    pub more: u64,
    /// Topics that may have lost entries.
    pub damaged: BTreeSet<TopicId>,
}

impl CheckReport {
    /// Whether nothing is wrong.
    pub fn is_clean(&self) -> bool {
        self.findings.is_empty()
    }
}

/// A problem found by a check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    pub topic: TopicId,
    pub what: String,
    /// What to do about it.
    pub advice: &'static str,
}

pub(crate) const ADVICE_LOST: &str =
    "restore the store from a backup, or remove the topic and sync it again from peers";
const ADVICE_INDEX: &str = "the entries are intact, but an index is not; remove the topic and \
     sync it again, or restore a backup; please report it unless the disk is faulty";

impl Store {
    /// Checks the whole store, calling `progress` with the entries done and their total. An
    /// unreadable table is an error; wrong content is a finding.
    pub fn check(&self, progress: &mut dyn FnMut(u64, u64)) -> Result<CheckReport, StoreError> {
        self.read("check", |txn| {
            catch_corruption(|| check(self, txn, progress))
        })
    }
}

fn check(
    store: &Store,
    txn: &Arc<ReadTransaction>,
    progress: &mut dyn FnMut(u64, u64),
) -> Result<CheckReport> {
    let tables = ReadTables::open(txn)?.with_buckets(store.offload_reader());
    let topics = tables.numbers()?;
    let mut total = 0;
    for (_, no) in &topics {
        total += tables.stats(*no)?.set.count();
    }
    let mut report = CheckReport::default();
    for (topic, no) in topics {
        let mut check = TopicCheck {
            tables: &tables,
            view: Snapshot::take(store, txn, topic)?,
            topic,
            no,
            stats: tables.stats(no)?,
            totals: LogTotals::default(),
            report: &mut report,
            total,
            progress,
        };
        check.run()?;
        report.topics += 1;
    }
    progress(total, total);
    Ok(report)
}

/// Totals recomputed from a topic's log.
#[derive(Debug, Default)]
struct LogTotals {
    entries: u64,
    set: osier_core::SetSum,
    body_rows: u64,
    values: u64,
    claims: u64,
    missing: Missing,
    /// The offloaded entries with an unusual `prev`. Walking the chains would otherwise read the
    /// bucket once per author.
    unusual_prevs: BTreeMap<Lsn, Option<EntryHash>>,
}

struct TopicCheck<'a> {
    tables: &'a ReadTables,
    view: Snapshot,
    topic: TopicId,
    no: TopicNo,
    stats: TopicStats,
    totals: LogTotals,
    report: &'a mut CheckReport,
    total: u64,
    progress: &'a mut dyn FnMut(u64, u64),
}

impl TopicCheck<'_> {
    fn run(&mut self) -> Result<()> {
        self.check_log()?;
        self.check_counts()?;
        self.check_order()?;
        self.check_authors()?;
        self.check_holes()?;
        self.compare("set of entries", self.stats.set, self.totals.set);
        self.check_control()?;
        self.check_acl()?;
        self.check_missing_text()?;
        self.check_retractions()?;
        // These only have to decode.
        self.tables.record(self.no)?;
        self.tables.settings(self.no)?;
        note::read(self.tables, self.no)?;
        Ok(())
    }

    fn add_finding(&mut self, advice: &'static str, what: String) {
        if advice != author::ADVICE_FORKS {
            self.report.damaged.insert(self.topic);
        }
        if self.report.findings.len() < FINDINGS_MAX {
            self.report.findings.push(Finding {
                topic: self.topic,
                what,
                advice,
            });
        } else {
            self.report.more += 1;
        }
    }

    fn compare<T: PartialEq + std::fmt::Debug + Copy>(
        &mut self,
        what: &str,
        stored: T,
        expected: T,
    ) {
        if stored != expected {
            self.inconsistent(format!("{what}: found {stored:?}, expected {expected:?}"));
        }
    }

    fn inconsistent(&mut self, what: String) {
        self.add_finding(ADVICE_INDEX, what);
    }

    fn compare_rows<const N: usize, V: Value + 'static>(
        &mut self,
        table: &ReadTable<Fixed<N>, V>,
        expected: u64,
    ) -> Result<()> {
        let rows = table
            .scan(key::prefix(self.no))?
            .try_fold(0, |count, row| row.map(|_| count + 1))?;
        self.compare(
            &format!("rows of {}", table.opened()?.name()),
            rows,
            expected,
        );
        Ok(())
    }

    /// `check_log` finds missing index rows; this finds surplus ones.
    fn check_counts(&mut self) -> Result<()> {
        self.compare_rows(&self.tables.by_hash, self.totals.entries)?;
        self.compare_rows(&self.tables.chain, self.totals.entries)?;
        self.compare_rows(&self.tables.order, self.totals.entries)?;
        self.compare_rows(&self.tables.value, self.totals.values)?;
        self.compare_rows(&self.tables.value_order, self.totals.values)?;
        self.compare_rows(&self.tables.value_claim, self.totals.claims)?;
        self.compare_rows(&self.tables.body, self.totals.body_rows)
    }

    fn check_order(&mut self) -> Result<()> {
        let index = OrderIndex::load(&self.tables.chunk, self.no)?;
        let chunks: Vec<_> = index.chunks().copied().collect();
        let mut sums = vec![Summary::EMPTY; chunks.len()];
        let mut stray = 0_u64;
        for row in self.tables.order.scan(key::prefix(self.no))? {
            let item = key::item_of(row?.0.value())?;
            let at = chunks
                .partition_point(|chunk| chunk.low <= item)
                .saturating_sub(1);
            match sums.get_mut(at) {
                Some(sum) => sum.insert(&item.id),
                None => stray += 1,
            }
        }
        self.compare("entries without a chunk", stray, 0);
        for (chunk, sum) in chunks.iter().zip(&sums) {
            self.compare("sum of a chunk", &chunk.sum, sum);
            if sum.count > order::CHUNK_MAX {
                self.inconsistent(format!("a chunk has {} entries", sum.count));
            }
        }
        Ok(())
    }

    /// The log cannot say who dropped an item, but a listed one must be absent from it.
    fn check_missing_text(&mut self) -> Result<()> {
        let tables = self.tables;
        let no = self.no;
        let mut listed = 0;
        for lsn in tables.missing_text.keys(log_row::after(no, Lsn::START))? {
            let lsn: Lsn = lsn?;
            let items = tables.missing_items(no, lsn)?;
            listed += items.len() as u64;
            let is_right = tables.log.get(&key::log(no, lsn))?.is_some_and(|row| {
                let absent = log_row::absent_items(row.value());
                is_stub(row.value()) || items.iter().all(|item| absent.contains(item))
            });
            if !is_right {
                let at = lsn.get();
                self.inconsistent(format!("text at {at} is wrongly listed as missing"));
            }
        }
        self.compare("count of missing items", tables.missing_count(no)?, listed);
        Ok(())
    }

    /// Each record on disk must be listed, and a target on disk must have lost its text.
    fn check_retractions(&mut self) -> Result<()> {
        let tables = self.tables;
        let no = self.no;
        // `check_log` has reported the rows that do not decode.
        let read = |lsn: Lsn| log_row::trusted(tables.local_entry_at(no, lsn).ok()??).ok();
        for row in tables.log.scan(key::prefix(no))? {
            let (key, row) = row?;
            if log_row::kind(row.value()) != Some(Kind::RETRACTION) {
                continue;
            }
            let lsn: Lsn = key::fields(key.value())?;
            let Some(entry) = read(lsn) else { continue };
            let Some(record) = Retraction::of(&entry) else {
                continue;
            };
            let target = record.target();
            let key = key::retraction(no, &target, &entry.header().author(), lsn);
            if !tables.retraction.contains(&key)? {
                self.inconsistent(format!("the retraction at {} is not listed", lsn.get()));
            }
            if let Ok(Some(at)) = tables.find(no, &target)
                && let Some(message) = read(at)
            {
                self.check_erased(at, &message)?;
            }
        }
        Ok(())
    }

    fn check_erased(&mut self, lsn: Lsn, entry: &Entry) -> Result<()> {
        if retraction::has_text(entry)
            && self.tables.is_retracted(self.no, entry)?
            && !self
                .tables
                .retraction_due
                .contains(&key::log(self.no, lsn))?
        {
            self.inconsistent(format!("{:?} is retracted, but has its text", entry.hash()));
        }
        Ok(())
    }

    /// Each control record must match its entry, if that is still stored.
    fn check_control(&mut self) -> Result<()> {
        for row in control::rows(self.tables, self.no)? {
            let wire = self.view.entry(&row.hash).map_err(Cause::invalid)?;
            let entry = wire.and_then(|wire| log_row::trusted(wire).ok());
            let in_entry = entry.and_then(|entry| Control::of(&entry));
            let stored = Control::parse(&row.bytes).ok();
            if stored.is_none() || in_entry.is_some() && in_entry != stored {
                self.inconsistent(format!("the control record of {:?} is wrong", row.hash));
            }
        }
        Ok(())
    }
}
