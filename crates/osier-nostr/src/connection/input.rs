//! Inputs to a [`super::Connection`].

use osier_core::Instant;

use crate::{
    audience::Audience,
    event::{Event, EventForged},
    key::EventId,
    message::CountAnswer,
    nip::{nip67::Gaps, nip77::NegEnd},
    reason::Reason,
    subscription::Generation,
    time::Seconds,
};

/// The current time: the wall clock for event timestamps, the monotonic clock for timeouts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Now {
    pub wall: Seconds,
    pub instant: Instant,
}

/// Sequence number of a durable batch. Orders live events against snapshots.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Commit(pub u64);

#[derive(Debug)]
pub enum Input<'a> {
    /// A reassembled text frame of at most [`crate::limit::MESSAGE_BYTES_MAX`].
    Text(&'a str),
    /// A binary frame: refused.
    Binary,
    /// The result of [`super::Output::Verify`].
    Verified {
        purpose: Purpose,
        /// The claimed id.
        id: EventId,
        outcome: Result<Event, EventForged>,
    },
    /// The result of an append or broadcast. An append must be reported only once it is durable.
    Published { id: EventId, outcome: Published },
    /// A scan found a visible match. It reports each event once.
    Stored {
        generation: Generation,
        event: &'a Event,
    },
    ScanEnded {
        generation: Generation,
        end: ScanEnd,
    },
    /// A new event matches a subscription.
    Live {
        generation: Generation,
        /// Must not be deleted, replaced or vanished.
        event: &'a Event,
        /// `None` for an ephemeral event.
        commit: Option<Commit>,
    },
    /// Live events were lost on the way to a subscription.
    Lagged { generation: Generation },
    Counted {
        generation: Generation,
        outcome: Result<CountAnswer, Reason>,
    },
    NegAnswered {
        generation: Generation,
        /// The reply frame, or why the session ended.
        outcome: Result<Vec<u8>, NegEnd>,
    },
    /// The answer to [`super::Output::StartAuthGrace`].
    AuthGraceEnded,
    /// The client has sent nothing within [`super::Settings::challenge_delay`].
    Silent,
    /// The narrowest audience of the client's keys. Due after each `AUTH`, and when settings or
    /// lists of keys change.
    Audience(Audience),
    /// Due soon after a group's members or flags may have changed.
    GroupsChanged,
    /// Due at least every ten seconds while a scan, count or session is open.
    Tick,
    /// The client disconnected.
    Gone,
}

/// Why an event is verified.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    Publish,
    Authenticate,
}

/// The outcome of publishing an event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Published {
    /// Durable, and readable from any connection.
    Stored,
    Duplicate,
    /// Ephemeral, and delivered to current subscribers.
    Broadcast {
        /// The number of local subscriptions that received it.
        listeners: usize,
        reach: Forwarding,
    },
    /// Acknowledged with this message, and neither stored nor delivered.
    Accepted(Reason),
    Refused(Reason),
}

/// Whether an ephemeral event was forwarded to other nodes (`NOS-215`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Forwarding {
    /// Gossiped in its topic, to an unknown number of subscribers.
    Topic,
    /// There are no other nodes now.
    Alone,
    /// Too large to forward.
    TooLarge,
    /// Over the forwarding rate limit.
    TooMany,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScanEnd {
    /// Every page has been read.
    Done {
        /// Whether every filter was read to its end.
        drained: bool,
        /// Whether the look-ahead found more than was sent.
        more: bool,
        /// Whether every topic that could hold matches was complete when the snapshot was taken.
        synced: bool,
        gaps: Gaps,
        /// The last commit in the snapshot.
        commit: Commit,
    },
    /// The store failed or refused to continue.
    Failed(Reason),
}
