//! Joins a revocation with the cut record before it (`ENT-241`). Either can arrive first.

use osier_core::{Control, EntryHash, NodeId, Seq, TopicId};

use super::{access, walk::Walk};
use crate::{
    Batch, ControlRow, Store, StoreError,
    error::Result,
    log,
    schema::{ReadTables, Tables, key, key::TopicNo, table::Scan},
};

/// Gives the node's revocation its cut, once both are stored. Returns whether that has changed anything.
pub(super) fn apply(tables: &mut Tables<'_>, no: TopicNo, node: &NodeId) -> Result<bool> {
    let Some(mut row) = access::read(tables, no, node)?.filter(|row| row.revoked.is_some()) else {
        return Ok(false);
    };
    let Some(revocation) = row.control(tables, no)? else {
        return Ok(false);
    };
    let mut cut = None;
    for stored in tables.control.scan(key::prefix((no, row.record.0 - 1)))? {
        if let Ok(record) = Control::parse(stored?.1.value())
            && let Some(found) = record.cut_for(&revocation)
        {
            cut = Some(found.clone());
        }
    }
    let present = access::cut(tables, no, node)?;
    let Some(cut) = cut.filter(|cut| !cut.is_plain() && Some(cut) != present.as_ref()) else {
        return Ok(false);
    };
    row.revoked = Some(Walk::new(cut).write(tables, no, node)?);
    access::write(tables, no, node, &row)?;
    Ok(true)
}

impl Store {
    /// Applies the cut records that release 0.3.0 has logged as entries without a meaning.
    pub fn apply_unread_cuts(&self, topic: TopicId) -> Result<(), StoreError> {
        let rows = self.read_topic("read who may write in", topic, unread)?;
        if rows.is_empty() {
            return Ok(());
        }
        let mut batch = Batch::new();
        for row in rows {
            batch.keep_control(topic, row);
        }
        self.commit(&batch).map(drop)
    }
}

fn unread(tables: &ReadTables, no: TopicNo) -> Result<Vec<ControlRow>> {
    let mut rows = Vec::new();
    for (_, row) in access::all(tables, no)? {
        if row.revoked.is_some()
            && let Some(revocation) = row.control(tables, no)?
        {
            rows.extend(unread_before(tables, no, row.record.1, &revocation)?);
        }
    }
    Ok(rows)
}

fn unread_before(
    tables: &ReadTables,
    no: TopicNo,
    entry: EntryHash,
    revocation: &Control,
) -> Result<Option<ControlRow>> {
    // A start must not wait for a bucket.
    let on_disk = |hash| match tables.find(no, &hash)? {
        Some(lsn) => tables
            .local_entry_at(no, lsn)?
            .map(log::trusted)
            .transpose(),
        None => Ok(None),
    };
    let Some(entry) = on_disk(entry)? else {
        return Ok(None);
    };
    let Some((seq, hash)) = Seq::new(entry.header().seq().get() - 1).zip(entry.header().prev())
    else {
        return Ok(None);
    };
    if tables.control.contains(&key::control(no, seq, &hash))? {
        return Ok(None);
    }
    let before = on_disk(hash)?.filter(|before| before.signer() == entry.signer());
    let record = before
        .and_then(|before| Control::of(&before))
        .filter(|record| record.cut_for(revocation).is_some());
    Ok(record.map(|record| ControlRow {
        seq,
        hash,
        bytes: record.to_bytes().into(),
    }))
}
