//! A snapshot's recently read chunks, with prefix sums.
//!
//! Reconciliation asks for nearby ranks and sums, so most requests hit the same few chunks.

use std::sync::Arc;

use osier_reconcile::{Item as RangeItem, Sum, Summary};
use parking_lot::Mutex;

use crate::error::Result;

/// Enough for both ends of a range and the chunk before them, at up to 40 KiB each.
const KEPT: usize = 3;

#[derive(Debug)]
pub(crate) struct LoadedChunk {
    /// The rank of its first item.
    start: u64,
    pub(crate) items: Vec<RangeItem>,
    /// Prefix sums of `items`.
    sums: Vec<Sum>,
}

impl LoadedChunk {
    pub(crate) fn new(start: u64, items: Vec<RangeItem>) -> Self {
        let mut sum = Sum::ZERO;
        let mut sums = Vec::with_capacity(items.len());
        for item in &items {
            sums.push(sum);
            sum += Sum::from_le_bytes(&item.id);
        }
        Self { start, items, sums }
    }

    /// The summary of the first `count` items, or `None` unless more items follow.
    pub(crate) fn first(&self, count: usize) -> Option<Summary> {
        let sum = *self.sums.get(count)?;
        let count = count as u64;
        Some(Summary { count, sum })
    }
}

/// Most recently used first.
#[derive(Debug, Default)]
pub(crate) struct ChunkCache(Mutex<Vec<Arc<LoadedChunk>>>);

impl ChunkCache {
    /// The chunk that starts at rank `start`, calling `read` on a miss.
    pub(crate) fn get(
        &self,
        start: u64,
        read: impl FnOnce() -> Result<Vec<RangeItem>>,
    ) -> Result<Arc<LoadedChunk>> {
        let mut kept = self.0.lock();
        let chunk = match kept.iter().position(|chunk| chunk.start == start) {
            Some(at) => kept.remove(at),
            None => Arc::new(LoadedChunk::new(start, read()?)),
        };
        kept.insert(0, Arc::clone(&chunk));
        kept.truncate(KEPT);
        Ok(chunk)
    }
}
