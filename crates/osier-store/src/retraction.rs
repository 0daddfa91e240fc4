//! Applies retractions, whichever of a record and its target arrives first (`RET-3`).
//!
//! The table `retraction` lists the records in the log by target. A message that arrives later is
//! looked up there, and stored without its items. One that is stored already loses them in the
//! record's commit. Neither counts as missing text, so no copy fills it in again (`RET-4`). The
//! values about a message lose their content in the same two ways (`VAL-5`).
//!
//! | module | purpose |
//! | --- | --- |
//! | this one | the work of a commit |
//! | `authority` | whose retractions count |
//! | `below_floor` | the records that a replay node would skip although it keeps their targets |
//! | `due` | what a commit has to leave for later: offloaded targets, and old bytes in pages |
//! | `quarantined` | targets that are outside the log |
//! | `reinstate` | text that was erased for a record which does not count |
//! | `search` | finds the records that an older release has stored |

mod authority;
mod below_floor;
mod due;
mod quarantined;
mod reinstate;
mod search;

use std::sync::atomic::Ordering;

use osier_core::{DropReason, Entry, EntryHash, Kind, NodeId, Retraction, TopicId, Verified};
use osier_view::Lsn;
use redb::{ReadableDatabase, ReadableTable};

use self::authority::IN_ROSTER;
pub(crate) use self::{
    authority::{Authority, apply_new_devices, apply_roster},
    due::is_any_due,
    quarantined::{erase_quarantined, without_retracted_text},
    search::apply_all,
};
use crate::{
    acl::quarantine,
    cache::screen,
    commit::{Stored, topic_txn::TopicTxn},
    error::{Result, StoreError},
    log,
    log::missing_text,
    maintenance::scrub::UNSCRUBBED,
    schema,
    schema::{Blob, TableSet, Tables, Transaction, key, key::TopicNo, table::Scan},
    store::Store,
    value,
};

const DOING: &str = "read the retractions of";

/// The `meta` row that is present once Nostr events were retracted while no projection was there.
const UNREPORTED: &str = "unreported retraction";

impl Store {
    /// The signers of the retractions in the log that name `target`, which need not be stored.
    /// [`Retraction::applies`] says whether one has effect. Costs one lookup if there is none.
    pub fn retractors(&self, topic: TopicId, target: EntryHash) -> Result<Vec<NodeId>, StoreError> {
        // Called for every entry of a stream. So it opens only the tables that it needs, and leaves
        // the backlog alone, which never has a retraction.
        let read = || {
            let txn = self.inner.db.begin_read()?;
            let number = crate::topic::number(&txn.open_table(schema::topic_number)?, &topic)?;
            let no = number.unwrap_or(TopicNo::UNKNOWN);
            let records = txn.open_table(schema::retraction)?;
            signers(&records, &txn.open_table(schema::log)?, no, target)
        };
        read().map_err(|cause| self.error(DOING, cause))
    }

    /// Whether a retraction in the log removes the items of this entry, which need not be stored.
    pub fn is_retracted(&self, entry: &Entry) -> Result<bool, StoreError> {
        let topic = entry.header().topic();
        for (target, _) in Retraction::targets_for(entry) {
            if !self.retractors(topic, target)?.is_empty() {
                return self.read_topic(DOING, topic, |tables, no| tables.is_retracted(no, entry));
            }
        }
        Ok(false)
    }

    /// The node that may retract any message of a topic.
    pub fn owner(&self, topic: TopicId) -> Result<NodeId, StoreError> {
        self.read_topic(DOING, topic, TableSet::owner)
    }

    /// The hash of a retraction of `target` that `signer` has written, if the log has one.
    pub fn retraction_by(
        &self,
        topic: TopicId,
        target: EntryHash,
        signer: NodeId,
    ) -> Result<Option<EntryHash>, StoreError> {
        self.read_topic(DOING, topic, |tables, no| {
            for row in tables.retraction.keys(key::prefix((no, target, signer)))? {
                let (.., lsn): (EntryHash, NodeId, Lsn) = row?;
                if tables.log.contains(&key::log(no, lsn))? {
                    return tables.hash_at(no, lsn).map(Some);
                }
            }
            Ok(None)
        })
    }

    /// Whether a retraction has left work for [`Store::finish_retractions`] or [`Store::scrub`]
    /// since the last call, or in an earlier run.
    pub fn take_retraction_flag(&self) -> bool {
        self.inner.retraction_flag.swap(false, Ordering::SeqCst)
    }

    pub(crate) fn raise_retraction_flag(&self) {
        self.inner.retraction_flag.store(true, Ordering::SeqCst);
    }

    /// Whether Nostr events were retracted while the store was open without projections. An index
    /// of them is then stale.
    pub fn has_unreported_retractions(&self) -> Result<bool, StoreError> {
        self.read(DOING, |txn| {
            Ok(txn.open_table(schema::meta)?.get(UNREPORTED)?.is_some())
        })
    }

    /// Call this once the stale index has been rebuilt.
    pub fn forget_unreported_retractions(&self) -> Result<(), StoreError> {
        self.write("note a rebuilt index in", |txn| {
            txn.tables.meta.remove(UNREPORTED)?;
            Ok(())
        })
    }
}

impl<T: Transaction> TableSet<T> {
    pub(crate) fn has_retractions(&self, no: TopicNo) -> Result<bool> {
        Ok(self.retraction.scan(key::prefix(no))?.next().is_some())
    }

    /// Whether a record in the log removes the items of this entry.
    pub(crate) fn is_retracted(&self, no: TopicNo, entry: &Entry) -> Result<bool> {
        self.is_retracted_during(no, entry, None)
    }

    /// The same during an append from `appended` on, whose records are listed but not yet in the log.
    fn is_retracted_during(
        &self,
        no: TopicNo,
        entry: &Entry,
        appended: Option<Lsn>,
    ) -> Result<bool> {
        for (target, author) in Retraction::targets_for(entry) {
            // Most entries have no record, and finding the owner costs more than this.
            if self
                .retraction
                .scan(key::prefix((no, target)))?
                .next()
                .is_none()
            {
                continue;
            }
            for signer in self.signers_for(no, target, author)? {
                if self.has_record(no, (target, signer), appended)? {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    fn has_record(
        &self,
        no: TopicNo,
        (target, signer): (EntryHash, NodeId),
        appended: Option<Lsn>,
    ) -> Result<bool> {
        for row in self.retraction.keys(key::prefix((no, target, signer)))? {
            let (.., lsn): (EntryHash, NodeId, Lsn) = row?;
            // An older release removes a record without its row.
            if lsn == IN_ROSTER
                || appended.is_some_and(|first| lsn >= first)
                || self.log.contains(&key::log(no, lsn))?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The stored entries whose content a record may remove: its target, and the values about that.
    fn named_by(&self, no: TopicNo, (target, signer): (EntryHash, NodeId)) -> Result<Vec<Lsn>> {
        let mut named = Vec::from_iter(self.find(no, &target)?);
        named.extend(self.values_removed_by(no, target, signer)?);
        Ok(named)
    }

    /// Nobody owns a topic that has no ticket.
    pub(crate) fn owner(&self, no: TopicNo) -> Result<NodeId> {
        let ticket = self.ticket(no)?;
        Ok(ticket.map_or(NodeId::NOBODY, |ticket| ticket.owner()))
    }
}

/// Sorted, without repeats.
fn signers(
    records: &impl Scan<76, ()>,
    log: &impl Scan<12, Blob>,
    no: TopicNo,
    target: EntryHash,
) -> Result<Vec<NodeId>> {
    let mut signers = Vec::new();
    for row in records.keys(key::prefix((no, target)))? {
        let (_, signer, lsn): (EntryHash, NodeId, Lsn) = row?;
        // An older release removes a record without its row.
        if signers.last() != Some(&signer)
            && (lsn == IN_ROSTER || log.contains(&key::log(no, lsn))?)
        {
            signers.push(signer);
        }
    }
    Ok(signers)
}

/// Whether a record may name one of these entries. It does not see the backlog.
pub(crate) fn names_any(store: &Store, no: TopicNo, entries: &[Verified<Entry>]) -> Result<bool> {
    let txn = store.inner.db.begin_read()?;
    let records = txn.open_table(schema::retraction)?;
    for (target, _) in entries
        .iter()
        .flat_map(|entry| Retraction::targets_for(entry))
    {
        let mut naming = records.scan(key::prefix((no, target)))?;
        if naming.next().is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The first step of an append. Lists the new records and applies them to the log. Returns the new
/// entries that are retracted, without their items, and each with its index in `stored`.
pub(crate) fn before_append(
    topic: &mut TopicTxn<'_, '_>,
    stored: &[Stored<'_>],
) -> Result<Vec<(usize, Verified<Entry>)>> {
    let no = topic.no;
    let appended = stored.first().map(|(first, _)| *first);
    for &(lsn, entry) in stored {
        if let Some(record) = Retraction::of(entry) {
            let target = record.target();
            let signer = entry.header().author();
            // A repeat removes nothing more, and a member could make each read a message's values again.
            if !topic.tables.has_record(no, (target, signer), appended)? {
                apply(topic, target, signer)?;
            }
            let key = key::retraction(no, &target, &signer, lsn);
            topic.tables.retraction.insert(&key, ())?;
        }
    }
    let mut retracted = Vec::new();
    // One lookup for the whole batch, so that other topics pay nothing for each entry.
    if !topic.tables.has_retractions(no)? {
        return Ok(retracted);
    }
    for (at, &(_, entry)) in stored.iter().enumerate() {
        if !topic.tables.is_retracted_during(no, entry, appended)? {
            continue;
        }
        if has_text(entry) {
            // The text may be in the batch's record of the write-ahead log, or in quarantine.
            mark_unscrubbed(topic)?;
        }
        retracted.push((at, Retraction::erase(entry)));
    }
    Ok(retracted)
}

/// Applies a record that is too old for a replay node to store. Its target may be newer, or a tip.
pub(crate) fn apply_rejected(topic: &mut TopicTxn<'_, '_>, entry: &Entry) -> Result<()> {
    match Retraction::of(entry) {
        Some(record) => apply(topic, record.target(), entry.header().author()),
        None => Ok(()),
    }
}

/// Removes the items of `target` and of the values about it, if they are stored and `signer` may.
fn apply(topic: &mut TopicTxn<'_, '_>, target: EntryHash, signer: NodeId) -> Result<()> {
    let no = topic.no;
    quarantined::apply(topic, target, signer)?;
    screen::retract(topic, target, signer)?;
    let named = topic.tables.named_by(no, (target, signer))?;
    if named.is_empty() {
        return Ok(());
    }
    let authority = Authority::of(topic.tables, no)?;
    for lsn in named {
        // Judging an offloaded entry takes the bucket, which a commit must not wait for.
        let Some(entry) = topic.tables.local_entry_at(no, lsn)? else {
            due::add(topic, lsn)?;
            continue;
        };
        let entry = log::trusted(entry)?;
        if authority.removes(topic.tables, (target, signer), &entry)? {
            erase(topic, lsn, &entry)?;
        }
    }
    Ok(())
}

/// Takes what a retraction removes off the list of an entry's missing items.
pub(crate) fn excuse_text(
    tables: &mut Tables<'_>,
    no: TopicNo,
    lsn: Lsn,
    entry: &Entry,
) -> Result<()> {
    let mut missing = tables.missing_items(no, lsn)?;
    missing.retain(|item| !Retraction::removed_items(entry).contains(item));
    missing_text::set(tables, no, lsn, &missing)
}

/// Removes the items of a stored entry, which is on disk or offloaded.
fn erase(topic: &mut TopicTxn<'_, '_>, lsn: Lsn, entry: &Entry) -> Result<()> {
    let no = topic.no;
    excuse_text(topic.tables, no, lsn, entry)?;
    let erased = Retraction::erase(entry);
    if let Some(mut stub) = topic.tables.stub_at(no, lsn)? {
        let numbers = Retraction::removed_items(entry);
        stub.gone
            .extend(numbers.map(|item| (item, DropReason::Deleted)));
        let row = stub.encode();
        topic
            .tables
            .log
            .insert(&key::log(no, lsn), row.as_slice())?;
    } else if entry.items() != erased.items() {
        log::rewrite(topic.tables, no, lsn, &erased)?;
    }
    value::index(topic.tables, no, lsn, &erased)?;
    if !has_text(entry) {
        return Ok(());
    }
    if topic.tables.stub_at(no, lsn)?.is_none() {
        due::add(topic, lsn)?;
    }
    // Also for a stub: free pages may have the text from before it was offloaded.
    mark_unscrubbed(topic)?;
    if topic.store.projections().is_empty() && entry.header().kind() == Kind::NOSTR {
        topic.tables.meta.insert(UNREPORTED, [].as_slice())?;
    }
    for projection in topic.store.projections() {
        projection.retracted(&topic.log_change(), lsn, entry)?;
    }
    Ok(())
}

/// Erases an entry on this node alone, in the log and in quarantine.
pub(crate) fn erase_copies(topic: &mut TopicTxn<'_, '_>, entry: &Entry) -> Result<()> {
    if let Some(lsn) = topic.tables.find(topic.no, &entry.hash())? {
        erase(topic, lsn, entry)?;
    }
    if quarantine::get(topic.tables, topic.no, &quarantine::place_of(entry))?.is_some() {
        erase_quarantined(topic, entry)?;
    }
    Ok(())
}

/// Unlists the record at `lsn`, which is about to leave the log. Its target stays erased (`RET-5`).
pub(crate) fn unlist(topic: &mut TopicTxn<'_, '_>, lsn: Lsn) -> Result<()> {
    let no = topic.no;
    let Some(entry) = topic.tables.local_entry_at(no, lsn)? else {
        return Ok(());
    };
    let entry = log::trusted(entry)?;
    if let Some(record) = Retraction::of(&entry) {
        let key = key::retraction(no, &record.target(), &entry.header().author(), lsn);
        topic.tables.retraction.remove(&key)?;
    }
    Ok(())
}

/// Has the next scrub clear the text of entries that have left the log. A retraction could not reach it
/// any more (`STO-220`).
pub(crate) fn scrub_removed(topic: &mut TopicTxn<'_, '_>, lsns: &[Lsn]) -> Result<()> {
    let mut sorted = lsns.to_vec();
    sorted.sort_unstable();
    // Only the pages at the two ends of a run stay in use, and one rebuild covers both.
    for run in sorted.chunk_by(|earlier, later| earlier.get() + 1 == later.get()) {
        due::add(topic, run[0])?;
    }
    mark_unscrubbed(topic)
}

pub(crate) fn mark_unscrubbed(topic: &mut TopicTxn<'_, '_>) -> Result<()> {
    // Replay could happen without the projections, and the record could contain the text.
    topic.require_flush();
    topic.tables.meta.insert(UNSCRUBBED, [].as_slice())?;
    topic.store.raise_retraction_flag();
    Ok(())
}

/// Whether it has anything that a retraction would remove.
pub(crate) fn has_text(entry: &Entry) -> bool {
    Retraction::removed_items(entry).any(|item| entry.has_text(item))
}
