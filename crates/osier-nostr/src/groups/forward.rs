//! The messages by which other nodes ask the deciding node (`GRP-212`).
//!
//! They travel by gossip, which every member of the topic can write to. Each is therefore
//! authenticated with the relay's key: a node without it has not applied the relay's policies.
//!
//! ```text
//!   another node            the deciding node
//!        | ------- Ask -------> |
//!        | <------ Offer ------ |    with its time
//!        | ------ Request ----> |    with that time; dropped if it is no longer recent
//!        | <------ Answer ----- |
//! ```
//!
//! Without the first exchange, a suspended node would wake up to requests that were refused long ago.

use osier_core::{Kind, NodeId};
use subtle::ConstantTimeEq;

use crate::{
    connection::Published,
    event::{Event, EventKey, UnverifiedEvent},
    key::EventId,
    reason::Reason,
    time::Seconds,
};

/// The kind of these ephemeral items.
pub const KIND: Kind = Kind::from_u16(29);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Message {
    Ask {
        to: NodeId,
    },
    Offer {
        from: NodeId,
        at: Seconds,
    },
    Request {
        to: NodeId,
        offered_at: Seconds,
        event: Event,
    },
    Answer {
        id: EventId,
        outcome: Published,
    },
}

impl Message {
    pub fn encode(&self, key: &EventKey) -> Vec<u8> {
        let (tag, subject, time, text) = match self {
            Self::Ask { to } => (ASK, to.as_bytes(), 0, ""),
            Self::Offer { from, at } => (OFFER, from.as_bytes(), at.get(), ""),
            Self::Request {
                to,
                offered_at,
                event,
            } => (REQUEST, to.as_bytes(), offered_at.get(), event.json()),
            Self::Answer { id, outcome } => match outcome {
                Published::Refused(reason) => (REFUSED, id.as_bytes(), 0, reason.text()),
                Published::Duplicate => (DUPLICATE, id.as_bytes(), 0, ""),
                _ => (STORED, id.as_bytes(), 0, ""),
            },
        };
        let body = [&[tag][..], subject, &time.to_be_bytes(), text.as_bytes()].concat();
        [&key.mac(CONTEXT, &body)[..], &body].concat()
    }

    /// `None` unless a holder of `key` wrote it.
    pub fn decode(item: &[u8], key: &EventKey) -> Option<Self> {
        let (mac, body) = item.split_first_chunk::<32>()?;
        if !bool::from(key.mac(CONTEXT, body).ct_eq(mac)) {
            return None;
        }
        let (tag, rest) = body.split_first()?;
        let (subject, rest) = rest.split_first_chunk::<32>()?;
        let (time, text) = rest.split_first_chunk()?;
        let node = NodeId::from_bytes(*subject);
        let time = Seconds::new(u64::from_be_bytes(*time))?;
        let text = std::str::from_utf8(text).ok()?;
        let outcome = match *tag {
            ASK => return Some(Self::Ask { to: node }),
            OFFER => {
                return Some(Self::Offer {
                    from: node,
                    at: time,
                });
            }
            REQUEST => {
                return Some(Self::Request {
                    to: node,
                    offered_at: time,
                    event: UnverifiedEvent::parse(text).ok()?.verify().ok()?,
                });
            }
            STORED => Published::Stored,
            DUPLICATE => Published::Duplicate,
            REFUSED => Published::Refused(Reason::verbatim(text)),
            _ => return None,
        };
        let id = EventId::from_bytes(*subject);
        Some(Self::Answer { id, outcome })
    }
}

const CONTEXT: &str = "osier group forwarding v1";

const REQUEST: u8 = 0;
const STORED: u8 = 1;
const DUPLICATE: u8 = 2;
const REFUSED: u8 = 3;
const ASK: u8 = 4;
const OFFER: u8 = 5;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{reason::Prefix, testing};

    /// GRP-212.
    #[test]
    fn only_whole_messages_of_the_same_key_are_read() {
        let event = testing::event(1, 1, 9021, &[&["h", "g"]], "");
        let id = event.id();
        let to = NodeId::from_bytes([7; 32]);
        let refusal = Published::Refused(Reason::new(Prefix::Restricted, "no"));
        let answers = [Published::Stored, Published::Duplicate, refusal];
        let answers = answers.map(|outcome| Message::Answer { id, outcome });
        let key = testing::key(9);
        let other = testing::key(8);
        let at = Seconds::ZERO.after(77);
        let others = [
            Message::Ask { to },
            Message::Offer { from: to, at },
            Message::Request {
                to,
                offered_at: at,
                event,
            },
        ];
        for message in answers.into_iter().chain(others) {
            let item = message.encode(&key);
            assert_eq!(Message::decode(&item, &key), Some(message));
            assert_eq!(Message::decode(&item, &other), None);
            for end in 0..item.len() {
                assert_eq!(Message::decode(&item[..end], &key), None);
            }
        }
    }
}
