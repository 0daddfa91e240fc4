//! Peer addresses in iroh-gossip's `PeerData` encoding.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
};

use iroh::{EndpointAddr, RelayUrl, TransportAddr};
use iroh_gossip::proto::PeerData;

use crate::limit::ADDRESSES_GOSSIPED_MAX;

type Location = (Option<RelayUrl>, BTreeSet<SocketAddr>);

/// Encodes our addresses, preferring public ones. A machine can have a hundred, and messages that
/// list several nodes must still fit a frame.
pub(super) fn encode(own: &EndpointAddr, relay: Option<RelayUrl>) -> PeerData {
    let mut addresses: Vec<SocketAddr> = own.ip_addrs().copied().collect();
    addresses.sort_by_key(|address| !is_public(address.ip()));
    addresses.truncate(ADDRESSES_GOSSIPED_MAX);
    let location: Location = (relay, addresses.into_iter().collect());
    PeerData::new(postcard::to_vec(&location).unwrap_or_default())
}

/// Malformed data yields no addresses.
pub(super) fn decode(advertised: &PeerData) -> Vec<TransportAddr> {
    let location = postcard::from_bytes::<Location>(advertised.as_bytes());
    let (relay, addresses) = location.unwrap_or_default();
    let relay = relay.into_iter().map(TransportAddr::Relay);
    let addresses = addresses.into_iter().map(TransportAddr::Ip);
    relay.chain(addresses).collect()
}

fn is_public(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => !ip.is_private() && !ip.is_link_local() && !ip.is_loopback(),
        IpAddr::V6(ip) => !ip.is_unique_local() && !ip.is_unicast_link_local() && !ip.is_loopback(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id() -> iroh::EndpointId {
        iroh::SecretKey::from_bytes(&[1; 32]).public()
    }

    #[test]
    fn a_location_is_read_back() {
        let relay = TransportAddr::Relay("https://relay.example/".parse().unwrap());
        let address = TransportAddr::Ip("192.0.2.1:4000".parse().unwrap());
        let all = [relay, address];
        let own = EndpointAddr::from_parts(id(), all.clone());
        assert_eq!(decode(&encode(&own, own.relay_urls().next().cloned())), all);
        assert!(decode(&PeerData::new(vec![0xff; 9])).is_empty());
        assert!(!crate::net::is_local(&own));
    }

    #[test]
    fn public_addresses_are_preferred() {
        let private = (0..=200).map(|n| SocketAddr::from(([10, 0, 0, n], 4000)));
        let public = SocketAddr::from(([192, 0, 2, 1], 4000));
        let all = private.chain([public]).map(TransportAddr::Ip);
        let advertised = decode(&encode(&EndpointAddr::from_parts(id(), all), None));
        assert_eq!(advertised.len(), ADDRESSES_GOSSIPED_MAX);
        assert!(advertised.contains(&TransportAddr::Ip(public)));
    }
}
