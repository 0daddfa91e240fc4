//! Reclaims the space of expired and deleted events, which queries already hide.

mod time;

use std::{mem::take, time::Duration};

use osier::Osier;
use osier_nostr::Seconds;
use osier_nostr_db::{EventDbError, EventIndex};
use tokio::{
    task::{block_in_place, spawn_blocking},
    time::{Instant, MissedTickBehavior, interval},
};

use self::time::PurgeClock;
use crate::{clock::Clock, ingest::propagate, limit};

/// Purges the index periodically and, with `drop_hidden`, the bodies in the log.
pub(crate) async fn run(osier: Osier, index: EventIndex, clock: Clock, drop_hidden: bool) {
    let mut ticks = interval(limit::PURGE_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut scrubs = ScrubSchedule::default();
    let mut clock = PurgeClock::new(&osier, &index, clock);
    let health = |job| osier.health("purge", job);
    loop {
        ticks.tick().await;
        // First, because a body can only leave a topic that holds what hides it.
        let drained = propagate::drain_outbox(&osier, &index).await;
        health("outbox").record("cannot copy removals to other topics", &drained);
        let now = clock.read().await;
        let store = index.store();
        let index = index.clone();
        let review = health("review");
        let work = move || {
            index.purge(now)?;
            // An outage of the bucket must not keep bodies on the disk.
            match index.review_offloaded(now) {
                Ok(()) => review.succeed(),
                Err(error) => {
                    review.warn(format_args!("hidden events are not yet dropped: {error}"));
                }
            }
            if drop_hidden {
                drop_bodies(&index, now)?;
            }
            Ok::<_, EventDbError>(())
        };
        let what = "hidden events cannot be removed";
        match spawn_blocking(work).await {
            Ok(result) => health("").record(what, &result),
            Err(error) if error.is_panic() => health("").fail(format_args!("{what}: {error}")),
            Err(_) => return,
        }
        let begun = Instant::now();
        if scrubs.is_due(store.take_scrub_flag(), begun) {
            let result = block_in_place(|| store.scrub());
            health("scrub").record("deleted events are still in free pages", &result);
            scrubs.ran(begun, begun.elapsed(), result.is_ok());
        }
    }
}

fn drop_bodies(index: &EventIndex, now: Seconds) -> Result<(), EventDbError> {
    index.end_grace(now)?;
    let dropped = index.drop_hidden()?;
    if dropped > 0 {
        tracing::debug!(dropped, "purged events");
    }
    Ok(())
}

/// When to clear the free pages that hold the text of deleted events (`STO-25`). Anybody can delete,
/// so this is slower than after a moderator's removal.
#[derive(Debug, Default)]
struct ScrubSchedule {
    is_pending: bool,
    not_before: Option<Instant>,
    /// When the snapshots that may have kept some pages are gone.
    repeat_at: Option<Instant>,
}

impl ScrubSchedule {
    fn is_due(&mut self, has_deletions: bool, now: Instant) -> bool {
        let repeats = self.repeat_at.take_if(|at| *at <= now).is_some();
        self.is_pending |= has_deletions || repeats;
        if has_deletions {
            self.repeat_at = Some(now + limit::RESCRUB_AFTER);
        }
        self.not_before.is_none_or(|at| at <= now) && take(&mut self.is_pending)
    }

    fn ran(&mut self, begun: Instant, took: Duration, succeeded: bool) {
        self.is_pending |= !succeeded;
        self.not_before =
            Some(begun + limit::SCRUB_EVERY_MIN.max(took * limit::SCRUB_PAUSE_FACTOR));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The seconds at which scrubs run, if each takes `took_s` and the purge runs every ten.
    fn scrubs(deletions_s: &[u64], took_s: u64) -> Vec<u64> {
        let start = Instant::now();
        let mut schedule = ScrubSchedule::default();
        let runs = |second: &u64| {
            let now = start + Duration::from_secs(*second);
            let is_due = schedule.is_due(deletions_s.contains(second), now);
            if is_due {
                schedule.ran(now, Duration::from_secs(took_s), true);
            }
            is_due
        };
        (0..3_600).step_by(10).filter(runs).collect()
    }

    #[test]
    fn deletions_share_scrubs_and_the_last_is_repeated() {
        assert_eq!(scrubs(&[], 0), [0; 0]);
        assert_eq!(scrubs(&[10], 0), [10, 790]);
        assert_eq!(scrubs(&[10, 20, 30], 0), [10, 70, 810]);
        assert_eq!(scrubs(&[10, 20], 5), [10, 510, 1_010]);
    }
}
