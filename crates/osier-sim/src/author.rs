//! Hostile authors. They are not nodes: they only inject signed gossip.

use osier_core::{
    EntryHash, NodeId, SignedEntry, TopicId, WireEntry,
    testing::{Chain, secret, with_bad_signature},
};
use osier_session::Gossip;

use crate::{
    gossip::{Packet, sign},
    knobs::Knobs,
    rng::Rng,
};

#[derive(Debug)]
pub(crate) struct Author {
    topic: TopicId,
    kind: Hostility,
    chain: Chain,
    /// The chain as it was one entry ago, where a fork branches off.
    before: Chain,
    sequence: u64,
    key: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Hostility {
    /// Signs two entries at one position.
    Forks,
    /// Follows a badly signed entry with a valid one that links to it.
    SignsBadly,
    /// Depends on entries that never existed.
    Invents,
    /// Uses extreme timestamps.
    ExtremeClock,
}

impl Author {
    pub(crate) fn new(topic: TopicId, kind: Hostility, key: u64) -> Self {
        let chain = Chain::in_topic(key, topic);
        Self {
            topic,
            kind,
            before: chain.clone(),
            chain,
            sequence: 0,
            key,
        }
    }

    pub(crate) fn id(&self) -> NodeId {
        secret(self.key).node_id()
    }

    pub(crate) fn act(&mut self, rng: &mut Rng) -> Vec<Packet> {
        let body = rng.bytes::<8>();
        let entries = match self.kind {
            Hostility::Forks => self.fork(&body, rng),
            Hostility::SignsBadly => self.sign_badly(&body),
            Hostility::Invents => {
                let invented = (0..rng.range(1, 3)).map(|_| EntryHash::from_bytes(rng.bytes()));
                let invented = invented.collect();
                vec![self.chain.next_with(&body, invented).to_wire()]
            }
            Hostility::ExtremeClock => {
                let time = *rng.pick(&[u64::MAX, u64::MAX - 1, 0, 4_000_000_000_000]);
                vec![self.chain.at(time).next(&body).to_wire()]
            }
        };
        entries
            .into_iter()
            .map(|entry| self.gossip(entry))
            .collect()
    }

    /// A badly signed entry that no later entry authenticates.
    pub(crate) fn orphan(&mut self) -> Packet {
        let bad = with_bad_signature(self.chain.signed(b"orphan"));
        self.gossip(bad.trust_stored().to_wire())
    }

    fn fork(&mut self, body: &[u8], rng: &mut Rng) -> Vec<WireEntry> {
        if rng.chance(50) {
            std::mem::swap(&mut self.chain, &mut self.before);
        } else {
            self.before = self.chain.clone();
        }
        vec![self.chain.next(body).to_wire()]
    }

    fn sign_badly(&mut self, body: &[u8]) -> Vec<WireEntry> {
        let bad: SignedEntry = with_bad_signature(self.chain.signed(body));
        self.chain.follow(&bad);
        let good = self.chain.next(body).to_wire();
        vec![bad.trust_stored().to_wire(), good]
    }

    fn gossip(&mut self, entry: WireEntry) -> Packet {
        self.sequence += 1;
        let body = Gossip::Live(entry);
        sign(&secret(self.key), self.topic, self.sequence, body)
    }
}

pub(crate) fn hostile_authors(knobs: &Knobs, topic: TopicId) -> Vec<Author> {
    let kinds = [
        (knobs.forkers, Hostility::Forks),
        (knobs.bad_signers, Hostility::SignsBadly),
        (knobs.inventors, Hostility::Invents),
        (knobs.futurists, Hostility::ExtremeClock),
    ];
    let all = kinds
        .into_iter()
        .flat_map(|(count, kind)| (0..count).map(move |_| kind));
    all.zip(1_000..)
        .map(|(kind, key)| Author::new(topic, kind, key))
        .collect()
}
