//! NIP-56, reports: <https://github.com/nostr-protocol/nips/blob/master/56.md>.

use crate::{Event, EventId, PublicKey, Tag, moderation::Subject};

/// What a report is about, and its type, such as `spam`. Every report names a key, so an event
/// takes precedence.
pub fn reported(report: &Event) -> Option<(Subject, &str)> {
    let event = report.values("e").find_map(EventId::from_hex);
    let key = || report.values("p").find_map(PublicKey::from_hex);
    let subject = event
        .map(Subject::Event)
        .or_else(|| key().map(Subject::Key))?;
    let is_typed = |tag: &&Tag| matches!(tag.name(), "e" | "p" | "x");
    let mut types = report
        .tags()
        .iter()
        .filter(is_typed)
        .filter_map(|tag| tag.get(2));
    Some((
        subject,
        types.find(|name| TYPES.contains(name)).unwrap_or("other"),
    ))
}

const TYPES: [&str; 6] = [
    "illegal",
    "impersonation",
    "malware",
    "nudity",
    "profanity",
    "spam",
];
