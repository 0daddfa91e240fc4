//! A fake proof and shorthands for building facts.

use osier_core::{
    Completeness, Coverage, EntryHash, Instant, NodeId, OrderKey, Role, SessionId, StateHash,
    Timestamp,
};

use crate::{
    Absence, Account, Contiguous, Facts, LocalFacts, Outcome, Phase, Proof, ProviderFacts,
    ProviderWait, Rank, Standing,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Drain {
    pub(crate) coverage: Coverage,
    pub(crate) state: u8,
    pub(crate) completeness: &'static Completeness,
}

static COMPLETE: Completeness = Completeness::Complete { away: Vec::new() };

impl Proof for Drain {
    fn session(&self) -> SessionId {
        SessionId::from_bytes([self.state; 16])
    }

    fn coverage(&self) -> Coverage {
        self.coverage
    }

    fn state(&self) -> StateHash {
        state(self.state)
    }

    fn completeness(&self) -> &Completeness {
        self.completeness
    }
}

pub(crate) type TestFacts = Facts<Drain>;
pub(crate) type TestProvider = ProviderFacts<Drain>;
pub(crate) type TestOutcome = Outcome<Drain>;

/// Node `n`; node ids are ordered as the numbers are.
pub(crate) fn node(n: u64) -> NodeId {
    let mut bytes = [1; 32];
    bytes[..8].copy_from_slice(&n.to_be_bytes());
    NodeId::from_bytes(bytes)
}

pub(crate) const fn state(n: u8) -> StateHash {
    StateHash::from_bytes([n; 32])
}

pub(crate) const fn place(ms: u64) -> OrderKey {
    OrderKey {
        time: Timestamp::from_millis(ms),
        hash: EntryHash::MIN,
    }
}

pub(crate) const fn at_ms(ms: u64) -> Instant {
    Instant::from_nanos(ms * 1_000_000)
}

pub(crate) const fn from(ms: u64) -> Coverage {
    Coverage::From { floor: place(ms) }
}

pub(crate) const fn drained(coverage: Coverage, state: u8) -> TestOutcome {
    Outcome::Drained(Drain {
        coverage,
        state,
        completeness: &COMPLETE,
    })
}

/// Drained, with a partial history.
pub(crate) const fn incomplete(state: u8) -> TestOutcome {
    Outcome::Drained(Drain {
        coverage: Coverage::Complete,
        state,
        completeness: &Completeness::Partial,
    })
}

/// Drained, and it has everything but what node `unseen` may hold.
pub(crate) fn outdated(unseen: u64) -> TestOutcome {
    let said = Completeness::Outdated {
        complete_until: Timestamp::default(),
        unseen: vec![node(unseen)],
    };
    Outcome::Drained(Drain {
        coverage: Coverage::Complete,
        state: 1,
        completeness: Box::leak(Box::new(said)),
    })
}

pub(crate) const fn streaming_since(since_ms: u64, progress_ms: u64) -> TestOutcome {
    Outcome::Streaming {
        since: at_ms(since_ms),
        last_progress: at_ms(progress_ms),
        phase: Phase::Sending,
    }
}

/// Trusted in this rank and role, and connected.
pub(crate) const fn provider(rank: u16, role: Role, outcome: TestOutcome) -> TestProvider {
    ProviderFacts {
        trust: Some(Standing {
            rank: Rank::new(rank),
            role,
        }),
        connected: true,
        outcome,
        ask_after: None,
        account: Account::Settled,
        absence: Absence {
            has_open_store: false,
            has_absent_store: false,
        },
        may_be_ahead: false,
    }
}

/// A connected archive of the default rank.
pub(crate) fn trusted(outcome: TestOutcome) -> TestProvider {
    provider(Rank::DEFAULT.get(), Role::Archive, outcome)
}

/// A connected node that nobody trusts.
pub(crate) fn untrusted(outcome: TestOutcome) -> TestProvider {
    ProviderFacts {
        trust: None,
        ..trusted(outcome)
    }
}

/// An empty client whose provider wait is over.
pub(crate) fn facts(providers: impl IntoIterator<Item = (NodeId, TestProvider)>) -> TestFacts {
    Facts {
        providers: providers.into_iter().collect(),
        me: LocalFacts {
            has_everything: false,
            account: Account::Settled,
            is_checking_bucket: false,
            is_behind: false,
            state: state(1),
            held: Contiguous::Nothing,
        },
        provider_wait: ProviderWait::Over,
    }
}
