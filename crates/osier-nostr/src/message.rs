//! The messages between clients and relays: NIP-01, NIP-42, NIP-45, NIP-67, NIP-77.
//!
//! | from a client | from the relay |
//! | --- | --- |
//! | `["EVENT", event]` | `["OK", event id, accepted, reason]` |
//! | `["REQ", id, filter...]` | `["EVENT", id, event]` |
//! | | `["EOSE", id, hints?]` |
//! | | `["CLOSED", id, reason]` |
//! | `["CLOSE", id]` | |
//! | `["COUNT", id, filter...]` | `["COUNT", id, {count, approximate?, hll?}]` |
//! | | `["CLOSED", id, reason]` |
//! | `["AUTH", event]` | `["OK", event id, accepted, reason]` |
//! | | `["AUTH", challenge]`, unsolicited |
//! | `["NEG-OPEN", id, filter, hex]` | `["NEG-MSG", id, hex]` |
//! | `["NEG-MSG", id, hex]` | `["NEG-ERR", id, reason, cap?]` |
//! | `["NEG-CLOSE", id]` | |
//! | anything without an id | `["NOTICE", reason]` |

mod client;
mod relay;

pub use client::{Refusal, Target};
pub use relay::RelayMessageInvalid;

use crate::{
    escape,
    event::UnverifiedEvent,
    filter::Filter,
    json::{Malformed, Reader},
    key::EventId,
    nip::nip67::Hints,
    reason::Reason,
    sketch::Sketch,
    subscription::SubscriptionId,
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClientMessage {
    Event(UnverifiedEvent),
    Req {
        id: SubscriptionId,
        filters: Vec<Filter>,
    },
    Close {
        id: SubscriptionId,
    },
    Count {
        id: SubscriptionId,
        filters: Vec<Filter>,
    },
    Auth(UnverifiedEvent),
    NegOpen {
        id: SubscriptionId,
        filter: Filter,
        frame: Vec<u8>,
    },
    NegMsg {
        id: SubscriptionId,
        frame: Vec<u8>,
    },
    NegClose {
        id: SubscriptionId,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RelayMessage {
    Event {
        id: SubscriptionId,
        event: UnverifiedEvent,
    },
    Ok {
        id: EventId,
        accepted: bool,
        reason: Reason,
    },
    /// An `OK` that refuses an event whose id is not valid. It is only sent, and never parsed.
    BadId {
        id: Box<str>,
        reason: Reason,
    },
    /// End of stored events. Live ones follow.
    Eose {
        id: SubscriptionId,
        hints: Hints,
    },
    /// Ends a subscription or refuses a count.
    Closed {
        id: SubscriptionId,
        reason: Reason,
    },
    Notice(Reason),
    Count {
        id: SubscriptionId,
        answer: CountAnswer,
    },
    Auth {
        challenge: Box<str>,
    },
    NegMsg {
        id: SubscriptionId,
        frame: Vec<u8>,
    },
    NegErr {
        id: SubscriptionId,
        reason: Reason,
        /// The record limit, if it was exceeded (NIP-77).
        cap: Option<u64>,
    },
}

/// The result of a `COUNT` (NIP-45).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CountAnswer {
    pub count: u64,
    pub approximate: bool,
    /// A sketch of the signers.
    pub sketch: Option<Sketch>,
}

impl CountAnswer {
    /// An exact number without a sketch.
    pub const fn exact(count: u64) -> Self {
        Self {
            count,
            approximate: false,
            sketch: None,
        }
    }
}

/// Builds a message array element by element.
#[derive(Debug)]
struct Writer(String);

impl Writer {
    fn new(verb: &str) -> Self {
        let mut out = String::with_capacity(128);
        out.push('[');
        escape::push_string(&mut out, verb);
        Self(out)
    }

    fn with_id(verb: &str, id: &SubscriptionId) -> Self {
        Self::new(verb).string(id.as_str())
    }

    /// Appends any number of elements that are JSON already.
    fn extend(self, elements: impl IntoIterator<Item = String>) -> Self {
        elements.into_iter().fold(self, |out, json| out.json(&json))
    }

    fn string(mut self, text: &str) -> Self {
        self.0.push(',');
        escape::push_string(&mut self.0, text);
        self
    }

    fn json(mut self, json: &str) -> Self {
        self.0.push(',');
        self.0.push_str(json);
        self
    }

    fn hex(self, bytes: &[u8]) -> Self {
        self.string(&data_encoding::HEXLOWER.encode(bytes))
    }

    fn finish(mut self) -> String {
        self.0.push(']');
        self.0
    }
}

fn next(reader: &mut Reader<'_>) -> Result<(), Malformed> {
    reader.expect(b',', "a comma and another element")
}

#[cfg(test)]
mod tests;
