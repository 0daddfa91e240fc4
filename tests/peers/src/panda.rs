//! p2panda's node API with an SQLite file.

use std::{
    net::{Ipv4Addr, Ipv6Addr, UdpSocket},
    path::Path,
    time::Instant,
};

use anyhow::{Context, Result};
use futures_util::{StreamExt, stream};
use p2panda::{
    EndpointAddr, Node, SigningKey, Topic,
    network::MdnsDiscoveryMode,
    node::AckPolicy,
    operation::{Extensions, Header, Operation},
    streams::{StreamEvent, StreamSubscription},
};
use p2panda_core::{Body, cbor::encode_cbor};
use p2panda_net::{AddressBook, addrs::NodeInfo};
use p2panda_store::{SqliteStore, sqlite::SqliteStoreBuilder};

use crate::{AUTHORS, announce_and_wait, body};

const TOPIC: [u8; 32] = [5; 32];

pub async fn serve(folder: &Path, size: usize) -> Result<()> {
    // The node does not report the port that it chose.
    let socket = UdpSocket::bind("127.0.0.1:0")?.local_addr()?;
    let node = start(&open(folder).await?, socket.port()).await?;
    let (publisher, mut events) = node.stream::<String>(Topic::from(TOPIC)).await?;
    let _import = publisher.import(stream::iter(operations(size)?)).await?;
    receive(&mut events, size).await?;
    tokio::spawn(events.count());
    announce_and_wait(format!("{}@{socket}", node.id())).await
}

pub async fn join(folder: &Path, size: usize, address: &str) -> Result<()> {
    let (id, socket) = address.split_once('@').context("expected ID@SOCKET")?;
    let provider = EndpointAddr::new(id.parse()?).with_ip_addr(socket.parse()?);
    // The node's own `bootstrap` needs a relay, so the address goes straight into its store.
    let store = open(folder).await?;
    let book = AddressBook::builder().store(store.clone()).spawn().await?;
    book.insert_node_info(NodeInfo::from(provider).bootstrap())
        .await?;
    let node = start(&store, 0).await?;
    let (_publisher, mut events) = node.stream::<String>(Topic::from(TOPIC)).await?;
    // Timing starts at the first entry, so that discovery does not count against p2panda.
    receive(&mut events, 1).await?;
    let begun = Instant::now();
    receive(&mut events, size - 1).await?;
    announce_and_wait(begun.elapsed().as_secs_f64()).await
}

async fn open(folder: &Path) -> Result<SqliteStore> {
    let url = format!("sqlite://{}/store.sqlite", folder.display());
    Ok(SqliteStoreBuilder::new().database_url(&url).build().await?)
}

async fn start(store: &SqliteStore, port: u16) -> Result<Node> {
    let builder = p2panda::builder()
        .database_pool(store.pool().clone())
        // Automatic acknowledgement would add a write per entry, which Osier does not make.
        .ack_policy(AckPolicy::Explicit)
        .mdns_mode(MdnsDiscoveryMode::Disabled)
        .bind_ip_v4(Ipv4Addr::LOCALHOST)
        .bind_ip_v6(Ipv6Addr::LOCALHOST)
        .bind_port_v4(port);
    Ok(builder.spawn().await?)
}

fn operations(size: usize) -> Result<Vec<Operation>> {
    let mut operations = Vec::new();
    for first in 0..AUTHORS {
        let key = SigningKey::generate();
        let mut backlink = None;
        for (n, seq) in (first..size).step_by(AUTHORS).zip(0..) {
            let body = Body::from(encode_cbor(&body(n))?);
            let header = Header::builder()
                .seq_num(seq)
                .backlink(backlink)
                .body(&body)
                .build(&key, Extensions::from_topic(TOPIC.into()));
            let operation = Operation::from_parts(header, Some(body));
            backlink = Some(operation.hash);
            operations.push(operation);
        }
    }
    Ok(operations)
}

async fn receive(events: &mut StreamSubscription<String>, mut count: usize) -> Result<()> {
    while count > 0 {
        let event = events.next().await.context("the stream ended early")?;
        count -= usize::from(matches!(event, StreamEvent::Processed { .. }));
    }
    Ok(())
}
