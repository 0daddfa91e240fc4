//! How far a node holds each run that has written to an archive's log (`CMP-221`).
//!
//! Rows merge by maximum, so the order in which they arrive does not matter.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize};

use crate::{
    limit::RUNS_MAX,
    run::{Point, RunId, RunQuery, RunRow},
};

/// A clone costs only as much as the changes that are not stored yet.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct VersionVector {
    stored: Arc<BTreeMap<RunId, RunRecord>>,
    /// These take precedence. `None` removes a row.
    unstored: BTreeMap<RunId, Option<RunRecord>>,
    len: usize,
    revision: u64,
}

/// A [`RunRow`] as the store keeps it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunRecord {
    pub held: u64,
    pub given_up: u64,
    /// The vector's revision when this last changed.
    pub revision: u64,
}

/// Rows to write, or with `None` to remove.
pub type RunChanges = BTreeMap<RunId, Option<RunRecord>>;

impl VersionVector {
    /// Revisions continue above `revision_min` and above those of the rows.
    pub fn new(stored: BTreeMap<RunId, RunRecord>, revision_min: u64) -> Self {
        let revisions = stored.values().map(|record| record.revision);
        Self {
            revision: revisions.fold(revision_min, u64::max),
            len: stored.len(),
            stored: Arc::new(stored),
            unstored: BTreeMap::new(),
        }
    }

    /// Grows when a run is added or given up. A run that only goes on is no reason for another
    /// archive to fetch rows, because checkpoints report that.
    pub const fn revision(&self) -> u64 {
        self.revision
    }

    /// The row of an unknown run has zeros.
    pub fn row(&self, run: RunId) -> RunRow {
        self.record(run).unwrap_or_default().as_row(run)
    }

    pub fn holds(&self, point: Point) -> bool {
        point.position <= self.row(point.run).held
    }

    pub fn settles(&self, point: Point) -> bool {
        self.row(point.run).settles(point)
    }

    pub fn rows(&self) -> impl Iterator<Item = RunRow> {
        self.records().map(|(run, record)| record.as_row(run))
    }

    pub fn answer(&self, query: &RunQuery) -> Vec<RunRow> {
        let mut runs: BTreeSet<RunId> = query.runs.iter().copied().collect();
        runs.retain(|run| self.record(*run).is_some());
        if let Some(since) = query.changed_since {
            let changed = self
                .records()
                .filter(|(_, record)| record.revision >= since);
            runs.extend(changed.map(|(run, _)| run));
        }
        runs.into_iter().map(|run| self.row(run)).collect()
    }

    /// Returns whether the row was news. Call [`Self::trim`] after the last one.
    pub fn merge(&mut self, row: RunRow) -> bool {
        let known = self.row(row.run);
        if row.held <= known.held && row.given_up <= known.given_up {
            return false;
        }
        if known.held == 0 || row.given_up > known.given_up {
            self.revision = self.revision.saturating_add(1);
        }
        self.set(RunRow {
            run: row.run,
            held: row.held.max(known.held),
            given_up: row.given_up.max(known.given_up),
        });
        true
    }

    /// Replaces a row, which may lower it. A row with zeros is removed.
    pub fn set(&mut self, row: RunRow) {
        if row == self.row(row.run) {
            return;
        }
        let record = RunRecord {
            held: row.held,
            given_up: row.given_up,
            revision: self.revision,
        };
        let is_kept = row.held > 0 || row.given_up > 0;
        self.replace(row.run, is_kept.then_some(record));
    }

    /// Beyond [`RUNS_MAX`], forgets the rows that changed longest ago. That never makes a history
    /// look complete: a checkpoint of such a run has to be proved again.
    pub fn trim(&mut self) {
        if self.len <= RUNS_MAX {
            return;
        }
        let mut records: Vec<_> = self.records().collect();
        records.sort_unstable_by_key(|(run, record)| (record.revision, *run));
        // With some room to spare, not every new run has to sort all rows.
        records.truncate(self.len - RUNS_MAX + RUNS_MAX / 100);
        for (run, _) in records {
            self.replace(run, None);
        }
    }

    /// What the store lacks. A write can fail, so changes stay here until [`Self::mark_stored`].
    pub const fn unstored(&self) -> &RunChanges {
        &self.unstored
    }

    pub fn mark_stored(&mut self, changes: &RunChanges) {
        for (run, change) in changes {
            if self.unstored.get(run) != Some(change) {
                continue;
            }
            self.unstored.remove(run);
            let stored = Arc::make_mut(&mut self.stored);
            match change {
                Some(record) => stored.insert(*run, *record),
                None => stored.remove(run),
            };
        }
    }

    fn replace(&mut self, run: RunId, record: Option<RunRecord>) {
        self.len += usize::from(record.is_some());
        self.len -= usize::from(self.record(run).is_some());
        self.unstored.insert(run, record);
    }

    fn record(&self, run: RunId) -> Option<RunRecord> {
        match self.unstored.get(&run) {
            Some(changed) => *changed,
            None => self.stored.get(&run).copied(),
        }
    }

    fn records(&self) -> impl Iterator<Item = (RunId, RunRecord)> {
        let stored = self.stored.iter().map(|(run, record)| (*run, *record));
        let unchanged = stored.filter(|(run, _)| !self.unstored.contains_key(run));
        let changed = self.unstored.iter();
        unchanged.chain(changed.filter_map(|(run, record)| Some((*run, (*record)?))))
    }
}

impl RunRecord {
    const fn as_row(self, run: RunId) -> RunRow {
        RunRow {
            run,
            held: self.held,
            given_up: self.given_up,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NodeId;

    fn point(number: u64, position: u64) -> Point {
        let node = NodeId::NOBODY;
        let run = RunId { node, number };
        Point { run, position }
    }

    #[test]
    fn a_position_counts_only_within_its_run() {
        let mut vector = VersionVector::default();
        assert!(vector.merge(RunRow::holding(point(1, 600))));
        assert!(!vector.merge(RunRow::holding(point(1, 500))));
        assert!(vector.holds(point(1, 500)) && !vector.holds(point(1, 601)));
        assert!(!vector.settles(point(2, 500)));
        vector.merge(RunRow::giving_up(point(2, 500)));
        assert!(vector.settles(point(2, 500)) && !vector.holds(point(2, 500)));
    }

    #[test]
    fn a_row_that_changes_during_its_write_stays_unstored() {
        let mut vector = VersionVector::default();
        vector.merge(RunRow::holding(point(1, 5)));
        vector.merge(RunRow::holding(point(2, 7)));
        let written = vector.unstored().clone();
        vector.merge(RunRow::holding(point(2, 9)));
        vector.mark_stored(&written);
        assert!(vector.unstored().keys().eq([&point(2, 9).run]));
        assert!(vector.holds(point(1, 5)) && vector.holds(point(2, 9)));
    }

    #[test]
    fn an_answer_has_the_runs_named_and_the_changes() {
        let mut vector = VersionVector::default();
        for run in 1..=4 {
            vector.merge(RunRow::holding(point(run, 5)));
        }
        let query = RunQuery {
            runs: vec![point(1, 0).run, point(9, 0).run],
            changed_since: Some(vector.revision()),
        };
        let expected = [point(1, 5), point(4, 5)].map(RunRow::holding);
        assert_eq!(vector.answer(&query), expected);
    }

    #[test]
    fn a_full_vector_forgets_its_oldest_runs() {
        let mut vector = VersionVector::default();
        let last = RUNS_MAX as u64 + 1_000;
        for run in 1..=last {
            vector.merge(RunRow::holding(point(run, run)));
            vector.trim();
        }
        assert!(vector.rows().count() <= RUNS_MAX);
        assert!(!vector.settles(point(1, 1)));
        assert!((2_000..=last).all(|run| vector.holds(point(run, run))));
    }
}
