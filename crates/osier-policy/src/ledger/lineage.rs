//! Which run wrote each part of a store's log (`CMP-221`).
//!
//! One log has one writer at each position. So two checkpoints that name different runs for the
//! same position come from different copies of a store, however far either has grown since.

use osier_core::{Cover, NodeId, Sequel, StoreId, Timestamp, Version};
use serde::{Deserialize, Serialize};

use super::record::{Heard, copy_id, run_of_copy};
use crate::limit::LINEAGE_RUNS_MAX;

/// A run, and the end of the log when it began.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunStart {
    pub run: u64,
    pub position: u64,
}

/// The latest runs that wrote to one log, oldest first. Each wrote up to the start of the next.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Lineage {
    starts: Vec<RunStart>,
}

/// The log positions that one run wrote: those above `after`, up to `upto`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Span {
    run: u64,
    after: u64,
    upto: u64,
}

impl Lineage {
    pub(super) fn is_empty(&self) -> bool {
        self.starts.is_empty()
    }

    /// Makes `start` the latest run. One that began there or later has left nothing in the log.
    pub(super) fn push(&mut self, start: RunStart) {
        self.starts.retain(|known| known.position < start.position);
        self.starts.push(start);
        if self.starts.len() > LINEAGE_RUNS_MAX {
            self.starts.remove(0);
        }
    }

    /// Whether a lineage that was read from disk could have come from [`Self::push`].
    pub(super) fn is_well_formed(&self) -> bool {
        let mut neighbours = self.starts.windows(2);
        self.starts.len() <= LINEAGE_RUNS_MAX
            && neighbours.all(|pair| pair[0].position < pair[1].position)
    }

    /// The runs that began below `position`, newest first, as a checkpoint lists them.
    pub(super) fn covers(&self, (node, store): (NodeId, StoreId), position: u64) -> Vec<Cover> {
        let earlier = self.starts.iter().filter(|start| start.position < position);
        let as_cover = |start: &RunStart| Cover {
            node,
            store: copy_id(store, start.run),
            version: Version {
                position: start.position,
                sequence: 0,
            },
            time: Timestamp::default(),
            sequel: Sequel::Open,
        };
        earlier.rev().map(as_cover).collect()
    }

    /// What each run has written of a log that ends at `end`. `latest` is the run that ends there.
    pub(super) fn spans(&self, latest: RunStart, end: u64) -> Vec<Span> {
        spans(self.starts.iter().rev().copied(), latest, end)
    }
}

/// What each run has written, according to a checkpoint.
pub(super) fn spans_of(heard: &Heard) -> Vec<Span> {
    let earlier = heard.earlier_runs().map(|cover| RunStart {
        run: run_of_copy(cover.store),
        position: cover.version.position,
    });
    let latest = RunStart {
        run: heard.checkpoint.run,
        position: heard.checkpoint.run_start,
    };
    spans(earlier, latest, heard.checkpoint.version.position)
}

/// Whether some position was written by one run in the first log, and by another in the second.
pub(super) fn disagree(first: &[Span], second: &[Span]) -> bool {
    for one in first {
        for other in second {
            if one.run != other.run && one.after < other.upto && other.after < one.upto {
                return true;
            }
        }
    }
    false
}

/// `earlier` comes newest first. Runs that wrote nothing are left out.
fn spans(earlier: impl Iterator<Item = RunStart>, latest: RunStart, end: u64) -> Vec<Span> {
    let mut spans = Vec::new();
    let mut upto = end;
    for start in std::iter::once(latest).chain(earlier) {
        if start.position < upto {
            spans.push(Span {
                run: start.run,
                after: start.position,
                upto,
            });
            upto = start.position;
        }
    }
    spans
}
