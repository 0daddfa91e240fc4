//! Follows a relay's live events.

use std::convert::Infallible;

use osier_nostr::{Filter, RelayMessage, SubscriptionId, UnverifiedEvent};
use tokio::time::Instant;

use super::{Link, Mirror, MirrorError, Mirrored, Order, Target, reason_text, request::Page};
use crate::limit;

const ACTION: &str = "to send live events";

impl Mirror {
    /// Like [`Mirror::run`], but also stores live events until the connection fails. `on_synced`
    /// receives the run's report. The caller reconnects.
    pub async fn follow(
        &self,
        target: &Target,
        order: &Order,
        on_synced: impl FnOnce(&Mirrored) + Send,
    ) -> Result<Infallible, MirrorError> {
        let key = order.key.clone();
        let mut link = Link::open(&order.url, key, order.patience, self.clock).await?;
        link.authenticate_early().await?;
        // Subscribe before the run, to leave no gap. Relays disagree about `limit: 0`, so ask for
        // one stored event and discard it.
        let filter = order.filter.clone().with_limit(Some(1));
        let (id, _) = link
            .subscribe(ACTION, &filter, &mut Page::default())
            .await?;
        let mut live = Box::pin(self.live(&mut link, target, (&id, &order.filter)));
        tokio::select! {
            ended = &mut live => return ended,
            report = Box::pin(self.run(target, order)) => on_synced(&report?),
        }
        live.await
    }

    async fn live(
        &self,
        link: &mut Link,
        target: &Target,
        wanted: (&SubscriptionId, &Filter),
    ) -> Result<Infallible, MirrorError> {
        let mut report = Mirrored::default();
        loop {
            let mut events = Vec::new();
            let result = next_batch(link, wanted, &mut events).await;
            let events: Vec<&UnverifiedEvent> = events.iter().collect();
            self.store((link, target), &events, &mut report).await?;
            result?;
        }
    }
}

/// Waits for an event, then briefly for more. `events` is valid even after an error.
async fn next_batch(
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
        match link.next(ACTION, patience).await? {
            Some(RelayMessage::Event { id, event }) if id == *own => {
                if event.claims_to_match(filter) {
                    events.push(event);
                    until.get_or_insert_with(|| Instant::now() + limit::MIRROR_BATCH_DELAY);
                }
            }
            Some(RelayMessage::Closed { id, reason }) if id == *own => {
                return Err(link.refused(ACTION, &reason_text(&reason)));
            }
            Some(_) => {}
            None if until.is_some() => return Ok(()),
            None => link.ping(ACTION).await?,
        }
    }
    Ok(())
}
