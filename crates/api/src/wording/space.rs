//! Describes a space and its events.

use std::fmt;

use osier::{SpaceStanding, SpaceState, SpaceVerdict};

use super::join;
use crate::{Badge, BadgeKind, SpaceMessage, WithdrawReason};

pub(crate) fn describe(state: &SpaceState) -> (Badge, String) {
    let names = |standing| {
        let topics = state.topics.iter().filter(|it| it.state == standing);
        join(topics.map(|it| format!("{:?}", it.name)), ", ")
    };
    let pending = format!("Waiting for {}.", names(SpaceStanding::Pending));
    let failed = format!("Could not sync {}.", names(SpaceStanding::Degraded));
    let (kind, badge, text): (_, _, &str) = match &state.verdict {
        SpaceVerdict::ControlPending => (
            BadgeKind::Syncing,
            "syncing",
            "Waiting for the list of topics.",
        ),
        SpaceVerdict::ControlDegraded => (
            BadgeKind::Failed,
            "failed",
            "Could not sync the list of topics.",
        ),
        SpaceVerdict::NoManifest => (
            BadgeKind::Offline,
            "no list yet",
            "Waiting for the owner to list topics. A topic's ticket needs `osier topic join`.",
        ),
        SpaceVerdict::Pending { .. } => (BadgeKind::Syncing, "syncing", &pending),
        SpaceVerdict::Synced { degraded, .. } if degraded.is_empty() => {
            (BadgeKind::Synced, "synced", "All topics are synced.")
        }
        SpaceVerdict::Synced { .. } => (BadgeKind::Degraded, "partly synced", &failed),
    };
    (kind.badge(badge), text.to_owned())
}

impl fmt::Display for SpaceMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            // An older node sends no text.
            Self::State(state) if state.text.is_empty() => write!(f, "{}", state.verdict),
            Self::State(state) => write!(f, "{}: {}", state.badge.text, state.text),
            Self::SpaceSynced {
                version,
                topics,
                degraded,
            } => write!(
                f,
                "SpaceSynced: version {version}, {topics} topics, {} degraded",
                degraded.len()
            ),
            Self::SpaceWithdrawn { reason, .. } => f.write_str(match reason {
                WithdrawReason::ManifestGrew => "SpaceWithdrawn: the owner added topics",
                WithdrawReason::TopicsBehind => "SpaceWithdrawn: topics are catching up",
                WithdrawReason::ControlBehind => "SpaceWithdrawn: the list may have changed",
            }),
            Self::Broken { error } => f.write_str(error),
        }
    }
}
