//! From entries that have become durable to the subscriptions that they concern: own, gossiped and
//! synced ones alike.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::Arc,
};

use osier::{Lsn, TopicId};
use osier_eventdb::{EventDbError, EventIndex};

use crate::{clock::Clock, hub::Hub, limit, workers::Job};

/// A stretch of a topic's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stretch {
    pub(crate) topic: TopicId,
    /// The last place before it.
    pub(crate) after: Lsn,
    /// Its last place.
    pub(crate) upto: Lsn,
}

impl Job for Stretch {
    /// All of them are one queue: what is left of a long one goes behind the others.
    fn owner(&self) -> u64 {
        0
    }
}

/// Tells subscriptions of new events.
#[derive(Debug)]
pub(crate) struct Feeder {
    /// What an entry brought.
    pub(crate) index: EventIndex,
    /// Who is subscribed.
    pub(crate) hub: Arc<Hub>,
    /// The time.
    pub(crate) clock: Clock,
}

impl Feeder {
    /// Takes a part of a stretch to those whom it concerns, and gives what is left: a long log that
    /// is joined does not hold up what is new elsewhere. Who subscribes from now on reads it from
    /// the index.
    pub(crate) fn run(&self, stretch: Stretch) -> Option<Stretch> {
        // A panic is a bug, and prints itself.
        let told = catch_unwind(AssertUnwindSafe(|| self.tell(stretch)));
        if let Ok(Err(error)) = &told {
            tracing::error!(%error, "new events cannot be read for live subscriptions");
        }
        if let Ok(Ok(rest)) = told {
            return rest;
        }
        // Nobody is left with a gap and no word of it.
        self.hub.lose();
        None
    }

    fn tell(&self, stretch: Stretch) -> Result<Option<Stretch>, EventDbError> {
        let mut told = 0;
        for lsn in stretch.after.get() + 1..=stretch.upto.get() {
            if self.hub.is_idle() {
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

    /// What is new in another topic comes between the parts of a long log that is joined.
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
        // As many places as there would be with one event each.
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
