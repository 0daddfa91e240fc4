//! Which authors of a topic have forked (`STO-2`). The proof is in the author's `head` row; the
//! rows here say who has one, so that reading a topic's forks does not cost a pass over all of its
//! authors.
//!
//! A store that an older release has written has the proofs, but not these rows.
//! [`Store::list_forks`] adds them once, in steps, after the store was opened.

use std::{collections::BTreeSet, ops::Bound};

use osier_core::{ForkProof, Forks, NodeId, TopicId};
use redb::ReadableTable;

use crate::{
    error::{Cause, StoreError},
    key::{self, TopicNo},
    row::HeadRow,
    schema::{ReadTables, Tables},
    store::Store,
    topic,
};

/// Forks that [`Store::forks`] gives: enough to see who it is. Anybody can make as many authors in
/// an open topic as he likes. Over it: counted only.
pub const FORKS_SHOWN_MAX: usize = 16;

/// Authors that one step of [`Store::list_forks`] looks at: some milliseconds, for which commits
/// wait.
const STEP_AUTHORS: usize = 4096;

/// The name in `meta` of the last `head` key that [`Store::list_forks`] has looked at.
const LISTED: &str = "forks listed";

/// What [`LISTED`] is once every author was looked at.
const ALL: [u8; 36] = [0xff; 36];

impl Store {
    /// Who has forked in a topic, at most [`FORKS_SHOWN_MAX`] of them with their proofs. Reads no
    /// more than it gives.
    ///
    /// # Errors
    /// Our disk is at fault.
    pub fn forks(&self, topic: TopicId) -> Result<Forks, StoreError> {
        self.read("read the forks of", |txn| {
            let tables = ReadTables::open(txn)?;
            match topic::number(&tables.topic_number, &topic)? {
                Some(no) => read(&tables, no),
                None => Ok(Forks::default()),
            }
        })
    }

    /// Adds what an older release has not written: which authors have forked. One step; gives the
    /// topics in which it has found some, and none once every author was looked at.
    ///
    /// # Errors
    /// Our disk is at fault.
    pub fn list_forks(&self) -> Result<Option<Vec<TopicId>>, StoreError> {
        self.list_forks_of(STEP_AUTHORS)
    }

    pub(crate) fn list_forks_of(&self, authors: usize) -> Result<Option<Vec<TopicId>>, StoreError> {
        const DOING: &str = "list the forks of";
        if self.read(DOING, |txn| is_listed(&ReadTables::open(txn)?.meta))? {
            return Ok(None);
        }
        self.write(DOING, |writing| {
            let mut tables = Tables::open(writing.txn)?;
            let found = step(&mut tables, authors)?;
            if found.is_empty() {
                return Ok(Some(Vec::new()));
            }
            let mut topics = topic::numbers(&tables.topic_number)?;
            topics.retain(|(_, no)| found.contains(no));
            Ok(Some(topics.into_iter().map(|(topic, _)| topic).collect()))
        })
    }
}

/// Looks at the next authors; topics with authors who have forked.
fn step(tables: &mut Tables<'_>, authors: usize) -> Result<BTreeSet<TopicNo>, Cause> {
    let last = tables.meta.get(LISTED)?;
    let last: Option<[u8; 36]> = last
        .map(|row| row.value().try_into())
        .transpose()
        .map_err(|_| Cause::damaged("how far forks are listed"))?;
    let from = last.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
    let (mut forked, mut reached, mut seen) = (Vec::new(), ALL, 0);
    for row in tables
        .head
        .range::<&[u8; 36]>((from, Bound::Unbounded))?
        .take(authors)
    {
        let (key, row) = row?;
        reached = *key.value();
        seen += 1;
        if HeadRow::decode(row.value())?.fork.is_some() {
            forked.push((key::topic_of_node(&reached), key::node_of(&reached)));
        }
    }
    if seen < authors {
        reached = ALL;
    }
    for (no, author) in &forked {
        note(tables, *no, author, true)?;
    }
    tables.meta.insert(LISTED, reached.as_slice())?;
    Ok(forked.into_iter().map(|(no, _)| no).collect())
}

/// Whether every author who has forked has a row.
pub(crate) fn is_listed(
    meta: &impl ReadableTable<&'static str, &'static [u8]>,
) -> Result<bool, Cause> {
    Ok(meta.get(LISTED)?.is_some_and(|row| row.value() == ALL))
}

/// Notes whether an author has forked, as its `head` row says.
pub(crate) fn note(
    tables: &mut Tables<'_>,
    no: TopicNo,
    author: &NodeId,
    forked: bool,
) -> Result<(), Cause> {
    let key = key::node(no, author);
    if tables.fork.get(&key)?.is_some() == forked {
        return Ok(());
    }
    let before = count(&tables.fork_count, no)?;
    let now = if forked {
        tables.fork.insert(&key, ())?;
        before.checked_add(1)
    } else {
        tables.fork.remove(&key)?;
        before.checked_sub(1)
    };
    let now = now.ok_or(Cause::damaged("the number of forks"))?;
    tables
        .fork_count
        .insert(&key::topic(no), &now.to_be_bytes())?;
    Ok(())
}

/// How many authors of a topic have forked.
pub(crate) fn count(
    table: &impl ReadableTable<&'static [u8; 4], &'static [u8; 8]>,
    no: TopicNo,
) -> Result<u64, Cause> {
    let row = table.get(&key::topic(no))?;
    Ok(row.map_or(0, |row| u64::from_be_bytes(*row.value())))
}

fn read(tables: &ReadTables, no: TopicNo) -> Result<Forks, Cause> {
    let from = key::node(no, &NodeId::NOBODY);
    let to = key::node(no, &NodeId::from_bytes([0xff; 32]));
    let mut forks = Forks::default();
    let mut seen = 0;
    let rows = tables.fork.range::<&[u8; 36]>(&from..=&to)?;
    for row in rows.take(FORKS_SHOWN_MAX) {
        let key = *row?.0.value();
        seen += 1;
        let head = tables.head.get(&key)?;
        let head = head.map(|row| HeadRow::decode(row.value())).transpose()?;
        forks
            .shown
            .extend(head.and_then(|row| row.fork).map(|fork| ForkProof {
                author: key::node_of(&key),
                seq: fork.seq,
                first: fork.first,
                second: fork.second,
            }));
    }
    forks.more = count(&tables.fork_count, no)?.saturating_sub(seen);
    Ok(forks)
}
