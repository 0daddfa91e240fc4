//! Logs each topic's notable sync events to standard error while the node runs.

use std::{collections::BTreeSet, time::Duration};

use osier::{Event, NodeId, Osier, SyncEvent, Topic};
use osier_api::Message;
use tokio::{
    task::JoinSet,
    time::{MissedTickBehavior, interval, sleep},
};

use crate::{output::Output, text};

/// The pause before the topics are listed again, which also batches many changes.
const RELIST_DELAY: Duration = Duration::from_secs(1);

/// No event reports a duplicate key, so each topic is asked. Rarely, because a node may have many.
const DUPLICATE_CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// Follows all current and future topics until dropped.
pub(super) async fn follow_all(out: Output, osier: Osier) {
    let mut followed = BTreeSet::new();
    let mut tasks = JoinSet::new();
    let mut changes = osier.topic_changes();
    loop {
        for topic in osier.topics().unwrap_or_default() {
            if followed.insert(topic.id()) {
                let me = osier.id();
                tasks.spawn(async move {
                    let id = topic.id();
                    follow(out, me, topic).await;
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

async fn follow(out: Output, me: NodeId, topic: Topic) {
    let Ok(mut watch) = topic.watch_events().await else {
        return;
    };
    let name = text::one_line(topic.name());
    let mut has_duplicate = false;
    let mut checks = interval(DUPLICATE_CHECK_INTERVAL);
    checks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            event = watch.next() => {
                let Some(event) = event else { return };
                if !is_reported(&event) {
                    continue;
                }
                let at = watch.cursor();
                let detail = watch.completion();
                let message = Message::read(&topic, me, at, detail, &event).await;
                out.note(format!("{name}: {}", text::event(out, &message)));
            }
            _ = checks.tick() => {}
        }
        let had_duplicate = has_duplicate;
        has_duplicate = topic
            .completion()
            .await
            .is_some_and(|completion| completion.has_duplicate);
        if has_duplicate && !had_duplicate {
            tracing::warn!(topic = name, "{}", osier_api::DUPLICATE_KEY);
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
