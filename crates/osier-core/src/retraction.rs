//! The record that removes the content of a message or a value (`specs/14-retraction.md`).

use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::{
    codec::{Malformed, decode_canonical, encode_canonical},
    entry::{DropReason, Entry, EntryHeader, Kind, SignedEntry},
    envelope::Verified,
    id::{EntryHash, NodeId},
    value::{Label, ValueContent},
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

    /// Whether entries of this kind are messages or values. Records that govern a topic cannot be
    /// retracted.
    pub fn is_retractable(kind: Kind) -> bool {
        kind.is_message() || kind == Kind::VALUE
    }

    /// Whether this record, written by `signer`, removes the content of `entry`. That may be its target, or
    /// a value about its target (`VAL-5`).
    pub fn removes(&self, signer: NodeId, owner: NodeId, entry: &Entry) -> bool {
        Self::targets_for(entry)
            .any(|(target, author)| target == self.target && (signer == author || signer == owner))
    }

    /// The targets whose retraction removes an entry's content, each with who may sign that beside the owner.
    pub fn targets_for(entry: &Entry) -> impl Iterator<Item = (EntryHash, NodeId)> + use<> {
        let header = entry.header();
        let itself = Self::is_retractable(header.kind()).then(|| (entry.hash(), header.author()));
        let message = Label::of(entry).and_then(|label| label.message());
        itself.into_iter().chain(message)
    }

    /// The numbers of the items that a retraction removes. A value keeps its label, so that it still
    /// replaces its predecessor.
    pub fn removed_items(entry: &Entry) -> Range<u16> {
        let end = u16::try_from(entry.items().len()).expect("an entry has few items");
        if entry.header().kind() == Kind::VALUE {
            ValueContent::ITEM..end
        } else {
            0..end
        }
    }

    /// An entry as a store holds it after its retraction (`RET-3`). Every item gets the same reason, so
    /// that the result does not depend on what the sender held.
    pub fn erase(entry: &Entry) -> Verified<Entry> {
        let gone = Self::removed_items(entry).map(|number| (number, DropReason::Deleted));
        let parsed = SignedEntry::parse(entry.to_wire_without(&gone.collect()));
        parsed
            .expect("dropping items keeps an entry valid")
            .trust_stored()
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::testing::{Chain, secret};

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
    fn only_the_author_and_the_owner_retract_and_only_messages_and_values() {
        let [author, owner, stranger] = [1, 2, 3].map(|n| secret(n).node_id());
        for kind in [0, 1, 2, 3, 4, 86] {
            let target = entry(Kind::from_u16(kind), &[b"text"]);
            let applies = |signer: NodeId| Retraction::applies(signer, owner, target.header());
            assert_eq!(applies(author), [0, 1, 4].contains(&kind));
            assert_eq!(applies(owner), [0, 1, 4].contains(&kind));
            assert!(!applies(stranger));
        }
    }

    /// `VAL-5`.
    #[test]
    fn retracting_a_message_removes_the_content_of_its_values_and_keeps_their_labels() {
        let [author, owner, reactor] = [1, 2, 3].map(|n| secret(n).node_id());
        let message = entry(Kind::APPLICATION, &[b"text"]);
        let value = Chain::new(3).set_on(&message, "reaction", Some("yes"));
        let record = Retraction::new(message.hash());
        assert!(record.removes(author, owner, &value));
        assert!(record.removes(owner, owner, &value));
        assert!(!record.removes(reactor, owner, &value));

        let erased = Retraction::erase(&value);
        assert_eq!(Label::of(&erased), Label::of(&value));
        assert!(!erased.has_text(ValueContent::ITEM));
    }
}
