//! The results of this node's latest writes, by the keys that make them safe to repeat (`STO-229`).
//!
//! ```text
//! topic, 0, key     the write
//! topic, seq, key   empty; orders the keys by age
//! ```

use osier_core::{KeyedWrite, Note, TopicId, WriteKey, decode_canonical, encode_canonical};
use redb::ReadableTable;

use crate::{
    commit::batch::{CommittedTopic, InsertOutcome},
    error::{Cause, Result, StoreError},
    schema::{Tables, key, key::TopicNo, table::Scan},
    store::Store,
};

/// A key is forgotten once this node has written so many later entries. That bounds the table to a few
/// megabytes a topic, and outlasts the retries of a client.
const ENTRIES_KEPT_FOR: u64 = 16_384;

impl Store {
    /// The write that has used the same name, whatever its content.
    pub fn keyed_write(
        &self,
        topic: TopicId,
        key: &WriteKey,
    ) -> Result<Option<KeyedWrite>, StoreError> {
        self.read_topic("look up a write's key in", topic, |tables, no| {
            let Some(row) = tables.write_key.get(&key::write_key(no, 0, key.name))? else {
                return Ok(None);
            };
            let write = decode_canonical("write_key row", row.value(), row.value().len());
            write.map(Some).map_err(Cause::invalid)
        })
    }
}

/// Keeps the keys among `notes` whose entries the log has taken.
pub(crate) fn keep(
    tables: &mut Tables<'_>,
    no: TopicNo,
    notes: &[Note],
    report: &CommittedTopic,
) -> Result<()> {
    for note in notes {
        let Note::Written(write) = note else {
            continue;
        };
        let is_refused = report.entries.iter().any(|(hash, outcome)| {
            matches!(outcome, InsertOutcome::Withheld | InsertOutcome::BelowFloor)
                && write.hashes.contains(hash)
        });
        if !is_refused {
            put(tables, no, write)?;
        }
    }
    Ok(())
}

fn put(tables: &mut Tables<'_>, no: TopicNo, write: &KeyedWrite) -> Result<()> {
    let table = &mut tables.write_key;
    let last = write.last.get();
    table.insert(
        &key::write_key(no, 0, write.key.name),
        &*encode_canonical(write),
    )?;
    table.insert(&key::write_key(no, last, write.key.name), [].as_slice())?;
    if last <= ENTRIES_KEPT_FOR {
        return Ok(());
    }
    let expired = table.keys(key::between((no, 1_u64), (no, last - ENTRIES_KEPT_FOR)))?;
    for (seq, name) in expired.collect::<Result<Vec<(u64, [u8; 16])>>>()? {
        table.remove(&key::write_key(no, seq, name))?;
        table.remove(&key::write_key(no, 0, name))?;
    }
    Ok(())
}
