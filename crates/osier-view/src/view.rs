//! The read-only store interface that sessions use.

use osier_core::{
    Cut, Entry, EntryHash, EntryHeader, Head, ItemHash, NodeId, OrderKey, Seq, SignedEntry, Slot,
    StoreId, SubjectId, Timestamp, TopicId, WireEntry,
};
use osier_reconcile::{Item, Storage};
use serde::{Deserialize, Serialize};

use crate::{
    mark::Mark,
    members::LinkedDevices,
    offloaded::{LogRow, RowPage},
    omitted::Omitted,
    screen::ScreenPart,
    summary::Summary,
};

/// An entry's position in this node's log of a topic, from 1. Not comparable between nodes.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub struct Lsn(u64);

#[deny(missing_docs)]
impl Lsn {
    /// Before the first entry.
    pub const START: Self = Self(0);

    /// The position with this number.
    pub const fn new(lsn: u64) -> Self {
        Self(lsn)
    }

    /// As a number.
    pub const fn get(self) -> u64 {
        self.0
    }
}

/// The items that arrived without their bytes (`CMP-43`). Those dropped here do not count.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct MissingText {
    pub items: u64,
    /// The position of the last entry with such an item, or [`Lsn::START`].
    pub last: Lsn,
}

/// A snapshot's position in its store's log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StorePoint {
    pub store: StoreId,
    /// [`Lsn::START`] if the log is empty.
    pub last: Lsn,
    /// The number of entries removed so far. A change invalidates resume tokens.
    pub pruned: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LogPage {
    /// In log order. Pruned entries leave gaps in the positions.
    pub entries: Vec<(Lsn, WireEntry)>,
    /// Whether the snapshot holds nothing after the last of these.
    pub done: bool,
}

/// What a store knows of an entry without reading its body or a bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Outline {
    pub position: Lsn,
    pub author: OutlineAuthor,
    /// Whether it is a message that has some of its content.
    pub is_readable: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OutlineAuthor {
    Known(NodeId),
    /// The header of the entry with this hash is offloaded. Its author's chain still lists it.
    Offloaded(EntryHash),
}

/// What a store's index says of the latest entry in a slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ValueRow {
    pub mark: Mark,
    pub slot: Slot,
    pub position: Lsn,
    /// Whether it sets the slot and is not retracted.
    pub is_standing: bool,
}

/// An entry that a stored one links to, and that has not arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hole {
    Open,
    /// It is below the floor, and will never be stored (`STO-223`).
    Boundary,
}

/// How an author's write access has ended. The field order is the wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revoked {
    /// No later entry counts.
    pub last: Option<Seq>,
    /// The date of the owner's record, if that discards all of the author's entries (`ENT-212`).
    pub discarded_at: Option<Timestamp>,
}

/// A failure of the local store.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot use the store while {doing}: {cause}")]
pub struct ViewError {
    pub doing: &'static str,
    pub cause: String,
}

impl ViewError {
    /// The error for a batch that the store did not take.
    pub fn not_stored() -> Self {
        Self {
            doing: "storing a batch",
            cause: "the store has refused it; the log says why".to_owned(),
        }
    }
}

/// A consistent snapshot of one topic. Only the scans may take time linear in its size.
pub trait View: Send {
    /// Entries, state hash, authors and coverage; O(1).
    fn summary(&self) -> Summary;

    /// Where the snapshot stands in the log; O(1).
    fn point(&self) -> StorePoint;

    /// Whether the entry is stored.
    fn holds(&self, hash: &EntryHash) -> Result<bool, ViewError>;

    /// Reads an entry, some of whose items may have been dropped.
    fn entry(&self, hash: &EntryHash) -> Result<Option<WireEntry>, ViewError>;

    /// Reads an entry's header, and no large item.
    fn header(&self, hash: &EntryHash) -> Result<Option<EntryHeader>, ViewError>;

    /// One item of the entry at a position, if it is on disk and has at most `bytes_max`. Reads no large item.
    fn small_item(
        &self,
        position: Lsn,
        number: u16,
        bytes_max: usize,
    ) -> Result<Option<Vec<u8>>, ViewError>;

    /// The hash of one item of the entry at a position, if the entry is on disk without that item's bytes. Reads no item.
    fn absent_item(&self, position: Lsn, number: u16) -> Result<Option<ItemHash>, ViewError>;

    /// Reads the log from `after`, within both limits. The first entry may exceed `bytes_max`.
    fn log(&self, after: Lsn, entries_max: usize, bytes_max: usize) -> Result<LogPage, ViewError>;

    /// Like [`View::entry`], but never waits for a bucket.
    fn row(&self, hash: &EntryHash) -> Result<Option<LogRow>, ViewError> {
        Ok(self.entry(hash)?.map(LogRow::Local))
    }

    /// Like [`View::log`], but never waits for a bucket. Offloaded entries count as no bytes.
    fn rows(&self, after: Lsn, rows_max: usize, bytes_max: usize) -> Result<RowPage, ViewError> {
        let LogPage { entries, done } = self.log(after, rows_max, bytes_max)?;
        let local = |(lsn, entry)| (lsn, LogRow::Local(entry));
        let rows = entries.into_iter().map(local).collect();
        Ok(RowPage { rows, done })
    }

    /// The hashes of up to `count` entries in log order from `after`. `None` if that takes more than
    /// `bytes_max` of reading. Never waits for a bucket.
    fn hashes(
        &self,
        after: Lsn,
        count: usize,
        bytes_max: usize,
    ) -> Result<Option<Vec<(Lsn, EntryHash)>>, ViewError>;

    /// The `prev` of a stored entry. In a granted topic, it never waits for a bucket.
    fn prev(&self, hash: &EntryHash) -> Result<Option<EntryHash>, ViewError> {
        let parsed = self.entry(hash)?.map(SignedEntry::parse).transpose();
        let entry = parsed.map_err(|error| ViewError {
            doing: "reading a chain",
            cause: error.to_string(),
        })?;
        Ok(entry.and_then(|entry| entry.claimed_prev()))
    }

    /// Whether any entry is only in a bucket.
    fn has_offloaded(&self) -> Result<bool, ViewError> {
        Ok(false)
    }

    /// The sorted tips of authors greater than `after`. Stops at the first author boundary after
    /// `heads_min` tips; an empty result marks the end.
    fn heads(&self, after: Option<NodeId>, heads_min: usize) -> Result<Vec<Head>, ViewError>;

    /// Up to `max` of an author's entries following `after`, with forks, sorted by (seq, hash).
    fn chain(
        &self,
        author: &NodeId,
        after: Option<Seq>,
        max: usize,
    ) -> Result<Vec<(Seq, EntryHash)>, ViewError>;

    /// Number of holes: hashes that a held entry names as `prev` or `dep` and that are not held.
    fn hole_count(&self) -> u64;

    /// Holes greater than `after` in hash order, at most `max`.
    fn holes(&self, after: Option<EntryHash>, max: usize) -> Result<Vec<EntryHash>, ViewError>;

    /// `None` for an entry that is stored, or was when the link to it arrived.
    fn hole(&self, _hash: &EntryHash) -> Result<Option<Hole>, ViewError> {
        Ok(None)
    }

    fn omitted(&self) -> Result<Omitted, ViewError> {
        Ok(Omitted::default())
    }

    /// An author with a stored entry whose `prev` is `hash`.
    fn linked_by(&self, hash: &EntryHash) -> Result<Option<NodeId>, ViewError>;

    /// Whether `author` has a stored entry whose `prev` is `hash`. Override this if several authors
    /// can link to one hash, or a hostile link could hide the honest one.
    fn links(&self, author: &NodeId, hash: &EntryHash) -> Result<bool, ViewError> {
        Ok(self.linked_by(hash)? == Some(*author))
    }

    /// The entry's log position, if known. Affects only the sending order.
    fn place(&self, hash: &EntryHash) -> Result<Option<Lsn>, ViewError> {
        let _ = hash;
        Ok(None)
    }

    /// The entries of the owner's control records, in chain order. Some may have been pruned.
    fn control_entries(&self) -> Result<Vec<EntryHash>, ViewError> {
        Ok(Vec::new())
    }

    /// The owner's control entries below `floor` in chain order, and then the entries there that have
    /// moderation records (`SES-209`).
    fn control_below(&self, _floor: &OrderKey) -> Result<Vec<EntryHash>, ViewError> {
        Ok(Vec::new())
    }

    /// Whether the owner's revocation excludes an entry, and nothing before it in its chain is left to fetch (`CMP-207`).
    fn is_revoked_tip(&self, _hash: &EntryHash) -> Result<bool, ViewError> {
        Ok(false)
    }

    /// `None` for an author that may write, or of whom the store has no record.
    fn revoked(&self, _author: &NodeId) -> Result<Option<Revoked>, ViewError> {
        Ok(None)
    }

    /// Which entries of such an author still count.
    fn cut(&self, _author: &NodeId) -> Result<Option<Cut>, ViewError> {
        Ok(None)
    }

    /// The authors with entries in quarantine, which is no part of the history (`ENT-211`).
    fn quarantined_authors(&self) -> Result<Vec<NodeId>, ViewError> {
        Ok(Vec::new())
    }

    /// An author's entries in quarantine from a `seq` on, ascending.
    fn quarantined_chain(&self, _author: &NodeId, _from: Seq) -> Result<Vec<Head>, ViewError> {
        Ok(Vec::new())
    }

    fn quarantined_entry(&self, _place: &Head) -> Result<Option<WireEntry>, ViewError> {
        Ok(None)
    }

    /// What a light node's saved screen was chosen for (`LGT-19`).
    fn screen_outline(&self) -> Result<Option<Vec<u8>>, ViewError> {
        Ok(None)
    }

    fn screen_entries(&self, _part: ScreenPart) -> Result<Vec<WireEntry>, ViewError> {
        Ok(Vec::new())
    }

    /// How many items of a stored entry were dropped for a reason, here or by its sender. Never waits for a bucket.
    fn dropped_items(&self, hash: &EntryHash) -> Result<usize, ViewError> {
        Ok(self.row(hash)?.map_or(0, |row| row.dropped_items()))
    }

    /// Whether a retraction in the log removes the items of this entry, which need not be stored.
    fn is_retracted(&self, _entry: &Entry) -> Result<bool, ViewError> {
        Ok(false)
    }

    /// The retractions below `floor` that remove a message or value above it, or one of the entries `kept`, which
    /// may be in quarantine (`SES-209`).
    fn retractions_below(
        &self,
        _floor: &OrderKey,
        _kept: &[EntryHash],
    ) -> Result<Vec<EntryHash>, ViewError> {
        Ok(Vec::new())
    }

    /// Visits the latest entry in each slot of a subject, while `goes_on` agrees (`VAL-3`). With `author`,
    /// only that author's.
    fn values(
        &self,
        subject: &SubjectId,
        author: Option<&NodeId>,
        goes_on: &mut dyn FnMut(ValueRow) -> bool,
    ) -> Result<(), ViewError>;

    /// The values from `first` to `last` in range order, overwritten or not.
    fn values_between(&self, first: &Item, last: &Item) -> Result<Vec<Item>, ViewError>;

    /// Whether an earlier release has offloaded entries that may be values. Asking has the store read them
    /// back (`VAL-4`).
    fn has_unindexed_values(&self) -> Result<bool, ViewError> {
        Ok(false)
    }

    /// Up to `max` entries in log order from `after`. Never waits for a bucket.
    fn outlines(&self, after: Lsn, max: usize) -> Result<Vec<Outline>, ViewError>;

    /// Empty outside a closed space.
    fn linked_devices(&self) -> Result<LinkedDevices, ViewError> {
        Ok(LinkedDevices::default())
    }

    /// How much text is missing; O(1).
    fn missing_text(&self) -> Result<MissingText, ViewError> {
        Ok(MissingText::default())
    }

    /// Up to `max` entries that lack text, in log order from `after`.
    fn missing_text_after(
        &self,
        _after: Lsn,
        _max: usize,
    ) -> Result<Vec<(Lsn, EntryHash)>, ViewError> {
        Ok(Vec::new())
    }

    /// The numbers of an entry's items that arrived without their bytes.
    fn missing_items(&self, _hash: &EntryHash) -> Result<Vec<u16>, ViewError> {
        Ok(Vec::new())
    }

    /// The entries in range order, for negentropy: items are made by [`range_item`].
    fn order(&self) -> &dyn Storage<Error = ViewError>;
}

/// The negentropy item for an entry (`SES-8`). Clamps the time, since `u64::MAX` is reserved.
pub fn range_item(key: &OrderKey) -> Item {
    let time = key.time.as_millis().min(u64::MAX - 1);
    Item::new(time, *key.hash.as_bytes())
}

/// The tips of one author's chain. There are several after a fork, or at a gap.
pub fn tips_of(view: &dyn View, author: NodeId) -> Result<Vec<Head>, ViewError> {
    let mut heads = view.heads(id_below(author), 1)?;
    heads.retain(|head| head.author == author);
    Ok(heads)
}

/// The greatest id below this one; none for the smallest.
fn id_below(node: NodeId) -> Option<NodeId> {
    let mut bytes = *node.as_bytes();
    for byte in bytes.iter_mut().rev() {
        let (less, borrow) = byte.overflowing_sub(1);
        *byte = less;
        if !borrow {
            return Some(NodeId::from_bytes(bytes));
        }
    }
    None
}

/// Provides snapshots.
pub trait Source: Send + Sync {
    /// A snapshot as of the last durable batch. An unknown topic is empty.
    fn view(&self, topic: TopicId) -> Result<Box<dyn View>, ViewError>;

    /// Whether the topic's entries only pass through the disk on their way to a bucket (`TIE-1`).
    fn offloads(&self, _topic: TopicId) -> bool {
        false
    }

    /// Whether entries arrive faster than they leave for a working bucket, so that the topic's
    /// downloads should pause.
    fn is_backlogged(&self, _topic: TopicId) -> bool {
        false
    }
}
