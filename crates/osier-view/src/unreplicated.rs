//! What a replay node's store must leave room for when it prunes (`STO-225`).

use osier_core::{NodeId, Seq, Timestamp};

/// This node's entries that it must not prune yet, including those that it has yet to write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Unreplicated {
    /// This node.
    pub author: NodeId,
    /// The first unreplicated seq. `None` if all that it has written may be pruned.
    pub from: Option<Seq>,
    /// The earliest date of an entry that it signs before it learns of the new floor (`STO-224`).
    pub floor_max: Timestamp,
}
