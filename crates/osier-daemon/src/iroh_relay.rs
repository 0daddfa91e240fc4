//! The built-in iroh relay, as the settings describe it.
//!
//! Its port is bound before the node opens, because the node must know the URL for its tickets.

use std::{
    fs,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::PathBuf,
};

use osier::Osier;
use osier_api::{IrohRelayNumbers, Refused};
use osier_relay::{IrohAccess, IrohRelay, IrohSettings};
use parking_lot::Mutex;
use tokio::net::TcpListener;

use crate::{
    DaemonError, Reporter,
    config::{Config, RelayAccess, http_origin},
    error::Result,
};

/// Where the relay listens if no setting says. It is the default of `listen_relay` too.
const DEFAULT_ADDRESS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 7777);

/// A running iroh relay and its public port.
#[derive(Debug)]
pub(crate) struct ServedRelay {
    pub(crate) relay: IrohRelay,
    /// What tickets name.
    pub(crate) url: String,
    address: SocketAddr,
    /// The port, until the Nostr relay that shares it takes it over.
    shared_port: Mutex<Option<TcpListener>>,
}

impl ServedRelay {
    /// Returns `None` unless `iroh_relay.serve` is set.
    pub(crate) async fn start(reporter: &dyn Reporter, config: &Config) -> Result<Option<Self>> {
        if !config.iroh_relay.serve {
            return Ok(None);
        }
        if config.iroh_relay.access == RelayAccess::Everyone && !config.iroh_relay.nodes.is_empty()
        {
            tracing::warn!(
                "the iroh relay serves everyone; set iroh_relay.access = \"listed\" to serve only iroh_relay.nodes"
            );
        }
        let listen = listen_address(config);
        let failed = |cause| DaemonError::IrohRelay { listen, cause };
        let listener = bind(reporter, config, listen).await.map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        let relay = IrohRelay::start(settings(config)).await.map_err(failed)?;
        let mut shared_port = None;
        if shares_port(config) {
            shared_port = Some(listener);
        } else {
            relay.serve_on(listener);
        }
        Ok(Some(Self {
            relay,
            url: public_url(config, address, interface_addresses),
            address,
            shared_port: Mutex::new(shared_port),
        }))
    }

    pub(crate) fn take_shared_port(&self) -> Option<TcpListener> {
        self.shared_port.lock().take()
    }

    pub(crate) fn numbers(&self) -> IrohRelayNumbers {
        let figures = self.relay.figures();
        let refused = figures.refused.into_iter().map(|(reason, total)| Refused {
            what: "connection".to_owned(),
            reason: reason.to_owned(),
            total,
        });
        IrohRelayNumbers {
            url: self.url.clone(),
            connections: figures.connections,
            forwarded_bytes_total: figures.bytes_forwarded,
            throttled_total: figures.throttled,
            refused: refused.collect(),
        }
    }

    /// Waits until the open node is reachable through the relay, so that its first ticket works.
    pub(crate) async fn admit(&self, osier: &Osier, config: &Config) {
        if let Err(error) = fs::write(port_file(config), self.address.port().to_string()) {
            tracing::warn!(%error, "cannot remember the iroh relay's port: tickets may go stale");
        }
        if !self.relay.admit_own(osier.id()).await {
            tracing::warn!(
                "this node has not yet connected to its own iroh relay; it keeps trying"
            );
        }
    }
}

pub(crate) fn settings(config: &Config) -> IrohSettings {
    let iroh_relay = &config.iroh_relay;
    let proxies = config.relay.proxies.clone();
    IrohSettings {
        access: match iroh_relay.access {
            RelayAccess::Everyone => IrohAccess::Everyone,
            RelayAccess::Listed => IrohAccess::Listed(iroh_relay.nodes.clone()),
        },
        connections_max: iroh_relay.connections_max.get(),
        connections_per_ip_max: iroh_relay.connections_per_ip_max.get(),
        bytes_per_s: iroh_relay.bytes_per_s,
        total_bytes_per_s: iroh_relay.total_bytes_per_s,
        proxies: proxies.with_header(&config.relay.proxy_header),
        ..IrohSettings::unlimited()
    }
}

/// The address that the relay asks for, whose port may be 0.
pub fn listen_address(config: &Config) -> SocketAddr {
    let configured = config.iroh_relay.listen.or(config.listen_relay);
    configured.unwrap_or(DEFAULT_ADDRESS)
}

/// The URL that tickets will name, if the relay gets the port that it asks for.
pub fn expected_url(config: &Config) -> String {
    public_url(config, listen_address(config), interface_addresses)
}

fn shares_port(config: &Config) -> bool {
    config.listen_relay == Some(listen_address(config))
}

/// A node that may choose its port prefers that of its last run, which its tickets name.
async fn bind(
    reporter: &dyn Reporter,
    config: &Config,
    listen: SocketAddr,
) -> std::io::Result<TcpListener> {
    if listen.port() != 0 {
        let is_default = config.iroh_relay.listen.is_none()
            && (config.listen_relay_is_default || config.listen_relay.is_none());
        match TcpListener::bind(listen).await {
            Err(cause) if is_default => reporter.note(&format!(
                "{listen} is taken ({cause}): the relay takes a free port"
            )),
            bound => return bound,
        }
    }
    let last = fs::read_to_string(port_file(config)).unwrap_or_default();
    if let Ok(port) = last.trim().parse::<u16>()
        && let Ok(listener) = TcpListener::bind((listen.ip(), port)).await
    {
        return Ok(listener);
    }
    TcpListener::bind((listen.ip(), 0)).await
}

fn port_file(config: &Config) -> PathBuf {
    config.data_dir.join("relay.port")
}

/// The URL that tickets name for a relay that is bound to `bound`.
fn public_url(
    config: &Config,
    bound: SocketAddr,
    interfaces: impl FnOnce() -> Vec<IpAddr>,
) -> String {
    if let Some(url) = &config.iroh_relay.url {
        return url.clone();
    }
    let mut nostr_urls = config.relay.urls.iter();
    if shares_port(config)
        && let Some(url) = nostr_urls.find_map(|url| http_origin(url.as_str()))
    {
        return url;
    }
    let mut ip = bound.ip();
    if ip.is_unspecified() {
        // An IPv6 socket accepts IPv4 too, but not the other way round.
        let is_served = |other: &IpAddr| other.is_ipv4() || bound.is_ipv6();
        let announced = config.announce_p2p.iter().map(SocketAddr::ip);
        let mut own = interfaces();
        own.sort_by_key(|ip| (is_private(*ip), ip.is_ipv6()));
        let best = announced.chain(own).find(is_served);
        ip = best.unwrap_or(DEFAULT_ADDRESS.ip());
    }
    format!("http://{}/", SocketAddr::new(ip, bound.port()))
}

/// This machine's addresses that mean the same on other machines.
fn interface_addresses() -> Vec<IpAddr> {
    let mut addresses = Vec::new();
    for interface in netdev::interfaces() {
        if interface.is_up() && !interface.is_loopback() {
            addresses.extend(interface.ip_addrs());
        }
    }
    addresses.retain(|ip| match ip {
        IpAddr::V4(ip) => !ip.is_link_local(),
        IpAddr::V6(ip) => !ip.is_unicast_link_local(),
    });
    addresses
}

fn is_private(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => ip.is_private(),
        IpAddr::V6(ip) => ip.is_unique_local(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Flags, Layers};

    fn url(file: &str, bound: &str) -> String {
        let layers = Layers::merge(&Flags::default(), |_| None, Some((file, "osier.toml")));
        let config = Config::from_layers(&layers.unwrap()).unwrap();
        let interfaces = ["10.0.0.2", "2001:db8::1", "192.0.2.1"];
        let interfaces = || interfaces.map(|ip| ip.parse().unwrap()).into();
        public_url(&config, bound.parse().unwrap(), interfaces)
    }

    #[test]
    fn the_url_comes_from_the_most_explicit_setting() {
        assert_eq!(url("", "127.0.0.1:9"), "http://127.0.0.1:9/");
        assert_eq!(url("", "0.0.0.0:9"), "http://192.0.2.1:9/");
        let announced = "announce_p2p = ['203.0.113.5:7779']\n";
        assert_eq!(url(announced, "0.0.0.0:9"), "http://203.0.113.5:9/");
        let nostr = "relay.urls = ['wss://a.example/nostr', 'wss://b.example']\n";
        assert_eq!(url(nostr, "127.0.0.1:9"), "https://b.example/");
        let apart = format!("{nostr}iroh_relay.listen = '127.0.0.1:9'");
        assert_eq!(url(&apart, "127.0.0.1:9"), "http://127.0.0.1:9/");
        let explicit = format!("{nostr}iroh_relay.url = 'https://c.example'");
        assert_eq!(url(&explicit, "127.0.0.1:9"), "https://c.example/");
    }
}
