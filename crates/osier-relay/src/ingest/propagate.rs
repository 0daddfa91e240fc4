//! Copies deletion and vanish requests into the topics of their targets (`NOS-213`), so that nodes
//! with only those topics honour them too.

use osier::{Fault, Kind, Osier, Role, Topic};
use osier_nostr::{Event, bodies};
use osier_nostr_db::EventIndex;
use tokio::task::block_in_place;

use crate::{error::RelayError, ingest::target::Target};

/// Copies the deletion and vanish requests among newly stored events to every other route's topic,
/// which may hold targets that this node has pruned or not yet received.
///
/// A failed copy goes to the outbox. The sender could not repeat it, since the request is now a
/// duplicate.
pub(crate) async fn to_routes(index: &EventIndex, target: &Target, events: &[&Event]) {
    for topic in target.topics().filter(|topic| target.routes_to(topic.id())) {
        let is_needed =
            |event: &&Event| event.kind().is_removal() && target.of(event) != Some(topic.id());
        let requests: Vec<&Event> = events.iter().copied().filter(is_needed).collect();
        if !matches!(copy(topic, requests.clone()).await, Ok(true))
            && let Err(error) = block_in_place(|| index.enqueue(topic.id(), &requests))
        {
            tracing::error!(%error, topic = topic.name(), "cannot copy or queue a removal");
        }
    }
}

/// Empties the index's outbox. This covers events that were synced or imported, and late targets.
pub(crate) async fn drain_outbox(osier: &Osier, index: &EventIndex) -> Result<(), RelayError> {
    let mut skipped = None;
    while let Some(batch) = block_in_place(|| index.outbox(skipped.as_ref()))? {
        let is_settled = match batch.topic.map(|id| osier.topic(id)) {
            Some(Ok(topic)) => copy(&topic, batch.events.iter().collect()).await?,
            Some(Err(error)) if error.fault() != Fault::Unknown => return Err(error.into()),
            // The topic has been left.
            _ => true,
        };
        if is_settled {
            block_in_place(|| index.acknowledge(&batch))?;
        } else {
            // It stays queued, because this node may yet get a grant.
            skipped = Some(batch);
        }
    }
    Ok(())
}

/// Writes records again for the nodes that have taken an event which those records hide (`NOS-261`).
pub(crate) async fn repeat_records(osier: &Osier, index: &EventIndex) -> Result<(), RelayError> {
    for (id, record) in block_in_place(|| index.take_repeats())? {
        // One copy is enough, so members leave it to the archives.
        if let Ok(topic) = osier.topic(id)
            && topic.role() != Role::Peer
            && !osier
                .store()?
                .omits_entries(id)
                .map_err(osier::Error::from)?
        {
            copy(&topic, vec![&record]).await?;
        }
    }
    Ok(())
}

/// Returns false if the topic refuses the write: a read-only one must not hold up the others.
async fn copy(topic: &Topic, events: Vec<&Event>) -> osier::Result<bool> {
    if events.is_empty() {
        return Ok(true);
    }
    match topic.publish_entries(Kind::NOSTR, bodies(events)).await {
        Err(error) if matches!(error.fault(), Fault::Caller | Fault::Unknown) => {
            tracing::debug!(%error, topic = topic.name(), "cannot copy a removal yet");
            Ok(false)
        }
        written => written.map(|_| true),
    }
}
