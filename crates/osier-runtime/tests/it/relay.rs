//! Two nodes that reach each other only through an iroh relay.

use std::{
    net::{Ipv4Addr, SocketAddr},
    time::Duration,
};

use iroh_relay::server::{RelayConfig, Server, ServerConfig};
use osier_core::{Role, Ticket};
use osier_runtime::{Discovery, Node, NodeConfig};

use crate::support::{open, publish, secret, store, ticket, topic, wait_held, within};

/// A relay on loopback and its URL; it stops when dropped.
async fn relay() -> (Server, String) {
    relay_on(0).await
}

async fn relay_on(port: u16) -> (Server, String) {
    let mut config = ServerConfig::default();
    config.relay = Some(RelayConfig::new((Ipv4Addr::LOCALHOST, port)));
    let server = Server::spawn(config).await.unwrap();
    let url = format!("http://{}/", server.http_addr().unwrap());
    (server, url)
}

async fn start(n: u8, relay: &str) -> Node {
    let discovery = Discovery {
        relays: vec![relay.to_owned()],
        ..Discovery::default()
    };
    let config = NodeConfig::new(secret(n.into())).discovery(discovery);
    Node::start(config, store(n)).await.unwrap()
}

/// The ticket names the node's relay before it has connected there, and one it never uses. The
/// joiner uses yet another.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_ticket_that_names_only_relays_is_enough() {
    let (_here, here) = relay().await;
    let (_elsewhere, elsewhere) = relay().await;
    let archive = start(1, &here).await;
    let addresses = archive.addresses();
    let is_relay = |address: &&String| address.parse::<SocketAddr>().is_err();
    let relays: Vec<&String> = addresses.iter().filter(is_relay).collect();
    assert_eq!(relays, [&here], "{addresses:?}");
    open(&archive, &ticket(), Role::Archive).await;
    let written = publish(&archive, 10, "entry").await;

    let joiner = start(2, &elsewhere).await;
    let name = |ticket: Ticket, url: &String| ticket.with_address(archive.id(), url);
    let through_relays = [&elsewhere, &here].into_iter().fold(ticket(), name);
    open(&joiner, &through_relays, Role::Peer).await;
    let mut events = joiner.events(topic()).await.unwrap();
    wait_held(&joiner, &mut events, *written.last().unwrap()).await;
    within("goodbyes", async {
        tokio::join!(archive.shutdown(), joiner.shutdown())
    })
    .await;
}

/// What a browser does: it starts with no relay, and waits at the one that a stored ticket names.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_uses_ticket_relays_can_be_dialled_there_after_a_restart() {
    let (_relay, url) = relay().await;
    let config = |n: u8| {
        let discovery = Discovery {
            ticket_relays: true,
            ..Discovery::default()
        };
        NodeConfig::new(secret(n.into())).discovery(discovery)
    };
    let kept = store(1);
    let first_run = Node::start(config(1), kept.clone()).await.unwrap();
    assert!(!first_run.addresses().contains(&url));
    let of_another = ticket().with_address(secret(9).node_id(), &url);
    open(&first_run, &of_another, Role::Archive).await;
    assert_eq!(first_run.addresses()[0], url);
    let written = publish(&first_run, 10, "entry").await;
    within("a goodbye", first_run.shutdown()).await;

    let archive = Node::start(config(1), kept).await.unwrap();
    within("a home relay", async {
        while !archive.relay_use().is_connected {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    })
    .await;
    let joiner = Node::start(config(2), store(2)).await.unwrap();
    let through_relay = ticket().with_address(archive.id(), &url);
    open(&joiner, &through_relay, Role::Peer).await;
    let mut events = joiner.events(topic()).await.unwrap();
    wait_held(&joiner, &mut events, *written.last().unwrap()).await;
    within("goodbyes", async {
        tokio::join!(archive.shutdown(), joiner.shutdown())
    })
    .await;
}

/// After 45 s, iroh alone pauses for 16 to 32 s, so some of these nodes would come late.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nodes_return_soon_after_a_long_outage_and_keep_their_ports() {
    let (server, url) = relay().await;
    let port = server.http_addr().unwrap().port();
    let mut nodes = Vec::new();
    for n in 1..=8 {
        nodes.push(start(n, &url).await);
    }
    let all_connected = async || {
        while !nodes.iter().all(|node| node.relay_use().is_connected) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    within("home relays", all_connected()).await;
    let addresses = nodes[0].addresses();
    server.shutdown().await.unwrap();
    tokio::time::sleep(Duration::from_secs(45)).await;
    assert!(nodes[0].relay_use().failure.unwrap().contains(&url));

    let _server = relay_on(port).await;
    tokio::time::timeout(Duration::from_secs(12), all_connected())
        .await
        .unwrap();
    assert_eq!(nodes[0].addresses(), addresses);
    open(&nodes[0], &ticket(), Role::Archive).await;
    let written = publish(&nodes[0], 1, "entry").await;
    open(
        &nodes[1],
        &ticket().with_address(nodes[0].id(), &url),
        Role::Peer,
    )
    .await;
    let mut events = nodes[1].events(topic()).await.unwrap();
    wait_held(&nodes[1], &mut events, written[0]).await;
    for node in nodes {
        within("a goodbye", node.shutdown()).await;
    }
}
