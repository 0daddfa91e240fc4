//! The values that an application sees. The crate `osier` exports these.

use std::sync::Arc;

use bytes::Bytes;
use osier_core::{EntryHash, MemberId, NodeId};
use osier_session::Mark;

/// What one node has set for a subject and a key.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Value {
    /// The node that has set it.
    pub author: NodeId,
    /// In a closed space, the member whose device that is.
    pub member: Option<MemberId>,
    /// The application's key.
    pub key: String,
    /// What it was set to.
    pub bytes: Bytes,
    /// The place of the entry that has set it. It has the time on the author's clock.
    pub mark: Mark,
    /// Whether this node wrote it, and no trusted archive is known to have stored it.
    pub is_pending: bool,
    /// Whether it stays pending, because this node lost write access before an archive had it.
    pub is_undelivered: bool,
}

/// The current values of one subject.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Values {
    /// Oldest first, in the same order on every node. An author has at most one for each key, and so has a
    /// member of a closed space.
    pub list: Arc<[Value]>,
    /// How many the subject has, including those that are not listed.
    pub count: u64,
    /// How many of those have come without their content, or in a form that this release cannot read.
    pub withheld: u64,
    /// Where the next older page begins, if there is one.
    pub older: Option<Mark>,
    pub(super) replaced: Vec<Replaced>,
}

/// How many members have reacted to a message in one way.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Reaction {
    /// What follows `reaction/` in the key of their values.
    pub name: String,
    /// The members who have set it.
    pub count: u64,
    /// Whether this node's member is among them.
    pub is_own: bool,
}

/// A value that its member has overwritten or cleared on another device.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Replaced {
    pub(super) key: String,
    pub(super) mark: Mark,
    /// The latest entry for the key.
    pub(super) by: Mark,
}

#[deny(missing_docs)]
impl Value {
    /// Its bytes, if they are UTF-8.
    pub fn text(&self) -> Option<&str> {
        str::from_utf8(&self.bytes).ok()
    }
}

#[deny(missing_docs)]
impl Values {
    /// The value that one node has set for a key, if it is listed. A member may have several devices, so look for an
    /// edit with [`Message::value`](crate::Message::value).
    pub fn get(&self, author: NodeId, key: &str) -> Option<&Value> {
        let mut values = self.list.iter();
        values.find(|value| value.author == author && value.key == key)
    }

    /// The values that nodes other than `me` have set for a key, also those that no longer count.
    #[doc(hidden)]
    pub fn set_by_others(&self, me: NodeId, key: &str) -> Vec<Mark> {
        let listed = self.list.iter().map(|value| (&value.key, value.mark));
        let all = listed.chain(self.replaced.iter().map(|value| (&value.key, value.mark)));
        let found = all.filter(|(its_key, mark)| *its_key == key && mark.author() != me);
        found.map(|(_, mark)| mark).collect()
    }

    /// Each entry that replaces a value of another device, and that value.
    #[doc(hidden)]
    pub fn replacements(&self) -> impl Iterator<Item = (EntryHash, Mark)> {
        let replaced = self.replaced.iter();
        replaced.map(|value| (value.by.hash(), value.mark))
    }

    /// Whether some are left out for lack of room, or are on another page.
    pub fn has_more(&self) -> bool {
        self.count > self.list.len() as u64 + self.withheld
    }
}
