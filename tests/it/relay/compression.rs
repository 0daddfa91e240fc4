//! End-to-end tests of permessage-deflate, frame by frame.

use std::{
    io::{Read, Write},
    net::TcpStream,
};

use flate2::{Compression, Decompress, FlushDecompress, write::DeflateEncoder};
use osier_nostr::{limit::MESSAGE_BYTES_MAX, testing::note};
use tokio_tungstenite::tungstenite::protocol::frame::{
    Frame, FrameSocket,
    coding::{Data, OpCode},
};

use crate::support::{
    PATIENCE,
    client::Client,
    node::{Folder, Node},
};

struct DeflateClient {
    frames: FrameSocket<TcpStream>,
    /// The head of the HTTP response.
    response: String,
    decompressor: Decompress,
    received_bytes: usize,
}

impl DeflateClient {
    fn connect(node: &Node, parameters: &str) -> Self {
        let mut stream = TcpStream::connect(node.relay()).unwrap();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        stream.set_nodelay(true).unwrap();
        write!(
            stream,
            "GET / HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
             Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\
             Sec-WebSocket-Extensions: permessage-deflate{parameters}\r\n\r\n"
        )
        .unwrap();
        let mut response = String::new();
        let mut byte = [0];
        while !response.ends_with("\r\n\r\n") {
            stream.read_exact(&mut byte).unwrap();
            response.push(byte[0].into());
        }
        let mut client = Self {
            frames: FrameSocket::new(stream),
            response,
            decompressor: Decompress::new(false),
            received_bytes: 0,
        };
        assert!(client.next().starts_with("[\"AUTH\""));
        client
    }

    /// Sends a compressed message in two fragments.
    fn send(&mut self, text: &str) {
        let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(text.as_bytes()).unwrap();
        encoder.flush().unwrap();
        let (first, rest) = encoder
            .get_ref()
            .strip_suffix(&TRAILER)
            .unwrap()
            .split_at(3);
        for (part, data) in [(first, Data::Text), (rest, Data::Continue)] {
            let mut frame = Frame::message(part.to_vec(), OpCode::Data(data), data != Data::Text);
            frame.header_mut().rsv1 = data == Data::Text;
            frame.header_mut().mask = Some([1, 2, 3, 4]);
            self.frames.send(frame).unwrap();
        }
    }

    fn next(&mut self) -> String {
        let frame = self.frames.read(None).unwrap().unwrap();
        self.received_bytes += frame.len();
        if !frame.header().rsv1 {
            return frame.to_text().unwrap().to_owned();
        }
        if self.response.contains("server_no_context_takeover") {
            self.decompressor.reset(false);
        }
        let input = [frame.payload(), &TRAILER].concat();
        let mut text = Vec::with_capacity(9_999);
        self.decompressor
            .decompress_vec(&input, &mut text, FlushDecompress::Sync)
            .unwrap();
        String::from_utf8(text).unwrap()
    }

    fn close_code(&mut self) -> u16 {
        let frame = self.frames.read(None).unwrap().unwrap();
        u16::from_be_bytes(*frame.payload().first_chunk().unwrap())
    }
}

/// NOS-41.
#[test]
fn stored_and_live_events_are_compressed() {
    let node = Node::start();
    let notes: Vec<_> = (0..30)
        .rev()
        .map(|at| note(1, at, &"osier ".repeat(50)))
        .collect();
    Client::connect(&node).publish_all(&notes);
    let offers = [
        "",
        "; server_no_context_takeover",
        "; server_max_window_bits=9",
    ];
    let mut clients = offers.map(|offer| DeflateClient::connect(&node, offer));
    for (n, client) in clients.iter_mut().enumerate() {
        assert!(client.response.contains(offers[n]));
        client.send(&format!(r#"["REQ","{n}",{{}}]"#));
        for note in &notes {
            assert_eq!(client.next(), format!(r#"["EVENT","{n}",{}]"#, note.json()));
        }
        assert!(client.next().starts_with("[\"EOSE\""));
        assert!(client.received_bytes < notes.len() * notes[0].json().len() * 2 / 3);
    }
    assert!(clients[0].received_bytes < clients[1].received_bytes);

    let live = note(2, 99, "live");
    let mut publisher = DeflateClient::connect(&node, "");
    publisher.send(&format!(r#"["EVENT",{}]"#, live.json()));
    for (n, client) in clients.iter_mut().enumerate() {
        assert_eq!(client.next(), format!(r#"["EVENT","{n}",{}]"#, live.json()));
    }
}

/// NOS-223.
#[test]
fn the_message_limit_applies_after_inflation() {
    let node = Node::start();
    let mut client = DeflateClient::connect(&node, "");
    let request = r#"["REQ","s",{}]"#;
    let padded = request.to_owned() + &" ".repeat(MESSAGE_BYTES_MAX - request.len());
    client.send(&padded);
    assert!(client.next().starts_with("[\"EOSE\""));
    client.send(&(padded + " "));
    assert_eq!(client.close_code(), 1009);
}

#[test]
fn compression_can_be_turned_off() {
    let node = Node::start_with(Folder::new(), &[("OSIER_RELAY_COMPRESSION", "false")]);
    let mut client = DeflateClient::connect(&node, "");
    assert!(!client.response.contains("permessage-deflate"));
    client.send(r#"["REQ","s",{}]"#);
    assert_eq!(client.close_code(), 1002);
}

const TRAILER: [u8; 4] = [0, 0, 0xff, 0xff];

/// NOS-223: RFC 7692 lets blocks follow one that is marked as final.
#[test]
fn a_message_may_have_several_final_blocks() {
    let node = Node::start();
    let mut client = DeflateClient::connect(&node, "");
    let mut payload = Vec::new();
    for part in [r#"["COUNT","c","#, r#"{"kinds":[1]}]"#] {
        let mut encoder = DeflateEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(part.as_bytes()).unwrap();
        payload.extend(encoder.finish().unwrap());
    }
    // The header of the empty block whose rest the sender omits.
    payload.push(0);
    let mut frame = Frame::message(payload, OpCode::Data(Data::Text), true);
    frame.header_mut().rsv1 = true;
    frame.header_mut().mask = Some([1, 2, 3, 4]);
    client.frames.send(frame).unwrap();
    assert_eq!(client.next(), r#"["COUNT","c",{"count":0}]"#);
}
