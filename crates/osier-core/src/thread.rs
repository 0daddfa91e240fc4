//! Threads: the replies to one message (`specs/24-threads.md`).
//!
//! A reply is a message whose second item names its parent. Stores index no messages by their content, so a value
//! precedes each reply in its author's chain, and says where to look.

use bytes::Bytes;

use crate::{
    entry::{Entry, EntryHeader, Item, Kind, Seq},
    id::{EntryHash, ItemHash, Slot, SubjectId},
    time::Timestamp,
    value::{Label, ValueContent, value_items},
};

/// No text begins with it, so a program that reads every text item passes over this one.
const PARENT_PREFIX: &[u8] = b"\xffreply";

/// The replies to the message with this hash.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Thread(pub EntryHash);

impl Thread {
    /// The number of the item that names the parent.
    pub const ITEM: u16 = 1;

    /// How many items a reply has: its text, and that one.
    pub const ITEMS: u16 = 2;

    /// The size of that item.
    pub const ITEM_BYTES: usize = PARENT_PREFIX.len() + size_of::<EntryHash>();

    /// The key of every pointer.
    const POINTER_KEY: &str = "reply";

    /// `None` if the entry is no reply, or has lost its content.
    pub fn of(entry: &Entry) -> Option<Self> {
        Self::parse(parent_item(entry.header().kind(), entry.items())?.bytes()?)
    }

    /// The same for an entry that is yet to be signed.
    pub fn of_draft(kind: Kind, items: &[Bytes]) -> Option<Self> {
        Self::parse(parent_item(kind, items)?)
    }

    /// Whether a header has the kind and the number of items of a reply.
    pub fn fits(header: &EntryHeader) -> bool {
        header.kind() == Kind::APPLICATION && header.item_count() == Self::ITEMS
    }

    pub fn parse(item: &[u8]) -> Option<Self> {
        let hash = item.strip_prefix(PARENT_PREFIX)?.try_into().ok()?;
        Some(Self(EntryHash::from_bytes(hash)))
    }

    /// An item leaves its hash behind, so a retracted reply keeps its place.
    pub fn contains(self, entry: &Entry) -> bool {
        parent_item(entry.header().kind(), entry.items())
            .is_some_and(|item| item.hash() == self.item_hash())
    }

    /// The second item of each reply.
    pub fn item(self) -> Bytes {
        [PARENT_PREFIX, self.0.as_bytes()].concat().into()
    }

    /// What a retraction leaves of that item.
    pub fn item_hash(self) -> ItemHash {
        Item::Held(self.item()).hash()
    }

    /// The subject of its pointers. No application can name it, and no retraction of the parent reaches it.
    pub fn subject(self) -> SubjectId {
        SubjectId::from_bytes(self.0.as_bytes().map(|byte| !byte))
    }

    /// The items of the pointer that has this place in its author's chain (`THR-2`).
    pub fn pointer(self, seq: Seq, time: Timestamp) -> Vec<Bytes> {
        let label = Label {
            subject: self.subject(),
            message_author: None,
            slot: pointer_slot(seq, time),
            is_set: true,
        };
        let content = ValueContent {
            key: Self::POINTER_KEY.to_owned(),
            bytes: Bytes::new(),
        };
        value_items(label, content)
    }

    /// Whether a value is one that no person has set.
    pub fn is_pointer(entry: &Entry) -> bool {
        let header = entry.header();
        Label::of(entry)
            .is_some_and(|label| Self::is_pointer_at(&label, header.seq(), header.time()))
    }

    /// The same for a label and the place of its entry.
    pub fn is_pointer_at(label: &Label, seq: Seq, time: Timestamp) -> bool {
        label.slot == pointer_slot(seq, time)
    }
}

/// With the time, the two sides of a fork have different slots.
fn pointer_slot(seq: Seq, time: Timestamp) -> Slot {
    let slot = u128::from(time.as_millis()) << 64 | u128::from(seq.get());
    Slot::from_bytes(slot.to_be_bytes())
}

fn parent_item<T>(kind: Kind, items: &[T]) -> Option<&T> {
    match items {
        [_, parent] if kind == Kind::APPLICATION => Some(parent),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Retraction, testing::Chain};

    /// `THR-1`.
    #[test]
    fn a_reply_stays_in_its_thread_without_its_content() {
        let mut chain = Chain::new(1);
        let [parent, other] = [chain.next(b"one"), chain.next(b"two")];
        let thread = Thread(parent.hash());
        let [pointer, reply] = chain.reply(&parent, "answer");
        assert_eq!(reply.reply_to(), Some(parent.hash()));
        assert_eq!(Label::of(&pointer).unwrap().subject, thread.subject());
        assert!(Thread::is_pointer(&pointer));
        assert!(!Thread::is_pointer(&chain.set_on(
            &parent,
            Thread::POINTER_KEY,
            Some("")
        )));

        let retracted = Retraction::erase(&reply);
        assert_eq!(retracted.reply_to(), None);
        assert!(thread.contains(&retracted) && !Thread(other.hash()).contains(&retracted));
    }

    /// `THR-1`.
    #[test]
    fn no_other_entry_is_a_reply() {
        let item = Thread(EntryHash::MIN).item();
        let text = Bytes::from("text");
        for (kind, items) in [
            (Kind::APPLICATION, vec![item.clone()]),
            (Kind::APPLICATION, vec![text.clone(), item.slice(1..)]),
            (Kind::APPLICATION, vec![text.clone(), item.slice(..20)]),
            (
                Kind::APPLICATION,
                vec![text.clone(), item.clone(), text.clone()],
            ),
            (Kind::NOSTR, vec![text, item]),
        ] {
            let entry = Chain::new(1).next_of(kind, items);
            assert!(Thread::of(&entry).is_none() && !Thread(EntryHash::MIN).contains(&entry));
        }
    }
}
