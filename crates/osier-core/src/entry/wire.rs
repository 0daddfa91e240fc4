//! The wire form of an entry and its items (`ENT-1`).

use std::fmt;

use bytes::Bytes;
use serde::{
    Deserialize, Deserializer, Serialize,
    de::{self, SeqAccess, Visitor},
};

use super::entry_hash;
use crate::{
    domain::Domain,
    envelope::SignatureBytes,
    id::{EntryHash, ItemHash},
    limit,
};

/// One piece of an entry's body.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Item {
    /// Its bytes.
    Held(Bytes),
    /// It was dropped; its hash keeps the body verifiable.
    Dropped(ItemHash),
    /// Dropped, with a reason. The reason is unsigned and only informational.
    Gone(ItemHash, DropReason),
}

/// Why an item was permanently dropped. Variant order is part of the wire and disk formats.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum DropReason {
    /// An authorised deletion removed it.
    Deleted,
    /// Its author asked for all their data to be erased.
    Vanished,
    /// A newer version took its place.
    Replaced,
    /// It expired.
    Expired,
}

impl DropReason {
    const ALL: [Self; 4] = [Self::Deleted, Self::Vanished, Self::Replaced, Self::Expired];

    /// The encoded value.
    pub const fn to_byte(self) -> u8 {
        self as u8
    }

    /// The inverse of [`Self::to_byte`].
    pub fn from_byte(byte: u8) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|reason| reason.to_byte() == byte)
    }

    /// The lowercase name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Deleted => "deleted",
            Self::Vanished => "vanished",
            Self::Replaced => "replaced",
            Self::Expired => "expired",
        }
    }
}

impl Item {
    /// Hash of the item, dropped or not.
    pub fn hash(&self) -> ItemHash {
        match self {
            Self::Held(bytes) => ItemHash::from_bytes(Domain::Item.hash(&[bytes])),
            Self::Dropped(hash) | Self::Gone(hash, _) => *hash,
        }
    }

    /// The bytes, if held.
    pub fn bytes(&self) -> Option<&Bytes> {
        match self {
            Self::Held(bytes) => Some(bytes),
            Self::Dropped(_) | Self::Gone(..) => None,
        }
    }

    /// Why the item was dropped, if known.
    pub fn reason(&self) -> Option<DropReason> {
        match self {
            Self::Held(_) | Self::Dropped(_) => None,
            Self::Gone(_, reason) => Some(*reason),
        }
    }

    /// Returns the item with its bytes replaced by their hash.
    #[must_use]
    pub fn gone(&self, reason: DropReason) -> Self {
        Self::Gone(self.hash(), reason)
    }
}

/// An entry in wire form, not yet validated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WireEntry {
    pub(super) header: Bytes,
    pub(super) signature: SignatureBytes,
    #[serde(deserialize_with = "bounded_items")]
    pub(super) items: Vec<Item>,
}

/// Enforces the item limit while decoding: 2 bytes on the wire expand to 40 in memory.
fn bounded_items<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Item>, D::Error> {
    struct Items;
    impl<'de> Visitor<'de> for Items {
        type Value = Vec<Item>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            write!(f, "at most {} items", limit::ENTRY_ITEMS_MAX)
        }

        fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Vec<Item>, A::Error> {
            // Most entries have one item.
            let mut items = Vec::with_capacity(1);
            while let Some(item) = seq.next_element()? {
                if items.len() == limit::ENTRY_ITEMS_MAX {
                    return Err(de::Error::invalid_length(items.len() + 1, &self));
                }
                items.push(item);
            }
            Ok(items)
        }
    }
    deserializer.deserialize_seq(Items)
}

impl WireEntry {
    /// Reassembles an entry from its stored parts.
    pub fn from_parts(header: Bytes, signature: &[u8; 64], items: Vec<Item>) -> Self {
        Self {
            header,
            signature: SignatureBytes::from_bytes(signature),
            items,
        }
    }

    /// Its items, which are not yet known to match the header.
    pub fn items(&self) -> &[Item] {
        &self.items
    }

    /// Rough size on the wire in bytes, for batching.
    pub fn size(&self) -> usize {
        let items: usize = self
            .items
            .iter()
            .map(|item| item.bytes().map_or(33, Bytes::len) + 4)
            .sum();
        self.header.len() + 64 + 8 + items
    }

    /// The hash that the entry has, whether or not it is authentic.
    pub fn hash(&self) -> EntryHash {
        entry_hash(&self.header, &self.signature)
    }

    /// The same from its stored parts, without copying them.
    pub fn hash_of_parts(header: &[u8], signature: &[u8; 64]) -> EntryHash {
        entry_hash(header, &SignatureBytes::from_bytes(signature))
    }
}
