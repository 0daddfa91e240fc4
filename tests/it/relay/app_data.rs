//! App data (NIP-78), and the setting for the gated kinds (`NOS-209`).

use std::fs;

use osier_nostr::testing;
use serde_json::json;

use crate::support::{
    client::{Client, ids, now},
    node::{Folder, Node, is_complete},
    program::Program,
    wait_until,
};

const GATED: (&str, &str) = ("OSIER_RELAY_GATED_KINDS", "78,30078");
const GROUPS: (&str, &str) = ("OSIER_RELAY_GROUPS", "true");

#[test]
fn app_data_goes_only_to_its_author_once_its_kind_is_gated() {
    let node = Node::start();
    let named = testing::pubkey(2).to_string();
    let [old, new] = [1, 2]
        .map(|time| testing::event(1, time, 30_078, &[&["d", "settings"], &["p", &named]], ""));
    let wanted = [json!({ "kinds": [30_078], "#d": ["settings"] })];
    let mut anonymous = Client::connect(&node);
    anonymous.publish_all([&old]);
    assert_eq!(anonymous.req("s", &wanted).ids, ids([&old]));

    let node = Node::start_with(node.stop(), &[GATED]);
    let [mut anonymous, mut author, mut other] = [(); 3].map(|()| Client::connect(&node));
    assert!(author.authenticate(1).0 && other.authenticate(2).0);
    assert_eq!(author.req("before", &wanted).ids, ids([&old]));
    anonymous.publish_all([&new]);
    assert!(
        anonymous
            .refused("REQ", "s", &wanted)
            .starts_with("auth-required:")
    );
    for client in [&mut anonymous, &mut other] {
        let broad = [
            json!({}),
            json!({ "ids": ids([&new]) }),
            json!({ "#p": [named] }),
        ];
        assert!(client.req("s", &broad).ids.is_empty());
        assert_eq!(client.count(&broad)["count"], 0);
    }
    assert_eq!(author.req("after", &wanted).ids, ids([&new]));
    author.publish_all([&testing::event(
        1,
        now(),
        62,
        &[&["relay", "ALL_RELAYS"]],
        "",
    )]);
    assert_eq!(author.count(&wanted)["count"], 0);
    node.ok(&["check"]);
}

/// `GRP-1`: the records of groups have the same kind.
#[test]
fn app_data_in_a_group_is_served_once_and_only_to_its_author() {
    let node = Node::start_with(Folder::new(), &[GATED, GROUPS]);
    node.until_status("lobby", is_complete);
    let [mut author, mut other] = [(); 2].map(|()| Client::connect(&node));
    assert!(author.authenticate(1).0 && other.authenticate(2).0);
    let [creation, data] =
        [9_007, 30_078].map(|kind| testing::event(1, now(), kind, &[&["h", "club"]], ""));
    author.publish_all([&creation, &data]);
    let wanted = [json!({ "kinds": [30_078] })];
    assert_eq!(author.req("s", &wanted).ids, ids([&data]));
    assert_eq!(
        [author, other].map(|mut client| client.count(&wanted)["count"].clone()),
        [1, 0]
    );
    node.ok(&["check"]);

    let node = Node::start_with(node.stop(), &[GATED]);
    wait_until("it finds the records", || {
        node.ok(&["status"]).contains("relay.groups is off")
    });
    let folder = node.stop();
    fs::remove_file(folder.path().join("relay.key")).unwrap();
    let node = Node::start_with(folder, &[GATED, GROUPS]);
    wait_until("it finds those of another key", || {
        node.ok(&["status"]).contains("copy relay.key")
    });
}

#[test]
fn a_stopped_node_pushes_nothing_that_it_has_gated() {
    let (node, other) = (Node::start_with(Folder::new(), &[GATED]), Node::start());
    let events = [1, 4, 30_078].map(|kind| testing::event(1, 1, kind, &[], ""));
    let mut anonymous = Client::connect(&node);
    anonymous.publish_all(&events);
    assert_eq!(anonymous.req("s", &[json!({})]).ids, ids([&events[0]]));

    let folder = node.stop();
    Program::present().ok(
        &folder.path(),
        &["nostr", "push", &format!("ws://{}", other.relay())],
    );
    assert_eq!(
        Client::connect(&other).req("s", &[json!({})]).ids,
        ids([&events[0]])
    );
}
