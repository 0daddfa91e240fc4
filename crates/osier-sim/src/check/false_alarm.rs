//! No false alarm (`CMP-222`): if the nodes in reach hold everything that was ever announced, and
//! every absent archive was seen to leave, they become complete without a person.
//!
//! The operator acts only if this module finds a reason. Otherwise the nodes must converge alone.

use osier_core::Role;
use osier_status::BucketOutcome;

use super::{liveness::Core, roster::reads};
use crate::{event::NodeIndex, world::World};

impl World {
    pub(crate) fn needs_a_person(&self, core: &Core) -> bool {
        self.has_lost_announced_entries(core)
            || self.has_lost_an_archives_disk(core)
            || self.has_failed_bucket(core)
            || self.misses_a_member_after_a_loss(core)
            || self
                .checks
                .rosters
                .unaccounted
                .contains(&self.topic(core.topic))
    }

    pub(super) fn has_lost_announced_entries(&self, core: &Core) -> bool {
        let topic = self.topic(core.topic);
        let nodes = core.nodes.iter();
        let views: Vec<_> = nodes.map(|node| self.view(*node, core.topic)).collect();
        self.ever_announced(topic).any(|hash| {
            let mut views = views.iter();
            !views.any(|view| view.holds(hash).expect("memory can be read"))
        })
    }

    /// A disk that was wiped or restored is an absent archive. It was seen to leave if a complete
    /// archive saw that, and is still a trusted archive with the same disk.
    fn has_lost_an_archives_disk(&self, core: &Core) -> bool {
        let can_testify = |witness: &NodeIndex| {
            let roster = self.roster(core.nodes[0]).map(|log| log.roster());
            let mut others = core.nodes.iter().filter(|node| *node != witness);
            core.nodes.contains(witness)
                && others.any(|node| {
                    self.archives_trusted_by(*node, core.topic)
                        .contains(witness)
                })
                && !self.checks.has_lost_disk(*witness)
                && roster
                    .is_none_or(|roster| roster.archives().contains_key(&self.node_id(*witness)))
        };
        let mut replaced = self.checks.departures.replaced_disks().iter();
        replaced.any(|disk| {
            let is_archive = self.nodes[disk.node].spec.role == Role::Archive || disk.node == 0;
            let mut witnesses = disk.witnesses.iter();
            is_archive && !witnesses.any(can_testify)
        })
    }

    /// A member that keeps everything may have heard more, and this one is gone for good (`STO-215`).
    fn misses_a_member_after_a_loss(&self, core: &Core) -> bool {
        let Some(log) = self.roster(core.nodes[0]) else {
            return false;
        };
        let is_missed = |node: NodeIndex| {
            !self.is_up(node)
                && self.nodes[node].spec.role != Role::Replay
                && reads(log.roster(), self.topic(core.topic), self.node_id(node))
        };
        let has_lost = |node: &NodeIndex| {
            self.nodes[*node].spec.role == Role::Archive && self.checks.has_lost_disk(*node)
        };
        core.nodes.iter().any(has_lost) && (0..self.nodes_honest()).any(is_missed)
    }

    /// An archive's own bucket is out of reach too if it cannot be read.
    fn has_failed_bucket(&self, core: &Core) -> bool {
        core.nodes.iter().any(|node| {
            let state = self.state(*node, core.topic);
            let mut buckets = state.into_iter().flat_map(|state| state.buckets);
            buckets.any(|bucket| {
                bucket.writer == self.node_id(*node) && bucket.outcome == BucketOutcome::Failed
            })
        })
    }
}
