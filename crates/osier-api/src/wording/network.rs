//! Describes why a provider's addresses may be out of reach.

use std::net::{IpAddr, SocketAddr};

/// Says nothing if there is a public address, or only loopback.
pub(super) fn obstacle(addresses: &[String]) -> Option<String> {
    let direct = addresses.iter().filter_map(|address| address.parse().ok());
    let direct: Vec<IpAddr> = direct.map(|address: SocketAddr| address.ip()).collect();
    if direct
        .iter()
        .any(|ip| !ip.is_loopback() && !is_private(*ip))
    {
        return None;
    }
    if let Some(relay) = addresses.iter().find(|address| address.starts_with("http")) {
        return Some(format!(
            "From another network it is reachable only through the iroh relay {relay}, which this \
             node uses only if `discovery.relays` is set."
        ));
    }
    let private = direct.into_iter().find(|ip| is_private(*ip))?;
    Some(format!(
        "It has only private addresses, such as {private}. From another network it needs a \
         forwarded port in `announce_p2p`, or `discovery.relays` at both ends."
    ))
}

fn is_private(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => {
            // RFC 6598: 100.64.0.0/10 lies behind a carrier's NAT.
            let is_shared = matches!(ip.octets(), [100, 64..=127, ..]);
            ip.is_private() || ip.is_link_local() || is_shared
        }
        IpAddr::V6(ip) => ip.is_unique_local() || ip.is_unicast_link_local(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(addresses: &[&str]) -> String {
        let addresses: Vec<String> = addresses.iter().map(ToString::to_string).collect();
        obstacle(&addresses).unwrap_or_default()
    }

    #[test]
    fn private_addresses_and_relays_lead_to_their_settings() {
        assert!(words(&["192.168.1.2:7801", "[fd00::2]:7801"]).contains("announce_p2p"));
        let relayed = words(&["10.0.0.2:7801", "https://relay.example/"]);
        assert!(relayed.contains("relay.example") && relayed.contains("discovery.relays"));
        assert_eq!(words(&["192.168.1.2:7801", "203.0.113.1:7801"]), "");
        assert_eq!(words(&["127.0.0.1:7801"]), "");
    }
}
