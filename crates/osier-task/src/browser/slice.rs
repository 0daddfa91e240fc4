//! Time slices, which keep long work from starving the connections.
//!
//! Tasks run as JavaScript's microtasks, and no timer fires and no packet arrives until none is left.
//! Tasks that keep waking each other, as those of a download do, would hold the worker until its
//! connections time out. So after a slice, all of them wait for one turn of the event loop.

use std::{
    cell::RefCell,
    future::poll_fn,
    pin::pin,
    task::{Context, Poll, Waker, ready},
    time::Duration,
};

use n0_future::time::{Instant, sleep};

/// Short against QUIC's round trips, and long against the 4 ms that a turn of the event loop may take.
const SLICE: Duration = Duration::from_millis(25);

thread_local! {
    /// `None` if no task has run since the event loop's last turn.
    static CURRENT: RefCell<Option<Slice>> = const { RefCell::new(None) };
}

struct Slice {
    began: Instant,
    /// The tasks that wait for the next slice. A task is listed once for each time that it is woken.
    waiting: Vec<Waker>,
}

/// Marks a point at which a long loop may be interrupted.
pub async fn cooperate() {
    poll_fn(poll_proceed).await;
}

/// Interrupts a task wherever it waits.
pub(super) async fn cooperative<F: Future>(task: F) -> F::Output {
    let mut task = pin!(task);
    poll_fn(|context| {
        ready!(poll_proceed(context));
        task.as_mut().poll(context)
    })
    .await
}

fn poll_proceed(context: &mut Context<'_>) -> Poll<()> {
    CURRENT.with_borrow_mut(|current| {
        let slice = current.get_or_insert_with(begin);
        if slice.began.elapsed() < SLICE {
            return Poll::Ready(());
        }
        slice.waiting.push(context.waker().clone());
        Poll::Pending
    })
}

fn begin() -> Slice {
    let turn = sleep(Duration::ZERO);
    n0_future::task::spawn(async {
        turn.await;
        if let Some(slice) = CURRENT.take() {
            for task in slice.waiting {
                task.wake();
            }
        }
    });
    Slice {
        began: Instant::now(),
        waiting: Vec::new(),
    }
}
