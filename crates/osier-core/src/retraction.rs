//! The record that removes a message's items (`specs/14-retraction.md`).

use serde::{Deserialize, Serialize};

use crate::{
    codec::{Malformed, decode_canonical, encode_canonical},
    entry::{Entry, EntryHeader, Kind},
    id::{EntryHash, NodeId},
};

/// The size of the only form so far: a tag and a hash.
const BYTES: usize = 33;

/// The item of an entry of kind [`Kind::RETRACTION`]. It asks to remove another entry's items.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retraction {
    target: EntryHash,
}

/// Variant order is the wire (`RET-1`).
#[derive(Serialize, Deserialize)]
enum Wire {
    Entry(EntryHash),
}

impl Retraction {
    /// A retraction of the entry with this hash.
    pub const fn new(target: EntryHash) -> Self {
        Self { target }
    }

    /// Returns the record in a valid retraction entry (`RET-1`). Whether it has effect is up to
    /// [`Self::applies`].
    pub fn of(entry: &Entry) -> Option<Self> {
        if entry.header().kind() != Kind::RETRACTION {
            return None;
        }
        let [item] = entry.items() else {
            return None;
        };
        Self::parse(item.bytes()?).ok()
    }

    /// Decodes the item of a retraction entry.
    pub fn parse(bytes: &[u8]) -> Result<Self, Malformed> {
        let Wire::Entry(target) = decode_canonical("retraction", bytes, BYTES)?;
        Ok(Self { target })
    }

    /// The canonical encoding, which is the entry's only item.
    pub fn to_bytes(self) -> Vec<u8> {
        encode_canonical(&Wire::Entry(self.target))
    }

    /// The entry whose items are to be removed.
    pub const fn target(&self) -> EntryHash {
        self.target
    }

    /// Whether a retraction that `signer` wrote removes the items of `target`, in a topic that
    /// `owner` owns (`RET-2`).
    pub fn applies(signer: NodeId, owner: NodeId, target: &EntryHeader) -> bool {
        Self::is_retractable(target.kind()) && (signer == target.author() || signer == owner)
    }

    /// Whether entries of this kind are messages. Records that govern a topic cannot be retracted.
    pub fn is_retractable(kind: Kind) -> bool {
        kind == Kind::APPLICATION || kind == Kind::NOSTR
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::{
        Verified,
        testing::{Chain, secret},
    };

    fn entry(kind: Kind, items: &[&[u8]]) -> Verified<Entry> {
        let items = items.iter().map(|item| Bytes::copy_from_slice(item));
        Chain::new(1).next_of(kind, items.collect())
    }

    /// `RET-1`.
    #[test]
    fn a_retraction_is_the_only_item_of_an_entry_of_its_kind() {
        let record = Retraction::new(EntryHash::from_bytes([5; 32]));
        let bytes = record.to_bytes();
        let read = |kind: Kind, items: &[&[u8]]| Retraction::of(&entry(kind, items));
        assert_eq!(read(Kind::RETRACTION, &[&bytes]), Some(record));
        assert_eq!(read(Kind::APPLICATION, &[&bytes]), None);
        assert_eq!(read(Kind::RETRACTION, &[&bytes, &bytes]), None);
        assert_eq!(read(Kind::RETRACTION, &[b"text"]), None);
    }

    /// `RET-2`.
    #[test]
    fn only_the_author_and_the_owner_retract_and_only_messages() {
        let [author, owner, stranger] = [1, 2, 3].map(|n| secret(n).node_id());
        for kind in [0, 1, 2, 3, 4, 86] {
            let target = entry(Kind::from_u16(kind), &[b"text"]);
            let applies = |signer: NodeId| Retraction::applies(signer, owner, target.header());
            assert_eq!(applies(author), kind < 2);
            assert_eq!(applies(owner), kind < 2);
            assert!(!applies(stranger));
        }
    }
}
