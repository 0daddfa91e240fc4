//! Tasks that a shutdown waits for.

use crate::{JoinHandle, spawn};

/// tokio's tracker, with this crate's [`spawn`].
#[derive(Debug, Clone, Default)]
pub struct TaskTracker(tokio_util::task::TaskTracker);

impl TaskTracker {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn spawn<F>(&self, task: F) -> JoinHandle<F::Output>
    where
        F: Future<Output: Send> + Send + 'static,
    {
        spawn(self.0.track_future(task))
    }

    /// The tasks that have not ended.
    pub fn running(&self) -> usize {
        self.0.len()
    }

    /// Lets [`TaskTracker::wait`] resolve.
    pub fn close(&self) {
        self.0.close();
    }

    /// Resolves once the tracker is closed and all its tasks have ended.
    pub async fn wait(&self) {
        self.0.wait().await;
    }
}
