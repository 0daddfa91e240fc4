//! The event of NIP-01: <https://github.com/nostr-protocol/nips/blob/master/01.md>.
//!
//! Input parses to an [`UnverifiedEvent`], which becomes an [`Event`] through verification
//! (`NOS-1`).

mod draft;
mod parse;
mod recover_id;

use std::sync::Arc;

use bytes::Bytes;
pub use draft::{EventDraft, EventKey};
pub use parse::EventMalformed;
pub(crate) use recover_id::{recover_id, recover_id_text};
use sha2::{Digest, Sha256};

use crate::{
    bip340::{self, SignedMessage},
    escape,
    filter::Filter,
    key::{EventId, PublicKey, Signature},
    kind::{Class, EventKind},
    limit,
    tag::{Address, Tag},
    time::Seconds,
};

/// An event whose id and signature have been checked, or that comes from our own store.
///
/// Clones share one allocation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event(Arc<Inner>);

#[derive(Debug, PartialEq, Eq)]
struct Inner {
    id: EventId,
    pubkey: PublicKey,
    created_at: Seconds,
    kind: EventKind,
    tags: Box<[Tag]>,
    content: Box<str>,
    signature: Signature,
    json: Arc<str>,
}

/// A well-formed event that may be forged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnverifiedEvent(Event);

/// Why verification failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum EventForged {
    #[error("the id is not the hash of the event")]
    Id,
    #[error("the signature is invalid")]
    Signature,
}

/// The signed fields of an event.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Fields<'a> {
    pub(crate) pubkey: &'a PublicKey,
    pub(crate) created_at: Seconds,
    pub(crate) kind: EventKind,
    pub(crate) tags: &'a [Tag],
    pub(crate) content: &'a str,
}

impl UnverifiedEvent {
    pub(crate) fn new(
        id: EventId,
        pubkey: PublicKey,
        draft: EventDraft,
        signature: Signature,
    ) -> Self {
        let json = draft.fields(&pubkey).json(&id, &signature).into();
        Self(Event(Arc::new(Inner {
            id,
            pubkey,
            created_at: draft.created_at,
            kind: draft.kind,
            tags: draft.tags.into(),
            content: draft.content.into(),
            signature,
            json,
        })))
    }

    pub fn claimed_id(&self) -> EventId {
        self.0.id()
    }

    pub fn claimed_kind(&self) -> EventKind {
        self.0.kind()
    }

    pub fn claimed_time(&self) -> Seconds {
        self.0.created_at()
    }

    pub(crate) fn claimed_tags(&self) -> &[Tag] {
        self.0.tags()
    }

    /// Whether the unverified fields match the filter.
    pub fn claims_to_match(&self, filter: &Filter) -> bool {
        filter.matches(&self.0)
    }

    /// The canonical JSON.
    pub fn json(&self) -> &str {
        self.0.json()
    }

    /// Length of the canonical JSON in bytes.
    pub fn size(&self) -> usize {
        self.0.json().len()
    }

    /// Checks the id and the BIP-340 signature (`NOS-1`). Takes about 30 microseconds.
    pub fn verify(self) -> Result<Event, EventForged> {
        self.check(false)
    }

    /// Like [`Self::verify`] for each event, in order. Hundreds take about 0.6 of the time, or 1.6
    /// if a signature among them is forged.
    pub fn verify_all(events: &[Self]) -> Vec<Result<Event, EventForged>> {
        let mut outcomes = Vec::with_capacity(events.len());
        for batch in events.chunks(limit::VERIFY_BATCH_MAX) {
            let signed: Vec<_> = batch.iter().map(|event| event.0.signed_message()).collect();
            let are_valid = batch.len() >= limit::VERIFY_BATCH_MIN && bip340::are_valid(&signed);
            outcomes.extend(batch.iter().map(|event| event.clone().check(are_valid)));
        }
        outcomes
    }

    fn check(self, is_signature_checked: bool) -> Result<Event, EventForged> {
        if self.0.fields().hash() != self.0.id() {
            Err(EventForged::Id)
        } else if is_signature_checked || self.0.signed_message().is_valid() {
            Ok(self.0)
        } else {
            Err(EventForged::Signature)
        }
    }

    /// Skips verification. Only for events that this node verified before storing them.
    pub fn trust_stored(self) -> Event {
        self.0
    }
}

impl From<Event> for UnverifiedEvent {
    fn from(event: Event) -> Self {
        Self(event)
    }
}

impl Event {
    pub(crate) fn signed_message(&self) -> SignedMessage<'_> {
        SignedMessage {
            key: &self.0.pubkey,
            message: self.0.id.as_bytes(),
            signature: &self.0.signature,
        }
    }

    pub fn id(&self) -> EventId {
        self.0.id
    }

    pub fn pubkey(&self) -> PublicKey {
        self.0.pubkey
    }

    pub fn created_at(&self) -> Seconds {
        self.0.created_at
    }

    pub fn kind(&self) -> EventKind {
        self.0.kind
    }

    pub fn tags(&self) -> &[Tag] {
        &self.0.tags
    }

    pub fn content(&self) -> &str {
        &self.0.content
    }

    pub fn signature(&self) -> Signature {
        self.0.signature
    }

    /// The canonical JSON, as stored and served (`NOS-201`).
    pub fn json(&self) -> &str {
        &self.0.json
    }

    pub fn shared_json(&self) -> Arc<str> {
        Arc::clone(&self.0.json)
    }

    /// The canonical JSON as an entry item, without copying.
    pub fn to_bytes(&self) -> Bytes {
        Bytes::from_owner(Arc::<[u8]>::from(self.shared_json()))
    }

    /// The values of all tags with this name.
    pub fn values<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let named = self.0.tags.iter().filter(move |tag| tag.name() == name);
        named.filter_map(Tag::value)
    }

    /// The address of a replaceable or addressable event (`NOS-204`).
    pub fn address(&self) -> Option<Address> {
        let d = match self.0.kind.class() {
            Class::Regular | Class::Ephemeral => return None,
            Class::Replaceable => "",
            Class::Addressable => {
                let first = self.0.tags.iter().find(|tag| tag.name() == "d");
                first.and_then(Tag::value).unwrap_or_default()
            }
        };
        Some(Address {
            kind: self.0.kind,
            pubkey: self.0.pubkey,
            d: d.into(),
        })
    }

    fn fields(&self) -> Fields<'_> {
        Fields {
            pubkey: &self.0.pubkey,
            created_at: self.0.created_at,
            kind: self.0.kind,
            tags: &self.0.tags,
            content: &self.0.content,
        }
    }
}

impl Fields<'_> {
    /// The id: SHA-256 of the array `[0, pubkey, created_at, kind, tags, content]` (`NOS-1`).
    pub(crate) fn hash(&self) -> EventId {
        let mut text = String::with_capacity(self.content.len() + 256);
        text.push_str("[0,\"");
        self.pubkey.push_hex(&mut text);
        text.push_str("\",");
        escape::push_number(&mut text, self.created_at.get());
        text.push(',');
        escape::push_number(&mut text, u64::from(self.kind.get()));
        text.push(',');
        push_tags(&mut text, self.tags);
        text.push(',');
        escape::push_string(&mut text, self.content);
        text.push(']');
        EventId::from_bytes(Sha256::digest(text.as_bytes()).into())
    }

    /// The canonical JSON: the keys in the order in which NIP-01 lists them, no spaces.
    fn json(&self, id: &EventId, signature: &Signature) -> String {
        let mut text = String::with_capacity(self.content.len() + 512);
        text.push_str("{\"id\":\"");
        id.push_hex(&mut text);
        text.push_str("\",\"pubkey\":\"");
        self.pubkey.push_hex(&mut text);
        text.push_str("\",\"created_at\":");
        escape::push_number(&mut text, self.created_at.get());
        text.push_str(",\"kind\":");
        escape::push_number(&mut text, u64::from(self.kind.get()));
        text.push_str(",\"tags\":");
        push_tags(&mut text, self.tags);
        text.push_str(",\"content\":");
        escape::push_string(&mut text, self.content);
        text.push_str(",\"sig\":\"");
        signature.push_hex(&mut text);
        text.push_str("\"}");
        text
    }
}

fn push_tags(out: &mut String, tags: &[Tag]) {
    escape::push_list(out, tags, |out, tag| {
        escape::push_list(out, tag.strings(), escape::push_string);
    });
}

#[cfg(test)]
mod tests;
