//! Which of its own entries a node knows to be elsewhere (`STO-12`).
//!
//! A ring drops what is old, its own entries too. What nobody else has would be gone for good, and
//! later entries of the chain would leave a hole that nobody can fill. So it waits for a session
//! with a node that keeps everything. One that this node serves shows that the client has them, for
//! the client says that it has drained after its own uploads. One that this node opens shows it when
//! there was nothing to upload. Gossip shows nothing of the kind, and neither does another ring.

use osier_core::{NodeId, Role, Seq};
use osier_proto::Summary;

use super::Topic;

/// Whether a peer that shows this keeps everything. One that was a ring once has a floor.
pub(crate) fn keeps_all(role: Role, shown: &Summary) -> bool {
    role != Role::Replay && shown.coverage.is_complete()
}

impl Topic {
    /// From where on own entries must not be dropped yet; none where nothing is dropped.
    pub(super) fn unreplicated(&self, me: NodeId) -> Option<(NodeId, Seq)> {
        (self.role == Role::Replay).then(|| (me, self.own.unreplicated()))
    }

    /// Whether there are own entries that must be elsewhere before they may be dropped.
    pub(super) fn is_unreplicated(&self) -> bool {
        self.role == Role::Replay && self.own.last() >= Some(self.own.unreplicated())
    }

    /// The last own entry that is part of the history; none while this node may not write, for what
    /// it wrote then waits aside.
    pub(super) fn last_own(&self, me: NodeId) -> Option<Seq> {
        let counts = self.may_not_write(me).is_none();
        self.own.last().filter(|_| counts)
    }
}
