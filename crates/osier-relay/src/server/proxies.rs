//! Finds a client's address behind trusted reverse proxies (`NOS-226`).

use std::{
    net::{IpAddr, SocketAddr},
    str::FromStr,
};

use hyper::header::{HeaderMap, HeaderValue};
use ipnet::{IpNet, Ipv6Net};

/// Each proxy appends the address of its own client.
const FORWARDED_FOR: &str = "x-forwarded-for";

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Proxies {
    networks: Vec<Network>,
    /// Replaces [`FORWARDED_FOR`].
    header: Option<String>,
}

/// An address such as `127.0.0.1`, or a network such as `10.0.0.0/8`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Network(Ipv6Net);

impl FromIterator<Network> for Proxies {
    fn from_iter<I: IntoIterator<Item = Network>>(networks: I) -> Self {
        Self {
            networks: networks.into_iter().collect(),
            header: None,
        }
    }
}

impl Proxies {
    /// Names the header that carries the client's address.
    #[must_use]
    pub fn with_header(mut self, name: &str) -> Self {
        self.header = Some(name.to_owned());
        self
    }

    pub fn is_empty(&self) -> bool {
        self.networks.is_empty()
    }

    pub(crate) fn contains(&self, ip: IpAddr) -> bool {
        self.networks.iter().any(|network| network.contains(ip))
    }

    /// The last forwarded address that is not a trusted proxy. Earlier ones can be forged.
    pub(crate) fn client(&self, from: IpAddr, headers: &HeaderMap) -> IpAddr {
        if !self.contains(from) {
            return from;
        }
        let header = self.header.as_deref().unwrap_or(FORWARDED_FOR);
        let lines = headers.get_all(header).into_iter().rev();
        let hops = lines.flat_map(|line: &HeaderValue| line.to_str().unwrap_or("").rsplit(','));
        // Stop at a malformed hop: nothing before it can be trusted.
        let mut hops = hops.map_while(|hop| address(hop.trim()));
        hops.find(|ip| !self.contains(*ip)).unwrap_or(from)
    }
}

/// An address, with or without a port.
fn address(text: &str) -> Option<IpAddr> {
    let with_port = |_| text.parse::<SocketAddr>().map(|address| address.ip());
    text.parse().or_else(with_port).ok()
}

impl Network {
    fn contains(&self, ip: IpAddr) -> bool {
        self.0.contains(&mapped(ip.into()))
    }
}

impl FromStr for Network {
    type Err = NotANetwork;

    fn from_str(text: &str) -> Result<Self, NotANetwork> {
        let network = text
            .parse::<IpAddr>()
            .map(IpNet::from)
            .or_else(|_| text.parse());
        network.map(mapped).map(Self).map_err(|_| NotANetwork)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected an address such as 127.0.0.1, or a network such as 10.0.0.0/8")]
pub struct NotANetwork;

/// Maps IPv4 into IPv6, so that both spellings of an address match.
fn mapped(network: IpNet) -> Ipv6Net {
    match network {
        IpNet::V4(v4) => Ipv6Net::new_assert(v4.addr().to_ipv6_mapped(), 96 + v4.prefix_len()),
        IpNet::V6(v6) => v6,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxies(list: &[&str]) -> Proxies {
        list.iter()
            .map(|text| text.parse::<Network>().unwrap())
            .collect()
    }

    fn client(proxies: &Proxies, from: &str, lines: &[&'static str]) -> String {
        let line = |line: &&'static str| {
            let name = hyper::header::HeaderName::from_static(FORWARDED_FOR);
            (name, HeaderValue::from_static(line))
        };
        let mut headers = HeaderMap::new();
        for (name, value) in lines.iter().map(line) {
            headers.append(name, value);
        }
        proxies.client(from.parse().unwrap(), &headers).to_string()
    }

    /// NOS-226.
    #[test]
    fn only_configured_proxies_are_trusted() {
        let header = ["203.0.113.5"];
        let none = Proxies::default();
        assert_eq!(client(&none, "127.0.0.1", &header), "127.0.0.1");
        let near = proxies(&["127.0.0.1"]);
        assert_eq!(client(&near, "127.0.0.1", &header), "203.0.113.5");
        assert_eq!(client(&near, "::ffff:127.0.0.1", &header), "203.0.113.5");
        assert_eq!(client(&near, "198.51.100.7", &header), "198.51.100.7");
        assert_eq!(client(&near, "127.0.0.1", &[]), "127.0.0.1");
    }

    /// NOS-226: a client may send the header too. Proxies append to it.
    #[test]
    fn forged_hops_are_ignored() {
        let proxies = proxies(&["127.0.0.1", "10.0.0.0/8", "2001:db8:1::/48"]);
        let from = |lines: &[&'static str]| client(&proxies, "127.0.0.1", lines);
        assert_eq!(from(&["127.0.0.1, 192.0.2.1, 203.0.113.5"]), "203.0.113.5");
        assert_eq!(from(&["192.0.2.1", "203.0.113.5,10.1.2.3"]), "203.0.113.5");
        assert_eq!(
            from(&["192.0.2.1, [2001:db8::9]:4711, 2001:db8:1::2"]),
            "2001:db8::9"
        );
        assert_eq!(from(&["192.0.2.1, unknown"]), "127.0.0.1");
        assert_eq!(from(&["10.1.1.1"]), "127.0.0.1", "nobody else is named");
    }

    #[test]
    fn networks_match_by_prefix() {
        let contains = |network: &str, ip: &str| {
            let network: Network = network.parse().unwrap();
            network.contains(ip.parse().unwrap())
        };
        assert!(contains("10.0.0.0/8", "10.255.0.1") && !contains("10.0.0.0/8", "11.0.0.1"));
        assert!(contains("10.1.2.3/8", "10.0.0.1") && !contains("10.1.2.3", "10.1.2.4"));
        assert!(contains("0.0.0.0/0", "192.0.2.1") && !contains("0.0.0.0/0", "2001:db8::1"));
        assert!(contains("::/0", "2001:db8::1") && contains("fd00::/8", "fd12::1"));
        for text in [
            "",
            "localhost",
            "10.0.0.0/33",
            "10.0.0.0/-1",
            "::1/129",
            "10.0.0.0/",
        ] {
            assert_eq!(text.parse::<Network>(), Err(NotANetwork), "{text}");
        }
    }
}
