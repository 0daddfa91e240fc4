//! A checkpoint, and what it says in terms of runs.

use std::ops::Deref;

use osier_core::{Checkpoint, Cover, NodeId, Point, RunRow, Signed, Timestamp, VersionVector};
use serde::{Deserialize, Serialize};

use super::StoreKey;

/// A verified checkpoint, and when it arrived.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heard {
    pub node: NodeId,
    pub checkpoint: Checkpoint,
    /// For passing it on. `None` if it stands in for a release that signs no checkpoints.
    pub signed: Option<Signed<Checkpoint>>,
    /// By the local clock. It caps the signed times, in case the signer's clock is ahead.
    pub at: Timestamp,
}

impl Heard {
    /// Adopts the cap of the node that has passed this on, if that node's checkpoint shows one
    /// (`CMP-44`). It needs no trust, since it can only make a time earlier.
    pub fn cap_as(&mut self, carrier: &Checkpoint) {
        for cover in &carrier.covers {
            let is_about_this =
                (cover.node, cover.store) == self.key() && cover.version == self.checkpoint.version;
            let is_cap = Timestamp::default() < cover.time && cover.time < self.checkpoint.time;
            if is_about_this && is_cap {
                self.at = self.at.min(cover.time);
            }
        }
    }

    /// How far the local clock, which shows `wall`, is at least behind the signer's. It may have been set back since.
    pub(super) fn clock_lag_ms(&self, wall: Timestamp) -> u64 {
        // A time that a wrong clock has left behind is forgotten (`POL-42`).
        let is_forgotten = self.at == Timestamp::default();
        let at = if is_forgotten {
            wall
        } else {
            self.at.min(wall)
        };
        let signed = self.checkpoint.time;
        signed.as_millis().saturating_sub(at.as_millis())
    }

    pub(super) fn key(&self) -> StoreKey {
        (self.node, self.checkpoint.store)
    }

    pub(super) fn time(&self) -> Timestamp {
        self.checkpoint.time.min(self.at)
    }

    pub(super) fn entries(&self) -> u64 {
        self.checkpoint.set.count()
    }

    /// The log positions that hold no entry. Text that is filled in leaves one (`CMP-43`).
    pub(super) fn vacated(&self) -> u64 {
        let position = self.checkpoint.version.position;
        position.saturating_sub(self.entries())
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Statement {
    /// The end of the signer's log, in the run that wrote it.
    pub(super) point: Point,
    pub(super) heard: Heard,
    /// A checkpoint of an earlier release has a second name, for when its run is forgotten.
    pub(super) alias: Option<Point>,
    /// `point`, and where some earlier runs ended in the same log.
    pub(super) log: Vec<Point>,
    /// Some rows of the signer's vector.
    pub(super) rows: Vec<RunRow>,
    /// The revision of that vector. An earlier release has none, and cannot be asked for rows.
    pub(super) revision: Option<u64>,
    /// What the signer says of other stores.
    pub(super) covers: Vec<Cover>,
}

impl Deref for Statement {
    type Target = Heard;

    fn deref(&self) -> &Heard {
        &self.heard
    }
}

impl Statement {
    pub(super) fn names(&self) -> impl Iterator<Item = Point> {
        std::iter::once(self.point).chain(self.alias)
    }

    pub(super) fn is_held(&self, vector: &VersionVector) -> bool {
        self.names().any(|point| vector.holds(point))
    }

    /// Whether it is held, or a person has given it up.
    pub(super) fn is_settled(&self, vector: &VersionVector) -> bool {
        self.names().any(|point| vector.settles(point))
    }

    pub(super) fn is_settled_by(&self, mut rows: impl Iterator<Item = RunRow>) -> bool {
        rows.any(|row| self.names().any(|point| row.settles(point)))
    }

    /// The rows that are true of whoever holds this checkpoint.
    pub(super) fn listed(&self) -> impl Iterator<Item = RunRow> {
        let log = self.log.iter().copied().map(RunRow::holding);
        log.chain(self.rows.iter().copied())
    }

    /// How much of the beginning of the signer's log is known to be held.
    pub(super) fn held_prefix(&self, vector: &VersionVector) -> u64 {
        // Another copy of the store may have taken a run further than this log has it.
        let held = |end: &Point| vector.row(end.run).held.min(end.position);
        self.log.iter().map(held).max().unwrap_or(0)
    }
}
