//! The events that applications see (`CMP-30` and on).

use osier_core::{Away, Coverage, EntryHash, NodeId, SessionId, StateHash, Timestamp};
use osier_session::{Lsn, Mode};
use serde::{Deserialize, Serialize};

use crate::state::TopicState;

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
    /// A session with a provider has begun. It has exactly one end: `SyncEnded` (`CMP-212`).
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
        /// The name of a [`ProviderOutcome`](crate::ProviderOutcome).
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
    /// The topic is synced again after being behind. `HistorySynced` follows.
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
    /// A revocation removed entries that were already delivered (`ENT-212`), so read the log again.
    /// A later grant delivers them again, at new positions.
    ///
    /// A topic's watch also reports an admin's retraction in a closed space this way. `Watch::retracted`
    /// then names the message, so that the log need not be read again.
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
    /// The watcher was too slow and missed events. A fresh state follows (`CMP-215`).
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
    /// Written before this node joined, or while it was away.
    Backfill,
    /// Written here, or while this node was following the topic.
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
    /// It did not answer in time.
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

impl std::fmt::Display for DegradedReason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Timeout => f.write_str("it did not answer in time"),
            Self::ProviderLost { cause } => write!(f, "unreachable: {cause}"),
            Self::Refused { reason } => write!(f, "refused: {reason}"),
            Self::Cut { reason } | Self::Failed { reason } => f.write_str(reason),
            Self::Misbehaved { rule } => write!(f, "protocol violation: {rule}"),
            Self::LocalDisk { cause } => write!(f, "local disk: {cause}"),
        }
    }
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
