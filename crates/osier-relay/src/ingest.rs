//! The path of a published event: verification on worker threads, then a group commit.
//!
//! ```text
//!  connection -> verifiers -> connection (admission) -> appender -> node -> OK
//!                                         (ephemeral) -> forwarder -> node, hub -> OK
//!                                        (in a group) -> group host -> one of the above
//! ```

pub(crate) mod admission;
mod append;
mod budget;
pub(crate) mod ephemeral;
mod forward;
pub(crate) mod gossip;
mod group;
pub(crate) mod import;
pub(crate) mod propagate;
pub(crate) mod purge;
pub(crate) mod running_imports;
pub(crate) mod signer;
pub(crate) mod target;
mod verify;

use std::{
    io,
    sync::{Arc, OnceLock},
};

use osier_nostr::{Event, Prefix, Purpose, Reason, UnverifiedEvent, groups};

use self::{
    append::PendingQueue,
    budget::IngestBudget,
    verify::{VerifyJob, check},
};
pub(crate) use self::{
    append::{Appender, no_topic},
    forward::EphemeralForwarder,
    group::{GroupHost, warn_while_exposed},
};
use crate::{
    limit,
    server::{connection_handle::Peer, workers::Workers},
};

#[derive(Debug)]
pub(crate) struct Ingest {
    budget: Arc<IngestBudget>,
    verifiers: Workers<VerifyJob>,
    pub(crate) to_append: Arc<PendingQueue>,
    pub(crate) to_forward: Arc<PendingQueue>,
    /// Set if groups are on.
    to_groups: OnceLock<Arc<PendingQueue>>,
}

impl Ingest {
    /// Starts the verifiers. The caller runs the appender and the forwarder.
    pub(crate) fn start(threads: usize) -> io::Result<Self> {
        let budget = IngestBudget::new(
            limit::INGEST_BYTES_WAITING_MAX,
            limit::INGEST_BYTES_PER_CLIENT_MAX,
        );
        let run = |jobs| {
            check(jobs);
            Vec::new()
        };
        Ok(Self {
            verifiers: Workers::batched("osier-verify", threads, limit::VERIFY_EVENTS, run)?,
            to_append: Arc::default(),
            to_forward: Arc::default(),
            to_groups: OnceLock::new(),
            budget: Arc::new(budget),
        })
    }

    /// Refuses all events under overload.
    pub(crate) fn refusal(&self) -> Option<Reason> {
        let message = "too many events wait to be stored; try again";
        let overfull = self.budget.is_overfull();
        overfull.then(|| Reason::new(Prefix::RateLimited, message))
    }

    /// Whether to read from this client. If not, it is woken when that changes.
    pub(crate) fn has_room(&self, peer: &Arc<Peer>) -> bool {
        self.budget.has_room(peer)
    }

    pub(crate) fn verify(&self, peer: &Arc<Peer>, purpose: Purpose, event: UnverifiedEvent) {
        let permit = self.budget.reserve(peer, event.size());
        self.verifiers.submit(VerifyJob {
            peer: Arc::clone(peer),
            purpose,
            event,
            _permit: permit,
        });
    }

    pub(crate) fn publish(&self, peer: &Arc<Peer>, event: Event) {
        let permit = self.budget.reserve(peer, event.json().len());
        let queue = match self.to_groups.get() {
            Some(queue) if groups::is_group_event(&event) => queue,
            _ => self.queue_for(&event),
        };
        queue.push(peer, event, permit);
    }

    fn queue_for(&self, event: &Event) -> &PendingQueue {
        if event.kind().is_ephemeral() {
            &self.to_forward
        } else {
            &self.to_append
        }
    }
}
