//! Checks the event indexes of relays.

use super::World;
use crate::{check::exemption::Exemption, event::NodeIndex, relay};

impl World {
    /// After any restart, the index must match the log.
    pub(super) fn check_index(&mut self, node: NodeIndex) {
        let Some(index) = &self.nodes[node].storage.index else {
            return;
        };
        if self.rng.disk.chance(30) {
            relay::purge(index);
        }
        if let Some(what) = relay::inconsistency(index) {
            self.fail(format!("n{node}: {what}"));
        }
    }

    /// Describes how relays differ from each other or the oracle. A replay node may have pruned
    /// deletions and replacements, so it is checked only against its own log.
    pub fn relay_mismatch(&self, core: &[NodeIndex]) -> Option<String> {
        let events = self.nostr.as_ref()?;
        let mut first = None;
        for node in core {
            let storage = &self.nodes[*node].storage;
            let index = storage.index.as_ref().expect("every node is a relay");
            if let Some(what) = relay::inconsistency(index) {
                return Some(format!("n{node}: {what}"));
            }
            let topics = self.topics_of(*node);
            if topics
                .iter()
                .any(|topic| self.checks.floor(*node, *topic).is_some())
                && self.checks.excuses(Exemption::PrunedEvents)
            {
                continue;
            }
            let served = relay::served(index);
            let evicted: Vec<_> = topics
                .iter()
                .flat_map(|topic| self.checks.evicted(*node, *topic))
                .collect();
            let right = relay::expected(events, storage, &topics, &evicted);
            if served != right {
                let has = served.len();
                let should = right.len();
                return Some(format!("n{node} shows {has} events, and should {should}"));
            }
            // A cache is whole again once the archives have lost what it had evicted.
            if !evicted.is_empty() && self.checks.excuses(Exemption::PrunedEvents) {
                continue;
            }
            let (other, theirs) = first.get_or_insert_with(|| (*node, served.clone()));
            if *theirs != served {
                return Some(format!("n{other} and n{node} show other events"));
            }
        }
        None
    }
}
