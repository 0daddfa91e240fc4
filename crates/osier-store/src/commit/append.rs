//! Appends entries to the log. Each table is written in key order, for page locality.

use std::{borrow::Cow, ops::Bound};

use super::Stored;
use crate::{
    commit::topic_txn::TopicTxn, error::Result, log, log::missing_text, retention, retraction,
    schema::key, value,
};

/// Appends entries with consecutive positions. The text of a retracted one is never written, and
/// no projection sees it.
pub(crate) fn append(topic: &mut TopicTxn<'_, '_>, stored: &[Stored<'_>]) -> Result<()> {
    let (Some(&(first, _)), Some(&(last, _))) = (stored.first(), stored.last()) else {
        return Ok(());
    };
    let retracted = retraction::before_append(topic, stored)?;
    let mut stored = Cow::Borrowed(stored);
    for (at, entry) in &retracted {
        stored.to_mut()[*at].1 = entry;
    }
    write(topic, &stored)?;
    for (at, entry) in &retracted {
        retraction::excuse_text(topic.tables, topic.no, stored[*at].0, entry)?;
    }
    for &(lsn, entry) in &*stored {
        value::index(topic.tables, topic.no, lsn, entry)?;
    }
    retention::moderation::list_new(topic, &stored)?;
    let tables = &mut *topic.tables;
    log::search::advance(&mut tables.records_searched, topic.no, (first, last))?;
    log::search::advance(&mut tables.retraction_searched, topic.no, (first, last))
}

/// Writes `log`, `body`, `by_hash`, `chain` and `missing_text`, then notifies the projections.
fn write(topic: &mut TopicTxn<'_, '_>, stored: &[Stored<'_>]) -> Result<()> {
    let no = topic.no;
    let tables = &mut *topic.tables;
    let mut by_hash = Vec::with_capacity(stored.len());
    let mut chain = Vec::with_capacity(stored.len());
    let mut row = Vec::new();
    // A cursor at the end of the topic's log fills pages instead of splitting them.
    let end = key::log(no, topic.stats.last);
    let mut cursor = tables.log.lower_bound_mut(Bound::Included(&end))?;
    for &(lsn, entry) in stored {
        if log::encode(entry, &mut row) {
            log::write_body(&mut tables.body, no, lsn, entry)?;
        }
        cursor.insert_before(&key::log(no, lsn), row.as_slice())?;
        let header = entry.header();
        let author = topic.authors[&header.author()].row.number;
        by_hash.push(key::by_hash(no, &entry.hash(), lsn));
        chain.push(key::chain(no, author, header.seq().get(), lsn));
        topic.stats.set.insert(&entry.hash());
    }
    cursor.close()?;
    for &(lsn, entry) in stored {
        missing_text::note(tables, no, lsn, entry)?;
    }
    by_hash.sort_unstable();
    chain.sort_unstable();
    for key in &by_hash {
        tables.by_hash.insert(key, ())?;
    }
    for key in &chain {
        tables.chain.insert(key, ())?;
    }
    for projection in topic.store.projections() {
        projection.stored(&topic.log_change(), stored)?;
    }
    Ok(())
}
