//! tokio, and threads of the operating system.

pub use std::time::SystemTime;
use std::{io, thread, time::Duration};

use parking_lot::Mutex;
use tokio::runtime::{Handle, RuntimeFlavor};
pub use tokio::{
    spawn,
    task::{AbortHandle, JoinError, JoinHandle, JoinSet, spawn_blocking},
    time::{Instant, error::Elapsed, sleep, sleep_until, timeout},
};

/// Runs disk reads or signature checks without stalling other tasks. A thread outside the runtime may
/// call it too.
pub fn block_in_place<T>(work: impl FnOnce() -> T) -> T {
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(work),
        _ => work(),
    }
}

/// Marks a point at which a long loop may be interrupted. Threads need none.
#[expect(clippy::unused_async, reason = "a browser may have to wait")]
pub async fn cooperate() {}

/// Lets a future of iroh be part of a task. It is `Send` here already.
pub fn sendable<F: Future + Send>(future: F) -> F {
    future
}

/// Blocking work on a thread of its own. It goes on if the handle is dropped.
#[derive(Debug)]
pub struct Job<T>(thread::JoinHandle<T>);

impl<T: Send + 'static> Job<T> {
    pub fn start(name: &str, work: impl FnOnce() -> T + Send + 'static) -> io::Result<Self> {
        let thread = thread::Builder::new().name(name.to_owned());
        thread.spawn(work).map(Self)
    }

    pub fn is_finished(&self) -> bool {
        self.0.is_finished()
    }

    /// Blocks until the work is done. Returns `None` if it has panicked.
    pub fn join(self) -> Option<T> {
        self.0.join().ok()
    }
}

/// A long-lived loop that blocks, on a thread of its own. It waits on channels or on a [`Condvar`],
/// and cannot use timers.
#[derive(Debug)]
pub struct Thread<T>(Job<T>);

impl<T: Send + 'static> Thread<T> {
    pub fn start(name: &str, work: impl Future<Output = T> + Send + 'static) -> io::Result<Self> {
        Job::start(name, || futures_executor::block_on(work)).map(Self)
    }

    /// Returns `None` if the loop has panicked.
    pub async fn join(self) -> Option<T> {
        spawn_blocking(|| self.0.join()).await.ok()?
    }
}

/// Wakes a [`Thread`] when the state that it waits for has changed.
#[derive(Debug, Default)]
pub struct Condvar(parking_lot::Condvar);

impl Condvar {
    pub fn notify(&self) {
        self.0.notify_one();
    }

    /// Waits while `is_idle` holds, for at most `limit`. Only a [`Thread`] may call this.
    #[expect(clippy::unused_async, reason = "a browser cannot block")]
    pub async fn wait_while<T>(
        &self,
        state: &Mutex<T>,
        is_idle: impl FnMut(&mut T) -> bool,
        limit: Duration,
    ) {
        self.0.wait_while_for(&mut state.lock(), is_idle, limit);
    }
}
