//! NIP-98, HTTP authentication: <https://github.com/nostr-protocol/nips/blob/master/98.md>.

use data_encoding::{BASE64_NOPAD, HEXLOWER};
use sha2::{Digest, Sha256};

use super::nip42::RelayUrls;
use crate::{Event, EventKind, Seconds, UnverifiedEvent};

/// Seconds that a token may be off our clock, as the NIP suggests. Over it: refused.
pub const WINDOW_S: u64 = 60;

/// Verifies the `Authorization` header of a POST to this relay, and returns its event (`MOD-6`).
pub fn verify(header: &str, urls: &RelayUrls, now: Seconds) -> Result<Event, &'static str> {
    let event = decode(header).ok_or("send `Authorization: Nostr` and a base64 event (NIP-98)")?;
    let event = event
        .verify()
        .map_err(|_| "the authorization's id or signature is wrong")?;
    let tag = |name| event.values(name).next().unwrap_or_default();
    if event.kind() != EventKind::HTTP_AUTH {
        return Err("the authorization must have kind 27235");
    }
    if event.created_at().distance(now) > WINDOW_S {
        return Err("the authorization is more than a minute off the relay's clock");
    }
    if !tag("method").eq_ignore_ascii_case("POST") {
        return Err("the authorization's `method` must be POST");
    }
    // NIP-98 asks for the request's URL and NIP-86 for the relay's, so both schemes count.
    let as_websocket = tag("u")
        .strip_prefix("http")
        .map(|rest| format!("ws{rest}"));
    if !urls.contains(as_websocket.as_deref().unwrap_or(tag("u"))) {
        return Err("the authorization's `u` is not this relay; its operator can set relay.urls");
    }
    Ok(event)
}

/// Whether the token's `payload` tag is the hash of this body.
pub fn covers(token: &Event, body: &[u8]) -> bool {
    let hash = HEXLOWER.encode(&Sha256::digest(body));
    token.values("payload").next() == Some(hash.as_str())
}

fn decode(header: &str) -> Option<UnverifiedEvent> {
    let (scheme, token) = header.split_once(' ')?;
    let token = scheme
        .eq_ignore_ascii_case("nostr")
        .then_some(token.trim())?;
    let json = BASE64_NOPAD.decode(token.trim_end_matches('=').as_bytes());
    UnverifiedEvent::parse(std::str::from_utf8(&json.ok()?).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use data_encoding::BASE64;

    use super::*;
    use crate::{nip::nip42::RelayUrl, testing};

    /// MOD-6.
    #[test]
    fn a_token_is_bound_to_time_method_and_relay() {
        let urls: RelayUrls = RelayUrl::parse("wss://us").into_iter().collect();
        let accepts = |event: Event| {
            let header = format!("Nostr {}", BASE64.encode(event.json().as_bytes()));
            verify(&header, &urls, Seconds::ZERO.after(100)).is_ok()
        };
        for (time, kind, method, url, expected) in [
            (40, 27_235, "POST", "https://us/", true),
            (160, 27_235, "post", "wss://us", true),
            (39, 27_235, "POST", "wss://us", false),
            (161, 27_235, "POST", "wss://us", false),
            (100, 22_242, "POST", "wss://us", false),
            (100, 27_235, "GET", "wss://us", false),
            (100, 27_235, "POST", "https://them", false),
        ] {
            let draft = testing::draft(time, kind, &[&["u", url], &["method", method]], "");
            assert_eq!(accepts(draft.sign(&testing::key(1))), expected, "{draft:?}");
            assert!(!accepts(draft.unsigned(&testing::pubkey(1))));
        }
    }
}
