//! A deterministic history, written round-robin by many authors.

use bytes::Bytes;
use osier_core::{
    Entry, EntryDraft, EntryHash, Kind, NodeSecret, Seq, SubjectId, Ticket, Timestamp, TopicId,
    TopicSecret, ValueDraft, Verified,
};

const BODY_BYTES: usize = 300;
pub(crate) const BATCH: usize = 10_000;

/// The ticket of the benchmark topic; its owner is author 0.
pub(crate) fn ticket() -> Ticket {
    let owner = secret(0).node_id();
    Ticket::new(owner, TopicSecret::from_bytes([5; 32]), "bench").expect("a legal name")
}

pub(crate) fn secret(n: u64) -> NodeSecret {
    let mut bytes = [0x42; 32];
    bytes[..8].copy_from_slice(&n.to_le_bytes());
    NodeSecret::from_bytes(&bytes)
}

/// The time of entry number `n`, in milliseconds.
pub(crate) const fn time_of(n: u64) -> u64 {
    1_700_000_000_000 + n * 333
}

/// Generates the entries. Each author has a key and, once it has written, the end of its chain.
#[derive(Debug)]
pub(crate) struct EntryGenerator {
    topic: TopicId,
    authors: Vec<(NodeSecret, Option<(Seq, EntryHash)>)>,
    written: u64,
}

impl EntryGenerator {
    pub(crate) fn new(authors: u64) -> Self {
        Self::in_topic(ticket().topic(), authors)
    }

    pub(crate) fn in_topic(topic: TopicId, authors: u64) -> Self {
        let authors = (0..authors).map(|n| (secret(n), None)).collect();
        Self {
            topic,
            authors,
            written: 0,
        }
    }

    pub(crate) fn entry(&mut self) -> Verified<Entry> {
        let mut body = vec![0_u8; BODY_BYTES];
        body[..8].copy_from_slice(&self.written.to_le_bytes());
        let author = self.written % self.authors.len() as u64;
        self.sign(author, Kind::APPLICATION, vec![Bytes::from(body)])
    }

    /// A value of a message, or else of the author's profile.
    pub(crate) fn value(
        &mut self,
        author: u64,
        message: Option<&Entry>,
        key: &str,
    ) -> Verified<Entry> {
        let draft = ValueDraft {
            topic: self.topic,
            subject: message.map_or(SubjectId::of_name("profile"), |message| {
                SubjectId::of_message(message.hash())
            }),
            message_author: message.map(|message| message.header().author()),
            key: key.to_owned(),
            bytes: Some(Bytes::from("twenty bytes of text")),
        };
        let items = draft.into_items(&secret(author));
        self.sign(author, Kind::VALUE, items.expect("a small value is legal"))
    }

    fn sign(&mut self, author: u64, kind: Kind, items: Vec<Bytes>) -> Verified<Entry> {
        let at = usize::try_from(author).expect("fewer authors than memory");
        let (secret, last) = &mut self.authors[at];
        let draft = EntryDraft {
            topic: self.topic,
            seq: last.map_or(Seq::FIRST, |(seq, _)| seq.next().expect("short chains")),
            prev: last.map(|(_, hash)| hash),
            deps: Vec::new(),
            time: Timestamp::from_millis(time_of(self.written)),
            kind,
            items,
        };
        let entry = draft.sign(secret).expect("a small draft is legal");
        *last = Some((entry.header().seq(), entry.hash()));
        self.written += 1;
        entry
    }

    /// The next `count` entries, in batches that fit one transaction.
    pub(crate) fn batches(&mut self, count: u64) -> impl Iterator<Item = Vec<Verified<Entry>>> {
        (0..count)
            .step_by(BATCH)
            .map(move |done| self.batch(BATCH.min((count - done) as usize)))
    }

    pub(crate) fn batch(&mut self, count: usize) -> Vec<Verified<Entry>> {
        (0..count).map(|_| self.entry()).collect()
    }
}
