//! A wrong clock is temporary (`NOS-114`, `POL-42`). libfaketime gives a node one.

use std::{env, thread, time::Duration};

use osier_nostr::{Event, testing};
use serde_json::json;

use super::closed::Club;
use crate::support::{
    client::{Client, now},
    json,
    node::{Folder, Node, arg, is_complete, lines},
    ok,
    program::Program,
    run, wait_until,
};

const TOPIC: &str = "lobby";
const DAY_S: u64 = 24 * 60 * 60;

/// Runs a node for a moment with its clock ahead, and starts it again with the right one.
fn after_a_moment_ahead(node: Node, offset: &str, meanwhile: impl FnOnce(&Node)) -> Node {
    let ahead = start_ahead(node.stop(), offset, &[]);
    meanwhile(&ahead);
    Node::start_in(ahead.stop())
}

fn start_ahead(folder: Folder, offset: &str, settings: &[(&str, &str)]) -> Node {
    let library = env::var("OSIER_TEST_FAKETIME").expect("OSIER_TEST_FAKETIME names libfaketime");
    let clock = [
        ("LD_PRELOAD", &*library),
        ("FAKETIME", offset),
        ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
    ];
    Node::start_with(folder, &[&clock, settings].concat())
}

fn expiring(number: u64, in_s: u64) -> Event {
    let expiration = (now() + in_s).to_string();
    let tags: &[&[&str]] = &[&["expiration", &expiration]];
    testing::event(1, now(), 1, tags, &format!("note {number}"))
}

fn served(node: &Node) -> usize {
    Client::connect(node)
        .req("all", &[json!({"kinds": [1]})])
        .ids
        .len()
}

#[test]
#[ignore = "needs libfaketime"]
fn a_year_ahead_destroys_no_event() {
    let node = Node::start();
    Client::connect(&node).publish_all([&expiring(1, 30 * DAY_S)]);
    let node = after_a_moment_ahead(node, "+365d", |ahead| {
        assert_eq!(served(ahead), 0, "its clock is not ahead");
        // The first purge runs at the start, and leaves no trace if it removes nothing.
        thread::sleep(Duration::from_secs(2));
    });
    Client::connect(&node).publish_all([&expiring(2, 30 * DAY_S)]);
    assert_eq!(served(&node), 2);
}

#[test]
#[ignore = "needs libfaketime"]
fn events_purged_by_a_wrong_clock_return_from_another_archive() {
    let owner = Node::start();
    let archive = Node::joined(&Program::present(), &owner.ticket(TOPIC), "archive");
    owner.ok(&["grant", TOPIC, &archive.id()]);
    Client::connect(&owner).publish_all([&expiring(1, DAY_S / 4)]);
    wait_until("the archive has it", || served(&archive) == 1);
    let archive = archive.stop();

    let owner = after_a_moment_ahead(owner, "+12h", |ahead| {
        wait_until("it is purged", || {
            ahead.ok(&["log", TOPIC]).contains("(expired)")
        });
    });
    wait_until("it says so", || {
        owner.ok(&["status"]).contains("purged by a clock")
    });
    Client::connect(&owner).publish_all([&expiring(2, DAY_S / 4)]);
    let answer = Client::connect(&owner).req("all", &[json!({"kinds": [1]})]);
    assert_eq!(answer.ids.len(), 1);
    assert_ne!(answer.hints, json!(["finish"]));

    let _archive = Node::start_in(archive);
    wait_until("both are served", || served(&owner) == 2);
    owner.until_status(TOPIC, is_complete);
}

#[test]
#[ignore = "needs libfaketime"]
fn a_backup_from_a_clock_that_was_ahead_is_restored() {
    let bucket = tempfile::tempdir().expect("a folder");
    let owner = Node::start();
    let url = arg(bucket.path());
    owner.publish_lines(TOPIC, &lines("early", 5));
    owner.ok(&["archive", TOPIC, &url]);
    let owner = after_a_moment_ahead(owner, "+365d", |ahead| drop(ahead.ok(&["archive", TOPIC])));
    let as_of = json(&owner.data(), &["archive", TOPIC])["as_of"].as_u64();
    assert!(as_of.is_some_and(|ms| ms / 1_000 < now() + 60), "{as_of:?}");

    let member = Node::joined(&Program::present(), &owner.ticket(TOPIC), "peer");
    member.until_status(TOPIC, is_complete);
    let restored = Folder::new();
    let key = arg(&owner.data().join("key"));
    ok(&restored.path(), &["restore", &url, "--key", &key]);
    assert_eq!(ok(&restored.path(), &["log", TOPIC]).lines().count(), 6);
}

/// CLO-9.
#[test]
#[ignore = "needs libfaketime"]
fn a_value_from_a_fast_clock_does_not_hide_that_of_another_device() {
    let club = Club::found();
    let phone = Node::start();
    let link = club.owner.ok(&["space", "device-link", "club"]);
    phone.ok(&["space", "join", link.trim()]);
    let shows = |node: &Node, text| {
        let listed = node.ok(&["value", "list", "general", "profile"]);
        listed.contains(text)
    };
    let _phone = after_a_moment_ahead(phone, "+3d", |ahead| {
        wait_until("it may write", || {
            let args = [
                "value",
                "set",
                "general",
                "profile",
                "name",
                "from the future",
            ];
            run(&ahead.data(), &args).status.success()
        });
    });
    wait_until("the value arrives", || {
        shows(&club.owner, "from the future")
    });
    club.owner
        .ok(&["value", "set", "general", "profile", "name", "of today"]);
    wait_until("the new value counts", || shows(&club.server, "of today"));
}

/// CLO-10.
#[test]
#[ignore = "needs libfaketime"]
fn a_start_with_a_wrong_clock_ends_no_invite() {
    let Club { mut server, owner } = Club::found();
    let invite = owner.ok(&["space", "invite", "club", "--expires", "7d"]);
    for offset in ["-30d", "+30d"] {
        server = after_a_moment_ahead(server, offset, |wrong| {
            drop(wrong.until_state("general", is_complete));
        });
    }
    Node::start().ok(&["space", "join", invite.trim()]);
}

/// `ACC-2`.
#[test]
#[ignore = "needs libfaketime"]
fn a_relay_member_who_was_added_a_week_ahead_can_be_removed_and_added() {
    let for_members = [("OSIER_RELAY_WRITE", "members")];
    let member = testing::pubkey(1).to_string();
    let ahead = start_ahead(Folder::new(), "+7d", &for_members);
    ahead.ok(&["member", "add", &member]);
    let lists =
        |node: &Node| Client::connect(node).count(&[json!({ "kinds": [13_534] })])["count"].clone();
    wait_until("the member is listed", || lists(&ahead) == 1);

    let node = Node::start_with(ahead.stop(), &for_members);
    assert!(node.ok(&["member", "ls"]).contains(&member));
    node.ok(&["member", "rm", &member]);
    wait_until("the outdated list is gone", || lists(&node) == 0);
    let node = Node::start_with(node.stop(), &for_members);
    assert!(!node.ok(&["member", "ls"]).contains(&member));
    node.ok(&["member", "add", &member]);
    assert!(node.ok(&["member", "ls"]).contains(&member));
}
