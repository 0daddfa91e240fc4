//! The order index: entries sorted by (time, hash), with a summary per chunk (`STO-2`). Any range
//! fingerprint costs O(log n) plus at most two partial chunks.
//!
//! In memory, chunks are grouped into copy-on-write blocks, so each snapshot cheaply keeps its own
//! version.

pub(crate) mod cache;
mod chunk_cache;
pub(crate) mod view;

use std::{ops::RangeBounds, sync::Arc};

use osier_reconcile::{Item as RangeItem, Summary};
use redb::Table;

use crate::{
    error::{Result, ensure},
    schema::{
        Fixed, key,
        key::TopicNo,
        row,
        table::{Scan, insert_runs},
    },
};

/// Entries per chunk. At 10 million rows a second, scanning one takes about 50 us.
pub(crate) const CHUNK_MAX: u64 = 512;

/// Entries per chunk after a split, which leaves space for late arrivals.
const CHUNK_FILL: usize = 384;

/// Chunks per block: 15 KiB, copied whenever a transaction touches the block.
const BLOCK_MAX: usize = 128;

const _: () = assert!((CHUNK_FILL as u64) < CHUNK_MAX);

const ITEM_MIN: RangeItem = RangeItem::new(0, [0; 32]);
/// Above every stored item: the time `u64::MAX` is reserved.
const ITEM_MAX: RangeItem = RangeItem::new(u64::MAX, [0xff; 32]);

/// The entries from `low` up to the next chunk's `low`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Chunk {
    /// The first chunk also covers everything below its `low`.
    pub(crate) low: RangeItem,
    /// Never empty.
    pub(crate) sum: Summary,
}

#[derive(Debug)]
struct Block {
    chunks: Vec<Chunk>,
    /// Prefix sums within the block.
    before: Vec<Summary>,
    total: Summary,
}

#[derive(Debug, Clone)]
struct BlockRef {
    block: Arc<Block>,
    /// Everything before the block.
    before: Summary,
}

/// The chunks of one version of a topic.
#[derive(Debug, Clone, Default)]
pub(crate) struct OrderIndex {
    blocks: Vec<BlockRef>,
    total: Summary,
}

/// A chunk and its position in the index.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ChunkRef {
    pub(crate) chunk: Chunk,
    /// Everything before the chunk.
    pub(crate) before: Summary,
    pub(crate) first: bool,
    /// Where the next chunk starts; none for the last.
    pub(crate) next: Option<RangeItem>,
}

/// The tables behind one index, open for writing.
pub(crate) struct OrderTables<'a, 'txn> {
    pub(crate) no: TopicNo,
    pub(crate) order: &'a mut Table<'txn, Fixed<44>, ()>,
    pub(crate) chunk: &'a mut Table<'txn, Fixed<44>, Fixed<36>>,
}

impl OrderIndex {
    pub(crate) fn load(table: &impl Scan<44, Fixed<36>>, no: TopicNo) -> Result<Self> {
        let chunks: Vec<Chunk> = table.rows(no, |(time, id), row| {
            Ok(Chunk {
                low: RangeItem { time, id },
                sum: row::decode_chunk(row)?,
            })
        })?;
        Ok(Self::from_blocks(blocks(&chunks)))
    }

    fn from_blocks(blocks: Vec<Arc<Block>>) -> Self {
        let mut total = Summary::EMPTY;
        let blocks = blocks
            .into_iter()
            .map(|block| {
                let before = total;
                total += block.total;
                BlockRef { block, before }
            })
            .collect();
        Self { blocks, total }
    }

    pub(crate) fn total(&self) -> Summary {
        self.total
    }

    pub(crate) fn chunks(&self) -> impl Iterator<Item = &Chunk> {
        self.blocks
            .iter()
            .flat_map(|block_ref| &block_ref.block.chunks)
    }

    /// The chunk that covers `item`, or `None` if the index is empty.
    pub(crate) fn find(&self, item: &RangeItem) -> Option<ChunkRef> {
        let after = self.blocks.partition_point(|b| b.block.low() <= *item);
        let block = after.saturating_sub(1);
        let chunks = &self.blocks.get(block)?.block.chunks;
        let after = chunks.partition_point(|chunk| chunk.low <= *item);
        Some(self.located(block, after.saturating_sub(1)))
    }

    /// The chunk with the entry at a rank; none past the end.
    pub(crate) fn at_rank(&self, rank: u64) -> Option<ChunkRef> {
        if rank >= self.total.count {
            return None;
        }
        let block = self
            .blocks
            .partition_point(|b| b.before.count <= rank)
            .checked_sub(1)?;
        let block_ref = self.blocks.get(block)?;
        let inside = rank - block_ref.before.count;
        let before = &block_ref.block.before;
        let chunk = before.partition_point(|sum| sum.count <= inside);
        Some(self.located(block, chunk.checked_sub(1)?))
    }

    /// The chunk boundary nearest to `rank`: its rank and the following chunk's `low`.
    pub(crate) fn boundary(&self, rank: u64) -> Option<(u64, RangeItem)> {
        let located = self.at_rank(rank)?;
        let start = located.before.count;
        let end = start + located.chunk.sum.count;
        let behind = (!located.first).then_some((start, located.chunk.low));
        let ahead = located.next.map(|next| (end, next));
        let both = behind.into_iter().chain(ahead);
        both.min_by_key(|(boundary, _)| boundary.abs_diff(rank))
    }

    fn located(&self, block: usize, chunk: usize) -> ChunkRef {
        let block_ref = &self.blocks[block];
        let chunks = &block_ref.block.chunks;
        let following = self
            .blocks
            .get(block + 1)
            .map(|block_ref| block_ref.block.low());
        ChunkRef {
            chunk: chunks[chunk],
            before: block_ref.before + block_ref.block.before[chunk],
            first: block == 0 && chunk == 0,
            next: chunks.get(chunk + 1).map(|c| c.low).or(following),
        }
    }

    /// Writes an edit and returns the new index. Both lists must be sorted, unique and disjoint.
    /// Fails if an added item exists or a removed one doesn't.
    pub(crate) fn edit(
        &self,
        tables: &mut OrderTables<'_, '_>,
        mut added: &[RangeItem],
        mut removed: &[RangeItem],
    ) -> Result<Self> {
        let no = tables.no;
        for item in removed {
            let existed = tables.order.remove(&key::item(no, item))?.is_some();
            ensure(existed, "order row")?;
        }
        let keys: Vec<_> = added.iter().map(|item| key::item(no, item)).collect();
        insert_runs(tables.order, &keys)?;
        if self.blocks.is_empty() {
            let all = ChunkRef {
                chunk: Chunk {
                    low: ITEM_MIN,
                    sum: Summary::EMPTY,
                },
                before: Summary::EMPTY,
                first: true,
                next: None,
            };
            let chunks = edit_chunk(tables, &all, added, removed)?;
            return Ok(Self::from_blocks(blocks(&chunks)));
        }
        let mut edited = Vec::with_capacity(self.blocks.len() + 1);
        for (at, block_ref) in self.blocks.iter().enumerate() {
            let end = self.blocks.get(at + 1).map(|next| next.block.low());
            let mut added = take_below(&mut added, end);
            let mut removed = take_below(&mut removed, end);
            if added.is_empty() && removed.is_empty() {
                edited.push(Arc::clone(&block_ref.block));
                continue;
            }
            let mut chunks = Vec::new();
            for chunk in 0..block_ref.block.chunks.len() {
                let located = self.located(at, chunk);
                let added = take_below(&mut added, located.next);
                let removed = take_below(&mut removed, located.next);
                if added.is_empty() && removed.is_empty() {
                    chunks.push(located.chunk);
                } else {
                    chunks.extend(edit_chunk(tables, &located, added, removed)?);
                }
            }
            assert!(
                added.is_empty() && removed.is_empty(),
                "every edit falls into a chunk"
            );
            edited.extend(blocks(&chunks));
        }
        Ok(Self::from_blocks(edited))
    }
}

impl ChunkRef {
    pub(crate) fn items(&self, order: &impl Scan<44, ()>, no: TopicNo) -> Result<Vec<RangeItem>> {
        let end = key::item(no, &self.next.unwrap_or(ITEM_MAX));
        items(order, self.first_key(no)..end)?.collect()
    }

    /// The position of `rank` within the chunk.
    pub(crate) fn offset(&self, rank: u64) -> usize {
        usize::try_from(rank - self.before.count).unwrap_or(usize::MAX)
    }

    fn first_key(&self, no: TopicNo) -> [u8; 44] {
        let low = if self.first { ITEM_MIN } else { self.chunk.low };
        key::item(no, &low)
    }
}

impl Block {
    fn of(chunks: &[Chunk]) -> Self {
        let mut total = Summary::EMPTY;
        let mut before = Vec::with_capacity(chunks.len());
        for chunk in chunks {
            before.push(total);
            total += chunk.sum;
        }
        Self {
            chunks: chunks.to_vec(),
            before,
            total,
        }
    }

    fn low(&self) -> RangeItem {
        self.chunks.first().expect("a block has a chunk").low
    }
}

fn blocks(chunks: &[Chunk]) -> Vec<Arc<Block>> {
    let count = chunks.len().div_ceil(BLOCK_MAX).max(1);
    let size = chunks.len().div_ceil(count).max(1);
    chunks
        .chunks(size)
        .map(|chunks| Arc::new(Block::of(chunks)))
        .collect()
}

/// Splits off the items below `end`, or all of them.
fn take_below<'a>(items: &mut &'a [RangeItem], end: Option<RangeItem>) -> &'a [RangeItem] {
    let at = end.map_or(items.len(), |end| items.partition_point(|item| *item < end));
    items.split_off(..at).expect("within the slice")
}

/// Writes one chunk's edit and returns the chunks that replace it.
fn edit_chunk(
    tables: &mut OrderTables<'_, '_>,
    located: &ChunkRef,
    added: &[RangeItem],
    removed: &[RangeItem],
) -> Result<Vec<Chunk>> {
    let Chunk { low, mut sum } = located.chunk;
    for item in added {
        sum.insert(&item.id);
    }
    ensure(sum.count >= removed.len() as u64, "chunk row")?;
    for item in removed {
        sum.remove(&item.id);
    }
    if sum.count == 0 {
        tables.chunk.remove(&key::item(tables.no, &low))?;
        return Ok(Vec::new());
    }
    let chunks = if sum.count <= CHUNK_MAX {
        vec![Chunk { low, sum }]
    } else {
        let items = located.items(tables.order, tables.no)?;
        ensure(items.len() as u64 == sum.count, "chunk row")?;
        // The first chunk may hold items below its bound. Lower the bound, or the pieces would sort
        // before it.
        if items[0] < low {
            tables.chunk.remove(&key::item(tables.no, &low))?;
        }
        rechunk(&items, low.min(items[0]), located.next.is_none())
    };
    for chunk in &chunks {
        let key = key::item(tables.no, &chunk.low);
        tables.chunk.insert(&key, &row::encode_chunk(&chunk.sum))?;
    }
    Ok(chunks)
}

/// Splits an overflowing chunk evenly, or into full chunks at the end where history grows.
fn rechunk(items: &[RangeItem], low: RangeItem, last: bool) -> Vec<Chunk> {
    let pieces = items.len().div_ceil(CHUNK_FILL);
    let size = if last {
        CHUNK_FILL
    } else {
        items.len().div_ceil(pieces)
    };
    let chunk = |(at, items): (usize, &[RangeItem])| {
        let mut sum = Summary::EMPTY;
        for item in items {
            sum.insert(&item.id);
        }
        Chunk {
            low: if at == 0 { low } else { items[0] },
            sum,
        }
    };
    items.chunks(size).enumerate().map(chunk).collect()
}

fn items(
    order: &impl Scan<44, ()>,
    keys: impl RangeBounds<[u8; 44]>,
) -> Result<impl DoubleEndedIterator<Item = Result<RangeItem>>> {
    Ok(order.scan(keys)?.map(|row| key::item_of(row?.0.value())))
}
