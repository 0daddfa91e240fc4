//! Signing events, as the relay and for a mirror's `AUTH`.

use std::fmt;

use secp256k1::{Keypair, schnorr};

use super::{Event, Fields, UnverifiedEvent};
use crate::{
    key::{PublicKey, Signature},
    kind::EventKind,
    tag::Tag,
    time::Seconds,
};

/// A secret key that signs events. Its bytes are erased on drop and never shown.
#[derive(Clone)]
pub struct EventKey(Keypair);

impl EventKey {
    /// Returns `None` for zero and for values beyond the curve order.
    pub fn from_bytes(bytes: &[u8; 32]) -> Option<Self> {
        Keypair::from_secret_bytes(*bytes).ok().map(Self)
    }

    pub fn pubkey(&self) -> PublicKey {
        PublicKey::from_bytes(self.0.x_only_public_key().0.to_byte_array())
    }

    /// A message authentication code under a key derived for `context`.
    pub(crate) fn mac(&self, context: &str, message: &[u8]) -> [u8; 32] {
        let key = blake3::derive_key(context, &self.0.to_secret_bytes());
        blake3::keyed_hash(&key, message).into()
    }
}

impl Drop for EventKey {
    fn drop(&mut self) {
        self.0.non_secure_erase();
    }
}

impl fmt::Debug for EventKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "EventKey of {:?}", self.pubkey())
    }
}

/// An event before it is signed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EventDraft {
    pub created_at: Seconds,
    pub kind: EventKind,
    pub tags: Vec<Tag>,
    pub content: String,
}

impl EventDraft {
    /// Signs deterministically, without auxiliary randomness.
    pub fn sign(&self, key: &EventKey) -> Event {
        let pubkey = key.pubkey();
        let id = self.fields(&pubkey).hash();
        let signed = schnorr::sign_no_aux_rand(id.as_bytes(), &key.0);
        let signature = Signature::from_bytes(signed.to_byte_array());
        UnverifiedEvent::new(id, pubkey, self.clone(), signature).0
    }

    /// Builds the event with a zero signature, for tests that need thousands and verify none.
    #[cfg(any(test, feature = "testing"))]
    pub fn unsigned(&self, pubkey: &PublicKey) -> Event {
        let id = self.fields(pubkey).hash();
        UnverifiedEvent::new(id, *pubkey, self.clone(), Signature::from_bytes([0; 64])).0
    }

    pub(super) fn fields<'a>(&'a self, pubkey: &'a PublicKey) -> Fields<'a> {
        Fields {
            pubkey,
            created_at: self.created_at,
            kind: self.kind,
            tags: &self.tags,
            content: &self.content,
        }
    }
}
