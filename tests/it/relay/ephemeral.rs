//! Ephemeral events: live at every node of a topic, and stored at none.

use osier_nostr::testing;
use serde_json::{Value, json};

use crate::support::{
    client::Client,
    node::{Folder, Node},
    ok, wait_until,
};

fn joined(ticket: &str) -> Node {
    let folder = Folder::new();
    ok(&folder.path(), &["topic", "join", ticket]);
    Node::start_in(folder)
}

/// Waits until a node has a gossip neighbour. Until then it refuses events without a subscriber.
fn until_neighbours(client: &mut Client) {
    let mut attempts = 0;
    wait_until("the nodes find each other", || {
        let probe = testing::event(9, attempts, 20_009, &[], "is anybody there?");
        attempts += 1;
        client.publish(&probe).0
    });
}

/// NOS-215, GOS-10: an ephemeral event reaches another node's subscriber once, is not stored, and
/// respects gating.
#[test]
fn an_ephemeral_event_reaches_subscribers_of_the_other_node() {
    let first = Node::start();
    let mut at_first = Client::connect(&first);
    let kinds = [json!({ "kinds": [20_001] })];
    let alone = testing::event(1, 1, 20_001, &[], "nobody is there");
    let (taken, reason) = at_first.publish(&alone);
    assert!(!taken && reason.starts_with("mute: "), "{reason}");

    let second = joined(&first.ticket("lobby"));
    let stored = testing::note(1, 1, "stored");
    at_first.publish_all([&stored]);
    second.until_status("lobby", |status| {
        status["synced"]["coverage"] == "complete" && status["entries"] == 1
    });
    let mut at_second = Client::connect(&second);
    until_neighbours(&mut at_first);
    until_neighbours(&mut at_second);
    at_second.req("live", &kinds);
    at_first.req("live", &kinds);

    let typing = testing::event(1, 2, 20_001, &[], "typing");
    assert_eq!(at_first.publish(&typing), (true, String::new()));
    let id = typing.id().to_string();
    assert_eq!(at_second.expect("EVENT", "live")[2]["id"], json!(id));
    assert_eq!(at_first.expect("EVENT", "live")[2]["id"], json!(id));
    // The same event from the other node is a duplicate.
    let (again, reason) = at_second.publish(&typing);
    assert!(again && reason.starts_with("duplicate: "), "{reason}");
    // An event that reached nobody can be retried.
    assert_eq!(at_second.publish(&alone), (true, String::new()));
    let id = alone.id().to_string();
    assert_eq!(at_first.expect("EVENT", "live")[2]["id"], json!(id));
    assert_eq!(at_second.expect("EVENT", "live")[2]["id"], json!(id));

    // NOS-115: the largest request to a remote signer travels in parts.
    let request = testing::event(1, 3, 20_001, &[], &"x".repeat(88_000));
    at_first.publish_all([&request]);
    for client in [&mut at_first, &mut at_second] {
        assert_eq!(
            client.expect("EVENT", "live")[2]["id"],
            json!(request.id().to_string())
        );
    }

    // Too large even for that: clients here get it, and its publisher is told.
    let large = testing::event(1, 3, 20_001, &[], &"x".repeat(140_000));
    let (taken, remark) = at_first.publish(&large);
    assert!(remark.starts_with("warning: "), "{remark}");
    assert!(taken && remark.contains("too large"), "{remark}");
    let id = large.id().to_string();
    assert_eq!(at_first.expect("EVENT", "live")[2]["id"], json!(id));

    // Gating applies at the other node too.
    let to = testing::pubkey(7).to_string();
    let wrap = testing::event(1, 4, 21_059, &[&["p", &to]], "sealed");
    let mut involved = Client::connect(&second);
    assert!(involved.authenticate(7).0);
    involved.req("wraps", &[json!({ "kinds": [21_059] })]);
    at_second.req("wraps", &[json!({ "#p": [to] })]);
    assert_eq!(at_first.publish(&wrap), (true, String::new()));
    let id = wrap.id().to_string();
    assert_eq!(involved.expect("EVENT", "wraps")[2]["id"], json!(id));

    assert_eq!(at_second.drain(), Vec::<Value>::new());
    assert_eq!(at_first.drain(), Vec::<Value>::new());
    for client in [&mut at_first, &mut at_second] {
        let held = client.req("held", &[json!({ "kinds": [20_001] })]);
        assert_eq!(held.ids, Vec::<String>::new());
    }
}

#[test]
fn an_ephemeral_event_is_held_to_rate_and_visibility() {
    let node = Node::start();
    let mut client = Client::connect(&node);
    client.req("live", &[json!({ "kinds": [20_001] })]);
    let flood: Vec<_> = (0..500)
        .map(|n| testing::event(1, n, 20_001, &[], "flood"))
        .collect();
    let (burst, excess) = flood.split_at(100);
    client.publish_all(burst);
    // Pipelined, because round trips on a busy machine can stay below the rate.
    for event in excess {
        client.text(&format!("[\"EVENT\",{}]", event.json()));
    }
    assert!(excess.iter().any(|event| {
        let ok = client.expect("OK", &event.id().to_string());
        ok[2] == false && ok[3].as_str().unwrap().starts_with("rate-limited: ")
    }));
    let other = testing::event(2, 1, 20_001, &[], "another key");
    assert_eq!(client.publish(&other), (true, String::new()));

    let gone = testing::event(3, 5, 20_001, &[], "to be deleted");
    let delete = testing::event(3, 9, 5, &[&["e", &gone.id().to_string()]], "");
    client.publish_all([&delete]);
    let (taken, reason) = client.publish(&gone);
    assert!(!taken && reason.starts_with("blocked: "), "{reason}");
}
