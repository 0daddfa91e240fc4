//! Items that arrived without their bytes, and how a later copy fills them in (`CMP-43`).
//!
//! Only the sender says why it dropped an item, so its absence here is unconfirmed. Items that this
//! node dropped itself are not listed, and are never filled in.
//!
//! ```text
//! topic, lsn   the numbers of that entry's missing items, two bytes each
//! topic, 0     how many items the topic lacks, eight bytes
//! 0, 0         present once the logs of an older release have been searched
//! ```

use std::sync::Arc;

use osier_core::{Entry, EntryHash, Verified, WireEntry};
use osier_view::{Lsn, MissingText};
use redb::{ReadableDatabase, ReadableTable};

use crate::{
    commit::{append::append, batch::InsertOutcome, topic_txn::TopicTxn},
    error::Result,
    index::{hole, hole::Missing},
    log,
    schema::{
        ReadTables, TableSet, Tables, Transaction, codec, key,
        key::TopicNo,
        table::{Scan, remove_range},
    },
    store::Store,
};

const WHAT: &str = "missing_text row";

impl<T: Transaction> TableSet<T> {
    pub(crate) fn missing_text(&self, no: TopicNo) -> Result<MissingText> {
        let items = self.missing_count(no)?;
        let last = self.missing_text.keys(key::prefix(no))?.next_back();
        Ok(MissingText {
            items,
            last: last.transpose()?.unwrap_or(Lsn::START),
        })
    }

    /// The numbers of an entry's missing items.
    pub(crate) fn missing_items(&self, no: TopicNo, lsn: Lsn) -> Result<Vec<u16>> {
        let Some(row) = self.missing_text.get(&key::log(no, lsn))? else {
            return Ok(Vec::new());
        };
        let numbers = row.value().chunks(2);
        numbers.map(|number| codec::decode(WHAT, number)).collect()
    }

    pub(crate) fn missing_text_after(
        &self,
        no: TopicNo,
        after: Lsn,
        max: usize,
    ) -> Result<Vec<(Lsn, EntryHash)>> {
        let positions = self.missing_text.keys::<Lsn>(log::after(no, after))?;
        let with_hash = |lsn| Ok((lsn, self.hash_at(no, lsn)?));
        positions.take(max).map(|lsn| with_hash(lsn?)).collect()
    }

    pub(crate) fn missing_count(&self, no: TopicNo) -> Result<u64> {
        let row = self.missing_text.get(&key::log(no, Lsn::START))?;
        match row {
            Some(row) => codec::decode(WHAT, row.value()),
            None => Ok(0),
        }
    }
}

/// Replaces the list of an entry's missing items.
pub(crate) fn set(tables: &mut Tables<'_>, no: TopicNo, lsn: Lsn, items: &[u16]) -> Result<()> {
    let before = tables.missing_items(no, lsn)?.len() as u64;
    if before == 0 && items.is_empty() {
        return Ok(());
    }
    let count = tables.missing_count(no)?.saturating_sub(before) + items.len() as u64;
    let table = &mut tables.missing_text;
    table.insert(&key::log(no, Lsn::START), count.to_be_bytes().as_slice())?;
    if items.is_empty() {
        table.remove(&key::log(no, lsn))?;
    } else {
        let row: Vec<u8> = items.iter().flat_map(|item| item.to_be_bytes()).collect();
        table.insert(&key::log(no, lsn), row.as_slice())?;
    }
    Ok(())
}

/// Lists the items that a new entry lacks.
pub(crate) fn note(tables: &mut Tables<'_>, no: TopicNo, lsn: Lsn, entry: &Entry) -> Result<()> {
    if entry.has_all_text() {
        return Ok(());
    }
    let items = entry.items().iter().zip(0..);
    let missing = items.filter(|(item, _)| item.bytes().is_none());
    let missing: Vec<u16> = missing.map(|(_, number)| number).collect();
    set(tables, no, lsn, &missing)
}

/// Takes missing text from the batch's duplicates. An entry that gains some becomes `New` again.
pub(crate) fn fill(
    topic: &mut TopicTxn<'_, '_>,
    entries: &[Verified<Entry>],
    outcomes: &mut [(EntryHash, InsertOutcome)],
) -> Result<()> {
    if topic.tables.missing_count(topic.no)? == 0 {
        return Ok(());
    }
    for (copy, (hash, outcome)) in entries.iter().zip(outcomes) {
        if *outcome == InsertOutcome::Duplicate
            && let Some(lsn) = topic.tables.find(topic.no, hash)?
            && let Some(moved_to) = fill_entry(topic, lsn, copy)?
        {
            *outcome = InsertOutcome::New(moved_to);
        }
    }
    Ok(())
}

fn fill_entry(topic: &mut TopicTxn<'_, '_>, lsn: Lsn, copy: &Entry) -> Result<Option<Lsn>> {
    let missing = topic.tables.missing_items(topic.no, lsn)?.into_iter();
    let (found, mut still_missing): (Vec<u16>, Vec<u16>) =
        missing.partition(|number| copy.has_text(*number));
    if found.is_empty() {
        return Ok(None);
    }
    let Some(stored) = stored_copy(topic, lsn, copy)? else {
        return Ok(None);
    };
    let mut items = log::trusted(stored.clone())?.items().to_vec();
    for number in found.into_iter().map(usize::from) {
        items[number] = copy.items()[number].clone();
    }
    let filled = WireEntry::from_parts(copy.header_bytes().clone(), &copy.signature(), items);
    // Parsing fails if the author's header lies about the length of its items.
    let Ok(filled) = log::trusted(filled) else {
        return Ok(None);
    };
    let moved_to = move_to_end(topic, (lsn, stored), &filled)?;
    // A value that has gained its label may turn out to be retracted.
    let listed = topic.tables.missing_items(topic.no, moved_to)?;
    still_missing.retain(|number| listed.contains(number));
    set(topic.tables, topic.no, moved_to, &still_missing)?;
    Ok(Some(moved_to))
}

/// The entry as it is stored, unless some of its text is offloaded. A commit must not need the
/// bucket, and projections do not expect offloaded items to move.
fn stored_copy(topic: &TopicTxn<'_, '_>, lsn: Lsn, copy: &Entry) -> Result<Option<WireEntry>> {
    let Some(stub) = topic.tables.stub_at(topic.no, lsn)? else {
        return topic.tables.local_entry_at(topic.no, lsn);
    };
    let has_no_text = stub.gone.len() == copy.items().len();
    Ok(has_no_text.then(|| stub.restore(copy)))
}

/// Gives an entry a new position. Watchers, indexes and uploads follow the log, so they all get the
/// text without knowing of this. The set, the tips and the range order do not change.
fn move_to_end(
    topic: &mut TopicTxn<'_, '_>,
    (from, stored): (Lsn, WireEntry),
    entry: &Verified<Entry>,
) -> Result<Lsn> {
    let no = topic.no;
    let header = entry.header();
    let hash = entry.hash();
    topic.remove_rows(from, header, &hash)?;
    topic.report_dropped(&[(from, stored)], false)?;
    topic.stats.last = Lsn::new(topic.stats.last.get() + 1);
    let to = topic.stats.last;
    append(topic, &[(to, entry)])?;
    // A pruned topic's hole counts only the referrers from some position on, which now include this
    // one.
    let mut uncounted = Missing::default();
    for link in hole::links(header) {
        let row: Option<crate::schema::row::HoleRow> =
            topic.tables.hole.row(&key::hole(no, &link))?;
        if row.is_some_and(|row| row.since > from) {
            uncounted.add(link, to, header);
        }
    }
    uncounted.open_holes(topic)?;
    Ok(to)
}

/// Marks a new store, whose logs need no search.
pub(crate) fn mark_listed(tables: &mut Tables<'_>) -> Result<()> {
    let key = key::log(TopicNo::UNKNOWN, Lsn::START);
    tables
        .missing_text
        .insert(&key, 0_u64.to_be_bytes().as_slice())?;
    Ok(())
}

impl Store {
    /// Searches the logs of an older release once. It did not record who had dropped an item, so
    /// all count as missing. Those that this node hides are dropped again if they come back.
    pub(crate) fn list_missing_text(&self) -> Result<()> {
        let tables = ReadTables::lazy(&Arc::new(self.inner.db.begin_read()?));
        if tables
            .missing_text
            .contains(&key::log(TopicNo::UNKNOWN, Lsn::START))?
        {
            return self.unlist_removed(&tables);
        }
        self.write_with(&mut *self.writer()?, |txn| {
            for (_, no) in tables.numbers()? {
                remove_range(&mut txn.tables.missing_text, key::prefix(no))?;
                for row in tables.log.scan(key::prefix(no))? {
                    let (key, row) = row?;
                    let absent = log::absent_items(row.value());
                    if !absent.is_empty() {
                        set(&mut txn.tables, no, key::fields(key.value())?, &absent)?;
                    }
                }
            }
            mark_listed(&mut txn.tables)
        })
    }

    /// An older release may have used the store since, and removes entries without their rows here.
    /// Nobody could send their text, and every session would fail to list it.
    fn unlist_removed(&self, tables: &ReadTables) -> Result<()> {
        let mut removed = Vec::new();
        for (_, no) in tables.numbers()? {
            if tables.stats(no).is_ok_and(|stats| stats.pruned == 0) {
                continue;
            }
            for lsn in tables.missing_text.keys(log::after(no, Lsn::START))? {
                let lsn = lsn?;
                if !tables.log.contains(&key::log(no, lsn))? {
                    removed.push((no, lsn));
                }
            }
        }
        if removed.is_empty() {
            return Ok(());
        }
        self.write_with(&mut *self.writer()?, |txn| {
            for &(no, lsn) in &removed {
                set(&mut txn.tables, no, lsn, &[])?;
            }
            Ok(())
        })
    }
}
