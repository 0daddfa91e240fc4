//! A node that is its own iroh relay.

use std::{
    fs,
    io::{Read, Write},
    net::{SocketAddr, TcpStream},
};

use serde_json::Value;

use crate::support::{
    PATIENCE, json,
    network::Network,
    node::{Folder, Node, arg, is_complete, lines},
    ok, wait_until,
};

const SERVE: (&str, &str) = ("OSIER_IROH_RELAY_SERVE", "true");

const WEBSOCKET: &str = "Connection: Upgrade\r\nUpgrade: websocket\r\n\
    Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";

const IROH: &str = "Sec-WebSocket-Protocol: iroh-relay-v2, iroh-relay-v1\r\n";

/// The server has no UDP, and reaches neither the homes nor its own public URL. It is no member of
/// the topic that the homes share, so it can only forward their packets.
#[test]
#[ignore = "needs root"]
fn nodes_behind_separate_nats_sync_through_the_relay_of_a_third() {
    let internet = Network::new();
    let (_router_a, home_a) = internet.home_behind_nat(1);
    let (_router_b, home_b) = internet.home_behind_nat(2);
    internet.publish_tcp_only("203.0.113.9", 7777);
    let url = "http://203.0.113.9:7777/";
    let settings = [
        SERVE,
        ("OSIER_IROH_RELAY_LISTEN", "0.0.0.0:7777"),
        ("OSIER_IROH_RELAY_URL", url),
    ];
    let server = Node::start_of_with(&internet.everywhere(), Folder::new(), &settings);
    let lobby = server.ticket("lobby");
    server.ok(&["publish", "lobby", "--text", "welcome"]);

    let folder = Folder::new();
    let join = ["topic", "join", &lobby, "--use-relay"];
    home_a.everywhere().ok(&folder.path(), &join);
    let a = Node::start_of(&home_a.everywhere(), folder);
    a.until_status("lobby", |status| has_all(status, 1));
    let ticket = a.new_topic("notes");
    let text = lines(&"a".repeat(1_000), 200);
    a.publish_lines("notes", &text);

    let b = Node::joined(&home_b.everywhere(), &ticket, "peer");
    b.until_status("notes", |status| {
        let text = status["status"]["details"].as_str().unwrap_or_default();
        text.contains(&format!("only through the iroh relay {url}")) && text.contains("--use-relay")
    });
    assert_eq!(b.status("notes")["entries"], 0);
    assert_eq!(numbers(&server)["connections"], 1, "B has not come unasked");

    b.ok(&["topic", "join", &ticket, "--use-relay"]);
    b.until_status("notes", |status| has_all(status, 200));
    assert!(numbers(&server)["forwarded_bytes_total"].as_u64() > Some(200_000));

    let folder = b.stop();
    a.ok(&["publish", "notes", "--text", "while B was away"]);
    let b = Node::start_of(&home_b.everywhere(), folder);
    b.until_status("notes", |status| has_all(status, 201));
    b.ok(&["publish", "notes", "--text", "from B"]);
    a.until_status("notes", |status| has_all(status, 202));
    assert_eq!(internet.packets_between_homes(), 0);
}

/// The download alone would take over two minutes.
#[test]
#[ignore = "needs root"]
fn a_download_through_the_relay_does_not_block_a_page_of_another_topic() {
    let internet = Network::new();
    let (_router, home) = internet.home_behind_nat(1);
    internet.publish_tcp_only("203.0.113.9", 7777);
    let settings = [
        SERVE,
        ("OSIER_IROH_RELAY_LISTEN", "0.0.0.0:7777"),
        ("OSIER_IROH_RELAY_URL", "http://203.0.113.9:7777/"),
    ];
    let server = Node::start_of_with(&internet.everywhere(), Folder::new(), &settings);
    let chat = server.new_topic("chat");
    server.publish_lines("chat", &lines("hello", 300));
    let files = server.new_topic("files");
    server.publish_lines("files", &lines(&"a".repeat(20_000), 1_000));
    let small = [("OSIER_LIMITS_REPLAY_ENTRIES", "5")];
    let member = Node::start_of_with(&home.everywhere(), Folder::new(), &small);
    member.ok(&["topic", "join", &chat, "--role", "replay", "--use-relay"]);
    member.until_status("chat", |status| status["phase"] == "synced");

    internet.limit_link("home1", "1mbit");
    member.ok(&["topic", "join", &files, "--use-relay"]);
    member.until_status("files", |status| status["entries"].as_u64() > Some(80));
    assert_eq!(
        member.ok(&["log", "chat", "--tail", "50"]).lines().count(),
        50
    );
    assert!(member.status("files")["entries"].as_u64() < Some(1_000));
}

#[test]
fn a_node_that_serves_no_relay_opens_no_new_route() {
    let node = Node::start();
    let upgrade = format!("{WEBSOCKET}{IROH}");
    assert!(head(node.relay(), "/relay", &upgrade).starts_with("http/1.1 404"));
    let ping = head(node.relay(), "/ping", "");
    assert_eq!(ping, head(node.relay(), "/elsewhere", ""));
    assert!(numbers(&node).is_null());
    assert!(!node.ok(&["status"]).contains("http"));
    assert!(!node.data().join("relay.port").exists());
}

#[test]
fn the_relay_shares_its_port_and_even_its_paths_with_nostr_clients() {
    let node = Node::start_with(Folder::new(), &[SERVE, ("OSIER_RELAY_ANY_PATH", "true")]);
    let port = node.relay();
    assert_eq!(numbers(&node)["url"], format!("http://{port}/"));
    assert_serves_iroh(port);
    for path in ["/", "/relay", "/ping"] {
        let nostr = head(port, path, WEBSOCKET);
        assert!(nostr.starts_with("http/1.1 101"), "{path}: {nostr}");
        assert!(!nostr.contains("iroh"), "{path}: {nostr}");
        let document = head(port, path, "Accept: application/nostr+json\r\n");
        assert!(document.contains("nostr+json"), "{path}: {document}");
    }
    assert!(node.ok(&["doctor"]).contains("loopback address"));
}

#[test]
fn the_relay_works_without_nostr_and_keeps_its_free_port() {
    let settings = [
        SERVE,
        ("OSIER_LISTEN_RELAY", "off"),
        ("OSIER_IROH_RELAY_LISTEN", "127.0.0.1:0"),
    ];
    let node = Node::start_with(Folder::new(), &settings);
    let port = relay_address(&node);
    assert_serves_iroh(port);
    assert!(head(port, "/", WEBSOCKET).starts_with("http/1.1 404"));
    let remembered = fs::read_to_string(node.data().join("relay.port")).unwrap();
    assert_eq!(remembered, port.port().to_string());
}

#[test]
fn a_node_that_is_not_listed_is_told_so_until_a_reload_lists_it() {
    let files = tempfile::tempdir().unwrap();
    let file = files.path().join("osier.toml");
    let list = |nodes: &str| {
        let text = format!("[iroh_relay]\naccess = 'listed'\nnodes = [{nodes}]");
        fs::write(&file, text).unwrap();
    };
    list("");
    let server = Node::start_with(Folder::new(), &[SERVE, ("OSIER_CONFIG", &arg(&file))]);
    server.ok(&["space", "new", "team"]);
    let ticket = server.ok(&["space", "ticket", "team"]);

    let folder = Folder::new();
    ok(
        &folder.path(),
        &["space", "join", ticket.trim(), "--use-relay"],
    );
    let member = Node::start_in(folder);
    wait_until("the member reports the refusal", || {
        member.ok(&["status"]).contains("iroh_relay.nodes")
    });
    assert_eq!(server.log().matches("the iroh relay refused").count(), 1);
    let metrics = server.get("/metrics");
    assert!(
        metrics.contains("osier_iroh_relay_connections "),
        "{metrics}"
    );
    assert!(!metrics.contains("{reason=\"not_listed\"} 0"), "{metrics}");

    list(&format!("'{}'", member.id()));
    assert!(server.ok(&["reload"]).contains("iroh_relay.nodes"));
    wait_until("the member is admitted", || {
        !member.ok(&["status"]).contains("iroh_relay.nodes")
    });
    assert_eq!(numbers(&server)["connections"], 1);
}

fn has_all(status: &Value, entries: u64) -> bool {
    is_complete(status) && status["entries"] == entries
}

fn numbers(node: &Node) -> Value {
    let status: Value = serde_json::from_str(&node.ok(&["--json", "status"])).expect("JSON");
    status["iroh_relay"].clone()
}

fn relay_address(node: &Node) -> SocketAddr {
    let status = json(&node.data(), &["status"]);
    let url = status["addresses"][0].as_str().expect("an address");
    let address = url.trim_start_matches("http://").trim_end_matches('/');
    address.parse().expect("the relay comes first")
}

fn assert_serves_iroh(port: SocketAddr) {
    let ping = head(port, "/ping", "Origin: https://app.example\r\n");
    assert!(ping.starts_with("http/1.1 200"), "{ping}");
    assert!(ping.contains("access-control-allow-origin: *"), "{ping}");
    assert!(ping.contains("no-store"), "{ping}");
    let upgrade = head(port, "/relay", &format!("{WEBSOCKET}{IROH}"));
    assert!(upgrade.starts_with("http/1.1 101"), "{upgrade}");
    assert!(upgrade.contains("protocol: iroh-relay-v2"), "{upgrade}");
}

/// The head of the answer to a GET request, in lower case and without its date.
fn head(port: SocketAddr, path: &str, headers: &str) -> String {
    let mut stream = TcpStream::connect(port).expect("it listens");
    stream.set_read_timeout(Some(PATIENCE)).expect("not zero");
    let request = format!("GET {path} HTTP/1.1\r\nHost: {port}\r\n{headers}\r\n");
    stream.write_all(request.as_bytes()).expect("it reads");
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        let mut byte = [0];
        stream.read_exact(&mut byte).expect("it answers");
        head.extend(byte);
    }
    let head = String::from_utf8_lossy(&head).to_lowercase();
    let lines = head.lines().filter(|line| !line.starts_with("date:"));
    lines.collect::<Vec<_>>().join("\n")
}
