//! Signs that an archive has more entries than its last checkpoint (`CMP-223`).
//!
//! A handshake or a watermark names no run, so it settles nothing. It only keeps the archive ahead
//! until its next checkpoint, or the next session with it, says what it has.

use std::collections::BTreeMap;

use osier_core::{NodeId, StateHash};
use serde::{Deserialize, Serialize};

use super::{Change, Ledger};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Hints(BTreeMap<NodeId, Hint>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Hint {
    entries: u64,
    state: Option<StateHash>,
}

impl Ledger {
    /// Records that a node holds at least this many entries. Returns whether that is news.
    pub fn hint(&mut self, node: NodeId, entries: u64, state: Option<StateHash>) -> bool {
        let is_news = entries > self.announced(node);
        if is_news {
            self.hints.0.insert(node, Hint { entries, state });
            self.note(Change::Progress);
        }
        is_news
    }

    /// Records that `node` has shown a snapshot with so many entries. Returns whether that replaces
    /// a hint.
    pub fn cover_hint(&mut self, node: NodeId, entries: u64) -> bool {
        let hinted = self.hints.entries(node);
        let is_covered = hinted.is_some_and(|hinted| hinted <= entries);
        if is_covered {
            self.hints.0.remove(&node);
            self.note(Change::Progress);
        }
        is_covered
    }

    pub(super) fn is_hinted(&self, node: NodeId) -> bool {
        self.hints.entries(node).is_some() || self.handshakes.entries(node).is_some()
    }
}

impl Hints {
    pub(super) fn entries(&self, node: NodeId) -> Option<u64> {
        Some(self.0.get(&node)?.entries)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns whether any hint was removed, like the next one.
    pub(super) fn remove_held(&mut self, entries: u64, state: StateHash) -> bool {
        let equal = self.0.extract_if(.., |_, hint| {
            hint.state == Some(state) && hint.entries <= entries
        });
        equal.count() > 0
    }

    pub(super) fn retain(&mut self, counts: impl Fn(NodeId) -> bool) -> bool {
        self.0.extract_if(.., |node, _| !counts(*node)).count() > 0
    }
}
