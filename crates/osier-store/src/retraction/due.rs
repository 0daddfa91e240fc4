//! Finishes retractions after their commit (`RET-6`).
//!
//! The table `retraction_due` lists two sorts of target. One that is offloaded has yet to be judged,
//! because its header may be in the bucket only. One on disk has lost its items or has left the log,
//! but its page needs rebuilding, which only a later transaction can do.

use std::sync::Arc;

use osier_core::TopicId;
use osier_view::Lsn;
use redb::{ReadTransaction, ReadableTable};

use super::erase;
use crate::{
    commit::topic_txn::TopicTxn,
    error::{Result, StoreError, StoreFault},
    log,
    maintenance::scrub,
    offload::storage::OffloadFault,
    schema,
    schema::{ReadTables, key, key::TopicNo, table::Scan},
    store::{Store, WriteTxn},
};

const DOING: &str = "finish retractions in";

#[derive(Debug, Clone, Copy)]
struct Due {
    topic: TopicId,
    no: TopicNo,
    lsn: Lsn,
    is_offloaded: bool,
}

impl Store {
    /// Applies the retractions whose targets are offloaded. Waits for the bucket. After an error,
    /// call it again later.
    pub fn finish_retractions(&self) -> Result<(), StoreError> {
        let mut result = Ok(());
        let mut unreachable: Option<TopicNo> = None;
        for due in self.read(DOING, list)? {
            if !due.is_offloaded || unreachable == Some(due.no) {
                continue;
            }
            match self.with_entries([(due.no, due.lsn)]) {
                Ok(store) => store.write(DOING, |txn| settle(txn, due))?,
                // One bucket's trouble must not hold up other topics, nor a lost entry other entries.
                Err(error) => {
                    if !matches!(error.fault(), StoreFault::Bucket(OffloadFault::Lost(_))) {
                        unreachable = Some(due.no);
                    }
                    result = Err(error);
                }
            }
        }
        result
    }

    /// Moves the rows of retracted entries to fresh pages. Needs no bucket.
    pub(crate) fn rebuild_retracted_pages(&self) -> Result<(), StoreError> {
        // An entry that was recalled before it was judged loses its items in the first round.
        for _ in 0..2 {
            let mut on_disk = self.read(DOING, list)?;
            on_disk.retain(|due| !due.is_offloaded);
            if on_disk.is_empty() {
                break;
            }
            self.write(DOING, |txn| {
                for due in on_disk {
                    // It may have been offloaded since the list was read.
                    if txn.tables.stub_at(due.no, due.lsn)?.is_none() {
                        settle(txn, due)?;
                    }
                }
                Ok(())
            })?;
        }
        Ok(())
    }
}

pub(super) fn add(topic: &mut TopicTxn<'_, '_>, lsn: Lsn) -> Result<()> {
    let key = key::log(topic.no, lsn);
    topic.tables.retraction_due.insert(&key, ())?;
    topic.store.raise_retraction_flag();
    Ok(())
}

pub(crate) fn is_any_due(txn: &ReadTransaction) -> Result<bool> {
    Ok(txn.open_table(schema::retraction_due)?.first()?.is_some())
}

/// Sorted by topic. Leaves out the topics that are being removed.
fn list(txn: &Arc<ReadTransaction>) -> Result<Vec<Due>> {
    let mut due = Vec::new();
    if !is_any_due(txn)? {
        return Ok(due);
    }
    let tables = ReadTables::lazy(txn);
    for (topic, no) in tables.numbers()? {
        for lsn in tables.retraction_due.keys(key::prefix(no))? {
            let lsn: Lsn = lsn?;
            let is_offloaded = tables.stub_at(no, lsn)?.is_some();
            due.push(Due {
                topic,
                no,
                lsn,
                is_offloaded,
            });
        }
    }
    Ok(due)
}

fn settle(txn: &mut WriteTxn<'_>, Due { topic, no, lsn, .. }: Due) -> Result<()> {
    let topic = &mut TopicTxn::open(txn, topic, no)?;
    let tables = &mut *topic.tables;
    let key = key::log(no, lsn);
    tables.retraction_due.remove(&key)?;
    scrub::rebuild_page(tables, (no, lsn))?;
    if !tables.log.contains(&key)? {
        return Ok(());
    }
    let entry = log::trusted(tables.entry_at(no, lsn)?)?;
    if tables.is_retracted(no, &entry)? {
        erase(topic, lsn, &entry)?;
    }
    Ok(())
}
