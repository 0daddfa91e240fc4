//! Who serves a topic, and how it went.

use osier::ProviderState;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{Hex, hex, topic::Role, word};

/// A provider of a topic, as this node sees it now.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Provider {
    pub node: Hex,
    /// Whether its word counts.
    pub trusted: bool,
    /// Lower is asked first; null when it is not trusted.
    pub rank: Option<u16>,
    /// The role that it is trusted in, or says it has.
    pub role: Role,
    /// Whether it can be reached.
    pub connected: bool,
    pub outcome: ProviderOutcome,
    /// More about the outcome; may be empty.
    pub detail: String,
    /// The outcome in a sentence for people.
    pub why: String,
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
    /// Milliseconds until it is asked again, when that is known.
    pub retry_ms: Option<u64>,
    /// Where it was reached, the address that worked last first.
    #[serde(default)]
    pub addresses: Vec<String>,
}

/// What came of asking a provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema, strum::Display)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum ProviderOutcome {
    Unasked,
    Streaming,
    /// It sent all it holds, and that is proven. The only one that can make a topic complete.
    Drained,
    Cut,
    Refused,
    Silent,
    Lost,
    /// Only of a session: it drained, and there was more by then.
    Overtaken,
    /// Only of a session: it gave way to another one.
    Superseded,
}

impl ProviderOutcome {
    pub fn of(word: &str) -> Self {
        match word {
            "streaming" => Self::Streaming,
            "drained" => Self::Drained,
            "cut" => Self::Cut,
            "refused" => Self::Refused,
            "silent" => Self::Silent,
            "lost" => Self::Lost,
            "overtaken" => Self::Overtaken,
            "superseded" => Self::Superseded,
            _ => Self::Unasked,
        }
    }
}

impl Provider {
    pub fn new(state: &ProviderState) -> Self {
        Self {
            node: hex(state.node),
            trusted: state.trusted,
            rank: state.rank,
            role: state.role.into(),
            connected: state.connected,
            outcome: ProviderOutcome::of(state.outcome),
            detail: state.detail.clone(),
            why: word::provider(state),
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

impl TopicProvider {
    pub fn new(topic: &osier::Topic, state: &ProviderState) -> Self {
        Self {
            topic: hex(topic.id()),
            name: topic.name().to_owned(),
            provider: Provider::new(state),
        }
    }
}

/// Every provider of every topic.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Providers {
    pub providers: Vec<TopicProvider>,
}

/// The providers with a session, present or past.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
pub struct Sessions {
    pub sessions: Vec<TopicProvider>,
}
