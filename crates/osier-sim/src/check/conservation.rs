//! No node destroys an entry because another lacks it, and what a light node has written returns to an archive that has
//! lost it.

use osier_core::{EntryHash, TopicId, Writing};

use super::{liveness::Core, roster::writes};
use crate::{disk::read_quarantine, event::NodeIndex, world::World};

impl World {
    /// These entries have left a cache. The node must still have its own, and those that no replica has ever had.
    pub(super) fn check_evicted(&mut self, node: NodeIndex, topic: TopicId, gone: &[EntryHash]) {
        let me = self.node_id(node);
        let mut owed = gone.to_vec();
        owed.retain(|hash| {
            let mut holders = self.checks.truth.holders(hash);
            self.checks.seq_in_chain(hash, me).is_some()
                || holders.all(|holder| self.is_cache(holder, topic))
                    && !self.checks.is_discarded(hash)
        });
        self.require_set_aside(node, topic, &owed);
    }

    /// These entries have stopped counting on a node.
    pub(crate) fn check_removed(&mut self, node: NodeIndex, topic: TopicId, removed: &[EntryHash]) {
        if let Some(holdings) = self.checks.holdings.get_mut(&(node, topic)) {
            for hash in removed {
                holdings.evicted.remove(hash);
            }
        }
        let mut owed = removed.to_vec();
        owed.retain(|hash| {
            !self.checks.is_discarded(hash) && !self.has_offloaded_copy(node, *hash)
        });
        self.require_set_aside(node, topic, &owed);
    }

    fn require_set_aside(&mut self, node: NodeIndex, topic: TopicId, owed: &[EntryHash]) {
        if owed.is_empty() {
            return;
        }
        let view = self.nodes[node].storage.view(topic);
        let kept = read_quarantine(&*view);
        let is_gone = |hash: &&EntryHash| {
            !kept.contains_key(hash) && !view.holds(hash).expect("memory can be read")
        };
        if let Some(hash) = owed.iter().find(is_gone) {
            self.fail(format!("conservation: n{node} has destroyed {hash:?}"));
        }
    }

    /// Says which light node has written an entry that the first node lacks, although that lets it write.
    pub(crate) fn unreturned(&self, core: &Core) -> Option<String> {
        let topic = self.topic(core.topic);
        let archive = core.nodes[0];
        for node in core.nodes.iter().copied() {
            let me = self.node_id(node);
            let may_write = match self.roster(archive) {
                Some(log) => writes(log.roster(), topic, me),
                None if self.topics[core.topic].writing() == Writing::Open => true,
                None => self.access_at(&[archive], topic).grant(me) == Some(true),
            };
            if !may_write || !self.is_cache(node, topic) {
                continue;
            }
            for (hash, entry) in read_quarantine(&*self.view(node, core.topic)) {
                if entry.signer() == me && !self.checks.has(archive, topic, &hash) {
                    return Some(format!(
                        "return: n{node} has written {hash:?}, which n{archive} lacks"
                    ));
                }
            }
        }
        None
    }
}
