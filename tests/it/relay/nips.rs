//! Details of the NIPs that deployed clients depend on.

use osier_nostr::testing;
use serde_json::{Value, json};

use crate::{
    relay::frames::http,
    support::{
        client::{Client, ids},
        node::{Folder, Node},
        ok, wait_until,
    },
};

pub(crate) fn document(node: &Node) -> Value {
    let get = "GET / HTTP/1.1\r\nHost: x\r\nAccept: application/nostr+json\r\n\r\n";
    serde_json::from_str(&http(node, get).2).expect("JSON")
}

pub(crate) fn supports(node: &Node, nip: u16) -> bool {
    let nips = &document(node)["supported_nips"];
    nips.as_array().expect("a list").contains(&json!(nip))
}

/// NOS-32.
#[test]
fn removals_skip_work_and_key_quotas_but_must_name_this_relay() {
    let settings = [
        ("OSIER_RELAY_MIN_POW", "30"),
        ("OSIER_RELAY_EVENTS_PER_MINUTE_PER_KEY", "1"),
    ];
    let node = Node::start_with(Folder::new(), &settings);
    let mut client = Client::connect(&node);
    let note = testing::note(1, 1, "");
    assert!(client.publish(&note).1.starts_with("pow: "));
    let vanish = |url: &str| testing::event(1, 9, 62, &[&["relay", url]], "");
    let (accepted, reason) = client.publish(&vanish(client.url()));
    assert!(!accepted && reason.contains("only ALL_RELAYS"), "{reason}");
    assert!(!supports(&node, 62));
    let delete = |at| testing::event(1, at, 5, &[&["e", &note.id().to_string()]], "");
    client.publish_all([&delete(2), &delete(3), &vanish("ALL_RELAYS")]);
    let padded = testing::event(2, 1, 5, &[], &"spam".repeat(512));
    assert!(client.publish(&padded).1.starts_with("pow: "));
}

/// NOS-222: Damus asks before it authenticates, and never asks again.
#[test]
fn a_gated_request_waits_for_the_auth_behind_it() {
    let node = Node::start();
    let mut client = Client::connect(&node);
    let to = |n| testing::pubkey(n).to_string();
    let wrap = |n| testing::event(9, 5, 1059, &[&["p", &to(n)]], "");
    client.publish_all([&wrap(1), &wrap(2)]);
    for (id, n) in [("own", 1), ("closed", 1), ("others", 2)] {
        client.ask("REQ", id, &[json!({ "kinds": [1059], "#p": [to(n)] })]);
    }
    client.send(&json!(["CLOSE", "closed"]));
    assert!(client.authenticate(1).0);
    assert_eq!(client.stored("own").ids, ids([&wrap(1)]));
    let closed = client.expect("CLOSED", "others");
    assert!(closed[2].as_str().unwrap().starts_with("restricted: "));
    assert_eq!(client.drain(), [] as [Value; 0]);

    // NOS-207: a backdated wrap looks like one from before the request.
    client.publish_all([&testing::event(3, 9, 62, &[&["relay", "ALL_RELAYS"]], "")]);
    let (accepted, reason) = client.publish(&wrap(3));
    assert!(!accepted && reason.contains("recipient"), "{reason}");
}

/// NOS-60.
#[test]
fn following_a_hint_makes_progress() {
    let node = Node::start_with(Folder::new(), &[("OSIER_RELAY_PAGE_EVENTS_MAX", "2")]);
    let notes = [1, 2, 3].map(|by| testing::note(by, 7, ""));
    let mut client = Client::connect(&node);
    client.publish_all(&notes);
    let known = notes[0].id().to_string();
    let unknown = "0".repeat(64);
    for (filters, events, hints) in [
        (json!([{ "ids": [known] }]), 1, json!(["finish"])),
        (
            json!([{ "ids": [known, unknown] }]),
            1,
            json!(["finish", "auth"]),
        ),
        (json!([{ "limit": 0 }]), 0, Value::Null),
        (json!([{ "kinds": [1], "limit": 2 }]), 2, json!(["more"])),
        (
            json!([{ "kinds": [1], "limit": 2, "until": 7 }]),
            3,
            json!(["finish"]),
        ),
        (
            json!([{ "kinds": [1], "limit": 1, "until": 7 }]),
            1,
            json!(["more"]),
        ),
        // NOS-50: the search is not answered, so this is not everything.
        (
            json!([{ "search": "x", "kinds": [1] }, { "ids": [known] }]),
            1,
            Value::Null,
        ),
    ] {
        let stored = client.req("s", filters.as_array().unwrap());
        assert_eq!(
            (stored.ids.len(), stored.hints),
            (events, hints),
            "{filters}"
        );
    }
    let reason = client.refused("COUNT", "c", &[json!({}), json!({ "search": "x" })]);
    assert!(reason.starts_with("unsupported: "), "{reason}");
    assert!(client.authenticate(1).0);
    assert_eq!(client.req("s", &[json!({})]).hints, json!(["finish"]));
}

/// NOS-60.
#[test]
fn a_missing_topic_rules_out_finish() {
    let hints = |node: &Node| {
        Client::connect(node)
            .req("s", &[json!({ "kinds": [1] })])
            .hints
    };
    let node = Node::start();
    assert_eq!(hints(&node), json!(["finish"]));
    let lobby = &node.status("lobby")["id"];
    let topics = format!("{},{}", lobby.as_str().unwrap(), "1".repeat(64));
    let node = Node::start_with(node.kill(), &[("OSIER_RELAY_TOPICS", &topics)]);
    assert_eq!(hints(&node), Value::Null);
    let node = Node::start_in(node.kill());
    node.ok(&["topic", "leave", "lobby"]);
    wait_until("the relay stops serving the topic", || {
        document(&node)["topics"][0]["state"] == "pending"
    });
    assert_eq!(hints(&node), Value::Null);
}

/// NOS-219.
#[test]
fn upgrades_need_a_known_path_and_version() {
    let node = Node::start_with(
        Folder::new(),
        &[("OSIER_RELAY_URLS", "wss://r.example/a/b?c=/d")],
    );
    assert!(supports(&node, 62));
    for path in ["", "/?x=1", "/plain", "/a/b", "/a/b/", "/a/b/plain"] {
        Client::connect_at(node.relay(), path);
    }
    let upgrade = |path, version| {
        let request = format!(
            "GET {path} HTTP/1.1\r\nHost: x\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\
             Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Version: {version}\r\n\r\n"
        );
        http(&node, &request)
    };
    for path in ["/a", "/a/b/c", "/other/plain"] {
        let (status, _, body) = upgrade(path, 13);
        assert!(status == 404 && body.contains("relay.any_path"), "{path}");
    }
    let (status, head, _) = upgrade("/", 8);
    assert!(
        status == 426 && head.contains("sec-websocket-version: 13"),
        "{head}"
    );
}

/// NOS-224.
#[test]
fn advertised_limits_are_exact() {
    let settings = [
        ("OSIER_RELAY_SUBSCRIPTIONS_MAX", "2"),
        ("OSIER_RELAY_FILTERS_MAX", "300"),
    ];
    let node = Node::start_with(Folder::new(), &settings);
    let limits = &document(&node)["limitation"];
    let limit = |name: &str| usize::try_from(limits[name].as_u64().unwrap()).unwrap();
    assert_eq!((limit("max_subscriptions"), limit("max_filters")), (2, 300));
    let mut client = Client::connect(&node);
    let filters = vec![json!({ "kinds": [7] }); 301];
    for verb in ["REQ", "COUNT"] {
        assert_eq!(
            client.refused(verb, "a", &filters),
            "invalid: more than 300 filters"
        );
    }
    client.req("a", &filters[1..]);
    client.req("b", &filters[..1]);
    assert!(
        client
            .refused("REQ", "c", &filters[..1])
            .starts_with("rate-limited: ")
    );

    let longest = testing::note(1, 1_700_000_000, &"x".repeat(limit("max_content_length")));
    assert_eq!(longest.json().len(), limit("max_event_length"));
    client.publish_all([&longest]);
    let too_long = testing::note(1, 1, &format!("{}x", longest.content()));
    assert!(!client.publish(&too_long).0);
}

/// NOS-224.
#[test]
fn the_document_shows_the_operators_details_and_retention() {
    let owner = Node::start();
    assert_eq!(document(&owner)["retention"], json!([{ "time": null }]));
    assert_eq!(document(&owner).get("fees"), None);
    let folder = Folder::new();
    ok(
        &folder.path(),
        &["topic", "join", &owner.ticket("lobby"), "--role", "replay"],
    );
    let key = testing::pubkey(1).to_string();
    let fees = r#"[{ type = "publication", amount = 5, unit = "msats", kinds = [4] }]"#;
    let settings = [
        ("OSIER_RELAY_FEES", fees),
        ("OSIER_RELAY_BANNER", "https://r.example/banner"),
        ("OSIER_RELAY_TERMS_OF_SERVICE", "https://r.example/terms"),
        ("OSIER_RELAY_PAYMENTS_URL", "https://r.example/pay"),
        ("OSIER_RELAY_SELF", &key),
    ];
    let document = document(&Node::start_with(folder, &settings));
    for (name, value) in &settings[1..] {
        assert_eq!(
            document[name.replace("OSIER_RELAY_", "").to_lowercase()],
            *value
        );
    }
    let fee = json!({ "amount": 5, "unit": "msats", "kinds": [4] });
    assert_eq!(document["fees"], json!({ "publication": [fee] }));
    assert_eq!(document["retention"], json!([]));
}

/// NOS-202: a client that has reconciled asks for all missing ids at once.
#[test]
fn a_filter_by_ids_is_answered_whole() {
    let node = Node::start_with(Folder::new(), &[("OSIER_RELAY_PAGE_EVENTS_MAX", "5")]);
    let notes: Vec<_> = (1..=12).map(|at| testing::note(1, at, "")).collect();
    let mut client = Client::connect(&node);
    client.publish_all(&notes);
    assert_eq!(client.req("all", &[json!({})]).ids.len(), 5);
    let listed = client.req("ids", &[json!({ "ids": ids(&notes) })]);
    assert_eq!(listed.ids, ids(notes.iter().rev()));
}

/// NOS-216.
#[test]
fn an_id_in_upper_case_is_refused_under_that_id() {
    let node = Node::start();
    let note = testing::note(1, 1, "");
    let id = note.id().to_string();
    let shouted = id.to_uppercase();
    let text = note.json().replace(&id, &shouted);
    let (is_taken, why) = Client::connect(&node).publish_text(&shouted, &text);
    assert!(!is_taken && why.starts_with("invalid:"), "{why}");
}
