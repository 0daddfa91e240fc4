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
    peer.post(if let Ok(outcome) = verified {
        ConnectionEvent::Verified(purpose, id, outcome)
    } else {
        let reason = Reason::new(Prefix::Error, "internal error; this is a bug");
        let outcome = Published::Refused(reason);
        ConnectionEvent::Published { id, outcome }
    });
}
