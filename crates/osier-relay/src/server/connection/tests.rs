use std::{
    assert_matches,
    sync::atomic::{AtomicUsize, Ordering},
    task::{Context, Wake, Waker},
    thread::{self, ThreadId},
};

use futures_util::{SinkExt, StreamExt, task::AtomicWaker};
use tokio::{io::AsyncWriteExt, net::TcpStream, sync::watch, time::timeout};
use tokio_tungstenite::{WebSocketStream, tungstenite::protocol::Role};

use super::*;
use crate::{ingest::Appender, testing::Fixture};

const PATIENCE: Duration = Duration::from_secs(20);

/// Sends `text`, and runs the connection until the client gets a message that starts with `answer`.
async fn ask(
    running: &mut (impl Future<Output = ()> + Unpin),
    client: &mut WebSocketStream<TcpStream>,
    text: &str,
    answer: &str,
) {
    let answered = async {
        client.send(Message::text(text)).await.unwrap();
        let is_answer = |frame: Message| frame.to_text().unwrap().starts_with(answer);
        while !is_answer(client.next().await.unwrap().unwrap()) {}
    };
    tokio::select! {
        () = running => panic!("the connection ended after {text}"),
        answered = timeout(PATIENCE, answered) => answered.expect(answer),
    }
}

/// Whether the keepalive timer sends the connection a tick, as it does while a read is open.
fn gets_ticks(handle: &ConnectionHandle) -> bool {
    handle.check_timeouts(0, u64::MAX, u64::MAX);
    let events = handle.take_events();
    events
        .iter()
        .any(|event| matches!(event, ConnectionEvent::Tick))
}

/// NOS-217: a read is released when it is answered or closed, and the subscriptions when the client
/// leaves. The tests of `query::scan` show that a released read stops.
#[tokio::test(flavor = "multi_thread")]
async fn ended_requests_release_their_reads_and_subscriptions() {
    let fixture = Fixture::with_notes(1).await;
    let (connection, client) = fixture.connect().await;
    let hub = Arc::clone(&fixture.relay.hub);
    let handle = hub.handles().pop().unwrap();
    let mut client = WebSocketStream::from_raw_socket(client, Role::Client, None).await;
    let mut running = Box::pin(connection.run());

    ask(&mut running, &mut client, r#"["REQ","a",{}]"#, r#"["EOSE""#).await;
    assert!(!gets_ticks(&handle), "the scan has ended");
    ask(
        &mut running,
        &mut client,
        r#"["REQ","a",{"kinds":[1]}]"#,
        r#"["EOSE""#,
    )
    .await;
    assert_eq!(hub.subscriptions(), 1, "the first one is replaced");

    let open = r#"["NEG-OPEN","n",{},"6100000200"]"#;
    let count = r#"["COUNT","c",{}]"#;
    ask(&mut running, &mut client, open, r#"["NEG-MSG""#).await;
    ask(&mut running, &mut client, count, r#"["COUNT""#).await;
    assert!(gets_ticks(&handle), "the session is still open");

    // `NEG-CLOSE` has no answer. That of the next request shows that it has been handled.
    client.send(r#"["NEG-CLOSE","n"]"#.into()).await.unwrap();
    ask(&mut running, &mut client, count, r#"["COUNT""#).await;
    assert!(!gets_ticks(&handle), "the session is closed");

    ask(&mut running, &mut client, open, r#"["NEG-MSG""#).await;
    drop(client);
    timeout(PATIENCE, running).await.unwrap();
    assert!(!gets_ticks(&handle), "the client has left");
    assert_eq!(hub.subscriptions(), 0);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_event_verified_during_shutdown_is_stored() {
    let fixture = Fixture::with_notes(0).await;
    let (connection, mut client) = fixture.connect().await;
    let handle = fixture.relay.hub.handles().pop().unwrap();
    let event = osier_nostr::testing::note(1, 1, "x");

    // A verifier finishes just after the relay has told its connections to close.
    fixture.relay.hub.close();
    handle.post(ConnectionEvent::Verified(
        Purpose::Publish,
        event.id(),
        Ok(event),
    ));
    client.shutdown().await.unwrap();
    timeout(PATIENCE, connection.run()).await.unwrap();

    let appender = Appender {
        refused: watch::Sender::default(),
        waiting: Arc::clone(&fixture.relay.ingest.to_append),
        index: fixture.index.clone(),
        target: watch::channel(fixture.target()).1,
        clock: fixture.clock,
    };
    let answered = poll_fn(|cx| {
        handle.register_waker(cx.waker());
        match handle.take_events().pop_front() {
            Some(answer) => Poll::Ready(answer),
            None => Poll::Pending,
        }
    });
    let answer = tokio::select! {
        () = Box::pin(appender.run()) => panic!("the appender ended"),
        answer = timeout(PATIENCE, answered) => answer.expect("an answer to the event"),
    };
    assert_matches!(
        answer,
        ConnectionEvent::Published {
            outcome: Published::Stored,
            ..
        }
    );
    fixture.stop().await;
}

/// Counts the wakeups that come from the thread that polls the task.
struct SelfWakes {
    task: AtomicWaker,
    thread: ThreadId,
    count: AtomicUsize,
}

impl Wake for SelfWakes {
    fn wake(self: Arc<Self>) {
        let is_own = thread::current().id() == self.thread;
        self.count.fetch_add(is_own.into(), Ordering::SeqCst);
        self.task.wake();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_quick_job_does_not_wake_its_own_connection() {
    let fixture = Fixture::with_notes(1).await;
    let (connection, client) = fixture.connect().await;
    let mut client = WebSocketStream::from_raw_socket(client, Role::Client, None).await;
    let wakes = Arc::new(SelfWakes {
        task: AtomicWaker::new(),
        thread: thread::current().id(),
        count: AtomicUsize::new(0),
    });
    let waker = Waker::from(Arc::clone(&wakes));
    let mut running = Box::pin(connection.run());
    let mut watched = poll_fn(|cx| {
        wakes.task.register(cx.waker());
        running.as_mut().poll(&mut Context::from_waker(&waker))
    });
    ask(
        &mut watched,
        &mut client,
        r#"["COUNT","a",{}]"#,
        r#"["COUNT""#,
    )
    .await;
    assert_eq!(wakes.count.load(Ordering::SeqCst), 0);
    drop(running);
    fixture.stop().await;
}

#[test]
fn scans_resume_round_robin() {
    let mut all: BTreeMap<Generation, u8> = [1, 4, 9].map(|n| (Generation(n), 0)).into();
    let mut last = Generation(0);
    let mut next = |all: &BTreeMap<Generation, u8>| {
        last = next_after(all, last).unwrap();
        last.0
    };
    assert_eq!([(); 4].map(|()| next(&all)), [1, 4, 9, 1]);
    all.remove(&Generation(4));
    assert_eq!([(); 3].map(|()| next(&all)), [9, 1, 9]);
    assert_eq!(next_after::<u8>(&BTreeMap::new(), Generation(3)), None);
}
