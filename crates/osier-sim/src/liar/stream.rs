//! Lies in the messages before the marker.

use bytes::Bytes;
use osier_core::{KeyCache, SetSum, TopicId, WireEntry, testing::Chain};
use osier_session::{Alive, Entries, Message, Mode, Phase, Token, encode_frame};

use super::{Liar, Lie, Outgoing, forgery::is_marker};
use crate::{
    clock::{MS, SEC},
    rng::Rng,
};

/// The key that signs fabricated entries. No other author uses it.
const FABRICATOR: u64 = 3_000;

/// Fabricated entries per session: two minutes' worth, which outlasts a run's faults.
const FABRICATED: u64 = 400;

impl Liar {
    pub(super) fn marker_first(&mut self, message: Message) -> Vec<Message> {
        match message {
            Message::Entries(_) => {
                self.held.push(message);
                Vec::new()
            }
            _ if is_marker(&message) => {
                let mut all = vec![message];
                all.append(&mut self.held);
                all
            }
            other => vec![other],
        }
    }

    pub(super) fn corrupt_stream(&mut self, message: Message, rng: &mut Rng) -> Vec<Message> {
        match (self.lie, message) {
            (Lie::Stalls, Message::Entries(entries)) => {
                self.silent = true;
                first_half(entries)
            }
            (Lie::Stalls | Lie::NoMarker, other) if !is_marker(&other) => vec![other],
            (Lie::NeverAnswers | Lie::Stalls, _) => {
                self.silent = true;
                Vec::new()
            }
            (Lie::Truncates, Message::Entries(entries)) if self.sent == 0 => first_half(entries),
            (Lie::Truncates, Message::Entries(_)) | (Lie::NoMarker, _) => Vec::new(),
            (Lie::Withholds | Lie::WithholdsAndCounts, Message::Entries(entries)) => {
                without_some(entries, rng).into_iter().collect()
            }
            (Lie::BadSignatures, Message::Entries(entries)) => vec![corrupted(entries)],
            (Lie::DropsBatch, Message::Entries(entries)) => {
                self.batches += 1;
                let kept = (self.batches != 2).then_some(Message::Entries(entries));
                kept.into_iter().collect()
            }
            (_, other) => vec![other],
        }
    }

    pub(super) fn drip(message: Message) -> Vec<Outgoing> {
        let Message::Entries(batch) = message else {
            return vec![Outgoing::Message(message)];
        };
        let one = |(at, entry): (usize, WireEntry)| {
            let entries = vec![entry];
            let token = batch.token.clone();
            let message = Message::Entries(Entries { entries, token });
            Outgoing::Later(message, (at as u64 + 1) * 400 * MS)
        };
        batch.entries.into_iter().enumerate().map(one).collect()
    }

    pub(super) fn late(message: Message) -> Vec<Outgoing> {
        match message {
            _ if is_marker(&message) => vec![Outgoing::Later(message, 8 * SEC)],
            other => vec![Outgoing::Message(other)],
        }
    }

    /// Sends keep-alives for 30 s, fast enough that their bytes would pass for progress.
    pub(super) fn flood_keep_alives(message: Message) -> Vec<Outgoing> {
        let Message::Complete(_) = message else {
            return vec![Outgoing::Message(message)];
        };
        let alive = Message::Alive(Alive {
            phase: Phase::Sending,
            sent: 0,
        });
        let one = |at: u64| Outgoing::Later(alive.clone(), at * 4 * MS);
        (1..=7_500).map(one).collect()
    }

    /// Announces a huge history to an empty client, then trickles fabricated entries.
    pub(super) fn never_ends(&mut self, message: Message) -> Vec<Outgoing> {
        match message {
            Message::HelloAck(mut ack) if ack.mode == Mode::Empty => {
                self.batches = 1;
                ack.summary.set = SetSum::from_parts(u64::MAX / 2, *ack.summary.set.sum());
                vec![Outgoing::Message(Message::HelloAck(ack))]
            }
            Message::Complete(marker) if self.batches == 1 => {
                self.silent = true;
                let topic = marker.verify(&mut KeyCache::new());
                fabricated(topic.expect("an own marker holds").topic)
            }
            other => vec![Outgoing::Message(other)],
        }
    }

    /// Grants the session honestly, then sends a malformed frame.
    pub(super) fn garbage(&mut self, message: Message, rng: &mut Rng) -> Vec<Outgoing> {
        if matches!(message, Message::HelloAck(_)) {
            return vec![Outgoing::Message(message)];
        }
        self.silent = true;
        let bytes = match rng.below(3) {
            0 => Bytes::from(rng.bytes::<64>().to_vec()),
            1 => Bytes::from_static(&[0xff; 4]),
            _ => {
                let mut frame = encode_frame(&message).to_vec();
                let at = 4 + rng.index(frame.len() - 4);
                frame[at] ^= 1 << rng.below(8);
                frame.into()
            }
        };
        vec![Outgoing::Raw(bytes)]
    }
}

fn first_half(mut entries: Entries) -> Vec<Message> {
    entries.entries.truncate(entries.entries.len() / 2);
    Vec::from_iter((!entries.entries.is_empty()).then_some(Message::Entries(entries)))
}

fn fabricated(topic: TopicId) -> Vec<Outgoing> {
    let mut chain = Chain::in_topic(FABRICATOR, topic);
    let one = |at: u64| {
        let entries = vec![chain.next(b"made up").to_wire()];
        let token = Some(Token(vec![0; 16]));
        Outgoing::Later(Message::Entries(Entries { entries, token }), at * 300 * MS)
    };
    (1..=FABRICATED).map(one).collect()
}

fn without_some(mut entries: Entries, rng: &mut Rng) -> Option<Message> {
    let at = rng.index(entries.entries.len());
    entries.entries.remove(at);
    (!entries.entries.is_empty()).then_some(Message::Entries(entries))
}

/// Corrupts the signature of the last entry.
fn corrupted(mut entries: Entries) -> Message {
    if let Some(entry) = entries.entries.pop() {
        let parsed = osier_core::SignedEntry::parse(entry).expect("an own entry parses");
        let honest = parsed.trust_stored();
        let mut signature = honest.signature();
        signature[3] ^= 0x10;
        let header = honest.header_bytes().clone();
        let items = honest.items().to_vec();
        entries
            .entries
            .push(WireEntry::from_parts(header, &signature, items));
    }
    Message::Entries(entries)
}
