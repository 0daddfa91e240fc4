//! A relay without room (`NOS-263`).

use osier_nostr::testing;
use serde_json::json;

use crate::support::{
    client::{Client, now},
    node::{Folder, Node},
    wait_until,
};

#[test]
fn a_full_relay_says_so_and_still_deletes() {
    let node = Node::start_with(Folder::new(), &[("OSIER_LIMITS_TOPIC_BYTES_MAX", "20000")]);
    let mut client = Client::connect(&node);
    // The last one takes the topic to several times its limit.
    let notes = [(1, 100), (2, 100), (3, 90_000)]
        .map(|(key, size)| testing::note(key, 1, &"x".repeat(size)));
    client.publish_all(&notes);
    let late = testing::note(1, 2, "too late");
    let (is_stored, reason) = client.publish(&late);
    assert!(!is_stored && reason.contains("full"), "{reason}");
    wait_until("it is not ready", || {
        node.ask("/readyz").1.contains("topic_full")
    });
    assert!(node.ok(&["status"]).contains("limits.topic_bytes_max"));

    let deletion = testing::event(1, now(), 5, &[&["e", &notes[0].id().to_string()]], "");
    let vanish = testing::event(2, now(), 62, &[&["relay", "ALL_RELAYS"]], "");
    for removal in [deletion, vanish] {
        // They share a batch with other events.
        (0..50).for_each(|_| client.text(&format!(r#"["EVENT",{}]"#, late.json())));
        client.publish_all([&removal]);
    }
    assert_eq!(client.count(&[json!({ "kinds": [1] })])["count"], 1);

    let mut flood =
        (0..100).map(|time| testing::event(4, time, 5, &[&["e", &"ab".repeat(32)]], ""));
    assert!(flood.any(|deletion| !client.publish(&deletion).0));
}

#[test]
fn a_relay_is_ready_again_once_it_has_room() {
    let node = Node::start_with(Folder::new(), &[("OSIER_LIMITS_TOPIC_BYTES_MAX", "20000")]);
    let mut client = Client::connect(&node);
    let [large, late] = [30_000, 1].map(|size| testing::note(1, 1, &"x".repeat(size)));
    assert!(client.publish(&large).0 && !client.publish(&late).0);
    wait_until("it is not ready", || node.ask("/readyz").0 == 503);
    node.ok(&["moderate", "remove", "event", &large.id().to_string()]);
    wait_until("it is ready", || node.ask("/readyz").0 == 200);
    wait_until("it stores events", || client.publish(&late).0);
}

#[test]
fn a_full_relay_says_so_after_a_start_and_tells_how_to_delete() {
    let limit = [("OSIER_LIMITS_TOPIC_BYTES_MAX", "20000")];
    let node = Node::start_with(Folder::new(), &limit);
    Client::connect(&node).publish_all([&testing::note(1, 1, &"x".repeat(30_000))]);
    let node = Node::start_with(node.stop(), &limit);
    wait_until("it is not ready", || {
        node.ask("/readyz").1.contains("topic_full")
    });

    let id = "ab".repeat(32);
    let tag: &[&str] = &["e", &id];
    let [long, short] = [50, 20].map(|count| testing::event(1, now(), 5, &vec![tag; count], ""));
    let mut client = Client::connect(&node);
    assert!(client.publish(&long).1.contains("at most 20"));
    client.publish_all([&short]);
}
