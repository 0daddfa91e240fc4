//! Decides what a piece of the input is. The node has the last word on whether an event is valid.

use osier::Kind;
use osier_api::Entry;
use serde_json::{Deserializer, Value};

use super::repair::{Damage, repair};
use crate::text;

/// The most that an entry holds. A longer line or event is reported and skipped.
pub(super) const ITEM_BYTES_MAX: usize = 1024 * 1024;

const EVENT_FIELDS: [&str; 7] = [
    "id",
    "pubkey",
    "created_at",
    "kind",
    "tags",
    "content",
    "sig",
];

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Record {
    /// Where it starts, from 1.
    pub(super) line: u64,
    pub(super) content: Content,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Content {
    /// JSON without line breaks.
    Event(Vec<u8>),
    /// A line without an event.
    Text(Vec<u8>),
    /// An application's item from `osier export --json`. It need not be text.
    Item(Vec<u8>),
    /// The input ends within an event.
    CutOff,
    /// Why this part cannot be imported.
    Invalid(String),
}

impl Content {
    fn event(json: &[u8]) -> Self {
        // Valid JSON has line breaks only between tokens.
        Self::Event(json.iter().copied().filter(|byte| *byte != b'\n').collect()).bounded()
    }

    pub(super) fn bounded(self) -> Self {
        match self {
            Self::Event(bytes) | Self::Text(bytes) | Self::Item(bytes)
                if bytes.len() > ITEM_BYTES_MAX =>
            {
                too_long()
            }
            content => content,
        }
    }
}

fn too_long() -> Content {
    Content::Invalid("it is larger than an entry can be, 1 MiB".to_owned())
}

/// Reads the object that `input` starts with, and returns its contents and the bytes to skip.
/// None if it is neither an event nor an exported entry; it may still contain some.
pub(super) fn recognise(input: &[u8]) -> Option<(Vec<Content>, usize)> {
    let mut values = Deserializer::from_slice(input).into_iter::<Value>();
    let value = values.next()?;
    let length = values.byte_offset();
    let repaired = |damage| {
        repair(input, damage).map(|(json, length)| (Content::event(json.as_bytes()), length))
    };
    let (content, length) = match value {
        Ok(value) if resembles_event(&value) => {
            let json = &input[..length];
            // A doubled backslash is often still valid JSON.
            let is_suspect = json.windows(2).any(|pair| pair == br"\\");
            is_suspect
                .then_some(Damage::DoubledBackslashes)
                .and_then(repaired)
                .unwrap_or_else(|| (Content::event(json), length))
        }
        Ok(value) => return Some((items(&serde_json::from_value(value).ok()?), length)),
        Err(error) if starts_like_event(input) => repaired(Damage::DoubledBackslashes)
            .or_else(|| repaired(Damage::TrailingCommas))
            // Its end is unknown, and the next event may start anywhere: skip only the brace.
            .unwrap_or_else(|| (malformed(&error, input.len()), 1)),
        Err(_) => return None,
    };
    Some((vec![content], length))
}

/// Generous, so that an event that lacks a field is refused for that reason.
fn resembles_event(value: &Value) -> bool {
    let has = |field: &&str| value.get(field).is_some();
    // A database row may repeat some fields beside the event itself.
    let is_wrapper = !has(&"sig") && has(&"event");
    !is_wrapper && EVENT_FIELDS.into_iter().filter(has).count() >= 6
}

fn starts_like_event(input: &[u8]) -> bool {
    let key = Deserializer::from_slice(&input[1..]).into_iter().next();
    key.is_some_and(|key| key.is_ok_and(|key: &str| EVENT_FIELDS.contains(&key)))
}

fn malformed(error: &serde_json::Error, available: usize) -> Content {
    if error.is_eof() && available > ITEM_BYTES_MAX {
        return too_long();
    }
    if error.is_eof() {
        return Content::CutOff;
    }
    if error.to_string().starts_with("invalid unicode code point") {
        return Content::Invalid(
            "it is not UTF-8, but perhaps Windows-1252; convert the file with iconv".to_owned(),
        );
    }
    // The position counts from the start of the object, which would mislead.
    let error = error.to_string();
    let cause = error.split(" at line ").next().unwrap_or_default();
    Content::Invalid(format!("the JSON is damaged or cut off ({cause})"))
}

/// Control records, retractions and values belong to their author and mean nothing in another topic.
fn items(entry: &Entry) -> Vec<Content> {
    let items = entry.items.iter().filter_map(osier_api::Item::bytes);
    match entry.kind {
        _ if text::is_control(entry) || text::is_retraction(entry) || text::is_value(entry) => {
            Vec::new()
        }
        kind if kind == u64::from(Kind::NOSTR.get()) => {
            items.map(|item| Content::event(&item)).collect()
        }
        _ => items.map(|item| Content::Item(item).bounded()).collect(),
    }
}

/// Whether a line only frames events, such as `const data = [` or `["EOSE","s"]`. Leaving it out
/// loses nothing, so it is not reported.
pub(super) fn is_framing(line: &[u8]) -> bool {
    let line = line.trim_ascii();
    line.iter().all(|byte| b"[]{},; ".contains(byte))
        || line.ends_with(b"[")
        || line.starts_with(br#"["EOSE""#)
}
