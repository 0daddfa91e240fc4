//! Parsing and serializing client messages.

use data_encoding::HEXLOWER_PERMISSIVE;

use super::{ClientMessage, RelayMessage, Writer, next};
use crate::{
    event::{EventMalformed, UnverifiedEvent, recover_id_text},
    filter::Filter,
    json::{Malformed, Reader},
    key::EventId,
    limit,
    reason::{Prefix, Reason},
    subscription::SubscriptionId,
};

/// The subject of a refusal, with the id to echo (`NOS-216`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    /// A published event, or an authentication.
    Event(EventId),
    /// An event whose id is not in lower case. The client waits for an answer under that text.
    BadId(Box<str>),
    /// A subscription or a count.
    Request(SubscriptionId),
    Negentropy(SubscriptionId),
    /// A frame without a usable id.
    Frame,
}

impl Target {
    pub(crate) fn refuse(self, reason: Reason) -> Refusal {
        Refusal {
            target: self,
            reason,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    pub target: Target,
    pub reason: Reason,
}

impl Refusal {
    pub fn new(target: Target, prefix: Prefix, sentence: &str) -> Self {
        target.refuse(Reason::new(prefix, sentence))
    }

    fn invalid(target: Target, why: &impl ToString) -> Self {
        Self::new(target, Prefix::Invalid, &why.to_string())
    }

    pub fn into_message(self) -> RelayMessage {
        let reason = self.reason;
        match self.target {
            Target::Event(id) => RelayMessage::Ok {
                id,
                accepted: false,
                reason,
            },
            Target::BadId(id) => RelayMessage::BadId { id, reason },
            Target::Request(id) => RelayMessage::Closed { id, reason },
            Target::Negentropy(id) => RelayMessage::NegErr {
                id,
                reason,
                cap: None,
            },
            Target::Frame => RelayMessage::Notice(reason),
        }
    }
}

impl ClientMessage {
    /// Identifies the request, if this message starts a read of stored events.
    pub fn read_request(&self) -> Option<Target> {
        match self {
            Self::Req { id, .. } | Self::Count { id, .. } => Some(Target::Request(id.clone())),
            Self::NegOpen { id, .. } => Some(Target::Negentropy(id.clone())),
            _ => None,
        }
    }

    /// Parses a text frame. A refusal carries the message's id if that can be recovered.
    pub fn parse(text: &str) -> Result<Self, Refusal> {
        let mut reader = Reader::new(text);
        let verb = verb(&mut reader).map_err(|why| Refusal::invalid(Target::Frame, &why))?;
        match &*verb {
            "EVENT" => event(&mut reader).map(Self::Event),
            "AUTH" => event(&mut reader).map(Self::Auth),
            "REQ" => {
                let id = subscription_id(&mut reader, Target::Request)?;
                let filters = filters(&mut reader, &id)?;
                Ok(Self::Req { id, filters })
            }
            "COUNT" => {
                let id = subscription_id(&mut reader, Target::Request)?;
                let filters = filters(&mut reader, &id)?;
                Ok(Self::Count { id, filters })
            }
            "CLOSE" => {
                let id = subscription_id(&mut reader, |_| Target::Frame)?;
                end(&mut reader, Target::Frame).map(|()| Self::Close { id })
            }
            "NEG-CLOSE" => {
                let id = subscription_id(&mut reader, Target::Negentropy)?;
                end(&mut reader, Target::Frame).map(|()| Self::NegClose { id })
            }
            "NEG-OPEN" => neg_open(&mut reader),
            "NEG-MSG" => {
                let id = subscription_id(&mut reader, Target::Negentropy)?;
                let frame = frame(&mut reader, &id)?;
                Ok(Self::NegMsg { id, frame })
            }
            other => {
                let echo: String = other.chars().take(limit::ECHO_CHARS_MAX).collect();
                let sentence = format!("unknown message type {echo:?}");
                Err(Refusal::new(Target::Frame, Prefix::Unsupported, &sentence))
            }
        }
    }

    pub fn to_json(&self) -> String {
        let request = |verb, id, filters: &[Filter]| {
            Writer::with_id(verb, id).extend(filters.iter().map(Filter::to_json))
        };
        let writer = match self {
            Self::Event(event) => Writer::new("EVENT").json(event.json()),
            Self::Auth(event) => Writer::new("AUTH").json(event.json()),
            Self::Req { id, filters } => request("REQ", id, filters),
            Self::Count { id, filters } => request("COUNT", id, filters),
            Self::Close { id } => Writer::with_id("CLOSE", id),
            Self::NegClose { id } => Writer::with_id("NEG-CLOSE", id),
            Self::NegMsg { id, frame } => Writer::with_id("NEG-MSG", id).hex(frame),
            Self::NegOpen { id, filter, frame } => Writer::with_id("NEG-OPEN", id)
                .json(&filter.to_json())
                .hex(frame),
        };
        writer.finish()
    }
}

fn verb(reader: &mut Reader<'_>) -> Result<String, Malformed> {
    reader.expect(b'[', "an array")?;
    reader.string().map(String::from)
}

/// The rest of `["EVENT", event]`; a refusal names the event even if it cannot be read.
fn event(reader: &mut Reader<'_>) -> Result<UnverifiedEvent, Refusal> {
    let rest = reader.rest();
    let read = next(reader).map_err(EventMalformed::from);
    let event = read
        .and_then(|()| UnverifiedEvent::read(reader))
        .map_err(|why| {
            let target = match recover_id_text(rest) {
                Some(text) => EventId::from_hex(text)
                    .map_or_else(|| Target::BadId(text.into()), Target::Event),
                None => Target::Frame,
            };
            Refusal::invalid(target, &why)
        })?;
    let id = event.claimed_id();
    end(reader, Target::Event(id)).map(|()| event)
}

/// Parses the next element as an id. An overlong id is truncated in the refusal.
fn subscription_id(
    reader: &mut Reader<'_>,
    target: impl Fn(SubscriptionId) -> Target,
) -> Result<SubscriptionId, Refusal> {
    let text = next(reader).and_then(|()| reader.string());
    let text = text.map_err(|why| Refusal::invalid(Target::Frame, &why))?;
    SubscriptionId::new(&text).ok_or_else(|| {
        let max = limit::SUBSCRIPTION_ID_CHARS_MAX;
        let why = format!("a subscription id has 1 to {max} characters");
        Refusal::invalid(target(SubscriptionId::truncated(&text)), &why)
    })
}

/// The remaining elements: 1 to [`limit::FILTERS_HARD_MAX`] filters.
fn filters(reader: &mut Reader<'_>, id: &SubscriptionId) -> Result<Vec<Filter>, Refusal> {
    let target = || Target::Request(id.clone());
    let mut filters = Vec::new();
    while reader.take(b',') {
        if filters.len() == limit::FILTERS_HARD_MAX {
            let why = format!("more than {} filters", limit::FILTERS_HARD_MAX);
            return Err(Refusal::invalid(target(), &why));
        }
        let filter = Filter::read_with_search(reader);
        filters.push(filter.map_err(|why| target().refuse(why.reason()))?);
    }
    end(reader, target())?;
    if filters.is_empty() {
        return Err(Refusal::invalid(target(), &"expected at least one filter"));
    }
    Ok(filters)
}

/// The rest of `["NEG-OPEN", id, filter, frame]` (`NOS-237`). NDK wraps the filter in a list.
fn neg_open(reader: &mut Reader<'_>) -> Result<ClientMessage, Refusal> {
    let id = subscription_id(reader, Target::Negentropy)?;
    let target = || Target::Negentropy(id.clone());
    next(reader).map_err(|why| Refusal::invalid(target(), &why))?;
    let is_listed = reader.take(b'[');
    let filter = Filter::read(reader).map_err(|why| target().refuse(why.reason()))?;
    if is_listed {
        let listed = reader.expect(b']', "the end of a list of one filter");
        listed.map_err(|why| Refusal::invalid(target(), &why))?;
    }
    let frame = frame(reader, &id)?;
    Ok(ClientMessage::NegOpen { id, filter, frame })
}

/// The last element: bytes in hex, in either case.
fn frame(reader: &mut Reader<'_>, id: &SubscriptionId) -> Result<Vec<u8>, Refusal> {
    let target = || Target::Negentropy(id.clone());
    let hex = next(reader).and_then(|()| reader.string());
    let hex = hex.map_err(|why| Refusal::invalid(target(), &why))?;
    end(reader, target())?;
    let bytes = HEXLOWER_PERMISSIVE.decode(hex.as_bytes());
    bytes.map_err(|_| Refusal::invalid(target(), &"the frame is not hex"))
}

fn end(reader: &mut Reader<'_>, target: Target) -> Result<(), Refusal> {
    let ended = reader
        .expect(b']', "the end of the message")
        .and_then(|()| reader.end());
    ended.map_err(|why| Refusal::invalid(target, &why))
}
