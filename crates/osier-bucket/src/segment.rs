//! Segments: a range of the writer's log as sealed blocks, followed by their index (`BKT-3`).

use std::{collections::BTreeSet, ops::Range};

use bytes::Bytes;
use osier_core::{EntryHash, OrderKey, SetSum, SignedEntry, WireEntry, encode_canonical};
use osier_session::{Lsn, Part};
use serde::{Deserialize, Serialize};

use crate::{
    error::{BucketError, Result},
    limit::SEGMENT_TIPS_MAX,
    seal::{Corrupt, Hash, Keys, Purpose},
};

/// An entry with its position in the writer's log.
pub(crate) type Row = (Lsn, WireEntry);

/// The content of a description that stands for entries which nobody has any more.
const LOST: Hash = Hash([0; 32]);

/// The content of a description that was made from the segment's index alone.
const UNKNOWN: Hash = Hash([0xff; 32]);

/// A manifest's description of a segment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Segment {
    /// The hash of the stored object.
    pub name: Hash,
    pub index: Extent,
    pub span: Span,
    /// A [`RowDigest`]. Unlike the sum, it changes when a body is dropped.
    pub(crate) content: Hash,
    /// The entries without a successor here. Empty if there are too many.
    pub(crate) tips: Vec<EntryHash>,
}

impl Segment {
    /// Describes a stored object by its index. The next audit completes the description.
    pub(crate) fn of_index(name: Hash, index: Extent, blocks: &[Block]) -> Option<Self> {
        Some(Self {
            name,
            index,
            span: span_of(blocks)?,
            content: UNKNOWN,
            tips: Vec::new(),
        })
    }

    /// Stands in for entries that the writer can no longer read, so that the sums still add up and
    /// readers learn of the gap. It counts as `bytes` large, and has no object.
    pub(crate) fn placeholder(rows: &[(Lsn, OrderKey)], bytes: u64) -> Option<Self> {
        let spans = rows.iter().map(|(lsn, key)| Span::of(*lsn, *key, 0));
        let span = spans.reduce(Span::followed_by)?;
        Some(Self {
            name: LOST,
            index: Extent {
                offset: 0,
                len: 0,
                hash: LOST,
            },
            span: Span { bytes, ..span },
            content: LOST,
            tips: Vec::new(),
        })
    }

    pub(crate) fn is_placeholder(&self) -> bool {
        self.content == LOST
    }

    pub(crate) fn is_fully_described(&self) -> bool {
        self.content != UNKNOWN
    }

    /// The size of the stored object.
    pub fn bytes(&self) -> u64 {
        self.index.range().end
    }

    pub fn part(&self) -> Part {
        Part {
            set: self.span.set,
            newest: self.span.newest,
            tips: self.tips.clone(),
        }
    }

    pub(crate) fn path(&self) -> String {
        format!("seg/{}", self.name)
    }
}

/// An index's description of a block.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Block {
    pub extent: Extent,
    pub span: Span,
    /// The start of each entry's hash, in order.
    pub prefixes: Vec<[u8; 4]>,
}

/// A part of a segment that can be fetched and verified alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Extent {
    pub offset: u32,
    pub len: u32,
    pub hash: Hash,
}

impl Extent {
    pub(crate) fn range(&self) -> Range<u64> {
        u64::from(self.offset)..u64::from(self.offset) + u64::from(self.len)
    }

    pub(crate) fn within<'a>(&self, object: &'a [u8]) -> Result<&'a [u8], Corrupt> {
        let rest = object.get(self.offset as usize..);
        rest.and_then(|rest| rest.get(..self.len as usize))
            .ok_or("it is cut off")
    }
}

/// Summarises consecutive entries of the writer's log. Bounds are inclusive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Span {
    pub first: Lsn,
    pub last: Lsn,
    pub set: SetSum,
    pub oldest: OrderKey,
    pub newest: OrderKey,
    /// Their size before compression.
    pub bytes: u64,
}

impl Span {
    fn of(lsn: Lsn, key: OrderKey, bytes: u64) -> Self {
        Self {
            first: lsn,
            last: lsn,
            set: SetSum::from_iter([key.hash]),
            oldest: key,
            newest: key,
            bytes,
        }
    }

    /// How far an entry is from the nearer bound, in milliseconds. `None` if it cannot be inside.
    pub(crate) fn depth_of(&self, key: &OrderKey) -> Option<u64> {
        let distance = |bound: OrderKey| bound.time.as_millis().abs_diff(key.time.as_millis());
        let is_inside = (self.oldest..=self.newest).contains(key);
        is_inside.then(|| distance(self.oldest).min(distance(self.newest)))
    }

    fn followed_by(mut self, next: Self) -> Self {
        self.last = next.last;
        self.set.add(&next.set);
        self.oldest = self.oldest.min(next.oldest);
        self.newest = self.newest.max(next.newest);
        self.bytes = self.bytes.saturating_add(next.bytes);
        self
    }
}

/// A hash over rows, however they are split into blocks.
#[derive(Default)]
pub(crate) struct RowDigest(blake3::Hasher);

impl RowDigest {
    pub(crate) fn update(&mut self, row: &Row) {
        self.0.update(&encode_canonical(row));
    }

    pub(crate) fn finish(&self) -> Hash {
        Hash(self.0.finalize().into())
    }
}

#[derive(Default)]
pub(crate) struct SegmentBuilder {
    object: Vec<u8>,
    blocks: Vec<Block>,
    content: RowDigest,
    hashes: Vec<EntryHash>,
    predecessors: BTreeSet<EntryHash>,
}

impl SegmentBuilder {
    /// Parses each entry, so that a damaged body never replaces a good copy.
    pub(crate) fn push_block(&mut self, keys: &Keys, rows: &[Row]) -> Result<()> {
        let mut spans = Vec::new();
        let mut prefixes = Vec::new();
        for (lsn, wire) in rows {
            let entry = SignedEntry::parse(wire.clone())
                .map_err(|error| BucketError::Local(format!("{error}; check the store")))?;
            self.predecessors.extend(entry.claimed_prev());
            let key = entry.trust_stored().order_key();
            self.hashes.push(key.hash);
            prefixes.push(std::array::from_fn(|at| key.hash.as_bytes()[at]));
            spans.push(Span::of(*lsn, key, wire.size() as u64));
        }
        if let Some(span) = spans.into_iter().reduce(Span::followed_by) {
            for row in rows {
                self.content.update(row);
            }
            let extent = self.append(&keys.seal(Purpose::Block, &rows));
            self.blocks.push(Block {
                extent,
                span,
                prefixes,
            });
        }
        Ok(())
    }

    /// The size of its entries before compression.
    pub(crate) fn entry_bytes(&self) -> u64 {
        self.blocks.iter().map(|block| block.span.bytes).sum()
    }

    /// Returns the description and the object, unless there are no entries.
    pub(crate) fn finish(mut self, keys: &Keys) -> Option<(Segment, Bytes)> {
        let span = span_of(&self.blocks)?;
        let index = self.append(&keys.seal(Purpose::Index, &self.blocks));
        let mut tips = self.hashes;
        tips.retain(|hash| !self.predecessors.contains(hash));
        if tips.len() > SEGMENT_TIPS_MAX {
            tips.clear();
        }
        tips.shrink_to_fit();
        let segment = Segment {
            name: Hash::of(&self.object),
            index,
            span,
            content: self.content.finish(),
            tips,
        };
        Some((segment, self.object.into()))
    }

    fn append(&mut self, sealed: &[u8]) -> Extent {
        let size = |bytes: &[u8]| u32::try_from(bytes.len()).expect("a segment has a few MiB");
        let extent = Extent {
            offset: size(&self.object),
            len: size(sealed),
            hash: Hash::of(sealed),
        };
        self.object.extend_from_slice(sealed);
        extent
    }
}

fn span_of(blocks: &[Block]) -> Option<Span> {
    blocks
        .iter()
        .map(|block| block.span)
        .reduce(Span::followed_by)
}
