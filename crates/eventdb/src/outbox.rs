//! Deletion and vanish requests with a target in a topic that does not hold them (`NOS-27`).
//!
//! Peers that have only that topic keep serving the hidden event until the relay copies the cause.

use osier_core::TopicId;
use osier_nostr::{Event, EventId};

use crate::{
    error::{Cause, Context, EventDbError},
    index::EventIndex,
    key, limit, schema,
    view::EventView,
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
            .range::<&[u8; 36]>(&from..)?
            .take(limit::OUTBOX_STEP_EVENTS)
        {
            keys.push(*row?.0.value());
        }
        let Some((number, _)) = keys.first().map(key::decode_outbox) else {
            return Ok(None);
        };
        keys.retain(|key| key::decode_outbox(key).0 == number);
        let topics = self.topics(&snapshot.txn)?;
        let topic = topics.iter().find(|it| it.1 == number).map(|it| it.0);
        let mut events = Vec::new();
        for (_, id) in keys.iter().map(key::decode_outbox) {
            let positions = snapshot.tables.positions(&id)?;
            if !positions.is_empty() && positions.iter().all(|it| it.topic != number) {
                events.push(snapshot.load(&id)?);
            }
        }
        Ok(Some(OutboxBatch {
            topic,
            events,
            keys,
        }))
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
