//! Formats entries and events as terminal lines. The sentences come from the node.

use std::fmt::Display;

use osier::{
    Kind,
    internal::core::{Label, Retraction, Seq, SubjectId, Thread, Timestamp, ValueContent},
};
use osier_api::{Entry, Event, Hex, Item, Message};

use crate::output::{Output, Tone};

const PREVIEW_CHARS_MAX: usize = 100;

pub(crate) fn event(out: Output, message: &Message) -> String {
    let line = match &message.event {
        Event::Entry { entry: logged, .. } => return entry(out, logged),
        Event::State(_) => format!("== now {}", sentence(message)),
        event => format!("== {}: {}", event.name(), sentence(message)),
    };
    out.paint(message.event.tone().into(), line)
}

pub(crate) fn sentence(message: &Message) -> String {
    match message.text.as_str() {
        // An older node sends no text.
        "" => one_line(&message.event.to_string()),
        text => one_line(text),
    }
}

pub(crate) fn entry(out: Output, entry: &Entry) -> String {
    let time = out.paint(Tone::Faint, osier_api::time(entry.time_ms));
    let shown = match &entry.items[..] {
        _ if is_control(entry) => "(control record: grant, revocation or space list)".to_owned(),
        items if is_retraction(entry) => retraction(items),
        [label, content] if is_value(entry) => value(entry, label, content),
        items => content(items, entry.reply_to.as_ref()),
    };
    format!("{time} {}/{}  {shown}", entry.author.short(), entry.seq)
}

pub(crate) fn content(items: &[Item], parent: Option<&Hex>) -> String {
    if let Some(parent) = parent {
        return format!("(reply to {}) {}", parent.short(), content(items, None));
    }
    match items {
        [] => String::new(),
        // The second item of a retracted reply named its parent.
        [only] | [only @ Item::Gone(_), Item::Gone(_)] => preview(only),
        [first, rest @ ..] => format!("{} (and {} more items)", preview(first), rest.len()),
    }
}

pub(crate) fn is_control(entry: &Entry) -> bool {
    entry.kind == u64::from(Kind::CONTROL.get())
}

pub(crate) fn is_retraction(entry: &Entry) -> bool {
    entry.kind == u64::from(Kind::RETRACTION.get())
}

/// An application may have used the same kind for entries of its own, before there were values.
pub(crate) fn is_value(entry: &Entry) -> bool {
    let [label, _] = &entry.items[..] else {
        return false;
    };
    entry.kind == u64::from(Kind::VALUE.get())
        && label
            .bytes()
            .is_none_or(|bytes| Label::parse(&bytes).is_ok())
}

/// The value by which an import tells other nodes that it is under way. No user has written it.
pub(crate) fn is_import_record(entry: &Entry) -> bool {
    let bytes = entry.items.first().and_then(Item::bytes);
    let label = bytes.and_then(|bytes| Label::parse(&bytes).ok());
    label.is_some_and(|label| label.subject == SubjectId::of_name(osier_relay::IMPORT_SUBJECT))
}

/// A label has only the hash of a name, so the subject is shown only if it is a message.
fn value(entry: &Entry, label: &Item, content: &Item) -> String {
    let label = label.bytes().and_then(|bytes| Label::parse(&bytes).ok());
    let parsed = content.bytes().map(|bytes| ValueContent::parse(&bytes));
    let (Some(label), Some(Ok(parsed))) = (label, parsed) else {
        return format!("(value) {}", preview(content));
    };
    let about = match label.message() {
        Some((hash, _)) => format!("value about {}", hash.short()),
        None => "value".to_owned(),
    };
    let time = Timestamp::from_millis(entry.time_ms);
    if Seq::new(entry.seq).is_some_and(|seq| Thread::is_pointer_at(&label, seq, time)) {
        return "(pointer at the reply that follows)".to_owned();
    }
    let key = one_line(&parsed.key);
    if label.is_set {
        format!(
            "({about}) {key} = {}",
            preview(&Item::of_bytes(&parsed.bytes))
        )
    } else {
        format!("({about}) {key} cleared")
    }
}

/// The record only asks: the target's own line shows whether its text is gone.
fn retraction(items: &[Item]) -> String {
    let record = match items {
        [only] => only
            .bytes()
            .and_then(|bytes| Retraction::parse(&bytes).ok()),
        _ => None,
    };
    match record {
        Some(record) => format!("(retraction of {})", record.target()),
        None => "(unreadable retraction)".to_owned(),
    }
}

pub(crate) fn is_moderation(entry: &Entry) -> bool {
    entry.kind == u64::from(osier_relay::moderation::ENTRY_KIND.get())
}

fn preview(item: &Item) -> String {
    match item {
        Item::Text(text) => match text.trim_end().char_indices().nth(PREVIEW_CHARS_MAX) {
            Some((end, _)) => one_line(&text[..end]) + "...",
            None => one_line(text.trim_end()),
        },
        Item::Base64(base64) => format!("({} bytes)", base64.trim_end_matches('=').len() * 3 / 4),
        Item::Dropped(_) => "(dropped)".to_owned(),
        Item::Gone(gone) => format!("({})", gone.why),
    }
}

/// Blanks control characters, so that text from peers cannot drive the terminal, and the overrides
/// of direction, which would reorder the rest of the line.
pub(crate) fn one_line(text: &str) -> String {
    let sets_direction = |c| matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}');
    text.replace(|c: char| c.is_control() || sets_direction(c), " ")
}

/// A view's status for an operator.
pub(crate) fn details(details: &str, text: &str) -> String {
    one_line(osier_api::for_operator(details, text))
}

pub(crate) fn or_dash(value: Option<impl Display>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// Joins with commas. Returns `None` if there are no items.
pub(crate) fn list(items: impl IntoIterator<Item: Display>) -> Option<String> {
    let items: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    (!items.is_empty()).then(|| items.join(", "))
}

#[cfg(test)]
mod tests;
