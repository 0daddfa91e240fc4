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
    /// Random at each start, and after each suspension.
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
    /// What the signer holds of other stores, and of runs (`CMP-218`).
    pub covers: Vec<Cover>,
}

impl Checkpoint {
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

/// Where a checkpoint stands in its store. Copies of a store reach the same versions with other
/// entries, so only a [`crate::Point`] says what a checkpoint includes.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Version {
    /// The end of the store's log.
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
