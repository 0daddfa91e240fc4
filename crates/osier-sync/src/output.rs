//! The engine's requests to its driver.

use std::sync::Arc;

use bytes::Bytes;
use osier_core::{
    Checkpoint, Completeness, Control, Entry, EntryHash, Kind, NodeId, Note, RecordHash, RequestId,
    Role, RunQuery, Seq, SessionId, Signed, Ticket, TopicId, TopicKeys, Verified, VersionVector,
};
use osier_policy::Rank;
use osier_roster::{Exchange, Log};
use osier_session::{
    Advance, BucketReader, CacheEdit, ChainListing, Checkpoints, FailureReason, Hello, Interest,
    LogPrefix, Lsn, Notice, OfferScope, PeerAddress, Query, ReadGoal, RefreshOrder, Refuse,
    RefuseReason, ReplayStep, RequestKind, RosterOrder, Source, Span, StandbyNews, StandbyOrder,
    TextRequest, Token, Unreplicated,
};
use osier_status::{CommandError, PassedOn, SyncEvent};

use crate::{
    audience::Audience,
    input::{AskId, BatchId, CommandId, SessionKey},
    inspection::Inspection,
    timeline::{TimelineId, TimelineState},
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
    /// Tell the session that serves a subscriber where the log ends now.
    AdvanceSubscriber {
        key: SessionKey,
        to: Arc<Advance>,
    },
    /// Send a notice to the other side of a subscription.
    Notify {
        key: SessionKey,
        notice: Box<Notice>,
    },
    /// Tell the session that serves a standby what to say.
    Announce {
        key: SessionKey,
        news: StandbyNews,
    },
    /// Send a message in a roster stream.
    Exchange {
        key: SessionKey,
        message: Box<Exchange>,
    },
    /// From now on, exchange this topic's gossip with no other nodes. It precedes `JoinGossip` for a topic of a
    /// closed space.
    Audience(Audience),
    /// Applications may see this roster: it is durable, and the open topics follow it.
    Roster {
        space: TopicId,
        log: Arc<Log>,
    },
    /// A topic that is in another swarm moves to this one.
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
    /// Replaces the last state of this timeline. The store has all that it relies on.
    Timeline {
        timeline: TimelineId,
        state: TimelineState,
    },
    Reply {
        command: CommandId,
        result: Result<Reply, CommandError>,
    },
    /// A timer kept setting itself for the same instant, and was put off. That is a bug in the engine: a
    /// node logs it and goes on, and a simulation fails.
    Spinning {
        topic: TopicId,
        timer: &'static str,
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
    /// The local entries that a replay node must keep because they have no known replica (`STO-225`).
    pub unreplicated: Option<Unreplicated>,
    pub pruning: Pruning,
    /// This node, if the commit may revoke its entries (`ENT-211`).
    pub spared: Option<NodeId>,
    /// A change to a light node's cache. Such a commit must not be merged with others.
    pub cache: Option<CacheEdit>,
    pub notes: Vec<Note>,
}

/// What a commit asks of a store that keeps only recent history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pruning {
    /// Only a refresh removes entries from a light node, because it offers them to an archive first (`LGT-18`).
    Never,
    Periodically,
    /// All that it can, before it reports the commit (`SES-30`).
    AtOnce,
}

impl Commit {
    /// Whether it can change the log, and so gets a report.
    pub fn changes_log(&self) -> bool {
        !self.entries.is_empty() || self.cache.is_some() || self.notes.iter().any(Note::changes_log)
    }
}

/// A parsed control entry by the topic's owner (`ENT-33`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ControlRecord {
    pub seq: Seq,
    pub hash: EntryHash,
    pub control: Control,
}

impl ControlRecord {
    /// Whether it grants or revokes `node`.
    pub(crate) fn is_about(&self, node: NodeId) -> bool {
        self.control.leave().is_some_and(|(named, _)| named == node)
    }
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
    pub id: RequestId,
    pub request: Request,
    pub role: Role,
    /// The resume token from the last session with this provider.
    pub token: Option<Token>,
    /// Other members to share with the provider.
    pub peers: Vec<PeerAddress>,

    pub checkpoints: Option<Checkpoints>,
    pub text: TextRequest,
    /// For a topic of a closed space, the last decision in this node's roster (`CLO-4`).
    pub roster: Option<RecordHash>,
}

/// What a stream is for.
#[derive(Debug, Clone)]
pub enum Request {
    /// Reconcile both histories. A node that fetches only what it keeps does so in steps.
    Sync(Option<ReplayStep>),
    /// Fetch these spans, without evidence.
    Slice(Vec<Span>),
    /// Fetch some messages or values, and store nothing.
    Excerpt(Box<Query>, RequestKind),
    /// Ask about runs that no checkpoint lists.
    Runs(Box<RunQuery>),
    /// Follow the log from the end of this prefix.
    Subscription(Box<LogPrefix>, Option<Interest>),
    /// Bring a light node's cache up to date.
    Refresh(Box<RefreshOrder>),
    /// Do without the refreshes of the topics that have not changed.
    Standby(Vec<StandbyOrder>),
    /// Hand over a light node's entries.
    Delivery(Box<RefreshOrder>),
    /// Offer entries to a collector. `is_whole` says that they are a former sequencer's complete history.
    Offer { scope: OfferScope, is_whole: bool },
    /// Exchange the roster of the space that the topic controls.
    Roster(Box<RosterOrder>),
}

/// What the sender of a [`Request`] adds to what the topic knows of the provider.
#[derive(Debug, Default)]
pub(crate) struct Introduction {
    pub(crate) token: Option<Token>,
    pub(crate) checkpoints: Option<Checkpoints>,
    pub(crate) text: TextRequest,
    pub(crate) addresses: Vec<String>,
    /// The provider's last checkpoint, if a standby may stand in for this refresh.
    pub(crate) last: Option<(Signed<Checkpoint>, Checkpoint)>,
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
    pub store: osier_core::StoreId,
    pub completeness: Completeness,
    /// A subscription begins without.
    pub checkpoints: Option<Checkpoints>,
    /// Set if the client asks for runs.
    pub runs: Option<VersionVector>,
    /// The control entries that the client of an excerpt or a refresh needs.
    pub records: Vec<EntryHash>,
    /// Other members to share with the client.
    pub peers: Vec<PeerAddress>,
    /// The most entries that the client may upload.
    pub upload_max: Option<u64>,
}

impl AdmitSession {
    /// For a stream that states nothing about the history.
    pub(crate) fn without_marker(ask: AskId, key: SessionKey, keys: TopicKeys) -> Self {
        Self {
            ask,
            key,
            topic: keys.topic(),
            keys,
            session: SessionId::from_bytes(Default::default()),
            role: Role::Peer,
            store: osier_core::StoreId::from_bytes(Default::default()),
            completeness: Completeness::Partial,
            checkpoints: None,
            runs: None,
            records: Vec::new(),
            peers: Vec::new(),
            upload_max: None,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// The hashes of the entries, now durable, in order.
    Published(Vec<EntryHash>),
    /// The change is durable.
    Done,
    PassedOn(PassedOn),
    /// The record that has changed a roster.
    Recorded(RecordHash),
    /// `None` if no complete archive can list the page now.
    Listed(Option<ChainListing>),
}
