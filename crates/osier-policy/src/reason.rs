//! Why a provider could not make the topic complete.

use osier_core::{Coverage, Instant, OrderKey};

use crate::{
    candidate::Candidate,
    outcome::{CutReason, Outcome, Phase, Proof, RefuseReason},
    rule::Rule,
};

/// Why no provider can make the topic complete now (`POL-210`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Failure {
    /// No trusted provider connected before the provider wait ended.
    NoProvider,
    /// Trusted providers are connected, but cannot satisfy the rule.
    Exhausted,
}

/// Why one trusted provider did not satisfy the rule (`POL-210`). Most mirror an [`Outcome`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason {
    /// Not connected, without a failed session.
    NotConnected,
    Lost,
    Silent {
        phase: Phase,
    },
    Cut(CutReason),
    Refused {
        reason: RefuseReason,
        retry_at: Option<Instant>,
    },
    /// Drained, but it may lack history itself (`POL-5`).
    Incomplete,
    /// Drained and complete as far as it knows, but another archive has announced more (`POL-5`).
    Outdone,
    /// Drained, but there is a gap between its floor and the local history (`POL-209`).
    TooShallow {
        floor: OrderKey,
    },
    /// Drained, but too few providers agree with it (`POL-209`).
    NotEnough,
    /// The rule counts only another role (`POL-209`).
    RoleNotCounted,
}

/// Explains a candidate whose role counts for `rule`.
pub(crate) fn reason<P: Proof>(candidate: &Candidate<'_, P>, rule: Rule) -> Reason {
    match &candidate.provider.outcome {
        Outcome::Lost => Reason::Lost,
        Outcome::Silent { phase } => Reason::Silent { phase: *phase },
        Outcome::Cut(reason) => Reason::Cut(*reason),
        Outcome::Refused { reason, retry_at } => Reason::Refused {
            reason: *reason,
            retry_at: *retry_at,
        },
        Outcome::Drained(_) | Outcome::Unasked | Outcome::Streaming { .. } => {
            drained(candidate, rule)
        }
    }
}

/// Explains a candidate that did not fail: it is either insufficient or disconnected.
fn drained<P: Proof>(candidate: &Candidate<'_, P>, rule: Rule) -> Reason {
    match (rule, candidate.coverage()) {
        (_, None) if candidate.is_incomplete_archive() => Reason::Incomplete,
        (_, None) => Reason::NotConnected,
        (Rule::StorageFirst, Some(Coverage::From { floor })) => Reason::TooShallow { floor },
        (Rule::StorageFirst | Rule::FirstTrusted, Some(Coverage::Complete)) => Reason::Outdone,
        (_, Some(_)) => Reason::NotEnough,
    }
}
