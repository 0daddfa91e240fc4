//! Feeds newly durable entries, whether local, gossiped or synced, to live subscriptions.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
};

use osier::{Lsn, TopicId};
use osier_nostr_db::{EventDbError, EventIndex};

use crate::{clock::Clock, limit, live::hub::Hub, server::workers::Job};

/// The positions `after + 1..=upto` of a topic's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LogRange {
    pub(crate) topic: TopicId,
    pub(crate) after: Lsn,
    pub(crate) upto: Lsn,
}

impl Job for LogRange {
    /// One queue for all topics: the remainder of a long range goes to its back.
    fn owner(&self) -> u64 {
        0
    }

    fn is_quick(&self) -> bool {
        self.upto.get() == self.after.get() + 1
    }
}

#[derive(Debug)]
pub(crate) struct Feeder {
    pub(crate) index: EventIndex,
    pub(crate) hub: Arc<Hub>,
    pub(crate) clock: Clock,
}

impl Feeder {
    /// Delivers part of a range and returns the rest, so that joining a long log does not delay
    /// other topics.
    pub(crate) fn run(&self, range: LogRange) -> Option<LogRange> {
        // The panic hook has already printed a panic.
        let delivered = catch_unwind(AssertUnwindSafe(|| self.deliver(range)));
        if let Ok(Err(error)) = &delivered {
            tracing::error!(%error, "new events cannot be read for live subscriptions");
        }
        if let Ok(Ok(rest)) = delivered {
            return rest;
        }
        // End the subscriptions rather than leave a silent gap.
        self.hub.close_subscriptions();
        None
    }

    fn deliver(&self, range: LogRange) -> Result<Option<LogRange>, EventDbError> {
        let held_back = self.index.db().settings().gate.held_back();
        // Events that are ready go out ahead of the newer ones in this range.
        self.hub.postponed.release(held_back, &self.hub);
        let mut delivered = 0;
        for lsn in range.after.get() + 1..=range.upto.get() {
            if self.hub.is_idle() {
                // Later subscribers read these events from the index.
                return Ok(None);
            }
            if delivered >= limit::FEED_EVENTS {
                let after = Lsn::new(lsn - 1);
                return Ok(Some(LogRange { after, ..range }));
            }
            // A position without events counts too, since reading it takes time.
            delivered += 1;
            let now = self.clock.now().wall;
            let fresh = self.index.fresh(range.topic, Lsn::new(lsn), now)?;
            let Some(fresh) = fresh else { continue };
            delivered += fresh.events.len();
            for event in fresh.events {
                if held_back.contains(&event) {
                    self.hub.postponed.push(event, &self.hub);
                } else {
                    // By the commit, a subscription skips what its snapshot already contained.
                    self.hub.publish(event, Some(fresh.commit));
                }
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use osier_nostr::{ConnectionId, Filter, Generation, RequestKey, nip::nip17::Viewer};

    use super::*;
    use crate::{server::connection_handle::ConnectionHandle, testing::Fixture};

    /// Other topics get a turn between the parts of a long log.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_long_range_is_delivered_in_parts() {
        let fixture = Fixture::with_notes(1_000).await;
        let hub = Arc::new(Hub::new(1));
        let handle = Arc::new(ConnectionHandle::new(ConnectionId(1), Viewer::default(), 0));
        hub.register(&handle);
        let key = RequestKey {
            connection: ConnectionId(1),
            generation: Generation(1),
        };
        hub.subscribe(key, &[Filter::default()]);
        let feeder = Feeder {
            index: fixture.index.clone(),
            hub,
            clock: fixture.clock,
        };
        // An upper bound: one log position per event.
        let mut left = Some(LogRange {
            topic: fixture.topic(),
            after: Lsn::START,
            upto: Lsn::new(1_000),
        });
        let mut parts = 0;
        let mut delivered = 0;
        while let Some(range) = left {
            left = feeder.run(range);
            let events = handle.take_live(usize::MAX).len();
            assert!(events <= limit::FEED_EVENTS + 256, "{events} at once");
            parts += 1;
            delivered += events;
        }
        assert!(parts > 1);
        assert_eq!(delivered, 1_000);
        drop(feeder);
        fixture.stop().await;
    }
}
