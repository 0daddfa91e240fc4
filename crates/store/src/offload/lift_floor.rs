//! Lets a ring that pruned before it had a bucket accept its older history again (`TIE-3`).

use std::collections::BTreeSet;

use osier_core::TopicId;

use crate::{
    acl::revoke::rebuild_author,
    error::{Result, StoreError},
    frontier_tree, hole,
    hole::Missing,
    key, note,
    store::Store,
    table::{Scan, remove_range},
    topic_txn::TopicTxn,
};

impl Store {
    /// Removes the floor of a ring that has a bucket, as if the pruned entries had never arrived.
    /// Leaves any other topic unchanged. The topic must not be syncing.
    pub fn lift_floor(&self, topic: TopicId) -> Result<(), StoreError> {
        let Some((no, ..)) = self.sweep(topic)? else {
            return Ok(());
        };
        self.write("remove a topic's floor in", |txn| {
            let topic = &mut TopicTxn::open(txn, topic, no)?;
            if topic.stats.floor.take().is_none() {
                return Ok(());
            }
            note::clear_completeness(topic.tables, no)?;
            remove_range(&mut topic.tables.token, key::prefix(no))?;
            for (id, _) in topic.tables.heads(no)? {
                topic.author(id)?.0.row.dropped_seq = 0;
                rebuild_author(topic, id, &BTreeSet::new())?;
            }
            frontier_tree::update(topic)?;
            rebuild_holes(topic)?;
            topic.save()
        })
    }
}

/// Without a floor, every link to a pruned entry is a hole.
fn rebuild_holes(topic: &mut TopicTxn<'_, '_>) -> Result<()> {
    let (no, tables) = (topic.no, &mut *topic.tables);
    remove_range(&mut tables.hole, key::prefix(no))?;
    remove_range(&mut tables.awaited, key::prefix(no))?;
    (topic.stats.holes, topic.stats.hole_rows) = (0, 0);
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
