//! Checks the event indexes of relays.

use super::World;
use crate::{event::NodeIndex, relay};

impl World {
    /// After any restart, the index must match the log.
    pub(super) fn check_index(&mut self, node: NodeIndex) {
        let Some(index) = &self.nodes[node].vault.index else {
            return;
        };
        if self.dice.disk.chance(30) {
            relay::purge(index);
        }
        if let Some(what) = relay::wrong(index) {
            self.fail(format!("n{node}: {what}"));
        }
    }

    /// Describes how relays differ from each other or the oracle. A ring may have pruned deletions
    /// and replacements, so it is checked only against its own log.
    pub fn shows_unlike(&self, core: &[NodeIndex]) -> Option<String> {
        let events = self.events_published.as_ref()?;
        let mut first = None;
        for node in core {
            let vault = &self.nodes[*node].vault;
            let index = vault.index.as_ref().expect("every node is a relay");
            if let Some(what) = relay::wrong(index) {
                return Some(format!("n{node}: {what}"));
            }
            let topics = self.topics_of(*node);
            if topics
                .iter()
                .any(|it| self.checks.floor(*node, *it).is_some())
            {
                continue;
            }
            let shown = relay::shown(index);
            let right = relay::should_show(events, vault, &topics);
            if shown != right {
                let (has, should) = (shown.len(), right.len());
                return Some(format!("n{node} shows {has} events, and should {should}"));
            }
            let (other, theirs) = first.get_or_insert_with(|| (*node, shown.clone()));
            if *theirs != shown {
                return Some(format!("n{other} and n{node} show other events"));
            }
        }
        None
    }
}
