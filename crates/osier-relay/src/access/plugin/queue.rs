//! Takes one client's events through the plugin, in order.

use std::sync::{Arc, atomic::Ordering};

use osier_nostr::{Prefix, Published, Reason};
use tokio::sync::{OwnedSemaphorePermit, mpsc};

use super::{Decision, PluginError, Request};
use crate::{
    limit,
    relay::Relay,
    server::connection_handle::{ConnectionEvent, ConnectionHandle},
};

/// Bounded by the permits. Queued events are still decided after it is dropped.
#[derive(Debug)]
pub(crate) struct PluginQueue {
    sender: mpsc::Sender<Job>,
    handle: Arc<ConnectionHandle>,
}

type Job = (Box<Request<'static>>, OwnedSemaphorePermit);

impl PluginQueue {
    pub(crate) fn start(relay: &Arc<Relay>, handle: &Arc<ConnectionHandle>) -> Self {
        // A connection never has more events than this.
        let (sender, jobs) = mpsc::channel(osier_nostr::limit::UNANSWERED_EVENTS_MAX);
        let task = run(Arc::clone(relay), Arc::clone(handle), jobs);
        tokio::spawn(relay.stop.clone().run_until_cancelled_owned(task));
        Self {
            sender,
            handle: Arc::clone(handle),
        }
    }

    /// Whether to read from this client. If not, it is woken when that changes.
    pub(crate) fn has_room(&self) -> bool {
        self.handle.plugin_bytes.load(Ordering::SeqCst) < limit::PLUGIN_BYTES_PER_CLIENT_MAX
    }

    pub(crate) fn push(&self, relay: &Relay, request: Request<'static>) -> Result<(), Reason> {
        let bytes = u32::try_from(request.event.json().len()).unwrap_or(u32::MAX);
        let permit = Arc::clone(&relay.plugin.budget).try_acquire_many_owned(bytes);
        let permit = permit.map_err(|_| busy())?;
        self.handle
            .plugin_bytes
            .fetch_add(permit.num_permits(), Ordering::SeqCst);
        self.sender
            .try_send((Box::new(request), permit))
            .map_err(|_| failed())
    }
}

async fn run(relay: Arc<Relay>, handle: Arc<ConnectionHandle>, mut jobs: mpsc::Receiver<Job>) {
    // After a timeout the backlog is refused too, or each event could wait that long in turn.
    let mut overdue = 0;
    while let Some((request, permit)) = jobs.recv().await {
        let decision = if overdue > 0 {
            overdue -= 1;
            Err(PluginError::Busy)
        } else {
            let decision = relay.plugin.decide(&request).await;
            if matches!(decision, Err(PluginError::Timeout | PluginError::Busy)) {
                overdue = jobs.len();
            }
            decision
        };
        // The event's `OK` wakes the connection.
        handle
            .plugin_bytes
            .fetch_sub(permit.num_permits(), Ordering::SeqCst);
        let id = request.event.id();
        let answer = |outcome| handle.post(ConnectionEvent::Published { id, outcome });
        match decision {
            Ok(Decision::Accept) => relay.accept(&handle, request.event),
            Ok(Decision::ShadowReject) => answer(Published::Accepted(Reason::none())),
            Ok(Decision::Reject(reason)) => answer(Published::Refused(reason)),
            Err(_) => answer(Published::Refused(failed())),
        }
    }
}

fn busy() -> Reason {
    Reason::new(
        Prefix::RateLimited,
        "too many events are waiting for the write policy; try again",
    )
}

fn failed() -> Reason {
    Reason::new(
        Prefix::Error,
        "the relay's write policy gave no answer; try again",
    )
}
