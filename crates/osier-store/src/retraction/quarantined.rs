//! Erases the text of entries that a node keeps outside its log (`RET-6`).

use osier_core::{Entry, EntryHash, NodeId, Retraction, Verified};
use redb::ReadableTable;

use super::{Authority, has_text, mark_unscrubbed};
use crate::{
    acl::quarantine,
    commit::topic_txn::TopicTxn,
    error::{Result, StoreError},
    log,
    maintenance::scrub,
    schema,
    store::Store,
};

impl Store {
    /// Moves the rows around those that have left the quarantine to fresh pages.
    pub(crate) fn rebuild_quarantine_pages(&self, doing: &'static str) -> Result<(), StoreError> {
        let is_due = self.read(doing, |txn| {
            Ok(txn.open_table(schema::waiting_due)?.first()?.is_some())
        })?;
        if !is_due {
            return Ok(());
        }
        self.write(doing, |txn| {
            let tables = &mut txn.tables;
            while let Some((key, _)) = tables.waiting_due.pop_first()? {
                let key = *key.value();
                scrub::rewrite_around(&mut tables.waiting, key..=key)?;
            }
            Ok(())
        })
    }
}

/// Applies a new record to its target and the values about that.
pub(super) fn apply(topic: &mut TopicTxn<'_, '_>, target: EntryHash, signer: NodeId) -> Result<()> {
    for place in quarantine::named_by(topic.tables, topic.no, target)? {
        // An older release removes an entry without its rows in `waiting_target`.
        let Some(entry) = quarantine::get(topic.tables, topic.no, &place)? else {
            continue;
        };
        let entry = log::trusted(entry)?;
        let authority = Authority::of(topic.tables, topic.no)?;
        if authority.removes(topic.tables, (target, signer), &entry)? {
            erase_quarantined(topic, &entry)?;
        }
    }
    Ok(())
}

pub(crate) fn erase_quarantined(topic: &mut TopicTxn<'_, '_>, entry: &Entry) -> Result<()> {
    if !has_text(entry) {
        return Ok(());
    }
    quarantine::remove(topic.tables, topic.no, entry)?;
    quarantine::set_aside(topic.tables, topic.no, &Retraction::erase(entry))?;
    mark_unscrubbed(topic)
}

/// An arriving entry as the quarantine may hold it.
pub(crate) fn without_retracted_text(
    topic: &mut TopicTxn<'_, '_>,
    entry: &Verified<Entry>,
) -> Result<Verified<Entry>> {
    if !has_text(entry) || !topic.tables.is_retracted(topic.no, entry)? {
        return Ok(entry.clone());
    }
    // The write-ahead log would have the text.
    topic.require_flush();
    Ok(Retraction::erase(entry))
}
