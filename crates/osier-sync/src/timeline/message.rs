//! The messages that a timeline shows, and why it may not be proven. The crate `osier` exports these.

use osier_core::{
    DropReason, Entry, EntryHash, Item, Kind, MemberId, NodeId, Retraction, Verified,
};
use osier_session::Mark;
use osier_status::DegradedReason;

use super::value::{Reaction, Value, Values};

/// An entry that is meant to be shown: application data or Nostr events.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub struct Message {
    /// The entry, with its author, time and items.
    pub entry: Verified<Entry>,
    /// In a closed space, the member whose device has written it.
    pub member: Option<MemberId>,
    /// Whether this node or another device of its member has written it.
    pub is_own: bool,
    /// Its place in the timeline.
    pub mark: Mark,
    /// Why none of its items has any bytes, if that is so.
    pub removed: Option<Removal>,
    /// Whether it is dated more than two minutes ahead of the clock.
    pub is_future: bool,
    /// Whether this node wrote it, and no trusted archive is known to have stored it.
    pub is_pending: bool,
    /// Whether it stays pending, because this node lost write access before an archive had it.
    pub is_undelivered: bool,
    /// Its edits, reactions and other values, if the timeline was opened with them.
    pub values: Values,
    /// Its reactions, the commonest first, including those that `values` leaves out. `None` if the timeline was opened
    /// without values, or an archive of release 0.3.0 has left some out.
    pub reactions: Option<Vec<Reaction>>,
    /// How many [replies](crate::Message::reply_to) it has that are not retracted. `None` if the timeline was opened
    /// without values, or relies on an archive of release 0.3.0.
    pub replies: Option<u64>,
}

/// Why a message has no content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Removal {
    /// Its author, the topic's owner or an admin of its closed space has retracted it.
    Retracted,
    /// A Nostr relay has erased its events.
    Dropped(DropReason),
    /// It arrived without its content, and nothing here explains why. Or an admin has yet to decide about its retraction.
    Withheld,
    /// A light node has saved only this placeholder, and no archive has sent the content since. The entry's
    /// header has its size.
    NotSaved,
}

/// Why a window is not proven.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unproven {
    /// The node is waiting for these providers. If there are none, it is waiting for an archive to
    /// connect, or for the whole history.
    Waiting(Vec<NodeId>),
    /// No provider could prove it, for these reasons. The node keeps trying.
    Failed(Vec<(NodeId, DegradedReason)>),
    /// The topic's rule asks for agreement, and the providers hold different histories.
    Diverged,
    /// The window's place is the hash of no message of this topic.
    NoSuchMessage,
    /// The node was opened offline.
    Offline,
    /// An earlier release has offloaded entries, and the node is reading them back to find their values.
    Indexing,
    /// This node is not among the readers of this topic of a closed space, or the space has forked. The space's
    /// roster says which.
    NoAccess,
    /// The disk has refused what follows from a change of the closed space's roster. The node keeps trying.
    RosterNotStored,
    /// An unread count has only the messages that are dated after its mark. One that was written offline may be
    /// missing, and one that was read may be counted.
    CountedByDate,
    /// An unread count has stopped short of its limit, because too many other entries lie between the messages.
    CountGivenUp,
}

impl Message {
    /// `is_explained` says that the reason beside a dropped item can be believed.
    pub(super) fn new(entry: Verified<Entry>, is_explained: bool) -> Self {
        let items = entry.items();
        let has_content = items.iter().any(|item| item.bytes().is_some());
        let reason = items.iter().find_map(Item::reason).filter(|_| is_explained);
        let removal = match (entry.header().kind(), reason) {
            (_, None) => Removal::Withheld,
            // Nothing else deletes application data.
            (Kind::APPLICATION, Some(DropReason::Deleted)) => Removal::Retracted,
            (_, Some(reason)) => Removal::Dropped(reason),
        };
        Self {
            member: None,
            is_own: false,
            mark: Mark::of(&entry),
            removed: (!has_content).then_some(removal),
            is_future: false,
            is_pending: false,
            is_undelivered: false,
            values: Values::default(),
            reactions: None,
            replies: None,
            entry,
        }
    }

    /// A message of the saved screen, which an archive has chosen (`LGT-19`).
    pub(super) fn saved(entry: Verified<Entry>) -> Self {
        let mut message = Self::new(entry, true);
        if message.removed == Some(Removal::Withheld) {
            message.removed = Some(Removal::NotSaved);
        }
        message
    }

    /// Drops the content of a copy that was made before its retraction arrived.
    pub(super) fn retract(&mut self) {
        self.entry = Retraction::erase(&self.entry);
        self.removed = Some(Removal::Retracted);
    }

    /// Hides the content of a copy that is about to be shown.
    pub(super) fn withhold(&mut self) {
        self.entry = Retraction::erase(&self.entry);
        self.removed = Some(Removal::Withheld);
    }

    /// The hash of its entry.
    pub fn hash(&self) -> EntryHash {
        self.entry.hash()
    }

    /// The node that wrote it.
    pub fn author(&self) -> NodeId {
        self.entry.signer()
    }

    /// The hash of the message that it replies to, unless it has lost its content.
    pub fn reply_to(&self) -> Option<EntryHash> {
        self.entry.reply_to()
    }

    /// What its writer has set for a key, such as an edit, on any of that member's devices.
    pub fn value(&self, key: &str) -> Option<&Value> {
        let is_writers = |value: &Value| {
            value.author == self.author() || value.member.is_some() && value.member == self.member
        };
        let mut values = self.values.list.iter();
        values.find(|value| value.key == key && is_writers(value))
    }

    /// Its first item, if that is here and is UTF-8.
    pub fn text(&self) -> Option<&str> {
        str::from_utf8(self.entry.items().first()?.bytes()?).ok()
    }
}
