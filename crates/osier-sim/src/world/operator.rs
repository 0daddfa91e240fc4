//! An operator who does what the status says, and nothing else (`CMP-210`).

use osier_core::{NodeId, Role};
use osier_status::{NextStep, TopicPhase};
use osier_sync::{Input, Rule};

use super::World;
use crate::{
    check::liveness::Core,
    clock::{SEC, Time},
    event::NodeIndex,
};

/// The longest backoff of a bucket's reader, with its jitter.
const RETRIED_WITHIN: Time = 120 * SEC;

impl World {
    /// Takes the first step that any of `nodes` names. Every other node is gone for good.
    pub fn follow_next_step(&mut self, nodes: &[NodeIndex], topic: usize) {
        for node in nodes {
            let step = self
                .detail(*node, topic)
                .and_then(|detail| detail.next_step);
            if step.is_some_and(|step| self.take_step(*node, topic, &step)) {
                return;
            }
        }
    }

    /// A liar has left for good. Each node whose status asks for it stops trusting it, and declares nothing lost.
    pub(crate) fn distrust_named_liars(&mut self, core: &Core) {
        for node in &core.nodes {
            let step = self
                .detail(*node, core.topic)
                .and_then(|detail| detail.next_step);
            if let Some(NextStep::ReachArchives(mut named)) = step {
                named.retain(|id| {
                    self.index_of(*id)
                        .is_some_and(|archive| self.checks.is_liar(archive))
                });
                self.take_step(*node, core.topic, &NextStep::ReachArchives(named));
            }
        }
    }

    /// A node with fewer running providers than its rule needs takes the default rule, until its next start.
    pub(crate) fn give_up_impossible_quorums(&mut self, core: &Core) {
        for node in &core.nodes {
            let Some(state) = self.state(*node, core.topic) else {
                continue;
            };
            // A replay node serves no cache.
            let is_cache = self.is_cache(*node, self.topic(core.topic));
            let trusted = state.providers.iter().filter(|provider| {
                provider.trusted && !(is_cache && provider.role == Role::Replay)
            });
            let voters = trusted
                .filter_map(|provider| self.index_of(provider.node))
                .filter(|voter| self.is_up(*voter));
            let needed = match state.rule {
                Rule::Quorum { n, .. } => n.get() as usize,
                // Any step that it names comes first, such as to stop trusting an archive that is gone.
                Rule::StrictMajority => usize::from(self.lacks_only_a_vote(*node, core.topic)),
                Rule::StorageFirst | Rule::FirstTrusted => 0,
            };
            if voters.count() < needed {
                let topic = self.topic(core.topic);
                self.push_input(
                    *node,
                    Input::SetRule {
                        topic,
                        rule: Rule::default(),
                    },
                );
            }
        }
    }

    /// Whether an archive fails for want of the vote of another archive that is gone for good (`CMP-210`).
    fn lacks_only_a_vote(&self, node: NodeIndex, topic: usize) -> bool {
        let has_failed = self
            .state(node, topic)
            .is_some_and(|state| state.phase == TopicPhase::Failed && state.role == Role::Archive);
        let step = self.detail(node, topic).and_then(|detail| detail.next_step);
        has_failed && step.is_none() && !self.archives_trusted_by(node, topic).is_empty()
    }

    /// Shows what each node tells the operator.
    pub(crate) fn trace_statuses(&mut self, core: &Core) {
        let is_needed = self.needs_a_person(core);
        trace!(self, 0, "** a person is needed: {is_needed}");
        for node in &core.nodes {
            let detail = self.detail(*node, core.topic);
            let state = self.state(*node, core.topic).into_iter();
            let providers = state.flat_map(|state| state.providers);
            let caveats: Vec<_> = providers.map(|other| (other.node, other.caveat)).collect();
            trace!(self, *node, "** status: {detail:?} {caveats:?}");
        }
    }

    /// Returns whether there was anything to do but wait.
    fn take_step(&mut self, node: NodeIndex, topic: usize, step: &NextStep) -> bool {
        match step {
            NextStep::ReachArchives(archives) => {
                // The others are named because another archive waits for them, which says so too.
                let trusted = self.archives_trusted_by(node, topic);
                let mut gone = self.stopped(archives);
                gone.retain(|archive| trusted.contains(archive));
                for archive in &gone {
                    self.trust(node, topic, *archive, None);
                }
                return !gone.is_empty();
            }
            NextStep::ReachMembers(members) if self.stopped(members).len() < members.len() => {
                return false;
            }
            NextStep::ReachMembers(_) | NextStep::DeclareComplete
                if self.nodes[node].spec.role == Role::Peer =>
            {
                self.stop(node);
                self.nodes[node].spec.role = Role::Archive;
                self.start(node);
            }
            NextStep::ReachMembers(_) | NextStep::DeclareComplete => {
                self.declare_complete(node, topic);
            }
            NextStep::RepairBucket => {
                let bucket = self.buckets.entry(node).or_default();
                if bucket.damage.take().is_some() {
                    bucket.repaired_at = self.now;
                } else if self.now > bucket.repaired_at + RETRIED_WITHIN {
                    // Its fault is of another kind, such as a date far ahead. It is given up.
                    self.declare_complete(node, topic);
                } else {
                    return false;
                }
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
