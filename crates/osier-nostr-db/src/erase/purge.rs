//! Drops the bodies of permanently hidden events from the log (`NOS-211`, `NOS-249`).
//!
//! A hidden copy is queued for dropping once its own topic hides it and implies its effects. Until
//! then it is *retained*: filed under each subject whose effects could change that, and reviewed
//! when one arrives.

use std::collections::BTreeSet;

use osier_core::DropReason;
use osier_nostr::{
    Effect, Effects, Event, EventId, EventKind, Hidden, Seconds, hidden_from_all,
    nip::{nip01::Version, nip09},
    read_item,
};
use osier_store::{ItemLocation, ItemSource};
use redb::{ReadableTable, ReadableTableMetadata, StorageError};

use crate::{
    erase::request::POSTDATED,
    error::{Cause, Context, EventDbError},
    index::EventIndex,
    layout::{
        key, meta,
        row::{self, damaged},
    },
    limit,
    query::{cursor::Window, view::EventView},
    write::{
        apply::EventWriter,
        topic_effect::{Action, Slot, TopicEffects},
    },
};

const DOING: &str = "drop hidden events of";

/// Whether a peer that never sees this event still reaches the same state, because a newer version,
/// an address deletion or a vanish request implies its effects.
fn effects_are_implied(
    event: &Event,
    effects: &TopicEffects<'_, '_>,
) -> Result<bool, StorageError> {
    match event.kind() {
        EventKind::VANISH => return Ok(false),
        EventKind::DELETION => return vanish_implies(event, effects),
        _ => {}
    }
    let Some(address) = event.address() else {
        return Ok(true);
    };
    let at = Some(event.created_at());
    let newest = effects.newest(&address)?;
    Ok(newest.is_some_and(|newest| newest != Version::of(event))
        || effects.address_deleted_until(&address)? >= at
        || effects.vanished_until(&event.pubkey())? >= at)
}

/// Whether a vanish request covers a deletion request and all its targets. A target that was never
/// seen may be dated after the vanish request, so that only the deletion hides it.
fn vanish_implies(request: &Event, effects: &TopicEffects<'_, '_>) -> Result<bool, StorageError> {
    let until = effects.vanished_until(&request.pubkey())?;
    for id in request.values("e").filter_map(EventId::from_hex) {
        let deletion = key::deletion(&id, &request.pubkey());
        let time = effects.tables.deleted_time.get(&deletion)?;
        if time.is_none_or(|time| until < Some(row::decode_until(*time.value()))) {
            return Ok(false);
        }
    }
    Ok(until >= Some(request.created_at()))
}

/// The event at a position, unless its text has left the log. It was verified on arrival.
pub(crate) fn held_event(
    items: &impl ItemSource,
    position: ItemLocation,
) -> Result<Option<Event>, redb::Error> {
    let item = items.item(position)?;
    Ok(item.and_then(|item| Some(read_item(&item).ok()?.trust_stored())))
}

/// Whether the text may go in the end although its effects are not implied. An expired request must
/// stay, or its targets could return.
fn may_go_later(event: &Event, reason: DropReason) -> bool {
    !event.kind().is_removal() || reason == DropReason::Vanished
}

impl EventWriter<'_> {
    /// Records that the batch's topic holds these effects of the event `id`.
    pub(crate) fn record_in_topic(
        &mut self,
        id: EventId,
        effects: &[Effect],
    ) -> Result<(), redb::Error> {
        let Some(topic) = self.topic else {
            return Ok(());
        };
        for (slot, until) in effects.iter().map(Slot::of) {
            let new = Version {
                created_at: until,
                id,
            };
            let old = slot.get(&self.tables, topic)?;
            if old.is_some_and(|old| !new.beats(&old)) {
                continue;
            }
            self.tables
                .topic_effect
                .insert(&slot.key(topic), &row::encode_version(&new))?;
            let since = match (slot.0, old) {
                // A key may have any number of retained events, so review each only once.
                (Action::Vanish, Some(old)) => old.created_at.after(1),
                _ => Seconds::ZERO,
            };
            if since <= until {
                self.to_review.push((slot.1, Window { since, until }));
            }
        }
        Ok(())
    }

    /// Purges all copies of an indexed event that has become hidden.
    pub(crate) fn purge_hidden(
        &mut self,
        event: &Event,
        hidden: Hidden,
    ) -> Result<(), redb::Error> {
        let positions = self.tables.positions(&event.id())?;
        self.purge_copies(event, hidden, &positions)
    }

    /// Queues each copy for [`EventIndex::drop_hidden`], or retains it.
    pub(crate) fn purge_copies(
        &mut self,
        event: &Event,
        hidden: Hidden,
        positions: &[ItemLocation],
    ) -> Result<(), redb::Error> {
        if hidden == Hidden::Removed {
            return self.queue_erasure(positions);
        }
        for owner in nip09::owners(event) {
            if self.tables.deletes_event(&event.id(), &owner)? {
                let deletion = key::deletion(&event.id(), &owner);
                let time = event.created_at().get().to_be_bytes();
                self.tables.deleted_time.insert(&deletion, &time)?;
            }
        }
        for position in positions {
            let effects = TopicEffects {
                tables: &self.tables,
                topic: position.topic,
            };
            let in_topic = match hidden {
                Hidden::Expired => Some(hidden),
                _ => hidden_from_all(event, &effects, self.purged)?,
            };
            match in_topic.and_then(Hidden::drop_reason) {
                Some(reason) if effects_are_implied(event, &effects)? => {
                    self.tables
                        .drop_queue
                        .insert(&key::position(position), &[reason.to_byte()])?;
                }
                Some(reason) if may_go_later(event, reason) => {
                    self.retain(event, position)?;
                    self.start_grace(position, reason)?;
                }
                _ => self.retain(event, position)?,
            }
        }
        Ok(())
    }

    /// Files a copy for review, and queues what hides it elsewhere for copying to its topic.
    fn retain(&mut self, event: &Event, position: &ItemLocation) -> Result<(), redb::Error> {
        for slot in Slot::affecting(event) {
            let key = key::retained(&slot.1, event.created_at(), key::position(position));
            self.tables.retained.insert(&key, ())?;
            if let Some(cause) = slot.missing_cause(&self.tables, position.topic, event)? {
                self.tables
                    .outbox
                    .insert(&key::outbox(position.topic, &cause), ())?;
            }
        }
        Ok(())
    }

    pub(crate) fn forget_retained(
        &mut self,
        event: &Event,
        position: &ItemLocation,
    ) -> Result<(), redb::Error> {
        if self.tables.retained.is_empty()? {
            return Ok(());
        }
        let subjects = Slot::affecting(event).into_iter().map(|slot| slot.1);
        for subject in subjects.chain([POSTDATED]) {
            let key = key::retained(&subject, event.created_at(), key::position(position));
            self.tables.retained.remove(&key)?;
        }
        Ok(())
    }

    /// Reconsiders the retained copies that the batch's effects reach.
    pub(crate) fn review_retained(&mut self) -> Result<(), redb::Error> {
        let mut positions = BTreeSet::new();
        for (subject, window) in std::mem::take(&mut self.to_review) {
            let from = key::retained(&subject, window.since, [0; 13]);
            let to = key::retained(&subject, window.until, [0xff; 13]);
            for row in self.tables.retained.range(&from..=&to)? {
                positions.insert(key::decode_retained(row?.0.value()));
            }
        }
        for position in positions {
            if self.items.is_offloaded(position.topic, position.lsn)? {
                self.review_later(&position)?;
                continue;
            }
            let Some(event) = held_event(self.items, position)? else {
                continue;
            };
            if let Some(hidden) = self.hidden(&event)? {
                self.forget_retained(&event, &position)?;
                self.purge_copies(&event, hidden, &[position])?;
            }
        }
        Ok(())
    }

    /// Why the event is permanently hidden, if it is.
    pub(crate) fn hidden(&self, event: &Event) -> Result<Option<Hidden>, redb::Error> {
        Ok(hidden_from_all(event, &self.tables, self.purged)?)
    }
}

impl EventIndex {
    /// Drops the queued bodies in bounded transactions and returns their number. The log keeps each
    /// one's hash and the reason.
    pub fn drop_hidden(&self) -> Result<u64, EventDbError> {
        let mut dropped = 0;
        loop {
            let chosen = self.next_to_drop().context(DOING)?;
            if chosen.is_empty() {
                return Ok(dropped);
            }
            dropped += self.drop_step(chosen).context(DOING)?;
        }
    }

    fn next_to_drop(&self) -> Result<Vec<(ItemLocation, DropReason)>, Cause> {
        let view = EventView::open(&self.db, &self.store)?;
        let mut chosen = Vec::new();
        let queue = &view.snapshot().tables.drop_queue;
        for row in queue.iter()?.take(limit::DROP_STEP_ITEMS) {
            let (position, why) = row?;
            let [why] = *why.value();
            let why = DropReason::from_byte(why).ok_or_else(|| damaged("a drop reason"))?;
            chosen.push((key::decode_position(position.value()), why));
        }
        Ok(chosen)
    }

    fn drop_step(&self, queued: Vec<(ItemLocation, DropReason)>) -> Result<u64, Cause> {
        let positions = queued
            .iter()
            .map(|(position, _)| (position.topic, position.lsn));
        let store = self.store.with_entries(positions)?;
        let dropped = store.drop_items(DOING, |txn, items| {
            let mut chosen = Vec::new();
            if !meta::is_current(txn, &self.db.state)? {
                return Ok(chosen);
            }
            let mut writer = EventWriter::new(&self.db, txn, items, None)?;
            for (position, why) in queued {
                // It may have left the queue since that was read.
                let key = key::position(&position);
                if writer.tables.drop_queue.remove(&key)?.is_none() {
                    continue;
                }
                if let Some(event) = held_event(items, position)? {
                    writer.forget_copy(&event, &position, false)?;
                }
                chosen.push((position, why));
            }
            Ok(chosen)
        });
        Ok(dropped?)
    }
}
