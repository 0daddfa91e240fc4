//! Admits inbound connections by source address and dispatches them by protocol.
//!
//! iroh's `Router` is not used because it stops permanently when a handler panics.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv6Addr},
    sync::Arc,
};

use iroh::{
    Endpoint,
    endpoint::{Incoming, IncomingAddr},
};
use osier_core::NodeId;
use osier_session::{Hello, Refuse};
use osier_sync::{AdmitSession, AskId};
use osier_task::timeout;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::{Connections, Protocol, node_id, session::SessionCommand};
use crate::{
    gossip::Swarms,
    limit::{
        CONNECTIONS_ACCEPTED_MAX, CONNECTIONS_PER_ADDRESS_MAX, CONNECTIONS_RELAYED_MAX,
        HELLO_TIMEOUT, UNVERIFIED_SHARE,
    },
};

/// An inbound session request awaiting the engine's decision.
#[derive(Debug)]
pub(crate) struct SessionRequest {
    pub(crate) id: AskId,
    /// Authenticated by the connection.
    pub(crate) peer: NodeId,
    /// Exported from the connection's key exchange.
    pub(crate) binding: [u8; 32],
    pub(crate) hello: Box<Hello>,
    pub(crate) roster: Option<osier_core::RecordHash>,
    pub(crate) decide: oneshot::Sender<Decision>,
}

#[derive(Debug)]
pub(crate) enum Decision {
    Grant {
        grant: Box<AdmitSession>,
        commands: mpsc::Receiver<SessionCommand>,
    },
    Refuse(Refuse),
}

/// Accepts connections until the endpoint closes or loses its sockets.
#[derive(Debug)]
pub(crate) struct Acceptor {
    connections: Arc<Connections>,
    swarms: Swarms,
    admission: Admission,
}

impl Acceptor {
    pub(crate) fn new(connections: Arc<Connections>, swarms: Swarms) -> Self {
        Self {
            connections,
            swarms,
            admission: Admission::default(),
        }
    }

    pub(crate) async fn run(self) {
        let acceptor = &Arc::new(self);
        let accept = |endpoint| async move {
            tokio::select! {
                () = acceptor.accept_all(&endpoint) => {}
                () = super::socket::lost(&endpoint) => {}
            }
        };
        acceptor.connections.endpoint().with(accept).await;
    }

    async fn accept_all(self: &Arc<Self>, endpoint: &Endpoint) {
        while let Some(incoming) = endpoint.accept().await {
            self.connections.net().pacer.turn().await;
            let origin = Origin::of(&incoming);
            let is_verified = incoming.remote_addr_validated();
            let permit = match self.admission.admit(origin, is_verified) {
                AdmissionDecision::Admit(permit) => permit,
                AdmissionDecision::Verify => {
                    // Fails only if the address is already validated.
                    let _ = incoming.retry();
                    continue;
                }
                AdmissionDecision::Refuse => {
                    self.connections.net().counters.connections_refused.one();
                    incoming.refuse();
                    continue;
                }
            };
            let connections = Arc::clone(self);
            let task = async move { connections.handshake(incoming, permit).await };
            self.connections.net().tasks.spawn(task);
        }
    }

    async fn handshake(&self, incoming: Incoming, permit: ConnectionPermit) {
        let seen = match incoming.remote_addr() {
            IncomingAddr::Ip(address) => Some(address),
            _ => None,
        };
        let Ok(accepting) = incoming.accept() else {
            return;
        };
        let connection = match timeout(HELLO_TIMEOUT, accepting).await {
            Ok(Ok(connection)) => connection,
            Ok(Err(error)) => return tracing::debug!(%error, "handshake failed"),
            Err(_) => return tracing::debug!("handshake took too long"),
        };
        let net = self.connections.net();
        net.counters.connections_accepted.one();
        let peer = node_id(connection.remote_id());
        if let Some(address) = seen {
            self.connections.book().add_seen(peer, address);
        }
        match Protocol::of(&connection) {
            Protocol::Sync => self.connections.adopt(connection, Some(permit)),
            Protocol::Gossip => self.swarms.accept(connection, permit),
        }
    }
}

/// The key under which connections are counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Origin {
    /// An IPv4 address, or an IPv6 /64 (one customer's allocation).
    Network(IpAddr),
    /// All relayed peers count together, because node ids are free to create.
    Relay,
}

impl Origin {
    fn of(incoming: &Incoming) -> Self {
        match incoming.remote_addr() {
            IncomingAddr::Ip(address) => Self::network(address.ip()),
            _ => Self::Relay,
        }
    }

    fn network(ip: IpAddr) -> Self {
        Self::Network(match ip.to_canonical() {
            IpAddr::V6(ip) => Ipv6Addr::from_bits(ip.to_bits() & !u128::from(u64::MAX)).into(),
            ip @ IpAddr::V4(_) => ip,
        })
    }

    fn max(self) -> usize {
        match self {
            Self::Network(_) => CONNECTIONS_PER_ADDRESS_MAX,
            Self::Relay => CONNECTIONS_RELAYED_MAX,
        }
    }
}

/// Counts accepted connections, so that one origin cannot use up what others need.
#[derive(Debug, Clone, Default)]
struct Admission {
    counts: Arc<Mutex<Counts>>,
}

#[derive(Debug, Default)]
struct Counts {
    all: usize,
    by_origin: BTreeMap<Origin, usize>,
}

#[derive(Debug)]
enum AdmissionDecision {
    Admit(ConnectionPermit),
    /// The address may be spoofed: send a QUIC retry.
    Verify,
    Refuse,
}

/// Counts against the connection limits until dropped.
#[derive(Debug)]
pub(crate) struct ConnectionPermit {
    admission: Admission,
    origin: Origin,
}

impl Admission {
    /// A first packet's IP address can be spoofed, so unvalidated ones get only part of each limit.
    ///
    /// A relay has authenticated the sender, and a QUIC retry would only add a risk. noq draws its connection id from 24 bits
    /// without looking for a collision, which loses about one dial in 400 for each thousand open connections.
    fn admit(&self, origin: Origin, is_verified: bool) -> AdmissionDecision {
        let mut counts = self.counts.lock();
        let of_origin = counts.by_origin.get(&origin).copied().unwrap_or_default();
        let is_over = |share: usize| {
            counts.all >= CONNECTIONS_ACCEPTED_MAX / share || of_origin >= origin.max() / share
        };
        if !is_verified && origin != Origin::Relay && is_over(UNVERIFIED_SHARE) {
            return AdmissionDecision::Verify;
        }
        if is_over(1) {
            return AdmissionDecision::Refuse;
        }
        counts.all += 1;
        counts.by_origin.insert(origin, of_origin + 1);
        AdmissionDecision::Admit(ConnectionPermit {
            admission: self.clone(),
            origin,
        })
    }

    fn release(&self, origin: Origin) {
        let mut counts = self.counts.lock();
        assert!(counts.all > 0, "every place was counted");
        counts.all -= 1;
        if let Some(count) = counts.by_origin.get_mut(&origin) {
            *count -= 1;
            if *count == 0 {
                counts.by_origin.remove(&origin);
            }
        }
    }
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        self.admission.release(self.origin);
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn from(ip: &str) -> Origin {
        Origin::network(ip.parse().unwrap())
    }

    fn admit(admission: &Admission, origin: Origin) -> Option<ConnectionPermit> {
        match admission.admit(origin, true) {
            AdmissionDecision::Admit(permit) => Some(permit),
            _ => None,
        }
    }

    #[test]
    fn one_address_cannot_take_all_permits() {
        let admission = Admission::default();
        let greedy = from("192.0.2.1");
        let other = from("192.0.2.2");
        let mut permits: Vec<_> = (0..CONNECTIONS_PER_ADDRESS_MAX)
            .map(|_| admit(&admission, greedy).unwrap())
            .collect();
        assert!(admit(&admission, greedy).is_none());
        assert!(admit(&admission, other).is_some());
        permits.pop();
        assert!(admit(&admission, greedy).is_some());
        permits.clear();
        assert!(admission.counts.lock().by_origin.is_empty());
    }

    #[test]
    fn one_network_of_ipv6_counts_as_one_address() {
        assert_eq!(from("2001:db8::1"), from("2001:db8::ffff:0:0:1"));
        assert_ne!(from("2001:db8::1"), from("2001:db8:0:1::1"));
        assert_eq!(from("::ffff:192.0.2.1"), from("192.0.2.1"));
    }

    /// The address of a first packet may be forged.
    #[test]
    fn spoofed_addresses_cannot_take_all_permits() {
        let admission = Admission::default();
        let forged = (0..).map(|n: u32| Origin::Network(IpAddr::V4(n.into())));
        let mut permits = Vec::new();
        for origin in forged.take(CONNECTIONS_ACCEPTED_MAX) {
            if let AdmissionDecision::Admit(permit) = admission.admit(origin, false) {
                permits.push(permit);
            }
        }
        assert_eq!(permits.len(), CONNECTIONS_ACCEPTED_MAX / UNVERIFIED_SHARE);
        let peer = from("192.0.2.1");
        assert_matches!(admission.admit(peer, false), AdmissionDecision::Verify);
        assert!(admit(&admission, peer).is_some());
    }

    /// Spoofed packets must not lock out the real owner of an address.
    #[test]
    fn spoofing_an_address_does_not_block_its_owner() {
        let admission = Admission::default();
        let peer = from("192.0.2.1");
        let mut permits = Vec::new();
        while let AdmissionDecision::Admit(permit) = admission.admit(peer, false) {
            permits.push(permit);
        }
        assert!(permits.len() < CONNECTIONS_PER_ADDRESS_MAX);
        assert!(admit(&admission, peer).is_some());
    }

    #[test]
    fn a_relayed_peer_is_never_sent_a_retry() {
        let admission = Admission::default();
        let mut permits = Vec::new();
        while let AdmissionDecision::Admit(permit) = admission.admit(Origin::Relay, false) {
            permits.push(permit);
        }
        assert_eq!(permits.len(), CONNECTIONS_RELAYED_MAX);
    }

    #[test]
    fn relays_cannot_take_all_permits() {
        let admission = Admission::default();
        let permits: Vec<_> = std::iter::from_fn(|| admit(&admission, Origin::Relay)).collect();
        assert_eq!(permits.len(), CONNECTIONS_RELAYED_MAX);
        assert!(admit(&admission, from("192.0.2.1")).is_some());
    }
}
