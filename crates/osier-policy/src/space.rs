//! Completion of a space: the topics listed in the manifest of a control topic (`POL-212`,
//! `POL-213`).

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Coverage, Timestamp, TopicId};

use crate::{outcome::Proof, verdict::Verdict};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpaceFacts {
    pub control: TopicState,
    /// The newest manifest that the control topic holds, if any.
    pub manifest: Option<SpaceManifest>,
    /// A topic missing here is pending. One missing from the manifest is ignored.
    pub topics: BTreeMap<TopicId, TopicState>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpaceManifest {
    pub version: u64,
    /// The topics of the space, without its control topic.
    pub topics: BTreeSet<TopicId>,
}

/// A topic's sync state, as seen by its space.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[deny(missing_docs)]
pub enum TopicState {
    /// Not settled.
    Pending,
    /// Synced, from the beginning or from a floor.
    Synced,
    /// Settled without being synced: failed or diverged.
    Degraded,
}

impl<P: Proof> From<&Verdict<P>> for TopicState {
    fn from(verdict: &Verdict<P>) -> Self {
        match verdict {
            Verdict::Pending { .. } => Self::Pending,
            Verdict::Synced { .. } => Self::Synced,
            Verdict::Diverged { .. } | Verdict::Failed { .. } => Self::Degraded,
        }
    }
}

/// The sync state of a space.
#[derive(Debug, Clone, PartialEq, Eq)]
#[deny(missing_docs)]
pub enum SpaceVerdict {
    /// The control topic is not settled, so the list of topics may be outdated.
    ControlPending,
    /// The control topic has failed or diverged.
    ControlDegraded,
    /// The control topic is synced and holds no manifest.
    NoManifest,
    /// Topics of the manifest are not settled.
    Pending {
        /// The manifest's version.
        version: u64,
        /// The unsettled topics, ordered by id; never empty.
        waiting: Vec<TopicId>,
    },
    /// Every topic of the manifest is synced or settled.
    Synced {
        /// The manifest's version.
        version: u64,
        /// How many topics it lists, degraded ones included.
        topics: usize,
        /// The failed or diverged topics, ordered by id.
        degraded: Vec<TopicId>,
    },
}

/// Combines the states of a space's topics (`POL-213`).
pub fn space_verdict(facts: &SpaceFacts) -> SpaceVerdict {
    match facts.control {
        TopicState::Pending => return SpaceVerdict::ControlPending,
        TopicState::Degraded => return SpaceVerdict::ControlDegraded,
        TopicState::Synced => {}
    }
    let Some(manifest) = &facts.manifest else {
        return SpaceVerdict::NoManifest;
    };
    let in_state = |wanted: TopicState| -> Vec<TopicId> {
        let state_of = |topic| facts.topics.get(topic).copied();
        let topics = manifest.topics.iter();
        let found = topics.filter(|topic| state_of(topic).unwrap_or(TopicState::Pending) == wanted);
        found.copied().collect()
    };
    let version = manifest.version;
    let waiting = in_state(TopicState::Pending);
    if !waiting.is_empty() {
        return SpaceVerdict::Pending { version, waiting };
    }
    SpaceVerdict::Synced {
        version,
        topics: manifest.topics.len(),
        degraded: in_state(TopicState::Degraded),
    }
}

/// Whether all of a topic's history is here now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TopicHistory {
    Complete,
    Incomplete(Shortfall),
}

impl TopicHistory {
    /// The history of a topic that is synced.
    pub const fn synced(coverage: Coverage, as_of: Option<Timestamp>) -> Self {
        match (coverage, as_of) {
            (Coverage::Complete, None) => Self::Complete,
            (Coverage::Complete, Some(_)) => Self::Incomplete(Shortfall::AsOf),
            (Coverage::From { .. }, _) => Self::Incomplete(Shortfall::Floor),
        }
    }
}

impl From<TopicHistory> for TopicState {
    fn from(history: TopicHistory) -> Self {
        use Shortfall::{AsOf, Diverged, Failed, Floor, NoManifest, Pending};
        match history {
            TopicHistory::Complete | TopicHistory::Incomplete(Floor | AsOf | NoManifest) => {
                Self::Synced
            }
            TopicHistory::Incomplete(Failed | Diverged) => Self::Degraded,
            TopicHistory::Incomplete(Pending) => Self::Pending,
        }
    }
}

/// Why a topic keeps its space from being complete.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
#[deny(missing_docs)]
#[non_exhaustive]
pub enum Shortfall {
    /// It is syncing or behind, or the node is offline.
    Pending,
    /// It is synced from a floor, so older history is missing.
    Floor,
    /// It is synced as of a bucket's last upload, so newer history may be missing.
    AsOf,
    /// No provider can complete it.
    Failed,
    /// Its trusted providers disagree.
    Diverged,
    /// It is the control topic, and holds no list of topics.
    NoManifest,
}

/// The topics that keep a space from being complete, the control topic first (`POL-212`). The space
/// is complete if there are none. A topic missing from `histories` is pending.
pub fn space_shortfalls(
    control: TopicId,
    manifest: Option<&SpaceManifest>,
    histories: &BTreeMap<TopicId, TopicHistory>,
) -> Vec<(TopicId, Shortfall)> {
    let shortfall = |topic: &TopicId| match histories.get(topic) {
        None => Some((*topic, Shortfall::Pending)),
        Some(TopicHistory::Incomplete(shortfall)) => Some((*topic, *shortfall)),
        Some(TopicHistory::Complete) => None,
    };
    let Some(manifest) = manifest else {
        return vec![shortfall(&control).unwrap_or((control, Shortfall::NoManifest))];
    };
    let listed = manifest.topics.iter().filter(|topic| **topic != control);
    [&control]
        .into_iter()
        .chain(listed)
        .filter_map(shortfall)
        .collect()
}

/// A change of a space's verdict that applications should see.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SpaceChange {
    /// A new or changed [`SpaceVerdict::Synced`].
    Synced {
        version: u64,
        topics: usize,
        degraded: Vec<TopicId>,
    },
    Withdrawn(WithdrawReason),
}

/// Why a space is no longer synced.
#[derive(Debug, Clone, PartialEq, Eq)]
#[deny(missing_docs)]
pub enum WithdrawReason {
    /// A newer manifest lists topics that are not settled.
    ManifestGrew {
        /// The version that was synced.
        from: u64,
        /// The version now.
        to: u64,
        /// The topics waited for.
        waiting: Vec<TopicId>,
    },
    /// Topics of the same manifest have fallen behind.
    TopicsBehind {
        /// The topics waited for.
        waiting: Vec<TopicId>,
    },
    /// The control topic has fallen behind, failed or lost its manifest.
    ControlBehind,
}

/// Returns the change to report, if any (`POL-213`).
pub fn space_change(before: &SpaceVerdict, after: &SpaceVerdict) -> Option<SpaceChange> {
    if let SpaceVerdict::Synced {
        version,
        topics,
        degraded,
    } = after
    {
        return (before != after).then(|| SpaceChange::Synced {
            version: *version,
            topics: *topics,
            degraded: degraded.clone(),
        });
    }
    let SpaceVerdict::Synced { version: from, .. } = before else {
        return None;
    };
    Some(SpaceChange::Withdrawn(withdrawn(*from, after)))
}

fn withdrawn(from: u64, after: &SpaceVerdict) -> WithdrawReason {
    match after {
        SpaceVerdict::Pending { version, waiting } if *version == from => {
            WithdrawReason::TopicsBehind {
                waiting: waiting.clone(),
            }
        }
        SpaceVerdict::Pending { version, waiting } => WithdrawReason::ManifestGrew {
            from,
            to: *version,
            waiting: waiting.clone(),
        },
        _ => WithdrawReason::ControlBehind,
    }
}

#[cfg(test)]
mod tests;
