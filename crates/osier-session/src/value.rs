//! The values of a subject, as one store or one answer has them (`specs/21-values.md`).
//!
//! | module | contents |
//! | --- | --- |
//! | this one | a value, and the values of one subject |
//! | `lookup` | which of a subject's values an answer has |
//! | `share` | how its members share the room in it |
//! | `reactions` | how many of each reaction a message has |
//! | `latest` | which stored values a new one must be dated after |

mod latest;
mod lookup;
mod reactions;
mod share;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use osier_core::{
    DropReason, Entry, EntryHash, Label, NodeId, Retraction, Seq, Slot, SubjectId, ValueContent,
    Verified,
};
use osier_view::{Lsn, Mark, ValueRow, View, ViewError};

pub use self::{
    latest::LatestValues,
    lookup::{Lookup, ValueQuery, withheld_labels},
    reactions::{Reactions, count_reactions},
};
use crate::{refresh::Digest, thread::ReplyCount};

/// An entry with a valid label.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Labelled {
    entry: Verified<Entry>,
    label: Label,
}

/// The latest entries in the slots of one subject, including those that clear their slot. Without them, an
/// older value that arrives later or from another archive would seem to be current.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ValueSet {
    /// Who wrote the subject, if it was looked up as a message of a timeline.
    pub message_author: Option<NodeId>,
    pub slots: BTreeMap<(NodeId, Slot), Labelled>,
    /// The current values that are left out.
    pub omitted: u64,
    /// Stands for those. A provider of release 0.3.0 sends none.
    pub omitted_digest: Option<Digest>,
    /// The newest of them that had no room. If no value is left out, the newest entry that is.
    pub older: Option<Mark>,
    /// Those among the values of a message that are left out.
    pub omitted_reactions: Reactions,
    /// To a message, as a provider has counted them.
    pub replies: ReplyCount,
}

/// What one provider has of the subjects that it was asked about.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Subjects {
    pub sets: BTreeMap<SubjectId, Arc<ValueSet>>,
    /// The topic's values that have come without their label, and so may be about any subject.
    pub withheld_labels: u64,
    /// Whether it has counted reactions and replies, which release 0.3.0 does not.
    pub has_counts: bool,
}

impl Labelled {
    pub fn new(entry: Verified<Entry>) -> Option<Self> {
        let label = Label::of(&entry)?;
        Some(Self { entry, label })
    }

    pub const fn entry(&self) -> &Verified<Entry> {
        &self.entry
    }

    pub const fn label(&self) -> &Label {
        &self.label
    }

    pub fn slot(&self) -> (NodeId, Slot) {
        (self.entry.signer(), self.label.slot)
    }

    /// Of two entries in a slot, the one with the greater version counts (`VAL-3`).
    pub fn version(&self) -> (Seq, EntryHash) {
        (self.entry.header().seq(), self.entry.hash())
    }

    /// Whether it sets the slot and is not retracted. A [`Lookup`] leaves no other reason on an item.
    pub fn is_standing(&self) -> bool {
        let content = &self.entry.items()[usize::from(ValueContent::ITEM)];
        self.label.is_set && content.reason() != Some(DropReason::Deleted)
    }

    /// `None` if it is not here, or has a form that this release cannot read.
    pub fn content(&self) -> Option<ValueContent> {
        let content = &self.entry.items()[usize::from(ValueContent::ITEM)];
        ValueContent::parse(content.bytes()?).ok()
    }

    /// Whether it sets or clears this key.
    pub fn has_key(&self, key: &str) -> bool {
        self.content().is_some_and(|content| content.key == key)
    }

    /// Roughly its bytes, without the content that is erased.
    pub fn size(&self) -> usize {
        let held = self.entry.items().iter().filter_map(|item| item.bytes());
        let held: usize = held.map(Bytes::len).sum();
        self.entry.size() - self.entry.header().body_len() as usize + held
    }

    pub fn retract(&mut self) {
        self.entry = Retraction::erase(&self.entry);
    }

    /// Its row, for an entry that is in no log.
    pub fn row(&self) -> ValueRow {
        ValueRow {
            mark: Mark::of(&self.entry),
            slot: self.label.slot,
            position: Lsn::START,
            is_standing: self.is_standing(),
        }
    }
}

impl ValueSet {
    /// Whether it has the latest entry of every slot.
    pub const fn is_whole(&self) -> bool {
        self.omitted == 0 && self.older.is_none()
    }

    /// The standing values, including those that are left out.
    pub fn count(&self) -> u64 {
        let standing = self.slots.values().filter(|value| value.is_standing());
        self.omitted.saturating_add(standing.count() as u64)
    }

    /// Whether it has the latest entry of the value's slot, or of a later one.
    pub fn reflects(&self, value: &Labelled) -> bool {
        let held = self.slots.get(&value.slot());
        held.is_some_and(|held| held.version() >= value.version())
    }

    /// Keeps the later of two entries in a slot. Of two copies of one entry, a retracted one beats one with
    /// content, and that beats one without.
    pub fn merge(&mut self, new: Labelled) {
        let rank = |value: &Labelled| {
            let has_content = value.entry.has_all_text();
            (value.version(), !value.is_standing(), has_content)
        };
        let held = self.slots.get(&new.slot());
        if held.is_none_or(|held| rank(held) < rank(&new)) {
            self.slots.insert(new.slot(), new);
        }
    }

    pub fn bytes(&self) -> usize {
        let listed: usize = self.slots.values().map(Labelled::size).sum();
        listed
            + self
                .omitted_reactions
                .keys()
                .map(String::len)
                .sum::<usize>()
    }
}

/// Whether a value of the subject was stored at or before a log position.
pub(crate) fn has_values_by(
    view: &dyn View,
    subject: SubjectId,
    position: Lsn,
) -> Result<bool, ViewError> {
    let mut is_found = false;
    view.values(&subject, None, &mut |row| {
        is_found = row.position <= position;
        !is_found
    })?;
    Ok(is_found)
}
