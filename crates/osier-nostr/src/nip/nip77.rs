//! NIP-77, negentropy: <https://github.com/nostr-protocol/nips/blob/master/77.md>.
//!
//! [`NegSession`] is the responder. Its driver holds a snapshot of exactly the events that the
//! client can see and fetch (`NOS-80`). [`NegInitiator`] is the initiator, used with other relays.

use std::error::Error;

use osier_reconcile::{
    FrameLimit, Initiator, Item, Misbehaved, ReconcileError, Responder, Split, Storage,
};

use crate::{
    event::Event,
    key::EventId,
    limit,
    reason::{Prefix, Reason},
};

/// An event as a reconciliation item, with its time in seconds.
pub fn item(event: &Event) -> Item {
    Item::new(event.created_at().get(), *event.id().as_bytes())
}

/// Why a session ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NegEnd {
    pub reason: Reason,
    /// The record limit, if it was exceeded.
    pub cap: Option<u64>,
    /// An internal error, for the log only.
    pub internal_error: Option<Box<str>>,
}

impl NegEnd {
    fn new(prefix: Prefix, sentence: &str) -> Self {
        Self::because(Reason::new(prefix, sentence))
    }

    pub fn because(reason: Reason) -> Self {
        Self {
            reason,
            cap: None,
            internal_error: None,
        }
    }

    /// The set exceeds `cap` (`NOS-80`). Sets are refused, never truncated.
    pub fn too_many(cap: u64) -> Self {
        let sentence = format!("this query has more than {cap} records");
        Self {
            cap: Some(cap),
            ..Self::new(Prefix::Blocked, &sentence)
        }
    }

    /// The connection's or the relay's memory budget is exhausted (`NOS-80`).
    pub fn crowded() -> Self {
        let sentence = "too many records are being compared, by you or by all clients together; \
                        close other sessions, or try again later";
        Self::new(Prefix::RateLimited, sentence)
    }

    /// The session has held its snapshot for too long (`NOS-47`).
    pub fn too_long() -> Self {
        Self::new(Prefix::Closed, "the session took too long; open another")
    }

    pub fn idle() -> Self {
        Self::new(Prefix::Closed, "the session was idle for too long")
    }
}

/// The relay's end of one session.
#[derive(Debug, Clone)]
pub struct NegSession {
    responder: Responder,
}

impl NegSession {
    /// Opens a session over a snapshot of at most `cap` records.
    pub fn open<S: Storage + ?Sized>(storage: &S, cap: u64) -> Result<Self, NegEnd> {
        let records = storage.len().map_err(|error| failed(&error))?;
        if records > cap {
            return Err(NegEnd::too_many(cap));
        }
        let frames = FrameLimit::new(limit::NEG_FRAME_BYTES_MAX).unwrap_or(FrameLimit::SMALLEST);
        let responder = Responder::with_rounds_max(frames, limit::NEG_ROUNDS_MAX)
            .with_split(Split::QuickResponder);
        Ok(Self { responder })
    }

    /// Answers a frame (`NOS-237`). An unknown protocol version gets our version byte and leaves
    /// the session open. An error ends the session.
    pub fn answer<S: Storage + ?Sized>(
        &mut self,
        storage: &S,
        frame: &[u8],
    ) -> Result<Vec<u8>, NegEnd> {
        self.responder
            .answer(storage, frame)
            .map_err(|error| match error {
                ReconcileError::Malformed(why) => NegEnd::new(Prefix::Invalid, &why.to_string()),
                ReconcileError::Misbehaved(Misbehaved::TooManyRounds { .. }) => {
                    NegEnd::new(Prefix::Closed, "too many messages")
                }
                ReconcileError::Storage(error) => failed(&error),
                other => NegEnd::new(Prefix::Error, &other.to_string()),
            })
    }
}

/// Reports an internal error without leaking its details to the client.
fn failed(error: &dyn Error) -> NegEnd {
    let end = NegEnd::new(Prefix::Error, "could not read the records");
    NegEnd {
        internal_error: Some(error.to_string().into()),
        ..end
    }
}

/// The differences learned from one reply.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Differences {
    /// The next frame to send, or `None` when reconciliation is complete.
    pub next: Option<Vec<u8>>,
    /// Events that only we have.
    pub have: Vec<EventId>,
    /// Events that only the relay claims to have. It may not serve them.
    pub need: Vec<EventId>,
}

/// The client's end of one session.
#[derive(Debug)]
pub struct NegInitiator {
    initiator: Initiator,
}

impl NegInitiator {
    /// Starts reconciliation and returns the first frame.
    pub fn open<S: Storage + ?Sized>(storage: &S) -> Result<(Self, Vec<u8>), String> {
        let frames =
            FrameLimit::new(limit::NEG_CLIENT_FRAME_BYTES_MAX).unwrap_or(FrameLimit::SMALLEST);
        let (initiator, frame) =
            Initiator::start(storage, frames).map_err(|error| error.to_string())?;
        Ok((Self { initiator }, frame))
    }

    /// Processes a reply. An error ends the session.
    pub fn reply<S: Storage + ?Sized>(
        &mut self,
        storage: &S,
        frame: &[u8],
    ) -> Result<Differences, String> {
        let progress = self.initiator.reconcile(storage, frame);
        let progress = progress.map_err(|error| error.to_string())?;
        let ids = |ids: Vec<osier_reconcile::Id>| ids.into_iter().map(EventId::from_bytes);
        Ok(Differences {
            next: progress.next,
            have: ids(progress.have).collect(),
            need: ids(progress.need).collect(),
        })
    }
}
