//! A light node's topic: a log that lacks most entries (`LGT-12`).
//!
//! Its tables are those of a topic without a floor that has yet to sync. Two things differ. An archive
//! has decided which entries count, so write access is not checked here. And its coverage begins
//! where the row in `cache` says. `kept` decides what outlasts its place in the cache, and `screen` holds
//! what is shown offline of the entries below it.

pub(crate) mod kept;
pub(crate) mod screen;

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{EntryHash, NodeId, Timestamp, TopicId};
use osier_view::{CacheEdit, Lsn, ScreenEdit};

use crate::{
    acl,
    acl::revoke,
    commit,
    commit::{
        batch::{Batch, CommittedTopic, TopicBatch},
        topic_txn::TopicTxn,
    },
    error::{Result, StoreError},
    retention,
    retention::omitted,
    schema::{TableSet, Transaction, codec, codec::fixed, key, key::TopicNo, table::Scan},
    store::Store,
    topic::note,
};

impl Store {
    pub fn is_cache(&self, topic: TopicId) -> Result<bool, StoreError> {
        self.read_topic("read a topic of", topic, TableSet::is_cache)
    }

    /// Turns a cache into a replica that has yet to fetch the rest. The topic must not be syncing.
    pub fn end_cache(&self, topic: TopicId, me: NodeId) -> Result<(), StoreError> {
        if self.is_cache(topic)? {
            let mut batch = Batch::new();
            batch.edit_cache(topic, CacheEdit::End);
            batch.spare_author(topic, me);
            self.commit(&batch)?;
        }
        Ok(())
    }
}

impl<T: Transaction> TableSet<T> {
    pub(crate) fn is_cache(&self, no: TopicNo) -> Result<bool> {
        self.cache.contains(&key::topic(no))
    }

    pub(crate) fn is_light(&self, no: TopicNo) -> Result<bool> {
        Ok(self
            .settings(no)?
            .is_some_and(|settings| settings.light.is_some()))
    }

    pub(crate) fn cache_floor(&self, no: TopicNo) -> Result<Option<Timestamp>> {
        let Some(row) = redb::ReadableTable::get(&self.cache, &key::topic(no))? else {
            return Ok(None);
        };
        let (has_floor, floor): (bool, Timestamp) = codec::decode("cache row", row.value())?;
        Ok(has_floor.then_some(floor))
    }
}

/// Commits a batch that edits a cache, or adds to one.
pub(crate) fn commit(topic: &mut TopicTxn<'_, '_>, batch: &TopicBatch) -> Result<CommittedTopic> {
    let mut removed = Vec::new();
    match &batch.cache {
        Some(CacheEdit::End) => return end(topic, batch.spared),
        Some(CacheEdit::Refresh {
            floor,
            evicted,
            withdrawn,
            uncached,
            quarantine,
            own,
            screen,
        }) => {
            set_floor(topic, *floor)?;
            if let Some(edit) = screen {
                screen::replace(topic, edit)?;
            }
            let leaving = leaving(topic, evicted, batch)?;
            if let Some(me) = batch.spared {
                kept::keep_own(topic, me, &leaving, *own)?;
            }
            kept::edit(
                topic,
                quarantine,
                &evicted.iter().chain(withdrawn).collect(),
            )?;
            omitted::note_evicted(topic, leaving)?;
            revoke::unstore(topic, &by_author(topic, evicted)?, false)?;
            if uncached.is_some() {
                omitted::note_uncached(topic, *uncached)?;
            }
            removed = revoke::unstore(topic, &by_author(topic, withdrawn)?, true)?;
        }
        None => {}
    }
    if acl::owner(topic.tables, topic.no)?.is_some() {
        acl::access::apply_batch(topic.tables, topic.no, batch)?;
    }
    let report = commit::insert(topic, &batch.entries)?;
    Ok(CommittedTopic { removed, ..report })
}

fn set_floor(topic: &mut TopicTxn<'_, '_>, floor: Option<Timestamp>) -> Result<()> {
    retention::lift_floor(topic)?;
    if floor.is_some() && topic.stats.cache_floor.is_none() {
        note::forget_evidence(topic.tables, topic.no)?;
    }
    let row = fixed(&(floor.is_some(), floor.unwrap_or_default()));
    topic.tables.cache.insert(&key::topic(topic.no), &row)?;
    topic.stats.cache_floor = floor;
    Ok(())
}

/// The positions of the evicted entries, without those that the batch brings back at a later one.
fn leaving(
    topic: &TopicTxn<'_, '_>,
    evicted: &[EntryHash],
    batch: &TopicBatch,
) -> Result<Vec<Lsn>> {
    let returning: BTreeSet<EntryHash> = batch.entries.iter().map(|entry| entry.hash()).collect();
    let mut leaving = Vec::new();
    for hash in evicted.iter().filter(|hash| !returning.contains(hash)) {
        leaving.extend(topic.tables.find(topic.no, hash)?);
    }
    Ok(leaving)
}

fn end(topic: &mut TopicTxn<'_, '_>, spared: Option<NodeId>) -> Result<CommittedTopic> {
    let was_cache = topic.tables.cache.remove(&key::topic(topic.no))?.is_some();
    topic.stats.cache_floor = None;
    omitted::note_uncached(topic, None)?;
    screen::replace(topic, &ScreenEdit::default())?;
    match acl::owner(topic.tables, topic.no)? {
        Some(owner) if was_cache => acl::enforce(topic, owner, spared),
        None if was_cache => kept::release_all(topic),
        _ => commit::insert(topic, &[]),
    }
}

/// The positions of those entries that are stored.
fn by_author(topic: &TopicTxn<'_, '_>, hashes: &[EntryHash]) -> Result<BTreeMap<NodeId, Vec<Lsn>>> {
    let mut positions: BTreeMap<NodeId, Vec<Lsn>> = BTreeMap::new();
    for hash in hashes {
        if let Some(lsn) = topic.tables.find(topic.no, hash)? {
            let (header, _) = topic.tables.header_at(topic.no, lsn)?;
            positions.entry(header.author()).or_default().push(lsn);
        }
    }
    Ok(positions)
}
