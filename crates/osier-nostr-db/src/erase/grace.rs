//! Drops hidden events that still have an effect, once they have had time to spread (`NOS-212`).
//!
//! These are an address's newest version, and the deletion requests of a vanished key. Their
//! authors asked for the text to go, but no proof of the effect is shorter than the text itself.

use osier_core::DropReason;
use osier_nostr::Seconds;
use osier_store::ItemLocation;
use redb::{ReadableTable, TableDefinition};

use crate::{
    error::{Cause, Context, EventDbError},
    index::EventIndex,
    layout::{key, meta},
    limit,
    schema::{self, open_if_exists},
    write::{apply::EventWriter, postdated::seconds_of},
};

/// The second from which a copy may be dropped and its position, to the reason.
const GRACE: TableDefinition<'static, &[u8; 21], &[u8; 1]> = TableDefinition::new("nostr_grace");

const DOING: &str = "release hidden events of";

impl EventWriter<'_> {
    pub(crate) fn start_grace(
        &self,
        position: &ItemLocation,
        why: DropReason,
    ) -> Result<(), redb::Error> {
        if let Some(time) = self.items.time(position.topic, position.lsn)? {
            let due = seconds_of(time).after(limit::SPREAD_S);
            let key = row_key(due, key::position(position));
            self.txn.open_table(GRACE)?.insert(&key, &[why.to_byte()])?;
        }
        Ok(())
    }
}

impl EventIndex {
    /// Queues the copies whose grace period is over for [`Self::drop_hidden`].
    pub fn end_grace(&self, now: Seconds) -> Result<(), EventDbError> {
        let last = row_key(now, [0xff; 13]);
        while self.has_due(&last).context(DOING)? {
            let step = self.store.project(DOING, |txn, _| {
                let mut grace = txn.open_table(GRACE)?;
                let mut queue = txn.open_table(schema::drop_queue)?;
                let due = grace.extract_if(..=&last, |_, _| true)?;
                for row in due.take(limit::PURGE_STEP_EVENTS) {
                    let (key, why) = row?;
                    queue.insert(&key::part::<13>(key.value(), 8), why.value())?;
                }
                // No rebuild could recompute their effects.
                meta::set_pruned(&mut txn.open_table(schema::meta)?)
            });
            step.context(DOING)?;
        }
        Ok(())
    }

    fn has_due(&self, last: &[u8; 21]) -> Result<bool, Cause> {
        let Some(grace) = open_if_exists(&self.store.begin_read()?, GRACE)? else {
            return Ok(false);
        };
        Ok(grace.first()?.is_some_and(|(key, _)| key.value() <= last))
    }
}

fn row_key(due: Seconds, position: [u8; 13]) -> [u8; 21] {
    key::concat(&[&due.get().to_be_bytes(), &position])
}
