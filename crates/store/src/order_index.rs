//! The order index: entries by (time, hash) with chunk summaries (`STO-2`), so that the
//! fingerprint of any span costs O(log n) and at most two part chunks.
//!
//! The chunks of a topic are kept in memory in blocks. A transaction makes a new index that shares
//! the untouched blocks with the old one, so snapshots keep theirs for a few pointers.

use std::sync::Arc;

use osier_core::OrderKey;
use osier_reconcile::{Item as RangeItem, Summary};
use redb::{ReadableTable, Table};

use crate::{
    error::Cause,
    key::{self, TopicNo},
    row,
};

/// The rows of an order, and of its chunks.
pub(crate) type OrderKey44 = &'static [u8; 44];
/// The table of chunks, open for writing.
pub(crate) type ChunkTable<'txn> = Table<'txn, OrderKey44, &'static [u8; 36]>;

/// Entries of one chunk. A part chunk is scanned at 10 million rows a second: under 50 us.
pub(crate) const CHUNK_MAX: u64 = 512;

/// Entries that a chunk is cut to when it overflows: room for late entries without another cut.
const CHUNK_FILL: usize = 384;

/// Chunks of one block: 15 KiB, which a transaction copies for each block that it touches.
const BLOCK_MAX: usize = 128;

const _: () = assert!((CHUNK_FILL as u64) < CHUNK_MAX);

/// A stretch of the order, from `low` to the `low` of the next chunk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Chunk {
    /// Nothing in the chunk is smaller, unless it is the first one.
    pub(crate) low: RangeItem,
    /// Its entries, at least one.
    pub(crate) sum: Summary,
}

#[derive(Debug)]
struct Block {
    chunks: Vec<Chunk>,
    /// What the chunks before each sum up to, from the first of the block on.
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

/// A chunk found in an index.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ChunkRef {
    pub(crate) chunk: Chunk,
    /// Everything before the chunk.
    pub(crate) before: Summary,
    /// Whether the chunk is the first, which also holds what is smaller than its `low`.
    pub(crate) first: bool,
    /// Where the next chunk starts; none for the last.
    pub(crate) next: Option<RangeItem>,
}

impl OrderIndex {
    /// Reads the chunks of a topic: O(chunks), on first use.
    pub(crate) fn load(
        table: &impl ReadableTable<&'static [u8; 44], &'static [u8; 36]>,
        no: TopicNo,
    ) -> Result<Self, Cause> {
        let mut chunks = Vec::new();
        for row in table.range::<&[u8; 44]>(&lowest(no)..=&highest(no))? {
            let (key, value) = row?;
            let low = item_of(key.value());
            chunks.push(Chunk {
                low,
                sum: row::decode_chunk(value.value())?,
            });
        }
        Ok(Self::from_blocks(
            chunks
                .chunks(BLOCK_MAX)
                .map(|c| Arc::new(Block::of(c)))
                .collect(),
        ))
    }

    fn from_blocks(blocks: Vec<Arc<Block>>) -> Self {
        let mut total = Summary::EMPTY;
        let block_ref = blocks.into_iter().map(|block| {
            let before = total;
            total += block.total;
            BlockRef { block, before }
        });
        let blocks = block_ref.collect();
        Self { blocks, total }
    }

    /// All entries.
    pub(crate) fn total(&self) -> Summary {
        self.total
    }

    /// All chunks in order, for `check`.
    pub(crate) fn chunks(&self) -> impl Iterator<Item = &Chunk> {
        self.blocks
            .iter()
            .flat_map(|block_ref| &block_ref.block.chunks)
    }

    /// The chunk that an item is in or would go to; none while there are no chunks.
    pub(crate) fn find(&self, item: &RangeItem) -> Option<ChunkRef> {
        let (block, chunk) = self.position(item)?;
        Some(self.located(block, chunk))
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
        let chunk = before.partition_point(|it| it.count <= inside);
        Some(self.located(block, chunk.checked_sub(1)?))
    }

    /// The border between two chunks that is nearest to a rank: the rank there, and the `low` of
    /// the chunk behind it. None where there is one chunk, or none.
    pub(crate) fn boundary(&self, rank: u64) -> Option<(u64, RangeItem)> {
        let located = self.at_rank(rank)?;
        let start = located.before.count;
        let end = start + located.chunk.sum.count;
        let behind = (!located.first).then_some((start, located.chunk.low));
        let ahead = located.next.map(|next| (end, next));
        let both = behind.into_iter().chain(ahead);
        both.min_by_key(|(boundary, _)| boundary.abs_diff(rank))
    }

    fn position(&self, item: &RangeItem) -> Option<(usize, usize)> {
        let after = self
            .blocks
            .partition_point(|block_ref| block_ref.block.low() <= *item);
        let block = after.saturating_sub(1);
        let chunks = &self.blocks.get(block)?.block.chunks;
        Some((
            block,
            chunks.partition_point(|c| c.low <= *item).saturating_sub(1),
        ))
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

    /// The index after an edit, whose rows are already in `order`; writes `chunk` rows.
    /// `added` and `removed` are sorted, unique and disjoint.
    pub(crate) fn edit(
        &self,
        chunk: &mut ChunkTable<'_>,
        order: &impl ReadableTable<OrderKey44, ()>,
        no: TopicNo,
        added: &[RangeItem],
        removed: &[RangeItem],
    ) -> Result<Self, Cause> {
        if self.blocks.is_empty() {
            assert!(removed.is_empty(), "nothing can leave an empty order");
            let all = ChunkRef {
                chunk: Chunk {
                    low: RangeItem::new(0, [0; 32]),
                    sum: Summary::EMPTY,
                },
                before: Summary::EMPTY,
                first: true,
                next: None,
            };
            let chunks = edit_chunk(chunk, order, no, &all, added, removed)?;
            return Ok(Self::from_blocks(blocks(&chunks)));
        }
        let (mut added, mut removed) = (added, removed);
        let mut edited = Vec::with_capacity(self.blocks.len() + 1);
        for (at, block_ref) in self.blocks.iter().enumerate() {
            let end = self.blocks.get(at + 1).map(|next| next.block.low());
            let (to_add, rest) = split(added, end);
            let (to_remove, left) = split(removed, end);
            (added, removed) = (rest, left);
            if to_add.is_empty() && to_remove.is_empty() {
                edited.push(Arc::clone(&block_ref.block));
            } else {
                edited.extend(self.edit_block(chunk, order, no, at, to_add, to_remove)?);
            }
        }
        Ok(Self::from_blocks(edited))
    }

    fn edit_block(
        &self,
        chunk: &mut ChunkTable<'_>,
        order: &impl ReadableTable<OrderKey44, ()>,
        no: TopicNo,
        block: usize,
        mut added: &[RangeItem],
        mut removed: &[RangeItem],
    ) -> Result<Vec<Arc<Block>>, Cause> {
        let mut chunks = Vec::new();
        for at in 0..self.blocks[block].block.chunks.len() {
            let located = self.located(block, at);
            let (to_add, rest) = split(added, located.next);
            let (to_remove, left) = split(removed, located.next);
            (added, removed) = (rest, left);
            if to_add.is_empty() && to_remove.is_empty() {
                chunks.push(located.chunk);
            } else {
                chunks.extend(edit_chunk(chunk, order, no, &located, to_add, to_remove)?);
            }
        }
        assert!(
            added.is_empty() && removed.is_empty(),
            "every edit falls into a chunk"
        );
        Ok(blocks(&chunks))
    }
}

impl Block {
    fn of(chunks: &[Chunk]) -> Self {
        let mut total = Summary::EMPTY;
        let before = chunks.iter().map(|chunk| {
            let before = total;
            total += chunk.sum;
            before
        });
        let before = before.collect();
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

/// Items below `end`, and the rest.
fn split(items: &[RangeItem], end: Option<RangeItem>) -> (&[RangeItem], &[RangeItem]) {
    let at = end.map_or(items.len(), |end| items.partition_point(|item| *item < end));
    items.split_at(at)
}

/// What becomes of one chunk; writes its rows.
fn edit_chunk(
    table: &mut ChunkTable<'_>,
    order: &impl ReadableTable<OrderKey44, ()>,
    no: TopicNo,
    located: &ChunkRef,
    added: &[RangeItem],
    removed: &[RangeItem],
) -> Result<Vec<Chunk>, Cause> {
    let Chunk { low, mut sum } = located.chunk;
    let existed = sum.count > 0;
    for item in added {
        sum.insert(&item.id);
    }
    if sum.count < removed.len() as u64 {
        return Err(Cause::damaged("chunk row"));
    }
    for item in removed {
        sum.remove(&item.id);
    }
    if sum.count == 0 {
        if existed {
            table.remove(&order_key(no, &low))?;
        }
        return Ok(Vec::new());
    }
    let chunks = if sum.count <= CHUNK_MAX {
        vec![Chunk { low, sum }]
    } else {
        rechunk(&items_of(order, no, located)?, low, located.next.is_none())
    };
    let count: u64 = chunks.iter().map(|chunk| chunk.sum.count).sum();
    if count != sum.count {
        return Err(Cause::damaged("chunk row"));
    }
    for chunk in &chunks {
        table.insert(&order_key(no, &chunk.low), &row::encode_chunk(&chunk.sum))?;
    }
    Ok(chunks)
}

/// Cuts items into chunks: even ones, or full ones where history grows at its end.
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

/// The items of a chunk, from the table.
pub(crate) fn items_of(
    order: &impl ReadableTable<&'static [u8; 44], ()>,
    no: TopicNo,
    located: &ChunkRef,
) -> Result<Vec<RangeItem>, Cause> {
    let (from, to) = bounds(no, located);
    order
        .range::<&[u8; 44]>(&from..&to)?
        .map(|row| Ok(item_of(row?.0.value())))
        .collect()
}

/// The keys that a chunk spans: inclusive, exclusive.
pub(crate) fn bounds(no: TopicNo, located: &ChunkRef) -> ([u8; 44], [u8; 44]) {
    let from = if located.first {
        lowest(no)
    } else {
        order_key(no, &located.chunk.low)
    };
    let to = located
        .next
        .map_or_else(|| highest(no), |next| order_key(no, &next));
    (from, to)
}

/// The last place of a topic's order that is taken.
pub(crate) fn last(
    order: &impl ReadableTable<OrderKey44, ()>,
    no: TopicNo,
) -> Result<Option<OrderKey>, Cause> {
    let mut rows = order.range::<&[u8; 44]>(&lowest(no)..=&highest(no))?;
    let last = rows.next_back().transpose()?;
    Ok(last.map(|(key, _)| key::order_of(key.value())))
}

/// Below every entry of a topic.
pub(crate) fn lowest(no: TopicNo) -> [u8; 44] {
    order_key(no, &RangeItem::new(0, [0; 32]))
}

/// Above every entry of a topic: times end one before the greatest number.
pub(crate) fn highest(no: TopicNo) -> [u8; 44] {
    order_key(no, &RangeItem::new(u64::MAX, [0xff; 32]))
}

/// The key of an item.
pub(crate) fn order_key(no: TopicNo, item: &RangeItem) -> [u8; 44] {
    let mut key = [0; 44];
    key[..4].copy_from_slice(&key::topic(no));
    key[4..12].copy_from_slice(&item.time.to_be_bytes());
    key[12..].copy_from_slice(&item.id);
    key
}

/// The item of a key.
pub(crate) fn item_of(key: &[u8; 44]) -> RangeItem {
    let position = key::order_of(key);
    RangeItem::new(position.time.as_millis(), *position.hash.as_bytes())
}
