//! What a restore remembers of the store that it replaces (`STO-233`).

mod last_copies;

use std::collections::BTreeSet;

use osier_core::{
    NodeId, ReplacedLog, ReplacedStore, Seq, Tips, TopicId, decode_canonical, encode_canonical,
    limit::CHECKPOINT_TIPS_MAX,
};
use osier_view::{Lsn, View};
use redb::ReadableTable;

use crate::{
    acl::quarantine,
    error::{Cause, Result, catch_corruption},
    log,
    schema::{ReadTables, Tables, key, key::TopicNo, table::Scan},
    store::Store,
};

/// The name of a row of `meta`, before the topic's id. The backup may lack the topic, so it has no number.
const PREFIX: &str = "replaced ";

/// How a replaced store compares with the backup, for the operator.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Comparison {
    /// Whether all of it could be compared. If not, it may have more than the other fields say.
    pub is_readable: bool,
    /// Whether it has entries, also in quarantine, or changes to a roster that the backup lacks.
    pub has_more: bool,
    /// The names of its topics and spaces that are not empty, and that the backup lacks altogether.
    pub further_topics: Vec<String>,
}

/// One topic of a replaced store.
struct ReplacedTopic {
    /// Those that it remembers, and then itself.
    stores: Vec<ReplacedStore>,
    has_more: bool,
    /// Set if the backup lacks the topic.
    further_name: Option<String>,
}

#[cfg(any(test, feature = "testing"))]
impl Store {
    /// Leaves the same rows as a restore over `replaced` that does not know its node.
    pub fn mark_replacing(&self, replaced: &Self) -> Result<Comparison, crate::StoreError> {
        self.write("restore", |txn| remember(&mut txn.tables, replaced, None))
    }
}

/// Skips what cannot be read of `replaced`, because damage is the usual reason for a restore. `me` is the node, if known.
pub(crate) fn remember(
    restored: &mut Tables<'_>,
    replaced: &Store,
    me: Option<NodeId>,
) -> Result<Comparison> {
    // No engine has seen these. Their topics may be in neither store, and be joined again later.
    for (name, row) in try_read(replaced, unread_rows).unwrap_or_default() {
        restored.meta.insert(name.as_str(), row.as_slice())?;
    }

    let topics = try_read(replaced, ReadTables::numbers);
    let mut old = Comparison {
        is_readable: last_copies::keep_leftovers(restored, replaced)? && topics.is_some(),
        ..Comparison::default()
    };
    for (topic, no) in topics.unwrap_or_default() {
        let found = try_read(replaced, |tables| {
            read_topic((replaced, tables), (topic, no), restored)
        });
        let Some(found) = found else {
            old.is_readable = false;
            continue;
        };
        old.has_more |= found.has_more;
        old.further_topics.extend(found.further_name);
        restored.meta.insert(
            name(topic).as_str(),
            encode_canonical(&found.stores).as_slice(),
        )?;
        if let Some(me) = me {
            old.is_readable &= last_copies::keep_own(restored, replaced, topic, me)?;
        }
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

/// `None` if the replaced store is too damaged for that, which can also show as a panic in redb.
fn attempt<T>(read: impl FnOnce() -> Option<T>) -> Option<T> {
    catch_corruption(|| Ok(read())).ok().flatten()
}

fn try_read<T>(store: &Store, read: impl FnOnce(&ReadTables) -> Result<T>) -> Option<T> {
    attempt(|| store.read("read", |txn| read(&ReadTables::lazy(txn))).ok())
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

fn read_topic(
    (replaced, tables): (&Store, &ReadTables),
    (topic, no): (TopicId, TopicNo),
    restored: &Tables<'_>,
) -> Result<ReplacedTopic> {
    let restored_no = restored.number_or_unknown(&topic)?;
    let notes = replaced.notes(topic).map_err(|error| error.reason)?;
    let view = replaced.snapshot(topic).map_err(|error| error.reason)?;
    let roster = replaced
        .roster_journal(topic)
        .map_err(|error| error.reason)?;
    let summary = view.summary();
    let has_more_entries = has_more_entries((tables, no), (restored, restored_no))?;
    let restored_journal = restored.roster.keys::<Lsn>(key::prefix(restored_no))?;
    let has_more = has_more_entries
        || roster.len() > restored_journal.count()
        || has_more_in_quarantine((tables, no), (restored, restored_no))?;

    let mut log = None;
    if has_more_entries && summary.coverage.is_complete() {
        log = Some(ReplacedLog {
            set: summary.set,
            state: summary.state,
            tips: tips(tables, no)?,
        });
    }
    let mut stores = notes.replaced;
    stores.push(ReplacedStore {
        id: notes.restored_id.unwrap_or(replaced.id()),
        ledger: notes.ledger,
        runs: notes.runs,
        declared: notes.completeness.and_then(|record| record.declared),
        last: view.point().last.get(),
        log,
        roster,
    });

    let is_further = has_more && restored.record(restored_no)?.is_none();
    let ticket = tables.ticket(no)?.filter(|_| is_further);
    Ok(ReplacedTopic {
        stores,
        has_more,
        further_name: ticket.map(|ticket| ticket.name().to_owned()),
    })
}

/// Whether a log has an entry that the restored store lacks. That is most likely the newest.
fn has_more_entries(
    (tables, no): (&ReadTables, TopicNo),
    (restored, restored_no): (&Tables<'_>, TopicNo),
) -> Result<bool> {
    for row in tables.log.scan(key::prefix(no))?.rev() {
        let hash = log::hash(row?.1.value())?;
        if restored.find(restored_no, &hash)?.is_none() {
            return Ok(true);
        }
    }
    Ok(false)
}

fn has_more_in_quarantine(
    (tables, no): (&ReadTables, TopicNo),
    (restored, restored_no): (&Tables<'_>, TopicNo),
) -> Result<bool> {
    for author in quarantine::authors(tables, no)? {
        let kept = quarantine::chain(restored, restored_no, author, Seq::FIRST)?;
        let kept: BTreeSet<_> = kept.iter().map(|head| head.hash).collect();
        for head in quarantine::chain(tables, no, author, Seq::FIRST)? {
            if !kept.contains(&head.hash) && restored.find(restored_no, &head.hash)?.is_none() {
                return Ok(true);
            }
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
