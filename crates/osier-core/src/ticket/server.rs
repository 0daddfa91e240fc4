//! Server tokens: an operator's offer to host closed spaces (`CLO-3`).

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};

use super::{TicketInvalid, pasted, wire::SERVER_TOKEN, write_text};
use crate::{
    codec::{Malformed, decode_canonical, encode_canonical},
    domain::Domain,
    envelope::{KeyCache, NodeSecret, Payload, Signed},
    id::{NodeId, TokenId},
    limit::{TICKET_ADDRESS_BYTES_MAX, TICKET_ADDRESSES_MAX, TICKET_BYTES_MAX},
    time::Timestamp,
};

/// Lets its holder put closed spaces on a server. It gives no access to any space.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerToken(Fields);

/// The field order is the wire format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Fields {
    version: u8,
    hosting: Signed<Hosting>,
    addresses: Vec<String>,
}

/// What a server has signed. The field order is the wire format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hosting {
    /// Random. The server counts spaces by it.
    pub id: [u8; 16],
    /// How many spaces it hosts at a time.
    pub spaces: u32,
    /// After this time on the server's clock, it takes no further space.
    pub until: Option<Timestamp>,
}

impl Payload for Hosting {
    const DOMAIN: Domain = Domain::Hosting;
    const WHAT: &'static str = "server token";
}

impl ServerToken {
    /// The id by which its server lists it. `None` if its signature is not valid.
    pub fn id(&self) -> Option<TokenId> {
        let hosting = self.0.hosting.clone().verify(&mut KeyCache::new()).ok()?;
        Some(TokenId::from_bytes(hosting.id))
    }

    #[doc(hidden)]
    pub fn sign(server: &NodeSecret, hosting: &Hosting, addresses: Vec<String>) -> Self {
        Self(Fields {
            version: SERVER_TOKEN,
            hosting: Signed::sign(server, hosting),
            addresses: Self::trim_addresses(addresses),
        })
    }

    /// Keeps those of a server's addresses that a token, a term and a ticket have room for.
    #[doc(hidden)]
    pub fn trim_addresses(mut addresses: Vec<String>) -> Vec<String> {
        addresses.retain(|address| address.len() <= TICKET_ADDRESS_BYTES_MAX);
        addresses.truncate(TICKET_ADDRESSES_MAX);
        addresses
    }

    /// The node that has issued it.
    pub fn server(&self) -> NodeId {
        self.0.hosting.claimed_signer()
    }

    /// Where that node was then.
    pub fn addresses(&self) -> &[String] {
        &self.0.addresses
    }

    /// Only the server checks its signature.
    #[doc(hidden)]
    pub const fn hosting(&self) -> &Signed<Hosting> {
        &self.0.hosting
    }
}

impl fmt::Display for ServerToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_text(encode_canonical(&self.0), f)
    }
}

impl FromStr for ServerToken {
    type Err = TicketInvalid;

    /// Reads a pasted token, also inside a sentence (`ENT-207`).
    fn from_str(text: &str) -> Result<Self, TicketInvalid> {
        let broken = |rule| Malformed::rule(Hosting::WHAT, rule).into();
        let content = pasted::find(text)?;
        if content.first() != Some(&SERVER_TOKEN) {
            return Err(broken(
                "CLO-3: this is a ticket or a link; ask the server's operator for a token",
            ));
        }
        let fields: Fields = decode_canonical(Hosting::WHAT, &content, TICKET_BYTES_MAX)?;
        let mut lengths = fields.addresses.iter().map(String::len);
        if fields.addresses.len() > TICKET_ADDRESSES_MAX
            || lengths.any(|bytes| bytes > TICKET_ADDRESS_BYTES_MAX)
        {
            return Err(broken("CLO-3: at most 8 addresses of at most 256 bytes"));
        }
        Ok(Self(fields))
    }
}
