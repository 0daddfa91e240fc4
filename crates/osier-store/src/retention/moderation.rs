//! Lists the entries with moderation records. A ring keeps them below its floor, and a provider sends
//! them there, because a ban applies to events that are written long after it (`STO-12`, `SES-209`).

use osier_core::{EntryHash, Kind, OrderKey};
use osier_view::{Lsn, ViewError};

use crate::{
    commit::{Stored, topic_txn::TopicTxn},
    error::{Result, view},
    log,
    schema::{ReadTables, key, key::TopicNo, table::Scan},
};

/// The most such entries that a provider sends from below a floor: half of what a session can queue.
pub(crate) const SENT_MAX: usize = osier_view::limit::PLANNED_HASHES_MAX / 2;

/// Lists those that an older release has stored after `after`.
pub(crate) fn search(topic: &mut TopicTxn<'_, '_>, after: Lsn) -> Result<()> {
    for lsn in log::search::positions_of(topic.tables, topic.no, Kind::MODERATION, after)? {
        list(topic, lsn)?;
    }
    Ok(())
}

impl ReadTables {
    /// Fails if there are more than `max`. With only some of them, the client would show banned events.
    pub(crate) fn moderation_below(
        &self,
        no: TopicNo,
        floor: &OrderKey,
        max: usize,
    ) -> Result<Vec<EntryHash>, ViewError> {
        let doing = "listing moderation records for a replay node";
        let below = view(doing, || self.list_below(no, floor, max + 1))?;
        if below.len() > max {
            let cause = format!(
                "the topic has more than {max} entries with such records; give that node the role peer"
            );
            return Err(ViewError { doing, cause });
        }
        Ok(below)
    }

    fn list_below(&self, no: TopicNo, floor: &OrderKey, max: usize) -> Result<Vec<EntryHash>> {
        let mut below = Vec::new();
        for lsn in self.moderation_entry.keys::<Lsn>(key::prefix(no))? {
            let lsn = lsn?;
            // An older release removes an entry without its row.
            if !self.log.contains(&key::log(no, lsn))? {
                continue;
            }
            let place = self.order_key_at(no, lsn)?;
            if place < *floor {
                below.push(place.hash);
            }
            if below.len() == max {
                break;
            }
        }
        Ok(below)
    }
}

pub(crate) fn list_new(topic: &mut TopicTxn<'_, '_>, stored: &[Stored<'_>]) -> Result<()> {
    for &(lsn, entry) in stored {
        if entry.header().kind() == Kind::MODERATION {
            list(topic, lsn)?;
        }
    }
    Ok(())
}

fn list(topic: &mut TopicTxn<'_, '_>, lsn: Lsn) -> Result<()> {
    let key = key::log(topic.no, lsn);
    topic.tables.moderation_entry.insert(&key, ())?;
    Ok(())
}
