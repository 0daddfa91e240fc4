//! Adapts a session's [`Evidence`] to the policy's [`Proof`] trait.

use osier_core::{Checkpoint, Completeness, Coverage, Instant, Sequel, SessionId, StateHash};
use osier_policy::{Proof, StoreKey};
use osier_session::{Evidence, Mode, WIRE_VERSION_1};

/// Evidence that a provider was drained, with the time of the session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Drained {
    pub(crate) evidence: Evidence,
    /// The evidence covers nothing that happened after this instant.
    pub(crate) began: Instant,
    pub(crate) ended: Instant,
    pub(crate) completeness: Completeness,
    /// The marker's, or a later one that a light node has followed the provider to.
    pub(crate) state: StateHash,
}

impl Drained {
    pub(crate) fn new(evidence: Evidence, by_owner: bool, began: Instant, ended: Instant) -> Self {
        // Version 1 markers lack the field. Assume that the topic's creator is complete.
        let completeness = if evidence.version() == WIRE_VERSION_1 && by_owner {
            Completeness::Complete { away: Vec::new() }
        } else {
            evidence.completeness().clone()
        };
        Self {
            state: evidence.state(),
            evidence,
            began,
            ended,
            completeness,
        }
    }

    /// A provider that has yet to sync with this very store lacks nothing that this node does. But
    /// if it has yet to see what became of an earlier store of this node, both may lack entries.
    pub(crate) fn discount(&mut self, (me, store): StoreKey, providers: &Checkpoint) {
        let Completeness::Outdated { unseen, .. } = &mut self.completeness else {
            return;
        };
        let mut covers = providers.covers.iter();
        let misses_earlier_store = covers
            .any(|cover| cover.node == me && cover.store != store && cover.sequel == Sequel::Open);
        if misses_earlier_store || !unseen.contains(&me) {
            return;
        }
        unseen.retain(|node| *node != me);
        if unseen.is_empty() {
            self.completeness = Completeness::Complete { away: Vec::new() };
        }
    }

    /// Whether this adds nothing to `old`. Leaving the `disputed` state does count as news.
    pub(crate) fn repeats(&self, old: &Self, disputed: Option<StateHash>) -> bool {
        let has_settled = disputed == Some(old.state()) && self.state() != old.state();
        self.evidence.mode() == Mode::Equal && self.is_as_complete_as(old) && !has_settled
    }

    /// Whether the provider says the same of its completeness as in `old`.
    pub(crate) fn is_as_complete_as(&self, old: &Self) -> bool {
        match (&self.completeness, &old.completeness) {
            // The times move on with every checkpoint.
            (Completeness::Complete { away: new }, Completeness::Complete { away: old }) => new
                .iter()
                .map(|away| away.node)
                .eq(old.iter().map(|away| away.node)),
            (new, old) => new == old,
        }
    }
}

impl Proof for Drained {
    fn session(&self) -> SessionId {
        self.evidence.session()
    }

    fn coverage(&self) -> Coverage {
        self.evidence.coverage()
    }

    fn has_pruned(&self) -> bool {
        self.evidence.has_provider_pruned()
    }

    fn state(&self) -> StateHash {
        self.state
    }

    fn completeness(&self) -> &Completeness {
        &self.completeness
    }
}
