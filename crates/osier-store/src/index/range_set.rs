//! Order indexes for projections, in their own tables (`STO-2`).
//!
//! Each edit of a set creates a new version. The writer must store the version number in the same
//! transaction, and readers pass the one from their snapshot.

use std::{ops::Range, sync::Arc};

use osier_reconcile::{Bound, Item as RangeItem, Storage, Summary};
use osier_view::ViewError;
use redb::{ReadTransaction, TableDefinition, TableError, WriteTransaction};

use crate::{
    error::Result,
    index::order::{OrderTables, cache::IndexCache, view::OrderView},
    schema::{Fixed, key::TopicNo},
};

/// Any number of sets in two tables.
pub struct RangeSets {
    order: TableDefinition<'static, Fixed<44>, ()>,
    chunk: TableDefinition<'static, Fixed<44>, Fixed<36>>,
    indexes: IndexCache,
}

impl RangeSets {
    /// Sets in the tables with these names.
    pub const fn new(order: &'static str, chunk: &'static str) -> Self {
        Self {
            order: TableDefinition::new(order),
            chunk: TableDefinition::new(chunk),
            indexes: IndexCache::new(),
        }
    }

    /// Turns `version` into `version + 1`. Both lists must be sorted, unique and disjoint. Fails if
    /// an added item exists or a removed one doesn't.
    pub fn edit(
        &self,
        txn: &WriteTransaction,
        set: u32,
        version: u64,
        added: &[RangeItem],
        removed: &[RangeItem],
    ) -> Result<(), redb::Error> {
        let order = &mut txn.open_table(self.order)?;
        let chunk = &mut txn.open_table(self.chunk)?;
        let no = TopicNo(set);
        let before = self.indexes.get(chunk, no, version)?;
        let after = before.edit(&mut OrderTables { no, order, chunk }, added, removed)?;
        self.indexes.insert(no, version + 1, Arc::new(after));
        Ok(())
    }

    /// Opens a set at the version that `txn` sees. A set that was never edited is empty.
    pub fn open(
        &self,
        txn: &ReadTransaction,
        set: u32,
        version: u64,
    ) -> Result<RangeSet, redb::Error> {
        let order = match txn.open_table(self.order) {
            Err(TableError::TableDoesNotExist(_)) => return Ok(RangeSet(None)),
            order => order?,
        };
        let chunk = txn.open_table(self.chunk)?;
        let index = self.indexes.get(&chunk, TopicNo(set), version)?;
        let load = Box::new(move || Ok(Arc::clone(&index)));
        Ok(RangeSet(Some(OrderView::new(TopicNo(set), order, load))))
    }
}

impl std::fmt::Debug for RangeSets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "RangeSets(in {})", self.order)
    }
}

/// A snapshot of one set, with ranks and sums in O(log n).
pub struct RangeSet(Option<OrderView>);

impl RangeSet {
    /// Up to `items_max` items below `bound`, descending. Reads only those items.
    pub fn before(
        &self,
        bound: &RangeItem,
        items_max: usize,
    ) -> Result<Vec<RangeItem>, redb::Error> {
        match &self.0 {
            None => Ok(Vec::new()),
            Some(view) => Ok(view.items_before(bound, items_max)?),
        }
    }

    /// Up to `items_max` items from `bound` on, ascending.
    pub fn from(&self, bound: &RangeItem, items_max: usize) -> Result<Vec<RangeItem>, redb::Error> {
        match &self.0 {
            None => Ok(Vec::new()),
            Some(view) => Ok(view.items_from(bound, items_max)?),
        }
    }
}

impl std::fmt::Debug for RangeSet {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("RangeSet")
    }
}

impl Storage for RangeSet {
    type Error = ViewError;

    fn len(&self) -> Result<u64, ViewError> {
        match &self.0 {
            Some(view) => view.len(),
            None => Ok(0),
        }
    }

    fn summary(&self, ranks: Range<u64>) -> Result<Summary, ViewError> {
        match &self.0 {
            Some(view) => view.summary(ranks),
            None => Ok(Summary::EMPTY),
        }
    }

    fn at(&self, rank: u64) -> Result<RangeItem, ViewError> {
        let missing = || ViewError {
            doing: "reading a set",
            cause: "it is empty".to_owned(),
        };
        self.0.as_ref().ok_or_else(missing)?.at(rank)
    }

    fn items(&self, ranks: Range<u64>, each: &mut dyn FnMut(RangeItem)) -> Result<(), ViewError> {
        match &self.0 {
            Some(view) => view.items(ranks, each),
            None => Ok(()),
        }
    }

    fn rank(&self, bound: &Bound) -> Result<u64, ViewError> {
        match &self.0 {
            Some(view) => view.rank(bound),
            None => Ok(0),
        }
    }

    fn seam(&self, rank: u64) -> Result<Option<(u64, Bound)>, ViewError> {
        match &self.0 {
            Some(view) => view.seam(rank),
            None => Ok(None),
        }
    }
}

#[cfg(test)]
mod tests {
    use osier_reconcile::VectorStorage;
    use proptest::prelude::*;
    use redb::{Database, ReadableDatabase, backends::InMemoryBackend};

    use super::*;

    fn item(n: u16) -> RangeItem {
        let mut id = [0; 32];
        id[..2].copy_from_slice(&n.to_be_bytes());
        RangeItem::new(u64::from(n / 7), id)
    }

    #[test]
    fn adding_a_duplicate_or_removing_a_missing_item_fails() {
        let db = Database::builder()
            .create_with_backend(InMemoryBackend::new())
            .unwrap();
        let sets = RangeSets::new("order_x", "chunk_x");
        let txn = db.begin_write().unwrap();
        let some: Vec<RangeItem> = (0..20).map(item).collect();
        sets.edit(&txn, 0, 0, &some, &[]).unwrap();
        assert!(sets.edit(&txn, 0, 1, &some[5..6], &[]).is_err());
        assert!(sets.edit(&txn, 0, 1, &[item(30)], &[item(31)]).is_err());
    }

    /// Once the original first chunk is gone, its successor covers items below its own bound.
    #[test]
    fn the_first_chunk_can_split_below_its_bound() {
        let db = Database::builder()
            .create_with_backend(InMemoryBackend::new())
            .unwrap();
        let sets = RangeSets::new("order_x", "chunk_x");
        let all: Vec<RangeItem> = (0..2000).map(item).collect();
        let txn = db.begin_write().unwrap();
        sets.edit(&txn, 0, 0, &all, &[]).unwrap();
        sets.edit(&txn, 0, 1, &[], &all[..1500]).unwrap();
        sets.edit(&txn, 0, 2, &all[..1500], &[]).unwrap();
        txn.commit().unwrap();
        for sets in [sets, RangeSets::new("order_x", "chunk_x")] {
            let set = sets.open(&db.begin_read().unwrap(), 0, 3).unwrap();
            osier_reconcile::testing::conform(&set, &all);
        }
    }

    proptest! {
        /// Edits and undone edits leave a set that answers like a sorted vector.
        #[test]
        fn a_set_answers_like_a_vector(
            edits in prop::collection::vec(
                (prop::collection::btree_set(0_u16..4000, 0..900), any::<bool>()), 1..8),
        ) {
            let db = Database::builder().create_with_backend(InMemoryBackend::new()).unwrap();
            let sets = RangeSets::new("order_x", "chunk_x");
            let mut held: std::collections::BTreeSet<RangeItem> = std::collections::BTreeSet::new();
            let mut version = 0;
            for (toggled, undone) in edits {
                let toggled: Vec<RangeItem> = toggled.into_iter().map(item).collect();
                let (removed, added): (Vec<RangeItem>, Vec<RangeItem>) =
                    toggled.into_iter().partition(|item| held.contains(item));
                let txn = db.begin_write().unwrap();
                sets.edit(&txn, 3, version, &added, &removed).unwrap();
                if undone {
                    txn.abort().unwrap();
                } else {
                    txn.commit().unwrap();
                    version += 1;
                    held.retain(|item| !removed.contains(item));
                    held.extend(added);
                }
                let set = sets.open(&db.begin_read().unwrap(), 3, version).unwrap();
                let oracle: VectorStorage = held.iter().copied().collect();
                let len = oracle.len().unwrap();
                prop_assert_eq!(set.len().unwrap(), len);
                let middle = len / 3..len - len / 4;
                prop_assert_eq!(
                    set.summary(middle.clone()).unwrap(), oracle.summary(middle).unwrap());
                let bound = item(2000);
                let before: Vec<RangeItem> = held.range(..bound).rev().take(9).copied().collect();
                prop_assert_eq!(set.before(&bound, 9).unwrap(), before);
                let from: Vec<RangeItem> = held.range(bound..).take(9).copied().collect();
                prop_assert_eq!(set.from(&bound, 9).unwrap(), from);
            }
        }
    }
}
