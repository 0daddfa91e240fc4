//! Providers and their sessions.

use osier::{ProviderOutcome, ProviderState, TopicPhase, TopicState};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Badge, Hex, Role, hex, wording};

/// A provider of a topic, as this node sees it now.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Provider {
    pub node: Hex,
    pub trusted: bool,
    /// Lower is asked first; null when it is not trusted.
    pub rank: Option<u16>,
    /// The role that it is trusted in, or says it has.
    pub role: Role,
    pub connected: bool,
    pub outcome: ProviderOutcome,
    /// More about the outcome; may be empty.
    pub detail: String,
    /// The outcome in a sentence for people.
    pub why: String,
    #[serde(default)]
    #[schema(required)]
    pub badge: Badge,
    /// The present or last session.
    pub session: Option<Hex>,
    /// Age of the session that is open, in milliseconds.
    pub session_age_ms: Option<u64>,
    /// Entries received in the session.
    pub received: u64,
    /// Entries expected in it, once known.
    pub expected: Option<u64>,
    /// Milliseconds until silence counts as a timeout; null when nothing is awaited.
    pub deadline_ms: Option<u64>,
    /// Milliseconds until it is asked again, if known; 0 during a retry.
    pub retry_ms: Option<u64>,
    /// Known addresses, most recently working first.
    #[serde(default)]
    pub addresses: Vec<String>,
}

impl Provider {
    pub fn all(topic: &TopicState) -> Vec<Self> {
        topic
            .providers
            .iter()
            .map(|provider| Self::new(provider, topic.phase))
            .collect()
    }

    fn new(state: &ProviderState, phase: TopicPhase) -> Self {
        let (badge, why) = wording::provider::describe(state, phase);
        Self {
            node: hex(state.node),
            trusted: state.trusted,
            rank: state.rank,
            role: state.role.into(),
            connected: state.connected,
            outcome: state.outcome_kind,
            detail: state.detail.clone(),
            why,
            badge,
            session: state.session.map(hex),
            session_age_ms: state.session_age_ms,
            received: state.received,
            expected: state.expected,
            deadline_ms: state.deadline_ms,
            retry_ms: state.retry_ms,
            addresses: state.addresses.clone(),
        }
    }
}

/// A provider, and the topic that it serves.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[schema(as = ProviderOf)]
pub struct TopicProvider {
    pub topic: Hex,
    /// The topic's name.
    pub name: String,
    #[serde(flatten)]
    pub provider: Provider,
}

#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Providers {
    pub providers: Vec<TopicProvider>,
}

/// The providers with a session, present or past.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Sessions {
    pub sessions: Vec<TopicProvider>,
}
