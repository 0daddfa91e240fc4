//! Applies the retractions that an older release has stored as entries of an unknown kind (`RET-7`).
//!
//! Commits note in `retraction_searched` how far they have listed a topic's records. An older
//! release does not, so whatever it has appended is searched when the store opens.

use osier_core::{EntryHash, Kind, NodeId, Retraction, TopicId};
use osier_session::Lsn;
use redb::ReadableDatabase;

use crate::{
    commit::topic_txn::TopicTxn,
    error::{Result, StoreFault},
    log,
    schema::{
        ReadTables, Tables, key,
        key::TopicNo,
        table::{Scan, counter},
    },
    store::{Store, WriteTxn},
};

impl Store {
    /// Reads no log row unless an older release has written to the store.
    pub(crate) fn search_retractions(&self) -> Result<()> {
        let tables = ReadTables::open(&self.inner.db.begin_read()?)?;
        let mut behind = Vec::new();
        for (topic, no) in tables.numbers()? {
            let searched = Lsn::new(counter(&tables.retraction_searched, &key::topic(no))?);
            if tables.stats(no).is_ok_and(|stats| searched < stats.last) {
                behind.push((topic, no, searched));
            }
        }
        drop(tables);
        for (topic, no, searched) in behind {
            let done = self.write_with(&mut *self.writer()?, |txn| {
                search(txn, (topic, no), searched)
            });
            // Reads and `check` report damage, which must not keep the store from opening.
            match done.map_err(crate::error::Cause::into_fault) {
                Ok(()) | Err(StoreFault::Damaged(_)) => {}
                Err(fault) => return Err(fault.into()),
            }
        }
        Ok(())
    }
}

/// Notes that the records from `first` to `last` are listed, unless that would skip entries. Replay
/// appends before the search has run.
pub(crate) fn advance(tables: &mut Tables<'_>, no: TopicNo, first: Lsn, last: Lsn) -> Result<()> {
    let table = &mut tables.retraction_searched;
    if counter(table, &key::topic(no))? + 1 == first.get() {
        table.insert(&key::topic(no), &last.get().to_be_bytes())?;
    }
    Ok(())
}

fn search(txn: &mut WriteTxn<'_>, (id, no): (TopicId, TopicNo), after: Lsn) -> Result<()> {
    let topic = &mut TopicTxn::open(txn, id, no)?;
    let tables = &mut *topic.tables;
    let mut found: Vec<Lsn> = Vec::new();
    for row in tables.log.scan(log::after(no, after))? {
        let (key, row) = row?;
        if log::kind(row.value()) == Some(Kind::RETRACTION) {
            found.push(key::fields(key.value())?);
        }
    }
    for lsn in found {
        let entry = log::trusted(tables.entry_at(no, lsn)?)?;
        if let Some(record) = Retraction::of(&entry) {
            let key = key::retraction(no, &record.target(), &entry.header().author(), lsn);
            tables.retraction.insert(&key, ())?;
        }
    }
    let last = topic.stats.last.get().to_be_bytes();
    tables.retraction_searched.insert(&key::topic(no), &last)?;

    // All records, because the older release may have stored the target of an earlier one.
    let records: Vec<(EntryHash, NodeId, Lsn)> = tables.retraction.rows(no, |key, ()| Ok(key))?;
    for (target, signer, lsn) in records {
        if topic.tables.log.contains(&key::log(no, lsn))? {
            super::apply(topic, target, signer)?;
        } else {
            let key = key::retraction(no, &target, &signer, lsn);
            topic.tables.retraction.remove(&key)?;
        }
    }
    Ok(())
}
