//! A node's own entries that its loss of write access has kept from the archives (`CMP-228`).

use osier_core::{Entry, NodeId, Retraction, Seq, Thread, TopicId, Verified};

use super::{access, quarantine, walk::Walk};
use crate::{
    Store, StoreError,
    commit::topic_txn::TopicTxn,
    error::Result,
    log, retraction,
    schema::{TableSet, Transaction, key::TopicNo},
};

impl Store {
    /// The messages and values among them that still have their content, oldest first.
    pub fn undelivered(
        &self,
        topic: TopicId,
        me: NodeId,
    ) -> Result<Vec<Verified<Entry>>, StoreError> {
        self.read_topic("read undelivered messages in", topic, |tables, no| {
            read(tables, no, me)
        })
    }

    /// Erases that content, and returns their number. The headers stay, because a later entry links to them.
    pub fn discard_undelivered(&self, id: TopicId, me: NodeId) -> Result<u64, StoreError> {
        self.write("discard undelivered messages in", |txn| {
            let no = txn.tables.number_or_unknown(&id)?;
            let entries = read(&txn.tables, no, me)?;
            for entry in &entries {
                retraction::erase_copies(&mut TopicTxn::open(txn, id, no)?, entry)?;
            }
            Ok(entries.len() as u64)
        })
    }
}

fn read(
    tables: &TableSet<impl Transaction>,
    no: TopicNo,
    me: NodeId,
) -> Result<Vec<Verified<Entry>>> {
    let Some(cut) = access::cut(tables, no, &me)? else {
        return Ok(Vec::new());
    };
    // A node that was rolled back may have signed a position within the cut again.
    let mut walk = Walk::new(cut);
    let linked = walk.follow(tables, no, me, &[])?;
    let counts = |seq, hash| linked.contains(&hash) || walk.tolerates(seq, hash, 0);
    // A cache has delivered entries in its quarantine, and undelivered ones in its log.
    let mut stored = Vec::new();
    let is_whole = tables.cache_floor(no)?.is_none() && tables.stats(no)?.floor.is_none();
    for place in quarantine::chain(tables, no, me, Seq::FIRST)? {
        let is_outside = is_whole || !counts(place.seq, place.hash);
        if is_outside && tables.find(no, &place.hash)?.is_none() {
            stored.extend(quarantine::get(tables, no, &place)?);
        }
    }
    if let Some(head) = tables.head(no, &me)?
        && tables.is_cache(no)?
    {
        for row in tables.chain(no, head.number, 0..=u64::MAX)? {
            let (seq, lsn) = row?;
            if !counts(seq, tables.hash_at(no, lsn)?) {
                stored.push(tables.entry_at(no, lsn)?);
            }
        }
    }
    let mut entries = Vec::new();
    for wire in stored {
        let entry = log::trusted(wire)?;
        if Retraction::is_retractable(entry.header().kind())
            && retraction::has_text(&entry)
            && !Thread::is_pointer(&entry)
        {
            entries.push(entry);
        }
    }
    Ok(entries)
}
