//! The full-text index of Nostr events.
