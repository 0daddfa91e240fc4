//! Table keys (`STO-2`). They are fixed-width and big-endian, so byte order is field order. All
//! keys of a topic start with its number.

use std::ops::RangeInclusive;

use osier_core::{EntryHash, Head, NodeId, OrderKey, RunId, Seq, Timestamp};
use osier_reconcile::Item as RangeItem;
use osier_view::{Lsn, range_item};

use crate::{
    error::Result,
    schema::{
        codec,
        codec::{Field, fixed},
    },
};

/// A topic's number in this store. Numbers are never reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TopicNo(pub(crate) u32);

impl TopicNo {
    /// Numbering starts at 1, so this number has no rows and reads as an empty topic.
    pub(crate) const UNKNOWN: Self = Self(0);

    /// Wraps a raw number.
    pub const fn new(number: u32) -> Self {
        Self(number)
    }

    /// The raw number.
    pub const fn get(self) -> u32 {
        self.0
    }
}

/// An author's number within a topic.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct AuthorNo(pub(crate) u32);

/// All keys that start with `prefix`.
pub(crate) fn prefix<const N: usize>(prefix: impl Field + Copy) -> RangeInclusive<[u8; N]> {
    between(prefix, prefix)
}

/// All keys from the first that starts with `from` to the last that starts with `to`.
pub(crate) fn between<const N: usize>(
    from: impl Field + Copy,
    to: impl Field + Copy,
) -> RangeInclusive<[u8; N]> {
    let mut first = [0; N];
    let mut last = [0xff; N];
    from.write(&mut first.as_mut_slice());
    to.write(&mut last.as_mut_slice());
    first..=last
}

/// The fields of a key after its topic number.
pub(crate) fn fields<T: Field>(key: &[u8]) -> Result<T> {
    codec::decode("a key", &key[4..])
}

pub(crate) fn topic(no: TopicNo) -> [u8; 4] {
    no.0.to_be_bytes()
}

pub(crate) fn log(no: TopicNo, lsn: Lsn) -> [u8; 12] {
    fixed(&(no, lsn))
}

pub(crate) fn body(no: TopicNo, lsn: Lsn, item: u16) -> [u8; 14] {
    fixed(&(no, lsn, item))
}

pub(crate) fn by_hash(no: TopicNo, hash: &EntryHash, lsn: Lsn) -> [u8; 20] {
    fixed(&(no, short_hash(hash), lsn))
}

/// The part of a hash that `by_hash` stores. The log resolves collisions.
pub(crate) fn short_hash(hash: &EntryHash) -> [u8; 8] {
    *hash.as_bytes().first_chunk().expect("a hash has 32 bytes")
}

pub(crate) fn chain(no: TopicNo, author: AuthorNo, seq: u64, lsn: Lsn) -> [u8; 24] {
    fixed(&(no, author, seq, lsn))
}

pub(crate) fn order(no: TopicNo, key: &OrderKey) -> [u8; 44] {
    item(no, &range_item(key))
}

/// The key of an `order` or `chunk` row.
pub(crate) fn item(no: TopicNo, item: &RangeItem) -> [u8; 44] {
    fixed(&(no, item.time, item.id))
}

pub(crate) fn item_of(key: &[u8; 44]) -> Result<RangeItem> {
    fields(key).map(|(time, id)| RangeItem { time, id })
}

/// The key of every table with one row per topic and node.
pub(crate) fn node(no: TopicNo, node: &NodeId) -> [u8; 36] {
    fixed(&(no, *node))
}

pub(crate) fn run(no: TopicNo, run: &RunId) -> [u8; 44] {
    fixed(&(no, run.node, run.number))
}

pub(crate) fn control(no: TopicNo, seq: Seq, hash: &EntryHash) -> [u8; 44] {
    fixed(&(no, seq, *hash))
}

pub(crate) fn tip(no: TopicNo, author: AuthorNo, seq: Seq, hash: &EntryHash) -> [u8; 48] {
    fixed(&(no, author, seq, *hash))
}

pub(crate) fn hole(no: TopicNo, hash: &EntryHash) -> [u8; 36] {
    fixed(&(no, *hash))
}

pub(crate) fn awaited(no: TopicNo, hash: &EntryHash, author: &NodeId) -> [u8; 68] {
    fixed(&(no, *hash, *author))
}

pub(crate) fn waiting(no: TopicNo, author: &NodeId, seq: u64, hash: &EntryHash) -> [u8; 76] {
    fixed(&(no, *author, seq, *hash))
}

pub(crate) fn waiting_target(no: TopicNo, target: &EntryHash, place: &Head) -> [u8; 108] {
    fixed(&(no, *target, (place.author, place.seq, place.hash)))
}

pub(crate) fn retraction(no: TopicNo, target: &EntryHash, signer: &NodeId, lsn: Lsn) -> [u8; 76] {
    fixed(&(no, *target, *signer, lsn))
}

pub(crate) fn write_key(no: TopicNo, seq: u64, name: [u8; 16]) -> [u8; 28] {
    fixed(&(no, seq, name))
}

pub(crate) fn spare(no: TopicNo, author: AuthorNo) -> [u8; 8] {
    fixed(&(no, author))
}

/// A branch of the frontier tree: its depth in nibbles, and the nibbles before it, zero-filled.
pub(crate) fn frontier(no: TopicNo, depth: u8, prefix: &[u8; 32]) -> [u8; 37] {
    fixed(&(no, depth, *prefix))
}

/// The key as the order index sorts it, with the reserved time `u64::MAX` clamped.
pub(crate) fn clamp(key: &OrderKey) -> OrderKey {
    OrderKey {
        time: Timestamp::from_millis(range_item(key).time),
        hash: key.hash,
    }
}
