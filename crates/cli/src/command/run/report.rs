//! Logs each topic's notable sync events to standard error while the node runs.

use std::{collections::BTreeSet, time::Duration};

use osier::{Event, Osier, SyncEvent, Topic};
use osier_api::Message;
use tokio::{task::JoinSet, time::sleep};

use crate::{output::Output, text};

/// The pause before the topics are listed again, which also batches many changes.
const RELIST_DELAY: Duration = Duration::from_secs(1);

/// Follows all current and future topics until dropped.
pub(super) async fn follow_all(out: Output, osier: Osier) {
    let mut followed = BTreeSet::new();
    let mut tasks = JoinSet::new();
    let mut changes = osier.topic_changes();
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
            Ok(()) = changes.changed() => {}
            // Rejoining in another role ends the watch, so the topic must be picked up again.
            Some(Ok(id)) = tasks.join_next() => {
                followed.remove(&id);
            }
            else => return,
        }
        sleep(RELIST_DELAY).await;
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
