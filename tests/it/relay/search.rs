//! End-to-end tests of search.

use std::fs;

use osier_nostr::testing::{event, note};
use serde_json::{Value, json};

use crate::support::{
    client::{Client, ids},
    node::{Folder, Node},
    wait_until,
};

fn start(folder: Folder) -> Node {
    Node::start_with(folder, &[("OSIER_RELAY_SEARCH", "true")])
}

fn search(text: &str) -> [Value; 1] {
    [json!({ "search": text })]
}

/// The first answer that claims to be complete.
fn finished(node: &Node, text: &str) -> Vec<String> {
    let mut found = Vec::new();
    wait_until("the index catches up", || {
        let stored = Client::connect(node).req("s", &search(text));
        found = stored.ids;
        stored.hints == json!(["finish"])
    });
    found
}

/// NOS-50.
#[test]
fn stored_and_live_events_are_found() {
    let node = start(Folder::new());
    assert!(finished(&node, "willow").is_empty());
    let mut client = Client::connect(&node);
    let best = note(1, 1, "Willow!");
    let weak = note(2, 2, "baskets are made of willow");
    let tokyo = note(2, 3, "今日は東京へ");
    let message = event(1, 4, 4, &[], "willow");
    client.publish_all([&best, &weak, &tokyo, &message]);
    assert!(client.authenticate(1).0);
    let finish = json!(["finish"]);
    let cases = [
        (
            json!([{ "search": "willow" }]),
            ids([&best, &weak]),
            &finish,
        ),
        (json!([{ "search": "東京" }]), ids([&tokyo]), &finish),
        (
            json!([{ "search": "willow", "limit": 1 }]),
            ids([&best]),
            &Value::Null,
        ),
        (
            json!([{ "authors": [weak.pubkey().to_string()] }, { "search": "willow" }]),
            ids([&best, &weak, &tokyo]),
            &finish,
        ),
    ];
    for (filters, expected, hints) in cases {
        let filters = filters.as_array().unwrap();
        let stored = client.req("s", filters);
        assert_eq!((&stored.ids, &stored.hints), (&expected, hints));
        assert_eq!(client.count(filters), json!({ "count": expected.len() }));
    }

    client.req("live", &search("ข้าว"));
    let rice = note(3, 6, "ฉันกินข้าวแล้ว");
    client.publish_all([&note(3, 5, "ฉันอ่านข่าว"), &rice]);
    assert_eq!(
        client.expect("EVENT", "live")[2]["id"],
        rice.id().to_string()
    );

    client.text(r#"["NEG-OPEN","n",{"search":"willow"},"6100000200"]"#);
    let refusal = client.expect("NEG-ERR", "n");
    assert!(refusal[2].as_str().unwrap().starts_with("unsupported: "));
}

/// NOS-50: the index is built from stored events, forgets deleted ones, and goes with the setting.
#[test]
fn the_index_follows_the_store_and_the_setting() {
    let node = Node::start();
    let dir = node.data().join("search-index");
    let kept = note(1, 1, "willow");
    let regret = note(1, 2, "willow regret");
    Client::connect(&node).publish_all([&kept, &regret]);
    assert!(!dir.exists());

    let node = start(node.stop());
    assert_eq!(finished(&node, "willow"), ids([&kept, &regret]));
    let mut dictionaries: Vec<_> = fs::read_dir(&dir)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    dictionaries.retain(|file| file.extension() == Some("term".as_ref()));
    let deletion = event(1, 3, 5, &[&["e", &regret.id().to_string()]], "");
    Client::connect(&node).publish_all([&deletion]);
    assert_eq!(finished(&node, "willow"), ids([&kept]));
    wait_until("its segment is erased", || {
        dictionaries.iter().any(|file| !file.exists())
    });

    let late = note(1, 4, "willow");
    Client::connect(&node).publish_all([&late]);
    let node = start(node.kill());
    assert_eq!(finished(&node, "willow"), ids([&late, &kept]));

    let node = Node::start_in(node.stop());
    assert!(!dir.exists());
    let reason = Client::connect(&node).refused("REQ", "s", &search("willow"));
    assert!(reason.starts_with("unsupported: "), "{reason}");
}

/// NOS-50.
#[test]
fn letters_whose_mark_has_no_decomposition_are_folded() {
    let node = start(Folder::new());
    for (query, text) in [
        ("lodz", "Łódź"),
        ("wroclaw", "Wrocław"),
        ("da nang", "Đà Nẵng"),
        ("kobenhavn", "København"),
        (
            "\u{627}\u{64a}\u{631}\u{627}\u{646}",
            "\u{627}\u{6cc}\u{631}\u{627}\u{646}",
        ),
    ] {
        let event = note(1, 1, text);
        Client::connect(&node).publish_all([&event]);
        assert_eq!(finished(&node, query), ids([&event]), "{query}");
    }
}
