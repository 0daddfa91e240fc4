//! The states that archives have shown in handshakes, while the checkpoint that follows is still due (`CMP-223`).
//!
//! A hint compares counts, which works only within one history. An archive that was just restored can have fewer entries than
//! before, and new ones among them. Only that checkpoint says so.

use std::collections::BTreeMap;

use osier_core::{NodeId, StateHash, Timestamp};

use super::{Ledger, statement::Statement};

#[derive(Debug, Clone, Default)]
pub(super) struct Handshakes(BTreeMap<NodeId, Handshake>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Handshake {
    entries: u64,
    state: StateHash,
    /// When its session began, by this node's clock.
    time: Timestamp,
}

impl Handshake {
    fn is_answered_by(&self, statement: &Statement) -> bool {
        statement.checkpoint.state == self.state
            || statement.time() >= self.time && statement.entries() >= self.entries
    }
}

impl Ledger {
    /// Records that an archive has shown another state than this node's, in a session that began at `time`.
    pub fn await_checkpoint(
        &mut self,
        node: NodeId,
        entries: u64,
        state: StateHash,
        time: Timestamp,
    ) {
        let handshake = Handshake {
            entries,
            state,
            time,
        };
        let mut known = self.stores.statements().filter(|known| known.node == node);
        if entries > 0 && !known.any(|known| handshake.is_answered_by(known)) {
            self.handshakes.0.insert(node, handshake);
        }
    }
}

impl Handshakes {
    pub(super) fn entries(&self, node: NodeId) -> Option<u64> {
        Some(self.0.get(&node)?.entries)
    }

    /// Takes in a checkpoint that may be older than its signer's handshake.
    pub(super) fn learn(&mut self, statement: &Statement) {
        self.0
            .retain(|node, shown| *node != statement.node || !shown.is_answered_by(statement));
    }

    /// Returns whether any was removed.
    pub(super) fn remove_held(&mut self, entries: u64, state: StateHash) -> bool {
        self.0
            .extract_if(.., |_, shown| {
                shown.state == state && shown.entries <= entries
            })
            .count()
            > 0
    }

    /// Leaves only the handshakes that have come since `earlier`.
    pub(super) fn remove_all_of(&mut self, earlier: &Self) {
        self.0
            .retain(|node, shown| earlier.0.get(node) != Some(shown));
    }

    pub(super) fn retain(&mut self, counts: impl Fn(NodeId) -> bool) {
        self.0.retain(|node, _| counts(*node));
    }
}
