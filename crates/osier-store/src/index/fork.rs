//! The index of forked authors (`STO-2`), which saves scanning all `head` rows for proofs.
//!
//! Stores written by older releases lack it. [`Store::list_forks`] backfills it in steps.

use std::{collections::BTreeSet, ops::Bound};

use osier_core::{Forks, NodeId, TopicId};
use redb::ReadableTable;

use crate::{
    error::{Cause, Result, StoreError},
    schema::{
        ReadTables, Tables, codec,
        codec::{Row, fixed},
        key,
        key::TopicNo,
        row::HeadRow,
        table::{Scan, counter},
    },
    store::Store,
};

/// Proofs that [`Store::forks`] returns. Further forks are only counted, because author keys are
/// free to create.
pub const FORKS_SHOWN_MAX: usize = 16;

/// Authors per backfill step, which blocks commits for a few milliseconds.
const STEP_AUTHORS: usize = 4096;

/// The `meta` key of the backfill cursor, the last `head` key visited.
const LISTED: &str = "forks listed";

/// The cursor of a finished backfill.
const ALL: [u8; 36] = [0xff; 36];

impl Store {
    /// A topic's forks, with up to [`FORKS_SHOWN_MAX`] proofs.
    pub fn forks(&self, topic: TopicId) -> Result<Forks, StoreError> {
        self.read_topic("read the forks of", topic, |tables, no| {
            let mut forks = Forks {
                more: counter(&tables.fork_count, &key::topic(no))?,
                ..Forks::default()
            };
            for key in tables.fork.keys(key::prefix(no))?.take(FORKS_SHOWN_MAX) {
                let author = key?;
                let fork = tables.head(no, &author)?.and_then(|head| head.fork);
                forks.shown.extend(fork.map(|fork| fork.proof(author)));
                forks.more = forks.more.saturating_sub(1);
            }
            Ok(forks)
        })
    }

    /// Runs one step of backfilling the fork index. Returns the topics in which it found forks, or
    /// `None` once the index is complete.
    pub fn list_forks(&self) -> Result<Option<Vec<TopicId>>, StoreError> {
        self.list_forks_of(STEP_AUTHORS)
    }

    pub(crate) fn list_forks_of(&self, authors: usize) -> Result<Option<Vec<TopicId>>, StoreError> {
        const DOING: &str = "list the forks of";
        if self.read(DOING, |txn| is_listed(&ReadTables::lazy(txn)))? {
            return Ok(None);
        }
        self.write(DOING, |txn| {
            let found = backfill(&mut txn.tables, authors)?;
            if found.is_empty() {
                return Ok(Some(Vec::new()));
            }
            let mut topics = txn.tables.numbers()?;
            topics.retain(|(_, no)| found.contains(no));
            Ok(Some(topics.into_iter().map(|(topic, _)| topic).collect()))
        })
    }
}

/// Visits the next authors and returns the topics with forks.
fn backfill(tables: &mut Tables<'_>, authors: usize) -> Result<BTreeSet<TopicNo>> {
    let from = match tables.meta.get(LISTED)? {
        Some(row) => Bound::Excluded(codec::decode("the fork cursor", row.value())?),
        None => Bound::Unbounded,
    };
    let keys: (Bound<[u8; 36]>, _) = (from, Bound::Unbounded);
    let mut forked = Vec::new();
    let mut reached = ALL;
    let mut seen = 0;
    for row in tables.head.scan(keys)?.take(authors) {
        let (key, row) = row?;
        reached = *key.value();
        seen += 1;
        if HeadRow::decode(row.value())?.fork.is_some() {
            forked.push(codec::decode::<(TopicNo, NodeId)>("head key", &reached)?);
        }
    }
    if seen < authors {
        reached = ALL;
    }
    for (no, author) in &forked {
        set(tables, *no, author, true)?;
    }
    tables.meta.insert(LISTED, reached.as_slice())?;
    Ok(forked.into_iter().map(|(no, _)| no).collect())
}

/// Whether the backfill has finished.
pub(crate) fn is_listed(tables: &ReadTables) -> Result<bool> {
    let cursor = tables.meta.get(LISTED)?;
    Ok(cursor.is_some_and(|row| row.value() == ALL))
}

/// Adds an author to the index or removes it.
pub(crate) fn set(
    tables: &mut Tables<'_>,
    no: TopicNo,
    author: &NodeId,
    forked: bool,
) -> Result<()> {
    let key = key::node(no, author);
    if tables.fork.contains(&key)? == forked {
        return Ok(());
    }
    let before = counter(&tables.fork_count, &key::topic(no))?;
    let now = if forked {
        tables.fork.insert(&key, ())?;
        before.checked_add(1)
    } else {
        tables.fork.remove(&key)?;
        before.checked_sub(1)
    };
    let count = now.ok_or(Cause::Damaged("the number of forks"))?;
    tables.fork_count.insert(&key::topic(no), &fixed(&count))?;
    Ok(())
}
