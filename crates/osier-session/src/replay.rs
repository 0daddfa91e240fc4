//! How a replay node avoids downloading entries that it would prune at once (`SES-30`).
//!
//! ```text
//! Guarded --too much--> Survey --a floor--> Fetch --> an ordinary session
//! ```
//!
//! Each step is a session of its own, and the provider needs no support for any of them. A survey
//! only decides what to fetch first. The node's floor still comes from pruning real entries, and
//! its evidence from an ordinary session, so a provider gains nothing by lying in a survey.

mod spans;
mod survey;

use osier_core::{Coverage, EntryHash, OrderKey, Seq, Timestamp};
use osier_view::{Summary, View, ViewError};

pub(crate) use self::survey::{Survey, SurveyAction};
use crate::{
    limit::{HEADS_MAX, SURVEY_SAVING_MIN},
    message::HelloAck,
    window,
};

/// How much history a replay node keeps (`STO-12`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Keep {
    Newest { entries: u64 },
    Within { ms: u64 },
}

impl Keep {
    /// The most entries that are simply transferred, because a survey would save too little.
    pub fn transfer_max(self) -> u64 {
        match self {
            Self::Newest { entries } => entries.saturating_add(SURVEY_SAVING_MIN.max(entries / 4)),
            // Only a survey can tell how old the entries are.
            Self::Within { .. } => SURVEY_SAVING_MIN,
        }
    }

    /// Whether the provider has so many entries that this node lacks that a survey is worthwhile.
    pub(crate) fn is_exceeded(self, ack: &HelloAck, view: &dyn View) -> Result<bool, ViewError> {
        let (theirs, ours) = match ack.window {
            Some(window) => (window.set, window::set_above(view, &window.floor)?),
            None => (ack.summary.set, view.summary().set),
        };
        Ok(theirs.count().saturating_sub(ours.count()) > self.transfer_max())
    }
}

/// The step that a replay node's session performs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReplayStep {
    /// An ordinary session, unless the handshake shows that it would bring too much.
    Guarded(Keep),
    /// Finds out where the history that this node would keep begins. Transfers no entries.
    Survey(SurveyRequest),
    /// Fetches what a node with this floor holds. Yields no evidence.
    Fetch { floor: OrderKey },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SurveyRequest {
    pub keep: Keep,
    /// The local wall clock.
    pub now: Timestamp,
    /// The first of this node's own entries that it must not prune yet (`STO-225`).
    pub unreplicated: Seq,
}

/// The step that should follow a session.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReplayNext {
    Survey,
    Fetch {
        floor: OrderKey,
        /// The provider never prunes, and holds this node's own entries up to here.
        replicated: Option<Seq>,
    },
    Ordinary,
}

impl ReplayStep {
    /// The summary to state in `Hello`, given the real one.
    pub(crate) fn stated(self, mut summary: Summary) -> Summary {
        match self {
            Self::Guarded(_) => return summary,
            // Too many authors for heads, which leaves the provider only ranges (`SES-5`).
            Self::Survey(_) => summary.authors = summary.authors.max(HEADS_MAX as u64 + 1),
            Self::Fetch { floor } => {
                let floor = summary.coverage.floor().map_or(floor, |own| own.max(floor));
                // Asks for every tip, even if they are too many for heads (`SES-209`). A node that has that
                // many and no floor is repeating its fetch.
                if summary.authors <= HEADS_MAX as u64 || !summary.coverage.is_complete() {
                    summary.authors = 0;
                }
                summary.coverage = Coverage::From { floor };
            }
        }
        // A client that holds nothing is sent the whole log, whatever its floor.
        if summary.set.is_empty() {
            summary.set.insert(&EntryHash::MIN);
        }
        summary
    }
}
