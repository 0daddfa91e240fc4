//! What a node keeps of a topic besides its history: whether it has all of it, and where other nodes
//! were reached.

use crate::{id::NodeId, time::Timestamp};

/// Everything that was kept.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TopicNotes {
    /// None in a store of a release that did not keep it.
    pub completeness: Option<CompletenessRecord>,
    /// Nodes that were reached, or named by others.
    pub peers: Vec<KnownPeer>,
}

/// One thing to keep, in place of what was kept before.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Note {
    /// Whether this node has the whole history.
    Completeness(CompletenessRecord),
    /// Where a node was reached.
    Peer(KnownPeer),
}

/// Whether this node has the whole history (`CMP-3`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CompletenessRecord {
    /// Set when the topic is made here, or when a node that has everything has drained. Joining,
    /// restoring a backup, retention and damage clear it.
    pub has_everything: bool,
    /// When this node last knew of nobody who could hold more.
    pub complete_until: Timestamp,
    /// When a person declared that what this node holds is all there is.
    pub declared: Option<Timestamp>,
}

impl CompletenessRecord {
    /// A topic that was made here has everything; one that was joined has nothing yet.
    pub const fn new(has_everything: bool, now: Timestamp) -> Self {
        Self {
            has_everything,
            complete_until: now,
            declared: None,
        }
    }
}

/// A node that takes part in the topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownPeer {
    /// Which.
    pub node: NodeId,
    /// Where it was reached, in text form, the address that worked last first.
    pub addresses: Vec<String>,
    /// When it was last reached, by this node or by whoever told of it.
    pub reached: Timestamp,
    /// Of an archive that is away: until when this node is known to have held all that it held.
    pub in_sync_until: Option<Timestamp>,
}
