//! Parsing and serializing relay messages.

use data_encoding::HEXLOWER_PERMISSIVE;

use super::{CountAnswer, RelayMessage, Writer, next};
use crate::{
    escape,
    event::{EventMalformed, UnverifiedEvent, recover_id},
    json::{Int, Malformed, Reader},
    key::EventId,
    nip::nip67::Hints,
    reason::Reason,
    sketch::Sketch,
    subscription::SubscriptionId,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RelayMessageInvalid {
    #[error(transparent)]
    Json(#[from] Malformed),
    /// A malformed or oversized event.
    #[error("in an EVENT, {why}")]
    Event {
        /// Its id, if that can be recovered.
        id: Option<EventId>,
        why: EventMalformed,
    },
    /// Clients should ignore such a message.
    #[error("unknown message type")]
    UnknownVerb,
    #[error("{0} is malformed")]
    Form(&'static str),
}

impl RelayMessage {
    pub fn to_json(&self) -> String {
        let writer = match self {
            Self::Event { id, event } => Writer::with_id("EVENT", id).json(event.json()),
            Self::Ok {
                id,
                accepted,
                reason,
            } => Writer::new("OK")
                .hex(id.as_bytes())
                .json(if *accepted { "true" } else { "false" })
                .string(reason.text()),
            Self::BadId { id, reason } => Writer::new("OK")
                .string(id)
                .json("false")
                .string(reason.text()),
            Self::Eose { id, hints } => Writer::with_id("EOSE", id).extend(hints.to_json()),
            Self::Closed { id, reason } => Writer::with_id("CLOSED", id).string(reason.text()),
            Self::Notice(reason) => Writer::new("NOTICE").string(reason.text()),
            Self::Count { id, answer } => Writer::with_id("COUNT", id).json(&count_json(answer)),
            Self::Auth { challenge } => Writer::new("AUTH").string(challenge),
            Self::NegMsg { id, frame } => Writer::with_id("NEG-MSG", id).hex(frame),
            Self::NegErr { id, reason, cap } => Writer::with_id("NEG-ERR", id)
                .string(reason.text())
                .extend(cap.map(|cap| cap.to_string())),
        };
        writer.finish()
    }

    /// Parses a text frame, ignoring extra elements and unknown hints (NIP-67).
    pub fn parse(text: &str) -> Result<Self, RelayMessageInvalid> {
        let mut reader = Reader::new(text);
        reader.expect(b'[', "an array")?;
        let verb = reader.string()?.into_owned();
        let message = Self::read(&mut reader, &verb)?;
        while reader.take(b',') {
            reader.skip()?;
        }
        reader.expect(b']', "the end of the message")?;
        reader.end()?;
        Ok(message)
    }

    fn read(reader: &mut Reader<'_>, verb: &str) -> Result<Self, RelayMessageInvalid> {
        Ok(match verb {
            "EVENT" => Self::Event {
                id: id(reader)?,
                event: event(reader)?,
            },
            "OK" => Self::Ok {
                id: event_id(reader)?,
                accepted: next(reader).and_then(|()| reader.boolean())?,
                reason: optional_reason(reader)?,
            },
            "EOSE" => Self::Eose {
                id: id(reader)?,
                hints: hints(reader)?,
            },
            "CLOSED" => Self::Closed {
                id: id(reader)?,
                reason: optional_reason(reader)?,
            },
            "NOTICE" => Self::Notice(optional_reason(reader)?),
            "COUNT" => Self::Count {
                id: id(reader)?,
                answer: count(reader)?,
            },
            "AUTH" => Self::Auth {
                challenge: string(reader)?.into(),
            },
            "NEG-MSG" => Self::NegMsg {
                id: id(reader)?,
                frame: frame(reader)?,
            },
            "NEG-ERR" => Self::NegErr {
                id: id(reader)?,
                reason: optional_reason(reader)?,
                cap: cap(reader)?,
            },
            _ => return Err(RelayMessageInvalid::UnknownVerb),
        })
    }
}

fn count_json(answer: &CountAnswer) -> String {
    let mut out = format!("{{\"count\":{}", answer.count);
    if answer.approximate {
        out.push_str(",\"approximate\":true");
    }
    if let Some(sketch) = &answer.sketch {
        out.push_str(",\"hll\":");
        escape::push_string(&mut out, &sketch.to_hex());
    }
    out.push('}');
    out
}

fn string(reader: &mut Reader<'_>) -> Result<String, Malformed> {
    next(reader)?;
    reader.string().map(String::from)
}

fn id(reader: &mut Reader<'_>) -> Result<SubscriptionId, RelayMessageInvalid> {
    let form = RelayMessageInvalid::Form("a subscription id");
    SubscriptionId::new(&string(reader)?).ok_or(form)
}

fn event(reader: &mut Reader<'_>) -> Result<UnverifiedEvent, RelayMessageInvalid> {
    next(reader)?;
    let rest = reader.rest();
    UnverifiedEvent::read(reader).map_err(|why| RelayMessageInvalid::Event {
        id: recover_id(rest),
        why,
    })
}

fn event_id(reader: &mut Reader<'_>) -> Result<EventId, RelayMessageInvalid> {
    EventId::from_hex(&string(reader)?).ok_or(RelayMessageInvalid::Form("an event id"))
}

/// Some relays leave an empty reason out.
fn optional_reason(reader: &mut Reader<'_>) -> Result<Reason, Malformed> {
    if !reader.take(b',') {
        return Ok(Reason::none());
    }
    reader.string().map(|text| Reason::verbatim(&text))
}

/// Accepts any JSON value, but only strings in a list are hints.
fn hints(reader: &mut Reader<'_>) -> Result<Hints, Malformed> {
    let mut hints = Hints::default();
    if !reader.take(b',') {
        return Ok(hints);
    }
    if reader.peek() != Some(b'[') {
        reader.skip()?;
        return Ok(hints);
    }
    reader.array(|reader| {
        if reader.peek() == Some(b'"') {
            hints.read(&reader.string()?);
            return Ok(());
        }
        reader.skip()
    })?;
    Ok(hints)
}

fn count(reader: &mut Reader<'_>) -> Result<CountAnswer, RelayMessageInvalid> {
    let form = RelayMessageInvalid::Form;
    let mut count = None;
    let mut approximate = false;
    let mut sketch = None;
    next(reader)?;
    reader.object(|reader, key| {
        match key {
            "count" => match reader.integer()? {
                Int::Value(value) => count = Some(value),
                _ => return Err(form("a count")),
            },
            "approximate" => approximate = reader.boolean()?,
            // The count is of use without its sketch.
            "hll" if reader.peek() == Some(b'"') => sketch = Sketch::from_hex(&reader.string()?),
            _ => reader.skip()?,
        }
        Ok(())
    })?;
    let count = count.ok_or(form("a count"))?;
    Ok(CountAnswer {
        count,
        approximate,
        sketch,
    })
}

fn frame(reader: &mut Reader<'_>) -> Result<Vec<u8>, RelayMessageInvalid> {
    let hex = string(reader)?;
    let bytes = HEXLOWER_PERMISSIVE.decode(hex.as_bytes());
    bytes.map_err(|_| RelayMessageInvalid::Form("a frame"))
}

fn cap(reader: &mut Reader<'_>) -> Result<Option<u64>, Malformed> {
    if !reader.take(b',') {
        return Ok(None);
    }
    if !matches!(reader.peek(), Some(b'0'..=b'9')) {
        return reader.skip().map(|()| None);
    }
    Ok(match reader.integer()? {
        Int::Value(cap) => Some(cap),
        Int::Negative | Int::TooLarge => None,
    })
}
