//! Feeds newly durable entries, whether local, gossiped or synced, to live subscriptions.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
};

use osier::{Lsn, TopicId};
use osier_eventdb::{EventDbError, EventIndex};

use crate::{clock::Clock, hub::Hub, limit, workers::Job};

/// The positions `after + 1..=upto` of a topic's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stretch {
    pub(crate) topic: TopicId,
    pub(crate) after: Lsn,
    pub(crate) upto: Lsn,
}

impl Job for Stretch {
    /// One queue for all topics: the remainder of a long range goes to its back.
    fn owner(&self) -> u64 {
        0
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
    pub(crate) fn run(&self, stretch: Stretch) -> Option<Stretch> {
        // The panic hook has already printed a panic.
        let told = catch_unwind(AssertUnwindSafe(|| self.tell(stretch)));
        if let Ok(Err(error)) = &told {
            tracing::error!(%error, "new events cannot be read for live subscriptions");
        }
        if let Ok(Ok(rest)) = told {
            return rest;
        }
        // End the subscriptions rather than leave a silent gap.
        self.hub.lose();
        None
    }

    fn tell(&self, stretch: Stretch) -> Result<Option<Stretch>, EventDbError> {
        let mut told = 0;
        for lsn in stretch.after.get() + 1..=stretch.upto.get() {
            if self.hub.is_idle() {
                // Later subscribers read these events from the index.
                return Ok(None);
            }
            if told >= limit::FEED_EVENTS {
                let after = Lsn::new(lsn - 1);
                return Ok(Some(Stretch { after, ..stretch }));
            }
            told += 1;
            let now = self.clock.now().wall;
            let fresh = self.index.fresh(stretch.topic, Lsn::new(lsn), now)?;
            let Some(fresh) = fresh else { continue };
            told += fresh.events.len();
            for event in fresh.events {
                self.hub.publish(event, Some(fresh.commit));
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use osier_nostr::{ConnectionId, Filter, Generation, RequestKey, nip::nip17::Viewer};

    use super::*;
    use crate::{peer::Peer, testing::Bench};

    /// Other topics get a turn between the parts of a long log.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_long_stretch_is_told_in_parts_and_whole() {
        let bench = Bench::with_notes(1_000).await;
        let hub = Arc::new(Hub::new(1));
        let peer = Arc::new(Peer::new(ConnectionId(1), Viewer::default(), 0));
        hub.enter(&peer);
        let key = RequestKey {
            connection: ConnectionId(1),
            generation: Generation(1),
        };
        hub.subscribe(key, &[Filter::default()]);
        let feeder = Feeder {
            index: bench.index.clone(),
            hub,
            clock: bench.clock,
        };
        // An upper bound: one log position per event.
        let mut left = Some(Stretch {
            topic: bench.topic(),
            after: Lsn::START,
            upto: Lsn::new(1_000),
        });
        let (mut parts, mut told) = (0, 0);
        while let Some(stretch) = left {
            left = feeder.run(stretch);
            let events = peer.take_live(usize::MAX).len();
            assert!(events <= limit::FEED_EVENTS + 256, "{events} at once");
            parts += 1;
            told += events;
        }
        assert!(parts > 1);
        assert_eq!(told, 1_000);
        drop(feeder);
        bench.stop().await;
    }
}
