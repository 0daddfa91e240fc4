//! What reaches the engine: commands, peers, sessions, the disk.

use bytes::Bytes;
use osier_core::{
    Entry, EntryHash, ForkProof, Forks, Kind, NodeId, OrderKey, Role, Seq, SessionId, Ticket,
    TopicId, TopicNotes, Verified,
};
use osier_policy::{AccessList, Rank, Rule};
use osier_proto::{
    ClientEnd, Hello, Lsn, Mode, PeerAddress, ProviderEnd, StorePoint, Summary, Token,
};

/// Names a command whose answer comes later as [`crate::Output::Reply`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CommandId(pub u64);

/// Names a session on this node, client's or provider's, before and after it has a wire name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SessionKey(pub u64);

/// Names a group of rows handed to the disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BatchId(pub u64);

/// Names a stream on which a peer has asked for a session; the driver's number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AskId(pub u64);

/// Everything that can happen to a node.
#[derive(Debug)]
pub enum Input {
    /// Take part in a topic: at start for each stored one, later when joined or made. One that was
    /// closed must not be opened again before what it had on its way to disk is there.
    Open(Box<TopicSetup>),
    /// Stop taking part. Stored history stays.
    Close { topic: TopicId },
    /// Write entries under the node's key. Answered when they are durable.
    Publish {
        command: CommandId,
        topic: TopicId,
        kind: Kind,
        /// One list of items for each entry, in order.
        entries: Vec<Vec<Bytes>>,
    },
    /// Pass an ephemeral item on to who listens now (`GOS-10`).
    PassOn {
        command: CommandId,
        topic: TopicId,
        kind: Kind,
        item: Bytes,
    },
    /// Change the node's own trust list. Durable before it is answered.
    Trust {
        command: CommandId,
        topic: TopicId,
        node: NodeId,
        /// Rank and role, or none to take the node off the list.
        entry: Option<(Rank, Role)>,
    },
    /// Choose the completion rule of a topic.
    SetRule { topic: TopicId, rule: Rule },
    /// A gossip neighbour of a topic has come or gone.
    Neighbor {
        topic: TopicId,
        peer: NodeId,
        up: bool,
    },
    /// A connection for sessions has closed; every session on it has ended or will say so.
    PeerLost { peer: NodeId },
    /// A member of a topic was reached at this address, whichever side dialled.
    Reached {
        topic: TopicId,
        peer: NodeId,
        address: String,
    },
    /// Bytes from the topic's gossip.
    Gossip {
        topic: TopicId,
        /// As sent; not verified.
        bytes: Bytes,
    },
    /// Gossip of this topic has dropped messages.
    GossipLagged { topic: TopicId },
    /// A peer asks for a session.
    SessionAsked {
        ask: AskId,
        /// Who, as the connection has proven.
        peer: NodeId,
        /// Bytes exported from the connection's key exchange, the same at both ends.
        binding: [u8; 32],
        hello: Box<Hello>,
    },
    /// Something came of a session that this node opened or granted.
    Session {
        key: SessionKey,
        event: SessionEvent,
    },
    /// A batch is on disk, or could not be put there.
    Durable {
        batch: BatchId,
        result: Result<Vec<TopicReport>, DiskError>,
    },
    /// A ring has dropped more of what it does not keep, after the commits that were answered.
    Pruned(RingReport),
    /// Who has forked in a topic, whenever that has changed.
    Forks { topic: TopicId, forks: Forks },
    /// A check has found that entries of a topic may be lost: this node does not have everything any
    /// more.
    LossFound { topic: TopicId },
    /// A person declares that what this node holds of a topic is all there is: whoever held more is
    /// gone for good. Durable before it is answered.
    DeclareComplete { command: CommandId, topic: TopicId },
    /// The node stops: no session begins any more, and nobody is blamed for those that end.
    Stop,
    /// Nothing but time has passed.
    Tick,
}

/// What a topic starts from: its record and O(1) readings of its store.
#[derive(Debug, Clone)]
pub struct TopicSetup {
    pub ticket: Ticket,
    /// In what role this node takes part.
    pub role: Role,
    /// When history counts as complete.
    pub rule: Rule,
    /// The node's own trust list: rank and role, or none for a node that is distrusted.
    pub trust: Vec<(NodeId, Option<(Rank, Role)>)>,
    /// Tokens of last sessions, by provider.
    pub tokens: Vec<(NodeId, Token)>,
    /// What the owner has said, as far as this node knows (`ENT-33`).
    pub words: AccessList,
    /// What the store holds.
    pub summary: Summary,
    /// Where the log stands.
    pub point: StorePoint,
    pub holes: u64,
    /// The newest entry held, in range order.
    pub newest: Option<OrderKey>,
    /// The node's own last entry.
    pub own_tip: Option<(Seq, EntryHash)>,
    pub notes: TopicNotes,
    pub forks: Forks,
}

/// What a session tells the engine.
#[derive(Debug)]
pub enum SessionEvent {
    /// The provider has granted it.
    Started {
        /// The provider's name for it.
        session: SessionId,
        /// How the difference is found.
        mode: Mode,
        /// What the provider holds.
        summary: Summary,
        /// The provider's own word on its role: shown, never trusted.
        role: Role,
        /// The provider could not serve the token that was shown.
        token_unserviceable: bool,
    },
    /// It is moving.
    Progress {
        /// Entries received so far.
        received: u64,
        /// Entries expected in all, once known.
        expected: Option<u64>,
    },
    /// Authentic entries to store.
    Ingest {
        /// The session's number for them, answered by [`crate::Output::SessionDurable`].
        batch: u64,
        entries: Vec<Verified<Entry>>,
        /// A token to store with them.
        token: Option<Token>,
    },
    /// The other side knows of these nodes of the topic.
    Peers(Vec<PeerAddress>),
    /// A session that this node opened has ended.
    ClientEnded(ClientEnd),
    /// A session that this node granted has ended.
    ProviderEnded(ProviderEnd),
    /// No connection could be made, or it closed before the session was granted.
    Unreachable { cause: String },
}

/// What one batch did to one topic.
#[derive(Debug, Clone)]
pub struct TopicReport {
    pub topic: TopicId,
    /// Entries that were new, in log order, with the places that they got.
    pub appended: Vec<(Lsn, EntryHash)>,
    /// How many of the new ones opened a hole: a `prev` or `dep` that is not held (`STO-2`).
    pub holes_opened: u64,
    /// Authors found to have forked.
    pub forked: Vec<ForkProof>,
    /// The topic's state after it.
    pub summary: Summary,
    /// The last place in its log.
    pub last: Lsn,
    /// Number of holes after it.
    pub holes: u64,
    /// Entries of the batch that do not count in this granted topic, or not yet (`ENT-40`).
    pub withheld: Vec<EntryHash>,
    /// Entries that were held and that a revocation has cut off.
    pub removed: Vec<EntryHash>,
    /// The owner has spoken of an author, and entries that might count now were dropped before.
    pub missed: bool,
}

/// What a ring holds after it has dropped some of its history.
#[derive(Debug, Clone, Copy)]
pub struct RingReport {
    pub topic: TopicId,
    /// The topic's state after it.
    pub summary: Summary,
    /// The last place in its log: as the last commit before it has left it.
    pub last: Lsn,
    /// Number of holes after it.
    pub holes: u64,
}

/// A batch that is not on disk. Nothing of it has been acknowledged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct DiskError(pub String);
