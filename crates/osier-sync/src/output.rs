//! The engine's requests to its driver.

use std::sync::Arc;

use bytes::Bytes;
use osier_core::{
    Completeness, Control, Entry, EntryHash, Kind, NodeId, Note, RequestId, Role, Seq, SessionId,
    Ticket, TopicId, TopicKeys, Verified,
};
use osier_policy::Rank;
use osier_session::{
    BucketReader, Checkpoints, FailureReason, Hello, Lsn, PeerAddress, ReadGoal, Refuse,
    RefuseReason, Source, Span, TextRequest, Token,
};

use crate::{
    event::SyncEvent,
    input::{AskId, BatchId, CommandId, SessionKey},
    inspection::Inspection,
};

/// An action for the driver to execute.
#[derive(Debug)]
pub enum Output {
    /// Answered by [`crate::Input::Durable`]. The driver may merge commits but not reorder them.
    Commit(Commit),
    OpenSession(OpenSession),
    AdmitSession(AdmitSession),
    ReadBucket(ReadBucket),
    /// Answered by [`crate::Input::Inspected`].
    Inspect(Inspection),
    RefuseSession {
        ask: AskId,
        refuse: Refuse,
    },
    /// Report the result of a commit to the session that supplied its entries.
    SessionDurable {
        key: SessionKey,
        /// The session's own batch number.
        batch: u64,
        ok: bool,
        /// Entries that were not stored because their authors lack write access.
        withheld: Vec<EntryHash>,
    },
    CancelSession {
        key: SessionKey,
        reason: FailureReason,
    },
    JoinGossip {
        topic: TopicId,
        swarm: [u8; 32],
        /// Nodes to join through, with their known addresses.
        bootstrap: Vec<(NodeId, Vec<String>)>,
    },
    /// Ask more nodes to become gossip neighbours.
    JoinPeers {
        topic: TopicId,
        /// Each node with its known addresses.
        peers: Vec<(NodeId, Vec<String>)>,
    },
    LeaveGossip {
        topic: TopicId,
    },
    /// Gossip a message, which is known to fit the payload limit.
    Broadcast {
        topic: TopicId,
        bytes: Bytes,
    },
    /// Deliver an ephemeral item from some member to local listeners (`GOS-10`).
    Ephemeral {
        topic: TopicId,
        kind: Kind,
        item: Bytes,
    },
    /// Send an event to the topic's watchers.
    Emit {
        topic: TopicId,
        /// Watchers must see the log up to this position first.
        upto: Lsn,
        event: SyncEvent,
    },
    Reply {
        command: CommandId,
        result: Result<Reply, CommandError>,
    },
}

impl Output {
    /// A `retry_after_ms` of 0 means "do not retry".
    pub(crate) fn refusal(
        ask: AskId,
        to: &Hello,
        reason: RefuseReason,
        retry_after_ms: u64,
    ) -> Self {
        let refuse = Refuse {
            request: to.request,
            reason,
            retry_after_ms,
        };
        Self::RefuseSession { ask, refuse }
    }
}

/// One atomic write.
#[derive(Debug)]
pub struct Commit {
    pub batch: BatchId,
    pub topic: TopicId,
    /// In arrival order.
    pub entries: Vec<Verified<Entry>>,
    /// The provider's resume token that covers `entries`.
    pub token: Option<(NodeId, Token)>,
    /// The owner's control records among `entries`.
    pub control: Vec<ControlRecord>,
    /// A trust list edit. The inner `None` distrusts the node.
    pub trust: Option<(NodeId, Option<(Rank, Role)>)>,
    /// The first local entry that a ring must keep because it has no known replica (`STO-12`).
    pub unreplicated: Option<(NodeId, Seq)>,
    pub notes: Vec<Note>,
}

/// A parsed control entry by the topic's owner (`ENT-33`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ControlRecord {
    pub seq: Seq,
    pub hash: EntryHash,
    pub control: Control,
}

/// Dial a provider, if necessary, and open a session as its client.
#[derive(Debug, Clone)]
pub struct OpenSession {
    pub key: SessionKey,
    pub topic: TopicId,
    pub keys: TopicKeys,
    pub provider: NodeId,
    /// The driver may know further addresses.
    pub addresses: Vec<String>,
    pub request: RequestId,
    pub role: Role,
    /// The resume token from the last session with this provider.
    pub token: Option<Token>,
    /// Other members to share with the provider.
    pub peers: Vec<PeerAddress>,
    /// Fetch only these spans, without evidence.
    pub slice: Option<Vec<Span>>,
    pub checkpoints: Option<Checkpoints>,
    pub text: TextRequest,
}

/// Fetch a bucket's manifest and the entries that are missing. Takes a session's commands.
#[derive(Debug, Clone)]
pub struct ReadBucket {
    pub key: SessionKey,
    pub ticket: Ticket,
    pub writer: NodeId,
    pub url: String,
    pub goal: ReadGoal,
}

impl ReadBucket {
    /// Creates the machine that verifies what the driver fetches.
    pub fn reader(&self, source: Arc<dyn Source>) -> BucketReader {
        BucketReader::new(self.ticket.topic(), self.writer, self.goal.clone(), source)
    }
}

/// Serve a session that a peer requested.
#[derive(Debug, Clone)]
pub struct AdmitSession {
    pub ask: AskId,
    pub key: SessionKey,
    pub topic: TopicId,
    pub keys: TopicKeys,
    /// The id used on the wire, whereas `key` is local.
    pub session: SessionId,
    pub role: Role,
    pub completeness: Completeness,
    pub checkpoints: Checkpoints,
    /// Other members to share with the client.
    pub peers: Vec<PeerAddress>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// The hashes of the entries, now durable, in order.
    Published(Vec<EntryHash>),
    /// The change is durable.
    Done,
    PassedOn(PassedOn),
}

/// The result of sending an ephemeral item (`GOS-10`). Delivery is never confirmed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PassedOn {
    /// Handed to the gossip swarm.
    Sent,
    /// Not sent: there is no gossip neighbour.
    Alone,
    /// Not sent: larger than [`osier_session::limit::EPHEMERAL_BYTES_MAX`].
    TooLarge,
    /// Not sent: over the rate limit [`crate::limit::EPHEMERAL_SENT`].
    TooMany,
}

/// A node lacks write access to a topic.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "this node may not write in the topic: {why}; ask the owner to run \
     `osier grant {} {node} --role peer`",
    topic.short()
)]
pub struct NotGranted {
    pub topic: TopicId,
    pub owner: NodeId,
    pub node: NodeId,
    pub why: NotGrantedBecause,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NotGrantedBecause {
    /// No grant is known locally, though one may be on its way.
    NeverGranted,
    /// The owner's latest record for the node is a revocation.
    Revoked,
    /// Revoked during the commit. The entry is quarantined, and a new grant would release it.
    RevokedMeanwhile,
}

impl std::fmt::Display for NotGrantedBecause {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::NeverGranted => "it has not received a grant",
            Self::Revoked => "its grant was revoked",
            Self::RevokedMeanwhile => "its grant was revoked during the write, which is kept aside",
        })
    }
}

/// Why a command failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CommandError {
    #[error("this node does not take part in topic {0}; join it with a ticket first")]
    UnknownTopic(TopicId),
    /// The topic requires a grant, and this node has none (`ENT-40`).
    #[error("{0}")]
    MayNotWrite(NotGranted),
    #[error("{0}")]
    Invalid(String),
    #[error("too many writes are waiting for the disk; try again in a moment")]
    Overloaded,
    /// The node has lost entries and has not got them back yet (`STO-22`).
    #[error(
        "this node has lost entries of the topic, perhaps its own, and a write before it has them \
         back could fork its chain"
    )]
    Recovering,
    #[error("the disk did not take the write: {0}")]
    Disk(String),
}
