//! NIP-62, requests to vanish: <https://github.com/nostr-protocol/nips/blob/master/62.md>.

use super::nip42::RelayUrls;
use crate::{
    event::Event,
    key::PublicKey,
    kind::EventKind,
    reason::{Prefix, Reason},
    time::Seconds,
};

/// The value of a `relay` tag that means every relay.
const ALL_RELAYS: &str = "ALL_RELAYS";

/// A request to delete all of a key's events through `until`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Vanish {
    pub pubkey: PublicKey,
    pub until: Seconds,
}

/// Reads a vanish request that names this relay or all relays (`NOS-207`). Others have no effect.
pub fn vanish(event: &Event, urls: &RelayUrls) -> Option<Vanish> {
    let named = |url: &str| url == ALL_RELAYS || urls.contains(url);
    let asks = event.kind() == EventKind::VANISH && event.values("relay").any(named);
    asks.then(|| Vanish {
        pubkey: event.pubkey(),
        until: event.created_at(),
    })
}

/// Refuses a request that would have no effect, since `OK true` would suggest otherwise (`NOS-32`).
pub fn check(event: &Event, urls: &RelayUrls) -> Result<(), Reason> {
    if event.kind() != EventKind::VANISH || vanish(event, urls).is_some() {
        return Ok(());
    }
    let sentence = match urls.iter().next() {
        Some(url) => format!("nothing was deleted: name {} or {ALL_RELAYS}", url.as_str()),
        None => format!("nothing was deleted: relay.urls is not set, so only {ALL_RELAYS} works"),
    };
    Err(Reason::new(Prefix::Invalid, &sentence))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{nip::nip42::RelayUrl, testing};

    /// NOS-207.
    #[test]
    fn vanish_requests_must_name_this_relay() {
        let urls: RelayUrls = RelayUrl::parse("wss://us").into_iter().collect();
        let asks = |kind, url: &str| {
            vanish(&testing::event(1, 9, kind, &[&["relay", url]], ""), &urls).is_some()
        };
        assert!(asks(62, "ALL_RELAYS") && asks(62, "wss://US:443/"));
        assert!(!asks(62, "all_relays") && !asks(62, "wss://them") && !asks(1, "ALL_RELAYS"));
    }
}
