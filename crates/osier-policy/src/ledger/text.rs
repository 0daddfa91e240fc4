//! How far each archive was asked for text that arrived missing (`CMP-209`).

use std::collections::BTreeMap;

use osier_core::NodeId;
use serde::{Deserialize, Serialize};

use super::{Change, Ledger, statement::Statement};

/// The values are positions in the local log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct TextAsked(BTreeMap<(NodeId, TextSource), u64>);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum TextSource {
    Node,
    Bucket,
}

impl Ledger {
    pub fn text_asked(&self, node: NodeId, source: TextSource) -> u64 {
        self.text.0.get(&(node, source)).copied().unwrap_or(0)
    }

    pub fn set_text_asked(&mut self, node: NodeId, source: TextSource, position: u64) {
        if position > self.text_asked(node, source) {
            self.text.0.insert((node, source), position);
            self.note(Change::Progress);
        }
    }

    pub const fn set_lacks_much_text(&mut self, lacks_much: bool) {
        self.lacks_much_text = lacks_much;
    }

    /// A new run may be of an older copy, which has text that the archive had erased. That is not worth
    /// asking for every erased item of a large relay after each restart.
    pub(super) fn may_have_gained_text(&self, before: &Statement, now: &Statement) -> bool {
        let is_new_run = before.checkpoint.run != now.checkpoint.run;
        before.vacated() != now.vacated() || is_new_run && !self.lacks_much_text
    }

    /// Makes the node ask every source again, because old entries lack text.
    pub fn forget_text_asked(&mut self) {
        self.text.clear();
        self.note(Change::Standing);
    }
}

impl TextAsked {
    /// Returns whether anybody had been asked.
    pub(super) fn clear(&mut self) -> bool {
        !std::mem::take(&mut self.0).is_empty()
    }

    pub(super) fn forget_node(&mut self, node: NodeId) {
        self.0.remove(&(node, TextSource::Node));
    }

    pub(super) fn retain(&mut self, counts: impl Fn(NodeId) -> bool) {
        self.0.retain(|(node, _), _| counts(*node));
    }
}
