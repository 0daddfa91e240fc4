//! Describes a space and its events.

use std::fmt;

use osier::{SpaceStanding, SpaceState, SpaceVerdict, internal::RosterAccess};

use super::{HAS_COMMANDS, join, roster, short_list, status_text};
use crate::{Away, Badge, BadgeKind, IncompleteTopic, Shortfall, SpaceMessage, WithdrawReason};

const WAITING_FOR_LIST: &str = "Waiting for the list of topics.";

/// If a closed space does not admit this node, or waits for a person, that matters more than how far it has synced.
pub(crate) fn describe(
    state: &SpaceState,
    incomplete: &[IncompleteTopic],
    away: &[Away],
    access: Option<RosterAccess>,
) -> (Badge, String) {
    let (badge, mut text) = describe_sync(state, incomplete);
    if !away.is_empty() {
        let archives = short_list(away.iter().map(|away| away.node.short().to_owned()));
        text = format!("{text} Archives that are away, and may have more: {archives}.");
    }
    let Some(access) = access else {
        return (badge, text);
    };
    let badge = if access.is_barred {
        BadgeKind::Failed.badge("no access")
    } else {
        badge
    };
    let text = match access.lost_before {
        Some(before) => format!("{text} {}", roster::loss(before)),
        None => text,
    };
    let trouble = roster::trouble(access.membership, access.halt);
    (badge, trouble.map_or(text, str::to_owned))
}

fn describe_sync(state: &SpaceState, incomplete: &[IncompleteTopic]) -> (Badge, String) {
    let names = |standing| {
        let topics = state.topics.iter().filter(|topic| topic.state == standing);
        short_list(topics.map(|topic| format!("{:?}", topic.name)))
    };
    let pending = format!("Waiting for {}.", names(SpaceStanding::Pending));
    let partly = format!(
        "Not complete: {}.",
        short_list(incomplete.iter().map(IncompleteTopic::label))
    );
    let (kind, badge, text): (_, _, &str) = match &state.verdict {
        SpaceVerdict::ControlPending => (BadgeKind::Syncing, "syncing", WAITING_FOR_LIST),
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
        SpaceVerdict::Synced { .. } if incomplete.is_empty() => {
            (BadgeKind::Synced, "synced", "All topics are synced.")
        }
        SpaceVerdict::Synced { degraded, .. } if degraded.is_empty() => {
            (BadgeKind::Floor, "partly synced", &partly)
        }
        SpaceVerdict::Synced { .. } => (BadgeKind::Degraded, "partly synced", &partly),
    };
    let is_stuck = matches!(kind, BadgeKind::Failed | BadgeKind::Degraded);
    let step = (is_stuck && HAS_COMMANDS).then(|| "`osier status` names the next step.".to_owned());
    (
        kind.badge(badge),
        status_text(text.to_owned(), Vec::new(), step),
    )
}

impl IncompleteTopic {
    /// Names each topic with its reason.
    pub fn list(topics: &[Self]) -> String {
        join(topics.iter().map(Self::label), ", ")
    }

    fn label(&self) -> String {
        format!("{:?} ({})", self.name, self.reason)
    }
}

impl fmt::Display for Shortfall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Pending => "pending",
            Self::Floor => "recent history only",
            Self::AsOf => "only up to a bucket's last upload",
            Self::Failed => "failed",
            Self::Diverged => "diverged",
            Self::NoManifest => "no list of topics",
        })
    }
}

impl fmt::Display for SpaceMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            // An older node sends no text.
            Self::State(state) if state.text.is_empty() => write!(f, "{}", state.verdict),
            Self::State(state) if state.for_operator() == WAITING_FOR_LIST => {
                let source = "It comes from the space's owner, or an archive";
                write!(f, "{}: {} {source}.", state.badge.text, WAITING_FOR_LIST)
            }
            Self::State(state) => write!(f, "{}: {}", state.badge.text, state.for_operator()),
            Self::SpaceSynced {
                version,
                topics,
                degraded,
                incomplete,
                ..
            } => {
                let noun = if *topics == 1 { "topic" } else { "topics" };
                write!(f, "SpaceSynced: version {version}, {topics} {noun}, ")?;
                write!(f, "{} degraded", degraded.len())?;
                match &incomplete[..] {
                    [] => Ok(()),
                    topics => write!(f, "; not complete: {}", IncompleteTopic::list(topics)),
                }
            }
            Self::SpaceWithdrawn { reason, .. } => f.write_str(match reason {
                WithdrawReason::ManifestGrew => "SpaceWithdrawn: the owner added topics",
                WithdrawReason::TopicsBehind => "SpaceWithdrawn: topics are catching up",
                WithdrawReason::ControlBehind => "SpaceWithdrawn: the list may have changed",
            }),
            Self::Entry { name, entry, .. } => {
                write!(f, "a message of {} in {name:?}", entry.author.short())
            }
            Self::Retracted { name, .. } => write!(f, "a message in {name:?} was retracted"),
            Self::Gap { name, .. } => write!(f, "messages in {name:?} may have been skipped"),
            Self::Broken { error } => f.write_str(error),
        }
    }
}
