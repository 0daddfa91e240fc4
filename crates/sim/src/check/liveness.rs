//! Liveness: once the faults stop, the honest nodes converge and report it in bounded time.

use std::collections::BTreeSet;

use osier_core::Role;
use osier_engine::{Rule, TopicPhase};

use crate::{
    clock::{SEC, Time},
    event::NodeIndex,
    world::World,
};

/// Counted from the last fault and write. Covers the longest retry backoff (a minute plus jitter)
/// on each of two hops, with a margin.
pub(crate) const CONVERGED_WITHIN: Time = 600 * SEC;

/// The nodes that must converge on a topic.
#[derive(Debug, Clone)]
pub(crate) struct Core {
    pub(crate) nodes: Vec<NodeIndex>,
    pub(crate) topic: usize,
}

impl World {
    /// Explains why `core` has not converged yet.
    pub(crate) fn unconverged(&self, core: &Core) -> Option<String> {
        let members = core
            .nodes
            .iter()
            .filter(|n| self.nodes[**n].spec.topics.contains(&core.topic));
        let members: Vec<NodeIndex> = members.copied().collect();
        if let Some(what) = self.disagreement(&members, core.topic) {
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
        let is_current = state.synced.as_ref().is_none_or(|it| it.as_of.is_none());
        if state.phase == TopicPhase::Synced && is_current || !self.can_be_synced(node, topic) {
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

    /// Whether a node is a complete archive or trusts one. If none is left, an operator must step
    /// in: see [`World::declare_if_needed`].
    ///
    /// This deliberately avoids `osier_policy`. A verdict judges the sessions that took place, so
    /// it would excuse an engine that never opens the one it needs.
    fn can_be_synced(&self, node: NodeIndex, topic: usize) -> bool {
        let trusted = self.archives_trusted_by(node);
        let spec = &self.nodes[node].spec;
        // A majority needs other nodes once any is trusted or granted (`POL-5`).
        let knows_nobody = trusted.is_empty() && spec.trust.is_empty() && self.knobs.granted == 0;
        let by_itself =
            spec.role == Role::Archive && (spec.rule != Rule::StrictMajority || knows_nobody);
        let mut may_say = trusted.into_iter().chain(by_itself.then_some(node));
        may_say.any(|archive| self.is_complete_archive(archive, topic))
    }

    /// Whether an archive records itself as complete, and no absent archive it trusts may hold
    /// more.
    fn is_complete_archive(&self, node: NodeIndex, topic: usize) -> bool {
        let notes = self.nodes[node].storage.store.notes(self.topic(topic));
        let notes = notes.expect("memory can be read");
        let has_everything = notes.completeness.is_some_and(|it| it.has_everything);
        let left_in_sync = |archive: &NodeIndex| {
            let id = self.node_id(*archive);
            let known = notes.peers.iter().find(|known| known.node == id);
            known.is_some_and(|known| known.in_sync_until.is_some())
        };
        let mut others = self.archives_trusted_by(node).into_iter();
        self.is_up(node) && has_everything && others.all(|it| self.is_up(it) || left_in_sync(&it))
    }

    fn archives_trusted_by(&self, node: NodeIndex) -> BTreeSet<NodeIndex> {
        let listed = self.nodes[node].spec.trust.iter();
        let archives = listed.filter(|(_, _, role)| *role == Role::Archive);
        let archives = archives.map(|(archive, ..)| *archive).chain([0]);
        archives.filter(|archive| *archive != node).collect()
    }

    /// Plays the operator: declares the first full node complete if no archive is.
    pub(crate) fn declare_if_needed(&mut self, core: &Core) {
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

    pub(crate) fn is_answering(&self, core: &[NodeIndex]) -> bool {
        core.iter().any(|node| self.checks.unanswered(*node) > 0)
    }

    /// Finds lost writes, unanswered commands and unfinished event streams at the end of a run.
    pub(crate) fn unfinished(&self, core: &Core) -> Option<String> {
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
            self.undelivered(*node, core.topic)
        })
    }

    /// The application must have received every entry, and the end of every finished session.
    fn undelivered(&self, node: NodeIndex, topic: usize) -> Option<String> {
        let watch = self.checks.watches.get(&(node, self.topic(topic)))?;
        let state = self.state(node, topic)?;
        if watch.delivered < state.upto {
            return Some(format!(
                "n{node} has shown {:?} of {:?}",
                watch.delivered, state.upto
            ));
        }
        let up = self.nodes[node].up.as_ref()?;
        let clients = up.client_sessions() + up.driver.readers.len();
        if watch.open_sessions() > clients {
            return Some(format!(
                "n{node}: {} sessions have begun and not ended, {clients} are under way",
                watch.open_sessions()
            ));
        }
        None
    }
}
