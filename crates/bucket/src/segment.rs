//! Segments: a range of the writer's log as sealed blocks, followed by their index (`BKT-3`).

use std::{collections::BTreeSet, ops::Range};

use bytes::Bytes;
use osier_core::{EntryHash, OrderKey, SetSum, SignedEntry, WireEntry, encode_canonical};
use osier_proto::{Lsn, Part};
use serde::{Deserialize, Serialize};

use crate::{
    error::{BucketError, Result},
    limit::{SEGMENT_BYTES, SEGMENT_TIPS_MAX},
    seal::{Corrupt, Hash, Keys, Purpose},
};

/// An entry with its position in the writer's log.
pub(crate) type Row = (Lsn, WireEntry);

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
    fn followed_by(mut self, next: Self) -> Self {
        self.last = next.last;
        self.set.add(&next.set);
        self.oldest = self.oldest.min(next.oldest);
        self.newest = self.newest.max(next.newest);
        self.bytes += next.bytes;
        self
    }
}

/// A hash over rows, however they are split into blocks.
#[derive(Default)]
pub(crate) struct RowDigest(blake3::Hasher);

impl RowDigest {
    pub(crate) fn update(&mut self, rows: &[Row]) {
        for row in rows {
            self.0.update(&encode_canonical(row));
        }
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
        let (mut spans, mut prefixes) = (Vec::new(), Vec::new());
        for (lsn, wire) in rows {
            let entry = SignedEntry::parse(wire.clone())
                .map_err(|error| BucketError::Local(format!("{error}; run `osier check`")))?;
            self.predecessors.extend(entry.claimed_prev());
            let key = entry.trust_stored().order_key();
            self.hashes.push(key.hash);
            prefixes.push(std::array::from_fn(|at| key.hash.as_bytes()[at]));
            spans.push(Span {
                first: *lsn,
                last: *lsn,
                set: SetSum::from_iter([key.hash]),
                oldest: key,
                newest: key,
                bytes: wire.size() as u64,
            });
        }
        if let Some(span) = spans.into_iter().reduce(Span::followed_by) {
            self.content.update(rows);
            let extent = self.append(&keys.seal(Purpose::Block, &rows));
            self.blocks.push(Block {
                extent,
                span,
                prefixes,
            });
        }
        Ok(())
    }

    pub(crate) fn is_full(&self) -> bool {
        self.span().is_some_and(|span| span.bytes >= SEGMENT_BYTES)
    }

    /// Returns the description and the object, unless there are no entries.
    pub(crate) fn finish(mut self, keys: &Keys) -> Option<(Segment, Bytes)> {
        let span = self.span()?;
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

    fn span(&self) -> Option<Span> {
        self.blocks
            .iter()
            .map(|it| it.span)
            .reduce(Span::followed_by)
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
