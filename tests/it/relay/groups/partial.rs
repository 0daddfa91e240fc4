//! A node that lacks old records shows nothing that they might hide (`NOS-260`).

use osier_nostr::testing;
use serde_json::json;

use super::{
    ADMIN, MEMBER, STRANGER, create, event, found, hex, login, messages, start, until_count,
};
use crate::support::{
    client::{Client, ids, now},
    node::{Folder, Node, arg},
    ok, wait_until,
};

const BANNED: u8 = 4;

#[test]
fn replay_and_light_nodes_show_no_private_group_and_take_no_deleted_event() {
    let archive = start(Folder::new());
    let mut admin = create(&archive, &[&["private"]]);
    let deleted = testing::note(STRANGER, now() - 60, "regretted");
    let deletion = testing::event(STRANGER, now(), 5, &[&["e", &deleted.id().to_string()]], "");
    admin.publish_all([&deleted, &deletion]);
    archive.ok(&["moderate", "ban", "key", &hex(BANNED)]);
    // A node cannot judge the second in which its history begins.
    let soon = now() + 120;
    for n in 0..200 {
        admin.publish_all([&testing::note(STRANGER, soon, &n.to_string())]);
    }
    let private = event(MEMBER, 9, &[]);
    admin.publish_all([&private]);

    for role in ["replay", "light"] {
        let ticket = archive.ticket("lobby");
        let node = Node::start_with(Folder::new(), &[("OSIER_LIMITS_REPLAY_ENTRIES", "20")]);
        node.ok(&["topic", "leave", "lobby"]);
        node.join_as(&ticket, role);
        node.until_status("lobby", |status| status["phase"] == "synced");
        let mut client = Client::connect(&node);
        let shown = found(&mut client, &json!({}));
        assert!(
            shown.len() > 10 && !shown.contains(&private.id().to_string()),
            "{role}"
        );
        assert!(
            found(&mut client, &json!({ "#h": ["g"] })).is_empty(),
            "{role}"
        );
        assert_eq!(
            client.count(&[json!({ "kinds": [1] })])["approximate"],
            true
        );
        let (is_taken, why) = client.publish(&deleted);
        assert!(!is_taken && why.contains("recent history"), "{role}: {why}");
        client.publish_all([&testing::note(STRANGER, soon, role)]);
        wait_until("the status warns", || {
            node.ok(&["status"]).contains("shows no group events")
        });

        node.ok(&["moderate", "follow", &archive.id()]);
        let (is_taken, why) = client.publish(&testing::note(BANNED, soon, role));
        let expected = if role == "light" {
            "lacks the rules"
        } else {
            "banned"
        };
        assert!(!is_taken && why.contains(expected), "{role}: {why}");
        assert_eq!(
            found(&mut client, &json!({ "kinds": [1] })).is_empty(),
            role == "light"
        );
        node.ok(&["check"]);
    }
}

/// NOS-261.
#[test]
fn events_that_their_dates_do_not_give_away_are_hidden_again() {
    for role in ["replay", "light"] {
        let archive = Node::start();
        let soon = now() + 120;
        let note = testing::note(STRANGER, soon, "regretted");
        let follows = testing::event(STRANGER, soon, 3, &[], "outdated");
        let wrap = testing::event(STRANGER, now() - 600, 1059, &[&["p", &hex(MEMBER)]], "");
        let hidden = [note.clone(), follows, wrap];
        let mut client = login(&archive, MEMBER);
        client.publish_all(&hidden);
        client.publish_all(&[
            testing::event(STRANGER, now(), 5, &[&["e", &note.id().to_string()]], ""),
            testing::event(STRANGER, soon + 1, 3, &[], "current"),
            testing::event(MEMBER, now(), 62, &[&["relay", "ALL_RELAYS"]], ""),
        ]);
        for n in 0..200 {
            client.publish_all([&testing::note(BANNED, soon, &n.to_string())]);
        }

        let node = Node::start_with(Folder::new(), &[("OSIER_LIMITS_REPLAY_ENTRIES", "20")]);
        node.ok(&["topic", "leave", "lobby"]);
        node.join_as(&archive.ticket("lobby"), role);
        node.until_status("lobby", |status| status["phase"] == "synced");
        let mut client = login(&node, MEMBER);
        client.publish_all(&hidden);
        // `found` asks three times, so it may be used only once the answer has settled.
        let filter = json!({ "ids": ids(&hidden) });
        until_count(&mut client, &filter, 0);
        assert!(found(&mut client, &filter).is_empty(), "{role}");
        assert!(
            hidden.iter().all(|event| !client.publish(event).0),
            "{role}"
        );
    }
}

#[test]
fn a_restored_node_shows_no_group_events_until_it_has_recovered() {
    let archive = start(Folder::new());
    let mut admin = create(&archive, &[&["private"]]);
    admin.publish_all([&event(ADMIN, 9, &[])]);
    let member = Node::start();
    member.ok(&["topic", "leave", "lobby"]);
    member.join(&archive.ticket("lobby"));
    member.until_status("lobby", |status| status["phase"] == "synced");
    let scratch = tempfile::tempdir().unwrap();
    let backup = arg(&scratch.path().join("backup"));
    archive.ok(&["backup", &backup]);
    assert_eq!(messages(&archive, MEMBER), 1);
    admin.publish_all([&event(ADMIN, 9001, &[&["p", &hex(MEMBER)]])]);
    member.stop();

    let folder = archive.stop();
    ok(&folder.path(), &["restore", &backup, "--replace"]);
    let restored = start(folder);
    assert_eq!(messages(&restored, MEMBER), 0);
    wait_until("the status warns", || {
        restored.ok(&["status"]).contains("shows no group events")
    });

    let is_refusing = || restored.ok(&["status"]).contains("refuses events");
    let note = testing::note(MEMBER, now(), "too early");
    assert!(!Client::connect(&restored).publish(&note).0);
    wait_until("the status names the refusal", is_refusing);
    assert!(!Client::connect(&restored).publish(&note).0);
    restored.ok(&["topic", "declare-complete", "--all", "--yes"]);
    wait_until("the refusal has gone with its cause", || !is_refusing());
    assert_eq!(restored.log().matches("refuses events").count(), 1);
}

/// The node keeps every author's last entry, and skips the deletion that follows it.
#[test]
fn a_gift_wrap_below_the_floor_is_withheld() {
    let archive = Node::start();
    let small = [("OSIER_LIMITS_REPLAY_ENTRIES", "20")];
    let node = Node::start_with(Folder::new(), &small);
    node.ok(&["topic", "leave", "lobby"]);
    node.join_as(&archive.ticket("lobby"), "replay");
    node.until_status("lobby", |status| status["phase"] == "synced");
    let wrap = testing::event(STRANGER, now(), 1059, &[&["p", &hex(MEMBER)]], "");
    login(&node, MEMBER).publish_all([&wrap]);
    let filter = json!({ "kinds": [1059] });
    let mut client = login(&archive, MEMBER);
    until_count(&mut client, &filter, 1);
    let folder = node.stop();

    let target: &[&str] = &["e", &wrap.id().to_string()];
    client.publish_all([&testing::event(MEMBER, now(), 5, &[target], "")]);
    for n in 0..200 {
        client.publish_all([&testing::note(BANNED, now(), &n.to_string())]);
    }
    let node = Node::start_with(folder, &small);
    node.until_status("lobby", |status| status["phase"] == "synced");
    assert!(found(&mut login(&node, MEMBER), &filter).is_empty());
}
