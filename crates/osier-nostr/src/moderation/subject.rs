//! What a moderation action is about.

use std::{fmt, net::IpAddr};

use ipnet::IpNet;
use osier_core::NodeId;
use strum::{Display, EnumString};

use super::ActionInvalid;
use crate::{EventId, EventKind, PublicKey, limit};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Event(EventId),
    Key(PublicKey),
    Kind(EventKind),
    /// A client's IP address or network.
    Address(IpNet),
    /// Another operator's node.
    Node(NodeId),
}

/// The type of a subject. The discriminants are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Display, EnumString)]
#[strum(serialize_all = "lowercase")]
pub enum Category {
    Event = 0,
    Key = 1,
    Kind = 2,
    Address = 3,
    Node = 4,
}

impl Subject {
    pub fn parse(category: Category, text: &str) -> Result<Self, ActionInvalid> {
        let text = text.trim();
        let (subject, expected) = match category {
            Category::Event => (
                identifier(text, "note", "nevent").map(|id| Self::Event(EventId::from_bytes(id))),
                "an event id (64 hex digits, note1, nevent1 or naddr1)",
            ),
            Category::Key => (
                identifier(text, "npub", "nprofile").map(|id| Self::Key(PublicKey::from_bytes(id))),
                "a public key (64 hex digits, npub1 or nprofile1)",
            ),
            Category::Kind => (
                text.parse().ok().map(EventKind::new).map(Self::Kind),
                "a kind (0 to 65535)",
            ),
            Category::Address => (
                network(text).map(Self::Address),
                "an IP address or a network such as 192.0.2.0/24",
            ),
            Category::Node => (
                text.parse().ok().map(Self::Node),
                "a node id (64 hex digits)",
            ),
        };
        // An error is printed and logged, so it must not repeat a secret key.
        let is_secret = text.to_ascii_lowercase().contains("nsec1");
        let shown = if is_secret {
            "a secret key (nsec)"
        } else {
            text
        };
        subject.ok_or_else(|| ActionInvalid::Subject {
            text: shown.chars().take(limit::ECHO_CHARS_MAX).collect(),
            expected,
        })
    }

    pub fn category(&self) -> Category {
        match self {
            Self::Event(_) => Category::Event,
            Self::Key(_) => Category::Key,
            Self::Kind(_) => Category::Kind,
            Self::Address(_) => Category::Address,
            Self::Node(_) => Category::Node,
        }
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Event(id) => id.fmt(f),
            Self::Key(key) => key.fmt(f),
            Self::Kind(kind) => kind.get().fmt(f),
            Self::Address(net) if net.prefix_len() == net.max_prefix_len() => net.addr().fmt(f),
            Self::Address(net) => net.fmt(f),
            Self::Node(node) => node.fmt(f),
        }
    }
}

/// Reads hex, or what clients let users copy: the `bare` and `tlv` forms of NIP-19.
fn identifier(text: &str, bare: &str, tlv: &str) -> Option<[u8; 32]> {
    let text = text.to_ascii_lowercase();
    if let Some(id) = EventId::from_hex(&text) {
        return Some(*id.as_bytes());
    }
    let (prefix, data) = bech32::decode(text.trim_start_matches("nostr:")).ok()?;
    if prefix.as_str() == bare {
        return data.try_into().ok();
    }
    tlv_field(&data, 0)
        .filter(|_| prefix.as_str() == tlv)?
        .try_into()
        .ok()
}

pub(super) fn tlv_field(mut rest: &[u8], wanted: u8) -> Option<&[u8]> {
    while let [field, length, tail @ ..] = rest {
        let (value, tail) = tail.split_at_checked(usize::from(*length))?;
        if *field == wanted {
            return Some(value);
        }
        rest = tail;
    }
    None
}

/// Normalizes host bits and IPv4-mapped addresses, so that each network has one spelling.
fn network(text: &str) -> Option<IpNet> {
    let host = text.parse::<IpAddr>().map(IpNet::from);
    let net = host.or_else(|_| text.parse()).ok()?.trunc();
    match (net, net.addr().to_canonical()) {
        (IpNet::V6(_), v4 @ IpAddr::V4(_)) => {
            IpNet::new(v4, net.prefix_len().checked_sub(96)?).ok()
        }
        _ => Some(net),
    }
}

#[cfg(test)]
mod tests {
    use bech32::{Bech32, Hrp};

    use super::*;

    fn normal(category: Category, text: &str) -> Option<String> {
        Some(Subject::parse(category, text).ok()?.to_string())
    }

    #[test]
    fn ids_are_read_as_clients_show_them() {
        let encode = |hrp, data: &[u8]| bech32::encode::<Bech32>(Hrp::parse(hrp).unwrap(), data);
        let id = |hrp, data: &[u8]| normal(Category::Event, &encode(hrp, data).unwrap());
        let after_a_relay = [&[1, 1, b'x', 0, 32][..], &[0xab; 32]].concat();
        assert_eq!(id("note", &[0xab; 32]), Some("ab".repeat(32)));
        assert_eq!(id("nevent", &after_a_relay), Some("ab".repeat(32)));
        assert_eq!(id("nevent", &after_a_relay[..20]), None);
        assert_eq!(id("npub", &[0xab; 32]), None);
    }

    #[test]
    fn a_network_has_one_spelling() {
        for (text, expected) in [
            ("192.0.2.7/24", "192.0.2.0/24"),
            ("::ffff:192.0.2.7", "192.0.2.7"),
            ("::ffff:192.0.2.7/120", "192.0.2.0/24"),
            ("2001:DB8::1/64", "2001:db8::/64"),
        ] {
            assert_eq!(normal(Category::Address, text).unwrap(), expected);
        }
    }
}
