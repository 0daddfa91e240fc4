//! Follows a relay's live events.

use std::convert::Infallible;

use osier_nostr::{RelayMessage, SubscriptionId, UnverifiedEvent};
use tokio::time::Instant;

use super::{
    Extent, Mirror, Result, Target, Transfer, TransferOptions, TransferReport, reason_text,
    request::Page,
};
use crate::limit;

const ACTION: &str = "to send live events";

impl Mirror {
    /// Like [`Mirror::run`], but logs the report and stores live events until the connection
    /// fails. The caller reconnects.
    pub async fn follow(&self, target: &Target, options: &TransferOptions) -> Result<Infallible> {
        let mut transfer = Transfer::connect(self, target, options).await?;
        transfer.is_live = true;
        // Catching up is an import, and following is not (`NOS-61`).
        let catching_up = self.importer.guard(target);
        let descriptions = transfer.follow_descriptions().await?;
        // Subscribe before the run, to leave no gap. Relays disagree about `limit: 0`, so ask for
        // one stored event and discard it.
        let filter = options.filter.clone().with_limit(Some(1));
        let (id, _) = transfer
            .link
            .subscribe(ACTION, &filter, &mut Page::default())
            .await?;
        let mut live = Box::pin(transfer.store_live(&id, descriptions.as_ref()));
        tokio::select! {
            ended = &mut live => return ended,
            report = Box::pin(self.run(target, options)) => log_report(&options.url, &report?),
        }
        drop(catching_up);
        live.await
    }
}

impl Transfer<'_> {
    async fn store_live(
        &mut self,
        id: &SubscriptionId,
        descriptions: Option<&SubscriptionId>,
    ) -> Result<Infallible> {
        loop {
            let mut events = Vec::new();
            let result = self.next_batch(id, descriptions, &mut events).await;
            self.store(&events).await?;
            result?;
        }
    }

    /// Waits for an event, then briefly for more. `events` is valid even after an error.
    async fn next_batch(
        &mut self,
        own: &SubscriptionId,
        descriptions: Option<&SubscriptionId>,
        events: &mut Vec<UnverifiedEvent>,
    ) -> Result<()> {
        let link = &mut self.link;
        let mut until: Option<Instant> = None;
        while events.len() < limit::MIRROR_IDS {
            let patience = match until {
                None => link.patience,
                Some(until) => until.saturating_duration_since(Instant::now()),
            };
            match link.next(ACTION, patience).await? {
                Some(RelayMessage::Event { id, event }) if id == *own => {
                    if event.claims_to_match(&self.options.filter) {
                        events.push(event);
                        until.get_or_insert_with(|| Instant::now() + limit::MIRROR_BATCH_DELAY);
                    }
                }
                Some(RelayMessage::Event { id, event }) if Some(&id) == descriptions => {
                    let line = event.json().as_bytes();
                    self.mirror.importer.note_private_groups([line].into_iter());
                }
                Some(RelayMessage::Closed { id, reason })
                    if id == *own || Some(&id) == descriptions =>
                {
                    return Err(link.refused(ACTION, &reason_text(&reason)));
                }
                Some(_) => {}
                None if until.is_some() => return Ok(()),
                None => link.ping(ACTION).await?,
            }
        }
        Ok(())
    }
}

fn log_report(url: &str, report: &TransferReport) {
    if let Extent::Part(why) = report.extent {
        tracing::warn!(url, "the mirror of this relay is incomplete: {why}");
    }
    tracing::info!(url, ?report, "mirrored");
}
