//! A light node's saved screen: the entries below its floor that it shows offline (`LGT-19`).
//!
//! They are copies of what an archive has, so nothing here is served, offered or counted. Retractions reach them.

use std::collections::BTreeSet;

use osier_core::{
    Entry, EntryHash, Label, NodeId, Retraction, SubjectId, Timestamp, Verified, WireEntry,
    decode_canonical, encode_canonical, limit,
};
use osier_view::{ScreenEdit, ScreenPart};
use redb::ReadableTable;

use crate::{
    acl::access,
    commit::topic_txn::TopicTxn,
    error::{Cause, Result, StoreError},
    log,
    maintenance::scrub,
    retraction,
    retraction::Authority,
    schema,
    schema::{
        TableSet, Tables, Transaction,
        codec::fixed,
        key,
        key::TopicNo,
        table::{Scan, remove_each},
    },
    store::Store,
};

/// Messages are listed under the subject that no value has.
const MESSAGES: SubjectId = SubjectId::UNKNOWN;

type Key = [u8; 76];

impl<T: Transaction> TableSet<T> {
    pub(crate) fn screen_outline(&self, no: TopicNo) -> Result<Option<Vec<u8>>> {
        let row = self.screen.get(&key::topic(no))?;
        Ok(row.map(|row| row.value().to_vec()))
    }

    pub(crate) fn screen_entries(&self, no: TopicNo, part: ScreenPart) -> Result<Vec<WireEntry>> {
        let keys = match part {
            ScreenPart::All => key::prefix(no),
            ScreenPart::Messages => key::prefix((no, MESSAGES)),
            ScreenPart::Values(MESSAGES) => return Ok(Vec::new()),
            ScreenPart::Values(subject) => key::prefix((no, subject)),
        };
        let mut entries = Vec::new();
        for row in self.screen_entry.scan(keys)? {
            entries.push(decode(row?.1.value())?);
        }
        Ok(entries)
    }
}

impl Store {
    /// Moves the screens that have lost text to fresh pages.
    pub(crate) fn rebuild_screen_pages(&self, doing: &'static str) -> Result<(), StoreError> {
        let is_due = self.read(doing, |txn| {
            Ok(txn.open_table(schema::screen_due)?.first()?.is_some())
        })?;
        if !is_due {
            return Ok(());
        }
        self.write(doing, |txn| {
            let tables = &mut txn.tables;
            while let Some((key, _)) = tables.screen_due.pop_first()? {
                let no = TopicNo::new(u32::from_be_bytes(*key.value()));
                scrub::rewrite_around(&mut tables.screen_entry, key::prefix(no))?;
            }
            Ok(())
        })
    }

    /// An earlier release leaves a screen behind when it ends a cache, or leaves its topic.
    pub(crate) fn remove_stray_screens(&self) -> Result<()> {
        let txn = redb::ReadableDatabase::begin_read(&self.inner.db)?;
        let caches = txn.open_table(schema::cache)?;
        let mut strays = Vec::new();
        for row in txn.open_table(schema::screen)?.iter()? {
            let key = *row?.0.value();
            if !caches.contains(&key)? {
                strays.push(TopicNo::new(u32::from_be_bytes(key)));
            }
        }
        for no in strays {
            self.write_with(&mut *self.writer()?, |txn| {
                txn.tables.meta.insert(scrub::UNSCRUBBED, [].as_slice())?;
                txn.tables.screen_due.insert(&key::topic(no), ())?;
                txn.tables.screen.remove(&key::topic(no))?;
                remove_each(&mut txn.tables.screen_entry, key::prefix(no))
            })?;
        }
        Ok(())
    }
}

/// Call this before the commit evicts anything, while the log still has its retractions.
pub(super) fn replace(topic: &mut TopicTxn<'_, '_>, edit: &ScreenEdit) -> Result<()> {
    let no = topic.no;
    match &edit.outline {
        Some(outline) => topic
            .tables
            .screen
            .insert(&key::topic(no), outline.as_slice())?,
        None => topic.tables.screen.remove(&key::topic(no))?,
    };
    let mut staying = BTreeSet::new();
    for entry in &edit.entries {
        // Only a roster is known in full. After a revocation in an open topic, a cache may have missed a new grant (`LGT-12`).
        if access::is_erased_by_roster(topic.tables, no, &entry.signer())? {
            continue;
        }
        let entry = retraction::without_retracted_text(topic, entry)?;
        staying.insert(entry.hash());
        put(topic, &entry)?;
    }
    let leaving = keys(topic.tables, no, &|_, hash| !staying.contains(&hash))?;
    remove(topic, &leaving)
}

/// Applies a record to its target and the values about that.
pub(crate) fn retract(
    topic: &mut TopicTxn<'_, '_>,
    target: EntryHash,
    signer: NodeId,
) -> Result<()> {
    for key in named_by(topic.tables, topic.no, target)? {
        let row = topic.tables.screen_entry.get(&key)?;
        let Some(wire) = row.map(|row| decode(row.value())).transpose()? else {
            continue;
        };
        let entry = log::trusted(wire)?;
        let authority = Authority::of(topic.tables, topic.no)?;
        if authority.removes(topic.tables, (target, signer), &entry)? {
            put(topic, &Retraction::erase(&entry))?;
        }
    }
    Ok(())
}

/// Removes an entry whose retraction was taken back, and the values about it. A later refresh brings them again.
pub(crate) fn forget(topic: &mut TopicTxn<'_, '_>, target: EntryHash) -> Result<()> {
    let named = named_by(topic.tables, topic.no, target)?;
    remove(topic, &named)
}

/// Removes what an erased author has written.
pub(crate) fn remove_author(topic: &mut TopicTxn<'_, '_>, author: NodeId) -> Result<()> {
    let mut written = Vec::new();
    for row in topic.tables.screen_entry.scan(key::prefix(topic.no))? {
        let (key, row) = row?;
        if log::trusted(decode(row.value())?)?.signer() == author {
            written.push(*key.value());
        }
    }
    remove(topic, &written)
}

fn named_by(tables: &Tables<'_>, no: TopicNo, target: EntryHash) -> Result<Vec<Key>> {
    let about = SubjectId::of_message(target);
    keys(tables, no, &|subject, hash| {
        hash == target || subject == about
    })
}

/// A screen has a few thousand entries at most, so it has no index by hash.
fn keys(
    tables: &Tables<'_>,
    no: TopicNo,
    is_wanted: &dyn Fn(SubjectId, EntryHash) -> bool,
) -> Result<Vec<Key>> {
    let mut wanted = Vec::new();
    for row in tables.screen_entry.scan(key::prefix(no))? {
        let key = *row?.0.value();
        let (subject, _, hash): (SubjectId, Timestamp, EntryHash) = key::fields(&key)?;
        if is_wanted(subject, hash) {
            wanted.push(key);
        }
    }
    Ok(wanted)
}

fn put(topic: &mut TopicTxn<'_, '_>, entry: &Verified<Entry>) -> Result<()> {
    let key = key_of(topic.no, entry);
    let new = encode_canonical(&entry.to_wire());
    let table = &mut topic.tables.screen_entry;
    let is_same = table.get(&key)?.map(|old| old.value() == new);
    if is_same != Some(true) {
        table.insert(&key, new.as_slice())?;
    }
    if is_same == Some(false) {
        scrub_later(topic)?;
    }
    Ok(())
}

fn remove(topic: &mut TopicTxn<'_, '_>, keys: &[Key]) -> Result<()> {
    if keys.is_empty() {
        return Ok(());
    }
    for key in keys {
        topic.tables.screen_entry.remove(key)?;
    }
    scrub_later(topic)
}

/// Old bytes stay behind in their pages, where no retraction could reach them.
fn scrub_later(topic: &mut TopicTxn<'_, '_>) -> Result<()> {
    topic.tables.screen_due.insert(&key::topic(topic.no), ())?;
    retraction::mark_unscrubbed(topic)
}

fn key_of(no: TopicNo, entry: &Entry) -> Key {
    let subject = Label::of(entry).map_or(MESSAGES, |label| label.subject);
    fixed(&(no, subject, entry.header().time(), entry.hash()))
}

fn decode(row: &[u8]) -> Result<WireEntry> {
    decode_canonical("screen_entry row", row, limit::ENTRY_WIRE_BYTES_MAX).map_err(Cause::invalid)
}
