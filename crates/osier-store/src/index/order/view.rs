//! A snapshot of the order index, as a reconciliation [`Storage`].

use std::{
    ops::Range,
    sync::{Arc, OnceLock},
};

use osier_reconcile::{Bound, Item as RangeItem, Storage, Summary};
use osier_view::ViewError;
use redb::ReadOnlyTable;

use super::{
    ChunkRef, ITEM_MAX, ITEM_MIN, OrderIndex,
    chunk_cache::{ChunkCache, LoadedChunk},
    items,
};
use crate::{
    error::{Cause, Result, ensure, view},
    schema::{Fixed, key, key::TopicNo},
};

const DOING: &str = "reading the order of entries";
const WHAT: &str = "the order index";

/// Supplies the index on first use. Most snapshots never need it.
type LoadIndex = Box<dyn Fn() -> Result<Arc<OrderIndex>> + Send + Sync>;

pub(crate) struct OrderView {
    no: TopicNo,
    order: ReadOnlyTable<Fixed<44>, ()>,
    load: LoadIndex,
    index: OnceLock<Arc<OrderIndex>>,
    chunks: ChunkCache,
}

impl OrderView {
    pub(crate) fn new(no: TopicNo, order: ReadOnlyTable<Fixed<44>, ()>, load: LoadIndex) -> Self {
        Self {
            no,
            order,
            load,
            index: OnceLock::new(),
            chunks: ChunkCache::default(),
        }
    }

    fn index(&self) -> Result<&OrderIndex> {
        if let Some(index) = self.index.get() {
            return Ok(index);
        }
        let index = (self.load)()?;
        Ok(self.index.get_or_init(|| index))
    }

    fn summary_below(&self, rank: u64) -> Result<Summary> {
        let index = self.index()?;
        let Some(located) = index.at_rank(rank) else {
            return Ok(index.total());
        };
        if rank == located.before.count {
            return Ok(located.before);
        }
        let sum = self.chunk(&located)?.first(located.offset(rank));
        Ok(located.before + sum.ok_or(Cause::Damaged(WHAT))?)
    }

    fn chunk(&self, located: &ChunkRef) -> Result<Arc<LoadedChunk>> {
        self.chunks
            .get(located.before.count, || located.items(&self.order, self.no))
    }

    /// Up to `max` items below `bound`, descending.
    pub(crate) fn items_before(&self, bound: &RangeItem, max: usize) -> Result<Vec<RangeItem>> {
        let keys = key::item(self.no, &ITEM_MIN)..key::item(self.no, bound);
        items(&self.order, keys)?.rev().take(max).collect()
    }

    /// Up to `max` items from `bound` on, ascending.
    pub(crate) fn items_from(&self, bound: &RangeItem, max: usize) -> Result<Vec<RangeItem>> {
        let keys = key::item(self.no, bound)..=key::item(self.no, &ITEM_MAX);
        items(&self.order, keys)?.take(max).collect()
    }
}

impl Storage for OrderView {
    type Error = ViewError;

    fn len(&self) -> Result<u64, ViewError> {
        view(DOING, || Ok(self.index()?.total().count))
    }

    fn summary(&self, ranks: Range<u64>) -> Result<Summary, ViewError> {
        view(DOING, || {
            let start = self.summary_below(ranks.start)?;
            let end = self.summary_below(ranks.end)?;
            ensure(start.count <= end.count, WHAT)?;
            Ok(end - start)
        })
    }

    fn at(&self, rank: u64) -> Result<RangeItem, ViewError> {
        view(DOING, || {
            let located = self.index()?.at_rank(rank).ok_or(Cause::Damaged(WHAT))?;
            let chunk = self.chunk(&located)?;
            let item = chunk.items.get(located.offset(rank));
            item.copied().ok_or(Cause::Damaged(WHAT))
        })
    }

    fn items(&self, ranks: Range<u64>, each: &mut dyn FnMut(RangeItem)) -> Result<(), ViewError> {
        view(DOING, || {
            let index = self.index()?;
            let Some(located) = index.at_rank(ranks.start) else {
                return Ok(());
            };
            let start = located.offset(ranks.start);
            if ranks.end <= located.before.count + located.chunk.sum.count {
                let chunk = self.chunk(&located)?;
                let items = chunk.items.get(start..located.offset(ranks.end));
                for item in items.ok_or(Cause::Damaged(WHAT))? {
                    each(*item);
                }
                return Ok(());
            }
            // Longer ranges bypass the chunk cache.
            let keys = located.first_key(self.no)..key::item(self.no, &ITEM_MAX);
            let mut items = items(&self.order, keys)?.skip(start);
            for _ in ranks.start..ranks.end.min(index.total().count) {
                each(items.next().ok_or(Cause::Damaged(WHAT))??);
            }
            Ok(())
        })
    }

    fn rank(&self, bound: &Bound) -> Result<u64, ViewError> {
        view(DOING, || {
            let Some(located) = self.index()?.find(&bound.floor()) else {
                return Ok(0);
            };
            let chunk = self.chunk(&located)?;
            let inside = chunk.items.partition_point(|item| item.is_below(bound));
            Ok(located.before.count + inside as u64)
        })
    }

    fn seam(&self, rank: u64) -> Result<Option<(u64, Bound)>, ViewError> {
        view(DOING, || {
            let Some((rank, after)) = self.index()?.boundary(rank) else {
                return Ok(None);
            };
            let before = self
                .items_before(&after, 1)?
                .pop()
                .ok_or(Cause::Damaged(WHAT))?;
            Ok(Some((rank, Bound::between(&before, &after))))
        })
    }
}
