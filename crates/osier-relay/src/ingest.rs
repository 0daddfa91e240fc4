//! The path of a published event: verification on worker threads, then a group commit.
//!
//! ```text
//!  connection -> verifiers -> connection (admission) -> appender -> node -> OK
//!                                         (ephemeral) -> forwarder -> node, hub -> OK
//!                                        (in a group) -> group host -> one of the above
//! ```
//!
//! | module | purpose |
//! | --- | --- |
//! | `verify` | checks ids and signatures |
//! | `budget` | limits the bytes of events that wait for their `OK` |
//! | `admission` | finds duplicates and hidden events, within a batch too |
//! | `target` | chooses an event's topic |
//! | `append` | the group commit |
//! | `refusal` | tells clients and the operator why events are not stored |
//! | `ephemeral`, `forward`, `gossip` | ephemeral events, on this node and between nodes |
//! | `group` | messages and requests in NIP-29 groups |
//! | `import`, `import_records`, `running_imports` | events from files and other relays; they withhold `finish` |
//! | `private_groups` | keeps them out of imports while groups are off |
//! | `signer` | events that the relay signs itself |
//! | `propagate`, `purge` | copies deletion requests to other topics, and erases hidden events |

pub(crate) mod admission;
mod append;
mod budget;
pub(crate) mod ephemeral;
mod forward;
pub(crate) mod gossip;
mod group;
pub(crate) mod import;
pub(crate) mod import_records;
pub(crate) mod private_groups;
pub(crate) mod propagate;
pub(crate) mod purge;
pub(crate) mod refusal;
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
    group::{GroupHost, upkeep_while_off},
};
use crate::{
    limit,
    server::{connection_handle::ConnectionHandle, workers::Workers},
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
        let message = "too many events are waiting to be stored; try again";
        let overfull = self.budget.is_overfull();
        overfull.then(|| Reason::new(Prefix::RateLimited, message))
    }

    /// Whether to read from this client. If not, it is woken when that changes.
    pub(crate) fn has_room(&self, handle: &Arc<ConnectionHandle>) -> bool {
        self.budget.has_room(handle)
    }

    pub(crate) fn verify(
        &self,
        handle: &Arc<ConnectionHandle>,
        purpose: Purpose,
        event: UnverifiedEvent,
    ) {
        let permit = self.budget.reserve(handle, event.size());
        self.verifiers.submit(VerifyJob {
            handle: Arc::clone(handle),
            purpose,
            event,
            _permit: permit,
        });
    }

    pub(crate) fn publish(&self, handle: &Arc<ConnectionHandle>, event: Event) {
        // The permit travels with the event until its `OK`. The queues have no limit of their own:
        // a client that has used up its share is not read from.
        let permit = self.budget.reserve(handle, event.json().len());
        let queue = match self.to_groups.get() {
            Some(queue) if groups::is_group_event(&event) => queue,
            _ => self.queue_for(&event),
        };
        queue.push(handle, event, permit);
    }

    fn queue_for(&self, event: &Event) -> &PendingQueue {
        if event.kind().is_ephemeral() {
            &self.to_forward
        } else {
            &self.to_append
        }
    }
}
