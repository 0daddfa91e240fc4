//! One topic's state during a write transaction, shared by commits, pruning and revocation.

use std::{
    collections::{BTreeMap, btree_map},
    sync::Arc,
};

use osier_core::{EntryHash, EntryHeader, Kind, NodeId, OrderKey, TopicId, WireEntry};
use osier_reconcile::Item as RangeItem;
use osier_view::{Lsn, range_item};
use redb::WriteTransaction;

use crate::{
    cache::kept,
    error::{Result, ensure},
    index::{
        author::Author,
        fork, hole,
        order::{OrderIndex, OrderTables},
        projection::LogChange,
    },
    log::{item::LogItems, missing_text},
    retention::omitted,
    retraction,
    schema::{
        Tables,
        codec::{Row, fixed},
        key,
        key::TopicNo,
        row::{HeadRow, TopicStats},
        table::remove_range,
    },
    store::{Store, WriteTxn},
    value,
};

/// Changes to `stats` and `authors` reach the tables in [`TopicTxn::save`].
pub(crate) struct TopicTxn<'a, 'txn> {
    pub(crate) store: &'txn Store,
    txn: &'txn WriteTransaction,
    pub(crate) tables: &'a mut Tables<'txn>,
    redo: &'a mut Option<Vec<u8>>,
    pub(crate) id: TopicId,
    pub(crate) no: TopicNo,
    pub(crate) stats: TopicStats,
    pub(crate) authors: BTreeMap<NodeId, Author>,
    /// This node, if the caller has named it.
    pub(crate) me: Option<NodeId>,
    /// Loaded on first use.
    index: Option<Arc<OrderIndex>>,
    index_changed: bool,
}

impl<'a, 'txn> TopicTxn<'a, 'txn> {
    pub(crate) fn open(txn: &'a mut WriteTxn<'txn>, id: TopicId, no: TopicNo) -> Result<Self> {
        Ok(Self {
            store: txn.store,
            txn: txn.inner,
            stats: txn.tables.stats(no)?,
            tables: &mut txn.tables,
            redo: &mut txn.redo,
            id,
            no,
            authors: BTreeMap::new(),
            me: None,
            index: None,
            index_changed: false,
        })
    }

    /// Returns an author, loaded on first use, and the tables to update it with.
    pub(crate) fn author(&mut self, id: NodeId) -> Result<(&mut Author, &mut Tables<'txn>)> {
        let author = match self.authors.entry(id) {
            btree_map::Entry::Occupied(slot) => slot.into_mut(),
            btree_map::Entry::Vacant(slot) => slot.insert(Author::load(self.tables, self.no, &id)?),
        };
        Ok((author, self.tables))
    }

    pub(crate) fn index(&mut self) -> Result<Arc<OrderIndex>> {
        let cache = self.store.indexes();
        let index = match self.index.take() {
            Some(index) => index,
            None => cache.get(&self.tables.chunk, self.no, self.stats.version)?,
        };
        Ok(Arc::clone(self.index.insert(index)))
    }

    /// Updates the `order` table and its index. Both lists must be sorted.
    pub(crate) fn edit_order(&mut self, added: &[RangeItem], removed: &[RangeItem]) -> Result<()> {
        let index = self.index()?;
        let mut tables = OrderTables {
            no: self.no,
            order: &mut self.tables.order,
            chunk: &mut self.tables.chunk,
        };
        self.index = Some(Arc::new(index.edit(&mut tables, added, removed)?));
        self.index_changed = true;
        Ok(())
    }

    /// Prunes entries with all their rows. The caller is responsible for tips.
    pub(crate) fn remove_entries(&mut self, lsns: &[Lsn]) -> Result<()> {
        kept::keep_pruned(self, lsns)?;
        omitted::note_evicted(self, lsns.iter().copied())?;
        self.remove(lsns, false)
    }

    pub(crate) fn remove(&mut self, lsns: &[Lsn], is_revocation: bool) -> Result<()> {
        if lsns.is_empty() {
            return Ok(());
        }
        let no = self.no;
        let mut dropped = Vec::new();
        let mut items = Vec::new();
        for &lsn in lsns {
            let (header, hash) = self.tables.header_at(no, lsn)?;
            if !self.store.projections().is_empty() {
                let entry = self.tables.local_entry_at(no, lsn)?;
                dropped.extend(entry.map(|entry| (lsn, entry)));
            }
            if header.kind() == Kind::RETRACTION {
                retraction::unlist(self, lsn)?;
            }
            let (author, _) = self.author(header.author())?;
            ensure(!author.new, HeadRow::NAME)?;
            author.record_dropped(header.seq());
            self.remove_rows(lsn, &header, &hash)?;
            hole::unlink(self, &header, lsn)?;
            let time = header.time();
            items.push(range_item(&OrderKey { time, hash }));
        }
        self.report_dropped(&dropped, is_revocation)?;
        retraction::scrub_removed(self, lsns)?;
        items.sort_unstable();
        self.edit_order(&[], &items)
    }

    /// Removes the rows that name an entry by its position. This very commit may have added it.
    pub(crate) fn remove_rows(
        &mut self,
        lsn: Lsn,
        header: &EntryHeader,
        hash: &EntryHash,
    ) -> Result<()> {
        let no = self.no;
        let (author, tables) = self.author(header.author())?;
        let chain_key = key::chain(no, author.row.number, header.seq().get(), lsn);
        if header.kind() == Kind::VALUE {
            value::unindex(tables, no, lsn)?;
        }
        tables.chain.remove(&chain_key)?;
        tables.by_hash.remove(&key::by_hash(no, hash, lsn))?;
        tables.log.remove(&key::log(no, lsn))?;
        if header.kind() == Kind::MODERATION {
            tables.moderation_entry.remove(&key::log(no, lsn))?;
        }
        remove_range(&mut tables.body, key::prefix((no, lsn)))?;
        missing_text::set(tables, no, lsn, &[])?;
        self.stats.set.remove(hash);
        self.stats.pruned += 1;
        Ok(())
    }

    pub(crate) fn report_dropped(
        &mut self,
        entries: &[(Lsn, WireEntry)],
        is_revocation: bool,
    ) -> Result<()> {
        // A projection that is absent during replay can catch up with new entries, but would never
        // learn of removed ones.
        self.require_flush();
        for projection in self.store.projections() {
            let change = LogChange {
                is_revocation,
                ..self.log_change()
            };
            projection.dropped(&change, entries)?;
        }
        Ok(())
    }

    /// Keeps this transaction out of the write-ahead log.
    pub(crate) fn require_flush(&mut self) {
        *self.redo = None;
    }

    pub(crate) fn log_change(&self) -> LogChange<'_> {
        LogChange {
            txn: self.txn,
            items: LogItems::of(self.tables),
            topic: self.id,
            number: self.no,
            is_revocation: false,
        }
    }

    /// Writes the changed authors and unloads all of them.
    pub(crate) fn save_authors(&mut self) -> Result<()> {
        for (id, author) in std::mem::take(&mut self.authors) {
            if !author.is_changed() {
                continue;
            }
            assert!(!author.row.tips.is_empty(), "every author has a tip");
            let row = author.row.encode();
            self.tables.head.insert(&key::node(self.no, &id), &*row)?;
            if author.row.fork.is_some() {
                fork::set(self.tables, self.no, &id, true)?;
            }
        }
        Ok(())
    }

    pub(crate) fn save(&mut self) -> Result<()> {
        self.save_authors()?;
        if std::mem::take(&mut self.index_changed) {
            let index = self.index()?;
            ensure(
                index.total().count == self.stats.set.count(),
                "the order index",
            )?;
            // The cache is keyed by version, so that older snapshots do not use the new index.
            self.stats.version += 1;
            self.store
                .indexes()
                .insert(self.no, self.stats.version, index);
        }
        let row = fixed(&self.stats);
        self.tables.point.insert(&key::topic(self.no), &row)?;
        Ok(())
    }
}
