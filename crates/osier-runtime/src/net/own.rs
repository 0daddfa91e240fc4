//! The addresses that this node advertises.

use std::net::SocketAddr;

use osier_core::Ticket;

use super::{RelayUse, Relays, SharedEndpoint};
use crate::config::NodeConfig;

#[derive(Debug)]
pub(crate) struct OwnAddresses {
    endpoint: SharedEndpoint,
    announced: Vec<SocketAddr>,
    relays: Relays,
    listen: SocketAddr,
    is_isolated: bool,
}

impl OwnAddresses {
    pub(super) fn new(endpoint: SharedEndpoint, config: &NodeConfig, relays: Relays) -> Self {
        Self {
            endpoint,
            announced: config.announce.clone(),
            relays,
            listen: config.listen,
            is_isolated: config.is_isolated,
        }
    }

    /// Best first, because a ticket holds only eight: announced addresses, the home relay, other
    /// relays, then direct addresses.
    ///
    /// Only the home relay reaches the node, but iroh picks it after startup and may switch. Peers
    /// dial all addresses at once, so every relay is listed.
    pub(crate) fn texts(&self) -> Vec<String> {
        let now = self.endpoint.addr();
        let announced = self.announced.iter().map(ToString::to_string);
        let relays = self.relays.advertised(&now);
        let relays = relays.iter().map(ToString::to_string);
        let direct = now.ip_addrs().map(ToString::to_string);
        let mut texts = Vec::new();
        for text in announced.chain(relays).chain(direct) {
            if !texts.contains(&text) {
                texts.push(text);
            }
        }
        texts
    }

    /// See [`Relays::adopt`]. The future does not borrow `self`, which is behind a lock.
    pub(crate) fn adopt_relays(
        &self,
        ticket: Ticket,
        is_asked_for: bool,
    ) -> impl Future<Output = ()> + use<> {
        let relays = self.relays.clone();
        let endpoint = self.endpoint.clone();
        let is_isolated = self.is_isolated;
        async move {
            if !is_isolated {
                relays.adopt(&endpoint, &ticket, is_asked_for).await;
            }
        }
    }

    pub(crate) fn relay_use(&self) -> RelayUse {
        self.relays.report(&self.endpoint)
    }

    /// The bound socket of the configured IP family. Its IP may be unspecified.
    pub(crate) fn socket(&self) -> Option<SocketAddr> {
        self.endpoint.socket_for(self.listen)
    }

    /// Drops the closed endpoint, and waits until its ports are free.
    pub(crate) async fn release(self) {
        self.endpoint.release().await;
    }
}

#[cfg(test)]
mod tests {
    use osier_core::testing::secret;

    use super::super::bind;
    use crate::config::{Discovery, NodeConfig};

    #[tokio::test]
    async fn announced_addresses_precede_relays_and_direct_ones() {
        let announced = "203.0.113.5:7779";
        let relay = "http://127.0.0.1:1/";
        let config = NodeConfig::new(secret(1))
            .announce([announced.parse().unwrap()])
            .discovery(Discovery {
                relays: vec![relay.to_owned()],
                ..Discovery::default()
            });
        let bound = bind(&config).await.unwrap();
        let socket = bound.own.socket().unwrap();
        assert!(socket.ip().is_loopback() && socket.port() != 0);
        let texts = [announced, relay, &socket.to_string()].map(str::to_owned);
        assert_eq!(bound.own.texts(), texts);
        // iroh advertises it too.
        let advertised: Vec<_> = bound.endpoint.addr().ip_addrs().copied().collect();
        assert!(
            advertised.contains(&announced.parse().unwrap()),
            "{advertised:?}"
        );
    }
}
