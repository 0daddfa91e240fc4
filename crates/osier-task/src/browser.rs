//! The event loop of one worker. There are no threads, so blocking work runs in place.

#![expect(
    clippy::unnecessary_wraps,
    clippy::unused_self,
    reason = "the signatures are those of the native implementation"
)]

#[path = "browser/slice.rs"]
mod slice;

use std::{io, pin::pin, time::Duration};

use futures_util::future::{Either, select};
pub use n0_future::{
    task::{AbortHandle, JoinError, JoinHandle, JoinSet},
    time::{Instant, SystemTime},
};
use parking_lot::Mutex;
use send_wrapper::SendWrapper;
use tokio::sync::Notify;

pub use self::slice::cooperate;

/// The longest single timer. JavaScript's overflow after 24 days.
const TIMER_MAX: Duration = Duration::from_hours(24);

/// The resolution of JavaScript's timers, which round down.
const TIMER_STEP: Duration = Duration::from_millis(1);

pub fn spawn<F: Future + 'static>(task: F) -> JoinHandle<F::Output> {
    n0_future::task::spawn(slice::cooperative(task))
}

/// A task of its own, so that the event loop gets its turn between such calls.
pub fn spawn_blocking<T: 'static>(work: impl FnOnce() -> T + 'static) -> JoinHandle<T> {
    spawn(async { work() })
}

pub fn block_in_place<T>(work: impl FnOnce() -> T) -> T {
    work()
}

/// Lets a future of iroh be part of a task. It holds JavaScript's objects, and so is not `Send`, but
/// there is no other thread to send it to.
pub fn sendable<F: Future>(future: F) -> SendWrapper<F> {
    SendWrapper::new(future)
}

/// Like tokio's, it never ends early, and ends at once if the deadline has passed. A loop that makes
/// a new timer in each round would otherwise never see it fire.
pub async fn sleep_until(deadline: Instant) {
    loop {
        let left = deadline.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return;
        }
        n0_future::time::sleep(left.min(TIMER_MAX) + TIMER_STEP).await;
    }
}

pub fn sleep(duration: Duration) -> impl Future<Output = ()> {
    sleep_until(Instant::now() + duration)
}

/// A [`timeout`] has ended before its future.
#[derive(Debug)]
pub struct Elapsed;

pub async fn timeout<F: IntoFuture>(limit: Duration, future: F) -> Result<F::Output, Elapsed> {
    match select(pin!(future.into_future()), pin!(sleep(limit))).await {
        Either::Left((output, _)) => Ok(output),
        Either::Right(_) => Err(Elapsed),
    }
}

/// Blocking work, which is done by the time that [`Job::start`] returns.
#[derive(Debug)]
pub struct Job<T>(T);

impl<T> Job<T> {
    pub fn start(_name: &str, work: impl FnOnce() -> T) -> io::Result<Self> {
        Ok(Self(work()))
    }

    pub fn is_finished(&self) -> bool {
        true
    }

    pub fn join(self) -> Option<T> {
        Some(self.0)
    }
}

/// A long-lived loop that blocks, as a task.
#[derive(Debug)]
pub struct Thread<T>(JoinHandle<T>);

impl<T: 'static> Thread<T> {
    pub fn start(_name: &str, work: impl Future<Output = T> + 'static) -> io::Result<Self> {
        Ok(Self(spawn(work)))
    }

    pub async fn join(self) -> Option<T> {
        self.0.await.ok()
    }
}

/// Wakes a [`Thread`] when the state that it waits for has changed.
#[derive(Debug, Default)]
pub struct Condvar(Notify);

impl Condvar {
    pub fn notify(&self) {
        self.0.notify_one();
    }

    /// Waits while `is_idle` holds, for at most `limit`. Other tasks get their turn even if it does
    /// not hold.
    pub async fn wait_while<T>(
        &self,
        state: &Mutex<T>,
        mut is_idle: impl FnMut(&mut T) -> bool,
        limit: Duration,
    ) {
        cooperate().await;
        let changed = async {
            while is_idle(&mut state.lock()) {
                self.0.notified().await;
            }
        };
        let _ = timeout(limit, changed).await;
    }
}
