//! Values: entries that say what they are about (`specs/21-values.md`).
//!
//! A value has two items. Its *label* is all that a store needs to index and erase it. Its *content* has
//! the application's key and bytes, and only readers look into it.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{
    codec::{Malformed, decode_canonical, encode_canonical},
    domain::{Domain, keyed_hash},
    entry::{Entry, Kind},
    envelope::NodeSecret,
    id::{EntryHash, NodeId, Slot, SubjectId, TopicId},
    limit::{VALUE_BODY_BYTES_MAX, VALUE_BYTES_MAX, VALUE_KEY_BYTES_MAX},
};

/// The first item of a value (`VAL-1`). The field order is the wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Label {
    pub subject: SubjectId,
    /// Who wrote the subject, if that is a message. With it, a node that lacks the message can still judge
    /// a retraction of it (`VAL-5`).
    pub message_author: Option<NodeId>,
    pub slot: Slot,
    /// Whether it sets the slot, or clears it.
    pub is_set: bool,
}

/// The second item of a value (`VAL-1`). The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValueContent {
    pub key: String,
    pub bytes: Bytes,
}

/// Each item begins with the number of its form, so that a later release can add one.
#[derive(Serialize, Deserialize)]
enum Form<T> {
    First(T),
}

/// A value before it is signed.
#[derive(Debug, Clone)]
pub struct ValueDraft {
    pub topic: TopicId,
    pub subject: SubjectId,
    pub message_author: Option<NodeId>,
    pub key: String,
    /// `None` clears the value.
    pub bytes: Option<Bytes>,
}

/// Why a value cannot be written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ValueInvalid {
    #[error("a key has 1 to {VALUE_KEY_BYTES_MAX} bytes, not {0}")]
    Key(usize),
    #[error(
        "a value holds at most {VALUE_BYTES_MAX} bytes, not {0}; publish it as a message, and set \
         that message's hash"
    )]
    TooLarge(usize),
}

impl SubjectId {
    /// Stands for the subject of a value whose label has not arrived.
    pub const UNKNOWN: Self = Self::from_bytes([0; 32]);

    pub fn of_name(name: &str) -> Self {
        Self::from_bytes(Domain::Subject.hash(&[name.as_bytes()]))
    }

    pub const fn of_message(hash: EntryHash) -> Self {
        Self::from_bytes(*hash.as_bytes())
    }
}

impl Label {
    /// The number of its item.
    pub const ITEM: u16 = 0;

    /// Returns the label of a valid value.
    pub fn of(entry: &Entry) -> Option<Self> {
        if !has_value_form(entry) {
            return None;
        }
        Self::parse(entry.items()[usize::from(Self::ITEM)].bytes()?).ok()
    }

    /// Whether an entry may be a value, but has come without its label.
    pub fn is_withheld(entry: &Entry) -> bool {
        has_value_form(entry) && !entry.has_text(Self::ITEM)
    }

    pub fn parse(bytes: &[u8]) -> Result<Self, Malformed> {
        let Form::First(label) = decode_canonical("label", bytes, VALUE_BODY_BYTES_MAX)?;
        Ok(label)
    }

    /// The hash and the author of the message that the value is about.
    pub fn message(&self) -> Option<(EntryHash, NodeId)> {
        let hash = EntryHash::from_bytes(*self.subject.as_bytes());
        Some((hash, self.message_author?))
    }
}

impl ValueContent {
    /// The number of its item.
    pub const ITEM: u16 = 1;

    pub fn parse(bytes: &[u8]) -> Result<Self, Malformed> {
        let Form::First(content) = decode_canonical("value", bytes, VALUE_BODY_BYTES_MAX)?;
        Ok(content)
    }
}

impl ValueDraft {
    /// The items of the entry that the owner of `secret` is to sign.
    pub fn into_items(self, secret: &NodeSecret) -> Result<Vec<Bytes>, ValueInvalid> {
        if !(1..=VALUE_KEY_BYTES_MAX).contains(&self.key.len()) {
            return Err(ValueInvalid::Key(self.key.len()));
        }
        let label = Label {
            subject: self.subject,
            message_author: self.message_author,
            slot: self.slot(secret),
            is_set: self.bytes.is_some(),
        };
        let content = ValueContent {
            key: self.key,
            bytes: self.bytes.unwrap_or_default(),
        };
        if content.bytes.len() > VALUE_BYTES_MAX {
            return Err(ValueInvalid::TooLarge(content.bytes.len()));
        }
        Ok(value_items(label, content))
    }

    /// A label outlives a retraction, so it must not let anybody guess the key (`VAL-2`).
    fn slot(&self, secret: &NodeSecret) -> Slot {
        let parts = [
            self.topic.as_bytes(),
            self.subject.as_bytes(),
            self.key.as_bytes(),
        ];
        let hash = keyed_hash(&secret.derive(Domain::Slot), &parts);
        Slot::from_bytes(*hash.first_chunk().expect("a hash is longer"))
    }
}

pub(crate) fn value_items(label: Label, content: ValueContent) -> Vec<Bytes> {
    vec![
        encode_canonical(&Form::First(label)).into(),
        encode_canonical(&Form::First(content)).into(),
    ]
}

fn has_value_form(entry: &Entry) -> bool {
    let header = entry.header();
    header.kind() == Kind::VALUE
        && entry.items().len() == 2
        && header.body_len() as usize <= VALUE_BODY_BYTES_MAX
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Chain, secret, topic};

    fn draft(key: &str, bytes: usize) -> ValueDraft {
        ValueDraft {
            topic: topic(),
            subject: SubjectId::of_name("profile"),
            message_author: Some(secret(2).node_id()),
            key: key.to_owned(),
            bytes: Some(vec![7; bytes].into()),
        }
    }

    /// `VAL-1`.
    #[test]
    fn the_largest_value_is_valid_and_a_larger_one_is_refused() {
        let key = "k".repeat(VALUE_KEY_BYTES_MAX);
        let items = draft(&key, VALUE_BYTES_MAX).into_items(&secret(1)).unwrap();
        assert_eq!(ValueContent::parse(&items[1]).unwrap().key, key);
        assert!(Label::of(&Chain::new(1).next_of(Kind::VALUE, items)).is_some());

        let refusal = |draft: ValueDraft| draft.into_items(&secret(1)).unwrap_err();
        let over = VALUE_BYTES_MAX + 1;
        assert_eq!(refusal(draft("k", over)), ValueInvalid::TooLarge(over));
        assert_eq!(refusal(draft("", 1)), ValueInvalid::Key(0));
        assert_eq!(refusal(draft(&(key + "k"), 1)), ValueInvalid::Key(257));
    }

    /// `VAL-1`.
    #[test]
    fn other_entries_of_the_kind_are_no_values() {
        let label = draft("k", 1).into_items(&secret(1)).unwrap().remove(0);
        let huge = Bytes::from(vec![0; VALUE_BODY_BYTES_MAX]);
        let bodies = [
            vec![label.clone()],
            vec![label.clone(), huge],
            vec![label.clone(), Bytes::new(), Bytes::new()],
            vec!["text".into(), "text".into()],
        ];
        for items in bodies {
            let entry = Chain::new(1).next_of(Kind::VALUE, items);
            assert_eq!(Label::of(&entry), None);
            assert!(!Label::is_withheld(&entry));
        }
        let message = Chain::new(1).next_of(Kind::APPLICATION, vec![label, Bytes::new()]);
        assert_eq!(Label::of(&message), None);
    }

    /// `VAL-2`.
    #[test]
    fn a_slot_depends_on_the_key_and_the_writer_but_not_on_the_bytes() {
        let slot = draft("name", 1).slot(&secret(1));
        assert_eq!(draft("name", 2).slot(&secret(1)), slot);
        assert_ne!(draft("note", 1).slot(&secret(1)), slot);
        assert_ne!(draft("name", 1).slot(&secret(2)), slot);
    }
}
