//! Fixed-width big-endian keys, whose byte order is the result order (`NOS-246`).
//!
//! Times are inverted to sort newest first. Variable-length values are hashed to 16 bytes, so a
//! collision takes 2^64 steps to find.

use osier_nostr::{Address, EventId, EventKind, Letter, PublicKey, Seconds};
use osier_store::{Item, ItemLocation, Lsn, TopicNo};

/// A hashed attribute of events: an author, a kind, a tag value or an involved key.
pub(crate) type Facet = [u8; 16];

/// Facet, inverted time, event id.
pub(crate) type FacetKey = [u8; 56];

// Hash domains. Tags use their letter.
const AUTHOR: u8 = 0;
const KIND: u8 = 1;
const INVOLVED: u8 = 2;
const ADDRESS: u8 = 3;
const DELETION: u8 = 4;

fn hash(what: u8, parts: &[&[u8]]) -> Facet {
    let mut hasher = blake3::Hasher::new();
    hasher.update(&[what]);
    for part in parts {
        hasher.update(part);
    }
    part(hasher.finalize().as_bytes(), 0)
}

pub(crate) fn author(key: &PublicKey) -> Facet {
    hash(AUTHOR, &[key.as_bytes()])
}

pub(crate) fn kind(kind: EventKind) -> Facet {
    hash(KIND, &[&kind.get().to_be_bytes()])
}

pub(crate) fn tag(letter: Letter, value: &str) -> Facet {
    hash(letter.get(), &[value.as_bytes()])
}

/// Gated events that a key signed or that name it in a `p` tag.
pub(crate) fn involved(key: &PublicKey) -> Facet {
    hash(INVOLVED, &[key.as_bytes()])
}

/// The variable-length `d` comes last, which keeps the encoding unambiguous.
pub(crate) fn address(address: &Address) -> Facet {
    let kind = address.kind.get().to_be_bytes();
    let parts: [&[u8]; 3] = [&kind, address.pubkey.as_bytes(), address.d.as_bytes()];
    hash(ADDRESS, &parts)
}

/// A key's request to delete an event.
pub(crate) fn deletion(id: &EventId, by: &PublicKey) -> Facet {
    hash(DELETION, &[id.as_bytes(), by.as_bytes()])
}

/// Sorts by facet, then newest first, then lowest id.
pub(crate) fn facet(facet: &Facet, time: Seconds, id: &[u8; 32]) -> FacetKey {
    concat(&[facet, &(!time.get()).to_be_bytes(), id])
}

/// Returns `None` if the time is out of range.
pub(crate) fn decode_facet(key: &FacetKey) -> Option<(Seconds, EventId)> {
    let time = Seconds::new(!u64::from_be_bytes(part(key, 16)))?;
    Some((time, EventId::from_bytes(part(key, 24))))
}

pub(crate) fn expiry(at: Seconds, id: &EventId) -> [u8; 40] {
    concat(&[&at.get().to_be_bytes(), id.as_bytes()])
}

pub(crate) fn decode_expiry(key: &[u8; 40]) -> EventId {
    EventId::from_bytes(part(key, 8))
}

/// A log position, sorted in log order.
pub(crate) fn position(position: &ItemLocation) -> [u8; 13] {
    // An entry has at most 256 items, so this never saturates.
    let item = u8::try_from(position.item).unwrap_or(u8::MAX);
    concat(&[&entry(position.topic, position.lsn), &[item]])
}

pub(crate) fn decode_position(key: &[u8; 13]) -> ItemLocation {
    ItemLocation {
        topic: TopicNo::new(u32::from_be_bytes(part(key, 0))),
        lsn: Lsn::new(u64::from_be_bytes(part(key, 4))),
        item: u16::from(key[12]),
    }
}

/// An additional position of an event that the log holds more than once.
pub(crate) fn copy(id: &EventId, at: &ItemLocation) -> [u8; 45] {
    concat(&[id.as_bytes(), &position(at)])
}

/// The first and last possible copy key of an event.
pub(crate) fn copies(id: &EventId) -> ([u8; 45], [u8; 45]) {
    let bound = |fill| concat(&[id.as_bytes(), &[fill; 13]]);
    (bound(0), bound(0xff))
}

pub(crate) fn decode_copy(key: &[u8; 45]) -> ItemLocation {
    decode_position(&part(key, 32))
}

pub(crate) fn retained(subject: &Facet, time: Seconds, position: [u8; 13]) -> [u8; 37] {
    concat(&[subject, &time.get().to_be_bytes(), &position])
}

pub(crate) fn decode_retained(key: &[u8; 37]) -> ItemLocation {
    decode_position(&part(key, 24))
}

pub(crate) fn outbox(topic: TopicNo, id: &EventId) -> [u8; 36] {
    concat(&[&topic.get().to_be_bytes(), id.as_bytes()])
}

pub(crate) fn decode_outbox(key: &[u8; 36]) -> (TopicNo, EventId) {
    let topic = TopicNo::new(u32::from_be_bytes(part(key, 0)));
    (topic, EventId::from_bytes(part(key, 4)))
}

pub(crate) fn entry(topic: TopicNo, lsn: Lsn) -> [u8; 12] {
    concat(&[&topic.get().to_be_bytes(), &lsn.get().to_be_bytes()])
}

pub(crate) fn sketch(query: u8, facet: &Facet) -> [u8; 17] {
    concat(&[&[query], facet])
}

/// An event as a reconciliation item.
pub(crate) fn item(time: Seconds, id: &EventId) -> Item {
    Item::new(time.get(), *id.as_bytes())
}

/// Joins fields whose lengths add up to `N`.
#[inline]
pub(crate) fn concat<const N: usize>(fields: &[&[u8]]) -> [u8; N] {
    let mut out = [0; N];
    let mut at = 0;
    for field in fields {
        out[at..at + field.len()].copy_from_slice(field);
        at += field.len();
    }
    assert_eq!(at, N, "the fields fill the array");
    out
}

/// The `N` bytes at offset `at`, which must be in bounds.
pub(crate) fn part<const N: usize>(key: &[u8], at: usize) -> [u8; N] {
    let mut out = [0; N];
    out.copy_from_slice(&key[at..at + N]);
    out
}
