//! Reloading, limits as settings, and kept ephemeral events.

use std::{fs, process::Command};

use osier_nostr::testing::{event, note, pubkey};
use serde_json::{Value, json};

use super::{assert_refused, configure, reload, start, user};
use crate::{
    relay::nips::document,
    support::{
        client::{Client, ids, now},
        fails, wait_until,
    },
};

/// ACC-4.
#[test]
fn a_reload_reports_changes_and_is_all_or_nothing() {
    let node = start("");
    let mut client = Client::connect(&node);
    assert_eq!(reload(&node, ""), "no setting has changed\n");
    let changed = "min_pow = 30\ngate_messages = false";
    let pending = "relay.gate_messages: not applied, needs a restart\n";
    assert_eq!(
        reload(&node, changed),
        format!("relay.min_pow: 0 -> 30\n{pending}")
    );
    assert_eq!(reload(&node, changed), pending);
    for (invalid, why) in [
        ("read = 'friends'", "line 2"),
        ("topic = 'missing'", "relay.topic"),
        ("event_tags_max = 5001", "at most 5000"),
    ] {
        configure(node.data(), invalid);
        let (_, error) = fails(&node.data(), &["reload"]);
        assert!(error.contains(why), "{error}");
        assert_refused(&mut client, &note(1, 1, ""), "pow: ");
    }

    node.new_topic("other");
    // The example of NIP-19.
    let npub = "npub10elfcs4fr0l0r8af98jlmgdh9c8tcxjvz9qkw038js35mp4dma8qzvjptg";
    configure(node.data(), &format!("topic = 'other'\npubkey = '{npub}'"));
    let run: Value =
        serde_json::from_slice(&fs::read(node.data().join("run.json")).unwrap()).unwrap();
    let hangup = format!("kill -HUP {}", run["pid"]);
    assert!(
        Command::new("sh")
            .args(["-c", &hangup])
            .status()
            .unwrap()
            .success()
    );
    wait_until("the reload is logged", || {
        node.log().contains("relay.min_pow: 30 -> 0")
    });
    client.publish_all([&note(1, 1, "")]);
    assert_eq!(node.status("other")["entries"], 1);
    assert!(
        document(&node)["pubkey"]
            .as_str()
            .unwrap()
            .starts_with("7e7e9c42")
    );
}

/// NOS-224.
#[test]
fn advertised_limits_are_the_enforced_ones() {
    let limits = [
        ("message_bytes_max", "max_message_length", 2_000),
        ("event_bytes_max", "max_event_length", 1_000),
        ("content_chars_max", "max_content_length", 3),
        ("event_tags_max", "max_event_tags", 1),
        ("subscription_id_chars_max", "max_subid_length", 2),
        ("filter_values_max", "max_filter_values", 2),
        ("open_values_max", "max_open_values", 4),
        ("page_events_max", "max_limit", 1),
        ("extended_page_events_max", "max_page", 2),
        ("oldest_s", "created_at_lower_limit", 600),
    ];
    let node = start(
        &limits
            .map(|(key, _, value)| format!("{key} = {value}"))
            .join("\n"),
    );
    let shown = document(&node);
    for (_, field, value) in limits {
        assert_eq!(shown["limitation"][field], value, "{field}");
    }
    let mut client = Client::connect(&node);
    let at = now();
    client.publish_all(&[1, 2, 3].map(|n| event(n, at, 1, &[&["t"]], "abc")));
    assert_refused(&mut client, &note(1, at, "abcd"), "content");
    assert_refused(&mut client, &note(1, at - 601, ""), "too old");
    assert_refused(
        &mut client,
        &event(1, at, 1, &[&["t"], &["t"]], ""),
        "1 tags",
    );
    assert_refused(
        &mut client,
        &event(1, at, 1, &[&[&"t".repeat(700)]], ""),
        "1000 bytes",
    );
    let two = [json!({ "kinds": [1, 2] })];
    assert!(client.refused("REQ", "abc", &two).contains("1 to 2"));
    assert!(
        client
            .refused("REQ", "a", &[json!({ "kinds": [1, 2, 3] })])
            .contains("2 values")
    );
    let page = client.req("ab", &two);
    assert_eq!((page.ids.len(), page.hints), (2, json!(["more"])));
    assert!(
        client
            .refused("REQ", "b", &two)
            .starts_with("rate-limited: ")
    );
    client.text(&" ".repeat(2_001));
    assert_eq!(u16::from(client.closed().unwrap().code), 1_009);
}

/// ACC-5.
#[test]
fn a_signer_that_slept_finds_its_requests() {
    let node = start("");
    let at = now();
    let to = pubkey(2).to_string();
    let request = |at, kind| event(1, at, kind, &[&["p", &to]], "");
    let old = request(at - 1, 24_133);
    let new = request(at, 24_133);
    let wrap = request(at, 21_059);
    let mut app = Client::connect(&node);
    app.publish_all([&old, &new, &wrap]);

    let mut signer = user(&node, 2);
    let requests = json!({ "kinds": [24_133], "#p": [to] });
    assert_eq!(
        signer.req("a", &[requests.clone(), requests]).ids,
        ids([&new, &old])
    );
    let page = signer.req("b", &[json!({ "kinds": [24_133], "limit": 1 })]);
    assert_eq!((page.ids, page.hints), (ids([&new]), json!(["more"])));
    assert!(
        signer
            .req("c", &[json!({ "kinds": [24_133], "limit": 0 })])
            .ids
            .is_empty()
    );
    assert!(
        signer
            .req("d", &[json!({ "kinds": [1_059, 21_059] })])
            .ids
            .is_empty()
    );
    assert_eq!(signer.expect("EVENT", "d")[2]["id"], wrap.id().to_string());
    assert_eq!(node.status("lobby")["entries"], 0);

    app.publish_all([&event(1, at, 5, &[&["e", &old.id().to_string()]], "")]);
    let both = [json!({ "kinds": [24_133, 21_059] })];
    assert_eq!(app.req("a", &both).ids, ids([&new]));
    reload(&node, "ephemeral_s = 0");
    assert!(app.req("b", &both).ids.is_empty());
}
