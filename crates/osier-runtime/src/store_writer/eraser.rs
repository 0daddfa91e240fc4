//! Finishes retractions and clears their text from free pages (`RET-6`). Both can take seconds, so
//! they run on a thread of their own, one job at a time.

use std::time::Duration;

use osier_store::{ScrubSchedule, Store};
use osier_task::{Instant, Job};

/// The pause before a bucket that could not be read is asked again.
const RETRY_AFTER: Duration = Duration::from_mins(1);

#[derive(Debug)]
pub(super) struct Eraser {
    store: Store,
    /// Times count from here.
    started: Instant,
    scrubs: ScrubSchedule,
    retry_at: Option<Duration>,
    job: Option<Job<Outcome>>,
}

#[derive(Debug)]
struct Outcome {
    is_finished: bool,
    scrub: Option<Scrub>,
}

#[derive(Debug)]
struct Scrub {
    begun: Instant,
    took: Duration,
    succeeded: bool,
}

impl Eraser {
    pub(super) fn new(store: Store) -> Self {
        Self {
            store,
            started: Instant::now(),
            scrubs: ScrubSchedule::default(),
            retry_at: None,
            job: None,
        }
    }

    /// Starts a job if one is due. Never waits.
    pub(super) fn poll(&mut self) {
        if self.job.as_ref().is_some_and(|job| !job.is_finished()) {
            return;
        }
        let now = self.started.elapsed();
        if let Some(outcome) = self.job.take().and_then(Job::join) {
            self.record(&outcome, now);
        }
        let has_retractions = self.store.take_retraction_flag();
        let scrubs = self.scrubs.is_due(has_retractions, now);
        let retries = self.retry_at.take_if(|at| *at <= now).is_some();
        if !(has_retractions || scrubs || retries) {
            return;
        }
        let store = self.store.clone();
        match Job::start("osier-erase", move || erase(&store, scrubs)) {
            Ok(job) => self.job = Some(job),
            Err(error) => {
                tracing::warn!(%error, "cannot start a thread to erase retracted text");
                self.scrubs.ran(now, Duration::ZERO, false);
            }
        }
    }

    fn record(&mut self, outcome: &Outcome, now: Duration) {
        self.retry_at = (!outcome.is_finished).then_some(now + RETRY_AFTER);
        if let Some(scrub) = &outcome.scrub {
            let begun = scrub.begun.duration_since(self.started);
            self.scrubs.ran(begun, scrub.took, scrub.succeeded);
        }
    }
}

impl Drop for Eraser {
    /// The job has a handle to the store, which must be closed when the node has stopped.
    fn drop(&mut self) {
        if let Some(job) = self.job.take() {
            let _ = job.join();
        }
    }
}

fn erase(store: &Store, scrubs: bool) -> Outcome {
    let finished = store.finish_retractions();
    if let Err(error) = &finished {
        tracing::warn!(%error, "cannot yet remove retracted messages that are offloaded");
    }
    Outcome {
        is_finished: finished.is_ok(),
        scrub: scrubs.then(|| scrub(store)),
    }
}

fn scrub(store: &Store) -> Scrub {
    let begun = Instant::now();
    let result = store.scrub();
    if let Err(error) = &result {
        tracing::warn!(%error, "retracted text is still in free pages");
    }
    Scrub {
        begun,
        took: begun.elapsed(),
        succeeded: result.is_ok(),
    }
}
