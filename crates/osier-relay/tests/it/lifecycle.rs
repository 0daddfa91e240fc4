//! How connections end or are refused: idleness, a full server, shutdown.

use std::time::Duration;

use futures_util::{SinkExt, StreamExt};
use osier::Osier;
use tokio::{io::AsyncReadExt, net::TcpStream, time::timeout};
use tokio_tungstenite::tungstenite::{
    Error, Message,
    protocol::{CloseFrame, frame::coding::CloseCode},
};

use crate::support::{PATIENCE, Running, closed};

/// case NR-28: a client that ignores pings is dropped with its subscriptions. An idle client that
/// answers them stays.
#[tokio::test(flavor = "multi_thread")]
async fn case_nr_28_dead_clients_are_closed_and_quiet_ones_kept() {
    let running = Running::start(|settings| {
        settings.ping_after = Duration::from_millis(200);
        settings.idle_timeout = Duration::from_millis(900);
        settings.timeout_check_interval = Duration::from_millis(50);
    })
    .await;
    let mut dead = running.connect().await.unwrap();
    dead.send(Message::text("[\"REQ\",\"s\",{}]"))
        .await
        .unwrap();
    let mut quiet = running.connect().await.unwrap();
    let figures = running.server.figures();
    let subscribed = timeout(PATIENCE, async {
        while figures.subscriptions() == 0 {
            tokio::task::yield_now().await;
        }
    });
    subscribed.await.expect("it is subscribed");
    assert_eq!(figures.connections(), 2);
    // Pings are answered only while reading, and the dead client reads too late.
    let pings = async {
        let mut pings = 0;
        while pings < 8 {
            let message = quiet.next().await.expect("it stays").expect("it stays");
            pings += u32::from(message.is_ping());
        }
    };
    timeout(PATIENCE, pings).await.expect("pings come");
    assert_eq!((figures.connections(), figures.subscriptions()), (1, 0));
    assert_eq!(closed(&mut dead).await, Some(1008));
    quiet
        .send(Message::text("[\"REQ\",\"s\",{}]"))
        .await
        .unwrap();
    let eose = timeout(PATIENCE, async {
        loop {
            let message = quiet.next().await.expect("it stays").expect("it stays");
            if message.is_text() {
                return message;
            }
        }
    });
    let eose = eose.await.expect("an answer");
    assert!(
        eose.to_text().unwrap().starts_with("[\"EOSE\",\"s\""),
        "{eose}"
    );
    running.stop().await;
}

/// A server that is full says so before the upgrade, and has room again when somebody leaves.
#[tokio::test(flavor = "multi_thread")]
async fn a_full_server_refuses_new_connections() {
    let running = Running::start(|settings| settings.connections_max = 2).await;
    let first = running.connect().await.unwrap();
    let _second = running.connect().await.unwrap();
    match running.connect().await {
        Err(Error::Http(answer)) => assert_eq!(answer.status(), 503),
        other => panic!("let in, or {other:?}"),
    }
    drop(first);
    timeout(PATIENCE, async {
        while running.connect().await.is_err() {
            tokio::task::yield_now().await;
        }
    })
    .await
    .expect("there is room again");
    running.stop().await;
}

/// A silent or very slow handshake times out.
#[tokio::test(flavor = "multi_thread")]
async fn slow_handshakes_time_out() {
    let running = Running::start(|settings| {
        settings.handshake_timeout = Duration::from_millis(300);
    })
    .await;
    let mut stream = TcpStream::connect(running.address()).await.unwrap();
    stream.try_write(b"GET / HT").unwrap();
    let mut rest = Vec::new();
    let read = timeout(PATIENCE, stream.read_to_end(&mut rest)).await;
    // Closed or reset; and no WebSocket.
    let _ = read.expect("the relay closes it");
    assert!(!rest.starts_with(b"HTTP/1.1 101"));
    running.stop().await;
}

/// Clients are told when the relay stops, and the store can be opened again at once.
#[tokio::test(flavor = "multi_thread")]
async fn shutdown_sends_a_close_frame() {
    let running = Running::start(|_| {}).await;
    let mut client = running.connect().await.unwrap();
    let dir = running.osier.home().dir().to_owned();
    let (code, ()) = tokio::join!(closed(&mut client), async {
        running.server.shutdown().await;
        running.osier.shutdown().await;
    });
    assert_eq!(code, Some(1001));
    let again = Osier::builder().data_dir(dir).offline().open().await;
    again.expect("nothing holds the store").shutdown().await;
}

/// NOS-218: a close frame is answered with a close frame.
#[tokio::test(flavor = "multi_thread")]
async fn a_client_that_closes_gets_an_answer() {
    let running = Running::start(|_| {}).await;
    let mut client = running.connect().await.unwrap();
    let frame = CloseFrame {
        code: CloseCode::Normal,
        reason: "bye".into(),
    };
    client.send(Message::Close(Some(frame))).await.unwrap();
    assert_eq!(closed(&mut client).await, Some(1000));
    running.stop().await;
}
