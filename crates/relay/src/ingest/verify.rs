//! Verifies ids and signatures on worker threads.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
};

use osier_nostr::{Prefix, Published, Purpose, Reason, UnverifiedEvent};
use secp256k1::{Secp256k1, VerifyOnly};

use super::budget::IngestPermit;
use crate::{
    peer::{ConnectionEvent, Peer},
    workers::Job,
};

#[derive(Debug)]
pub(super) struct VerifyJob {
    pub(super) peer: Arc<Peer>,
    pub(super) purpose: Purpose,
    pub(super) event: UnverifiedEvent,
    pub(super) _permit: IngestPermit,
}

impl Job for VerifyJob {
    fn owner(&self) -> u64 {
        self.peer.id.0
    }
}

pub(super) fn check(secp: &Secp256k1<VerifyOnly>, check: VerifyJob) {
    let id = check.event.claimed_id();
    let (peer, purpose, event) = (check.peer, check.purpose, check.event);
    // The client gets an answer even after a panic.
    let verified = catch_unwind(AssertUnwindSafe(|| event.verify(secp).map(Box::new)));
    let told = verified.map(|outcome| ConnectionEvent::Verified {
        purpose,
        id,
        outcome,
    });
    peer.post(told.unwrap_or_else(|_| {
        let message = "the relay failed at this event; that is a bug";
        let outcome = Published::Refused(Reason::new(Prefix::Error, message));
        ConnectionEvent::Published { id, outcome }
    }));
}
