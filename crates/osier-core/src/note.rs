//! A topic's stored metadata: its completeness, ledger and known peers.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{
    SetSum, StateHash, StoreId, Tips,
    entry::Seq,
    id::{EntryHash, MemberId, NodeId, TopicId},
    run::RunId,
    time::Timestamp,
    version_vector::{RunChanges, RunRecord},
    writing::WriteAccess,
};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TopicNotes {
    /// `None` in stores from older releases.
    pub completeness: Option<CompletenessRecord>,
    pub peers: Vec<KnownPeer>,
    /// What is known of the archives' checkpoints. Only the engine reads it.
    pub ledger: Option<Vec<u8>>,
    /// The ledger's version vector.
    pub runs: BTreeMap<RunId, RunRecord>,
    /// Whether the store was restored or found damaged since the ledger was written (`STO-22`).
    pub has_lost_entries: bool,
    /// The id that the last restore has chosen for the ledgers that begin after it (`STO-212`).
    pub restored_id: Option<StoreId>,
    /// The readable stores that restores have replaced since the ledger was written, oldest first.
    pub replaced: Vec<ReplacedStore>,
    /// In a topic of a closed space, the [`Note::Access`] that the log reflects.
    pub access: BTreeMap<NodeId, WriteAccess>,
    /// The authors among them whose cut names a chain that the store holds only in part.
    pub partial_chains: BTreeSet<NodeId>,
    /// Whether it has entries in quarantine whose author has a cut.
    pub has_set_aside: bool,
    /// The [`Note::Retracted`] that the log reflects.
    pub retracted: BTreeSet<EntryHash>,
}

/// What the store that a restore has replaced had of a topic (`STO-233`). The field order is the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplacedStore {
    /// Its id, unless the ledger has another.
    pub id: StoreId,
    pub ledger: Option<Vec<u8>>,
    pub runs: BTreeMap<RunId, RunRecord>,
    pub declared: Option<Timestamp>,
    /// The last position of its log.
    pub last: u64,
    /// `None` if it kept only recent history, or the restored store has all of its entries.
    pub log: Option<ReplacedLog>,
    /// The journal of its roster, in the control topic of a closed space.
    pub roster: Vec<Vec<u8>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplacedLog {
    pub set: SetSum,
    pub state: StateHash,
    pub tips: Tips,
}

/// An update that replaces the previous record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Note {
    Completeness(CompletenessRecord),
    Peer(KnownPeer),
    Ledger(Vec<u8>),
    /// Replaces only the rows that it names.
    Runs(RunChanges),
    /// Is kept only if the commit stores its entries.
    Written(KeyedWrite),
    /// Which of an author's entries count, according to the roster of the topic's closed space (`CLO-7`).
    Access(NodeId, WriteAccess),
    /// The new cuts of this commit also remove the entries that the store cannot link to them (`CLO-8`).
    DropUnlinked,
    /// Its entries that do not count are set aside, whatever their number (`CLO-15`).
    SetAside,
    /// Its order to erase all entries of this writer only sets them aside (`ENT-212`).
    Spare(NodeId),
    /// An admin has retracted this entry in that roster.
    Retracted(EntryHash),
    /// That record was dropped and is not repeated, so the text is wanted again (`CLO-17`).
    Reinstated(EntryHash),
    /// The same for what this device has retracted of others, by entries that are set aside.
    Dismissed(NodeId),
    /// For the control topic of a closed space.
    Roster(RosterStep),
}

impl Note {
    /// Whether it can add entries to the log, remove some, or erase their text.
    pub const fn changes_log(&self) -> bool {
        matches!(
            self,
            Self::Access(..) | Self::Retracted(_) | Self::Reinstated(_) | Self::Dismissed(_)
        )
    }
}

/// One change of a stored roster, with what must be durable at the same time (`CLO-12`).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RosterStep {
    /// Appended to the roster's journal. The store does not read them.
    pub rows: Vec<Vec<u8>>,
    /// The new devices whose member has another id than they do.
    pub devices: Vec<(NodeId, MemberId)>,
    /// The topics that this node has created as the sequencer, and so holds completely.
    pub created: Vec<(TopicId, Timestamp)>,
    /// Whether the journal has records that release 0.3.0 cannot read.
    pub is_upgraded: bool,
}

/// What makes a write safe to repeat (`STO-229`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteKey {
    /// A digest of the application's key.
    pub name: [u8; 16],
    /// A digest of what it has written under that key.
    pub content: [u8; 16],
}

impl WriteKey {
    pub fn new(name: &str, entries: &[Bytes]) -> Self {
        let short = |hash: blake3::Hash| *hash.as_bytes().first_chunk().expect("a hash is longer");
        let mut content = blake3::Hasher::new();
        for bytes in entries {
            content.update(blake3::hash(bytes).as_bytes());
        }
        Self {
            name: short(blake3::hash(name.as_bytes())),
            content: short(content.finalize()),
        }
    }
}

/// The result of a write with a key. The field order is the stored form.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyedWrite {
    pub key: WriteKey,
    /// The place of its last entry in this node's chain.
    pub last: Seq,
    pub hashes: Vec<EntryHash>,
}

/// Whether this node has the whole history (`CMP-3`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CompletenessRecord {
    /// Set by creating the topic, or by being complete once. Cleared by joining, restoring a
    /// backup, retention and corruption.
    pub has_everything: bool,
    /// The last time that no other node was known to have more.
    pub complete_until: Timestamp,
    /// When an operator declared the local history complete.
    pub declared: Option<Timestamp>,
}

impl CompletenessRecord {
    /// `has_everything` is true for a created topic and false for a joined one.
    pub const fn new(has_everything: bool, now: Timestamp) -> Self {
        Self {
            has_everything,
            complete_until: now,
            declared: None,
        }
    }
}

/// Another member of the topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KnownPeer {
    pub node: NodeId,
    /// The address that worked last comes first.
    pub addresses: Vec<String>,
    /// The last contact, by this node or by the peer that shared the address.
    pub reached: Timestamp,
    /// When an archive left in sync. Only releases without a ledger write this.
    pub in_sync_until: Option<Timestamp>,
    /// The time of the newest head seen in its bucket. An older one is a rollback.
    pub checkpoint: Option<Timestamp>,
}
