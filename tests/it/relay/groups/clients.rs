//! The events that Flotilla, 0xchat and Chachi send, and the operator's controls.

use std::fs;

use data_encoding::HEXLOWER;
use osier_nostr::{EventKey, testing};
use serde_json::json;

use super::{
    ADMIN, MEMBER, STRANGER, create, event, found, hex, list, login, messages, refusal, start,
};
use crate::support::{
    client::{Client, now},
    fails,
    node::{Folder, Node, is_complete},
};

/// GRP-3, GRP-4.
#[test]
fn flotilla_edits_and_deletes_a_room() {
    let node = start(Folder::new());
    let mut admin = create(&node, &[]);
    assert!(refusal(&mut admin, &event(ADMIN, 9007, &[&["t", "again"]])).contains("already"));
    admin.publish_all(&[event(ADMIN, 9002, &[&["name", "Renamed"]])]);

    let mut visitor = Client::connect(&node);
    let deletions = json!({ "kinds": [9008] });
    visitor.req("rooms", std::slice::from_ref(&deletions));
    admin.publish_all(&[event(ADMIN, 9008, &[])]);
    visitor.expect("EVENT", "rooms");
    assert_eq!(found(&mut visitor, &deletions).len(), 1);
}

/// GRP-2, GRP-203, GRP-5, GRP-203.
#[test]
fn a_private_group_of_0xchat_takes_no_strangers_posts() {
    let node = start(Folder::new());
    let mut admin = create(&node, &[]);
    admin.publish_all(&[event(
        ADMIN,
        9002,
        &[&["name", "x"], &["public"], &["open"]],
    )]);
    let metadata = list(&mut admin, 39_000);
    assert!(metadata.contains(&json!(["public"])) && metadata.contains(&json!(["open"])));

    admin.publish_all(&[
        event(ADMIN, 9002, &[&["name", "x"], &["private"], &["closed"]]),
        event(ADMIN, 9000, &[&["p", &hex(MEMBER), "bishop"]]),
    ]);
    let post = event(STRANGER, 9, &[]);
    assert!(refusal(&mut login(&node, STRANGER), &post).starts_with("restricted:"));
    assert!(list(&mut admin, 39_001).contains(&json!(["p", hex(MEMBER), "moderator"])));
}

/// GRP-3, GRP-4.
#[test]
fn chachi_revokes_an_invite_without_publishing_it() {
    let node = start(Folder::new());
    let mut admin = create(&node, &[]);
    let code: &[&[&str]] = &[&["code", "sesame"]];
    admin.publish_all(&[event(ADMIN, 9002, &[&["closed"]]), event(ADMIN, 9009, code)]);
    assert!(refusal(&mut admin, &event(MEMBER, 5, code)).starts_with("restricted:"));
    admin.publish_all(&[event(ADMIN, 5, code)]);
    assert!(refusal(&mut admin, &event(STRANGER, 9021, code)).starts_with("restricted:"));
    let revocations = json!({ "kinds": [5] });
    assert_eq!(found(&mut admin, &revocations).len(), 1);
    assert!(found(&mut login(&node, MEMBER), &revocations).is_empty());
}

/// GRP-208, GRP-209.
#[test]
fn a_removed_member_is_told_and_cannot_return_with_an_old_invite() {
    let node = start(Folder::new());
    let mut admin = create(&node, &[&["private"]]);
    let [old, new]: [&[&[&str]]; 2] = [&[&["code", "old"]], &[&["code", "new"]]];
    admin.publish_all(&[
        event(ADMIN, 9002, &[&["private"], &["closed"]]),
        event(ADMIN, 9009, old),
        event(MEMBER, 9022, &[]),
        event(MEMBER, 9021, old),
    ]);
    let mut member = login(&node, MEMBER);
    member.req("room", &[json!({ "#h": ["g"], "limit": 0 })]);
    admin.publish_all(&[
        event(ADMIN, 9001, &[&["p", &hex(MEMBER)]]),
        event(ADMIN, 9, &[]),
    ]);
    assert_eq!(member.expect("EVENT", "room")[2]["kind"], 9001);
    member.expect("CLOSED", "room");
    member.ask(
        "REQ",
        "me",
        &[json!({ "kinds": [9000, 9001], "#p": [hex(MEMBER)], "limit": 1 })],
    );
    assert_eq!(
        member.expect("EVENT", "me")[2]["kind"],
        9001,
        "the latest says so"
    );

    let again = event(MEMBER, 9021, &[&["code", "old"], &["t", "again"]]);
    assert!(refusal(&mut member, &again).starts_with("restricted:"));
    assert_eq!(messages(&node, MEMBER), 0);
    admin.publish_all(&[event(ADMIN, 9009, new), event(MEMBER, 9021, new)]);
    assert_eq!(messages(&node, MEMBER), 1);
}

/// GRP-3, ACC-1.
#[test]
fn the_operator_takes_groups_down() {
    let operator = hex(9);
    let settings = [
        ("OSIER_RELAY_GROUPS", "true"),
        ("OSIER_RELAY_WRITE", "members"),
        ("OSIER_RELAY_ADMINS", &operator),
    ];
    let node = Node::start_with(Folder::new(), &settings);
    node.until_status("lobby", is_complete);
    node.ok(&["member", "add", &hex(ADMIN)]);
    let about = |id: &str, kind| testing::draft(now(), kind, &[&["h", id], &["name", "Bad"]], "");
    let mut client = Client::connect(&node);
    let ids = ["by command", "by admin", "by key"];
    client.publish_all(&ids.map(|id| about(id, 9007).sign(&testing::key(ADMIN))));

    assert!(
        node.ok(&["moderate", "remove", "group", ids[0]])
            .contains("is deleted")
    );
    let (_, said) = fails(&node.data(), &["moderate", "remove", "group", "typo"]);
    assert!(said.contains("no such group"), "{said}");
    let edit = about(ids[1], 9002).sign(&testing::key(9));
    assert!(refusal(&mut client, &edit).starts_with("restricted:"));
    let secret = fs::read_to_string(node.data().join("relay.key")).unwrap();
    let secret = HEXLOWER.decode(secret.trim().as_bytes()).unwrap();
    let relay = EventKey::from_bytes(&secret.try_into().unwrap()).unwrap();
    client.publish_all(&[
        about(ids[1], 9008).sign(&testing::key(9)),
        about(ids[2], 9008).sign(&relay),
    ]);
    assert!(found(&mut client, &json!({ "kinds": [39_000, 39_001, 9007] })).is_empty());
}
