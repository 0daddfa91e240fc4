//! The result of asking one provider.

use std::fmt::Debug;

pub use osier_core::RefuseReason;
use osier_core::{Completeness, Coverage, Instant, OrderKey, SessionId, StateHash};

use crate::deadline::hedge_at;

/// Evidence that a provider's whole snapshot is stored locally (`POL-202`).
pub trait Proof: Clone + Debug + Eq {
    fn session(&self) -> SessionId;

    /// How far back the snapshot reaches.
    fn coverage(&self) -> Coverage;

    /// Whether the provider has dropped old entries. Otherwise a floor is only the client's.
    fn has_pruned(&self) -> bool {
        !self.coverage().is_complete()
    }

    /// The hash over all tips of the snapshot.
    fn state(&self) -> StateHash;

    /// The provider's statement about its own history.
    fn completeness(&self) -> &Completeness;
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome<P> {
    /// Not asked yet, or due to be asked again.
    Unasked,
    /// A session is open, or its entries are still being stored.
    Streaming {
        since: Instant,
        /// Equal to `since` until this session makes progress.
        last_progress: Instant,
        phase: Phase,
    },
    /// Its whole snapshot is verified to be stored locally.
    Drained(P),
    /// The session ended with something missing.
    Cut(CutReason),
    Refused {
        reason: RefuseReason,
        /// The provider's requested retry time; `None` means "do not retry".
        retry_at: Option<Instant>,
    },
    /// It missed its deadline (`POL-216`). A late marker still makes it `Drained`.
    Silent { phase: Phase },
    /// The dial or the connection failed.
    Lost,
}

impl<P> Outcome<P> {
    /// Whether the provider may still drain without being asked again (`POL-209`).
    pub const fn is_open(&self) -> bool {
        matches!(self, Self::Unasked | Self::Streaming { .. })
    }

    /// Whether the session is slow enough to ask another provider in parallel (`POL-218`).
    pub fn is_slow(&self, now: Instant) -> bool {
        match self {
            Self::Streaming {
                since,
                last_progress,
                phase,
            } => *phase == Phase::Crawling || now >= hedge_at(*since, *last_progress),
            _ => false,
        }
    }

    /// Whether it streams at a pace that would take more than an hour (`POL-209`).
    pub const fn is_crawling(&self) -> bool {
        matches!(
            self,
            Self::Streaming {
                phase: Phase::Crawling,
                ..
            }
        )
    }

    pub fn is_streaming_well(&self, now: Instant) -> bool {
        matches!(self, Self::Streaming { .. }) && !self.is_slow(now)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Phase {
    /// Requested, with no answer yet.
    Hello,
    Finding,
    Sending,
    /// Sending, but projected to take more than an hour.
    Crawling,
    /// The marker has arrived ahead of entries that it counts.
    Parked,
}

impl Phase {
    /// The name used in messages and JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Hello => "hello",
            Self::Finding => "finding",
            Self::Sending => "sending",
            Self::Crawling => "crawling",
            Self::Parked => "parked",
        }
    }
}

/// Why a session that was granted did not drain.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum CutReason {
    /// The provider has pruned entries that we need.
    Truncated {
        /// Its floor, if known.
        floor: Option<OrderKey>,
    },
    /// Entries covered by the marker did not arrive.
    Missing {
        /// Entries known to be missing; at least 1.
        entries: u64,
    },
    /// The marker does not match the session or the entries received.
    Rejected,
    /// The stream ended before a marker.
    Closed,
    Cancelled,
    /// The provider violated the protocol, or says that we did.
    Fault,
    /// The local disk failed; the provider is not to blame.
    Disk,
}
