//! Checks the tables that lead hidden events out of the log and requests into other topics.

use std::collections::BTreeMap;

use osier_nostr::{
    Effect, Effects, Event, EventId,
    nip::{nip01::Version, nip09},
};
use osier_store::{ItemLocation, TopicNo};
use redb::{ReadableTable, ReadableTableMetadata};

use super::CheckReport;
use crate::{
    erase::request::{self, POSTDATED, REQUESTS},
    layout::{
        key::{self, Facet},
        row,
    },
    moderation::table::ERASE_QUEUE,
    query::view::Snapshot,
    schema::open_if_exists,
    write::topic_effect::{Action, Slot},
};

pub(super) struct PurgeChecker<'a> {
    snapshot: &'a Snapshot,
    topic_effects: BTreeMap<[u8; 21], Version>,
    // The rows that the log accounts for.
    retained: u64,
    requests: u64,
}

impl<'a> PurgeChecker<'a> {
    pub(super) fn new(snapshot: &'a Snapshot) -> Self {
        Self {
            snapshot,
            topic_effects: BTreeMap::new(),
            retained: 0,
            requests: 0,
        }
    }

    /// Takes in each valid copy, with its effects.
    pub(super) fn learn(
        &mut self,
        event: &Event,
        position: &ItemLocation,
        effects: &[Effect],
        report: &mut CheckReport,
    ) -> Result<(), redb::Error> {
        let id = event.id();
        for (slot, created_at) in effects.iter().map(Slot::of) {
            let new = Version { created_at, id };
            let best = self
                .topic_effects
                .entry(slot.key(position.topic))
                .or_insert(new);
            *best = new.min(*best);
        }
        if event.kind().is_removal() {
            self.requests += 1;
            if !request::positions(&self.snapshot.txn, &id)?.contains(position) {
                report.find("nostr_request", format!("{id:?} is missing"));
            }
        }
        Ok(())
    }

    pub(super) fn check_postdated(
        &mut self,
        event: &Event,
        position: &ItemLocation,
        report: &mut CheckReport,
    ) -> Result<(), redb::Error> {
        if !self.is_retained(vec![POSTDATED], event, position)? {
            report.find("nostr_retained", format!("{:?} is missing", event.id()));
        }
        Ok(())
    }

    /// A hidden copy must be queued for dropping, or retained with its causes on their way.
    pub(super) fn check_hidden(
        &mut self,
        event: &Event,
        position: &ItemLocation,
        report: &mut CheckReport,
    ) -> Result<(), redb::Error> {
        let tables = &self.snapshot.tables;
        let id = event.id();
        let slots = Slot::affecting(event);
        let is_retained =
            self.is_retained(slots.iter().map(|slot| slot.1).collect(), event, position)?;
        if tables.drop_queue.get(&key::position(position))?.is_some()
            || self.is_erasing(position)?
        {
            return Ok(());
        }
        if !is_retained {
            report.find("nostr_retained", format!("{id:?} would never be dropped"));
        }
        // The review writes the remaining rows.
        if self.snapshot.awaits_review(position)? {
            return Ok(());
        }
        for owner in nip09::owners(event).filter(|owner| nip09::may_delete(owner, event)) {
            let row = tables.deleted_time.get(&key::deletion(&id, &owner))?;
            let found = row.map(|row| row::decode_until(*row.value()));
            let expected = tables
                .deletes_event(&id, &owner)?
                .then_some(event.created_at());
            report.expect("nostr_deleted_time", &format!("{id:?}"), &found, &expected);
        }
        for slot in slots {
            if let Some(cause) = slot.missing_cause(tables, position.topic, event)?
                && !self.is_on_its_way(slot, &cause, position.topic)?
            {
                report.find("nostr_outbox", format!("{cause:?} is missing"));
            }
        }
        Ok(())
    }

    pub(super) fn is_erasing(&self, position: &ItemLocation) -> Result<bool, redb::Error> {
        let Some(queue) = open_if_exists(&self.snapshot.txn, ERASE_QUEUE)? else {
            return Ok(false);
        };
        Ok(queue.get(&key::position(position))?.is_some())
    }

    fn is_retained(
        &mut self,
        mut subjects: Vec<Facet>,
        event: &Event,
        position: &ItemLocation,
    ) -> Result<bool, redb::Error> {
        subjects.sort_unstable();
        subjects.dedup();
        let mut found = 0;
        for subject in &subjects {
            let key = key::retained(subject, event.created_at(), key::position(position));
            found += u64::from(self.snapshot.tables.retained.get(&key)?.is_some());
        }
        self.retained += found;
        Ok(found == subjects.len() as u64)
    }

    fn is_on_its_way(&self, slot: Slot, id: &EventId, topic: TopicNo) -> Result<bool, redb::Error> {
        let [from, to] = match slot.0 {
            // An earlier request of the same key may have been queued instead.
            Action::Vanish => [0, 0xff].map(|fill| EventId::from_bytes([fill; 32])),
            _ => [*id; 2],
        }
        .map(|id| key::outbox(topic, &id));
        let mut queued = self.snapshot.tables.outbox.range(&from..=&to)?;
        Ok(queued.next().is_some() || self.snapshot.request_to_copy(id, topic)?.is_none())
    }

    /// Compares the topics' effects, and detects extra rows. A `pruned` log allows for more.
    pub(super) fn finish(&self, pruned: bool, report: &mut CheckReport) -> Result<(), redb::Error> {
        let Snapshot { tables, txn, .. } = self.snapshot;
        for (key, expected) in &self.topic_effects {
            let found = tables
                .topic_effect
                .get(key)?
                .map(|row| row::decode_version(row.value()));
            if !(pruned && found.is_some_and(|found| found.beats(expected))) {
                report.expect("nostr_topic_effect", "an effect", &found, &Some(*expected));
            }
        }
        for row in tables.deleted_time.iter()? {
            let found = tables.deleted.get(row?.0.value())?.is_some();
            report.expect("nostr_deleted_time", "a row's deletion", &found, &true);
        }
        // Offloaded copies can leave without a text by which to find their rows.
        if self.snapshot.offloaded.is_some() {
            return Ok(());
        }
        let requests = match open_if_exists(txn, REQUESTS)? {
            Some(table) => table.len()?,
            None => 0,
        };
        let rows = "number of rows";
        report.expect("nostr_request", rows, &requests, &self.requests);
        report.expect(
            "nostr_retained",
            rows,
            &tables.retained.len()?,
            &self.retained,
        );
        if pruned {
            return Ok(());
        }
        let effects = self.topic_effects.len() as u64;
        report.expect(
            "nostr_topic_effect",
            rows,
            &tables.topic_effect.len()?,
            &effects,
        );
        for row in tables.outbox.iter()? {
            let (_, id) = key::decode_outbox(row?.0.value());
            if request::positions(txn, &id)?.is_empty() {
                report.find("nostr_outbox", format!("{id:?} is not a known request"));
            }
        }
        Ok(())
    }
}
