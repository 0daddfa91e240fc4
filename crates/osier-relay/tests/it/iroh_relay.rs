//! The built-in iroh relay, with iroh's own client.

use std::{assert_matches, net::SocketAddr, num::NonZeroU32, time::Duration};

use futures_util::{SinkExt, StreamExt};
use iroh::{RelayUrl, SecretKey, dns::DnsResolver};
use iroh_relay::{
    client::{Client, ClientBuilder},
    protos::relay::{ClientToRelayMsg, Datagrams, RelayToClientMsg},
    tls::{CaTlsConfig, default_provider},
};
use osier::NodeId;
use osier_relay::{IrohAccess, IrohRelay, IrohSettings, Network, limit};
use tokio::{
    net::TcpListener,
    time::{Instant, sleep, timeout},
};
use tokio_tungstenite::{
    connect_async,
    tungstenite::{Error, client::IntoClientRequest},
};

use crate::support::{PATIENCE, Socket};

/// The key of the serving node.
const OWN: u8 = 1;

const PACKET_BYTES: usize = 32 * 1024;

struct Rig {
    relay: IrohRelay,
    address: SocketAddr,
    own: Client,
}

impl Rig {
    async fn start(set: impl FnOnce(&mut IrohSettings)) -> Self {
        let mut settings = IrohSettings::unlimited();
        set(&mut settings);
        let relay = IrohRelay::start(settings).await.expect("a free port");
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("it is bound");
        relay.serve_on(listener);
        let url = relay.local_url();
        let (is_connected, own) = tokio::join!(relay.admit_own(id(OWN)), connect(&url, OWN));
        assert!(is_connected);
        Self {
            relay,
            address,
            own: own.expect("the serving node is admitted"),
        }
    }

    async fn connect(&self, n: u8) -> Result<Client, String> {
        connect(&format!("http://{}/", self.address), n).await
    }

    /// Upgrades like an iroh client behind a proxy, and proves no id. The error is the HTTP status.
    async fn upgrade(&self, forwarded_for: &'static str) -> Result<Socket, u16> {
        let url = format!("ws://{}/relay", self.address);
        let mut request = url.into_client_request().expect("a URL");
        for (name, value) in [
            ("sec-websocket-protocol", "iroh-relay-v2"),
            ("x-forwarded-for", forwarded_for),
        ] {
            let value = value.parse().expect("a header");
            request.headers_mut().insert(name, value);
        }
        match connect_async(request).await {
            Ok((socket, _)) => Ok(socket),
            Err(Error::Http(response)) => Err(response.status().as_u16()),
            Err(error) => panic!("{error}"),
        }
    }

    fn refused(&self, reason: &str) -> u64 {
        let refused = self.relay.figures().refused;
        let found = refused.iter().find(|(name, _)| *name == reason);
        found.expect("a known reason").1
    }

    async fn until_connections(&self, count: u64) {
        let counted = async {
            while self.relay.figures().connections != count {
                sleep(Duration::from_millis(10)).await;
            }
        };
        timeout(PATIENCE, counted).await.expect("connections end");
    }
}

fn key(n: u8) -> SecretKey {
    SecretKey::from_bytes(&[n; 32])
}

fn id(n: u8) -> NodeId {
    NodeId::from_bytes(*key(n).public().as_bytes())
}

/// Returns once the relay forwards packets to this client.
async fn connect(url: &str, n: u8) -> Result<Client, String> {
    let url: RelayUrl = url.parse().expect("a URL");
    let tls = CaTlsConfig::default().client_config(default_provider());
    let builder = ClientBuilder::new(url, key(n), DnsResolver::new());
    let builder = builder.tls_client_config(tls.expect("the default works"));
    let connected = builder.connect().await;
    let mut client = connected.map_err(|error| format!("{error:#}"))?;
    let ping = client.send(ClientToRelayMsg::Ping([0; 8])).await;
    ping.expect("it is open");
    let pong = timeout(PATIENCE, client.next()).await.expect("an answer");
    assert_matches!(pong, Some(Ok(RelayToClientMsg::Pong(_))));
    Ok(client)
}

async fn send(from: &mut Client, to: u8) {
    let packet = ClientToRelayMsg::Datagrams {
        dst_endpoint_id: key(to).public(),
        datagrams: Datagrams::from(vec![7; PACKET_BYTES]),
    };
    from.send(packet).await.expect("it is open");
}

/// Whether a packet arrives before the connection ends.
async fn receives(client: &mut Client) -> bool {
    let received = async {
        while let Some(Ok(message)) = client.next().await {
            if let RelayToClientMsg::Datagrams { datagrams, .. } = message {
                return datagrams.contents.len() == PACKET_BYTES;
            }
        }
        false
    };
    timeout(PATIENCE, received)
        .await
        .expect("a packet or the end")
}

/// Sends packets one at a time, so that none is dropped, and returns how long that took.
async fn transfer(from: &mut Client, to: (&mut Client, u8), bytes: usize) -> Duration {
    let (receiver, n) = to;
    let start = Instant::now();
    for _ in 0..bytes / PACKET_BYTES {
        send(from, n).await;
        assert!(receives(receiver).await);
    }
    start.elapsed()
}

#[tokio::test]
async fn only_listed_nodes_are_admitted_and_a_removed_one_gets_no_further_packet() {
    let listed = IrohAccess::Listed([id(2)].into());
    let mut rig = Rig::start(|settings| settings.access = listed).await;
    let refusal = rig.connect(3).await.err().unwrap();
    assert!(refusal.contains("iroh_relay.nodes"), "{refusal}");
    assert_eq!(rig.refused("not_listed"), 1);
    let mut member = rig.connect(2).await.unwrap();
    send(&mut rig.own, 2).await;
    assert!(receives(&mut member).await);

    rig.relay.reconfigure(IrohSettings {
        access: IrohAccess::Listed([id(3)].into()),
        ..IrohSettings::unlimited()
    });
    send(&mut rig.own, 2).await;
    assert!(!receives(&mut member).await);
    let mut newcomer = rig.connect(3).await.unwrap();
    send(&mut newcomer, OWN).await;
    assert!(receives(&mut rig.own).await);
}

#[tokio::test]
async fn the_serving_node_and_the_others_each_keep_to_their_port() {
    let rig = Rig::start(|_| {}).await;
    let refusal = connect(&rig.relay.local_url(), 2).await.err().unwrap();
    assert!(refusal.contains("only for the node"), "{refusal}");
    let refusal = rig.connect(OWN).await.err().unwrap();
    assert!(refusal.contains("connected already"), "{refusal}");
}

#[tokio::test]
async fn connections_are_limited_per_forwarded_address_and_in_total_except_the_own() {
    let rig = Rig::start(|settings| {
        settings.connections_max = 2;
        settings.connections_per_ip_max = 1;
        settings.proxies = "127.0.0.1".parse::<Network>().into_iter().collect();
    })
    .await;
    let first = rig.upgrade("192.0.2.1").await.unwrap();
    assert_eq!(rig.upgrade("192.0.2.1").await.err(), Some(429));
    let _second = rig.upgrade("192.0.2.2").await.unwrap();
    assert_eq!(rig.upgrade("192.0.2.3").await.err(), Some(503));
    assert_eq!(rig.refused("connections_per_ip"), 1);
    assert_eq!(rig.refused("connections"), 1);
    connect(&rig.relay.local_url(), OWN).await.unwrap();
    drop(first);
    rig.until_connections(1).await;
    rig.upgrade("192.0.2.1").await.unwrap();
}

#[tokio::test]
async fn a_client_that_proves_no_id_loses_its_place() {
    let rig = Rig::start(|_| {}).await;
    rig.relay.reconfigure(IrohSettings {
        handshake_timeout: Duration::from_secs(1),
        ..IrohSettings::unlimited()
    });
    let _silent = rig.upgrade("192.0.2.1").await.unwrap();
    rig.until_connections(0).await;
}

/// A slow machine only makes a transfer longer, so the lower bounds always hold.
#[tokio::test]
async fn bandwidth_is_limited_per_node_and_in_total_except_the_own() {
    let rate = NonZeroU32::new(limit::IROH_BYTES_PER_S_MIN);
    let second = limit::IROH_BYTES_PER_S_MIN as usize;
    let burst = second * usize::try_from(limit::IROH_BURST_S).unwrap();
    let at_least = Duration::from_millis(750);
    let mut rig = Rig::start(|settings| settings.bytes_per_s = rate).await;
    let mut one = rig.connect(2).await.unwrap();
    let mut other = rig.connect(3).await.unwrap();
    transfer(&mut rig.own, (&mut one, 2), burst + second).await;
    assert_eq!(rig.relay.figures().throttled, 0);
    assert!(transfer(&mut one, (&mut other, 3), burst + second).await > at_least);

    rig.relay.reconfigure(IrohSettings {
        total_bytes_per_s: rate,
        ..IrohSettings::unlimited()
    });
    let there = transfer(&mut one, (&mut other, 3), burst).await;
    let back = transfer(&mut other, (&mut one, 2), second).await;
    assert!(there + back > at_least);
}
