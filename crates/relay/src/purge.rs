//! Reclaims the space of expired and deleted events, which queries already hide.

use osier::Osier;
use osier_eventdb::EventIndex;
use tokio::time::{MissedTickBehavior, interval};

use crate::{clock::Clock, limit, propagate};

/// Purges the index periodically and, with `drop_hidden`, the bodies in the log.
pub(crate) async fn run(osier: Osier, index: EventIndex, clock: Clock, drop_hidden: bool) {
    let mut ticks = interval(limit::PURGE_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        // First, because a body can only leave a topic that holds what hides it.
        if let Err(error) = propagate::drain_outbox(&osier, &index).await {
            tracing::error!(%error, "cannot pass removals on to other topics; will retry");
        }
        let (index, now) = (index.clone(), clock.now().wall);
        let work = move || {
            let purged = index.purge(now)?;
            // An outage of the bucket must not keep bodies on the disk.
            if let Err(error) = index.review_offloaded(now) {
                tracing::warn!(%error, "hidden events are not yet dropped; will retry");
            }
            let dropped = if drop_hidden {
                index.end_grace(now)?;
                index.drop_hidden()?
            } else {
                0
            };
            Ok::<_, osier_eventdb::EventDbError>((purged, dropped))
        };
        match tokio::task::spawn_blocking(work).await {
            Ok(Ok((0, 0))) => {}
            Ok(Ok((purged, dropped))) => tracing::debug!(purged, dropped, "purged events"),
            Ok(Err(error)) => tracing::error!(%error, "hidden events cannot be removed"),
            // The panic hook has printed it. The next tick retries.
            Err(error) if error.is_panic() => {}
            Err(_) => return,
        }
    }
}
