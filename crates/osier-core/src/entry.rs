//! The entry: one signed, content-addressed record in an author's chain (`ENT-1`).

#[deny(missing_docs)]
mod header;
#[deny(missing_docs)]
mod wire;

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;

use self::header::VERSION;
pub use self::{
    header::{EntryHeader, Kind, Seq},
    wire::{DropReason, Item, WireEntry},
};
use crate::{
    codec::{Malformed, decode_canonical, encode_canonical},
    domain::Domain,
    envelope::{KeyCache, NodeSecret, SignatureBytes, SignatureInvalid, Verified},
    id::{BodyHash, EntryHash, NodeId, TopicId},
    limit,
    set::OrderKey,
    thread::Thread,
    time::Timestamp,
};

/// A well-formed entry that is not yet authenticated. Its body is not accessible.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignedEntry(Entry);

impl SignedEntry {
    /// Checks encoding, limits and body hash, but not the signature.
    pub fn parse(wire: WireEntry) -> Result<Self, Malformed> {
        let header: EntryHeader =
            decode_canonical("entry header", &wire.header, limit::ENTRY_HEADER_BYTES_MAX)?;
        header.check()?;
        check_body(&header, &wire.items)?;
        let hash = entry_hash(&wire.header, &wire.signature);
        Ok(Self(Entry(Arc::new(Parts {
            header,
            header_bytes: wire.header,
            signature: wire.signature,
            hash,
            items: wire.items,
        }))))
    }

    /// Checks the signature. Returns the entry on failure, as a successor may authenticate it.
    pub fn verify(self, keys: &mut KeyCache) -> Result<Verified<Entry>, (Self, SignatureInvalid)> {
        match self.check_signature(keys) {
            Ok(()) => Ok(self.accept()),
            Err(invalid) => Err((self, invalid)),
        }
    }

    /// Skips verification. Only for entries read from the local store, never from a peer.
    pub fn trust_stored(self) -> Verified<Entry> {
        self.accept()
    }

    pub fn hash(&self) -> EntryHash {
        self.0.hash()
    }

    pub fn claimed_author(&self) -> NodeId {
        self.0.header().author
    }

    pub fn claimed_topic(&self) -> TopicId {
        self.0.header().topic
    }

    pub fn claimed_prev(&self) -> Option<EntryHash> {
        self.0.header().prev
    }

    /// See [`Entry::has_all_text`].
    pub fn has_all_text(&self) -> bool {
        self.0.has_all_text()
    }

    /// The predecessor and dependencies.
    pub fn claimed_links(&self) -> impl Iterator<Item = EntryHash> + '_ {
        self.0.header().links()
    }

    /// Rough size in bytes.
    pub fn size(&self) -> usize {
        self.0.size()
    }

    /// Verifies the entry's own signature strictly (`ENV-3`).
    pub(crate) fn check_signature(&self, keys: &mut KeyCache) -> Result<(), SignatureInvalid> {
        let author = self.0.header().author;
        let bytes = self.0.header_bytes();
        keys.verify(author, Domain::EntrySignature, bytes, &self.0.0.signature)
    }

    pub(crate) fn accept(self) -> Verified<Entry> {
        let author = self.0.header().author;
        Verified::new(self.0, author)
    }
}

/// An entry's identity covers its signature as well as its header (`ENT-1`).
fn entry_hash(header: &[u8], signature: &SignatureBytes) -> EntryHash {
    EntryHash::from_bytes(Domain::EntryHash.hash(&[header, &signature.to_bytes()]))
}

fn check_body(header: &EntryHeader, items: &[Item]) -> Result<(), Malformed> {
    let rule = |rule| Malformed::rule("entry body", rule);
    if items.len() != usize::from(header.items) {
        return Err(rule("ENT-1: as many items as the header says"));
    }
    let held: usize = items.iter().filter_map(Item::bytes).map(Bytes::len).sum();
    let whole = items.iter().all(|item| item.bytes().is_some());
    let declared = header.body_len as usize;
    if held > declared || (whole && held != declared) {
        return Err(rule("ENT-1: body length as the header says"));
    }
    if body_hash(items) == header.body_hash {
        Ok(())
    } else {
        Err(rule("ENT-1: items hash to the header's body hash"))
    }
}

fn body_hash(items: &[Item]) -> BodyHash {
    let hashes: Vec<_> = items.iter().map(|item| *item.hash().as_bytes()).collect();
    BodyHash::from_bytes(Domain::Body.hash(&[hashes.as_flattened()]))
}

/// An entry with its bytes as signed. A node hands one out only after verifying it.
///
/// Clones share one allocation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry(Arc<Parts>);

#[derive(Debug, PartialEq, Eq)]
struct Parts {
    header: EntryHeader,
    header_bytes: Bytes,
    signature: SignatureBytes,
    hash: EntryHash,
    items: Vec<Item>,
}

#[deny(missing_docs)]
impl Entry {
    /// The signed fields.
    pub fn header(&self) -> &EntryHeader {
        &self.0.header
    }

    /// The header as it was signed and is hashed.
    pub fn header_bytes(&self) -> &Bytes {
        &self.0.header_bytes
    }

    /// The author's signature.
    pub fn signature(&self) -> [u8; 64] {
        self.0.signature.to_bytes()
    }

    /// The entry's identity.
    pub fn hash(&self) -> EntryHash {
        self.0.hash
    }

    /// The body, item by item.
    pub fn items(&self) -> &[Item] {
        &self.0.items
    }

    /// Whether the item with this number has its bytes.
    pub fn has_text(&self, item: u16) -> bool {
        let item = self.items().get(usize::from(item));
        item.is_some_and(|item| item.bytes().is_some())
    }

    /// The hash of the message that it replies to, unless it has lost its content. Its second item holds that.
    pub fn reply_to(&self) -> Option<EntryHash> {
        Thread::of(self).map(|thread| thread.0)
    }

    /// Whether no item was dropped.
    pub fn has_all_text(&self) -> bool {
        self.items().iter().all(|item| item.bytes().is_some())
    }

    /// The key in range order, with the time clamped to [`OrderKey::TIME_MAX`] (`ENT-205`).
    pub fn order_key(&self) -> OrderKey {
        OrderKey {
            time: self.0.header.time.min(OrderKey::TIME_MAX),
            hash: self.0.hash,
        }
    }

    /// Rough size in bytes, for batching.
    pub fn size(&self) -> usize {
        self.0.header_bytes.len() + 200 + self.0.header.body_len as usize
    }

    /// Converts to the wire form without copying the body.
    #[doc(hidden)]
    pub fn to_wire(&self) -> WireEntry {
        WireEntry {
            header: self.0.header_bytes.clone(),
            signature: self.0.signature,
            items: self.0.items.clone(),
        }
    }

    /// Like [`Self::to_wire`], with the items of these numbers dropped (`ENT-202`).
    #[doc(hidden)]
    pub fn to_wire_without(&self, gone: &BTreeMap<u16, DropReason>) -> WireEntry {
        let mut wire = self.to_wire();
        for (&number, &reason) in gone {
            if let Some(item) = wire.items.get_mut(usize::from(number)) {
                *item = item.gone(reason);
            }
        }
        wire
    }
}

/// An entry before signing.
#[derive(Debug, Clone)]
pub struct EntryDraft {
    pub topic: TopicId,
    /// Position after the author's last entry.
    pub seq: Seq,
    /// The author's last entry; none exactly at the first position.
    pub prev: Option<EntryHash>,
    /// Entries seen from other authors. Signing sorts them and keeps at most 64.
    pub deps: Vec<EntryHash>,
    pub time: Timestamp,
    pub kind: Kind,
    /// The body, 1 to 256 items, at most 1 MiB together.
    pub items: Vec<Bytes>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the entry cannot be written: {0}")]
pub struct EntryError(#[from] Malformed);

impl EntryDraft {
    /// Signs the draft. Fails if it has no items, too many, or too large a body.
    pub fn sign(mut self, secret: &NodeSecret) -> Result<Verified<Entry>, EntryError> {
        self.deps.sort_unstable();
        self.deps.dedup();
        self.deps.truncate(limit::ENTRY_DEPS_MAX);
        let items: Vec<Item> = self.items.into_iter().map(Item::Held).collect();
        let length: usize = items.iter().filter_map(Item::bytes).map(Bytes::len).sum();
        let header = EntryHeader {
            version: VERSION,
            topic: self.topic,
            author: secret.node_id(),
            seq: self.seq,
            prev: self.prev,
            deps: self.deps,
            time: self.time,
            kind: self.kind,
            items: u16::try_from(items.len()).unwrap_or(u16::MAX),
            body_len: u32::try_from(length).unwrap_or(u32::MAX),
            body_hash: body_hash(&items),
        };
        header.check()?;
        let header_bytes = Bytes::from(encode_canonical(&header));
        let signature = secret.sign(Domain::EntrySignature, &header_bytes);
        let hash = entry_hash(&header_bytes, &signature);
        let parts = Parts {
            header,
            header_bytes,
            signature,
            hash,
            items,
        };
        Ok(SignedEntry(Entry(Arc::new(parts))).accept())
    }
}
