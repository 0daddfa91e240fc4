//! Liveness: once the faults stop, the honest nodes converge and report it in bounded time.

use std::collections::BTreeMap;

use osier_core::Role;
use osier_status::TopicPhase;
use osier_sync::Rule;

use super::exemption::Exemption;
use crate::{
    clock::{SEC, Time},
    event::NodeIndex,
    world::World,
};

/// Counted from the last fault and write. Covers the longest retry backoff (a minute plus jitter)
/// on each of two hops, with a margin.
pub(crate) const CONVERGED_WITHIN: Time = 600 * SEC;

/// How long a node may be neither complete nor ask for a decision, once it has nothing to fetch and
/// every archive is up and connected.
const DECIDED_WITHIN: Time = 10 * SEC;

/// Since when each node has kept its application waiting without a cause.
#[derive(Debug, Default)]
pub(crate) struct Waits(BTreeMap<(NodeIndex, usize), Time>);

impl Waits {
    /// Says which node has waited for too long. Runs with faulty links, disks or buckets have only
    /// the bound of [`CONVERGED_WITHIN`], because their retries have backed off.
    pub(crate) fn observe(&mut self, world: &World, core: &Core) -> Option<String> {
        let may_have_backed_off = world.knobs.mishaps == 0 || world.has_damaged_bucket();
        let is_ready = core
            .nodes
            .iter()
            .all(|node| world.reaches_archives(*node, core.topic))
            && world.disagreement(&core.nodes, core.topic).is_none();
        for node in &core.nodes {
            let step = world
                .detail(*node, core.topic)
                .and_then(|detail| detail.next_step);
            let unsynced = world.unsynced(*node, core.topic);
            let what = match unsynced {
                Some(what) if is_ready && step.is_none() => what,
                _ => {
                    self.0.remove(&(*node, core.topic));
                    continue;
                }
            };
            let since = *self.0.entry((*node, core.topic)).or_insert(world.now());
            if world.now() - since > DECIDED_WITHIN
                && !(may_have_backed_off && world.checks.excuses(Exemption::BackedOff))
            {
                return Some(format!("no verdict and no next step in time: {what}"));
            }
        }
        None
    }
}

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
            .filter(|n| self.space.is_some() || self.nodes[**n].spec.topics.contains(&core.topic));
        let members: Vec<NodeIndex> = members.copied().collect();
        if let Some(what) = self.disagreement(&members, core.topic) {
            return Some(what);
        }
        members.iter().find_map(|node| {
            self.unsynced(*node, core.topic)
                .or_else(|| self.needlessly_away(*node, core))
        })
    }

    /// An archive that runs and is connected has nothing elsewhere, unless its key
    /// is in use twice. A majority that goes on without lost entries must list their archive (`POL-207`).
    fn needlessly_away(&self, node: NodeIndex, core: &Core) -> Option<String> {
        let state = self.state(node, core.topic)?;
        let can_outvote = matches!(state.rule, Rule::Quorum { .. } | Rule::StrictMajority);

        // A bucket's list is about the time of its upload, and `unsynced` judges such a verdict.
        let synced = state.synced.filter(|synced| synced.as_of.is_none())?;
        for away in &synced.away {
            let mut providers = state.providers.iter();
            let is_connected = providers.any(|other| other.node == away.node && other.connected);
            let with_key = self.nodes.iter().filter(|other| other.id == away.node);
            let is_excused = || {
                with_key.count() > 1 && self.checks.excuses(Exemption::Clone)
                    || can_outvote
                        && self.has_lost_announced_entries(core)
                        && self.checks.excuses(Exemption::Outvoted)
            };
            if is_connected && !is_excused() {
                let archive = self.index_of(away.node)?;
                return Some(format!("n{node} lists n{archive} as away"));
            }
        }
        None
    }

    fn unsynced(&self, node: NodeIndex, topic: usize) -> Option<String> {
        let Some(state) = self.state(node, topic) else {
            return Some(format!("n{node} does not run"));
        };
        let is_current = state
            .synced
            .as_ref()
            .is_none_or(|synced| synced.as_of.is_none());
        if state.phase == TopicPhase::Synced && is_current || !self.must_be_synced(node, topic) {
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
        let step = self.detail(node, topic).and_then(|detail| detail.next_step);
        Some(format!(
            "n{node} is {:?} with {providers:?}, next {step:?}",
            state.phase
        ))
    }

    pub(crate) fn must_be_synced(&self, node: NodeIndex, topic: usize) -> bool {
        self.can_be_synced(node, topic) || !self.checks.excuses(Exemption::NoProvider)
    }

    /// Whether a node is an archive or trusts one, so that at least a person can make it complete.
    ///
    /// This deliberately avoids `osier_policy`. A verdict judges the sessions that took place, so
    /// it would excuse an engine that never opens the one it needs.
    fn can_be_synced(&self, node: NodeIndex, topic: usize) -> bool {
        let trusted = self.archives_trusted_by(node, topic);
        let spec = &self.nodes[node].spec;
        // A majority needs other nodes once any is trusted or granted (`POL-5`).
        let knows_nobody = trusted.is_empty() && spec.trust.is_empty() && self.knobs.granted == 0;
        let by_itself = spec.role == Role::Archive
            && (matches!(spec.rule, Rule::StorageFirst | Rule::FirstTrusted)
                || knows_nobody
                || self.space.is_some());
        // An owner that is no archive cannot be declared complete after a loss.
        let can_confirm = |archive: &NodeIndex| {
            let is_archive = self.nodes[*archive].spec.role == Role::Archive;
            let is_intact = !self.checks.has_lost_disk(*archive) && self.knobs.liars == 0;
            self.is_up(*archive) && (is_archive || is_intact)
        };
        by_itself || trusted.iter().any(can_confirm)
    }

    pub(crate) fn archives_trusted_by(&self, node: NodeIndex, topic: usize) -> Vec<NodeIndex> {
        let providers = self
            .state(node, topic)
            .into_iter()
            .flat_map(|state| state.providers);
        let archives =
            providers.filter(|provider| provider.trusted && provider.role == Role::Archive);
        archives
            .filter_map(|archive| self.index_of(archive.node))
            .collect()
    }

    fn reaches_archives(&self, node: NodeIndex, topic: usize) -> bool {
        let mut providers = self
            .state(node, topic)
            .into_iter()
            .flat_map(|state| state.providers);
        providers.all(|provider| {
            provider.connected || !provider.trusted || provider.role != Role::Archive
        })
    }

    pub(crate) fn is_answering(&self, core: &[NodeIndex]) -> bool {
        core.iter().any(|node| self.unanswered(*node) > 0)
    }

    fn unanswered(&self, node: NodeIndex) -> usize {
        self.checks.unanswered(node) + self.nodes[node].up.as_ref().map_or(0, |up| up.tasks)
    }

    /// Finds lost writes, unanswered commands and unfinished event streams at the end of a run.
    pub(crate) fn unfinished(&self, core: &Core) -> Option<String> {
        core.nodes.iter().find_map(|node| {
            if let Some(hash) = self.checks.acknowledged_lost(*node) {
                return Some(format!("n{node} has lost acknowledged {hash:?}"));
            }
            let unanswered = self.unanswered(*node);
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
