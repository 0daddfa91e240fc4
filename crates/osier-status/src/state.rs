//! A topic, its providers and its buckets at one moment.

use osier_core::{Coverage, Forks, NodeId, Role, SessionId, StateHash, Timestamp};
use osier_policy::{Phase, Rule};
use osier_session::Lsn;
use serde::{Deserialize, Serialize};

use crate::event::{BehindCause, Synced};

/// The topic's overall sync state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum TopicPhase {
    /// Waiting for providers, within their deadlines.
    Syncing,
    /// Complete to the extent stated.
    Synced,
    /// Was synced; there is more now.
    Behind,
    /// Providers disagree.
    Diverged,
    /// No provider can complete it.
    Failed,
}

/// A snapshot of a topic, which lets a new watcher start without earlier events.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct TopicState {
    /// The topic's overall sync state.
    pub phase: TopicPhase,
    /// This node's role.
    pub role: Role,
    /// The completion rule.
    #[serde(serialize_with = "as_text")]
    pub rule: Rule,
    /// Entries held.
    pub entries: u64,
    /// Authors known.
    pub authors: u64,
    /// Entries that are referenced but not held.
    pub holes: u64,
    /// State hash of what is held.
    pub state_hash: StateHash,
    /// How far back this node itself holds history.
    pub coverage: Coverage,
    /// The confirmation, while it is valid.
    pub synced: Option<Synced>,
    /// Every provider known of.
    pub providers: Vec<ProviderState>,
    /// The providers being waited for, best first.
    pub waiting: Vec<NodeId>,
    /// Time left to find a provider (`POL-214`). `None` when not searching.
    pub search_ms: Option<u64>,
    /// Why the topic is behind, if it is.
    pub behind: Option<BehindState>,
    /// While trusted providers disagree: each state with those who hold it, best first.
    pub camps: Vec<(StateHash, Vec<NodeId>)>,
    /// The end of the log.
    pub upto: Lsn,
    /// Whether this node has the whole history, as of when it was last in sync with other archives.
    pub has_everything: bool,
    /// When a person declared that what this node holds is all there is, if one did.
    pub declared: Option<Timestamp>,
    /// Authors who have forked.
    pub forks: Forks,
    /// The buckets that the ticket or the owner names.
    pub buckets: Vec<BucketState>,
}

/// One bucket at one moment, as a source of history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct BucketState {
    /// The node that writes and signs it.
    pub writer: NodeId,
    /// Where it is.
    pub url: String,
    /// The state of the current or last read.
    pub outcome: BucketOutcome,
    /// The time of the last snapshot that is verified to be stored here.
    pub as_of: Option<Timestamp>,
    /// Entries received in the current or last read.
    pub received: u64,
    /// Entries expected in it, once known.
    pub expected: Option<u64>,
    /// Why the read failed, or why its snapshot cannot confirm the history.
    pub problem: Option<String>,
    /// Time in milliseconds until it is read again; 0 during that read.
    pub retry_ms: Option<u64>,
}

/// The state or result of reading a bucket.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, strum::Display, strum::IntoStaticStr,
)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum BucketOutcome {
    /// It is not needed, or not yet.
    Unread,
    /// Its manifest or its entries are being fetched.
    Reading,
    /// Its whole snapshot is stored here.
    Verified,
    /// It is unreachable, damaged or rolled back.
    Failed,
}

/// Why a topic is behind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Behind))]
pub struct BehindState {
    /// How it is known.
    pub cause: BehindCause,
    /// At least this many entries are missing; 0 when unknown.
    pub lag_entries: u64,
    /// For how long it has been so, in milliseconds.
    pub age_ms: u64,
}

/// One provider at one moment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ProviderState {
    /// The node.
    pub node: NodeId,
    /// Whether it can confirm the history.
    pub trusted: bool,
    /// Lower is better; none when it is not trusted.
    pub rank: Option<u16>,
    /// The role that it is trusted in, or says it has.
    pub role: Role,
    /// Whether it can be reached.
    pub connected: bool,
    /// The state of the current or last session.
    #[serde(skip)]
    pub outcome_kind: ProviderOutcome,
    /// How far a streaming or silent session has got.
    #[serde(skip)]
    pub session_phase: Option<Phase>,
    /// The name of [`Self::outcome_kind`].
    pub outcome: &'static str,
    /// More about the outcome, for people.
    pub detail: String,
    /// Why an incomplete or absent archive cannot confirm the history.
    pub caveat: Option<String>,
    /// The present or last session.
    pub session: Option<SessionId>,
    /// Entries received in it.
    pub received: u64,
    /// Entries expected in it.
    pub expected: Option<u64>,
    /// Age of the session that is open, in milliseconds.
    pub session_age_ms: Option<u64>,
    /// Time in milliseconds until silence counts as a timeout; none when nothing is awaited.
    pub deadline_ms: Option<u64>,
    /// Time in milliseconds until it is asked again, if known; 0 while a retry is unanswered.
    pub retry_ms: Option<u64>,
    /// Known addresses, most recently working first.
    pub addresses: Vec<String>,
}

/// The state or result of a session with a provider.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, strum::Display, strum::IntoStaticStr,
)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum ProviderOutcome {
    /// No session has been requested.
    Unasked,
    /// A session is open.
    Streaming,
    /// It provably sent all it holds. No other outcome can complete a topic.
    Drained,
    /// The transfer was incomplete.
    Cut,
    /// It declined the session.
    Refused,
    /// It timed out.
    Silent,
    /// The connection failed.
    Lost,
    /// In `SyncEnded` only: it drained, but more entries are known to exist.
    Overtaken,
    /// In `SyncEnded` only: another session replaced this one.
    Superseded,
}

fn as_text<T: std::fmt::Display, S: serde::Serializer>(
    value: &T,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_str(value)
}
