//! Whether all of a space's history is here.

use std::collections::BTreeMap;

use osier_core::TopicId;
use osier_policy::{Shortfall, SpaceFacts, SpaceManifest, TopicHistory, space_shortfalls};
use osier_status::{Synced, TopicPhase, TopicState};

use super::{Space, SpaceState};

/// Whether a space is complete. A space that is synced may not be: see [`Shortfall`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SpaceCompletion {
    /// The topics that are not complete: the control topic first, then the listed ones by id.
    pub incomplete: Vec<IncompleteTopic>,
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
    pub(super) histories: BTreeMap<TopicId, TopicHistory>,
}

impl Observed {
    pub(super) fn state(&self, space: &Space) -> SpaceState {
        let standings = self
            .histories
            .iter()
            .map(|(id, history)| (*id, (*history).into()));
        let mut topics: BTreeMap<_, _> = standings.collect();
        let facts = SpaceFacts {
            control: *topics.entry(space.id()).or_insert(PENDING.into()),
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
        let shortfalls = space_shortfalls(space.id(), self.manifest.as_ref(), &self.histories);
        SpaceCompletion {
            incomplete: shortfalls.into_iter().map(describe).collect(),
        }
    }
}

pub(super) const PENDING: TopicHistory = TopicHistory::Incomplete(Shortfall::Pending);

pub(super) fn history_in(state: &TopicState) -> TopicHistory {
    match state.phase {
        TopicPhase::Synced => state.synced.as_ref().map_or(PENDING, history_when),
        TopicPhase::Failed => TopicHistory::Incomplete(Shortfall::Failed),
        TopicPhase::Diverged => TopicHistory::Incomplete(Shortfall::Diverged),
        TopicPhase::Syncing | TopicPhase::Behind => PENDING,
    }
}

pub(super) fn history_when(synced: &Synced) -> TopicHistory {
    TopicHistory::synced(synced.coverage, synced.as_of)
}
