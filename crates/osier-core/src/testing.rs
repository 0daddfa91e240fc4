//! Fixed keys and chain builders for tests (feature `testing`).

use bytes::Bytes;

use crate::{
    entry::{Entry, EntryDraft, Kind, Seq, SignedEntry, WireEntry},
    envelope::{NodeSecret, Verified},
    id::{EntryHash, NodeId, SubjectId, TopicId},
    note::{Note, TopicNotes},
    retraction::Retraction,
    thread::Thread,
    time::Timestamp,
    value::ValueDraft,
};

/// The secret of test node `n`.
pub fn secret(n: u64) -> NodeSecret {
    let mut bytes = [7; 32];
    bytes[..8].copy_from_slice(&n.to_le_bytes());
    NodeSecret::from_bytes(&bytes)
}

/// The topic of most tests.
pub fn topic() -> TopicId {
    TopicId::from_bytes([9; 32])
}

/// Writes one author's chain, entry after entry, a second apart.
#[derive(Debug, Clone)]
pub struct Chain {
    secret: NodeSecret,
    topic: TopicId,
    last: Option<(Seq, EntryHash)>,
    time_ms: u64,
}

impl Chain {
    /// The chain of test node `n` in [`topic`].
    pub fn new(n: u64) -> Self {
        Self::in_topic(n, topic())
    }

    pub fn in_topic(n: u64, topic: TopicId) -> Self {
        Self {
            secret: secret(n),
            topic,
            last: None,
            time_ms: 1_700_000_000_000 + n,
        }
    }

    /// Sets the author's clock for the next entry.
    pub fn at(&mut self, time_ms: u64) -> &mut Self {
        self.time_ms = time_ms;
        self
    }

    pub fn next(&mut self, body: &[u8]) -> Verified<Entry> {
        self.next_with(body, Vec::new())
    }

    pub fn next_with(&mut self, body: &[u8], deps: Vec<EntryHash>) -> Verified<Entry> {
        self.sign(Kind::APPLICATION, vec![Bytes::copy_from_slice(body)], deps)
    }

    pub fn next_of(&mut self, kind: Kind, items: Vec<Bytes>) -> Verified<Entry> {
        self.sign(kind, items, Vec::new())
    }

    /// Writes a retraction of `target`.
    pub fn retract(&mut self, target: EntryHash) -> Verified<Entry> {
        let item = Retraction::new(target).to_bytes();
        self.next_of(Kind::RETRACTION, vec![item.into()])
    }

    /// Sets or clears a value of a named subject.
    pub fn set(&mut self, name: &str, key: &str, text: Option<&str>) -> Verified<Entry> {
        self.value((SubjectId::of_name(name), None), key, text)
    }

    /// Sets or clears a value of a message.
    pub fn set_on(&mut self, message: &Entry, key: &str, text: Option<&str>) -> Verified<Entry> {
        let subject = SubjectId::of_message(message.hash());
        self.value((subject, Some(message.header().author())), key, text)
    }

    /// Writes a reply after its pointer.
    pub fn reply(&mut self, parent: &Entry, text: &str) -> [Verified<Entry>; 2] {
        let pointer = self.pointer(parent);
        let text = Bytes::copy_from_slice(text.as_bytes());
        let items = vec![text, Thread(parent.hash()).item()];
        [pointer, self.next_of(Kind::APPLICATION, items)]
    }

    /// The pointer of a reply to `parent`. The next entry has the same date.
    pub fn pointer(&mut self, parent: &Entry) -> Verified<Entry> {
        let (thread, time_ms) = (Thread(parent.hash()), self.time_ms);
        let items = thread.pointer(self.next_seq(), Timestamp::from_millis(time_ms));
        let pointer = self.next_of(Kind::VALUE, items);
        self.time_ms = time_ms;
        pointer
    }

    fn next_seq(&self) -> Seq {
        self.last
            .map_or(Seq::FIRST, |(seq, _)| seq.next().expect("short chains"))
    }

    fn value(
        &mut self,
        (subject, message_author): (SubjectId, Option<NodeId>),
        key: &str,
        text: Option<&str>,
    ) -> Verified<Entry> {
        let draft = ValueDraft {
            topic: self.topic,
            subject,
            message_author,
            key: key.to_owned(),
            bytes: text.map(|text| Bytes::copy_from_slice(text.as_bytes())),
        };
        let items = draft.into_items(&self.secret).expect("a small value");
        self.next_of(Kind::VALUE, items)
    }

    fn sign(&mut self, kind: Kind, items: Vec<Bytes>, deps: Vec<EntryHash>) -> Verified<Entry> {
        let seq = self.next_seq();
        let entry = EntryDraft {
            topic: self.topic,
            seq,
            prev: self.last.map(|(_, hash)| hash),
            deps,
            time: Timestamp::from_millis(self.time_ms),
            kind,
            items,
        }
        .sign(&self.secret)
        .expect("a small draft is legal");
        self.time_ms = self.time_ms.saturating_add(1000);
        self.last = Some((seq, entry.hash()));
        entry
    }

    /// Writes the next entry and forgets that it is verified.
    pub fn signed(&mut self, body: &[u8]) -> SignedEntry {
        SignedEntry::parse(self.next(body).to_wire()).expect("own entries parse")
    }

    /// Continues after `entry` instead of the chain's own last entry.
    pub fn follow(&mut self, entry: &SignedEntry) {
        let seq = self.last.map_or(Seq::FIRST, |(seq, _)| seq);
        self.last = Some((seq, entry.hash()));
    }
}

/// Corrupts the signature, which also changes the hash.
pub fn with_bad_signature(entry: SignedEntry) -> SignedEntry {
    let entry = entry.trust_stored();
    let mut signature = entry.signature();
    signature[0] ^= 1;
    let wire = WireEntry::from_parts(
        entry.header_bytes().clone(),
        &signature,
        entry.items().to_vec(),
    );
    SignedEntry::parse(wire).expect("the form is untouched")
}

impl TopicNotes {
    /// Applies a note, as a store would.
    pub fn keep(&mut self, note: &Note) {
        match note {
            Note::Completeness(record) => self.completeness = Some(*record),
            Note::Peer(peer) => {
                self.peers.retain(|known| known.node != peer.node);
                self.peers.push(peer.clone());
            }
            Note::Written(_)
            | Note::Access(..)
            | Note::DropUnlinked
            | Note::SetAside
            | Note::Spare(_)
            | Note::Retracted(_)
            | Note::Reinstated(_)
            | Note::Dismissed(_)
            | Note::Roster(_) => {}
            Note::Runs(changes) => {
                for (run, change) in changes {
                    match change {
                        Some(record) => self.runs.insert(*run, *record),
                        None => self.runs.remove(run),
                    };
                }
            }
            Note::Ledger(ledger) => {
                self.ledger = Some(ledger.clone());
                self.has_lost_entries = false;
                self.replaced.clear();
            }
        }
    }
}
