//! The proof that the policy reads: what a provider's marker was found to prove, and when.

use osier_core::{Completeness, Coverage, Instant, SessionId, StateHash};
use osier_policy::Proof;
use osier_proto::{Evidence, Mode, WIRE_VERSION_1};

/// Evidence as the policy sees it. Only a session machine makes the evidence in it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Drained {
    pub(crate) evidence: Evidence,
    /// When the session began: of what came up later its word says nothing.
    pub(crate) began: Instant,
    pub(crate) ended: Instant,
    /// What the provider says of its own history.
    pub(crate) completeness: Completeness,
}

impl Drained {
    /// `by_owner` when the provider owns the topic.
    pub(crate) fn new(evidence: Evidence, by_owner: bool, began: Instant, ended: Instant) -> Self {
        // Version 1 has no such field. There the owner counts as complete, for it made the topic.
        let completeness = if evidence.version() == WIRE_VERSION_1 && by_owner {
            Completeness::Complete { away: Vec::new() }
        } else {
            evidence.completeness().clone()
        };
        Self {
            evidence,
            began,
            ended,
            completeness,
        }
    }

    /// Whether this says nothing new after `old`, which then stands. `disputed` is a state of the
    /// provider's that differed from others': that it has left it is news.
    pub(crate) fn repeats(&self, old: &Self, disputed: Option<StateHash>) -> bool {
        let has_settled = disputed == Some(old.state()) && self.state() != old.state();
        self.evidence.mode() == Mode::Equal && self.completeness == old.completeness && !has_settled
    }
}

impl Proof for Drained {
    fn session(&self) -> SessionId {
        self.evidence.session()
    }

    fn coverage(&self) -> Coverage {
        self.evidence.coverage()
    }

    fn state(&self) -> StateHash {
        self.evidence.state()
    }

    fn completeness(&self) -> &Completeness {
        &self.completeness
    }
}
