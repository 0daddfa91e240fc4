//! Links: the text that admits a device to a closed space (`CLO-2`).

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use super::{Ticket, TicketInvalid, TicketKind, TopicSecret, pasted, wire::LINK, write_text};
use crate::{
    codec::{Malformed, decode_canonical, encode_canonical},
    domain::Domain,
    envelope::NodeSecret,
    id::{LinkKey, RecordHash, TopicId},
    limit::TICKET_BYTES_MAX,
};

/// An invite, a device link or a recovery link. Whoever holds it can use it, so send it privately.
///
/// The space's roster says which kind it is, and whether it is still open.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SpaceLink(Fields);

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
        Ok(Self(fields))
    }
}

fn broken(rule: &'static str) -> TicketInvalid {
    Malformed::rule("link", rule).into()
}
