//! What a restore remembers of the store that it replaces (`STO-233`).

use std::collections::BTreeSet;

use osier_core::{
    ReplacedLog, ReplacedStore, Tips, TopicId, decode_canonical, encode_canonical,
    limit::CHECKPOINT_TIPS_MAX,
};
use osier_view::{Lsn, View};
use redb::ReadableTable;

use crate::{
    error::{Cause, Result, catch_corruption},
    log,
    schema::{ReadTables, Tables, key, key::TopicNo, table::Scan},
    store::Store,
};

/// The name of a row of `meta`, before the topic's id. The backup may lack the topic, so it has no number.
const PREFIX: &str = "replaced ";

/// How a replaced store compares with the backup, for the operator.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OldStore {
    /// Whether all of it could be compared. If not, it may have more than the other fields say.
    pub is_readable: bool,
    /// Whether it has entries or changes to a roster that the backup lacks.
    pub has_more: bool,
    /// The names of its topics that have entries, and that the backup lacks altogether.
    pub further_topics: Vec<String>,
}

#[cfg(any(test, feature = "testing"))]
impl Store {
    /// Leaves the same rows as a restore over `replaced`.
    pub fn mark_replacing(&self, replaced: &Self) -> Result<OldStore, crate::StoreError> {
        self.write("restore", |txn| remember(&mut txn.tables, replaced))
    }
}

/// Skips what cannot be read of `replaced`, because damage is the usual reason for a restore.
pub(crate) fn remember(restored: &mut Tables<'_>, replaced: &Store) -> Result<OldStore> {
    // No engine has seen these. Their topics may be in neither store, and be joined again later.
    for (name, row) in try_read(replaced, unread_rows).unwrap_or_default() {
        restored.meta.insert(name.as_str(), row.as_slice())?;
    }

    let topics = try_read(replaced, ReadTables::numbers);
    let mut old = OldStore {
        is_readable: topics.is_some(),
        ..OldStore::default()
    };
    for (topic, no) in topics.unwrap_or_default() {
        let found = try_read(replaced, |tables| {
            let stores = describe((replaced, tables), (topic, no), restored)?;
            Ok((stores, tables.ticket(no)?))
        });
        let Some(((earlier, store), ticket)) = found else {
            old.is_readable = false;
            continue;
        };
        let restored_no = restored.number_or_unknown(&topic)?;
        let journal = restored.roster.keys::<Lsn>(key::prefix(restored_no))?;
        old.has_more |= store.log.is_some() || store.roster.len() > journal.count();
        if store.last > 0 && restored.record(restored_no)?.is_none() {
            old.has_more = true;
            let name = ticket.map(|ticket| ticket.name().to_owned());
            old.further_topics.extend(name);
        }

        let row = encode_canonical(&[earlier, vec![store]].concat());
        restored.meta.insert(name(topic).as_str(), row.as_slice())?;
    }
    Ok(old)
}

pub(crate) fn read(tables: &ReadTables, topic: TopicId) -> Result<Vec<ReplacedStore>> {
    let Some(row) = tables.meta.get(name(topic).as_str())? else {
        return Ok(Vec::new());
    };
    decode_canonical("replaced row", row.value(), usize::MAX).map_err(Cause::invalid)
}

/// Call it with the first ledger after a restore, which has taken the row into account.
pub(crate) fn forget(tables: &mut Tables<'_>, topic: TopicId) -> Result<()> {
    tables.meta.remove(name(topic).as_str())?;
    Ok(())
}

fn name(topic: TopicId) -> String {
    format!("{PREFIX}{topic}")
}

fn try_read<T>(store: &Store, read: impl FnOnce(&ReadTables) -> Result<T>) -> Option<T> {
    let run = |txn: &_| catch_corruption(|| read(&ReadTables::lazy(txn)));
    store.read("read", run).ok()
}

fn unread_rows(tables: &ReadTables) -> Result<Vec<(String, Vec<u8>)>> {
    let mut rows = Vec::new();
    for row in tables.meta.iter()? {
        let (name, row) = row?;
        if name.value().starts_with(PREFIX) {
            rows.push((name.value().to_owned(), row.value().to_vec()));
        }
    }
    Ok(rows)
}

/// The stores that `replaced` remembers for a topic, and that one itself.
fn describe(
    (replaced, tables): (&Store, &ReadTables),
    (topic, no): (TopicId, TopicNo),
    restored: &Tables<'_>,
) -> Result<(Vec<ReplacedStore>, ReplacedStore)> {
    let notes = replaced.notes(topic).map_err(|error| error.reason)?;
    let view = replaced.snapshot(topic).map_err(|error| error.reason)?;
    let roster = replaced.roster_journal(topic);
    let summary = view.summary();
    let mut log = None;
    if summary.coverage.is_complete() && has_more((tables, no), restored, topic)? {
        log = Some(ReplacedLog {
            set: summary.set,
            state: summary.state,
            tips: tips(tables, no)?,
        });
    }

    let store = ReplacedStore {
        id: notes.restored_id.unwrap_or(replaced.id()),
        ledger: notes.ledger,
        runs: notes.runs,
        declared: notes.completeness.and_then(|record| record.declared),
        last: view.point().last.get(),
        log,
        roster: roster.map_err(|error| error.reason)?,
    };
    Ok((notes.replaced, store))
}

/// Whether a log has an entry that the restored store lacks. That is most likely the newest.
fn has_more(
    (tables, no): (&ReadTables, TopicNo),
    restored: &Tables<'_>,
    topic: TopicId,
) -> Result<bool> {
    let restored_no = restored.number_or_unknown(&topic)?;
    for row in tables.log.scan(key::prefix(no))?.rev() {
        let hash = log::hash(row?.1.value())?;
        if restored.find(restored_no, &hash)?.is_none() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The tips of as much of the log's end as a checkpoint has room for (`CMP-42`).
fn tips(tables: &ReadTables, no: TopicNo) -> Result<Tips> {
    let mut after = Lsn::START;
    let mut hashes = BTreeSet::new();
    let mut preceding = BTreeSet::new();
    for row in tables.log.scan(key::prefix(no))?.rev() {
        let (key, row) = row?;
        let position = key::fields(key.value())?;
        let hash = log::hash(row.value())?;
        if !preceding.remove(&hash) {
            if hashes.len() == CHECKPOINT_TIPS_MAX {
                after = position;
                break;
            }
            hashes.insert(hash);
        }
        // The header may be offloaded. Its predecessor then counts as a tip, and one too many does no harm.
        if let Ok((header, _)) = tables.header_at(no, position) {
            preceding.extend(header.prev());
        }
    }
    Ok(Tips {
        after: after.get(),
        hashes: hashes.into_iter().collect(),
    })
}
