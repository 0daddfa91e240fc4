//! Copies events into the topics where they hide something (`NOS-27`), so that nodes with only
//! those topics hide it too.

use osier::{Fault, Kind, Osier, Topic, TopicId};
use osier_eventdb::EventIndex;
use osier_nostr::{Event, bodies};
use tokio::task::block_in_place;

use crate::{error::RelayError, target::Target};

/// Copies the deletion and vanish requests among new events to every other route's topic, which may
/// hold targets that this node has pruned or not yet received.
pub(crate) async fn to_routes(target: &Target, events: &[Event]) -> osier::Result<()> {
    for topic in target.topics().filter(|it| target.routes_to(it.id())) {
        let is_needed = |it: &&Event| it.kind().is_removal() && target.of(it) != Some(topic.id());
        copy(topic, events.iter().filter(is_needed).collect()).await?;
    }
    Ok(())
}

/// Empties the index's outbox. This covers events that were synced or imported, and late targets.
pub(crate) async fn drain_outbox(
    osier: &Osier,
    index: &EventIndex,
    target: &Target,
) -> Result<(), RelayError> {
    while let Some(batch) = block_in_place(|| index.outbox())? {
        match batch.topic.map(|id| osier.topic(id)) {
            Some(Ok(topic)) => {
                let events = batch
                    .events
                    .iter()
                    .filter(|(event, from)| may_copy(target, event, from, topic.id()));
                copy(&topic, events.map(|(event, _)| event).collect()).await?;
            }
            Some(Err(error)) if error.fault() != Fault::Unknown => return Err(error.into()),
            // The topic has been left.
            _ => {}
        }
        block_in_place(|| index.acknowledge(&batch))?;
    }
    Ok(())
}

/// A newer version has content that may be private to its topic. It only crosses between topics
/// that the operator has connected by routes.
fn may_copy(target: &Target, event: &Event, from: &[TopicId], to: TopicId) -> bool {
    event.kind().is_removal() || target.routes_to(to) && from.iter().any(|it| target.routes_to(*it))
}

/// Fails only if a retry can help: one read-only topic must not hold up the others.
async fn copy(topic: &Topic, events: Vec<&Event>) -> osier::Result<()> {
    if events.is_empty() {
        return Ok(());
    }
    match topic.publish_entries(Kind::NOSTR, bodies(events)).await {
        Err(error) if matches!(error.fault(), Fault::Caller | Fault::Unknown) => {
            let topic = topic.name();
            tracing::warn!(%error, topic, "cannot pass on a removal; the topic keeps its target");
            Ok(())
        }
        written => written.map(drop),
    }
}
