//! Describes a provider.

use osier::{
    NodeId, ProviderOutcome as Outcome, ProviderState, Role, SessionPhase, TopicPhase, TopicState,
};

use crate::{
    Badge,
    BadgeKind::{Degraded, Failed, Offline, Synced, Syncing},
};

/// A badge, and a clause that starts with "it".
///
/// A retry reads like the failure before it until the provider answers, so displays do not flicker.
pub(crate) fn describe(provider: &ProviderState, topic: TopicPhase) -> (Badge, String) {
    let outcome = match provider.outcome_kind {
        Outcome::Unasked | Outcome::Streaming | Outcome::Silent if !provider.connected => {
            Outcome::Lost
        }
        Outcome::Streaming
            if topic == TopicPhase::Failed
                && provider.session_phase == Some(SessionPhase::Hello) =>
        {
            Outcome::Silent
        }
        outcome => outcome,
    };
    let detail = &provider.detail;
    let (kind, badge, why): (_, _, &str) = match outcome {
        Outcome::Unasked | Outcome::Overtaken | Outcome::Superseded => {
            (Offline, "idle", activity(provider))
        }
        Outcome::Streaming => (Syncing, "syncing", activity(provider)),
        Outcome::Drained => (Synced, "done", "it sent all it holds"),
        Outcome::Cut => (Degraded, "incomplete", &format!("it fell short: {detail}")),
        Outcome::Refused => (Degraded, "refused", &format!("it refused: {detail}")),
        Outcome::Silent => (Degraded, "not answering", "it does not answer"),
        Outcome::Lost => (Failed, "not connected", "it is not connected"),
    };
    match &provider.caveat {
        Some(caveat) => (kind.badge(badge), format!("{why} ({caveat})")),
        None => (kind.badge(badge), why.to_owned()),
    }
}

fn activity(provider: &ProviderState) -> &'static str {
    match provider.session_phase {
        None if provider.retry_ms.is_some() => {
            "it is asked again soon, as its last answer is out of date"
        }
        None => "it has not been asked yet",
        Some(SessionPhase::Hello) => "it has not answered yet",
        Some(SessionPhase::Finding) => "it is comparing histories",
        Some(SessionPhase::Sending) => "it is sending entries",
        Some(SessionPhase::Crawling) => "it is sending slowly, and needs over an hour",
        Some(SessionPhase::Parked) => "it has finished, but entries are still on their way",
    }
}

pub(super) fn name(provider: &ProviderState) -> String {
    match provider.role {
        Role::Replay => format!("the replay node {}", provider.node.short()),
        role => format!("the {role} {}", provider.node.short()),
    }
}

pub(super) fn find(state: &TopicState, node: NodeId) -> Option<&ProviderState> {
    state
        .providers
        .iter()
        .find(|provider| provider.node == node)
}

/// Whether it runs, but no longer has the topic. A state has a refusal's reason only in words.
pub(super) fn has_left(provider: &ProviderState) -> bool {
    let reasons = ["it does not know the topic", "it does not serve this topic"];
    provider.outcome_kind == Outcome::Refused
        && reasons
            .iter()
            .any(|reason| provider.detail.starts_with(reason))
}
