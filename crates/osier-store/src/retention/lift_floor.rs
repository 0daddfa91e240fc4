//! Lets a topic that has pruned accept its older history again (`STO-227`).

use std::collections::BTreeSet;

use bytes::Bytes;
use osier_core::TopicId;
use osier_view::Lsn;

use crate::{
    acl::revoke::rebuild_author,
    commit::topic_txn::TopicTxn,
    error::{Result, StoreError},
    index::{frontier_tree, hole, hole::Missing},
    log,
    offload::stub::Stub,
    schema::{
        ReadTables, key,
        key::TopicNo,
        table::{Scan, remove_each},
    },
    store::Store,
    topic::note,
};

const DOING: &str = "remove a topic's floor in";

/// Headers written per transaction.
const STEP_HEADERS: usize = 16_384;

impl Store {
    /// Removes a topic's floor, as if the pruned entries had never arrived. The topic must not be
    /// syncing.
    pub fn lift_floor(&self, topic: TopicId) -> Result<(), StoreError> {
        let (no, floor) =
            self.read_topic(DOING, topic, |tables, no| Ok((no, tables.stats(no)?.floor)))?;
        if floor.is_none() {
            return Ok(());
        }
        // The write below needs every header, and must not wait for the bucket.
        let mut after = Lsn::START;
        while let Some(last) = self.fetch_headers(no, after)? {
            after = last;
        }
        self.write(DOING, |txn| {
            lift_floor(&mut TopicTxn::open(txn, topic, no)?)
        })
    }

    /// Gives the next stubs their headers, since chains and holes are rebuilt from those. Returns
    /// the position of the last, or `None` if there are no more.
    fn fetch_headers(&self, no: TopicNo, after: Lsn) -> Result<Option<Lsn>, StoreError> {
        let stubs = self.read(DOING, |txn| {
            let tables = ReadTables::lazy(txn);
            let mut stubs = Vec::new();
            for row in tables.log.scan(log::after(no, after))? {
                let (key, row) = row?;
                if let Some(stub) = Stub::decode(row.value())?.filter(|stub| stub.header.is_empty())
                {
                    stubs.push((key::fields::<Lsn>(key.value())?, stub));
                }
                if stubs.len() == STEP_HEADERS {
                    break;
                }
            }
            Ok(stubs)
        })?;
        let reader = self.offload_reader();
        let mut headers = Vec::new();
        for (lsn, stub) in &stubs {
            let copy = reader
                .fetch(no, stub)
                .map_err(|cause| self.error(DOING, cause))?;
            // Copied, because the original would keep the whole block in memory.
            headers.push((*lsn, Bytes::copy_from_slice(copy.header_bytes())));
        }
        self.write(DOING, |txn| {
            for (lsn, header) in headers {
                if let Some(stub) = txn.tables.stub_at(no, lsn)? {
                    let row = Stub { header, ..stub }.encode();
                    txn.tables.log.insert(&key::log(no, lsn), row.as_slice())?;
                }
            }
            Ok(())
        })?;
        Ok(stubs.last().map(|(lsn, _)| *lsn))
    }
}

/// Every stub must have its header.
pub(crate) fn lift_floor(topic: &mut TopicTxn<'_, '_>) -> Result<()> {
    if topic.stats.floor.take().is_none() {
        return Ok(());
    }
    note::forget_evidence(topic.tables, topic.no)?;
    for (id, _) in topic.tables.heads(topic.no)? {
        topic.author(id)?.0.row.dropped_seq = 0;
        rebuild_author(topic, id, &BTreeSet::new())?;
    }
    frontier_tree::update(topic)?;
    rebuild_holes(topic)?;
    topic.save()
}

/// Without a floor, every link to a pruned entry is a hole.
fn rebuild_holes(topic: &mut TopicTxn<'_, '_>) -> Result<()> {
    let no = topic.no;
    let tables = &mut *topic.tables;
    remove_each(&mut tables.hole, key::prefix(no))?;
    remove_each(&mut tables.awaited, key::prefix(no))?;
    topic.stats.holes = 0;
    topic.stats.hole_rows = 0;
    let mut missing = Missing::default();
    for lsn in tables.log.keys(key::prefix(no))? {
        let lsn = lsn?;
        let (header, _) = tables.header_at(no, lsn)?;
        for hash in hole::links(&header) {
            if tables.find(no, &hash)?.is_none() {
                missing.add(hash, lsn, &header);
            }
        }
    }
    missing.open_holes(topic).map(drop)
}
