//! Ticket encoding: version 1 for open topics, 2 for granted ones (`ENT-22`), and 3 for those of a
//! closed space (`CLO-1`). Links and server tokens have the same text form, and numbers of their own.

use std::fmt;

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{Error, SeqAccess, Visitor},
};

use super::{Bootstrap, Ticket, TopicSecret};
use crate::{codec::Malformed, id::NodeId, writing::Writing};

/// Owner, secret, name and addresses.
const OPEN: u8 = 1;
/// The same fields, followed by [`Writing`].
const ANY: u8 = 2;

/// The space, the topic, and the fields of version 1 without the owner.
const CLOSED: u8 = 3;

pub(super) const LINK: u8 = 4;
pub(super) const SERVER_TOKEN: u8 = 5;

/// The newest version of a ticket.
pub const TICKET_VERSION: u8 = CLOSED;

/// Reports an unknown version as such, instead of as a decoding error.
pub(super) fn check_version(content: &[u8]) -> Result<(), Malformed> {
    let rule = match content.first() {
        None | Some(&(OPEN | ANY | CLOSED)) => return Ok(()),
        Some(&LINK) => "CLO-2: this is a link to a closed space; join it as a space",
        Some(&SERVER_TOKEN) => "CLO-3: this is a server's token; create or move a space with it",
        Some(_) => "ENT-22: ticket version is 1, 2 or 3; a newer osier may have made it",
    };
    Err(Malformed::rule("ticket", rule))
}

impl Serialize for Ticket {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if let Some(closed) = self.closed {
            let rest = (closed, &self.secret, &self.name, &self.bootstrap);
            return (CLOSED, rest).serialize(serializer);
        }
        let rest = (&self.owner, &self.secret, &self.name, &self.bootstrap);
        match self.writing {
            // A tuple is written as its fields one after the other.
            Writing::Open => (OPEN, rest).serialize(serializer),
            writing @ Writing::Granted => (ANY, rest, writing).serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for Ticket {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_tuple(3, Fields)
    }
}

struct Fields;

type Rest = (NodeId, TopicSecret, String, Vec<Bootstrap>);

impl<'de> Visitor<'de> for Fields {
    type Value = Ticket;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a ticket of version 1, 2 or 3")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut fields: A) -> Result<Ticket, A::Error> {
        let missing = || A::Error::custom("a ticket is cut off");
        let version: u8 = fields.next_element()?.ok_or_else(missing)?;
        if version == CLOSED {
            let (closed, secret, name, bootstrap) = fields.next_element()?.ok_or_else(missing)?;
            return Ok(Ticket {
                owner: NodeId::NOBODY,
                secret,
                name,
                bootstrap,
                writing: Writing::Granted,
                closed: Some(closed),
            });
        }
        let rest: Rest = fields.next_element()?.ok_or_else(missing)?;
        let writing = match version {
            OPEN => Writing::Open,
            ANY => fields.next_element()?.ok_or_else(missing)?,
            _ => return Err(A::Error::custom("not a version of a ticket")),
        };
        let (owner, secret, name, bootstrap) = rest;
        Ok(Ticket {
            owner,
            secret,
            name,
            bootstrap,
            writing,
            closed: None,
        })
    }
}
