//! What is deleted leaves the disk.

use std::time::{Duration, Instant};

use osier_nostr::{Event, testing};
use serde_json::{Value, json};

use crate::support::{
    PATIENCE,
    client::{Client, ids},
    node::{Folder, Node},
    ok, poll,
};

/// The drop reason of each item in a topic, or null if it is present.
fn gone(node: &Node, topic: &str) -> Vec<Value> {
    let page = node.get(&format!("/v1/topics/{topic}/entries?limit=100"));
    let page: Value = serde_json::from_str(&page).expect("JSON");
    let entries = page["entries"].as_array().expect("entries").iter();
    let items = entries.flat_map(|entry| entry["items"].as_array().expect("items"));
    items.map(|item| item["gone"]["why"].clone()).collect()
}

fn until_gone(node: &Node, topic: &str, reasons: &[Value]) {
    let limit = Instant::now() + PATIENCE;
    poll(limit, Duration::from_millis(100), || {
        let found = gone(node, topic);
        if found == reasons {
            return Ok(());
        }
        Err(format!("the drop reasons stay {found:?}"))
    });
}

/// Restarts a node, because the first purge runs at startup.
fn purged(node: Node, settings: &[(&str, &str)]) -> Node {
    Node::start_with(node.kill(), settings)
}

fn with_topics(names: &[&str], settings: &[(&str, &str)]) -> Node {
    let folder = Folder::new();
    for name in names {
        ok(&folder.path(), &["topic", "new", name]);
    }
    Node::start_with(folder, settings)
}

fn deletion(by: u8, at: u64, target: &Event) -> Event {
    testing::event(by, at, 5, &[&["e", &target.id().to_string()]], "")
}

fn vanish(by: u8, at: u64) -> Event {
    testing::event(by, at, 62, &[&["relay", "ALL_RELAYS"]], "")
}

/// NOS-211, STO-209: the next purge removes the bodies. A joining node gets hashes and reasons,
/// serves the same events and refuses the deleted ones.
#[test]
fn deleted_events_leave_every_disk() {
    let first = Node::start();
    let mut client = Client::connect(&first);
    let secret = testing::event(1, 1, 1, &[], "what nobody shall read again");
    let old = testing::event(1, 2, 10_002, &[], "an old list");
    let new = testing::event(1, 3, 10_002, &[], "a new list");
    for event in [&secret, &old, &new] {
        client.publish_all([event]);
    }
    let delete = testing::event(1, 4, 5, &[&["e", &secret.id().to_string()]], "");
    client.publish_all([&delete]);
    let reasons = [
        json!("deleted"),
        json!("replaced"),
        Value::Null,
        Value::Null,
    ];
    let first = purged(first, &[]);
    let mut client = Client::connect(&first);
    until_gone(&first, "lobby", &reasons);

    let folder = Folder::new();
    ok(&folder.path(), &["topic", "join", &first.ticket("lobby")]);
    let second = Node::start_in(folder);
    second.until_status("lobby", |status| status["synced"]["coverage"] == "complete");
    assert_eq!(gone(&second, "lobby"), reasons, "it comes as it is");
    let hash = |node: &Node| node.status("lobby")["state_hash"].clone();
    assert_eq!(hash(&first), hash(&second));
    let mut there = Client::connect(&second);
    for client in [&mut client, &mut there] {
        let stored = client.req("all", &[json!({ "authors": [new.pubkey().to_string()] })]);
        assert_eq!(stored.ids, [delete.id().to_string(), new.id().to_string()]);
        for event in [&secret, &old] {
            let (taken, reason) = client.publish(event);
            assert!(!taken && reason.starts_with("blocked: "), "{reason}");
        }
    }
    for node in [first, second] {
        let folder = node.kill();
        let report = ok(&folder.path(), &["check"]);
        assert!(report.contains("every table agrees"), "{report}");
    }
}

/// NOS-213, NOS-214: a node with only the routed topic learns of removals, but never of content
/// that was routed elsewhere.
#[test]
fn removals_reach_routed_topics() {
    let route = r##"[{ topic = "tagged", filter = '{"#t":["x"]}' }]"##;
    let settings = [("OSIER_RELAY_ROUTE", route)];
    let both = with_topics(&["lobby", "tagged"], &settings);
    let folder = Folder::new();
    ok(&folder.path(), &["topic", "join", &both.ticket("tagged")]);
    let one = Node::start_in(folder);
    let mut client = Client::connect(&both);
    let articles = [1, 2, 3].map(|by| testing::event(by, 1, 30_023, &[&["t", "x"]], "old"));
    let untagged = testing::event(3, 2, 30_023, &[], "new");
    client.publish_all(&articles);
    client.publish_all([&deletion(1, 2, &articles[0]), &vanish(2, 2)]);
    assert_eq!(both.status("tagged")["entries"], 5, "before the OK");
    one.until_status("tagged", |status| status["entries"] == 5);
    let served = |node: &Node| Client::connect(node).req("s", &[json!({ "kinds": [30_023] })]);
    assert_eq!(served(&one).ids, ids([&articles[2]]));

    client.publish_all([&untagged]);
    let both = purged(both, &settings);
    // The first is still its address's newest version.
    let reasons = json!([null, "vanished", null, null, null]);
    until_gone(&both, "tagged", reasons.as_array().unwrap());
    assert_eq!(served(&both).ids, ids([&untagged]));
}

/// NOS-213: without routes, a deletion follows its target, but new content stays in its topic.
#[test]
fn only_removals_cross_unrelated_topics() {
    let node = with_topics(
        &["lobby", "other", "empty"],
        &[("OSIER_RELAY_TOPIC", "other")],
    );
    let note = testing::note(1, 1, "");
    let profile = |at| testing::event(1, at, 0, &[], "");
    Client::connect(&node).publish_all([&note, &profile(1)]);
    let node = Node::start_in(node.kill());
    Client::connect(&node).publish_all([&profile(2), &deletion(1, 2, &note)]);
    let node = purged(node, &[]);
    until_gone(
        &node,
        "other",
        &[json!("deleted"), Value::Null, Value::Null],
    );
    assert_eq!(node.status("empty")["entries"], 0);
}

/// NOS-212, NOS-214: a relay with routes but no default topic still takes removals, and vanishing
/// drops what deletions had to leave.
#[test]
fn vanishing_drops_deletions_and_deleted_versions() {
    let route = r#"[{ topic = "a", filter = '{"kinds":[0,1]}' }]"#;
    let node = with_topics(&["a", "b"], &[("OSIER_RELAY_ROUTE", route)]);
    let profile = testing::event(1, 1, 0, &[], "");
    let later = testing::note(1, 9, "only its deletion keeps this one hidden");
    let requests = [
        deletion(1, 2, &profile),
        deletion(1, 2, &later),
        vanish(1, 3),
    ];
    Client::connect(&node).publish_all([&profile, &later].into_iter().chain(&requests));
    let reasons = json!(["vanished", "deleted", "vanished", null, null]);
    until_gone(&purged(node, &[]), "a", reasons.as_array().unwrap());
}
