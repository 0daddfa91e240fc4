//! Per-client limits, and how clients are identified.

use std::time::Duration;

use futures_util::SinkExt;
use osier::Osier;
use osier_nostr::testing;
use osier_relay::{Network, Settings};
use tokio::{io::AsyncReadExt, net::TcpStream, time::timeout};
use tokio_tungstenite::tungstenite::{Error, Message};

use crate::support::{PATIENCE, Running, ask};

/// Whether the relay closes an idle connection.
async fn is_closed(stream: &mut TcpStream) -> bool {
    let mut byte = [0];
    !matches!(stream.read(&mut byte).await, Ok(1))
}

/// NOS-47: idle handshakes are limited in number and time.
#[tokio::test(flavor = "multi_thread")]
async fn concurrent_handshakes_are_limited() {
    let running = Running::start(|settings| {
        settings.handshakes_max = 2;
        settings.handshake_timeout = Duration::from_mins(10);
    })
    .await;
    let connect = || TcpStream::connect(running.address());
    let first = connect().await.unwrap();
    let _second = connect().await.unwrap();
    let mut third = connect().await.unwrap();
    let closed = timeout(PATIENCE, is_closed(&mut third)).await;
    assert!(closed.expect("there is no room for it"));
    drop(first);
    // A finished handshake releases its permit.
    let mut clients = Vec::new();
    timeout(PATIENCE, async {
        while clients.len() < 5 {
            clients.extend(running.connect().await);
        }
    })
    .await
    .expect("there is room again");
    running.stop().await;
}

/// An unfinished handshake does not keep the store open.
#[tokio::test(flavor = "multi_thread")]
async fn a_relay_stops_during_a_handshake() {
    let running = Running::start(|settings| {
        settings.handshake_timeout = Duration::from_mins(10);
    })
    .await;
    let mut silent = TcpStream::connect(running.address()).await.unwrap();
    running
        .connect()
        .await
        .expect("it comes after the silent one");
    let dir = running.osier.home().dir().to_owned();
    running.server.shutdown().await;
    running.osier.shutdown().await;
    assert!(is_closed(&mut silent).await);
    let again = Osier::builder().data_dir(dir).offline().open().await;
    again.expect("nothing holds the store").shutdown().await;
}

fn one_each(settings: &mut Settings) {
    settings.connections_per_ip_max = 1;
}

fn status(outcome: Result<impl Sized, Error>) -> u16 {
    match outcome {
        Ok(_) => 101,
        Err(Error::Http(answer)) => answer.status().as_u16(),
        Err(error) => panic!("{error}"),
    }
}

/// NOS-226: behind a trusted proxy, limits apply to each client's real address.
#[tokio::test(flavor = "multi_thread")]
async fn clients_behind_a_proxy_are_told_apart() {
    let running = Running::start(|settings| {
        one_each(settings);
        let here = "127.0.0.0/8".parse::<Network>().unwrap();
        settings.proxies = [here].into_iter().collect();
    })
    .await;
    let _first = running.connect_by(Some("203.0.113.5")).await.unwrap();
    let _second = running.connect_by(Some("203.0.113.6")).await.unwrap();
    for again in [
        "203.0.113.5",
        "198.51.100.1, 203.0.113.5",
        "::ffff:203.0.113.6",
    ] {
        assert_eq!(
            status(running.connect_by(Some(again)).await),
            429,
            "{again}"
        );
    }
    running.stop().await;
}

/// NOS-226: only configured proxies are trusted.
#[tokio::test(flavor = "multi_thread")]
async fn untrusted_forwarding_headers_are_ignored() {
    let running = Running::start(|settings| {
        one_each(settings);
        let elsewhere = "10.0.0.1".parse::<Network>().unwrap();
        settings.proxies = [elsewhere].into_iter().collect();
    })
    .await;
    let _first = running.connect_by(Some("203.0.113.5")).await.unwrap();
    // Loopback is exempt.
    let _again = running.connect_by(Some("203.0.113.5")).await.unwrap();
    running.stop().await;
}

/// NOS-220: `AUTH` is verified before the next message is handled.
#[tokio::test(flavor = "multi_thread")]
async fn a_request_can_follow_an_auth_at_once() {
    let running = Running::start(|_| {}).await;
    let (mut client, challenge) = running.connect_by(None).await.unwrap();
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    let url = format!("ws://{}", running.address());
    let tags: &[&[&str]] = &[&["relay", &url], &["challenge", &challenge]];
    let auth = testing::event(1, now, 22_242, tags, "");
    let text = format!("[\"AUTH\",{}]", auth.json());
    client.feed(Message::text(text)).await.unwrap();
    let said = ask(&mut client, "[\"REQ\",\"dm\",{\"kinds\":[4]}]", "[").await;
    assert!(
        said.starts_with("[\"OK\"") && said.contains("true"),
        "{said}"
    );
    // The request is answered, in any order relative to the other.
    let other = "[\"REQ\",\"other\",{\"limit\":0}]";
    ask(&mut client, other, "[\"EOSE\",\"dm\"").await;
    running.stop().await;
}
