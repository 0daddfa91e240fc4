//! The address book behind iroh's address lookup, for both sessions and gossip.
//!
//! iroh's `MemoryLookup` is not used because it panics if the clock is before 1970.
//!
//! An address is either `ip:port` or the URL of an iroh relay. Two nodes behind NAT can meet only
//! if one knows the other's relay, so tickets name relays. A node advertises its announced
//! addresses, then all its configured relays, then its direct addresses (see `own`). Naming only
//! the home relay would delay tickets and let them go stale, because iroh picks it after starting
//! and may change it. Public DNS would add a third party that both sides must enable.
//!
//! A dialler tries all addresses at once, and each wrong relay costs a connection for a minute. So
//! `relays` decides which of them are contacted, whatever a ticket says.

use std::{
    collections::{BTreeMap, VecDeque},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::Arc,
};

use futures_util::stream;
use iroh::{
    EndpointAddr, EndpointId, RelayUrl, TransportAddr,
    address_lookup::{AddressLookup, EndpointData, EndpointInfo, Error, Item},
};
use n0_future::boxed::BoxStream;
use osier_core::NodeId;
use osier_session::PeerAddress;
use parking_lot::Mutex;

use super::{Relays, node_id};
use crate::limit::{
    ADDRESSES_GOSSIPED_MAX, ADDRESSES_NAMED_MAX, ADDRESSES_SEEN_MAX, PEERS_REMEMBERED_MAX,
};

/// Name of this source of addresses in iroh's log.
const PROVENANCE: &str = "osier";

/// Cloud metadata services. A topic member must not be able to direct our packets there.
const CLOUD_METADATA: [IpAddr; 2] = [
    IpAddr::V4(Ipv4Addr::new(169, 254, 169, 254)),
    IpAddr::V6(Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254)),
];

#[derive(Debug, Clone, Default)]
pub(crate) struct AddressBook {
    entries: Arc<Mutex<Entries>>,
    relays: Relays,
}

/// Gossiped addresses are untrusted and stored separately, so they cannot evict the others.
#[derive(Debug, Default)]
struct Entries {
    known: Peers,
    gossiped: Peers,
}

#[derive(Debug, Default)]
struct Peers {
    known: BTreeMap<NodeId, Known>,
    /// Least recently updated first.
    order: VecDeque<NodeId>,
}

/// A peer's addresses, newest last. Every session adds the ticket's possibly stale addresses again,
/// so observed ones have their own list.
#[derive(Debug, Default)]
struct Known {
    named: VecDeque<TransportAddr>,
    seen: VecDeque<TransportAddr>,
    gossiped: VecDeque<TransportAddr>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AddressSource {
    /// From a ticket or a setting.
    Named,
    /// The source of an inbound connection.
    Seen,
    /// Advertised by a topic member.
    Gossiped,
}

/// Neither a usable `ip:port` nor a relay URL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AddressInvalid;

impl AddressBook {
    pub(crate) fn new(relays: Relays) -> Self {
        Self {
            entries: Arc::default(),
            relays,
        }
    }

    pub(crate) fn relays(&self) -> &Relays {
        &self.relays
    }

    /// Adds an address from a ticket or a setting.
    pub(crate) fn add_text(&self, peer: NodeId, text: &str) -> Result<(), AddressInvalid> {
        let address = parse(text)?;
        if matches!(address, TransportAddr::Ip(at) if !can_be_a_peer(at)) {
            return Err(AddressInvalid);
        }
        self.entries
            .lock()
            .known
            .add(peer, address, AddressSource::Named);
        Ok(())
    }

    /// Adds addresses given best first, skipping invalid ones.
    pub(crate) fn add_all(&self, peer: NodeId, addresses: &[String]) {
        for address in addresses.iter().rev() {
            if self.add_text(peer, address).is_err() {
                tracing::debug!(%address, "ignoring an invalid peer address");
            }
        }
    }

    pub(crate) fn add_seen(&self, peer: NodeId, at: SocketAddr) {
        let at = TransportAddr::Ip(at);
        self.entries.lock().known.add(peer, at, AddressSource::Seen);
    }

    pub(crate) fn add_gossiped(
        &self,
        peer: NodeId,
        addresses: impl IntoIterator<Item = TransportAddr>,
        is_local: bool,
    ) {
        let addresses = addresses
            .into_iter()
            .filter(|address| is_dialable(address, is_local));
        let mut entries = self.entries.lock();
        for address in addresses.take(ADDRESSES_GOSSIPED_MAX) {
            entries.gossiped.add(peer, address, AddressSource::Gossiped);
        }
    }

    fn addresses(&self, peer: NodeId) -> Vec<TransportAddr> {
        let entries = self.entries.lock();
        let sources = [&entries.known, &entries.gossiped];
        let known = sources
            .into_iter()
            .filter_map(|peers| peers.known.get(&peer));
        known.flat_map(Known::all).cloned().collect()
    }
}

impl AddressLookup for AddressBook {
    fn resolve(&self, peer: EndpointId) -> Option<BoxStream<Result<Item, Error>>> {
        let named = self.addresses(node_id(peer)).into_iter();
        let addresses: Vec<TransportAddr> = named
            .filter_map(|address| self.relays.route(address))
            .collect();
        if addresses.is_empty() {
            return None;
        }
        let info = EndpointInfo::from_parts(peer, EndpointData::new(addresses));
        let item = Item::new(info, PROVENANCE, None);
        Some(Box::pin(stream::iter([Ok(item)])))
    }
}

impl Known {
    fn all(&self) -> impl Iterator<Item = &TransportAddr> {
        self.named.iter().chain(&self.seen).chain(&self.gossiped)
    }
}

impl Peers {
    fn add(&mut self, peer: NodeId, address: TransportAddr, source: AddressSource) {
        let known = self.known.entry(peer).or_default();
        match source {
            AddressSource::Named => push_recent(&mut known.named, address, ADDRESSES_NAMED_MAX),
            AddressSource::Seen => push_recent(&mut known.seen, address, ADDRESSES_SEEN_MAX),
            AddressSource::Gossiped => {
                push_recent(&mut known.gossiped, address, ADDRESSES_GOSSIPED_MAX);
            }
        }
        if self.order.back() != Some(&peer) {
            self.order.retain(|other| *other != peer);
            self.order.push_back(peer);
        }
        self.evict_over(PEERS_REMEMBERED_MAX);
    }

    fn evict_over(&mut self, max: usize) {
        while self.order.len() > max {
            if let Some(oldest) = self.order.pop_front() {
                self.known.remove(&oldest);
            }
        }
    }
}

/// Whether the node has only loopback addresses.
pub(crate) fn is_local(own: &EndpointAddr) -> bool {
    own.ip_addrs().all(|address| address.ip().is_loopback())
}

/// Filters addresses learnt through peer exchange.
pub(crate) fn retain_dialable(advertised: &mut [PeerAddress], is_local: bool) {
    for peer in advertised {
        let dialable =
            |text: &String| parse(text).is_ok_and(|address| is_dialable(&address, is_local));
        peer.addresses.retain(dialable);
    }
}

/// Whether to dial a second-hand address. Link-local and loopback addresses differ in meaning
/// between machines, so loopback is allowed only if this node [`is_local`].
fn is_dialable(address: &TransportAddr, is_local: bool) -> bool {
    let TransportAddr::Ip(at) = address else {
        return true;
    };
    let ip = at.ip().to_canonical();
    can_be_a_peer(*at) && !is_link_local(ip) && (is_local || !ip.is_loopback())
}

pub(super) fn can_be_a_peer(at: SocketAddr) -> bool {
    let ip = at.ip().to_canonical();
    let is_broadcast = ip == IpAddr::V4(Ipv4Addr::BROADCAST);
    at.port() != 0
        && !ip.is_unspecified()
        && !ip.is_multicast()
        && !is_broadcast
        && !CLOUD_METADATA.contains(&ip)
}

fn is_link_local(ip: IpAddr) -> bool {
    match ip.to_canonical() {
        IpAddr::V4(ip) => ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    }
}

/// Moves or appends `address` to the back, evicting the front beyond `max`.
fn push_recent(addresses: &mut VecDeque<TransportAddr>, address: TransportAddr, max: usize) {
    if addresses.back() == Some(&address) {
        return;
    }
    addresses.retain(|other| *other != address);
    addresses.push_back(address);
    if addresses.len() > max {
        addresses.pop_front();
    }
}

fn parse(text: &str) -> Result<TransportAddr, AddressInvalid> {
    if let Ok(address) = text.parse::<SocketAddr>() {
        return Ok(TransportAddr::Ip(address));
    }
    let relay = text.parse::<RelayUrl>().map_err(|_| AddressInvalid)?;
    Ok(TransportAddr::Relay(relay))
}

#[cfg(test)]
mod tests {
    use futures_util::StreamExt;
    use osier_core::testing::secret;

    use super::*;
    use crate::net::endpoint_id;

    fn at(port: u16) -> TransportAddr {
        TransportAddr::Ip(([127, 0, 0, 1], port).into())
    }

    fn ip(text: &str) -> TransportAddr {
        TransportAddr::Ip(text.parse().unwrap())
    }

    #[test]
    fn an_old_ticket_does_not_evict_an_observed_address() {
        let book = AddressBook::default();
        let peer = secret(1).node_id();
        book.add_seen(peer, ([127, 0, 0, 1], 99).into());
        for port in (1..=8).chain([98, 1]) {
            book.add_text(peer, &format!("127.0.0.1:{port}")).unwrap();
        }
        let known = book.addresses(peer);
        assert!(
            known.contains(&at(98)) && known.contains(&at(99)),
            "{known:?}"
        );
    }

    #[test]
    fn the_last_addresses_are_kept_and_the_oldest_peer_is_forgotten() {
        let mut peers = Peers::default();
        let a = secret(1).node_id();
        let b = secret(2).node_id();
        for port in 1..=20 {
            peers.add(a, at(port), AddressSource::Seen);
        }
        let known: Vec<_> = peers.known[&a].all().collect();
        assert_eq!(known.len(), ADDRESSES_SEEN_MAX);
        assert_eq!(known.last(), Some(&&at(20)));
        peers.add(b, at(20), AddressSource::Seen);
        peers.evict_over(2);
        assert!(peers.known.contains_key(&a));
        peers.evict_over(1);
        assert!(!peers.known.contains_key(&a) && peers.known.contains_key(&b));
    }

    #[test]
    fn addresses_and_relays_are_read_and_the_rest_is_refused() {
        let book = AddressBook::default();
        let peer = secret(1).node_id();
        assert_eq!(book.add_text(peer, "127.0.0.1:4000"), Ok(()));
        assert_eq!(book.add_text(peer, "https://relay.example/"), Ok(()));
        let no_peer = [
            "somewhere",
            "0.0.0.0:4000",
            "[::]:4000",
            "192.0.2.1:0",
            "224.0.0.251:5353",
            "[ff02::fb]:5353",
            "255.255.255.255:4000",
            "169.254.169.254:80",
            "[::ffff:169.254.169.254]:80",
            "[fd00:ec2::254]:80",
        ];
        for text in no_peer {
            assert_eq!(book.add_text(peer, text), Err(AddressInvalid), "{text}");
        }
        assert_eq!(book.addresses(peer).len(), 2);
    }

    #[test]
    fn gossiped_local_addresses_are_ignored() {
        let book = AddressBook::default();
        let peer = secret(1).node_id();
        let advertised = [
            "127.0.0.1:22",
            "[::1]:22",
            "[::ffff:127.0.0.1]:22",
            "169.254.1.1:80",
            "[fe80::1]:80",
            "224.0.0.1:80",
            "192.0.2.1:4000",
        ];
        let mut in_session = [PeerAddress {
            node: peer,
            addresses: advertised.map(str::to_owned).into(),
            age_secs: 0,
        }];
        retain_dialable(&mut in_session, false);
        assert_eq!(in_session[0].addresses, ["192.0.2.1:4000"]);
        book.add_gossiped(peer, advertised.map(ip), false);
        assert_eq!(book.addresses(peer), [ip("192.0.2.1:4000")]);
        book.add_gossiped(peer, [ip("127.0.0.1:4000")], true);
        assert_eq!(book.addresses(peer).len(), 2);
    }

    /// A flood of gossiped peers must not evict a ticket's address.
    #[test]
    fn gossiped_addresses_have_their_own_limit() {
        let book = AddressBook::default();
        let peer = secret(1).node_id();
        book.add_text(peer, "127.0.0.1:4000").unwrap();
        for n in 0..=PEERS_REMEMBERED_MAX as u64 {
            let mut id = [7; 32];
            id[..8].copy_from_slice(&n.to_le_bytes());
            book.add_gossiped(NodeId::from_bytes(id), [ip("192.0.2.1:4000")], false);
        }
        assert_eq!(book.addresses(peer).len(), 1);
        assert_eq!(
            book.entries.lock().gossiped.known.len(),
            PEERS_REMEMBERED_MAX
        );
    }

    /// iroh's own lookup timestamps its entries, and panics if the clock is before 1970.
    #[tokio::test]
    async fn a_lookup_does_not_read_the_clock() {
        let book = AddressBook::default();
        let peer = secret(1).node_id();
        let id = endpoint_id(peer).unwrap();
        assert!(book.resolve(id).is_none());
        book.add_text(peer, "127.0.0.1:4000").unwrap();
        let found = book.resolve(id).unwrap().next().await.unwrap().unwrap();
        assert_eq!(found.last_updated(), None);
        assert_eq!(found.ip_addrs().count(), 1);
    }
}
