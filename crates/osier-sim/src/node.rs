//! The configuration and state of a node in a world.

use std::{collections::BTreeMap, sync::Arc};

use osier_core::{NodeId, NodeSecret, RequestId, Role, TopicId};
use osier_policy::{Rank, Rule};
use osier_roster::Log;
use osier_session::{Demand, FrameDecoder, HelloAck, HistorySyncComplete, StoreId};
use osier_sync::{GossipFilter, Input, SessionKey};

use crate::{
    clock::{Clock, Time},
    disk::{Storage, WriteQueue},
    driver::Driver,
    event::{Epoch, NodeIndex, Timer},
    liar::{Liar, LiarState, Lie},
    network::CLIENT,
    relay::Indexing,
    rng::Rng,
};

#[derive(Debug, Clone)]
pub struct NodeSpec {
    pub role: Role,
    /// Entries to keep in the replay role.
    pub retained: u64,
    /// Set for a light node, to what its application reads.
    pub light: Option<Demand>,
    pub rule: Rule,
    pub trust: Vec<(NodeIndex, Rank, Role)>,
    /// Indexes of the topics to join.
    pub topics: Vec<usize>,
    pub person: Person,
    pub lie: Option<Lie>,
    /// Ignores write access: writes without a grant, and stores and serves any author.
    pub outsider: bool,
    /// Whether it signs no request for a roster with a link, like release 0.3.0 and like a node that only repeats a proof.
    pub signs_no_hello: bool,
    pub drift_ppm: i64,
    pub wall_off_ms: i64,
}

/// Whose device a node is when a closed space is founded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Person {
    Member,
    /// The member of this earlier node.
    SameAs(NodeIndex),
    Nobody,
}

impl NodeSpec {
    /// An honest peer that trusts only the owner.
    pub fn peer() -> Self {
        Self {
            role: Role::Peer,
            retained: 0,
            light: None,
            rule: Rule::StorageFirst,
            trust: Vec::new(),
            topics: vec![0],
            person: Person::Member,
            lie: None,
            outsider: false,
            signs_no_hello: false,
            drift_ppm: 0,
            wall_off_ms: 0,
        }
    }

    pub fn archive() -> Self {
        Self {
            role: Role::Archive,
            ..Self::peer()
        }
    }

    pub fn replay(retained: u64) -> Self {
        Self {
            role: Role::Replay,
            retained,
            ..Self::peer()
        }
    }

    pub fn light(retained: u64) -> Self {
        Self {
            light: Some(Demand::Screens),
            ..Self::replay(retained)
        }
    }

    #[must_use]
    pub fn trusting(mut self, node: NodeIndex, rank: u16, role: Role) -> Self {
        self.trust.push((node, Rank::new(rank), role));
        self
    }

    pub fn outsider() -> Self {
        Self {
            outsider: true,
            ..Self::archive()
        }
    }

    #[must_use]
    pub fn lying(mut self, lie: Lie) -> Self {
        self.lie = Some(lie);
        self
    }
}

#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) secret: NodeSecret,
    pub(crate) id: NodeId,
    pub(crate) spec: NodeSpec,
    pub(crate) clock: Clock,
    pub(crate) epoch: Epoch,
    pub(crate) storage: Storage,
    pub(crate) up: Option<Running>,
    pub(crate) memory: LiarState,
    /// It will not start again.
    pub(crate) is_retired: bool,
}

impl Node {
    /// The key derives from `index`, so traces of different seeds are comparable.
    pub(crate) fn new(index: NodeIndex, spec: NodeSpec, indexing: Indexing, rng: &mut Rng) -> Self {
        let secret = osier_core::testing::secret(index as u64 + 1);
        Self {
            id: secret.node_id(),
            secret,
            clock: Clock::new(0, spec.drift_ppm, spec.wall_off_ms),
            spec,
            epoch: 0,
            storage: Storage::new(StoreId::from_bytes(rng.bytes()), indexing),
            up: None,
            memory: LiarState::default(),
            is_retired: false,
        }
    }

    pub(crate) fn running(&mut self) -> &mut Running {
        self.up.as_mut().expect("the node is running")
    }
}

/// The state that a crash loses.
#[derive(Debug)]
pub(crate) struct Running {
    pub(crate) driver: Driver,
    pub(crate) disk: WriteQueue,
    pub(crate) sessions: BTreeMap<SessionKey, Transport>,
    pub(crate) timer: Timer,
    pub(crate) sleep: Option<Sleep>,
    /// The roster that its application has been shown.
    pub(crate) roster: Option<Arc<Log>>,
    pub(crate) gossip_filter: GossipFilter,
    /// The swarm that each topic has last joined.
    pub(crate) swarms: BTreeMap<TopicId, [u8; 32]>,
    /// How many are scheduled.
    pub(crate) tasks: usize,
}

/// A suspension.
#[derive(Debug)]
pub(crate) struct Sleep {
    pub(crate) since: Time,
    pub(crate) until: Time,
    /// What the node finds when it resumes.
    pub(crate) inputs: Vec<Input>,
    /// The nodes whose links to it are cut meanwhile.
    pub(crate) cut_off: Vec<NodeIndex>,
}

impl Running {
    /// The sessions that it serves, without the requests that have limits of their own.
    pub(crate) fn served_sessions(&self) -> usize {
        let is_served = |transport: &&Transport| transport.end != CLIENT && transport.has_started;
        self.sessions.values().filter(is_served).count()
    }

    pub(crate) fn client_sessions(&self) -> usize {
        self.sessions
            .values()
            .filter(|transport| transport.end == CLIENT)
            .count()
    }
}

/// The transport state of a session.
#[derive(Debug)]
pub(crate) struct Transport {
    pub(crate) topic: TopicId,
    pub(crate) stream: u64,
    /// This node's end of the stream.
    pub(crate) end: usize,
    pub(crate) peer: NodeIndex,
    pub(crate) decoder: FrameDecoder,
    /// Whether bytes arrived that were not yet reported as progress.
    pub(crate) bytes_read: bool,
    pub(crate) input_closed: bool,
    /// Requests for excerpts or runs never report a start.
    pub(crate) has_started: bool,
    pub(crate) liar: Option<Liar>,
    pub(crate) transcript: Transcript,
    pub(crate) timer: Timer,
    /// When the current slice of CPU work completes.
    pub(crate) work_done_at: Option<Time>,
}

/// The checker's own record of what a client session received.
#[derive(Debug, Default)]
pub(crate) struct Transcript {
    pub(crate) request: Option<RequestId>,
    pub(crate) ack: Option<HelloAck>,
    pub(crate) count: u64,
    pub(crate) last: Option<osier_core::EntryHash>,
    /// Whether the client requested missing entries after the marker.
    pub(crate) repaired: bool,
    /// Markers and their signers, in arrival order.
    pub(crate) markers: Vec<(NodeId, HistorySyncComplete)>,
}
