//! Whether all of a space's history is here.

use std::collections::BTreeMap;

use osier_core::{Away, TopicId};
use osier_policy::{Shortfall, SpaceFacts, SpaceManifest, TopicHistory, space_shortfalls};
use osier_status::{Synced, TopicPhase, TopicState};

use super::{Space, SpaceState};

/// Whether a space is complete. A space that is synced may not be: see [`Shortfall`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SpaceCompletion {
    /// The topics that are not complete: the control topic first, then the listed ones by id.
    pub incomplete: Vec<IncompleteTopic>,
    /// The archives that are out of reach in a topic that is synced. They may have more than this node.
    pub away: Vec<Away>,
}

impl SpaceCompletion {
    /// Whether the control topic and every listed topic are complete now.
    pub fn is_complete(&self) -> bool {
        self.incomplete.is_empty()
    }
}

/// A topic that keeps its space from being complete.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct IncompleteTopic {
    /// The topic's id. That of the control topic is the space's.
    pub id: TopicId,
    /// Its name.
    pub name: String,
    /// Why it is not complete.
    pub reason: Shortfall,
}

/// What is known of a space's topics.
#[derive(Debug, Default)]
pub(super) struct Observed {
    pub(super) manifest: Option<SpaceManifest>,
    pub(super) names: BTreeMap<TopicId, String>,
    /// Includes the control topic. A topic that is missing here is pending.
    pub(super) topics: BTreeMap<TopicId, TopicVerdict>,
}

/// What one topic's sync has concluded.
#[derive(Debug, Clone)]
pub(super) struct TopicVerdict {
    pub(super) history: TopicHistory,
    away: Vec<Away>,
}

impl Observed {
    pub(super) fn state(&self, space: &Space) -> SpaceState {
        let standings = self
            .topics
            .iter()
            .map(|(id, topic)| (*id, topic.history.into()));
        let mut topics: BTreeMap<_, _> = standings.collect();
        let facts = SpaceFacts {
            control: *topics
                .entry(space.id())
                .or_insert(TopicVerdict::PENDING.history.into()),
            manifest: self.manifest.clone(),
            topics,
        };
        SpaceState::of(&facts, &self.names)
    }

    pub(super) fn completion(&self, space: &Space) -> SpaceCompletion {
        let describe = |(id, reason)| {
            let name = self.names.get(&id).map_or(space.name(), String::as_str);
            let name = name.to_owned();
            IncompleteTopic { id, name, reason }
        };
        let histories = self.topics.iter().map(|(id, topic)| (*id, topic.history));
        let shortfalls = space_shortfalls(space.id(), self.manifest.as_ref(), &histories.collect());
        SpaceCompletion {
            incomplete: shortfalls.into_iter().map(describe).collect(),
            away: self.away(space),
        }
    }

    pub(super) fn is_listed(&self, id: TopicId) -> bool {
        let manifest = self.manifest.as_ref();
        manifest.is_some_and(|manifest| manifest.topics.contains(&id))
    }

    /// Each archive once, with the earliest time that any topic states.
    fn away(&self, space: &Space) -> Vec<Away> {
        let with_absence = self
            .topics
            .iter()
            .filter(|(_, topic)| !topic.away.is_empty());
        let current = with_absence.filter(|(id, _)| **id == space.id() || self.is_listed(**id));
        let mut away: Vec<Away> = current.flat_map(|(_, topic)| topic.away.clone()).collect();
        away.sort_unstable();
        away.dedup_by_key(|archive| archive.node);
        away
    }
}

impl TopicVerdict {
    pub(super) const PENDING: Self = Self::incomplete(Shortfall::Pending);

    pub(super) const fn incomplete(reason: Shortfall) -> Self {
        Self {
            history: TopicHistory::Incomplete(reason),
            away: Vec::new(),
        }
    }

    pub(super) fn of(state: &TopicState) -> Self {
        match state.phase {
            TopicPhase::Synced => state.synced.as_ref().map_or(Self::PENDING, Self::synced),
            TopicPhase::Failed => Self::incomplete(Shortfall::Failed),
            TopicPhase::Diverged => Self::incomplete(Shortfall::Diverged),
            TopicPhase::Syncing | TopicPhase::Behind => Self::PENDING,
        }
    }

    pub(super) fn synced(synced: &Synced) -> Self {
        Self {
            history: TopicHistory::synced(synced.coverage, synced.as_of),
            away: synced.away.clone(),
        }
    }

    pub(super) fn has_failed(&self) -> bool {
        self.history == TopicHistory::Incomplete(Shortfall::Failed)
    }
}
