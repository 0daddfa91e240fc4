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

/// The reviews of a topic's owner. One runs at a time.
#[derive(Debug, Default)]
pub(crate) struct Reviews {
    timer: ReviewTimer,
    running: Option<Running>,
}

#[derive(Debug)]
struct Running {
    /// Tells the answer from one that a reopened topic did not ask for.
    id: u64,
    /// A revision would undo a grant or revocation that the review has not seen.
    is_outdated: bool,
}

impl Reviews {
    pub(crate) fn plan(&mut self, now: Instant) {
        self.timer.note_reason(now);
    }

    pub(crate) fn due_at(&self) -> Option<Instant> {
        self.timer.due_at().filter(|_| self.running.is_none())
    }

    pub(crate) fn begin(&mut self, id: u64) {
        self.timer = ReviewTimer::default();
        self.running = Some(Running {
            id,
            is_outdated: false,
        });
    }

    pub(crate) const fn note_access_changed(&mut self) {
        if let Some(running) = &mut self.running {
            running.is_outdated = true;
        }
    }

    /// Returns whether its result still holds.
    pub(crate) fn end(&mut self, id: u64) -> bool {
        self.running
            .take_if(|running| running.id == id)
            .is_some_and(|ended| !ended.is_outdated)
    }
}
