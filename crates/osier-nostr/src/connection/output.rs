//! Work that a [`super::Connection`] hands to its driver.

use std::sync::Arc;

use super::Purpose;
use crate::{
    event::{Event, UnverifiedEvent},
    filter::Filter,
    message::RelayMessage,
    nip::nip17::Viewer,
    reason::{Prefix, Reason},
    subscription::Generation,
};

/// An action for the driver. Frames must be sent in order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    Send(Frame),
    /// Check id and signature, on a worker; answer with [`super::Input::Verified`].
    Verify {
        purpose: Purpose,
        event: UnverifiedEvent,
    },
    /// Store the event, make it durable, fan it out; answer with [`super::Input::Published`].
    Append(Event),
    /// Fan out and gossip an ephemeral event; answer with [`super::Input::Published`].
    Broadcast(Event),
    /// Register filters for live events. Must happen **before** the request's scan takes its
    /// snapshot, or events could fall between the two.
    Subscribe {
        generation: Generation,
        filters: Arc<[Filter]>,
    },
    /// Read stored events; answer with [`super::Input::Stored`] and [`super::Input::ScanEnded`].
    Scan {
        generation: Generation,
        /// An event that matches several pages is reported once.
        pages: Vec<Page>,
        viewer: Viewer,
    },
    /// There is nothing to scan. Answer with a drained [`super::Input::ScanEnded`] at the latest
    /// commit **before** reading the next frame, so that the client's later events count as live.
    Mark {
        generation: Generation,
    },
    /// Answer with [`super::Input::AuthGraceEnded`] once [`super::Settings::auth_grace_ms`] have
    /// passed and no frame is left to read.
    StartAuthGrace,
    /// Count; answer with [`super::Input::Counted`].
    Count {
        generation: Generation,
        /// The union is counted, each filter within its own limit.
        filters: Vec<Filter>,
        viewer: Viewer,
    },
    /// Open a negentropy session and give it its first frame; answer with
    /// [`super::Input::NegAnswered`].
    NegOpen {
        generation: Generation,
        /// A limit selects the newest events.
        filter: Filter,
        viewer: Viewer,
        frame: Vec<u8>,
    },
    /// Give a session its next frame; answer with [`super::Input::NegAnswered`].
    NegFrame {
        generation: Generation,
        frame: Vec<u8>,
    },
    /// Cancel the request's subscription, scan, count or session. Late results are ignored.
    Stop {
        generation: Generation,
    },
}

impl Output {
    /// Whether it asks the client to authenticate, or waits for that.
    pub(super) fn needs_auth(&self) -> bool {
        match self {
            Self::Send(Frame::Answer { kind, .. }) => matches!(
                kind,
                AnswerKind::EventRefused(Prefix::AuthRequired)
                    | AnswerKind::RequestRefused(Prefix::AuthRequired)
            ),
            other => matches!(other, Self::StartAuthGrace),
        }
    }
}

/// One filter of a request, with its page size.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page {
    pub filter: Filter,
    /// The scan looks one event further to learn whether there are more.
    pub events_max: u64,
    /// Extend the page to the end of its last second (NIP-67), within the filter's limit and
    /// [`crate::limit::PAGE_EVENTS_HARD_MAX`]. Set when our own cap ends the page.
    pub whole_second: bool,
}

/// A text frame.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Frame {
    Text(String),
    /// A message with an outcome to count in the metrics.
    Answer {
        text: String,
        kind: AnswerKind,
    },
    /// An `EVENT` message in two shared parts, so that fan-out copies nothing.
    Event {
        /// `["EVENT","id",`
        head: Arc<str>,
        /// The event's canonical JSON.
        json: Arc<str>,
    },
}

/// The outcome of an event or request, for metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum AnswerKind {
    /// The event was stored or broadcast.
    Taken,
    /// The event was a duplicate.
    Known,
    EventRefused(Prefix),
    /// A request or session was refused or aborted.
    RequestRefused(Prefix),
}

impl AnswerKind {
    pub(super) fn of(message: &RelayMessage) -> Option<Self> {
        let prefix = |reason: &Reason| reason.prefix().unwrap_or(Prefix::Error);
        match message {
            RelayMessage::Ok {
                accepted, reason, ..
            } => Some(match (accepted, reason.prefix()) {
                (true, Some(Prefix::Duplicate)) => Self::Known,
                (true, _) => Self::Taken,
                (false, _) => Self::EventRefused(prefix(reason)),
            }),
            RelayMessage::Closed { reason, .. } | RelayMessage::NegErr { reason, .. } => {
                Some(Self::RequestRefused(prefix(reason)))
            }
            _ => None,
        }
    }
}

impl Frame {
    /// Bytes of the frame, for back-pressure.
    pub fn bytes(&self) -> usize {
        match self {
            Self::Text(text) | Self::Answer { text, .. } => text.len(),
            Self::Event { head, json } => head.len() + json.len() + 1,
        }
    }

    pub fn to_text(&self) -> String {
        match self {
            Self::Text(text) | Self::Answer { text, .. } => text.clone(),
            Self::Event { head, json } => format!("{head}{json}]"),
        }
    }
}
