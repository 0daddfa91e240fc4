//! Unauthenticated peers on the sync protocol must not affect others.

use futures_util::FutureExt;
use iroh::{
    Endpoint, EndpointAddr, EndpointId, RelayMode,
    endpoint::{Connection, presets},
};
use osier_core::Role;

use crate::support::{
    open, publish, start, store, ticket, ticket_through, topic, wait_held, within,
};

async fn stranger_at(node: &osier_runtime::Node) -> (Endpoint, Connection) {
    let stranger = Endpoint::builder(presets::Minimal)
        .relay_mode(RelayMode::Disabled)
        .clear_ip_transports()
        .bind_addr("127.0.0.1:0")
        .unwrap()
        .bind()
        .await
        .unwrap();
    let id = EndpointId::from_bytes(node.id().as_bytes()).unwrap();
    let address = EndpointAddr::new(id).with_ip_addr(node.addresses()[0].parse().unwrap());
    let connection = stranger.connect(address, b"osier/sync/1").await.unwrap();
    (stranger, connection)
}

/// Takes the ten seconds that a connection has to prove a topic.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stranger_gets_few_streams_and_loses_its_connection() {
    let node = start(1, store(1)).await;
    let (_stranger, connection) = stranger_at(&node).await;
    let streams = std::iter::from_fn(|| connection.open_bi().now_or_never()?.ok());
    let streams: Vec<_> = streams.take(100).collect();
    assert_eq!(streams.len(), 8);
    let one_way = within("the end of the connection", connection.open_uni()).await;
    assert!(one_way.is_err(), "nobody would read it");
    assert_eq!(node.metrics().connections_unproven, 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn garbage_on_the_session_protocol_does_not_disturb_the_node() {
    let archive = start(1, store(1)).await;
    open(&archive, &ticket(), Role::Archive).await;
    let written = publish(&archive, 200, "entry").await;

    let (_stranger, connection) = stranger_at(&archive).await;
    let garbage: [&[u8]; 6] = [
        b"GET / HTTP/1.1\r\n\r\n",
        &[0xff; 4],
        &[0, 0, 0, 1, 0xff],
        &[0, 0, 0, 0],
        // A length within the frame limit but over the hello limit.
        &[0, 1, 0, 0, 1, 2, 3],
        // A message that is not a hello.
        &[0, 0, 0, 1, 13],
    ];
    let mut open_streams = Vec::new();
    for bytes in garbage {
        let (mut send, mut recv) = connection.open_bi().await.unwrap();
        send.write_all(bytes).await.unwrap();
        if bytes.len() < 7 {
            let refused = within("a refusal", recv.read_to_end(1024)).await;
            assert!(refused.map_or(true, |said| said.is_empty()));
        }
        open_streams.push((send, recv));
    }
    // Meanwhile the maximum number of silent streams stays open.
    for _ in 0..2 {
        let (mut send, recv) = connection.open_bi().await.unwrap();
        send.write_all(&[0]).await.unwrap();
        open_streams.push((send, recv));
    }

    let joiner = start(2, store(2)).await;
    open(&joiner, &ticket_through(&[&archive]), Role::Peer).await;
    let mut events = joiner.events(topic()).await.unwrap();
    wait_held(&joiner, &mut events, *written.last().unwrap()).await;
    assert!(archive.metrics().streams_without_hello >= 5);
    assert_eq!(archive.metrics().sessions_crashed, 0);
}
