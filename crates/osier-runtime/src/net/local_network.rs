//! Finds peers on the local network by multicast DNS.
//!
//! The library joins the multicast group only at startup, and logs a warning per query while
//! offline. So it runs only while there is a network, and restarts when our addresses change.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
};

use futures_util::{StreamExt, TryStreamExt, stream::BoxStream};
use iroh::{
    Endpoint, EndpointId,
    address_lookup::{AddressLookup, EndpointData, EndpointInfo, Error, Item},
};
use iroh_mdns_address_lookup::MdnsAddressLookup;
use parking_lot::Mutex;

use super::Relays;
use crate::{config::NodeConfig, error::NodeError};

/// Keeps our nodes apart from other iroh applications on the local network.
const SERVICE: &str = "osier";

pub(super) fn start(
    endpoint: &Endpoint,
    config: &NodeConfig,
    relays: Relays,
) -> Result<(), NodeError> {
    let announced = config.announce.iter().map(SocketAddr::ip);
    let services = endpoint.address_lookup();
    let services = services.map_err(|error| NodeError::Mdns(format!("{error:#}")))?;
    services.add(LocalNetwork::new(endpoint.id(), announced, relays));
    Ok(())
}

#[derive(Debug)]
struct LocalNetwork {
    me: EndpointId,
    /// Configured external addresses, which do not show that a network is up.
    announced: BTreeSet<IpAddr>,
    relays: Relays,
    state: Mutex<MdnsState>,
}

#[derive(Debug, Default)]
struct MdnsState {
    /// The machine's addresses for which the service was started.
    addresses: BTreeSet<IpAddr>,
    service: Option<MdnsAddressLookup>,
}

impl LocalNetwork {
    /// Inactive until the endpoint publishes its addresses.
    fn new(me: EndpointId, announced: impl IntoIterator<Item = IpAddr>, relays: Relays) -> Self {
        Self {
            me,
            announced: announced.into_iter().collect(),
            relays,
            state: Mutex::default(),
        }
    }

    fn start(&self) -> Option<MdnsAddressLookup> {
        MdnsAddressLookup::builder()
            .service_name(SERVICE)
            .build(self.me)
            .inspect_err(|error| {
                let error = format!("{error:#}");
                tracing::warn!(%error, "cannot ask the local network for peers");
            })
            .ok()
    }
}

impl AddressLookup for LocalNetwork {
    /// Called by iroh whenever the node's own addresses change.
    fn publish(&self, own: &EndpointData) {
        let reached_at = own.ip_addrs().map(SocketAddr::ip);
        let of_network = |ip: &IpAddr| !ip.is_loopback() && !self.announced.contains(ip);
        let addresses: BTreeSet<IpAddr> = reached_at.filter(of_network).collect();
        let mut state = self.state.lock();
        if state.addresses != addresses {
            // Leave the multicast group before joining it again.
            state.service = None;
            state.service = if addresses.is_empty() {
                None
            } else {
                self.start()
            };
            state.addresses = addresses;
        }
        if let Some(service) = &state.service {
            service.publish(own);
        }
    }

    fn resolve(&self, peer: EndpointId) -> Option<BoxStream<'static, Result<Item, Error>>> {
        let state = self.state.lock();
        let found = state.service.as_ref()?.resolve(peer)?;
        let relays = self.relays.clone();
        Some(found.map_ok(move |item| routed(&relays, &item)).boxed())
    }
}

/// Anyone on the local network can answer, and name any relay.
fn routed(relays: &Relays, item: &Item) -> Item {
    let named = item.to_endpoint_addr().addrs.into_iter();
    let addresses = named.filter_map(|address| relays.route(address));
    let info = EndpointInfo::from_parts(item.endpoint_id(), EndpointData::new(addresses.collect()));
    Item::new(info, item.provenance(), item.last_updated())
}

#[cfg(test)]
mod tests {
    use iroh::TransportAddr;

    use super::*;

    fn own(addresses: &[&str]) -> EndpointData {
        let addresses = addresses.iter();
        EndpointData::new(
            addresses
                .map(|text| TransportAddr::Ip(text.parse().unwrap()))
                .collect(),
        )
    }

    #[tokio::test]
    async fn mdns_does_not_start_without_a_network() {
        let me = iroh::SecretKey::from_bytes(&[1; 32]).public();
        let announced = "203.0.113.5".parse().unwrap();
        let network = LocalNetwork::new(me, [announced], Relays::default());
        network.publish(&own(&["127.0.0.1:4919", "[::1]:4919", "203.0.113.5:4919"]));
        assert!(network.state.lock().service.is_none());
        assert!(network.resolve(me).is_none());
    }
}
