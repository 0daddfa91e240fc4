//! Notices when a stream of a node that keeps only recent entries may have skipped some (`CMP-227`).
//!
//! Such a node has every entry from its floor on. So nothing is lost while the floor stays at or below
//! the newest entry that the stream has delivered.

use osier_core::{Entry, Timestamp};
use osier_session::{Lsn, View};
use osier_task::SystemTime;

use crate::{
    error::{Error, Result},
    page::{PAGE_BYTES_MAX, stored},
    position::Position,
};

/// Positions before a resume point that are searched for what the last stream had reached.
const LOOK_BACK: usize = 64;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Overlap {
    /// Up to here, the reader has had the entries or has been told of a gap. `None` while a stream from
    /// the start has delivered nothing.
    reached: Option<Timestamp>,
}

impl Overlap {
    pub(crate) fn at(view: &dyn View, from: Position) -> Result<Self> {
        if from == Position::START {
            return Ok(Self { reached: None });
        }
        let mut overlap = Self {
            reached: Some(Timestamp::default()),
        };
        let mut after = Lsn::new(from.lsn().get().saturating_sub(LOOK_BACK as u64));
        while after < from.lsn() {
            let page = view
                .log(after, LOOK_BACK, PAGE_BYTES_MAX)
                .map_err(Error::read)?;
            after = page.entries.last().map_or(from.lsn(), |(last, _)| *last);
            for (position, entry) in page.entries {
                if position <= from.lsn() {
                    overlap.deliver(&*stored(entry)?);
                }
            }
        }
        Ok(overlap)
    }

    pub(super) fn deliver(&mut self, entry: &Entry) {
        let time = entry.header().time();
        let now = SystemTime::now()
            .duration_since(SystemTime::UNIX_EPOCH)
            .unwrap_or_default();
        // One from the future would hide every gap until then.
        if !time.is_far_ahead_of(Timestamp::from_millis(now.as_secs().saturating_mul(1000))) {
            self.reached = self.reached.max(Some(time));
        }
    }

    /// Returns whether this floor leaves a gap that has not been reported.
    pub(super) fn is_broken_by(&mut self, floor: Timestamp) -> bool {
        let is_gap = self.reached.is_some_and(|reached| reached < floor);
        self.reached = self.reached.max(Some(floor));
        is_gap
    }
}
