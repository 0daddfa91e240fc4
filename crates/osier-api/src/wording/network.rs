//! Describes why a provider's addresses may be out of reach.

use std::net::{IpAddr, SocketAddr};

use osier::internal::RelayUse;

use super::sentence;

/// A node that has reached a provider before is told only what is certain to matter: mostly, the
/// provider is just away.
pub(super) fn obstacle(
    name: &str,
    addresses: &[String],
    own: &RelayUse,
    is_newcomer: bool,
) -> Option<String> {
    if cfg!(target_family = "wasm") {
        return without_relay(own).or_else(|| beyond_a_browser(addresses, own));
    }
    let direct = addresses.iter().filter_map(|address| address.parse().ok());
    let direct: Vec<IpAddr> = direct.map(|address: SocketAddr| address.ip()).collect();
    let has_public = direct
        .iter()
        .any(|ip| !ip.is_loopback() && !is_private(*ip));
    let mut relays = addresses
        .iter()
        .filter(|address| address.starts_with("http"));
    let Some(first) = relays.clone().next() else {
        let private = direct.into_iter().find(|ip| is_private(*ip))?;
        return (is_newcomer && !has_public).then(|| {
            sentence(&format!(
                "{name} has only private addresses, such as {private}, so from another network it \
                 needs `announce_p2p` or an iroh relay (`iroh_relay.serve`)"
            ))
        });
    };
    if let Some(used) = relays.find(|relay| own.takes_more || own.urls.contains(relay)) {
        return relay_failure(used, own);
    }
    let when = match (has_public, is_newcomer) {
        (false, _) => "From another network,",
        (true, true) => "If a firewall blocks its UDP port,",
        (true, false) => return None,
    };
    Some(format!(
        "{when} {name} is reachable only through the iroh relay {first}: join again with \
         `--use-relay`."
    ))
}

/// Why this node has no relay, if it needs one or has tried one.
pub(super) fn without_relay(own: &RelayUse) -> Option<String> {
    if cfg!(target_family = "wasm") && own.urls.is_empty() {
        let text = "A browser needs an iroh relay, and the ticket names none: get one from a node \
                    with `iroh_relay.serve`.";
        return Some(text.to_owned());
    }
    let failure = own.failure.as_ref().filter(|_| !own.is_connected)?;
    Some(sentence(&format!("this node has no relay: {failure}")))
}

/// A browser cannot dial a provider's direct addresses.
fn beyond_a_browser(addresses: &[String], own: &RelayUse) -> Option<String> {
    if let Some(used) = addresses.iter().find(|address| own.urls.contains(address)) {
        return relay_failure(used, own);
    }
    let text = "A browser reaches an archive only at an iroh relay that its ticket names.";
    Some(text.to_owned())
}

fn relay_failure(used: &str, own: &RelayUse) -> Option<String> {
    if own.is_connected {
        return None;
    }
    let not_yet = || format!("This node is not connected to the iroh relay {used}.");
    Some(without_relay(own).unwrap_or_else(not_yet))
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

    const RELAY: &str = "https://relay.example/";

    fn words(addresses: &[&str], own: &RelayUse, is_newcomer: bool) -> String {
        let addresses: Vec<String> = addresses.iter().map(ToString::to_string).collect();
        obstacle("the owner", &addresses, own, is_newcomer).unwrap_or_default()
    }

    #[test]
    fn private_addresses_lead_a_newcomer_to_the_settings() {
        let own = RelayUse::default();
        let private = ["192.168.1.2:7801", "[fd00::2]:7801"];
        assert!(words(&private, &own, true).contains("announce_p2p"));
        assert_eq!(words(&private, &own, false), "");
        assert_eq!(words(&[private[0], "203.0.113.1:7801"], &own, true), "");
        assert_eq!(words(&["127.0.0.1:7801"], &own, true), "");
    }

    #[test]
    fn an_unused_relay_leads_to_the_flag() {
        let own = RelayUse::default();
        let only_way = words(&["10.0.0.2:7801", RELAY], &own, false);
        assert!(only_way.contains(RELAY) && only_way.contains("`--use-relay`"));
        let public = ["203.0.113.1:7801", RELAY];
        assert!(words(&public, &own, true).starts_with("If a firewall"));
        assert_eq!(words(&public, &own, false), "");
    }

    #[test]
    fn a_used_relay_is_mentioned_only_while_it_fails() {
        let mut own = RelayUse::default();
        own.urls.push(RELAY.to_owned());
        assert!(words(&[RELAY], &own, true).contains("not connected"));
        own.failure = Some("it refuses".to_owned());
        assert!(words(&[RELAY], &own, true).contains("it refuses"));
        own.is_connected = true;
        assert_eq!(words(&[RELAY], &own, true), "");
    }
}
