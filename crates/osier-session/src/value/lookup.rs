//! Chooses which of a subject's values an answer has (`VAL-7`).
//!
//! A provider, a complete node and a reader who combines several answers all choose here, so they agree.

use std::cmp::Reverse;

use osier_core::{EntryHash, Item, NodeId, SubjectId, ValueContent, WireEntry};
use osier_view::{Mark, ValueRow, View, ViewError};
use serde::{Deserialize, Serialize};

use super::{Labelled, ValueSet};
use crate::{
    excerpt::trusted,
    limit::{
        FAVOURED_VALUES, MESSAGE_VALUES, SUBJECT_VALUES, ValueQuota, WITHHELD_LABELS_COUNTED_MAX,
    },
    transfer::damaged,
};

/// The newest values of a subject. The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ValueQuery {
    pub subject: SubjectId,
    /// Only the values of these, ascending.
    pub members: Option<Vec<NodeId>>,
    /// Only those at or before this mark.
    pub upto: Option<Mark>,
    pub limit: u32,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lookup {
    pub subject: SubjectId,
    pub members: Option<Vec<NodeId>>,
    pub upto: Option<Mark>,
    quota: ValueQuota,
    message_author: Option<NodeId>,
    /// Each of these has a quota of its own, so that no crowd hides their values.
    favoured: Vec<NodeId>,
}

/// What is left of a quota.
struct Room {
    left: ValueQuota,
    is_unused: bool,
}

impl Lookup {
    pub fn of_query(query: &ValueQuery) -> Self {
        Self {
            subject: query.subject,
            members: query.members.clone(),
            upto: query.upto,
            quota: ValueQuota {
                values: query.limit.min(SUBJECT_VALUES.values),
                bytes: SUBJECT_VALUES.bytes,
            },
            message_author: None,
            favoured: Vec::new(),
        }
    }

    /// The values that a timeline shows with a message.
    pub fn of_message(hash: EntryHash, author: NodeId, reader: NodeId) -> Self {
        Self {
            subject: SubjectId::of_message(hash),
            members: None,
            upto: None,
            quota: MESSAGE_VALUES,
            message_author: Some(author),
            favoured: vec![author, reader],
        }
    }

    /// The same for only one member, and on all pages.
    #[must_use]
    pub fn only_of(mut self, member: NodeId) -> Self {
        let members = if self.admits(member) {
            vec![member]
        } else {
            Vec::new()
        };
        self.members = Some(members);
        self.upto = None;
        self.quota = SUBJECT_VALUES;
        self
    }

    pub fn admits(&self, author: NodeId) -> bool {
        let members = self.members.as_ref();
        members.is_none_or(|members| members.contains(&author))
    }

    pub fn favours(&self, author: NodeId) -> bool {
        self.favoured.contains(&author)
    }

    pub const fn limit(&self) -> usize {
        self.quota.values as usize
    }

    /// The answer for a subject without values.
    pub fn nothing(&self) -> ValueSet {
        ValueSet {
            message_author: self.message_author,
            ..ValueSet::default()
        }
    }

    /// Scans the index of the subject, and reads only the entries that it chooses.
    pub fn read(&self, view: &dyn View) -> Result<ValueSet, ViewError> {
        let mut rows = Vec::new();
        // No name has this hash, and the store lists the entries without a label under it.
        if self.subject == SubjectId::UNKNOWN {
            return Ok(self.nothing());
        }
        let mut collect = |row| {
            rows.push(row);
            true
        };
        match &self.members {
            None => view.values(&self.subject, None, &mut collect)?,
            Some(members) => {
                for member in members {
                    view.values(&self.subject, Some(member), &mut collect)?;
                }
            }
        }
        self.choose(rows, &mut |row| read_value(view, row))
    }

    /// Takes the newest of `rows` that fit.
    pub fn choose(
        &self,
        mut rows: Vec<ValueRow>,
        read: &mut dyn FnMut(&ValueRow) -> Result<Labelled, ViewError>,
    ) -> Result<ValueSet, ViewError> {
        rows.sort_unstable_by_key(|row| Reverse(row.mark));
        let mut rooms = vec![Room::new(self.quota)];
        rooms.extend(self.favoured.iter().map(|_| Room::new(FAVOURED_VALUES)));
        let mut set = self.nothing();
        for row in &rows {
            if self.upto.is_none_or(|upto| row.mark <= upto) {
                let mut favoured = self.favoured.iter();
                let place = favoured.position(|node| *node == row.mark.author());
                let room = &mut rooms[place.map_or(0, |place| place + 1)];
                if let Some(value) = room.take(|| read(row))? {
                    set.merge(value);
                    continue;
                }
                set.older.get_or_insert(row.mark);
            }
            set.omitted += u64::from(row.is_standing);
        }
        Ok(set)
    }
}

impl Room {
    const fn new(left: ValueQuota) -> Self {
        Self {
            left,
            is_unused: true,
        }
    }

    /// After one value that does not fit, none does: a smaller one would leave a gap.
    fn take(
        &mut self,
        read: impl FnOnce() -> Result<Labelled, ViewError>,
    ) -> Result<Option<Labelled>, ViewError> {
        if self.left.values == 0 {
            return Ok(None);
        }
        let value = read()?;
        let size = value.entry().size();
        if size > self.left.bytes && !self.is_unused {
            self.left.values = 0;
            return Ok(None);
        }
        self.is_unused = false;
        self.left.values -= 1;
        self.left.bytes = self.left.bytes.saturating_sub(size);
        Ok(Some(value))
    }
}

/// The values that a store holds without their label (`VAL-6`).
pub fn withheld_labels(view: &dyn View) -> Result<u64, ViewError> {
    let mut count = 0;
    view.values(&SubjectId::UNKNOWN, None, &mut |_| {
        count += 1;
        count < WITHHELD_LABELS_COUNTED_MAX
    })?;
    Ok(count)
}

/// Any member can pass an entry on without its content, and give any reason (`CMP-43`). Only the index
/// knows whether it was retracted, so the reason is set from there.
fn read_value(view: &dyn View, row: &ValueRow) -> Result<Labelled, ViewError> {
    let hash = row.mark.hash();
    let mut entry = trusted(view.entry(&hash)?.ok_or_else(|| damaged(&hash))?)?;
    if row.is_standing && !entry.has_all_text() {
        let mut items = entry.items().to_vec();
        if let Some(content) = items.get_mut(usize::from(ValueContent::ITEM)) {
            *content = Item::Dropped(content.hash());
        }
        let header = entry.header_bytes().clone();
        entry = trusted(WireEntry::from_parts(header, &entry.signature(), items))?;
    }
    Labelled::new(entry).ok_or_else(|| damaged(&hash))
}
