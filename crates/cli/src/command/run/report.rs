//! Logs each topic's notable sync events to standard error while the node runs.

use std::{collections::BTreeSet, time::Duration};

use osier::{Event, Osier, SyncEvent, Topic};
use osier_api::Message;
use tokio::{task::JoinSet, time::sleep};

use crate::{output::Output, text};

/// How often to look for topics that were created or joined through the API.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Follows all current and future topics until dropped.
pub(super) async fn follow_all(out: Output, osier: Osier) {
    let mut followed = BTreeSet::new();
    let mut tasks = JoinSet::new();
    loop {
        for topic in osier.topics().unwrap_or_default() {
            if followed.insert(topic.id()) {
                tasks.spawn(async move {
                    let id = topic.id();
                    follow(out, topic).await;
                    id
                });
            }
        }
        tokio::select! {
            () = sleep(POLL_INTERVAL) => {}
            // Rejoining in another role ends the watch, so the topic must be picked up again.
            Some(Ok(id)) = tasks.join_next() => {
                followed.remove(&id);
                sleep(POLL_INTERVAL).await;
            }
        }
    }
}

async fn follow(out: Output, topic: Topic) {
    let Ok(mut watch) = topic.watch_events().await else {
        return;
    };
    while let Some(event) = watch.next().await {
        if is_reported(&event) {
            let message = Message::with_advice(&topic, watch.position(), &event).await;
            let name = text::one_line(topic.name());
            out.note(format!("{name}: {}", text::event(out, &message)));
        }
    }
}

/// The events that concern an operator. `osier watch` shows the rest.
fn is_reported(event: &Event) -> bool {
    let Event::Sync(event) = event else {
        return matches!(event, Event::Broken(_));
    };
    matches!(
        event,
        SyncEvent::SyncStarted { .. }
            | SyncEvent::HistorySynced(_)
            | SyncEvent::HistorySyncDegraded { .. }
            | SyncEvent::HistorySyncFailed { .. }
            | SyncEvent::HistoryTruncated { .. }
            | SyncEvent::Diverged { .. }
            | SyncEvent::AuthorForked { .. }
            | SyncEvent::Withdrawn { .. }
    )
}
