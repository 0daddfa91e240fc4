//! Tickets: one pasteable string that joins a node to a topic (`ENT-22`, `ENT-40`).

mod bucket;
mod closed;
mod kind;
mod link;
mod pasted;
mod server;
mod wire;

use std::{fmt, str::FromStr};

use data_encoding::BASE32_NOPAD;
use serde::{Deserialize, Serialize};
use zeroize::Zeroize;

pub(crate) use self::closed::ClosedTopic;
pub use self::{
    bucket::check_bucket_url,
    kind::TicketKind,
    link::{SpaceLink, SpaceLinkKind},
    server::{Hosting, ServerToken},
    wire::TICKET_VERSION,
};
use crate::{
    codec::{Malformed, decode_canonical, encode_canonical},
    domain::{Domain, keyed_hash},
    id::{NodeId, RequestId, TopicId},
    limit,
    writing::Writing,
};

/// Starts every ticket's text.
const PREFIX: &str = "osier1";

/// The shared secret that grants read access to a topic. Zeroized on drop; never printed.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicSecret([u8; 32]);

impl TopicSecret {
    /// The secret with these bytes.
    pub const fn from_bytes(bytes: [u8; 32]) -> Self {
        Self(bytes)
    }

    /// The bytes, for the store. Never log them.
    pub const fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }

    /// The secret of a public topic: everybody can derive it from the name (`ENT-206`).
    pub fn public(name: &str) -> Self {
        Self(Domain::PublicTopic.hash(&[name.as_bytes()]))
    }
}

impl Drop for TopicSecret {
    fn drop(&mut self) {
        self.0.zeroize();
    }
}

impl fmt::Debug for TopicSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TopicSecret(..)")
    }
}

/// The topic id, gossip id and proof key derived from a topic's secret. Zeroized on drop.
#[derive(Clone)]
pub struct TopicKeys {
    topic: TopicId,
    gossip: [u8; 32],
    proof: [u8; 32],
}

impl TopicKeys {
    /// Derives the keys of the open topic with this owner, secret and name.
    pub fn derive(owner: NodeId, secret: &TopicSecret, name: &str) -> Self {
        Self::of(Writing::Open, owner, secret, name)
    }

    /// Derives a topic's keys (`ENT-206`). `writing` is part of the topic's identity.
    pub fn of(writing: Writing, owner: NodeId, secret: &TopicSecret, name: &str) -> Self {
        let secret_hash = blake3::hash(secret.as_bytes());
        let domain = match writing {
            Writing::Open => Domain::Topic,
            Writing::Granted => Domain::GrantedTopic,
        };
        let id = domain.hash(&[owner.as_bytes(), secret_hash.as_bytes(), name.as_bytes()]);
        Self::with_id(TopicId::from_bytes(id), secret)
    }

    fn with_id(topic: TopicId, secret: &TopicSecret) -> Self {
        let gossip = Domain::GossipTopic.hash(&[secret.as_bytes(), topic.as_bytes()]);
        let proof = Domain::SessionProof.hash(&[secret.as_bytes(), topic.as_bytes()]);
        Self {
            topic,
            gossip,
            proof,
        }
    }

    /// The topic's id.
    pub fn topic(&self) -> TopicId {
        self.topic
    }

    /// The gossip swarm's id: an outsider cannot find it without the secret.
    pub fn gossip_topic(&self) -> [u8; 32] {
        self.gossip
    }

    /// Proves knowledge of the secret for one request (`SES-2`). `binding` is exported from the
    /// connection's key exchange, so the proof cannot be replayed on another connection.
    pub fn proof(
        &self,
        prover: NodeId,
        verifier: NodeId,
        binding: &[u8; 32],
        request: RequestId,
    ) -> [u8; 32] {
        let parts: [&[u8]; 4] = [
            prover.as_bytes(),
            verifier.as_bytes(),
            binding,
            request.as_bytes(),
        ];
        keyed_hash(&self.proof, &parts)
    }

    /// How the ids of all requests to `provider` begin, so that it need not try every topic's key (`SES-203`).
    #[doc(hidden)]
    pub fn request_prefix(&self, provider: NodeId) -> [u8; 2] {
        // A proof hashes more bytes than this, so the two never coincide.
        let hash = keyed_hash(&self.proof, &[provider.as_bytes()]);
        [hash[0], hash[1]]
    }
}

impl Drop for TopicKeys {
    fn drop(&mut self) {
        self.gossip.zeroize();
        self.proof.zeroize();
    }
}

impl fmt::Debug for TopicKeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "TopicKeys({:?})", self.topic)
    }
}

/// Everything that a node needs to join a topic. Whoever holds it can read, unless the topic
/// [belongs to a closed space](Ticket::closed_space).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ticket {
    owner: NodeId,
    secret: TopicSecret,
    name: String,
    bootstrap: Vec<Bootstrap>,
    writing: Writing,
    closed: Option<ClosedTopic>,
}

/// A node to dial first, and where.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Bootstrap {
    node: NodeId,
    address: String,
}

impl Bootstrap {
    fn is_address(&self) -> bool {
        !self.is_kind() && !self.is_bucket()
    }
}

/// The error from parsing or building a [`Ticket`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TicketInvalid {
    /// The ticket prefix is missing.
    #[error("not a ticket: a ticket starts with {PREFIX:?}; copy the whole text")]
    Prefix,
    /// Invalid base32 or a wrong checksum.
    #[error("the ticket is damaged: a letter is wrong or the end is missing; copy it again")]
    Damaged,
    /// The content breaks a rule.
    #[error(transparent)]
    Malformed(#[from] Malformed),
}

impl Ticket {
    /// A ticket for the open topic with this owner, secret and name, without addresses.
    ///
    /// # Errors
    /// If the name is empty or longer than 128 bytes.
    pub fn new(owner: NodeId, secret: TopicSecret, name: &str) -> Result<Self, TicketInvalid> {
        Self::of(Writing::Open, owner, secret, name)
    }

    /// Like [`Ticket::new`], with a choice of write access.
    ///
    /// # Errors
    /// If the name is empty or longer than 128 bytes, or a granted topic has no owner.
    pub fn of(
        writing: Writing,
        owner: NodeId,
        secret: TopicSecret,
        name: &str,
    ) -> Result<Self, TicketInvalid> {
        let ticket = Self {
            owner,
            secret,
            name: name.to_owned(),
            bootstrap: Vec::new(),
            writing,
            closed: None,
        };
        ticket.check()?;
        Ok(ticket)
    }

    /// The ticket of a public topic: owner nobody, secret from the name.
    ///
    /// # Errors
    /// As [`Ticket::new`].
    pub fn public(name: &str) -> Result<Self, TicketInvalid> {
        Self::new(NodeId::NOBODY, TopicSecret::public(name), name)
    }

    /// Adds a bootstrap address. Ignores it if it exceeds 256 bytes or there are already 8.
    #[must_use]
    pub fn with_address(mut self, node: NodeId, address: &str) -> Self {
        let fits = address.len() <= limit::TICKET_ADDRESS_BYTES_MAX;
        if fits && self.bootstrap.len() < limit::TICKET_ADDRESSES_MAX {
            self.bootstrap.push(Bootstrap {
                node,
                address: address.to_owned(),
            });
        }
        self
    }

    /// Who owns the topic; nobody for a public one, or one of a closed space.
    pub fn owner(&self) -> NodeId {
        self.owner
    }

    /// The shared secret.
    pub fn secret(&self) -> &TopicSecret {
        &self.secret
    }

    /// The topic's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Who may write in the topic.
    pub fn writing(&self) -> Writing {
        self.writing
    }

    /// Nodes to dial first, with their addresses in text form.
    pub fn bootstrap(&self) -> impl Iterator<Item = (NodeId, &str)> {
        self.bootstrap
            .iter()
            .filter(|known| known.is_address())
            .map(|known| (known.node, known.address.as_str()))
    }

    /// Derives the topic's keys.
    #[doc(hidden)]
    pub fn keys(&self) -> TopicKeys {
        match self.closed {
            Some(closed) => TopicKeys::with_id(closed.topic, &self.secret),
            None => TopicKeys::of(self.writing, self.owner, &self.secret, &self.name),
        }
    }

    /// The topic's id; whoever holds the ticket can compute it.
    pub fn topic(&self) -> TopicId {
        self.keys().topic()
    }

    fn check(&self) -> Result<(), Malformed> {
        let rule = |rule| Malformed::rule("ticket", rule);
        let is_granted = self.writing == Writing::Granted && self.closed.is_none();
        if is_granted && self.owner == NodeId::NOBODY {
            return Err(rule("ENT-40: a granted topic has an owner"));
        }
        if self.name.is_empty() || self.name.len() > limit::TOPIC_NAME_BYTES_MAX {
            return Err(rule("ENT-22: name of 1 to 128 bytes"));
        }
        if self.bootstrap.len() > limit::TICKET_ADDRESSES_MAX
            || self
                .bootstrap
                .iter()
                .any(|known| known.address.len() > limit::TICKET_ADDRESS_BYTES_MAX)
        {
            return Err(rule("ENT-22: at most 8 addresses of at most 256 bytes"));
        }
        Ok(())
    }
}

impl fmt::Display for Ticket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_text(encode_canonical(self), f)
    }
}

/// Writes the prefix, then the content and its checksum in base32.
fn write_text(mut content: Vec<u8>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    let check = blake3::hash(&content);
    content.extend_from_slice(&check.as_bytes()[..4]);
    let body = BASE32_NOPAD.encode(&content).to_ascii_lowercase();
    write!(f, "{PREFIX}{body}")
}

impl FromStr for Ticket {
    type Err = TicketInvalid;

    /// Reads a pasted ticket, also inside a link or a sentence (`ENT-207`).
    fn from_str(text: &str) -> Result<Self, TicketInvalid> {
        let content = &pasted::find(text)?;
        wire::check_version(content)?;
        let ticket: Self = decode_canonical("ticket", content, limit::TICKET_BYTES_MAX)?;
        ticket.check()?;
        Ok(ticket)
    }
}
