//! Signs that an archive has more entries than its last checkpoint (`CMP-223`).
//!
//! A handshake or a watermark names no run, so it settles nothing. It only keeps the archive ahead
//! until its next checkpoint, or the next session with it, says what it has.

use std::collections::BTreeMap;

use osier_core::{NodeId, StateHash};
use serde::{Deserialize, Serialize};

use super::{Change, Ledger};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Hints {
    open: BTreeMap<NodeId, Hint>,
    /// Each archive's last handshake that its checkpoints have yet to reach. Holding its entries closes the hint, and
    /// pruning them opens it again. They are stored apart, because most formats of the ledger have none.
    #[serde(skip)]
    shown: BTreeMap<NodeId, Hint>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Hint {
    entries: u64,
    state: Option<StateHash>,
}

impl Ledger {
    /// Records that a node holds at least this many entries. Returns whether that is news.
    pub fn hint(&mut self, node: NodeId, entries: u64, state: Option<StateHash>) -> bool {
        let is_news = entries > self.announced(node);
        if is_news {
            self.hints.open.insert(node, Hint { entries, state });
            self.note(Change::Progress);
        }
        is_news
    }

    /// Records that this node holds a snapshot of `node` with so many entries. Returns whether that closes a hint.
    pub fn cover_hint(&mut self, node: NodeId, entries: u64) -> bool {
        let hinted = self.hints.entries(node);
        let is_covered = hinted.is_some_and(|hinted| hinted <= entries);
        if is_covered {
            self.hints.open.remove(&node);
            self.note(Change::Progress);
        }
        is_covered
    }

    /// Remembers the summary of an archive's handshake, for [`Self::reopen_hint`].
    pub fn note_handshake(&mut self, node: NodeId, entries: u64, state: StateHash) {
        let state = Some(state);
        let hint = Hint { entries, state };
        let has_changed = if entries > self.signed_entries(node) {
            self.hints.shown.insert(node, hint) != Some(hint)
        } else {
            self.hints.shown.remove(&node).is_some()
        };
        self.note_if(has_changed, Change::Progress);
    }

    /// Records that this node does not hold what an archive has shown in its last handshake, because it has pruned.
    pub fn reopen_hint(&mut self, node: NodeId) {
        if let Some(Hint { entries, state }) = self.hints.shown.get(&node).copied() {
            self.hint(node, entries, state);
        }
    }

    pub(super) fn reopen_hints(&mut self) {
        let nodes: Vec<NodeId> = self.hints.shown.keys().copied().collect();
        for node in nodes {
            self.reopen_hint(node);
        }
    }

    /// Lets a checkpoint with so many entries take the place of its signer's hint.
    pub(super) fn supersede_hint(&mut self, node: NodeId, entries: u64) {
        self.cover_hint(node, entries);
        let shown = &mut self.hints.shown;
        if shown.get(&node).is_some_and(|hint| hint.entries <= entries) {
            shown.remove(&node);
            self.note(Change::Progress);
        }
    }

    pub(super) fn is_hinted(&self, node: NodeId) -> bool {
        self.hints.entries(node).is_some() || self.handshakes.entries(node).is_some()
    }
}

impl Hints {
    /// The part that their serialized form leaves out.
    pub(super) const fn shown(&self) -> &BTreeMap<NodeId, Hint> {
        &self.shown
    }

    pub(super) fn restore_shown(&mut self, shown: BTreeMap<NodeId, Hint>) {
        self.shown = shown;
    }

    pub(super) fn entries(&self, node: NodeId) -> Option<u64> {
        Some(self.open.get(&node)?.entries)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// Returns whether any hint was removed, like the next one.
    pub(super) fn remove_held(&mut self, entries: u64, state: StateHash) -> bool {
        let equal = self.open.extract_if(.., |_, hint| {
            hint.state == Some(state) && hint.entries <= entries
        });
        equal.count() > 0
    }

    /// Leaves only the hints that have come or changed since `earlier`.
    pub(super) fn remove_all_of(&mut self, earlier: &Self) {
        self.open
            .retain(|node, hint| earlier.open.get(node) != Some(hint));
        self.shown
            .retain(|node, hint| earlier.shown.get(node) != Some(hint));
    }

    pub(super) fn retain(&mut self, counts: impl Fn(NodeId) -> bool) -> bool {
        let shown = self.shown.extract_if(.., |node, _| !counts(*node));
        let open = self.open.extract_if(.., |node, _| !counts(*node));
        shown.chain(open).count() > 0
    }
}
