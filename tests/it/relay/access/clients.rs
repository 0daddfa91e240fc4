//! What deployed clients and proxies need of a connection.

use std::{
    io::{Read, Write},
    net::TcpStream,
};

use osier_nostr::testing::{event, note, pubkey};
use serde_json::{Value, json};

use super::{assert_refused, reload, start};
use crate::{
    relay::nips::document,
    support::{
        PATIENCE,
        client::{Client, now},
        node::Node,
    },
};

/// A negentropy frame for an empty set.
const EMPTY: &str = "6100000200";

/// The head of the answer to an upgrade with these headers.
fn upgrade(node: &Node, headers: &str) -> String {
    let mut stream = TcpStream::connect(node.relay()).expect("the relay listens");
    stream.set_read_timeout(Some(PATIENCE)).expect("not zero");
    let request = format!(
        "GET / HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
         Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\n{headers}\r\n"
    );
    stream.write_all(request.as_bytes()).expect("it reads");
    let mut head = String::new();
    let mut byte = [0];
    while !head.ends_with("\r\n\r\n") {
        stream.read_exact(&mut byte).expect("it answers");
        head.push(byte[0].into());
    }
    head
}

/// ACC-7.
#[test]
fn only_listed_origins_connect() {
    let node = start("");
    let status = |headers| upgrade(&node, headers)[9..12].to_owned();
    assert_eq!(status("Origin: https://evil.example\r\n"), "101");
    reload(&node, "origins = ['https://Chat.example/']");
    assert_eq!(status("Origin: https://evil.example\r\n"), "403");
    assert_eq!(status("Origin: null\r\n"), "403");
    assert_eq!(status("Origin: https://chat.example\r\n"), "101");
    assert_eq!(status(""), "101");
}

/// NOS-41.
#[test]
fn safari_15_gets_no_compression() {
    let node = start("");
    for (system, version, is_compressed) in [("15_7", "15.6", false), ("17_4", "17.4", true)] {
        let headers = format!(
            "User-Agent: Mozilla/5.0 (iPhone; CPU iPhone OS {system} like Mac OS X) \
             AppleWebKit/605.1.15 (KHTML, like Gecko) Version/{version} Mobile/15E148 Safari/604.1\r\n\
             Sec-WebSocket-Extensions: permessage-deflate\r\n"
        );
        let head = upgrade(&node, &headers);
        assert!(head.starts_with("HTTP/1.1 101"), "{head}");
        assert_eq!(head.contains("permessage-deflate"), is_compressed, "{head}");
    }
}

/// NOS-220.
#[test]
fn the_challenge_can_wait_until_a_request_needs_it() {
    let node = start("auth_at_once = false");
    let connect = || Client::unchallenged(node.relay(), "");
    let mut reader = connect();
    reader.ask("REQ", "notes", &[json!({ "kinds": [1] })]);
    assert_eq!(reader.next(), json!(["EOSE", "notes", ["finish"]]));
    // Private messages may match, and without a challenge the hint `auth` would be of no use.
    reader.ask("REQ", "all", &[json!({})]);
    assert_eq!(reader.next(), json!(["EOSE", "all"]));
    reader.ask("REQ", "messages", &[json!({ "kinds": [4] })]);
    reader.read_challenge();
    assert!(reader.authenticate(1).0);

    let mut writer = connect();
    let protected = event(1, now(), 1, &[&["-"]], "");
    writer.text(&format!("[\"EVENT\",{}]", protected.json()));
    writer.read_challenge();
    assert_eq!(writer.next()[2], false);
    assert!(writer.authenticate(1).0);
    writer.publish_all([&protected]);
}

/// NOS-222: Flotilla opens eleven sessions, and nostr-sdk opens one before its `AUTH`.
#[test]
fn many_sessions_wait_for_an_auth_on_its_way() {
    let settings = format!(
        "read = 'listed'\nlisted_keys = ['{}']\nauth_grace_ms = 20000",
        pubkey(1)
    );
    let node = start(&settings);
    let mut client = Client::connect(&node);
    for n in 0..11 {
        client.send(&json!(["NEG-OPEN", format!("s{n}"), { "kinds": [n] }, EMPTY]));
    }
    assert!(client.authenticate(1).0);
    for n in 0..11 {
        client.expect("NEG-MSG", &format!("s{n}"));
    }
    assert_eq!(
        document(&node)["limitation"]["max_negentropy_sessions"],
        200
    );

    let mut stranger = Client::connect(&node);
    stranger.send(&json!(["NEG-OPEN", "s", {}, EMPTY]));
    assert!(stranger.authenticate(2).0);
    assert!(reason(&stranger.expect("NEG-ERR", "s")).starts_with("restricted: "));
}

#[test]
fn a_session_with_a_search_is_told_the_real_reason() {
    let node = start("search = true");
    let mut client = Client::connect(&node);
    client.send(&json!(["NEG-OPEN", "s", { "search": "x" }, EMPTY]));
    assert!(reason(&client.expect("NEG-ERR", "s")).contains("only REQ and COUNT"));
}

/// NOS-225, MOD-205. An empty `proxy_header` is the default, as in a `strfry.conf`.
#[test]
fn an_allowed_address_has_no_quota() {
    let node = start("proxies = ['127.0.0.1']\nproxy_header = ''\nevents_per_minute_per_ip = 2");
    let mut partner = Client::forwarded_for(&node, "192.0.2.7");
    partner.publish_all(&[1, 2].map(|at| note(1, at, "")));
    assert_refused(&mut partner, &note(1, 3, ""), "rate-limited: ");
    node.ok(&["moderate", "allow", "address", "192.0.2.7"]);
    partner.publish_all(&[3, 4, 5].map(|at| note(1, at, "")));
}

fn reason(refusal: &Value) -> &str {
    refusal[2].as_str().expect("a reason")
}
