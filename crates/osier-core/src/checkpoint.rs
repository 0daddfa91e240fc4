//! Checkpoints: a node's signed statement about what its store holds (`CMP-42`).
//!
//! A checkpoint answers no request, so anybody can carry it: a session, gossip or a bucket.

use serde::{Deserialize, Serialize};

use crate::{
    domain::Domain,
    envelope::Payload,
    id::{EntryHash, NodeId, StateHash, TopicId},
    limit::{CHECKPOINT_COVERS_MAX, CHECKPOINT_TIPS_MAX},
    set::SetSum,
    time::Timestamp,
};

/// The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    pub topic: TopicId,
    /// Changes when the signer loses entries of this topic. A store answers only for itself.
    pub store: StoreId,
    /// Random at each start. It tells a restart, or a second process with the same key.
    pub run: u64,
    /// The end of the log when this run began.
    pub run_start: u64,
    pub version: Version,
    /// By the signer's clock. The store held nothing more at this time.
    pub time: Timestamp,
    pub set: SetSum,
    pub state: StateHash,
    pub tips: Tips,
    pub currency: Currency,
    /// The last time at which the signer was complete, if it ever was.
    pub complete_until: Option<Timestamp>,
    /// The checkpoints of other stores whose entries the signer holds, and then the earlier runs of
    /// this store (`CMP-221`).
    pub covers: Vec<Cover>,
}

impl Checkpoint {
    /// Whether two checkpoints of one store come from different copies of it (`CMP-208`). A later
    /// run of the same copy would have begun with all that the earlier one had.
    pub fn diverges_from(&self, other: &Self) -> bool {
        let overlaps =
            self.run_start < other.version.position && other.run_start < self.version.position;
        self.run != other.run
            && (overlaps || self.contradicts(other.version.position, other.set, other.state))
    }

    /// Whether one store cannot have had both this history and that one at `position`. Removing
    /// entries changes the state without moving the position, but it also lowers the count.
    pub fn contradicts(&self, position: u64, set: SetSum, state: StateHash) -> bool {
        self.version.position == position
            && self.set.count() == set.count()
            && self.set != set
            && self.state != state
    }

    /// Whether the lists are within their bounds.
    pub fn is_well_formed(&self) -> bool {
        self.tips.hashes.len() <= CHECKPOINT_TIPS_MAX && self.covers.len() <= CHECKPOINT_COVERS_MAX
    }
}

impl Payload for Checkpoint {
    const DOMAIN: Domain = Domain::CheckpointV2;
    const WHAT: &'static str = "checkpoint";
}

/// A random id. A new, wiped or restored store gets another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct StoreId([u8; 16]);

impl StoreId {
    /// Stands for the store of a release that signs no checkpoints.
    pub const UNNAMED: Self = Self([0; 16]);

    pub const fn from_bytes(bytes: [u8; 16]) -> Self {
        Self(bytes)
    }

    pub const fn as_bytes(&self) -> &[u8; 16] {
        &self.0
    }
}

/// Orders the checkpoints of one store. Neither the entry count nor the time could: a revocation
/// shrinks a history, and a clock can be wrong.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Version {
    /// The end of the store's log. It comes first, so that a rolled-back store cannot supersede
    /// its earlier checkpoints just by signing more.
    pub position: u64,
    /// Grows with every checkpoint.
    pub sequence: u64,
}

/// Lets a node that holds more than a checkpoint verify that it holds all of it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tips {
    /// The tips speak only for entries after this log position. It is 0 unless they are too many.
    pub after: u64,
    /// Each of those entries is one of these, or precedes one in its author's chain.
    pub hashes: Vec<EntryHash>,
}

/// What the signer knows of its own history. A marker says the same in more words (`CMP-3`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Currency {
    /// It has not been complete since it got this store.
    Partial,
    /// It was complete once.
    Outdated,
    /// It is complete.
    Current,
}

/// What the signer holds of another store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cover {
    pub node: NodeId,
    pub store: StoreId,
    pub version: Version,
    /// The time of that checkpoint, or an earlier one.
    pub time: Timestamp,
    pub sequel: Sequel,
}

/// What became of a store after the checkpoint that a [`Cover`] names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Sequel {
    /// It may have gone on.
    Open,
    /// An archive that was running saw it go away.
    Left,
    /// A person declared it lost. The signer need not hold the entries.
    Lost,
}
