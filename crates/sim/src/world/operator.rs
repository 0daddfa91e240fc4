//! An operator who does what the status says, and nothing else (`CMP-44`).

use osier_core::{NodeId, Role};
use osier_engine::NextStep;

use super::World;
use crate::event::NodeIndex;

impl World {
    /// Takes the first step that any of `nodes` names. Every other node is gone for good.
    pub fn follow_next_step(&mut self, nodes: &[NodeIndex], topic: usize) {
        for node in nodes {
            let step = self.detail(*node, topic).and_then(|it| it.next_step);
            if step.is_some_and(|step| self.take_step(*node, topic, &step)) {
                return;
            }
        }
    }

    /// Returns whether there was anything to do but wait.
    fn take_step(&mut self, node: NodeIndex, topic: usize, step: &NextStep) -> bool {
        match step {
            NextStep::ReachArchives(archives) => {
                let gone = self.stopped(archives);
                for archive in &gone {
                    self.trust(node, topic, *archive, None);
                }
                return !gone.is_empty();
            }
            NextStep::ReachMembers(members) if self.stopped(members).len() < members.len() => {
                return false;
            }
            NextStep::ReachMembers(_) | NextStep::DeclareComplete => {
                self.declare_complete(node, topic);
            }
            NextStep::RepairBucket => {
                return self
                    .buckets
                    .get_mut(&node)
                    .is_some_and(|it| it.damage.take().is_some());
            }
            NextStep::TrustArchive(archive) => {
                let archive = self.index_of(*archive).expect("a node");
                self.trust(node, topic, archive, Some((100, Role::Archive)));
            }
            _ => return false,
        }
        trace!(self, node, "** the operator follows {step:?}");
        true
    }

    fn stopped(&self, nodes: &[NodeId]) -> Vec<NodeIndex> {
        let indexes = nodes.iter().filter_map(|node| self.index_of(*node));
        indexes.filter(|index| !self.is_up(*index)).collect()
    }
}
