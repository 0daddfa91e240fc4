//! Inputs to the engine: commands and events from peers, sessions and the disk.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use osier_core::{
    Checkpoint, Entry, EntryHash, ForkProof, Forks, Head, Kind, NodeId, OrderKey, RecordHash,
    RequestId, Role, Seq, SessionId, Signed, Ticket, Timestamp, TokenId, TopicId, TopicNotes,
    Verified, WriteKey,
};
use osier_policy::{AccessList, Rank, Rule};
use osier_roster::{Exchange, Log, Revision};
use osier_session::{
    Appended, ChainPage, Checkpoints, ClientEnd, Demand, Hello, Keep, Lsn, MissingText, Mode,
    Notice, PeerAddress, Place, ProviderEnd, ReadEvent, Refreshed, Standby, StorePoint, Summary,
    Token,
};
use osier_status::CommandError;

use crate::{
    call::Overwrite,
    inspection::Inspected,
    outranked::Outranked,
    review::Reviewed,
    space::RosterCommand,
    timeline::{TimelineId, Wanted},
};

/// Matches a command with its [`crate::Output::Reply`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CommandId(pub u64);

impl CommandId {
    /// For a write of the engine's own, whose reply nobody awaits.
    pub(crate) const INTERNAL: Self = Self(u64::MAX);
}

/// The local id of a session. Unlike the wire id, it exists before the session is granted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SessionKey(pub u64);

/// Matches a commit with its [`Input::Durable`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BatchId(pub u64);

/// The driver's id for an incoming session request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AskId(pub u64);

#[derive(Debug)]
pub enum Input {
    /// Opens a topic. A closed topic must not be reopened until its pending commits are durable.
    Open(Box<TopicSetup>),
    /// Closes a topic and keeps its history.
    Close { topic: TopicId },
    /// Writes entries under the node's key. Answered once they are durable.
    Publish {
        command: CommandId,
        topic: TopicId,
        kind: Kind,
        /// The items of each entry.
        entries: Vec<Vec<Bytes>>,
        key: Option<WriteKey>,
    },
    /// Writes a value, and dates it after those that the node has seen. Answered like `Publish`.
    SetValue {
        command: CommandId,
        topic: TopicId,
        items: Vec<Bytes>,
        overwrite: Box<Overwrite>,
    },
    /// Sends an ephemeral item to current listeners (`GOS-10`).
    PassOn {
        command: CommandId,
        topic: TopicId,
        kind: Kind,
        item: Bytes,
    },
    /// Edits the node's trust list. Answered once durable.
    Trust {
        command: CommandId,
        topic: TopicId,
        node: NodeId,
        /// `None` distrusts the node.
        entry: Option<(Rank, Role)>,
    },
    /// Choose the completion rule of a topic.
    SetRule { topic: TopicId, rule: Rule },
    /// The application reads more of a topic. Answered once a light node has fetched that, or cannot.
    Demand {
        command: CommandId,
        topic: TopicId,
        demand: Demand,
    },
    /// Has a light node ask its archive for the hashes of an author's entries.
    ListChain {
        command: CommandId,
        topic: TopicId,
        page: ChainPage,
    },
    /// Opens or resizes a timeline. Answered by [`crate::Output::Timeline`] after every change.
    Timeline {
        topic: TopicId,
        timeline: TimelineId,
        /// `None` closes it.
        wanted: Option<Wanted>,
    },
    /// A gossip neighbour connected or disconnected.
    Neighbor {
        topic: TopicId,
        peer: NodeId,
        up: bool,
    },
    /// A connection closed. Each of its sessions reports its own end.
    PeerLost { peer: NodeId },
    /// A connection closed, and a newer one to that peer is open. The peer may have restarted.
    Reconnected { peer: NodeId },
    /// A peer closed this node's connection because it has a newer one with the same key.
    Replaced { peer: NodeId },
    /// A member is reachable at this address, whichever side dialled.
    Reached {
        topic: TopicId,
        peer: NodeId,
        address: String,
    },
    Gossip {
        topic: TopicId,
        /// Not yet verified.
        bytes: Bytes,
    },
    /// Gossip of this topic has dropped messages.
    GossipLagged { topic: TopicId },
    /// A peer requests a session.
    SessionRequested {
        ask: AskId,
        /// Authenticated by the connection.
        peer: NodeId,
        /// The connection's channel binding, equal at both ends.
        binding: [u8; 32],
        hello: Box<Hello>,
        /// The record that a `ClosedHello` names.
        roster: Option<RecordHash>,
    },
    /// Changes the roster of a closed space. Answered once this node has the record.
    Roster {
        command: CommandId,
        space: TopicId,
        what: Box<RosterCommand>,
    },
    /// The answer to an owner's [`crate::Output::Inspect`]. `None` if the store could not be read.
    Reviewed {
        topic: TopicId,
        id: u64,
        revision: Option<Reviewed>,
    },
    /// The answer to a sequencer's.
    Chains {
        space: TopicId,
        id: u64,
        /// `None` if the store cannot be read.
        cuts: Option<Vec<Revision>>,
    },
    Session {
        key: SessionKey,
        event: SessionEvent,
    },
    /// A commit succeeded or failed.
    Durable {
        batch: BatchId,
        result: Result<Vec<TopicReport>, DiskError>,
    },
    /// A replay node pruned more entries after its last reported commit.
    Pruned(PruneReport),
    /// The store cannot grow, so all caches together must shrink to this size (`LGT-15`).
    CacheLimit { bytes: u64 },
    /// The set of forked authors changed.
    Forks { topic: TopicId, forks: Forks },
    /// An integrity check found possible data loss, so the node is no longer complete.
    LossFound { topic: TopicId },
    /// Whether some offloaded entries are in no bucket any more. The node does not vouch meanwhile.
    Unreadable { topic: TopicId, is_unreadable: bool },
    /// Items that were dropped here by mistake now count as missing text.
    TextLost {
        topic: TopicId,
        missing: MissingText,
    },
    /// The operator declares the local history complete, because any node that held more is gone.
    /// Answered once durable.
    DeclareComplete { command: CommandId, topic: TopicId },
    /// The operator has restored the only archive from its bucket. It is complete once it has met
    /// its members. Answered once durable.
    DeclareRestored { command: CommandId, topic: TopicId },
    /// An upload has put entries in quarantine (`TIE-203`).
    SetAside { topic: TopicId },
    /// Stops telling the members of this archive's declaration (`CMP-229`).
    DismissLoss { command: CommandId, topic: TopicId },
    /// The operator lets a recovering node write, although that may fork its chain.
    AllowWrites { command: CommandId, topic: TopicId },
    /// An upload found entries or text in this node's bucket that the store lacks.
    BucketAhead { topic: TopicId, url: String },
    /// The answer to [`crate::Output::Inspect`].
    Inspected { topic: TopicId, found: Inspected },
    /// The answer to an [`crate::Output::Inspect`] of the own chain.
    Outranked {
        topic: TopicId,
        values: Vec<Outranked>,
    },
    /// The node was not running for a while ([`crate::has_slept`]). Must precede all other input.
    Slept {
        /// Fresh from the system. The machine may have been restored with its memory.
        entropy: [u8; 32],
    },
    /// Shutdown has begun: no new sessions, and no peer is blamed for those that end.
    Stop,
    /// A deadline may have passed.
    Tick,
}

/// A topic's initial state, read from the store without looking at its entries.
#[derive(Debug, Clone)]
pub struct TopicSetup {
    pub ticket: Ticket,
    pub role: Role,
    /// How much history the store keeps. `None` if it keeps everything.
    pub keep: Option<Keep>,
    /// Set if this is to be a light node. Its role is then that of a replay node.
    pub light: Option<LightSetup>,
    pub rule: Rule,
    /// The node's trust list. `None` marks a distrusted node.
    pub trust: Vec<(NodeId, Option<(Rank, Role)>)>,
    /// Tokens of last sessions, by provider.
    pub tokens: Vec<(NodeId, Token)>,
    /// The owner's control records known so far (`ENT-33`).
    pub access: AccessList,
    /// See [`crate::latest_record_time`]. Only the owner needs it.
    pub latest_record: Timestamp,
    pub summary: Summary,
    pub point: StorePoint,
    pub holes: u64,
    /// The newest entry held, in range order.
    pub newest: Option<OrderKey>,
    /// The node's own last entry.
    pub own_tip: Option<(Seq, EntryHash)>,
    pub notes: TopicNotes,
    /// Whether a granted topic has entries in quarantine of other authors that are not known to be revoked.
    pub has_unjudged: bool,
    pub forks: Forks,
    /// All tips, or none if there are more authors than a checkpoint can list.
    pub heads: Vec<Head>,
    pub missing_text: MissingText,
    /// Where this node uploads the topic.
    pub own_bucket: Option<String>,
    /// The stored roster, if this is the control topic of a closed space. Open that before the space's other topics.
    pub roster: Option<Arc<Log>>,
}

#[derive(Debug, Clone, Copy)]
pub struct LightSetup {
    pub demand: Demand,
    /// Whether the store has been turned into a cache already.
    pub is_cache: bool,
    /// False in a build without object storage, as in a browser.
    pub can_read_buckets: bool,
}

#[derive(Debug)]
pub enum SessionEvent {
    /// The provider granted the session.
    Started {
        session: SessionId,
        mode: Mode,
        /// The provider's snapshot.
        summary: Summary,
        /// The role that the provider claims: displayed, never trusted.
        role: Role,
        /// The provider could not resume from our token.
        token_unserviceable: bool,
    },
    Progress {
        /// Entries received so far.
        received: u64,
        /// Entries expected in all, once known.
        expected: Option<u64>,
    },
    /// Authenticated entries to store.
    Ingest {
        /// Echoed by [`crate::Output::SessionDurable`].
        batch: u64,
        entries: Vec<Verified<Entry>>,
        /// Stored atomically with the entries.
        token: Option<Token>,
    },
    /// Other members that the peer knows.
    Peers(Vec<PeerAddress>),
    Checkpoints(Checkpoints),
    /// The next part of the log that a subscription follows.
    Appended(Box<Appended>),
    Notice(Notice),
    /// Where a subscriber can be reached. Unlike a member that syncs, it is not remembered.
    Located(String),
    /// The result of a refresh, to be stored like an `Ingest`.
    Refreshed(Box<Refreshed>),
    /// The provider has signed for this node's entries at these positions.
    Archived(Vec<Seq>),
    /// A message of a roster stream.
    Roster(Box<Exchange>),
    /// What a client asks of a standby.
    Standby(RequestId, Standby),
    /// An event of a standby that concerns one of its topics.
    AtPlace(Place, Box<Self>),
    /// In place of `Checkpoints`: the provider's last one still holds, at this time of its clock.
    Reaffirmed(Signed<Checkpoint>, Timestamp),
    /// A standby does not stand in for this refresh or subscription, or no longer.
    Recalled,
    /// A session that this node opened has ended.
    ClientEnded(ClientEnd),
    /// A session that this node granted has ended.
    ProviderEnded(ProviderEnd),
    /// No connection could be made, or it closed before the session was granted.
    Unreachable {
        cause: String,
    },
    /// The only event of a session that [`crate::Output::ReadBucket`] started.
    Bucket(ReadEvent),
}

impl SessionEvent {
    pub(crate) const fn is_roster_refusal(&self) -> bool {
        matches!(
            self,
            Self::ClientEnded(ClientEnd::Refused {
                reason: osier_core::RefuseReason::Roster,
                ..
            })
        )
    }

    /// Whether it is the session's last.
    pub const fn is_end(&self) -> bool {
        matches!(
            self,
            Self::ClientEnded(_)
                | Self::ProviderEnded(_)
                | Self::Unreachable { .. }
                | Self::Bucket(ReadEvent::Ended(_))
        )
    }
}

/// The effect of one commit, and the topic's state after it.
#[derive(Debug, Clone)]
pub struct TopicReport {
    pub topic: TopicId,
    /// New entries, in log order.
    pub appended: Vec<(Lsn, EntryHash)>,
    /// The new entries of later commits in the same transaction, which `summary` and `last` already count. The list ends
    /// once it has more than a checkpoint has tips.
    pub unreported: Vec<EntryHash>,
    /// New entries with a missing `prev` or `dep` (`STO-2`).
    pub holes_opened: u64,
    pub forked: Vec<ForkProof>,
    pub summary: Summary,
    pub last: Lsn,
    pub holes: u64,
    /// Entries whose authors lack write access, at least for now (`ENT-211`).
    pub withheld: Vec<EntryHash>,
    /// Entries removed by a revocation.
    pub removed: Vec<EntryHash>,
    /// After a removal, the new heads, as in [`TopicSetup::heads`].
    pub heads: Vec<Head>,
    /// An author's access changed, and entries that may now be valid were dropped earlier.
    pub missed: bool,
    /// Whether the store holds only part of the chain that an author's cut names. It lists at least the authors for
    /// whom the commit may have changed that.
    pub is_chain_partial: BTreeMap<NodeId, bool>,
    /// `None` if it cannot have changed.
    pub missing_text: Option<MissingText>,
    /// Whether a prune goes on, with a [`PruneReport`] for each step.
    pub is_pruning: bool,
}

/// A replay node's state after pruning.
#[derive(Debug, Clone, Copy)]
pub struct PruneReport {
    pub topic: TopicId,
    pub summary: Summary,
    /// The end of the log as of the preceding commit.
    pub last: Lsn,
    pub holes: u64,
    pub missing_text: MissingText,
    /// Whether more steps follow.
    pub is_pruning: bool,
}

/// A failed commit. None of it was acknowledged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DiskError {
    #[error("{0}")]
    Full(String),
    #[error("the topic has reached its limit of {0} bytes")]
    TopicFull(u64),
    #[error(
        "the spaces of server token {0} have reached their limit of {1} bytes, which `osier space limit-token` changes"
    )]
    TokenFull(TokenId, u64),
    #[error("{0}")]
    Other(String),
}

impl From<&DiskError> for CommandError {
    fn from(error: &DiskError) -> Self {
        match error {
            DiskError::Full(cause) => Self::DiskFull(cause.clone()),
            DiskError::TokenFull(..) => Self::DiskFull(error.to_string()),
            DiskError::TopicFull(most) => Self::TopicFull(*most),
            DiskError::Other(cause) => Self::Disk(cause.clone()),
        }
    }
}
