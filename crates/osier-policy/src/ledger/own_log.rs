//! This node's store, the runs that write its log, and the numbers of its checkpoints (`CMP-221`).

use osier_core::{NodeId, Point, RunId, RunRow, RunSnapshot, StoreId, VersionVector};
use serde::{Deserialize, Serialize};

use super::{Change, Heard, Ledger, compat};
use crate::limit::RUNS_LISTED_MAX;

/// A run, and the end of the log when it began.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunStart {
    pub run: u64,
    pub position: u64,
}

#[derive(Debug, Clone)]
pub(super) struct OwnLog {
    node: NodeId,
    store: StoreId,
    /// The last sequence number that was signed.
    sequence: u64,
    /// The last few runs that wrote, oldest first, for checkpoints to list. The vector has all.
    earlier: Vec<RunStart>,
    current: RunStart,
    end: u64,
    /// Whether the disk knows that `current` writes whatever follows its start.
    is_current_stored: bool,
}

impl Ledger {
    pub const fn store(&self) -> StoreId {
        self.own.store
    }

    pub const fn run(&self) -> RunStart {
        self.own.current
    }

    /// The end of this node's log.
    pub fn point(&self) -> Point {
        self.own.point()
    }

    pub const fn sequence(&self) -> u64 {
        self.own.sequence
    }

    /// Numbers this node's next checkpoint.
    pub const fn next_sequence(&mut self) -> u64 {
        self.own.sequence = self.own.sequence.saturating_add(1);
        self.own.sequence
    }

    /// Continues after a number that an earlier run used but did not store.
    pub fn skip_sequence(&mut self, used: u64) {
        self.own.sequence = self.own.sequence.max(used);
    }

    /// Until this is true, the ledger must be stored with every batch of entries. Otherwise they
    /// would pass for those of the run before.
    pub const fn is_run_stored(&self) -> bool {
        self.own.is_current_stored
    }

    /// Records that this node's log ends at `end`.
    pub fn advance(&mut self, end: u64) {
        self.own.end = end;
        if self.vector.merge(RunRow::holding(self.own.point())) {
            self.vector.trim();
            // A batch can still be on its way when a suspension ends its run.
            let has_written = end > self.own.current.position;
            self.note_if(has_written && !self.is_run_stored(), Change::Standing);
        }
    }

    /// Ends the present run, and begins one with this random number.
    pub fn begin_run(&mut self, run: u64) {
        let own = &self.own;
        let position = own.end;
        let current = RunStart { run, position };
        self.own = OwnLog::new(own.node, own.store, own.sequence, own.starts(), current);
    }

    /// Records that any of the entries may be gone. No earlier run then describes the log, so it
    /// counts as written by a new run with the number `rest`. The node goes on in `next`.
    pub fn lose_entries(&mut self, rest: u64, next: u64) {
        self.forget_held(|_| true);
        self.own.earlier.clear();
        self.own.current = RunStart {
            run: rest,
            position: 0,
        };
        self.begin_run(next);
        self.advance(self.own.end);
        self.note(Change::Standing);
    }

    /// Starts a new store, because this one has lost entries (`STO-22`).
    pub fn renew(&mut self, store: StoreId) {
        // A log that no known run has written is named after its store.
        if self.own.earlier.is_empty() && self.own.current.position > 0 {
            self.own.earlier.push(RunStart {
                run: compat::unrecorded_run(self.own.store),
                position: 0,
            });
        }
        self.own.store = store;
        self.note(Change::Standing);
    }

    /// Whether a checkpoint is known to be held. One of this node's own that is not shows a rollback.
    pub fn holds(&self, heard: &Heard) -> bool {
        compat::read(heard.clone()).is_held(&self.vector)
    }

    pub const fn vector(&self) -> &VersionVector {
        &self.vector
    }

    /// The rows for a bucket. `None` if they are only the runs that a checkpoint lists anyway.
    pub fn runs_to_upload(&self) -> Option<RunSnapshot> {
        let log = self.own.log();
        let is_listed = |row: RunRow| log.iter().any(|end| RunRow::holding(*end) == row);
        if self.vector.rows().all(is_listed) {
            return None;
        }
        Some(RunSnapshot {
            point: self.own.point(),
            vector: self.vector.clone(),
        })
    }
}

impl OwnLog {
    /// `starts` are those of earlier runs, oldest first.
    pub(super) fn new(
        node: NodeId,
        store: StoreId,
        sequence: u64,
        mut starts: Vec<RunStart>,
        current: RunStart,
    ) -> Self {
        // A run that began where the log still ends has written nothing.
        starts.retain(|start| start.position < current.position);
        let surplus = starts.len().saturating_sub(RUNS_LISTED_MAX);
        Self {
            node,
            store,
            sequence,
            earlier: starts.split_off(surplus),
            current,
            end: current.position,
            is_current_stored: false,
        }
    }

    pub(super) const fn node(&self) -> NodeId {
        self.node
    }

    pub(super) const fn run(&self) -> RunId {
        RunId {
            node: self.node,
            number: self.current.run,
        }
    }

    /// The end of the log, in the run that wrote it.
    pub(super) fn point(&self) -> Point {
        let number = match self.earlier.last() {
            _ if self.end > self.current.position => self.current.run,
            Some(last) => last.run,
            None => compat::unrecorded_run(self.store),
        };
        Point {
            run: RunId {
                node: self.node,
                number,
            },
            position: self.end,
        }
    }

    /// Where each of the last runs ended, newest first.
    pub(super) fn log(&self) -> Vec<Point> {
        let (ends, _) = ends_of(self.node, self.starts().into_iter().rev(), self.end);
        if ends.is_empty() {
            return vec![self.point()];
        }
        ends
    }

    pub(super) fn earlier(&self) -> &[RunStart] {
        &self.earlier
    }

    /// Oldest first, and with the present run.
    pub(super) fn starts(&self) -> Vec<RunStart> {
        [&self.earlier[..], &[self.current]].concat()
    }

    pub(super) fn mark_stored(&mut self, run: RunStart) {
        self.is_current_stored |= run == self.current;
    }
}

/// Each run wrote up to the start of the next. Takes the starts in a log that ends at `end`, newest
/// first. Returns the ends of the runs that wrote, and the position below the oldest.
pub(super) fn ends_of(
    node: NodeId,
    starts: impl Iterator<Item = RunStart>,
    mut end: u64,
) -> (Vec<Point>, u64) {
    let mut ends = Vec::new();
    for start in starts {
        if start.position < end {
            ends.push(Point {
                run: RunId {
                    node,
                    number: start.run,
                },
                position: end,
            });
            end = start.position;
        }
    }
    (ends, end)
}
