//! Which iroh relays this node contacts.
//!
//! iroh connects to any relay that an address lookup returns, so every lookup passes through
//! [`Relays::route`]. The node contacts:
//!
//! - its own relay, the configured ones, and those of tickets that it was told to use. One of these
//!   becomes its home relay, where it waits to be dialled.
//! - a limited number of other nodes' relays, but only if relays are configured.
//!
//! A node may be unable to reach the public URL of its own relay. So iroh knows that relay only by a
//! local URL, other nodes know it only by the public one, and this module translates.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use iroh::{
    EndpointAddr, RelayConfig, RelayMap, RelayUrl, TransportAddr, Watcher, endpoint::RelayStatus,
};
use osier_core::{NodeId, Ticket};
use osier_session::{
    PeerAddress,
    limit::{ADDRESS_BYTES_MAX, PEERS_SHARED_MAX},
};
use parking_lot::Mutex;
use tokio::sync::watch;

use super::{SharedEndpoint, address::can_be_a_peer};
use crate::{
    config::Discovery,
    error::NodeError,
    limit::{RELAY_FAILURE_CHARS_MAX, RELAYS_OF_PEERS_MAX, RELAYS_OF_TICKETS_MAX},
};

#[derive(Debug, Clone, Default)]
pub(crate) struct Relays {
    inner: Arc<Inner>,
}

/// Which iroh relays a node uses, and whether it is connected to one.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RelayUse {
    /// The relays that the node uses so far.
    pub urls: Vec<String>,
    /// Whether it would also use a further relay that a peer names.
    pub takes_more: bool,
    /// Whether it is connected to its home relay.
    pub is_connected: bool,
    /// Why its last attempt to connect there failed, as a clause that names the relay.
    pub failure: Option<String>,
}

#[derive(Debug, Default)]
struct Inner {
    own: Option<Own>,
    configured: Vec<RelayUrl>,
    uses_all_tickets: bool,
    /// Only grows, because iroh stays connected to a home relay that is taken out of its map.
    of_tickets: watch::Sender<Vec<RelayUrl>>,
    of_peers: Mutex<BTreeSet<RelayUrl>>,
    /// iroh forgets a failure while it retries, which would make a status flicker.
    failure: Mutex<Option<String>>,
}

#[derive(Debug)]
struct Own {
    public: RelayUrl,
    local: RelayUrl,
}

impl Relays {
    pub(crate) fn new(discovery: &Discovery) -> Result<Self, NodeError> {
        let mut own = None;
        if let Some(relay) = &discovery.own_relay {
            own = Some(Own {
                public: read(&relay.public_url)?,
                local: read(&relay.local_url)?,
            });
        }
        let configured = discovery.relays.iter().map(|text| read(text));
        let inner = Inner {
            own,
            configured: configured.collect::<Result<_, _>>()?,
            uses_all_tickets: discovery.ticket_relays,
            ..Inner::default()
        };
        Ok(Self {
            inner: Arc::new(inner),
        })
    }

    /// The candidates for the home relay. A node that serves a relay stays at that one.
    pub(crate) fn map(&self) -> RelayMap {
        if let Some(own) = &self.inner.own {
            return without_address_discovery(own.local.clone()).into();
        }
        let map: RelayMap = self.inner.configured.iter().cloned().collect();
        for url in self.inner.of_tickets.borrow().iter() {
            map.insert(
                url.clone(),
                Arc::new(without_address_discovery(url.clone())),
            );
        }
        map
    }

    /// The candidates that a network can cut off.
    pub(super) fn remote_homes(&self) -> Vec<RelayUrl> {
        match self.inner.own {
            Some(_) => Vec::new(),
            None => self.map().urls(),
        }
    }

    /// Starts to use the relays that a ticket names, if the topic or the node is set to.
    pub(crate) async fn adopt(
        &self,
        endpoint: &SharedEndpoint,
        ticket: &Ticket,
        is_asked_for: bool,
    ) {
        if !is_asked_for && !self.inner.uses_all_tickets {
            return;
        }
        for url in ticket.bootstrap().filter_map(|(_, text)| parse(text)) {
            if self.add(&url) && self.inner.own.is_none() {
                let config = &Arc::new(without_address_discovery(url));
                let insert = |current: iroh::Endpoint| async move {
                    current
                        .insert_relay(config.url.clone(), Arc::clone(config))
                        .await
                };
                endpoint.with(insert).await;
            }
        }
    }

    /// Returns whether the relay is new.
    fn add(&self, url: &RelayUrl) -> bool {
        if self.is_chosen(url) {
            return false;
        }
        self.inner.of_tickets.send_if_modified(|urls| {
            if urls.len() >= RELAYS_OF_TICKETS_MAX {
                tracing::warn!(
                    %url,
                    "a ticket's iroh relay is not used: {RELAYS_OF_TICKETS_MAX} others are in use"
                );
                return false;
            }
            urls.push(url.clone());
            true
        })
    }

    fn is_chosen(&self, url: &RelayUrl) -> bool {
        let inner = &self.inner;
        inner.own.as_ref().is_some_and(|own| own.public == *url)
            || inner.configured.contains(url)
            || inner.of_tickets.borrow().contains(url)
    }

    /// Whether the node would dial a peer through this relay.
    fn uses(&self, url: &RelayUrl) -> bool {
        if self.is_chosen(url) {
            return true;
        }
        if self.inner.configured.is_empty() || !can_be_a_relay(url) {
            return false;
        }
        let of_peers = self.inner.of_peers.lock();
        of_peers.len() < RELAYS_OF_PEERS_MAX || of_peers.contains(url)
    }

    /// What iroh should dial for a peer's address. `None` for a relay that is not to be contacted.
    pub(crate) fn route(&self, address: TransportAddr) -> Option<TransportAddr> {
        let TransportAddr::Relay(url) = &address else {
            return Some(address);
        };
        if let Some(own) = &self.inner.own
            && own.public == *url
        {
            return Some(TransportAddr::Relay(own.local.clone()));
        }
        if !self.uses(url) {
            return None;
        }
        if !self.is_chosen(url) {
            self.inner.of_peers.lock().insert(url.clone());
        }
        Some(address)
    }

    /// The URL under which other nodes know a relay that iroh reports.
    pub(crate) fn public(&self, url: &RelayUrl) -> RelayUrl {
        match &self.inner.own {
            Some(own) if own.local == *url => own.public.clone(),
            _ => url.clone(),
        }
    }

    /// The relays at which other nodes may find this one, the present home relay first.
    pub(crate) fn advertised(&self, now: &EndpointAddr) -> Vec<RelayUrl> {
        if let Some(own) = &self.inner.own {
            return vec![own.public.clone()];
        }
        let mut urls: Vec<RelayUrl> = now.relay_urls().cloned().collect();
        let of_tickets = self.inner.of_tickets.borrow();
        for url in self.inner.configured.iter().chain(of_tickets.iter()) {
            if !urls.contains(url) {
                urls.push(url.clone());
            }
        }
        urls
    }

    /// Adds this node's first relay to the peers that it shares in a session.
    pub(crate) fn introduce(&self, me: NodeId, peers: &mut Vec<PeerAddress>) {
        let of_tickets = self.inner.of_tickets.borrow();
        let own = self.inner.own.as_ref().map(|own| &own.public);
        if let Some(url) = own.or(self.inner.configured.first()).or(of_tickets.first())
            && url.as_str().len() <= ADDRESS_BYTES_MAX
        {
            peers.truncate(PEERS_SHARED_MAX - 1);
            peers.push(PeerAddress {
                node: me,
                addresses: vec![url.to_string()],
                age_secs: 0,
            });
        }
    }

    pub(crate) fn report(&self, endpoint: &SharedEndpoint) -> RelayUse {
        let inner = &self.inner;
        let home = endpoint
            .current()
            .and_then(|current| current.home_relay_status().get().into_iter().next());
        let is_connected = home.as_ref().is_some_and(RelayStatus::is_connected);
        let mut failure = inner.failure.lock();
        if is_connected {
            *failure = None;
        } else if let Some(text) = home.and_then(|home| self.describe_failure(&home)) {
            *failure = Some(text);
        }
        let own = inner.own.iter().map(|own| &own.public);
        let mut urls: Vec<RelayUrl> = own.chain(&inner.configured).cloned().collect();
        urls.extend(inner.of_tickets.borrow().iter().cloned());
        let of_peers = inner.of_peers.lock();
        RelayUse {
            urls: urls
                .iter()
                .chain(&*of_peers)
                .map(ToString::to_string)
                .collect(),
            takes_more: !inner.configured.is_empty() && of_peers.len() < RELAYS_OF_PEERS_MAX,
            is_connected,
            failure: failure.clone(),
        }
    }

    fn describe_failure(&self, home: &RelayStatus) -> Option<String> {
        let url = self.public(home.url());
        if let Some(reason) = home.auth_denied_reason() {
            return Some(printable(&format!(
                "the iroh relay {url} refuses this node: {reason}"
            )));
        }
        Some(describe_unreachable(
            &url,
            &format!("{:#}", home.last_error()?),
        ))
    }

    /// iroh reports no failure of a relay that it has not chosen, as one with a bad certificate.
    pub(super) fn note_unreachable(&self, url: &RelayUrl, cause: &str) {
        let mut failure = self.inner.failure.lock();
        failure.get_or_insert_with(|| describe_unreachable(url, cause));
    }

    /// Changes when a ticket adds a relay.
    pub(crate) fn changes(&self) -> watch::Receiver<Vec<RelayUrl>> {
        self.inner.of_tickets.subscribe()
    }
}

fn describe_unreachable(url: &RelayUrl, cause: &str) -> String {
    // A browser hides why a WebSocket has failed.
    if cfg!(target_family = "wasm") {
        return printable(&format!(
            "the iroh relay {url} is off, full or out of reach"
        ));
    }
    printable(&format!("cannot connect to the iroh relay {url}: {cause}"))
}

/// The relay chooses part of this text.
fn printable(text: &str) -> String {
    let letters = text.chars().filter(|letter| !letter.is_control());
    letters.take(RELAY_FAILURE_CHARS_MAX).collect()
}

/// Reads an address that a peer or a ticket has named. `None` unless it is a relay's URL.
pub(crate) fn parse(text: &str) -> Option<RelayUrl> {
    text.parse().ok().filter(can_be_a_relay)
}

fn can_be_a_relay(url: &RelayUrl) -> bool {
    let (Some(host), Some(port)) = (url.host_str(), url.port_or_known_default()) else {
        return false;
    };
    match host.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(ip) => can_be_a_peer(SocketAddr::new(ip, port)),
        Err(_) => true,
    }
}

/// Address discovery needs a UDP port and a certificate, which a built-in relay lacks. iroh would
/// wait three seconds for it before choosing a home relay.
fn without_address_discovery(url: RelayUrl) -> RelayConfig {
    RelayConfig::new(url, None)
}

fn read(text: &str) -> Result<RelayUrl, NodeError> {
    text.parse().map_err(|error| NodeError::Relay {
        text: text.to_owned(),
        cause: format!("{error}"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::OwnRelay;

    fn url(n: usize) -> RelayUrl {
        format!("https://relay-{n}.example/").parse().unwrap()
    }

    fn is_routed(relays: &Relays, url: RelayUrl) -> bool {
        relays.route(TransportAddr::Relay(url)).is_some()
    }

    fn configured() -> Relays {
        let discovery = Discovery {
            relays: vec![url(0).to_string()],
            ..Discovery::default()
        };
        Relays::new(&discovery).unwrap()
    }

    #[test]
    fn a_relay_of_a_ticket_opens_the_way_to_no_other() {
        let relays = Relays::default();
        assert!(!is_routed(&relays, url(1)));
        assert!(relays.add(&url(1)));
        assert!(is_routed(&relays, url(1)));
        assert!(!is_routed(&relays, url(2)));
    }

    #[test]
    fn relays_of_tickets_are_limited() {
        let relays = Relays::default();
        let added = (0..100).filter(|n| relays.add(&url(*n)));
        assert_eq!(added.count(), RELAYS_OF_TICKETS_MAX);
    }

    #[test]
    fn relays_of_peers_are_limited_and_displace_no_chosen_one() {
        let relays = configured();
        let routed = (1..1_000).filter(|n| is_routed(&relays, url(*n)));
        assert_eq!(routed.count(), RELAYS_OF_PEERS_MAX);
        assert!(is_routed(&relays, url(0)) && is_routed(&relays, url(1)));
        assert!(relays.add(&url(999)));
        assert!(is_routed(&relays, url(999)));
    }

    #[test]
    fn a_url_that_cannot_be_a_relay_is_not_routed() {
        let relays = configured();
        for text in ["http://0.0.0.0/", "http://[ff02::fb]/", "file:///relay"] {
            assert_eq!(parse(text), None, "{text}");
            assert!(!is_routed(&relays, text.parse().unwrap()), "{text}");
        }
        assert_eq!(parse("192.0.2.1:4000"), None);
    }

    #[test]
    fn the_own_relay_is_dialled_locally_and_advertised_publicly() {
        let local: RelayUrl = "http://127.0.0.1:4000/".parse().unwrap();
        let discovery = Discovery {
            own_relay: Some(OwnRelay {
                public_url: url(0).to_string(),
                local_url: local.to_string(),
            }),
            ..Discovery::default()
        };
        let relays = Relays::new(&discovery).unwrap();
        let dialled = TransportAddr::Relay(local.clone());
        let routed = relays.route(TransportAddr::Relay(url(0)));
        assert_eq!(routed, Some(dialled.clone()));
        assert_eq!(relays.public(&local), url(0));
        let id = iroh::SecretKey::from_bytes(&[1; 32]).public();
        let now = EndpointAddr::from_parts(id, [dialled]);
        assert_eq!(relays.advertised(&now), [url(0)]);
        assert!(!is_routed(&relays, url(1)));
    }
}
