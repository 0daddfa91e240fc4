//! Reclaims the space of expired and deleted events, which queries already hide.

mod time;

use osier::{Osier, internal::store::ScrubSchedule};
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
    let started = Instant::now();
    let mut scrubs = ScrubSchedule::default();
    let mut clock = PurgeClock::new(&osier, &index, clock);
    let health = |job| osier.health("purge", job);
    loop {
        ticks.tick().await;
        // First, because a body can only leave a topic that holds what hides it.
        let drained = propagate::drain_outbox(&osier, &index).await;
        health("outbox").record("cannot copy removals to other topics", &drained);
        let repeated = propagate::repeat_records(&osier, &index).await;
        health("repeat").record("cannot repeat removals for nodes that lack them", &repeated);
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
        let begun = started.elapsed();
        if scrubs.is_due(store.take_scrub_flag(), begun) {
            let result = block_in_place(|| store.scrub());
            health("scrub").record("deleted events are still in free pages", &result);
            scrubs.ran(
                begun,
                started.elapsed().saturating_sub(begun),
                result.is_ok(),
            );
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
