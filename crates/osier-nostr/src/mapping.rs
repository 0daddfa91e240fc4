//! Maps events to log entries and topics.
//!
//! An event's canonical JSON is one item of an entry of kind [`osier_core::Kind::NOSTR`], so
//! serving it is a copy (`NOS-201`).

use bytes::Bytes;
use osier_core::{Kind, TopicId, limit as core_limit};

use crate::{
    event::{Event, EventMalformed, UnverifiedEvent},
    filter::Filter,
    kind::EventKind,
    limit,
    nip::nip09,
};

/// The kind of entries that hold events.
pub const ENTRY_KIND: Kind = Kind::NOSTR;

/// The subject of the values that record unfinished imports (`NOS-262`).
pub const IMPORT_SUBJECT: &str = "osier nostr import";

/// Why an item is not a valid event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ItemInvalid {
    #[error("an item of {bytes} bytes is longer than an event may be")]
    TooLong { bytes: usize },
    #[error("an item is not UTF-8")]
    NotText,
    #[error("an item is not an event: {0}")]
    Event(#[from] EventMalformed),
    /// Refused so that all nodes serve identical bytes.
    #[error("an item is not in canonical form")]
    NotCanonical,
    #[error("an item is an event of a kind that is never stored")]
    NeverStored,
    /// Stored kinds travel in entries, and kind 22242 is never forwarded.
    #[error("a forwarded item is not of an ephemeral kind")]
    NotEphemeral,
}

/// Parses an entry item as a storable event (`NOS-201`). An invalid item does not invalidate its
/// entry.
pub fn read_item(item: &[u8]) -> Result<UnverifiedEvent, ItemInvalid> {
    let event = read_text(item)?;
    if event.claimed_kind().is_ephemeral() {
        return Err(ItemInvalid::NeverStored);
    }
    Ok(event)
}

/// Parses a gossiped item as an ephemeral event (`NOS-215`).
pub fn read_ephemeral_item(item: &[u8]) -> Result<UnverifiedEvent, ItemInvalid> {
    let event = read_text(item)?;
    let kind = event.claimed_kind();
    if !kind.is_ephemeral() || kind == EventKind::AUTH {
        return Err(ItemInvalid::NotEphemeral);
    }
    Ok(event)
}

fn read_text(item: &[u8]) -> Result<UnverifiedEvent, ItemInvalid> {
    if item.len() > limit::EVENT_JSON_BYTES_MAX {
        return Err(ItemInvalid::TooLong { bytes: item.len() });
    }
    let text = std::str::from_utf8(item).map_err(|_| ItemInvalid::NotText)?;
    let event = UnverifiedEvent::parse(text)?;
    if event.json() != text {
        return Err(ItemInvalid::NotCanonical);
    }
    Ok(event)
}

/// Packs events into as few entry bodies as possible, in order. Skips ephemeral events.
pub fn bodies<'a>(events: impl IntoIterator<Item = &'a Event>) -> Vec<Vec<Bytes>> {
    let mut bodies: Vec<Vec<Bytes>> = Vec::new();
    let mut room = 0;
    for event in events {
        if event.kind().is_ephemeral() {
            continue;
        }
        let item = event.to_bytes();
        match bodies.last_mut() {
            Some(body) if body.len() < core_limit::ENTRY_ITEMS_MAX && item.len() <= room => {
                room -= item.len();
                body.push(item);
            }
            _ => {
                room = core_limit::ENTRY_BODY_BYTES_MAX - item.len();
                bodies.push(vec![item]);
            }
        }
    }
    bodies
}

/// Picks an event's topic: the first matching route, otherwise the default, if any (`NOS-214`).
#[derive(Debug, Clone, Default)]
pub struct Routes {
    routes: Vec<(Filter, TopicId)>,
    default: Option<TopicId>,
}

impl Routes {
    /// Routes everything to one topic.
    pub fn to(default: TopicId) -> Self {
        Self {
            routes: Vec::new(),
            default: Some(default),
        }
    }

    /// Appends a route. Earlier routes take precedence.
    pub fn add(&mut self, filter: Filter, topic: TopicId) {
        self.routes.push((filter, topic));
    }

    pub fn topic_of(&self, event: &Event) -> Option<TopicId> {
        let route = self.routes.iter().find(|(filter, _)| filter.matches(event));
        if let Some((_, topic)) = route {
            return Some(*topic);
        }
        // A relay that takes any events must also take requests to remove them.
        if self.default.is_none() && nip09::is_exempt_removal(event) {
            return self.topics().next();
        }
        self.default
    }

    /// Every destination. All must be complete before the relay sends `finish`, because a topic may
    /// hold events that the current routes would send elsewhere.
    pub fn topics(&self) -> impl Iterator<Item = TopicId> + '_ {
        let default = self.default.into_iter();
        default.chain(self.routes.iter().map(|(_, topic)| *topic))
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::testing;

    /// NOS-201.
    #[test]
    fn an_item_is_the_canonical_text_and_nothing_else() {
        let event = testing::note(1, 1, "x");
        let item = event.to_bytes();
        assert_eq!(read_item(&item).unwrap().trust_stored(), event);
        let spaced = event.json().replacen(':', ": ", 1);
        assert_eq!(read_item(spaced.as_bytes()), Err(ItemInvalid::NotCanonical));
        assert_eq!(read_item(&[0xff]), Err(ItemInvalid::NotText));
        assert_matches!(read_item(b"{}"), Err(ItemInvalid::Event(_)));
        let bytes = limit::EVENT_JSON_BYTES_MAX + 1;
        assert_eq!(
            read_item(&vec![b' '; bytes]),
            Err(ItemInvalid::TooLong { bytes })
        );
        let ephemeral = testing::event(1, 1, 20_001, &[], "");
        assert_eq!(
            read_item(&ephemeral.to_bytes()),
            Err(ItemInvalid::NeverStored)
        );
    }

    /// NOS-215.
    #[test]
    fn only_ephemeral_events_are_forwarded() {
        let ephemeral = testing::event(1, 1, 20_001, &[], "");
        let read = read_ephemeral_item(&ephemeral.to_bytes()).unwrap();
        assert_eq!(read.trust_stored(), ephemeral);
        for kind in [1, 19_999, 22_242, 30_000] {
            let other = testing::event(1, 1, kind, &[], "").to_bytes();
            let refused = Err(ItemInvalid::NotEphemeral);
            assert_eq!(read_ephemeral_item(&other), refused, "{kind}");
        }
        let spaced = ephemeral.json().replacen(':', ": ", 1);
        let refused = Err(ItemInvalid::NotCanonical);
        assert_eq!(read_ephemeral_item(spaced.as_bytes()), refused);
    }

    #[test]
    fn a_batch_fills_bodies_up_to_their_bounds() {
        let small: Vec<_> = (0..600).map(|n| testing::draft(n, 1, &[], "")).collect();
        let author = testing::pubkey(1);
        let small: Vec<_> = small.iter().map(|draft| draft.unsigned(&author)).collect();
        let lengths: Vec<_> = bodies(&small).iter().map(Vec::len).collect();
        assert_eq!(lengths, [256, 256, 88]);
        let large = testing::draft(1, 1, &[], &"x".repeat(250_000)).unsigned(&author);
        let lengths: Vec<_> = bodies(&vec![large; 9]).iter().map(Vec::len).collect();
        assert_eq!(lengths, [4, 4, 1]);
        assert!(bodies([&testing::event(1, 1, 20_000, &[], "")]).is_empty());
    }

    /// NOS-214.
    #[test]
    fn the_first_route_that_matches_takes_the_event() {
        let topic = |n| TopicId::from_bytes([n; 32]);
        let mut routes = Routes::to(topic(0));
        routes.add(Filter::parse(r#"{"kinds":[1]}"#).unwrap(), topic(1));
        routes.add(Filter::parse(r#"{"kinds":[1,7]}"#).unwrap(), topic(2));
        let of = |routes: &Routes, kind| routes.topic_of(&testing::event(1, 1, kind, &[], ""));
        let expected = [topic(1), topic(2), topic(0)].map(Some);
        assert_eq!([1, 7, 3].map(|kind| of(&routes, kind)), expected);
        assert_eq!(routes.topics().count(), 3);
        routes.default = None;
        assert_eq!([7, 3].map(|kind| of(&routes, kind)), [Some(topic(2)), None]);
    }
}
