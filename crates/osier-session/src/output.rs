//! The outputs of a session, including the ways in which it can end.

use osier_core::{
    Checkpoint, Entry, RequestId, Role, RunRow, Seq, SessionId, Signed, StateHash, Timestamp,
    Verified,
};
use osier_view::{Summary, Token};

use crate::{
    checkpoints::Checkpoints,
    client::Evidence,
    excerpt::Excerpt,
    fault::{CloseCode, Fault},
    marker::FailureReason,
    message::{HelloAck, Message, Mode, RefuseReason, Verdict},
    peer_address::PeerAddress,
    refresh::Refreshed,
    replay::ReplayNext,
    slice::Span,
    standby::{Place, Standby},
    subscription::{Appended, Notice},
};

#[derive(Debug)]
pub enum SessionOutput {
    /// Write this on the stream, before anything from `poll_bulk`.
    Send(Message),
    /// The session is granted. Once, and never after an end.
    Started(Started),
    /// Store these in one transaction, the token with them, and answer with `durable`.
    Ingest(Ingest),
    /// Never decreases within a session.
    Progress {
        received: u64,
        /// The total to receive, once known.
        expected: Option<u64>,
    },
    /// Members shared by the peer. At most once, after `Started`.
    Peers(Vec<PeerAddress>),
    /// The peer's checkpoints. At most once, after `Started`.
    Checkpoints(Checkpoints),
    /// The next part of the log that a subscription follows.
    Appended(Box<Appended>),
    Notice(Notice),
    /// Store this, and answer with `durable`.
    Refreshed(Box<Refreshed>),
    /// The provider has signed for this node's entries at these positions.
    Archived(Vec<Seq>),
    /// A message of a roster stream. Answer it with `durable`.
    Roster(Box<osier_roster::Exchange>),
    /// What a client asks of a standby. Answer it with `announce`.
    Standby(RequestId, Standby),
    /// An output of a standby that concerns one of its topics.
    AtPlace(Place, Box<Self>),
    /// In place of `Checkpoints`: the provider's last one still holds, at this time of its clock.
    Reaffirmed(Signed<Checkpoint>, Timestamp),
    /// The standby does not stand in for this topic, or no longer.
    Recalled,
    /// Emitted once. Uploads may remain, so keep driving the session until `is_over`.
    ClientEnded(ClientEnd),
    /// Emitted once.
    ProviderEnded(ProviderEnd),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Started {
    pub session: SessionId,
    /// The initial mode.
    pub mode: Mode,
    /// The other side's role.
    pub role: Role,
    /// What the other side holds.
    pub summary: Summary,
    /// Whether the provider could not use the client's token.
    pub token_unserviceable: bool,
}

impl From<&HelloAck> for Started {
    fn from(ack: &HelloAck) -> Self {
        Self {
            session: ack.session,
            mode: ack.mode,
            role: ack.role,
            summary: ack.summary,
            token_unserviceable: ack.token_unserviceable,
        }
    }
}

/// Entries to store, in one transaction with the token that covers them (`CMP-205`).
#[derive(Debug)]
pub struct Ingest {
    /// Ascending within the session.
    pub batch: u64,
    /// In arrival order.
    pub entries: Vec<Verified<Entry>>,
    /// To be stored in the same transaction, for the next session with this provider.
    pub token: Option<Token>,
}

/// The end of a client session (`CMP-204`, `SES-205`). Only `Drained` can make anything complete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClientEnd {
    /// Everything that the provider's snapshot holds is stored here, and that has been checked.
    Drained(Box<Evidence>),
    /// The marker failed verification because something is missing.
    Cut {
        reason: CutReason,
    },
    /// The normal end of a [`crate::SliceSession`].
    Sliced {
        /// The spans worth fetching, ascending, if the session wanted none.
        missing: Vec<Span>,
    },
    /// A replay node's session has made way for the next step (`SES-30`).
    Replay(ReplayNext),
    /// The normal end of a [`crate::ExcerptSession`].
    Excerpted(Box<Excerpt>),
    /// The normal end of a [`crate::RunSession`].
    Runs(Vec<RunRow>),
    /// The log that a subscription follows has changed by more than the entries that arrived. Or this node's
    /// own has lost entries during a session.
    LogChanged,
    /// The normal end of a light node's delivery.
    Delivered,
    /// Not granted.
    Refused {
        reason: RefuseReason,
        /// When to ask again, in milliseconds; 0 when asking again will not help.
        retry_after_ms: u64,
    },
    /// The provider sent a failure marker, or this side cancelled.
    Failed(FailureReason),
    Fault(Fault),
    /// The stream ended before the marker or a repair.
    Lost,
    /// The session timed out.
    Silent,
}

/// The check that a marker failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CutReason {
    /// The number of entries received differs from the marker's.
    Count { said: u64, received: u64 },
    /// The last entry received differs from the marker's.
    Last,
    /// The local and received entries do not add up to the provider's set.
    Set,
    /// The provider never sent its final `Want`.
    Wants,
    /// One of the provider's heads is missing.
    Head,
    /// We have holes that the provider neither shares nor filled.
    Holes {
        /// A lower bound.
        open: u64,
    },
    /// Some entries could not be authenticated.
    Unauthentic,
    /// Some authors lack write access here (`ENT-40`). One side is missing control records.
    Withheld,
}

impl ClientEnd {
    /// The code to close the stream with.
    pub fn close_code(&self) -> CloseCode {
        match self {
            Self::Drained(_)
            | Self::Cut { .. }
            | Self::Sliced { .. }
            | Self::Replay(_)
            | Self::Excerpted(_)
            | Self::Runs(_)
            | Self::LogChanged
            | Self::Delivered
            | Self::Refused { .. } => CloseCode::Done,
            Self::Failed(_) | Self::Lost => CloseCode::Cancelled,
            Self::Fault(fault) => fault.close_code(),
            Self::Silent => CloseCode::Silent,
        }
    }
}

/// The end of a provider session.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProviderEnd {
    /// A marker was sent and the client has answered; its uploads are durable.
    Served {
        verdict: Verdict,
        /// The client's state after the session.
        state: StateHash,
        sent: u64,
        received: u64,
    },
    /// An excerpt, or the rows of runs, were sent, or a subscriber has left.
    Answered,
    /// Cancelled locally.
    Failed(FailureReason),
    Fault(Fault),
    /// The stream ended before the client's verdict.
    Lost,
    /// The session timed out.
    Silent,
}

impl ProviderEnd {
    /// The code to close the stream with.
    pub fn close_code(&self) -> CloseCode {
        match self {
            Self::Served { .. } | Self::Answered => CloseCode::Done,
            Self::Failed(_) | Self::Lost => CloseCode::Cancelled,
            Self::Fault(fault) => fault.close_code(),
            Self::Silent => CloseCode::Silent,
        }
    }
}
