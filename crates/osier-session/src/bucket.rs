//! The marker in a bucket's head, which describes the snapshot that the bucket holds (`CMP-40`).

mod reader;

use osier_core::{Completeness, Domain, EntryHash, OrderKey, Payload, SetSum, Timestamp, TopicId};
use osier_view::{Summary, View, ViewError};
pub use reader::{BucketEvidence, BucketReader, LastRead, ReadEnd, ReadEvent, ReadGoal};
use serde::{Deserialize, Serialize};

use crate::limit::MARKER_HEADS_MAX;

/// A node's statement about what it held at one time. Unlike a session's marker it answers no
/// request, so it says nothing about the present.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketMarker {
    pub topic: TopicId,
    /// Must exceed that of the signer's previous one, even if its clock went back.
    pub time: Timestamp,
    pub summary: Summary,
    /// The first 64 holes, in hash order.
    pub holes: Vec<EntryHash>,
    pub completeness: Completeness,
}

impl BucketMarker {
    /// `completeness` and `time` must predate the snapshot, or they could vouch for entries that it
    /// lacks.
    pub fn of(
        topic: TopicId,
        view: &dyn View,
        completeness: Completeness,
        time: Timestamp,
    ) -> Result<Self, ViewError> {
        Ok(Self {
            topic,
            time,
            summary: view.summary(),
            holes: view.holes(None, MARKER_HEADS_MAX)?,
            completeness,
        })
    }

    /// Describes segments that a writer has found in its own bucket, and that no usable head lists.
    /// It confirms nothing. `complete_until` is the time of a complete head that they continue, or 0.
    pub fn of_found(
        topic: TopicId,
        set: SetSum,
        time: Timestamp,
        complete_until: Timestamp,
    ) -> Self {
        Self {
            topic,
            time,
            summary: Summary {
                set,
                ..Summary::empty()
            },
            holes: Vec::new(),
            completeness: Completeness::Outdated {
                complete_until,
                unseen: Vec::new(),
            },
        }
    }

    /// Whether its entries include all of a snapshot that was complete when it was taken.
    pub fn includes_complete_snapshot(&self) -> bool {
        match &self.completeness {
            Completeness::Complete { .. } => self.summary.coverage.is_complete(),
            Completeness::Outdated { complete_until, .. } => {
                self.is_of_found() && *complete_until > Timestamp::default()
            }
            Completeness::Partial => false,
        }
    }

    /// Whether it stays in the head in place of `next`. A restarted archive is unsure of the present, but what it
    /// said of the past still holds.
    pub fn says_more_than(&self, next: &Self) -> bool {
        self.summary == next.summary
            && self.completeness.is_complete()
            && !next.completeness.is_complete()
    }

    /// Whether [`Self::of_found`] made it. Its state hash is then unknown.
    fn is_of_found(&self) -> bool {
        let has_entries_without_authors = self.summary.authors == 0 && !self.summary.set.is_empty();
        has_entries_without_authors && !self.completeness.is_complete()
    }
}

impl Payload for BucketMarker {
    const DOMAIN: Domain = Domain::Checkpoint;
    const WHAT: &'static str = "checkpoint";
}

/// A piece of a bucket's snapshot that can be fetched alone. Its source must authenticate it as
/// the signer's.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Part {
    pub set: SetSum,
    pub newest: OrderKey,
    /// The entries that no entry of the part names as `prev`. Empty if there are too many to list.
    pub tips: Vec<EntryHash>,
}

/// Why a bucket could not be read to its end.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BucketFault {
    #[error("cannot be reached: {0}")]
    Unreachable(String),
    #[error("may not be read: {0}")]
    Denied(String),
    #[error("lacks an object: {0}")]
    Missing(String),
    #[error("is corrupt: {0}")]
    Corrupt(String),
    #[error("does not answer in time")]
    Stalled,
    #[error("was rolled back: its manifest is older than one seen before")]
    RolledBack,
    #[error("has entries whose authors may not write here; it may predate a revocation")]
    Withheld,
    #[error("cannot be copied: {0}")]
    Local(#[from] ViewError),
}
