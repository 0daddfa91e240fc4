//! Links: the text that admits a device to a closed space (`CLO-2`).

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use super::{
    PREFIX, Ticket, TicketInvalid, TicketKind, TopicSecret, pasted, wire::LINK, write_text,
};
use crate::{
    codec::{Malformed, decode_canonical, encode_canonical},
    domain::Domain,
    envelope::NodeSecret,
    id::{LinkKey, RecordHash, TopicId},
    limit::TICKET_BYTES_MAX,
};

/// An invite, a device link or a recovery link. Whoever holds it can use it, so send it privately.
///
/// Its text begins with its [kind](SpaceLink::kind). Only the space's roster says whether it is still open.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpaceLink(Fields);

/// What a [`SpaceLink`] does to the node that uses it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum SpaceLinkKind {
    /// Makes it the first device of a new member.
    Invite,
    /// Makes it one more device of the member who has made the link. It works once, within ten minutes.
    Device,
    /// The same, at any time. Whoever has it is that member.
    Recovery,
}

impl SpaceLinkKind {
    const ALL: [Self; 3] = [Self::Invite, Self::Device, Self::Recovery];

    /// `invite`, `device` or `recovery`.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Invite => "invite",
            Self::Device => "device",
            Self::Recovery => "recovery",
        }
    }

    /// Release 0.3.0 reads no further field, so a link's kind is in its seed. That keeps 192 random bits.
    #[doc(hidden)]
    pub fn seed(self, mut random: [u8; 32]) -> [u8; 32] {
        let word = self.as_str().as_bytes();
        random[..TAG_BYTES].fill(0);
        random[..word.len()].copy_from_slice(word);
        random
    }

    /// It precedes the text of release 0.3.0, which finds that inside any other. The whole begins as a ticket does, and
    /// has only letters and digits, because programs rely on both.
    fn label(self) -> String {
        format!("{PREFIX}{}", self.as_str())
    }
}

/// The start of a seed that names its kind.
const TAG_BYTES: usize = 8;

/// The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Fields {
    version: u8,
    ticket: Ticket,
    /// A roster without this record is older than the link.
    record: RecordHash,
    /// Keys are derived from it, so that a later format can add one for encryption.
    seed: TopicSecret,
}

impl SpaceLink {
    /// `ticket` is that of the space.
    #[doc(hidden)]
    pub const fn new(ticket: Ticket, record: RecordHash, seed: [u8; 32]) -> Self {
        Self(Fields {
            version: LINK,
            ticket,
            record,
            seed: TopicSecret::from_bytes(seed),
        })
    }

    /// The key that a link with this seed signs with.
    #[doc(hidden)]
    pub fn secret_of(seed: &[u8; 32]) -> NodeSecret {
        NodeSecret::from_bytes(&Domain::LinkSigning.hash(&[seed]))
    }

    /// What it will do. A join fails if the roster disagrees. `None` for an invite or a device link of release 0.3.0.
    pub fn kind(&self) -> Option<SpaceLinkKind> {
        if self.0.record == RecordHash::first_of(self.space()) {
            return Some(SpaceLinkKind::Recovery);
        }
        let seed = *self.0.seed.as_bytes();
        SpaceLinkKind::ALL
            .into_iter()
            .find(|kind| kind.seed(seed) == seed)
    }

    /// Whether a text claims to be a link, so that its fault is reported as a link's.
    #[doc(hidden)]
    pub fn is_labelled(text: &str) -> bool {
        labels_in(text).next().is_some()
    }

    /// The id of its space.
    pub fn space(&self) -> TopicId {
        self.0.ticket.topic()
    }

    /// The name of its space.
    pub fn name(&self) -> &str {
        self.0.ticket.name()
    }

    /// Its public key, by which the roster lists it.
    pub fn key(&self) -> LinkKey {
        LinkKey::of(&self.secret())
    }

    /// The same link with the addresses of `ticket`, for a space that has moved since the link was made.
    ///
    /// # Errors
    /// If the ticket is not that of the link's space.
    pub fn with_addresses_of(mut self, ticket: &Ticket) -> Result<Self, TicketInvalid> {
        if ticket.topic() != self.space() {
            return Err(broken("CLO-2: the addresses are those of the same space"));
        }
        self.0.ticket.bootstrap.clone_from(&ticket.bootstrap);
        Ok(self)
    }

    #[doc(hidden)]
    pub const fn ticket(&self) -> &Ticket {
        &self.0.ticket
    }

    #[doc(hidden)]
    pub const fn record(&self) -> RecordHash {
        self.0.record
    }

    #[doc(hidden)]
    pub fn secret(&self) -> NodeSecret {
        Self::secret_of(self.0.seed.as_bytes())
    }
}

impl LinkKey {
    /// The public key of the link that signs with `secret`.
    #[doc(hidden)]
    pub fn of(secret: &NodeSecret) -> Self {
        Self::from_bytes(*secret.node_id().as_bytes())
    }
}

impl fmt::Display for SpaceLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(kind) = self.kind() {
            f.write_str(&kind.label())?;
        }
        write_text(encode_canonical(&self.0), f)
    }
}

impl FromStr for SpaceLink {
    type Err = TicketInvalid;

    /// Reads a pasted link, also inside a URL or a sentence (`ENT-207`).
    fn from_str(text: &str) -> Result<Self, TicketInvalid> {
        let content = pasted::find(text)?;
        if content.first() != Some(&LINK) {
            return Err(broken(
                "CLO-2: this is a ticket or a token, which admits nobody to a closed space; ask for a link",
            ));
        }
        let fields: Fields = decode_canonical("link", &content, TICKET_BYTES_MAX)?;
        fields.ticket.check()?;
        if fields.ticket.closed.is_none() || fields.ticket.kind() != Some(TicketKind::Space) {
            return Err(broken("CLO-2: its ticket is that of a closed space"));
        }
        let link = Self(fields);
        if labels_in(text).any(|kind| link.kind() != Some(kind)) {
            return Err(broken(
                "CLO-2: it is of the kind that its text begins with; ask for a new link",
            ));
        }
        Ok(link)
    }
}

fn labels_in(text: &str) -> impl Iterator<Item = SpaceLinkKind> {
    let (letters, _) = pasted::without_insertions(text);
    let kinds = SpaceLinkKind::ALL.into_iter();
    kinds.filter(move |kind| letters.contains(&(kind.label() + PREFIX)))
}

fn broken(rule: &'static str) -> TicketInvalid {
    Malformed::rule("link", rule).into()
}
