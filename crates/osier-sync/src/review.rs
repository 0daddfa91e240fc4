//! When a sequencer or an owner looks again at what it has set aside or got back (`CLO-16`, `ENT-242`, `ENT-243`).

use osier_core::{Instant, NodeId, Timestamp, Writing};
use osier_session::{View, ViewError};

use crate::{
    branches::Branches,
    call::Revocation,
    limit::{REVIEW_AFTER, REVIEW_WITHIN},
};

/// When the first and the last reason for the next review came.
#[derive(Debug, Default)]
pub(crate) struct ReviewTimer(Option<(Instant, Instant)>);

impl ReviewTimer {
    pub(crate) fn note_reason(&mut self, now: Instant) {
        self.0 = Some((self.0.map_or(now, |(first, _)| first), now));
    }

    pub(crate) fn due_at(&self) -> Option<Instant> {
        let (first, last) = self.0?;
        Some(first.after(REVIEW_WITHIN).min(last.after(REVIEW_AFTER)))
    }
}

/// What an owner's review has found to sign.
#[derive(Debug, Clone)]
pub struct Reviewed {
    pub(crate) revision: Revocation,
    pub(crate) latest_record: Timestamp,
}

impl Reviewed {
    pub(crate) fn read(
        view: &dyn View,
        owner: NodeId,
        writing: Writing,
    ) -> Result<Self, ViewError> {
        let branches = Branches::read(view, owner)?;
        let records = branches.repeats(writing)?;
        // A repeat may replace a cut, so the cuts wait for the next review.
        let revision = if records.is_empty() {
            Revocation::review(view)?
        } else {
            Revocation {
                retracted: Vec::new(),
                records,
            }
        };
        Ok(Self {
            revision,
            latest_record: branches.latest_time(),
        })
    }
}
