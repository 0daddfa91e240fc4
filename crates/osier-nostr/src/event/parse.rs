//! Parses an event in one pass, checking limits as it goes (`NOS-1`).

use super::{EventDraft, UnverifiedEvent};
use crate::{
    json::{Int, Malformed, Reader},
    key::{EventId, PublicKey, Signature},
    kind::EventKind,
    limit,
    tag::Tag,
    time::Seconds,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum EventMalformed {
    #[error(transparent)]
    Json(#[from] Malformed),
    #[error("{0} is missing")]
    Missing(&'static str),
    /// Refused because parsers disagree on which value counts.
    #[error("{0} occurs twice")]
    DuplicateKey(&'static str),
    #[error("{0} is not lower-case hex of the right length")]
    NotHex(&'static str),
    #[error("{0} is out of range")]
    OutOfRange(&'static str),
    #[error("a tag is empty")]
    EmptyTag,
    #[error("more than {} tags", limit::EVENT_TAGS_MAX)]
    TooManyTags,
    #[error("a tag has more than {} strings", limit::TAG_VALUES_MAX)]
    TagTooLong,
    #[error("longer than {} bytes", limit::EVENT_JSON_BYTES_MAX)]
    TooLong,
}

#[derive(Debug, Default)]
struct Parts {
    id: Option<EventId>,
    pubkey: Option<PublicKey>,
    created_at: Option<Seconds>,
    kind: Option<EventKind>,
    tags: Option<Vec<Tag>>,
    content: Option<String>,
    signature: Option<Signature>,
}

impl UnverifiedEvent {
    /// Parses a text that contains exactly one event.
    pub fn parse(text: &str) -> Result<Self, EventMalformed> {
        let mut reader = Reader::new(text);
        let event = Self::read(&mut reader)?;
        reader.end()?;
        Ok(event)
    }

    /// Parses an event embedded in a message.
    pub(crate) fn read(reader: &mut Reader<'_>) -> Result<Self, EventMalformed> {
        let mut parts = Parts::default();
        reader.object(|reader, key| parts.field(reader, key))?;
        let event = parts.finish()?;
        if event.size() > limit::EVENT_JSON_BYTES_MAX {
            return Err(EventMalformed::TooLong);
        }
        Ok(event)
    }
}

impl Parts {
    fn field(&mut self, reader: &mut Reader<'_>, key: &str) -> Result<(), EventMalformed> {
        match key {
            "id" => hex(&mut self.id, "id", reader, EventId::from_hex),
            "pubkey" => hex(&mut self.pubkey, "pubkey", reader, PublicKey::from_hex),
            "sig" => hex(&mut self.signature, "sig", reader, Signature::from_hex),
            "created_at" => {
                let seconds = number(reader, "created_at")?;
                let seconds = Seconds::new(seconds).ok_or(EventMalformed::OutOfRange("created_at"));
                set_once(&mut self.created_at, "created_at", seconds?)
            }
            "kind" => {
                let kind = u16::try_from(number(reader, "kind")?);
                let kind = kind.map_err(|_| EventMalformed::OutOfRange("kind"))?;
                set_once(&mut self.kind, "kind", EventKind::new(kind))
            }
            "tags" => set_once(&mut self.tags, "tags", tags(reader)?),
            "content" => set_once(&mut self.content, "content", reader.string()?.into_owned()),
            _ => Ok(reader.skip()?),
        }
    }

    fn finish(self) -> Result<UnverifiedEvent, EventMalformed> {
        let missing = EventMalformed::Missing;
        let id = self.id.ok_or(missing("id"))?;
        let signature = self.signature.ok_or(missing("sig"))?;
        let pubkey = self.pubkey.ok_or(missing("pubkey"))?;
        let draft = EventDraft {
            created_at: self.created_at.ok_or(missing("created_at"))?,
            kind: self.kind.ok_or(missing("kind"))?,
            tags: self.tags.ok_or(missing("tags"))?,
            content: self.content.ok_or(missing("content"))?,
        };
        Ok(UnverifiedEvent::new(id, pubkey, draft, signature))
    }
}

fn set_once<T>(slot: &mut Option<T>, name: &'static str, value: T) -> Result<(), EventMalformed> {
    match slot.replace(value) {
        None => Ok(()),
        Some(_) => Err(EventMalformed::DuplicateKey(name)),
    }
}

fn hex<T>(
    slot: &mut Option<T>,
    name: &'static str,
    reader: &mut Reader<'_>,
    decode: fn(&str) -> Option<T>,
) -> Result<(), EventMalformed> {
    let value = decode(&reader.string()?).ok_or(EventMalformed::NotHex(name))?;
    set_once(slot, name, value)
}

fn number(reader: &mut Reader<'_>, name: &'static str) -> Result<u64, EventMalformed> {
    match reader.integer()? {
        Int::Value(value) => Ok(value),
        Int::Negative | Int::TooLarge => Err(EventMalformed::OutOfRange(name)),
    }
}

fn tags(reader: &mut Reader<'_>) -> Result<Vec<Tag>, EventMalformed> {
    let mut tags = Vec::new();
    reader.array(|reader| {
        if tags.len() == limit::EVENT_TAGS_MAX {
            return Err(EventMalformed::TooManyTags);
        }
        tags.push(tag(reader)?);
        Ok(())
    })?;
    Ok(tags)
}

fn tag(reader: &mut Reader<'_>) -> Result<Tag, EventMalformed> {
    let mut strings: Vec<Box<str>> = Vec::new();
    reader.array(|reader| {
        if strings.len() == limit::TAG_VALUES_MAX {
            return Err(EventMalformed::TagTooLong);
        }
        strings.push(reader.string()?.into());
        Ok(())
    })?;
    Tag::new(strings).ok_or(EventMalformed::EmptyTag)
}
