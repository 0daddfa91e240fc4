//! Follows a relay's live events.

use std::convert::Infallible;

use osier_nostr::{Filter, RelayMessage, SubscriptionId, UnverifiedEvent};
use tokio::time::Instant;

use super::{Link, Mirror, MirrorError, Mirrored, Order, Target, request::Page, words};
use crate::limit;

const DOING: &str = "to send live events";

impl Mirror {
    /// Like [`Mirror::run`], but also stores live events until the connection fails. `on_synced`
    /// receives the run's report. The caller reconnects.
    pub async fn follow(
        &self,
        target: &Target,
        order: &Order,
        told: impl FnOnce(&Mirrored) + Send,
    ) -> Result<Infallible, MirrorError> {
        let key = order.key.clone();
        let mut link = Link::open(&order.url, key, order.patience, self.clock).await?;
        link.introduce().await?;
        // Subscribe before the run, to leave no gap. Relays disagree about `limit: 0`, so ask for
        // one stored event and discard it.
        let filter = order.filter.clone().with_limit(Some(1));
        let (id, _) = link.subscribe(DOING, &filter, &mut Page::default()).await?;
        let mut live = Box::pin(self.live(&mut link, target, (&id, &order.filter)));
        tokio::select! {
            ended = &mut live => return ended,
            done = Box::pin(self.run(target, order)) => told(&done?),
        }
        live.await
    }

    async fn live(
        &self,
        link: &mut Link,
        target: &Target,
        wanted: (&SubscriptionId, &Filter),
    ) -> Result<Infallible, MirrorError> {
        let mut done = Mirrored::default();
        loop {
            let mut events = Vec::new();
            let gathered = gather(link, wanted, &mut events).await;
            let events: Vec<&UnverifiedEvent> = events.iter().collect();
            self.take((link, target), &events, &mut done).await?;
            gathered?;
        }
    }
}

/// Waits for an event, then briefly for more. `events` is valid even after an error.
async fn gather(
    link: &mut Link,
    (own, filter): (&SubscriptionId, &Filter),
    events: &mut Vec<UnverifiedEvent>,
) -> Result<(), MirrorError> {
    let mut until: Option<Instant> = None;
    while events.len() < limit::MIRROR_IDS {
        let patience = match until {
            None => link.patience(),
            Some(until) => until.saturating_duration_since(Instant::now()),
        };
        match link.next(DOING, patience).await? {
            Some(RelayMessage::Event { id, event }) if id == *own => {
                if event.claims_to_match(filter) {
                    events.push(event);
                    until.get_or_insert_with(|| Instant::now() + limit::MIRROR_GATHER);
                }
            }
            Some(RelayMessage::Closed { id, reason }) if id == *own => {
                return Err(link.refused(DOING, &words(&reason)));
            }
            Some(_) => {}
            None if until.is_some() => return Ok(()),
            None => link.ping(DOING).await?,
        }
    }
    Ok(())
}
