//! Deletion and vanish requests with a target in a topic that does not hold them (`NOS-213`).
//!
//! Peers that have only that topic keep serving the hidden event until the relay copies the cause.

use osier_core::TopicId;
use osier_nostr::{Effects, Event, EventId};
use osier_store::TopicNo;
use redb::ReadableTable;

use crate::{
    erase::{purge::held_event, request},
    error::{Cause, Context, EventDbError},
    index::EventIndex,
    layout::key,
    limit,
    query::view::{EventView, Snapshot},
    schema,
};

/// The head of the outbox, for one topic.
#[derive(Debug)]
pub struct OutboxBatch {
    /// `None` if the topic has been left.
    pub topic: Option<TopicId>,
    /// The requests that the topic still lacks.
    pub events: Vec<Event>,
    keys: Vec<[u8; 36]>,
}

impl EventIndex {
    /// The next batch, which stays in the outbox until it is [acknowledged](Self::acknowledge).
    /// With `skipped`, the first batch of a later topic.
    pub fn outbox(
        &self,
        skipped: Option<&OutboxBatch>,
    ) -> Result<Option<OutboxBatch>, EventDbError> {
        self.read_outbox(skipped).context("read the outbox of")
    }

    fn read_outbox(&self, skipped: Option<&OutboxBatch>) -> Result<Option<OutboxBatch>, Cause> {
        let view = EventView::open(&self.db, &self.store)?;
        let snapshot = view.snapshot();
        let end_of_skipped = skipped.and_then(|batch| batch.keys.first()).map(|first| {
            key::outbox(
                key::decode_outbox(first).0,
                &EventId::from_bytes([0xff; 32]),
            )
        });
        let from = end_of_skipped.unwrap_or([0; 36]);
        let mut keys = Vec::new();
        for row in snapshot
            .tables
            .outbox
            .range(&from..)?
            .take(limit::OUTBOX_STEP_EVENTS)
        {
            keys.push(*row?.0.value());
        }
        let Some((number, _)) = keys.first().map(key::decode_outbox) else {
            return Ok(None);
        };
        keys.retain(|key| key::decode_outbox(key).0 == number);
        let topics = self.topics(&snapshot.txn)?;
        let topic = topics
            .iter()
            .find(|(_, no)| *no == number)
            .map(|(id, _)| *id);
        let mut events = Vec::new();
        for (_, id) in keys.iter().map(key::decode_outbox) {
            events.extend(snapshot.request_to_copy(&id, number)?);
        }
        Ok(Some(OutboxBatch {
            topic,
            events,
            keys,
        }))
    }

    /// Queues stored requests for copying to a topic.
    pub fn enqueue(&self, topic: TopicId, requests: &[&Event]) -> Result<(), EventDbError> {
        let doing = "update the outbox of";
        let txn = self.store.begin_read().context(doing)?;
        let Some(number) = self.store.topic_number(&txn, &topic).context(doing)? else {
            return Ok(());
        };
        let queued = self.store.project(doing, |txn, _| {
            let mut outbox = txn.open_table(schema::outbox)?;
            for request in requests {
                outbox.insert(&key::outbox(number, &request.id()), ())?;
            }
            Ok(())
        });
        queued.context(doing)
    }

    pub fn acknowledge(&self, batch: &OutboxBatch) -> Result<(), EventDbError> {
        let doing = "update the outbox of";
        let removed = self.store.project(doing, |txn, _| {
            let mut outbox = txn.open_table(schema::outbox)?;
            for key in &batch.keys {
                outbox.remove(key)?;
            }
            Ok(())
        });
        removed.context(doing)
    }
}

impl Snapshot {
    /// The request with this id, if the topic lacks it and another one holds it.
    pub(crate) fn request_to_copy(
        &self,
        id: &EventId,
        topic: TopicNo,
    ) -> Result<Option<Event>, redb::Error> {
        let positions = request::positions(&self.txn, id)?;
        if positions.iter().all(|position| position.topic != topic)
            && let Some(position) = positions.first()
            && let Some(request) = held_event(&self.items, *position)?
            && !self.tables.removes(&request)?
        {
            return Ok(Some(request));
        }
        Ok(None)
    }
}
