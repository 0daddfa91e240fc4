//! The events and states that applications see (`CMP-30` and on).

use osier_core::{Away, Coverage, EntryHash, Forks, NodeId, Role, SessionId, StateHash, Timestamp};
use osier_policy::{Phase, Rule};
use osier_session::{Lsn, Mode};
use serde::{Deserialize, Serialize};

/// A change in a topic's sync state. Watchers read entries from the log, so a slow one costs no
/// memory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum SyncEvent {
    /// The present state. Always first for a new watcher.
    State(Box<TopicState>),
    /// A range of entries has become durable.
    Appended {
        /// The first position of the range.
        from: Lsn,
        /// The last position of the range.
        upto: Lsn,
        /// Whether they were backfilled or arrived live.
        phase: EntryPhase,
    },
    /// A session with a provider has begun. It has exactly one end: `SyncEnded` (`CMP-30`).
    SyncStarted {
        /// The provider.
        provider: NodeId,
        /// The session's id.
        session: SessionId,
        /// How the difference is found.
        mode: Mode,
        /// Whether it resumes an earlier session.
        resumed: bool,
    },
    /// Transfer progress, which never decreases within a session.
    Progress {
        /// The provider.
        provider: NodeId,
        /// The session's id.
        session: SessionId,
        /// Entries received.
        received: u64,
        /// Entries expected, once known.
        expected: Option<u64>,
    },
    /// A session has ended. Later events report the effect on the topic.
    SyncEnded {
        /// The provider.
        provider: NodeId,
        /// The session's id.
        session: SessionId,
        /// The name of a [`ProviderOutcome`].
        outcome: &'static str,
    },
    /// History is complete to the extent stated.
    HistorySynced(Synced),
    /// One provider cannot be counted on now.
    HistorySyncDegraded {
        /// The provider.
        provider: NodeId,
        /// Its session, if one was granted.
        session: Option<SessionId>,
        /// The reason.
        reason: DegradedReason,
        /// Trusted, connected providers whose outcome is still open.
        still_pending: u32,
    },
    /// No trusted provider can complete the history. The node keeps retrying (`POL-17`).
    HistorySyncFailed {
        /// Why, for each provider; empty when there is none at all.
        reasons: Vec<(NodeId, DegradedReason)>,
    },
    /// A provider's history does not reach back to the beginning.
    HistoryTruncated {
        /// The provider.
        provider: NodeId,
        /// What it covers.
        coverage: Coverage,
    },
    /// Trusted providers disagree.
    Diverged {
        /// Each state with those who hold it, the followed one first.
        camps: Vec<(StateHash, Vec<NodeId>)>,
    },
    /// The topic is no longer known to be synced.
    Behind {
        /// How it is known.
        cause: BehindCause,
        /// At least this many entries are missing; 0 when unknown.
        lag_entries: u64,
    },
    /// The topic is synced again after being behind.
    CaughtUp {
        /// The state reached.
        state_hash: StateHash,
    },
    /// An author signed two entries at one position. Reported once per author, unless a revocation
    /// removes one of them and a grant restores it.
    AuthorForked {
        /// The author.
        author: NodeId,
        /// One of them.
        one: EntryHash,
        /// The other.
        other: EntryHash,
    },
    /// A revocation removed entries that were already delivered (`ENT-40`), so read the log again.
    /// A later grant delivers them again, at new positions.
    Withdrawn {
        /// How many.
        entries: u64,
    },
    /// A provider can be reached.
    ProviderUp {
        /// The provider.
        provider: NodeId,
    },
    /// A provider cannot be reached any more.
    ProviderDown {
        /// The provider.
        provider: NodeId,
    },
    /// The watcher was too slow and missed events. A fresh state follows (`CMP-30`).
    Lagged {
        /// How many events were left out. Entries never are.
        missed: u64,
    },
}

/// When an entry came.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = When))]
#[serde(rename_all = "snake_case")]
pub enum EntryPhase {
    /// Caught up on in a session.
    Backfill,
    /// Written here, or gossiped as it was written.
    Live,
}

/// A verified confirmation that the history is complete within `coverage`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Synced {
    /// Who vouches; this node itself when it is an archive that has everything.
    pub provider: NodeId,
    /// Their session; none when this node vouches for itself.
    pub session: Option<SessionId>,
    /// Trusted, connected providers whose outcome is still open.
    pub still_pending: u32,
    /// How far back it is complete.
    pub coverage: Coverage,
    /// Whether histories agree.
    pub convergence: Convergence,
    /// Entries held.
    pub entries: u64,
    /// State hash vouched for.
    pub state_hash: StateHash,
    /// Referenced entries that no asked provider has. They do not prevent completion.
    pub dangling: u64,
    /// Archives that were not synced with: what they took since is not known to anybody here.
    pub away: Vec<Away>,
    /// Set if the provider vouches through its bucket: the history is complete as of this time.
    pub as_of: Option<Timestamp>,
}

/// Whether this node's history and the providers' agree.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case", tag = "kind")]
pub enum Convergence {
    /// Same state hash as so many drained providers.
    Converged {
        /// How many.
        with: u32,
    },
    /// Nothing to compare with, or this node has entries that the provider had not.
    Unverified,
    /// Trusted providers disagree.
    Diverged,
}

/// Why a provider does not count now.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Reason))]
#[serde(rename_all = "snake_case", tag = "kind")]
pub enum DegradedReason {
    /// It said nothing for too long.
    Timeout,
    /// The connection is gone, or could not be made.
    ProviderLost {
        /// What failed, for people.
        cause: String,
    },
    /// It refused.
    Refused {
        /// The reason it gave.
        reason: String,
    },
    /// It vouched for more than it sent.
    Cut {
        /// What is missing.
        reason: String,
    },
    /// It violated the protocol.
    Misbehaved {
        /// The rule.
        rule: String,
    },
    /// It, or this node, ended the session for a stated reason.
    Failed {
        /// The reason.
        reason: String,
    },
    /// This node's own disk failed.
    LocalDisk {
        /// What failed.
        cause: String,
    },
}

/// How a node knows that it is behind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Cause))]
#[serde(rename_all = "snake_case")]
pub enum BehindCause {
    /// Gossip dropped messages.
    GossipLagged,
    /// The last gossip neighbour, or the provider that vouched, is gone.
    LinkLost,
    /// This node vouched for itself, and another archive may hold more.
    NewProvider,
    /// An entry came whose predecessor is not held.
    Gap,
    /// A signed summary shows entries that are not held.
    Watermark,
}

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
    /// Time left to find a provider (`POL-17`). `None` when not searching.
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
