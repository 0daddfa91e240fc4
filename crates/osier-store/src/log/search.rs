//! Finds the records that an older release has stored without listing them (`STO-207`).
//!
//! Each list of records has a table that says up to which position of a topic's log it is whole. An older
//! release does not advance that, so whatever it has appended is searched when the store opens.

use std::sync::Arc;

use osier_core::{Kind, TopicId};
use osier_view::Lsn;
use redb::{ReadableDatabase, Table, TableDefinition};

use crate::{
    commit::topic_txn::TopicTxn,
    error::{Cause, Result, StoreFault},
    log,
    retention::moderation,
    schema,
    schema::{
        Fixed, ReadTables, Tables, key,
        key::TopicNo,
        table::{Scan, counter},
    },
    store::Store,
    value,
};

impl Store {
    /// Lists moderation records and values. They share one table of positions, which every commit writes.
    pub(crate) fn search_records(&self) -> Result<()> {
        self.search_log(schema::records_searched, |topic, after| {
            moderation::search(topic, after)?;
            value::search::search(topic, after)?;
            let searched = &mut topic.tables.records_searched;
            finish(searched, topic.no, topic.stats.last)
        })
    }

    /// Calls `search` for each topic that has entries after the position in `searched`, with that position.
    /// Reads no log row unless an older release has written to the store.
    pub(crate) fn search_log(
        &self,
        searched: TableDefinition<'static, Fixed<4>, Fixed<8>>,
        search: fn(&mut TopicTxn<'_, '_>, Lsn) -> Result<()>,
    ) -> Result<()> {
        for (id, no, after) in self.unsearched(searched)? {
            let done = self.write_with(&mut *self.writer()?, |txn| {
                search(&mut TopicTxn::open(txn, id, no)?, after)
            });
            // Reads and `check` report damage, which must not keep the store from opening.
            match done.map_err(Cause::into_fault) {
                Ok(()) | Err(StoreFault::Damaged(_)) => {}
                Err(fault) => return Err(fault.into()),
            }
        }
        Ok(())
    }

    fn unsearched(
        &self,
        searched: TableDefinition<'static, Fixed<4>, Fixed<8>>,
    ) -> Result<Vec<(TopicId, TopicNo, Lsn)>> {
        let txn = Arc::new(self.inner.db.begin_read()?);
        let tables = ReadTables::lazy(&txn);
        let searched = txn.open_table(searched)?;
        let mut behind = Vec::new();
        for (id, no) in tables.numbers()? {
            let upto = Lsn::new(counter(&searched, &key::topic(no))?);
            if tables.stats(no).is_ok_and(|stats| upto < stats.last) {
                behind.push((id, no, upto));
            }
        }
        Ok(behind)
    }
}

/// Notes that the records from `first` to `last` are listed, unless that would skip entries. Replay
/// appends before the search has run.
pub(crate) fn advance(
    searched: &mut Table<'_, Fixed<4>, Fixed<8>>,
    no: TopicNo,
    (first, last): (Lsn, Lsn),
) -> Result<()> {
    if counter(searched, &key::topic(no))? + 1 == first.get() {
        finish(searched, no, last)?;
    }
    Ok(())
}

/// Notes that all records up to `last` are listed.
pub(crate) fn finish(
    searched: &mut Table<'_, Fixed<4>, Fixed<8>>,
    no: TopicNo,
    last: Lsn,
) -> Result<()> {
    searched.insert(&key::topic(no), &last.get().to_be_bytes())?;
    Ok(())
}

pub(crate) fn positions_of(
    tables: &Tables<'_>,
    no: TopicNo,
    kind: Kind,
    after: Lsn,
) -> Result<Vec<Lsn>> {
    let mut found = Vec::new();
    for row in tables.log.scan(log::after(no, after))? {
        let (key, row) = row?;
        if log::kind(row.value()) == Some(kind) {
            found.push(key::fields(key.value())?);
        }
    }
    Ok(found)
}
