//! Applies the retractions that an older release has stored as entries of an unknown kind (`RET-7`).

use osier_core::{EntryHash, Kind, NodeId, Retraction};
use osier_view::Lsn;

use crate::{
    commit::topic_txn::TopicTxn,
    error::Result,
    log, schema,
    schema::{key, table::Scan},
    store::Store,
};

impl Store {
    pub(crate) fn search_retractions(&self) -> Result<()> {
        self.search_log(schema::retraction_searched, list_and_apply)
    }
}

fn list_and_apply(topic: &mut TopicTxn<'_, '_>, after: Lsn) -> Result<()> {
    let no = topic.no;
    let tables = &mut *topic.tables;
    for lsn in log::search::positions_of(tables, no, Kind::RETRACTION, after)? {
        let entry = log::trusted(tables.entry_at(no, lsn)?)?;
        if let Some(record) = Retraction::of(&entry) {
            let key = key::retraction(no, &record.target(), &entry.header().author(), lsn);
            tables.retraction.insert(&key, ())?;
        }
    }
    log::search::finish(&mut tables.retraction_searched, no, topic.stats.last)?;
    apply_all(topic)
}

/// Applies all records, because the older release may have stored the target of an earlier one.
pub(crate) fn apply_all(topic: &mut TopicTxn<'_, '_>) -> Result<()> {
    let no = topic.no;
    let records = &topic.tables.retraction;
    let records: Vec<(EntryHash, NodeId, Lsn)> = records.rows(no, |key, ()| Ok(key))?;
    let mut applied = None;
    for (target, signer, lsn) in records {
        if !topic.tables.log.contains(&key::log(no, lsn))? {
            let key = key::retraction(no, &target, &signer, lsn);
            topic.tables.retraction.remove(&key)?;
        } else if applied.replace((target, signer)) != Some((target, signer)) {
            super::apply(topic, target, signer)?;
        }
    }
    Ok(())
}
