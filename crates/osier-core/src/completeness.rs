//! Whether a node has a topic's whole history.
//!
//! [`Coverage`](crate::Coverage) is not enough: an empty node has pruned nothing either.

use serde::{Deserialize, Serialize};

use crate::{id::NodeId, time::Timestamp};

/// A provider's statement about its own history, sent in its marker (`CMP-3`).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Completeness {
    /// It has never held the whole history, or has lost a part of it since.
    Partial,
    /// It held the whole history once. Archives that it cannot reach may have added to it.
    Outdated {
        /// Until when it is known to have held everything.
        complete_until: Timestamp,
        /// The archives that may hold more, by node id; at most
        /// [`AWAY_LISTED_MAX`](crate::limit::AWAY_LISTED_MAX).
        unseen: Vec<NodeId>,
    },
    /// It holds everything that any archive was known to hold when it was last reached.
    Complete {
        /// The archives that cannot be reached now, by node id; at most
        /// [`AWAY_LISTED_MAX`](crate::limit::AWAY_LISTED_MAX).
        away: Vec<Away>,
    },
}

/// An archive whose entries are proven only up to some time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Away {
    /// The archive's id.
    pub node: NodeId,
    /// The time of its last checkpoint that is held, or 0 if there is none. It may be early, but
    /// is never late.
    pub since: Timestamp,
}

impl Completeness {
    /// Whether it holds the whole history now.
    pub const fn is_complete(&self) -> bool {
        matches!(self, Self::Complete { .. })
    }

    /// The archives that are away, if it is complete.
    pub fn away(&self) -> &[Away] {
        match self {
            Self::Complete { away } => away,
            Self::Partial | Self::Outdated { .. } => &[],
        }
    }

    /// Whether the lists are within their bound and in order (`CMP-3`).
    pub fn is_well_formed(&self) -> bool {
        let max = crate::limit::AWAY_LISTED_MAX;
        match self {
            Self::Partial => true,
            Self::Outdated { unseen, .. } => {
                unseen.len() <= max && unseen.is_sorted_by(|a, b| a < b)
            }
            Self::Complete { away } => {
                away.len() <= max && away.is_sorted_by(|a, b| a.node < b.node)
            }
        }
    }
}
