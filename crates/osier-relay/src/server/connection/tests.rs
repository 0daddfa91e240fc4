use std::{
    sync::atomic::{AtomicUsize, Ordering},
    task::{Context, Wake, Waker},
    thread::{
        ThreadId, {self},
    },
};

use futures_util::{SinkExt, StreamExt, task::AtomicWaker};
use tokio_tungstenite::{WebSocketStream, tungstenite::protocol::Role};

use super::*;
use crate::testing::Fixture;

/// NOS-47: closing or replacing a request, or disconnecting, cancels its reads. The connection
/// gets ticks only while reads are in progress.
#[tokio::test(flavor = "multi_thread")]
async fn closing_a_request_cancels_its_reads() {
    let fixture = Fixture::with_notes(1).await;
    let (mut connection, _client) = fixture.connect().await;
    let mut say = |text: &str| {
        connection.handle(Input::Text(text));
        connection.execute_outputs();
        connection.peer.check_timeouts(0, 9, 9);
        let ticks = connection
            .peer
            .take_events()
            .iter()
            .any(|it| matches!(it, ConnectionEvent::Tick));
        assert_eq!(ticks, !connection.guards.is_empty(), "{text}");
        connection.guards.keys().map(|it| it.0).collect::<Vec<_>>()
    };
    assert_eq!(say(r#"["REQ","a",{}]"#), [1]);
    assert_eq!(say(r#"["REQ","a",{"kinds":[1]}]"#), [2], "it is replaced");
    assert_eq!(say(r#"["CLOSE","a"]"#), [0; 0]);
    assert_eq!(say(r#"["COUNT","a",{}]"#), [3]);
    assert_eq!(say(r#"["NEG-OPEN","a",{},"6100000200"]"#), [3, 4]);
    assert_eq!(say(r#"["CLOSE","a"]"#), [4]);
    assert_eq!(say(r#"["NEG-CLOSE","a"]"#), [0; 0]);
    assert_eq!(say(r#"["COUNT","a",{}]"#), [5]);
    assert_eq!(say(r#"["REQ","a",{}]"#), [5, 6]);
    connection.handle(Input::Gone);
    connection.execute_outputs();
    assert!(connection.guards.is_empty());
    drop(connection);
    fixture.stop().await;
}

/// An event verified during shutdown is still stored.
#[tokio::test(flavor = "multi_thread")]
async fn events_queued_after_a_close_are_handled() {
    let fixture = Fixture::with_notes(0).await;
    let (mut connection, _client) = fixture.connect().await;
    connection.execute_outputs();
    connection.verifying = 1;
    let event = osier_nostr::testing::note(1, 1, "x");
    connection
        .peer
        .post(ConnectionEvent::Close(CloseReason::Shutdown));
    connection.peer.post(ConnectionEvent::Verified(
        Purpose::Publish,
        event.id(),
        Ok(event.clone()),
    ));
    let end = connection.drain_inbox();
    assert_eq!(end, Some(CloseReason::Shutdown));
    assert_eq!(connection.verifying, 0);
    assert_eq!(connection.outputs, [Output::Append(event)]);
    drop(connection);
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
    let (mut connection, client) = fixture.connect().await;
    let mut client = WebSocketStream::from_raw_socket(client, Role::Client, None).await;
    let wakes = Arc::new(SelfWakes {
        task: AtomicWaker::new(),
        thread: thread::current().id(),
        count: AtomicUsize::new(0),
    });
    let waker = Waker::from(Arc::clone(&wakes));
    let mut serve = Box::pin(connection.serve());
    let served = poll_fn(|cx| {
        wakes.task.register(cx.waker());
        serve.as_mut().poll(&mut Context::from_waker(&waker))
    });
    let counted = async {
        client.send(r#"["COUNT","a",{}]"#.into()).await.unwrap();
        let is_count = |frame: Message| frame.to_text().unwrap().starts_with(r#"["COUNT""#);
        while !is_count(client.next().await.unwrap().unwrap()) {}
    };
    tokio::select! {
        end = served => panic!("{end:?}"),
        () = counted => assert_eq!(wakes.count.load(Ordering::SeqCst), 0),
    }
    drop(serve);
    drop(connection);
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
