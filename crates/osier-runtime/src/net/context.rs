//! State shared by connection and session tasks.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use osier_core::NodeSecret;
use osier_session::{Source, TokenSeal};
use osier_sync::AskId;
use osier_task::TaskTracker;
use tokio::sync::{Semaphore, mpsc};
use tokio_util::sync::CancellationToken;

use super::{HostAsk, pacer::Pacer};
use crate::{
    clock::Clock, driver_event::DriverEvent, limit::DOWNLOADS_MAX, metric::SharedCounters,
};

pub(crate) struct NetContext {
    pub(crate) me: NodeSecret,
    /// Snapshots for sessions.
    pub(crate) source: Arc<dyn Source>,
    /// Seals the node's resume tokens.
    pub(crate) seal: TokenSeal,
    pub(crate) clock: Clock,
    pub(crate) counters: SharedCounters,
    pub(crate) to_driver: mpsc::Sender<DriverEvent>,
    pub(crate) hosting: mpsc::Sender<HostAsk>,
    pub(crate) pacer: Pacer,
    /// Bounds the downloads from buckets.
    pub(crate) downloads: Semaphore,
    /// Connection tasks, tracked so that shutdown can wait for them.
    pub(crate) tasks: TaskTracker,
    /// Session tasks, including streams that await a grant.
    pub(crate) sessions: TaskTracker,
    /// Cancelled at shutdown to stop accepting streams.
    pub(crate) closing: CancellationToken,
    next_ask: AtomicU64,
}

impl NetContext {
    pub(crate) fn new(
        me: NodeSecret,
        source: Arc<dyn Source>,
        clock: Clock,
        counters: SharedCounters,
        to_driver: mpsc::Sender<DriverEvent>,
        hosting: mpsc::Sender<HostAsk>,
    ) -> Self {
        Self {
            seal: TokenSeal::new(&me),
            me,
            source,
            clock,
            counters,
            to_driver,
            hosting,
            downloads: Semaphore::new(DOWNLOADS_MAX),
            pacer: Pacer::default(),
            tasks: TaskTracker::new(),
            sessions: TaskTracker::new(),
            closing: CancellationToken::new(),
            next_ask: AtomicU64::new(1),
        }
    }

    pub(crate) fn next_ask(&self) -> AskId {
        AskId(self.next_ask.fetch_add(1, Ordering::Relaxed))
    }
}

impl std::fmt::Debug for NetContext {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Shared")
            .field("me", &self.me.node_id())
            .finish_non_exhaustive()
    }
}
