//! Liveness: once the faults have stopped, a core of honest nodes that can reach each other comes
//! to hold the same, and every one of them says so, within a stated time.

use std::collections::BTreeSet;

use osier_core::Role;
use osier_engine::{Rule, TopicPhase};

use super::agreement;
use crate::{
    clock::{SEC, Time},
    event::NodeIndex,
    world::World,
};

/// Within this much virtual time after the faults stop (and the last write): the longest wait
/// between two tries (a minute), with jitter, for each of two hops; and a margin.
pub(crate) const CONVERGED_WITHIN: Time = 600 * SEC;

/// The nodes that must converge, and in which topic.
#[derive(Debug, Clone)]
pub(crate) struct Core {
    pub(crate) nodes: Vec<NodeIndex>,
    pub(crate) topic: usize,
}

impl World {
    /// Why the core has not converged; none when it has.
    pub(crate) fn unconverged(&self, core: &Core) -> Option<String> {
        let members = core
            .nodes
            .iter()
            .filter(|n| self.nodes[**n].spec.topics.contains(&core.topic));
        let members: Vec<NodeIndex> = members.copied().collect();
        if let Some(what) = agreement::differ(self, &members, core.topic) {
            return Some(what);
        }
        members
            .iter()
            .find_map(|node| self.unsynced(*node, core.topic))
    }

    fn unsynced(&self, node: NodeIndex, topic: usize) -> Option<String> {
        let Some(state) = self.state(node, topic) else {
            return Some(format!("n{node} does not run"));
        };
        if state.phase == TopicPhase::Synced || !self.can_be_synced(node, topic) {
            return None;
        }
        let providers = state.providers.iter().map(|provider| {
            format!(
                "{} {} {}",
                provider.node.short(),
                provider.outcome,
                provider.detail
            )
        });
        let providers: Vec<String> = providers.collect();
        Some(format!("n{node} is {:?} with {providers:?}", state.phase))
    }

    /// Whether a node is complete, or trusts one that is. Where the last that was is gone, a person
    /// has to decide, see [`World::decide`].
    fn can_be_synced(&self, node: NodeIndex, topic: usize) -> bool {
        let trusted = self.archives_trusted_by(node);
        let spec = &self.nodes[node].spec;
        // A majority needs others, as soon as anybody is trusted or granted (`POL-5`).
        let knows_nobody = trusted.is_empty() && spec.trust.is_empty() && self.knobs.granted == 0;
        let by_itself =
            spec.role == Role::Archive && (spec.rule != Rule::StrictMajority || knows_nobody);
        let mut may_say = trusted.into_iter().chain(by_itself.then_some(node));
        may_say.any(|archive| self.is_complete_archive(archive, topic))
    }

    /// Whether an archive has everything, as it has noted itself, and nobody whom it trusts may hold
    /// more and is gone.
    fn is_complete_archive(&self, node: NodeIndex, topic: usize) -> bool {
        let notes = self.nodes[node].vault.store.notes(self.topic(topic));
        let notes = notes.expect("memory can be read");
        let has_everything = notes.completeness.is_some_and(|it| it.has_everything);
        let left_in_sync = |archive: &NodeIndex| {
            let id = self.id(*archive);
            let known = notes.peers.iter().find(|known| known.node == id);
            known.is_some_and(|known| known.in_sync_until.is_some())
        };
        let mut others = self.archives_trusted_by(node).into_iter();
        self.is_up(node) && has_everything && others.all(|it| self.is_up(it) || left_in_sync(&it))
    }

    /// The owner, and whom a node has on its list as an archive.
    fn archives_trusted_by(&self, node: NodeIndex) -> BTreeSet<NodeIndex> {
        let listed = self.nodes[node].spec.trust.iter();
        let archives = listed.filter(|(_, _, role)| *role == Role::Archive);
        let archives = archives.map(|(archive, ..)| *archive).chain([0]);
        archives.filter(|archive| *archive != node).collect()
    }

    /// If no archive of a core can say that it is complete, a person declares that the first one is.
    pub(crate) fn decide(&mut self, core: &Core) {
        let is_whole = |node: &NodeIndex| self.nodes[*node].spec.role != Role::Replay;
        let mut whole = core.nodes.iter().copied().filter(is_whole);
        let first = whole.next();
        if !core
            .nodes
            .iter()
            .any(|node| self.is_complete_archive(*node, core.topic))
            && let Some(first) = first
        {
            self.declare_complete(first, core.topic);
        }
    }

    /// Whether some command has no answer yet.
    pub(crate) fn is_answering(&self, core: &[NodeIndex]) -> bool {
        core.iter().any(|node| self.checks.unanswered(*node) > 0)
    }

    /// What is wrong at the end of a run, however well it has converged.
    pub(crate) fn loose_ends(&self, core: &Core) -> Option<String> {
        core.nodes.iter().find_map(|node| {
            if let Some(hash) = self.checks.acknowledged_lost(*node) {
                return Some(format!("n{node} has lost acknowledged {hash:?}"));
            }
            let unanswered = self.checks.unanswered(*node);
            if unanswered > 0 {
                return Some(format!(
                    "n{node} left {unanswered} commands without an answer"
                ));
            }
            self.untold(*node, core.topic)
        })
    }

    /// An application must have been shown everything, and no session may be open for ever.
    fn untold(&self, node: NodeIndex, topic: usize) -> Option<String> {
        let watch = self.checks.watches.get(&(node, self.topic(topic)))?;
        let state = self.state(node, topic)?;
        if watch.shown() < state.upto {
            return Some(format!(
                "n{node} has shown {:?} of {:?}",
                watch.shown(),
                state.upto
            ));
        }
        let up = self.nodes[node].up.as_ref()?;
        let clients = up
            .sessions
            .values()
            .filter(|live| live.machine.is_client())
            .count();
        if watch.open_sessions() > clients {
            return Some(format!(
                "n{node}: {} sessions have begun and not ended, {clients} are under way",
                watch.open_sessions()
            ));
        }
        None
    }
}
