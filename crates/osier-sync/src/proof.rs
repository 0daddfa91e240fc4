//! Adapts a session's [`Evidence`] to the policy's [`Proof`] trait.

use osier_core::{Checkpoint, Completeness, Coverage, Instant, Sequel, SessionId, StateHash};
use osier_policy::{Proof, StoreKey};
use osier_session::{Evidence, Mode};

use crate::topic::compat;

/// Evidence that a provider was drained, with the time of the session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Drained {
    pub(crate) evidence: Evidence,
    /// The evidence covers nothing that happened after this instant.
    pub(crate) began: Instant,
    pub(crate) ended: Instant,
    pub(crate) completeness: Completeness,
    /// The marker's, a later one that a light node has followed the provider to, or that of [`align_pruned`].
    pub(crate) state: StateHash,
    /// The local state, if it did not change during the session, and a comparison found no difference.
    level_with: Option<StateHash>,
}

impl Drained {
    pub(crate) fn new(evidence: Evidence, by_owner: bool, began: Instant, ended: Instant) -> Self {
        let completeness = compat::completeness(&evidence, by_owner);
        Self {
            state: evidence.state(),
            level_with: None,
            evidence,
            began,
            ended,
            completeness,
        }
    }

    /// `before` is the local state when the session began.
    pub(crate) fn note_comparison(&mut self, before: StateHash) {
        let evidence = &self.evidence;
        // Two nodes that have pruned can hold the same entries, and take different ones for tips. A tip may even be sent
        // again (`SES-209`), which is no difference if the local state stays.
        let is_level = matches!(evidence.mode(), Mode::Ranges | Mode::Heads)
            && evidence.surplus() == 0
            && evidence.own_state() == before;
        self.level_with = is_level.then_some(before);
    }

    /// The state that the provider's snapshot equals, as far as both sides keep the history.
    fn compared_state(&self) -> StateHash {
        self.level_with.unwrap_or(self.state)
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

/// Gives a provider that has pruned the state of the whole ones whose snapshots were found equal to the same local one
/// (`POL-211`). It keeps no tips at old gaps and forks (`STO-222`), so its own state could differ from theirs for good.
pub(crate) fn align_pruned<'a>(trusted: impl Iterator<Item = &'a mut Drained>) {
    let (pruned, whole): (Vec<_>, Vec<_>) = trusted.partition(|proof| proof.has_pruned());
    for proof in pruned {
        let alike = whole
            .iter()
            .filter(|other| other.compared_state() == proof.compared_state());
        let mut states = alike.map(|other| other.state);
        if let Some(state) = states.next()
            && states.all(|other| other == state)
        {
            proof.state = state;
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
