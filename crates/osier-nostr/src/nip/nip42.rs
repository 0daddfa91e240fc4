//! NIP-42, authentication of clients: <https://github.com/nostr-protocol/nips/blob/master/42.md>.

use std::collections::BTreeSet;

use crate::{
    event::Event,
    kind::EventKind,
    limit,
    reason::{Prefix, Reason},
    time::Seconds,
};

/// A normalized relay URL: lower-case scheme and host, and no default port, trailing slash or
/// fragment (`NOS-221`).
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RelayUrl(Box<str>);

impl RelayUrl {
    /// Normalizes a `ws` or `wss` URL.
    pub fn parse(text: &str) -> Option<Self> {
        let (scheme, rest) = text.trim().split_once("://")?;
        let scheme = scheme.to_ascii_lowercase();
        let implied = match &*scheme {
            "ws" => "80",
            "wss" => "443",
            _ => return None,
        };
        let rest = rest.split('#').next().unwrap_or_default();
        let path_at = rest.find(['/', '?']).unwrap_or(rest.len());
        let (authority, path) = rest.split_at_checked(path_at)?;
        let (host, port) = host_and_port(authority)?;
        let mut url = format!("{scheme}://{host}");
        if let Some(port) = port.filter(|port| port != implied) {
            url.push(':');
            url.push_str(&port);
        }
        url.push_str(path.trim_end_matches('/'));
        Some(Self(url.into()))
    }

    /// The path without query and trailing slash; empty for the root.
    pub fn path(&self) -> &str {
        let (url, _query) = self.0.split_once('?').unwrap_or((&self.0, ""));
        let start = url.match_indices('/').nth(2);
        let path = start.and_then(|(at, _)| url.get(at..));
        path.unwrap_or_default().trim_end_matches('/')
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

/// Splits and normalizes an authority. IPv6 addresses keep their brackets.
fn host_and_port(authority: &str) -> Option<(String, Option<String>)> {
    let (host, port) = if let Some(rest) = authority.strip_prefix('[') {
        let (address, after) = rest.split_once(']')?;
        let address: std::net::Ipv6Addr = address.parse().ok()?;
        let port = after.strip_prefix(':');
        (port.is_some() || after.is_empty()).then_some((format!("[{address}]"), port))?
    } else {
        let (host, port) = match authority.split_once(':') {
            Some((host, port)) => (host, Some(port)),
            None => (authority, None),
        };
        let plain = |c: char| c.is_alphanumeric() || "-._".contains(c);
        let legal = !host.is_empty() && host.chars().all(plain);
        legal.then(|| (host.trim_end_matches('.').to_lowercase(), port))?
    };
    let port = match port {
        None | Some("") => None,
        Some(port) => Some(port.parse::<u16>().ok()?.to_string()),
    };
    Some((host, port))
}

/// A relay's public URLs. Nodes of a topic need the same set to agree on vanish requests.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RelayUrls(BTreeSet<RelayUrl>);

impl RelayUrls {
    /// Whether `text` normalizes to one of the URLs.
    pub fn contains(&self, text: &str) -> bool {
        RelayUrl::parse(text).is_some_and(|url| self.0.contains(&url))
    }

    /// Appends a path segment to each URL.
    #[must_use]
    pub fn below(&self, segment: &str) -> Self {
        let below = |url: &RelayUrl| {
            let (path, query) = url.0.split_at(url.0.find('?').unwrap_or(url.0.len()));
            RelayUrl(format!("{path}/{segment}{query}").into())
        };
        self.iter().map(below).collect()
    }

    pub fn iter(&self) -> impl Iterator<Item = &RelayUrl> {
        self.0.iter()
    }
}

impl FromIterator<RelayUrl> for RelayUrls {
    fn from_iter<I: IntoIterator<Item = RelayUrl>>(urls: I) -> Self {
        Self(urls.into_iter().collect())
    }
}

/// Checks that a verified event answers this connection's challenge (`NOS-220`).
pub fn check(event: &Event, challenge: &str, urls: &RelayUrls, now: Seconds) -> Result<(), Reason> {
    let invalid = |sentence| Err(Reason::new(Prefix::Invalid, sentence));
    if event.kind() != EventKind::AUTH {
        return invalid("an authentication event has kind 22242");
    }
    if event.created_at().distance(now) > limit::AUTH_WINDOW_S {
        return invalid("the event is more than ten minutes off the relay's clock");
    }
    if event.values("challenge").next() != Some(challenge) {
        return invalid("the challenge does not match this connection");
    }
    let relay = event.values("relay").next();
    if !relay.is_some_and(|url| urls.contains(url)) {
        return invalid("the event is meant for another relay");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_segment_is_appended_to_the_url_path() {
        let urls = ["wss://h/", "ws://h/relay?x=1"].map(|url| RelayUrl::parse(url).unwrap());
        let below = RelayUrls::from_iter(urls).below("plain");
        assert!(below.contains("wss://h/plain/") && below.contains("ws://h/relay/plain?x=1"));
        assert_eq!(below.iter().count(), 2);
    }

    fn same(one: &str, two: &str) -> bool {
        RelayUrl::parse(one).is_some() && RelayUrl::parse(one) == RelayUrl::parse(two)
    }

    /// NOS-221.
    #[test]
    fn urls_that_mean_the_same_are_equal() {
        for (one, two) in [
            ("wss://h:3443/relay", "WSS://H:3443/relay/"),
            ("wss://h/", "wss://h:443"),
            ("ws://h:80", "ws://h"),
            ("wss://h./#x", "wss://h"),
            ("ws://[::1]:7777", "ws://[0:0:0:0:0:0:0:1]:7777/"),
            ("ws://[::A]:80", "ws://[::a]"),
            ("wss://h?x=1", "wss://h?x=1"),
            ("wss://h:0443", "wss://h"),
        ] {
            assert!(same(one, two), "{one} {two}");
        }
        for (one, two) in [
            ("wss://h:3443/relay", "wss://h:3443/other"),
            ("wss://h:3443", "wss://h"),
            ("wss://h", "wss://g"),
            ("wss://h", "ws://h:443"),
            ("wss://h/Relay", "wss://h/relay"),
            ("wss://h?x=1", "wss://h"),
        ] {
            assert!(!same(one, two), "{one} {two}");
        }
        for text in [
            "",
            "h",
            "https://h",
            "wss://",
            "wss://h:x",
            "wss://[::1",
            "wss://u@h",
            "wss://h h",
        ] {
            assert_eq!(RelayUrl::parse(text), None, "{text}");
        }
    }
}
