//! The input and result of a commit.

use std::collections::BTreeMap;

use osier_core::{
    Entry, EntryHash, ForkProof, NodeId, Note, Retraction, StoreId, TopicId, Verified,
};
use osier_view::{CacheEdit, Lsn, MissingText, StorePoint, Summary, Token};

use crate::{
    schema::row::TopicStats,
    topic::{control::ControlRow, trust::TrustRow},
};

/// Any member can write entries of any kind, so a larger one counts as a message.
const RECORD_BYTES_MAX: usize = 4096;

/// How much of the room that is kept for cleaning up an entry may take (`STO-204`, `STO-230`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Urgency {
    Message,
    /// A user's request to delete. Anybody can send those, so they leave room for records.
    Removal,
    /// What an owner needs: its control records, and other small records such as retractions.
    Record,
}

/// Entries and metadata for any number of topics, written in one transaction with one sync.
///
/// Group commit is up to the caller: merge everything that is waiting. Entries may be unordered or
/// repeated.
#[derive(Debug, Clone, Default)]
pub struct Batch {
    pub(crate) topics: BTreeMap<TopicId, TopicBatch>,
    bytes: usize,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct TopicBatch {
    pub(crate) entries: Vec<Verified<Entry>>,
    pub(crate) tokens: BTreeMap<NodeId, Token>,
    pub(crate) controls: Vec<ControlRow>,
    pub(crate) trust: Vec<TrustRow>,
    pub(crate) notes: Vec<Note>,
    pub(crate) cache: Option<CacheEdit>,
    pub(crate) spared: Option<NodeId>,
}

impl TopicBatch {
    /// Whether it has more than the entries and notes that the write-ahead log can hold.
    pub(crate) fn needs_flush(&self) -> bool {
        // Exhaustive, so that the write-ahead log cannot lose a field added later.
        let Self {
            entries: _,
            notes,
            tokens,
            controls,
            trust,
            cache,
            // It has an effect only if entries are removed, which takes a flush anyway.
            spared: _,
        } = self;
        // Older releases could not replay a record with any other note.
        let is_logged = |note: &Note| {
            matches!(
                note,
                Note::Completeness(_) | Note::Peer(_) | Note::Written(_)
            )
        };
        !notes.iter().all(is_logged)
            || cache.is_some()
            || !(tokens.is_empty() && controls.is_empty() && trust.is_empty())
    }
}

impl Batch {
    /// An empty batch.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds an entry. The commit creates its topic if necessary.
    pub fn push(&mut self, entry: Verified<Entry>) {
        self.bytes += entry.size();
        self.topic(entry.header().topic()).entries.push(entry);
    }

    /// Adds entries in order.
    pub fn extend(&mut self, entries: impl IntoIterator<Item = Verified<Entry>>) {
        entries.into_iter().for_each(|entry| self.push(entry));
    }

    /// Sets a provider's resume token. It commits atomically with the entries that it covers
    /// (`CMP-20`).
    pub fn keep_token(&mut self, topic: TopicId, provider: NodeId, token: Token) {
        self.topic(topic).tokens.insert(provider, token);
    }

    /// Adds the record of a control entry, to commit atomically with that entry.
    pub fn keep_control(&mut self, topic: TopicId, row: ControlRow) {
        self.topic(topic).controls.push(row);
    }

    /// Adds or replaces a node on a topic's trust list.
    pub fn keep_trust(&mut self, topic: TopicId, row: TrustRow) {
        self.topic(topic).trust.push(row);
    }

    /// Adds a note, to commit atomically with the entries that it describes (`STO-22`).
    pub fn keep_note(&mut self, topic: TopicId, note: Note) {
        self.topic(topic).notes.push(note);
    }

    /// Adds a change to a cache. It precedes all entries of the batch, so none may be older than it.
    pub fn edit_cache(&mut self, topic: TopicId, edit: CacheEdit) {
        let part = self.topic(topic);
        assert!(
            part.cache.is_none() && part.entries.is_empty(),
            "an edit comes first"
        );
        part.cache = Some(edit);
    }

    /// Names this node. The quarantine takes all its entries that the batch revokes, because they may
    /// be the only copies (`ENT-211`). On a light node, it also takes those that are pruned.
    pub fn spare_author(&mut self, topic: TopicId, me: NodeId) {
        self.topic(topic).spared = Some(me);
    }

    /// Appends another batch.
    pub fn merge(&mut self, later: Self) {
        for (id, part) in later.topics {
            if let Some(edit) = part.cache {
                self.edit_cache(id, edit);
            }
            let topic = self.topic(id);
            topic.entries.extend(part.entries);
            topic.tokens.extend(part.tokens);
            topic.controls.extend(part.controls);
            topic.trust.extend(part.trust);
            topic.notes.extend(part.notes);
            topic.spared = topic.spared.or(part.spared);
        }
        self.bytes += later.bytes;
    }

    /// Number of entries.
    pub fn len(&self) -> usize {
        self.topics.values().map(|topic| topic.entries.len()).sum()
    }

    /// Rough size in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether there is nothing to write.
    pub fn is_empty(&self) -> bool {
        self.topics.is_empty()
    }

    /// The entries of a topic in the order of [`CommittedTopic::entries`].
    pub fn entries(&self, topic: &TopicId) -> &[Verified<Entry>] {
        self.topics.get(topic).map_or(&[], |topic| &topic.entries)
    }

    /// That of its least urgent entry.
    pub(crate) fn urgency(&self, cleans_up: &dyn Fn(&Entry) -> bool) -> Urgency {
        let mut least = Urgency::Record;
        for part in self.topics.values() {
            for entry in &part.entries {
                let is_control = || part.controls.iter().any(|row| row.hash == entry.hash());
                if !Retraction::is_retractable(entry.header().kind())
                    && (entry.size() <= RECORD_BYTES_MAX || is_control())
                {
                    continue;
                }
                if !cleans_up(entry) {
                    return Urgency::Message;
                }
                least = Urgency::Removal;
            }
        }
        least
    }

    /// Whether it removes entries from a cache.
    pub(crate) fn evicts(&self) -> bool {
        self.topics.values().any(|part| match &part.cache {
            Some(CacheEdit::Refresh { evicted, .. }) => !evicted.is_empty(),
            Some(CacheEdit::End) | None => false,
        })
    }

    /// The entries, if they are of one topic and the batch has nothing else.
    pub(crate) fn only_entries(&self) -> Option<&[Verified<Entry>]> {
        let part = self.topics.values().next()?;
        if self.topics.len() > 1 || !part.notes.is_empty() || part.needs_flush() {
            return None;
        }
        Some(&part.entries)
    }

    fn topic(&mut self, id: TopicId) -> &mut TopicBatch {
        self.topics.entry(id).or_default()
    }
}

/// The result of a durable commit.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Committed {
    /// The topics that had entries in the batch.
    pub topics: BTreeMap<TopicId, CommittedTopic>,
}

impl Committed {
    /// The number of newly stored entries in all topics.
    pub fn new_entries(&self) -> usize {
        let outcomes = self.topics.values().flat_map(|topic| &topic.entries);
        outcomes
            .filter(|(_, outcome)| matches!(outcome, InsertOutcome::New(_)))
            .count()
    }
}

/// The result of a commit for one topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommittedTopic {
    /// Every entry of the batch, in its order.
    pub entries: Vec<(EntryHash, InsertOutcome)>,
    /// Newly detected forks.
    pub forked: Vec<ForkProof>,
    /// The new entries that opened holes, ascending.
    pub opened: Vec<Lsn>,
    /// Holes that the batch closed, sorted.
    pub closed: Vec<EntryHash>,
    /// The topic after the batch.
    pub summary: Summary,
    /// The log position after the batch.
    pub point: StorePoint,
    /// Number of holes after the batch.
    pub hole_count: u64,
    /// Entries released from quarantine, ascending (`ENT-40`).
    pub released: Vec<(Lsn, EntryHash)>,
    /// Entries that a revocation removed (`ENT-40`).
    pub removed: Vec<EntryHash>,
    /// Write access changed after the quarantine had overflowed, so permitted entries may need
    /// fetching again.
    pub missed: bool,
    /// For each author whose access has changed, or who is revoked and has entries in the batch: whether the store
    /// holds only part of the chain that a revocation preserves (`ENT-210`).
    pub is_chain_partial: BTreeMap<NodeId, bool>,
    /// The topic's missing text after the batch, unless that cannot have changed.
    pub missing_text: Option<MissingText>,
}

impl CommittedTopic {
    /// The result of a batch that did nothing but add entries.
    pub(crate) fn new(
        entries: Vec<(EntryHash, InsertOutcome)>,
        stats: &TopicStats,
        store: StoreId,
    ) -> Self {
        Self {
            entries,
            forked: Vec::new(),
            opened: Vec::new(),
            closed: Vec::new(),
            summary: stats.summary(),
            point: stats.point(store),
            hole_count: stats.holes,
            released: Vec::new(),
            removed: Vec::new(),
            missed: false,
            is_chain_partial: BTreeMap::new(),
            missing_text: None,
        }
    }
}

/// The result of a commit for one entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum InsertOutcome {
    /// Stored at this log position, or moved there because it gained text (`CMP-43`).
    New(Lsn),
    /// Already stored, or repeated within the batch.
    Duplicate,
    /// Below the floor of a replay node and not the tip of its author: not stored (`STO-222`).
    BelowFloor,
    /// Its author lacks write access: quarantined or dropped (`ENT-40`).
    Withheld,
}
