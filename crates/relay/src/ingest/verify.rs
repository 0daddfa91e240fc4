//! Verifies ids and signatures on worker threads.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{Arc, atomic::Ordering},
};

use osier_nostr::{Prefix, Published, Purpose, Reason, UnverifiedEvent};
use secp256k1::{Secp256k1, VerifyOnly};

use super::{budget::IngestPermit, key_cache::KeyCache};
use crate::{
    peer::{ConnectionEvent, Peer},
    workers::Job,
};

/// Hashing this much takes about as long as checking the signature.
const QUICK_BYTES_MAX: usize = 16 * 1024;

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

    /// A small event from a client that has no other under way.
    fn is_quick(&self) -> bool {
        let size = self.event.size();
        size <= QUICK_BYTES_MAX && self.peer.ingest_bytes.load(Ordering::SeqCst) == size
    }
}

pub(super) fn check(secp: &Secp256k1<VerifyOnly>, keys: &KeyCache, check: VerifyJob) {
    let id = check.event.claimed_id();
    let (peer, purpose, event) = (check.peer, check.purpose, check.event);
    // The client gets an answer even after a panic.
    let verify = || event.verify_with(secp, |key| keys.point(key)).map(Box::new);
    let verified = catch_unwind(AssertUnwindSafe(verify));
    peer.post_verified(if let Ok(outcome) = verified {
        ConnectionEvent::Verified(purpose, id, outcome)
    } else {
        let reason = Reason::new(Prefix::Error, "internal error; this is a bug");
        let outcome = Published::Refused(reason);
        ConnectionEvent::Published { id, outcome }
    });
}
