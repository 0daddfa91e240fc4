//! The interface between a session and its driver.

use std::sync::Arc;

use osier_core::{EntryHash, Instant};

use crate::{
    fault::Fault,
    liveness::Moved,
    marker::FailureReason,
    message::Message,
    output::{ClientEnd, ProviderEnd, SessionOutput},
    standby::StandbyNews,
    subscription::{Advance, Notice},
};

/// A session state machine, client or provider. The driver must:
///
/// - drain [`Self::poll`] after every input, and call [`Self::poll_bulk`] when it can write;
/// - read only while [`Self::wants_input`], and call [`Self::on_time`] at [`Self::deadline`];
/// - call [`Self::work`] while [`Self::has_work`], after I/O and timers, so keep-alives get out;
/// - stop reading while its unwritten output exceeds a limit of at least
///   [`OUTBOX_BYTES_MIN`](crate::limit::OUTBOX_BYTES_MIN), in case the peer never reads;
/// - continue until [`Self::is_over`], after which inputs are ignored (`SES-214`).
pub trait Session {
    /// Handles the next message from the peer.
    fn handle(&mut self, message: Message, now: Instant);

    /// Reports bytes transferred, so that a large message on a slow link counts as progress
    /// (`SES-213`). For reads, call this after handling the complete messages.
    fn stream_moved(&mut self, bytes: Moved, now: Instant);

    /// Runs one slice of a long computation. Returns `false` if there was none.
    fn work(&mut self, _now: Instant) -> bool {
        false
    }

    fn has_work(&self) -> bool {
        false
    }

    /// Before [`Self::durable`], reports the entries whose authors lack write access (`ENT-211`).
    fn withheld(&mut self, entries: Vec<EntryHash>) {
        let _ = entries;
    }

    /// Tells the provider of a subscription where the log ends now.
    fn advance(&mut self, _to: Arc<Advance>) {}

    /// Sends a notice to the other side of a subscription.
    fn notify(&mut self, _notice: Notice) {}

    /// Tells the provider of a standby what to say.
    fn announce(&mut self, _news: StandbyNews, _now: Instant) {}

    /// Sends a message to the other side of a roster stream.
    fn exchange(&mut self, _message: osier_roster::Exchange) {}

    /// Whether its next steps may read the disk or compute for long. Moving to a thread where that is
    /// allowed costs more than passing on one small update.
    fn may_block(&self) -> bool {
        true
    }

    /// Reports whether an `Ingest` batch was stored.
    fn durable(&mut self, _batch: u64, _ok: bool, _now: Instant) {}

    /// Handles each way in which a stream can end before its exchange does. The next four methods lead here.
    fn interrupt(&mut self, why: Interruption, now: Instant);

    /// The peer will send nothing more: its side of the stream ended or was reset.
    fn stream_closed(&mut self, now: Instant) {
        self.interrupt(Interruption::Closed, now);
    }

    /// Reports a framing error or a local failure.
    fn fault(&mut self, fault: Fault, now: Instant) {
        self.interrupt(Interruption::Fault(fault), now);
    }

    /// Ends the session from this side.
    fn cancel(&mut self, reason: FailureReason, now: Instant) {
        self.interrupt(Interruption::Cancelled(reason), now);
    }

    /// Fires timers. Harmless when none is due.
    fn on_time(&mut self, now: Instant) {
        if self.deadline().is_some_and(|deadline| now >= deadline) {
            self.interrupt(Interruption::Silent, now);
        }
    }

    /// When [`Session::on_time`] is next needed; none after the end.
    fn deadline(&self) -> Option<Instant>;

    fn poll(&mut self) -> Option<SessionOutput>;

    /// Whether [`Session::poll`] holds anything.
    fn has_output(&self) -> bool;

    /// Builds the next bulk message. Returns `None` while [`Self::poll`] has a message to send.
    fn poll_bulk(&mut self, _now: Instant) -> Option<Message> {
        None
    }

    /// Whether the stream should be read: not while the disk is behind.
    fn wants_input(&self) -> bool {
        !self.is_over()
    }

    /// Whether the session has ended and has nothing left to upload.
    fn is_over(&self) -> bool;
}

/// Why a stream ends before its exchange does.
#[derive(Debug, Clone)]
pub enum Interruption {
    Closed,
    Silent,
    Fault(Fault),
    Cancelled(FailureReason),
}

impl From<Interruption> for ClientEnd {
    fn from(why: Interruption) -> Self {
        match why {
            Interruption::Closed => Self::Lost,
            Interruption::Silent => Self::Silent,
            Interruption::Fault(fault) => Self::Fault(fault),
            Interruption::Cancelled(reason) => Self::Failed(reason),
        }
    }
}

impl From<Interruption> for ProviderEnd {
    fn from(why: Interruption) -> Self {
        match why {
            Interruption::Closed => Self::Lost,
            Interruption::Silent => Self::Silent,
            Interruption::Fault(fault) => Self::Fault(fault),
            Interruption::Cancelled(reason) => Self::Failed(reason),
        }
    }
}
