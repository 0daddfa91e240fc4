//! Rows of the tables that every commit updates (`STO-2`).

use bytes::BufMut;
use osier_core::{
    Coverage, EntryHash, ForkProof, NodeId, OrderKey, Seq, SetSum, StateHash, StoreId, Timestamp,
};
use osier_reconcile::{Sum, Summary as RangeSummary};
use osier_view::{Lsn, StorePoint, Summary, cache_coverage};

use crate::{
    error::{Result, ensure},
    schema::{
        codec,
        codec::{Field, Row, fixed, struct_fields},
        key::AuthorNo,
    },
};

/// A topic's totals: the `point` row, from which a summary is one read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TopicStats {
    /// The last LSN assigned.
    pub(crate) last: Lsn,
    pub(crate) set: SetSum,
    pub(crate) state: StateHash,
    /// Authors with entries. Together with `spare` they account for all assigned author numbers.
    pub(crate) authors: u32,
    /// Rows of `hole` that are not boundaries.
    pub(crate) holes: u64,
    pub(crate) hole_rows: u64,
    /// Entries that retention has removed.
    pub(crate) pruned: u64,
    /// The version of the order index, which keys its cache.
    pub(crate) version: u64,
    /// Only tips and records are stored below it. `None` until something is pruned.
    pub(crate) floor: Option<OrderKey>,
    /// Where a light node's cache begins. It is stored in `cache`, and only limits the coverage.
    pub(crate) cache_floor: Option<Timestamp>,
}

impl TopicStats {
    pub(crate) fn empty() -> Self {
        Self {
            last: Lsn::START,
            set: SetSum::EMPTY,
            state: StateHash::empty(),
            authors: 0,
            holes: 0,
            hole_rows: 0,
            pruned: 0,
            version: 0,
            floor: None,
            cache_floor: None,
        }
    }

    pub(crate) fn summary(&self) -> Summary {
        Summary {
            set: self.set,
            state: self.state,
            authors: u64::from(self.authors),
            coverage: self
                .floor
                .max(cache_coverage(self.cache_floor).floor())
                .map_or(Coverage::Complete, |floor| Coverage::From { floor }),
        }
    }

    pub(crate) fn point(&self, store: StoreId) -> StorePoint {
        StorePoint {
            store,
            last: self.last,
            pruned: self.pruned,
        }
    }
}

impl Field for TopicStats {
    fn write(&self, out: &mut impl BufMut) {
        (self.last, self.set, self.state).write(out);
        (self.authors, self.holes, self.hole_rows).write(out);
        (self.pruned, self.version, self.floor).write(out);
    }

    fn read(bytes: &mut &[u8]) -> Option<Self> {
        let (last, set, state) = Field::read(bytes)?;
        let (authors, holes, hole_rows) = Field::read(bytes)?;
        let (pruned, version, floor) = Field::read(bytes)?;
        Some(Self {
            last,
            set,
            state,
            authors,
            holes,
            hole_rows,
            pruned,
            version,
            floor,
            cache_floor: None,
        })
    }
}

impl Row for TopicStats {
    const NAME: &'static str = "point row";

    fn is_valid(&self) -> bool {
        self.holes <= self.hole_rows && self.set.count() <= self.last.get()
    }
}

/// Unlike other options, an absent floor is padded with zeros: its row has a fixed width.
impl Field for Option<OrderKey> {
    fn write(&self, out: &mut impl BufMut) {
        let floor = self.unwrap_or(OrderKey::MIN);
        (self.is_some(), floor.time, floor.hash).write(out);
    }

    fn read(bytes: &mut &[u8]) -> Option<Self> {
        let (present, time, hash): (bool, _, _) = Field::read(bytes)?;
        Some(present.then_some(OrderKey { time, hash }))
    }
}

/// Proof that an author forked: two entries at one seq.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Fork {
    pub(crate) seq: Seq,
    pub(crate) first: EntryHash,
    pub(crate) second: EntryHash,
}

struct_fields!(Fork: seq, first, second);

impl Fork {
    pub(crate) fn proof(self, author: NodeId) -> ForkProof {
        ForkProof {
            author,
            seq: self.seq,
            first: self.first,
            second: self.second,
        }
    }
}

/// An entry that no entry of the same author has as its `prev`.
pub(crate) type Tip = (Seq, EntryHash);

/// One author's state in a topic.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct HeadRow {
    pub(crate) number: AuthorNo,
    /// The greatest seq ever stored.
    pub(crate) max_seq: u64,
    /// The greatest seq pruned or rejected below the floor, or 0.
    pub(crate) dropped_seq: u64,
    /// The number of tips in the `tip` table, all greater than those in `tips`.
    pub(crate) overflow: u64,
    pub(crate) fork: Option<Fork>,
    /// The smallest `AUTHOR_TIPS_MAX` tips, sorted. Only these enter the state hash.
    pub(crate) tips: Vec<Tip>,
}

struct_fields!(HeadRow: number, max_seq, dropped_seq, overflow, fork, tips);

impl Row for HeadRow {
    const NAME: &'static str = "head row";

    fn is_valid(&self) -> bool {
        !self.tips.is_empty() && self.tips.is_sorted_by(|a, b| a < b)
    }
}

/// A missing entry that stored entries link to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct HoleRow {
    /// The number of referrers from `since` on.
    pub(crate) refs: u64,
    /// The first referrer that found it missing. Earlier ones were stored before it was pruned and
    /// are not counted.
    pub(crate) since: Lsn,
    /// The entry is known to be below the floor, so it does not count as a hole.
    pub(crate) boundary: bool,
}

struct_fields!(HoleRow: refs, since, boundary);

impl Row for HoleRow {
    const NAME: &'static str = "hole row";

    fn is_valid(&self) -> bool {
        self.refs > 0
    }
}

pub(crate) fn encode_chunk(summary: &RangeSummary) -> [u8; 36] {
    let count = u32::try_from(summary.count).expect("a chunk has at most CHUNK_MAX entries");
    fixed(&(count, summary.sum.to_le_bytes()))
}

pub(crate) fn decode_chunk(bytes: &[u8; 36]) -> Result<RangeSummary> {
    let (count, sum): (u32, _) = codec::decode("chunk row", bytes)?;
    ensure(count > 0, "chunk row")?;
    Ok(RangeSummary {
        count: count.into(),
        sum: Sum::from_le_bytes(&sum),
    })
}
