//! Tracks which local entries have a replica (`STO-225`).
//!
//! A replay node that pruned the only copy of its own entry would leave a permanent hole. It
//! therefore waits for a drained session with a node that never prunes: an inbound one, or an
//! outbound one with nothing to upload. Neither gossip nor another replay node is proof of a
//! replica.

use osier_core::{NodeId, Role, Seq};
use osier_session::Summary;

use super::Topic;

/// Whether a peer never prunes. A former replay node still has a floor.
pub(crate) fn keeps_all(role: Role, summary: &Summary) -> bool {
    role != Role::Replay && summary.coverage.is_complete()
}

impl Topic {
    /// The first local entry that must not be pruned. `None` unless this node is a replay node.
    pub(super) fn unreplicated(&self, me: NodeId) -> Option<(NodeId, Seq)> {
        (self.role == Role::Replay).then(|| (me, self.own.unreplicated()))
    }

    /// Whether this is a replay node with local entries that still need a replica.
    pub(super) fn is_unreplicated(&self) -> bool {
        self.role == Role::Replay && self.own.last() >= Some(self.own.unreplicated())
    }

    /// The last local entry. `None` without write access, since it may be in quarantine.
    pub(super) fn last_own(&self, me: NodeId) -> Option<Seq> {
        if self.write_denial(me).is_some() {
            return None;
        }
        self.own.last()
    }
}
