//! The input to a verdict.

use std::collections::BTreeMap;

use osier_core::{Coverage, Instant, NodeId, OrderKey, StateHash};

use crate::{deadline::no_provider_at, ledger::Account, outcome::Outcome, trust::Standing};

/// The current facts about a topic, without their history (`POL-6`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Facts<P> {
    /// All other trusted nodes, connected or not, and the connected untrusted ones.
    pub providers: BTreeMap<NodeId, ProviderFacts<P>>,
    /// The local node, which is never among `providers`.
    pub me: LocalFacts,
    /// Whether more providers may still connect.
    pub provider_wait: ProviderWait,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProviderFacts<P> {
    /// `None` if untrusted.
    pub trust: Option<Standing>,
    pub connected: bool,
    pub outcome: Outcome<P>,
    /// Local jitter or backoff, ignored by the verdict. With `None`, an unasked provider is ready
    /// at once, and a cut, silent or lost one is not retried.
    pub ask_after: Option<Instant>,
    /// What the ledger says of it. Always settled unless it is a trusted archive.
    pub account: Account,
    pub absence: Absence,
    /// Known from an earlier run and not compared since, so it may have new entries.
    pub may_be_ahead: bool,
}

/// What the ledger says of a node's stores that are out of reach, and an account does not show.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Absence {
    /// One went while no archive was watching.
    pub(crate) has_open_store: bool,
    /// No other store answers for one of them.
    pub(crate) has_absent_store: bool,
}

impl<P> ProviderFacts<P> {
    /// Its proof, while it is connected.
    pub(crate) const fn proof(&self) -> Option<&P> {
        match &self.outcome {
            Outcome::Drained(proof) if self.connected => Some(proof),
            _ => None,
        }
    }

    /// Whether it is listed as away even when drained (`POL-207`). Its word then outvotes no announcement.
    pub(crate) fn has_more_elsewhere(&self) -> bool {
        self.absence.has_absent_store || self.account == Account::Ahead
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LocalFacts {
    /// Whether this is an archive with the whole history, which may vouch for itself (`POL-5`).
    pub has_everything: bool,
    /// What the ledger says of this node's earlier stores.
    pub account: Account,
    /// Whether it is still looking whether its own bucket is ahead of it.
    pub is_checking_bucket: bool,
    /// Whether a suspected loss is unresolved.
    pub is_behind: bool,
    pub state: StateHash,
    /// Fixed at its value from before the current sessions.
    pub held: Contiguous,
}

/// How far the local history is known to be contiguous.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Contiguous {
    /// No contiguous history, so any floor is acceptable.
    Nothing,
    /// A provider whose floor is above this key would leave a gap.
    UpTo(OrderKey),
}

impl Contiguous {
    /// Whether `coverage` connects to the local history without a gap (`POL-209`).
    pub fn is_reached_by(&self, coverage: &Coverage) -> bool {
        match (coverage, self) {
            (Coverage::Complete, _) | (_, Self::Nothing) => true,
            (Coverage::From { floor }, Self::UpTo(place)) => floor <= place,
        }
    }
}

/// Whether the node is still waiting for providers to connect (`POL-214`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ProviderWait {
    /// Failure is deferred, since trusted providers may still connect.
    Ongoing,
    /// Failure is reported, though late providers are still used.
    Over,
}

impl ProviderWait {
    /// The wait times out even if some provider has connected: others may be gone for good.
    pub fn at(wait_start: Instant, now: Instant) -> Self {
        if now < no_provider_at(wait_start) {
            Self::Ongoing
        } else {
            Self::Over
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::at_ms;

    /// `POL-214`.
    #[test]
    fn the_provider_wait_ends_after_five_seconds() {
        let start = at_ms(700);
        assert_eq!(ProviderWait::at(start, at_ms(5_699)), ProviderWait::Ongoing);
        assert_eq!(ProviderWait::at(start, at_ms(5_700)), ProviderWait::Over);
        assert_eq!(ProviderWait::at(start, at_ms(0)), ProviderWait::Ongoing);
    }
}
