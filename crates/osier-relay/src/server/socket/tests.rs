use std::{assert_matches, future::poll_fn, sync::Arc};

use hyper::{HeaderMap, header::SEC_WEBSOCKET_EXTENSIONS};
use strum::VariantNames;
use tokio::net::TcpListener;

use super::{inflate::inflate, *};

const MAX: usize = 100_000;

/// "Hello" from RFC 7692, section 7.2.3.1.
const HELLO: [u8; 7] = [0xf2, 0x48, 0xcd, 0xc9, 0xc9, 0x07, 0x00];

/// A client's frame with this first byte.
fn frame(first: u8, payload: &[u8]) -> Vec<u8> {
    let mut frame = WireFrame::ping(payload.to_vec());
    frame.header_mut().mask = Some([0xc1, 2, 3, 4]);
    let mut bytes = Vec::new();
    frame.format(&mut bytes).unwrap();
    bytes[0] = first;
    bytes
}

fn deflated(message: &[u8]) -> Vec<u8> {
    Burst::new(Deflate::default()).compress(message).unwrap()
}

struct Blocked;

impl io::Read for Blocked {
    fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
        Err(io::ErrorKind::WouldBlock.into())
    }
}

/// Feeds the input in pieces, and replaces the receiver whenever it allows that.
fn receive(input: &[u8], piece: usize, deflate: bool) -> Result<Vec<Message>, CloseReason> {
    let mut receiver = Receiver::new(64, MAX, deflate);
    let mut messages = Vec::new();
    for piece in input.chunks(piece) {
        let mut piece = io::Read::chain(piece, Blocked);
        let error = loop {
            match receiver.read(&mut piece, &mut Vec::new()) {
                Ok(message) => messages.push(message),
                Err(error) => break error,
            }
        };
        if let Some(reason) = CloseReason::of_read_error(&error) {
            return Err(reason);
        }
        if receiver.is_between_messages() {
            receiver = Receiver::new(64, MAX, deflate);
        }
    }
    Ok(messages)
}

async fn pair(early: Vec<u8>, deflate: Option<Deflate>) -> (Socket, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = TcpStream::connect(listener.local_addr().unwrap()).await;
    let (server, _) = listener.accept().await.unwrap();
    server.writable().await.unwrap();
    (Socket::new(server, early, MAX, deflate), client.unwrap())
}

#[test]
fn close_reasons_fit_a_close_frame() {
    assert!(CloseReason::VARIANTS.iter().all(|text| text.len() <= 123));
}

/// NOS-41.
#[test]
fn the_first_valid_offer_is_accepted() {
    let answer = |parameters: &str| {
        let offer = format!("x-other; a=1, permessage-deflate{parameters}");
        let headers = HeaderMap::from_iter([(SEC_WEBSOCKET_EXTENSIONS, offer.parse().unwrap())]);
        negotiate(&headers).map(|(_, answer)| answer)
    };
    for (offer, added) in [
        ("", ""),
        ("; client_max_window_bits", ""),
        (";client_max_window_bits=8;client_no_context_takeover", ""),
        (
            "; server_no_context_takeover",
            "; server_no_context_takeover",
        ),
        (
            "; server_max_window_bits = \"9\"",
            "; server_max_window_bits=9",
        ),
        ("; server_max_window_bits=8, permessage-deflate", ""),
    ] {
        let expected = format!("permessage-deflate; client_no_context_takeover{added}");
        assert_eq!(answer(offer).unwrap(), expected, "{offer}");
    }
    for offer in [
        "-2",
        "; unknown",
        "; server_max_window_bits",
        "; server_max_window_bits=09",
        "; client_max_window_bits=16",
        "; server_no_context_takeover=10",
        "; client_max_window_bits; client_max_window_bits",
    ] {
        assert_eq!(answer(offer), None, "{offer}");
    }
}

#[test]
fn messages_survive_any_split_of_the_input() {
    let long = "\u{e9}".repeat(100);
    let input = [
        frame(0x41, &HELLO[..3]),
        frame(0x89, b"ping"),
        frame(0x00, b""),
        frame(0x80, &HELLO[3..]),
        frame(0x81, long.as_bytes()),
        frame(0x8a, b"pong"),
        frame(0x82, &HELLO),
        frame(0xc2, &HELLO),
        // A block marked as final, and an empty message.
        frame(0xc1, &[0xf3, 0x48, 0xcd, 0xc9, 0xc9, 0x07, 0x00, 0x00]),
        frame(0xc1, &[0]),
    ]
    .concat();
    let expected = vec![
        Message::Ping("ping".into()),
        Message::text("Hello"),
        Message::text(long),
        Message::Pong("pong".into()),
        Message::binary(HELLO.to_vec()),
        Message::binary("Hello"),
        Message::text("Hello"),
        Message::text(""),
    ];
    for piece in 1..=input.len() {
        assert_eq!(receive(&input, piece, true).unwrap(), expected, "{piece}");
    }
}

/// NOS-223.
#[test]
fn invalid_compression_closes_the_connection() {
    use CloseReason::{NotDeflate, NotUtf8, Protocol};
    let refers_back = frame(0xc1, &[0xf2, 0x00, 0x11, 0x00, 0x00]);
    for (input, reason) in [
        (frame(0xc9, b""), Protocol),
        (frame(0xe1, &HELLO), Protocol),
        (frame(0xc3, &HELLO), Protocol),
        ([frame(0x41, b""), frame(0xc0, &HELLO)].concat(), Protocol),
        (frame(0xc1, &[0xff; 9]), NotDeflate),
        // The previous message could be another client's.
        ([frame(0xc1, &HELLO), refers_back].concat(), NotDeflate),
        (frame(0xc1, &deflated(&[0xff])), NotUtf8),
    ] {
        assert_eq!(receive(&input, 99, true), Err(reason), "{input:x?}");
    }
    assert_eq!(receive(&frame(0xc1, &HELLO), 99, false), Err(Protocol));
}

#[test]
fn inflation_stops_at_the_limit() {
    assert_eq!(inflate(&deflated(&vec![0; MAX]), MAX).unwrap().len(), MAX);
    let error = inflate(&deflated(&vec![0; 50 * MAX]), MAX).unwrap_err();
    let size = MAX + 1;
    let max_size = MAX;
    let expected = CapacityError::MessageTooLong { size, max_size };
    assert_matches!(error, Error::Capacity(found) if found == expected);
}

#[test]
fn a_shared_event_gets_each_subscriptions_head() {
    let one: Arc<str> = "one one one".into();
    let two: Arc<str> = "two one one".into();
    let mut burst = Burst::new(Deflate::default());
    for (head, json) in [("[a,", &one), ("[bb,", &one), ("[a,", &two)] {
        let message = inflate(&burst.compress_shared(head, json).unwrap(), MAX);
        assert_eq!(message.unwrap(), format!("{head}{json}]").as_bytes());
    }
}

#[tokio::test]
async fn an_idle_socket_holds_no_buffer() {
    let text = "x".repeat(MAX);
    let early = frame(0xc1, &deflated(text.as_bytes()));
    let (mut socket, _client) = pair(early, Some(Deflate::default())).await;
    let message = poll_fn(|cx| socket.read(cx)).await.unwrap().unwrap();
    assert_eq!(message.to_text().unwrap(), text);
    socket.push(Frame::Text(text));
    let cx = &mut Context::from_waker(std::task::Waker::noop());
    assert!(socket.write(cx).unwrap().all && socket.read(cx).is_pending());
    assert!(socket.receiver.is_none());
    let buffers = socket.early.capacity() + socket.queue.capacity() + socket.output.capacity();
    assert_eq!(buffers, 0);
}

#[tokio::test]
async fn small_frames_are_coalesced_up_to_a_limit() {
    let (mut socket, _client) = pair(Vec::new(), None).await;
    for _ in 0..2_000 {
        socket.push(Frame::Text("x".repeat(98)));
    }
    socket.encode_burst().unwrap();
    assert_eq!(
        socket.output.len(),
        limit::WRITE_BYTES.next_multiple_of(100)
    );
}

#[tokio::test]
async fn unsent_pongs_count_as_queued() {
    let (mut socket, _client) = pair(frame(0x89, b"ping"), None).await;
    poll_fn(|cx| socket.read(cx)).await.unwrap().unwrap();
    assert_eq!(socket.output, b"\x8a\x04ping");
    assert_eq!(socket.queued_bytes(), 6);
}
