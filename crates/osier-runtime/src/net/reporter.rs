//! Reports a session's events to the driver: in order, with exactly one end, even if its task
//! panics.

use std::{
    collections::VecDeque,
    panic::AssertUnwindSafe,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use futures_util::FutureExt;
use osier_session::{
    BucketFault, ClientEnd, FailureReason, Fault, ProviderEnd, ReadEnd, ReadEvent,
};
use osier_sync::{SessionEvent, SessionKey};

use crate::{driver_event::DriverEvent, net::NetContext};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Side {
    Client,
    Provider,
    Bucket,
}

/// Ignores every end after the first.
#[derive(Debug, Clone)]
pub(crate) struct SessionReporter {
    key: SessionKey,
    side: Side,
    net: Arc<NetContext>,
    ended: Arc<AtomicBool>,
}

impl SessionReporter {
    pub(crate) fn new(key: SessionKey, side: Side, net: Arc<NetContext>) -> Self {
        Self {
            key,
            side,
            net,
            ended: Arc::default(),
        }
    }

    pub(super) async fn send(&self, event: SessionEvent) {
        self.send_next(&mut VecDeque::from([event])).await;
    }

    /// Sends the oldest event. Cancel-safe: it is dequeued only once the channel has room.
    pub(super) async fn send_next(&self, events: &mut VecDeque<SessionEvent>) {
        let Ok(permit) = self.net.to_driver.reserve().await else {
            // The driver has stopped.
            events.clear();
            return;
        };
        let Some(event) = events.pop_front() else {
            return;
        };
        if event.is_end() && self.ended.swap(true, Ordering::Relaxed) {
            return;
        }
        permit.send(DriverEvent::Session {
            key: self.key,
            event,
        });
    }

    pub(super) fn has_ended(&self) -> bool {
        self.ended.load(Ordering::Relaxed)
    }

    pub(super) fn net(&self) -> &Arc<NetContext> {
        &self.net
    }

    /// Ends the session because its connection or task failed.
    pub(crate) async fn fail(&self, cause: &str) {
        let end = match self.side {
            Side::Client => SessionEvent::Unreachable {
                cause: cause.to_owned(),
            },
            Side::Provider => SessionEvent::ProviderEnded(ProviderEnd::Lost),
            Side::Bucket => {
                let fault = BucketFault::Unreachable(cause.to_owned());
                SessionEvent::Bucket(ReadEvent::Ended(ReadEnd::Failed(fault)))
            }
        };
        self.send(end).await;
    }

    /// Ends the session for a local reason.
    pub(crate) async fn failed(&self, reason: FailureReason) {
        let end = match self.side {
            Side::Client => SessionEvent::ClientEnded(ClientEnd::Failed(reason)),
            Side::Provider => SessionEvent::ProviderEnded(ProviderEnd::Failed(reason)),
            Side::Bucket => return self.fail("the read was cancelled").await,
        };
        self.send(end).await;
    }

    pub(crate) async fn faulty(&self, fault: Fault) {
        let end = match self.side {
            Side::Client => SessionEvent::ClientEnded(ClientEnd::Fault(fault)),
            Side::Provider => SessionEvent::ProviderEnded(ProviderEnd::Fault(fault)),
            Side::Bucket => return self.fail(&fault.to_string()).await,
        };
        self.send(end).await;
    }

    /// Runs a session's task and reports an end if the task did not.
    pub(crate) async fn supervise(self, task: impl Future<Output = ()>) {
        if AssertUnwindSafe(task).catch_unwind().await.is_err() {
            self.net.counters.sessions_crashed.one();
            tracing::error!(key = self.key.0, "a session's task failed: this is a bug");
        }
        Box::pin(self.fail("the session ended unexpectedly")).await;
    }
}
