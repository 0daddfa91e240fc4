//! Verifies ids and signatures on worker threads.

use std::{
    panic::catch_unwind,
    sync::{Arc, atomic::Ordering},
};

use osier_nostr::{Prefix, Published, Purpose, Reason, UnverifiedEvent};

use super::budget::IngestPermit;
use crate::server::{
    connection_handle::{ConnectionEvent, ConnectionHandle},
    workers::Job,
};

/// Hashing this much takes about as long as checking the signature.
const QUICK_BYTES_MAX: usize = 16 * 1024;

#[derive(Debug)]
pub(super) struct VerifyJob {
    pub(super) handle: Arc<ConnectionHandle>,
    pub(super) purpose: Purpose,
    pub(super) event: UnverifiedEvent,
    pub(super) _permit: IngestPermit,
}

impl Job for VerifyJob {
    fn owner(&self) -> u64 {
        self.handle.id.0
    }

    /// A small event from a client that has no other under way.
    fn is_quick(&self) -> bool {
        let size = self.event.size();
        size <= QUICK_BYTES_MAX && self.handle.ingest_bytes.load(Ordering::SeqCst) == size
    }
}

pub(super) fn check(jobs: Vec<VerifyJob>) {
    let events: Vec<_> = jobs.iter().map(|job| job.event.clone()).collect();
    // The clients get an answer even after a panic.
    let outcomes = catch_unwind(|| UnverifiedEvent::verify_all(&events));
    let mut outcomes = outcomes.unwrap_or_default().into_iter();
    // Each result returns to its connection, which knows the client's keys and applies the policy.
    for job in jobs {
        let id = job.event.claimed_id();
        job.handle.post(if let Some(outcome) = outcomes.next() {
            ConnectionEvent::Verified(job.purpose, id, outcome)
        } else {
            let reason = Reason::new(Prefix::Error, "internal error; this is a bug");
            let outcome = Published::Refused(reason);
            ConnectionEvent::Published { id, outcome }
        });
    }
}
