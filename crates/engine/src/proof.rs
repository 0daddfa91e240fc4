//! Adapts a session's [`Evidence`] to the policy's [`Proof`] trait.

use osier_core::{Completeness, Coverage, Instant, SessionId, StateHash};
use osier_policy::Proof;
use osier_proto::{Evidence, Mode, WIRE_VERSION_1};

/// Evidence that a provider was drained, with the time of the session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Drained {
    pub(crate) evidence: Evidence,
    /// The evidence covers nothing that happened after this instant.
    pub(crate) began: Instant,
    pub(crate) ended: Instant,
    pub(crate) completeness: Completeness,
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
            evidence,
            began,
            ended,
            completeness,
        }
    }

    /// Whether this adds nothing to `old`. Leaving the `disputed` state does count as news.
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
