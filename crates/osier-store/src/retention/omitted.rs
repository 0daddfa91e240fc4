//! Remembers what a ring or a cache has left out of its log, for streams that resume later (`CMP-227`).

use osier_core::{Role, TopicId};
use osier_view::{Lsn, Omitted, Uncached};

use crate::{
    commit::topic_txn::TopicTxn,
    error::{Result, StoreError},
    schema::{
        TableSet, Transaction,
        codec::{Row, struct_fields},
        key,
        key::TopicNo,
        table::Scan,
    },
    store::Store,
};

struct_fields!(Omitted: upto, skips, uncached);

impl Row for Omitted {
    const NAME: &'static str = "omitted row";
}

impl Store {
    /// Whether the topic keeps only recent entries, and has no bucket for the others.
    pub fn omits_entries(&self, topic: TopicId) -> Result<bool, StoreError> {
        let record = self.topic(topic)?;
        Ok(record.is_some_and(|record| record.role == Role::Replay) && !self.is_offloading(topic))
    }
}

impl<T: Transaction> TableSet<T> {
    pub(crate) fn omitted(&self, no: TopicNo) -> Result<Omitted> {
        Ok(self.omitted.row(&key::topic(no))?.unwrap_or_default())
    }
}

/// Notes that the entries at these positions are removed to make room.
pub(crate) fn note_evicted(
    topic: &mut TopicTxn<'_, '_>,
    lsns: impl IntoIterator<Item = Lsn>,
) -> Result<()> {
    let Some(last) = lsns.into_iter().max() else {
        return Ok(());
    };
    edit(topic, |omitted| omitted.upto = omitted.upto.max(last))
}

/// Must precede the entries of the refresh. `None` ends a cache.
pub(crate) fn note_uncached(
    topic: &mut TopicTxn<'_, '_>,
    uncached: Option<Uncached>,
) -> Result<()> {
    let next = Lsn::new(topic.stats.last.get() + 1);
    edit(topic, |omitted| {
        omitted.uncached = uncached.map(|uncached| uncached.set);
        if uncached.is_some_and(|uncached| uncached.has_skipped) {
            omitted.upto = next;
            omitted.skips += 1;
        }
    })
}

fn edit(topic: &mut TopicTxn<'_, '_>, change: impl FnOnce(&mut Omitted)) -> Result<()> {
    let mut omitted = topic.tables.omitted(topic.no)?;
    change(&mut omitted);
    let key = key::topic(topic.no);
    topic.tables.omitted.insert(&key, &*omitted.encode())?;
    Ok(())
}
