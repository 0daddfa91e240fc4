//! The owner's control records (`ENT-209`). They are copied out of the log so that pruning cannot
//! change trust or access.

use bytes::Bytes;
use osier_core::{EntryHash, Seq, TopicId, limit::CONTROL_BYTES_MAX};

use crate::{
    error::{Result, StoreError},
    schema::{ReadTables, TableSet, Tables, Transaction, key, key::TopicNo, table::Scan},
    store::Store,
    topic::check_size,
};

/// Control entries that a replay node keeps below its floor, for nodes that join through it. Older
/// ones are pruned. Only the owner can create them.
pub const CONTROLS_KEPT_MAX: usize = 4096;

/// A control record and the entry that carried it.
#[derive(Clone, PartialEq, Eq)]
pub struct ControlRow {
    /// The entry's seq in the owner's chain.
    pub seq: Seq,
    pub hash: EntryHash,
    /// The entry's only item, a canonically encoded `Control`.
    pub bytes: Bytes,
}

impl ControlRow {
    /// The seq, hash and record as a tuple.
    pub fn parts(&self) -> (Seq, EntryHash, &[u8]) {
        (self.seq, self.hash, &self.bytes)
    }
}

/// Omits the record, because a manifest contains topic secrets.
impl std::fmt::Debug for ControlRow {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "ControlRow({}, {:?})", self.seq.get(), self.hash)
    }
}

impl Store {
    /// All control records of a topic, in chain order.
    pub fn control(&self, topic: TopicId) -> Result<Vec<ControlRow>, StoreError> {
        self.read_topic("read the control records of", topic, rows)
    }
}

pub(crate) fn put(tables: &mut Tables<'_>, no: TopicNo, row: &ControlRow) -> Result<()> {
    check_size("the control entry", row.bytes.len(), CONTROL_BYTES_MAX)?;
    let key = key::control(no, row.seq, &row.hash);
    tables.control.insert(&key, &row.bytes[..])?;
    Ok(())
}

/// The control entries that a replay node keeps below its floor (`STO-12`), oldest first.
pub(crate) fn retained(tables: &TableSet<impl Transaction>, no: TopicNo) -> Result<Vec<EntryHash>> {
    let keys = tables.control.keys::<(Seq, EntryHash)>(key::prefix(no))?;
    let mut hashes = Vec::new();
    for key in keys.rev().take(CONTROLS_KEPT_MAX) {
        hashes.push(key?.1);
    }
    hashes.reverse();
    Ok(hashes)
}

pub(crate) fn rows(tables: &ReadTables, no: TopicNo) -> Result<Vec<ControlRow>> {
    tables.control.rows(no, |(seq, hash), row| {
        let bytes = Bytes::copy_from_slice(row);
        Ok(ControlRow { seq, hash, bytes })
    })
}
