//! A closed space whose server has a bucket (`BKT-209` to `BKT-211`).

use std::{fs, path::Path};

use osier_core::Ticket;
use serde_json::Value;

use super::closed::{Club, has, invite_of, publish, refusal, roster, token_of};
use crate::support::{
    fails, files_have, json,
    node::{Folder, Node, arg, is_complete, lines},
    ok, wait_until,
};

/// Returns the entry's hash, once the server has it.
fn deliver(author: &Node, server: &Node, text: &str) -> String {
    let published = json(&author.data(), &["publish", "general", "--text", text]);
    wait_until("the server has the message", || has(server, text));
    published["last"].as_str().unwrap().to_owned()
}

fn remove(owner: &Node, member: &Node) {
    let id = roster(member)["me"].as_str().unwrap().to_owned();
    owner.ok(&["space", "remove-member", "club", &id]);
}

fn member_count(roster: &Value) -> usize {
    roster["members"].as_array().unwrap().len()
}

pub(super) fn archive_club(server: &Node, url: &str) {
    for name in ["club", "general"] {
        server.ok(&["archive", name, url]);
    }
}

pub(super) fn offload_general(server: &Node, bucket: &Path) {
    archive_club(server, &arg(bucket));
    let ticket = server.ticket("general");
    server.ok(&[
        "topic",
        "join",
        &ticket,
        "--role",
        "replay",
        "--delete-history",
    ]);
    server.until_offloaded();
    server.until_state("general", is_complete);
}

/// A new data folder with what the bucket has for the key in `lost`.
pub(super) fn restored(lost: &Folder, url: &str) -> (Folder, Value) {
    let folder = Folder::new();
    let key = arg(&lost.path().join("key"));
    let report = json(&folder.path(), &["restore", url, "--key", &key]);
    (folder, report)
}

fn until_changes_are_refused(owner: &Node) {
    wait_until("the server says that it is incomplete", || {
        refusal(owner, &["space", "invite", "club"]).contains("has lost part of the space")
    });
}

fn assert_names_no_bucket(server: &Node) {
    for text in [
        server.ticket("general"),
        server.ok(&["space", "ticket", "club"]),
    ] {
        let ticket: Ticket = text.trim().parse().unwrap();
        assert_eq!(ticket.buckets().count(), 0);
    }
}

fn assert_cannot_read(member: &Node, bucket: &Path) {
    let url = arg(bucket);
    let ticket = member.ticket("general");
    let error = refusal(member, &["topic", "join", &ticket, "--bucket", &url]);
    assert!(error.contains("only the node that uploads"), "{error}");
    let error = refusal(member, &["archive", "general", &url, "--check"]);
    assert!(error.contains("is missing"), "{error}");
    let key = arg(&member.data().join("key"));
    let (_, error) = fails(&Folder::new().path(), &["restore", &url, "--key", &key]);
    assert!(error.contains("has archived nothing"), "{error}");
    assert!(!files_have(bucket, "the secret plan") && !files_have(bucket, "general"));
}

/// BKT-209, BKT-210, BKT-211, CLO-6, CLO-10.
#[test]
fn only_the_server_gets_a_space_back_from_its_bucket() {
    let club = Club::found();
    let member = club.admit();
    let Club { server, owner } = club;
    let bucket = tempfile::tempdir().unwrap();
    let url = arg(bucket.path());
    let error = refusal(&server, &["archive", "general", &url]);
    assert!(error.contains("archive \"club\""), "{error}");
    assert_eq!(fs::read_dir(bucket.path()).unwrap().count(), 0);

    let regret = deliver(&member, &server, "regret");
    deliver(&member, &server, "farewell");
    archive_club(&server, &url);
    owner.ok(&["retract", "general", &regret]);
    remove(&owner, &member);
    deliver(&owner, &server, "the secret plan");
    // The topic's upload takes the roster along.
    server.ok(&["archive", "general"]);
    server.ok(&["archive", "club", "--check"]);
    assert_names_no_bucket(&server);
    assert_cannot_read(&member, bucket.path());

    let (folder, report) = restored(&server.stop(), &url);
    let topics = report["topics"].as_array().unwrap();
    assert_eq!(topics.len(), 2, "{report}");
    assert!(
        topics.iter().all(|topic| topic["declared"] == false),
        "{report}"
    );
    // No peer has taken part so far.
    let history = ok(&folder.path(), &["export", "general"]);
    assert!(history.contains("farewell") && history.contains("the secret plan"));
    assert!(!history.contains("regret") && !files_have(&folder.path(), "regret"));

    let server = Node::start_in(folder);
    assert_eq!(roster(&server)["members"], roster(&owner)["members"]);
    assert_eq!(member_count(&roster(&server)), 1);
    assert_names_no_bucket(&server);
    until_changes_are_refused(&owner);

    let recovery = owner.ok(&["space", "recovery-link", "club"]);
    let token = token_of(&server);
    owner.ok(&["space", "replace-server", recovery.trim(), &token]);
    invite_of(&owner);
    deliver(&owner, &server, "afterwards");
    server.ok(&["archive", "general"]);
    assert!(!has(&member, "the secret plan") && !has(&member, "afterwards"));
}

/// BKT-210, CLO-10. The server's disk is rolled back, and no member can tell it so.
#[test]
fn a_server_whose_bucket_has_a_later_roster_keeps_that_and_recovers() {
    let Club { server, owner } = Club::found();
    let bucket = tempfile::tempdir().unwrap();
    let url = arg(bucket.path());
    archive_club(&server, &url);
    server.suspend();
    let snapshot = Folder::copy_of(&server.data());
    server.resume();
    owner.ok(&["space", "rename", "club", "general", "renamed"]);
    server.ok(&["archive", "club"]);
    drop((server, owner));

    let data = snapshot.path();
    let (_, error) = fails(&data, &["archive", "club"]);
    assert!(error.contains("changes of the roster"), "{error}");
    let server = Node::start_in(snapshot);
    server.until_status("club", |status| {
        status["has_everything"] == false && status["status"]["recovering"] == true
    });

    let _folder = server.kill();
    ok(&data, &["restore", &url]);
    let shown = ok(&data, &["--json", "space", "members", "club"]);
    assert!(shown.contains("renamed"), "{shown}");
}

/// TIE-1, CLO-10. The cut is made from entries that only the bucket has.
#[test]
fn a_server_that_offloads_makes_cuts_and_serves_a_newcomer() {
    let keep_two = [("OSIER_LIMITS_REPLAY_ENTRIES", "2")];
    let club = Club::on(Node::start_with(Folder::new(), &keep_two));
    let member = club.admit();
    let Club { server, owner } = club;
    member.publish_lines("general", &lines("old", 5));
    deliver(&member, &server, "farewell");
    owner.publish_lines("general", &lines("new", 3));
    publish(&owner, "last");
    server.until_state("general", |state| state["entries"] == 11);
    let bucket = tempfile::tempdir().unwrap();
    offload_general(&server, bucket.path());

    remove(&owner, &member);
    let invite = invite_of(&owner);
    drop((owner, member));
    let newcomer = Node::start();
    newcomer.ok(&["space", "join", &invite]);
    wait_until("the newcomer has the topic", || has(&newcomer, "first"));
    let state = newcomer.until_state("general", is_complete);
    assert_eq!(state["entries"], 11, "{state}");
    assert_eq!(state["synced"]["provider"], server.id(), "{state}");
    assert!(state["synced"]["as_of"].is_null(), "{state}");
    assert!(has(&newcomer, "old 0") && has(&newcomer, "farewell"));
}

/// CMP-219. The members do not know the bucket.
#[test]
fn a_server_that_offloads_takes_and_confirms_what_members_write() {
    let keep_two = [("OSIER_LIMITS_REPLAY_ENTRIES", "2")];
    let Club { server, owner } = Club::on(Node::start_with(Folder::new(), &keep_two));
    owner.publish_lines("general", &lines("old", 5));
    deliver(&owner, &server, "last");
    let bucket = tempfile::tempdir().unwrap();
    offload_general(&server, bucket.path());

    for role in ["light", "peer"] {
        let member = Node::start();
        member.ok(&["space", "join", &invite_of(&owner), "--role", role]);
        wait_until("the member has the topic", || has(&member, "last"));
        deliver(&member, &server, role);
        member.until_status("general", |status| status["status"]["pending"] == 0);
    }
}

/// As a replay node without a bucket, it would delete the topic's old entries.
#[test]
fn a_server_that_offloads_its_space_keeps_all_of_a_new_topic() {
    let Club { server, owner } = Club::found();
    let bucket = tempfile::tempdir().unwrap();
    deliver(&owner, &server, "hello");
    archive_club(&server, &arg(bucket.path()));
    let ticket = server.ok(&["space", "ticket", "club"]);
    let as_replay = ["--role", "replay", "--delete-history"];
    server.ok(&[&["space", "join", ticket.trim()][..], &as_replay].concat());
    server.until_state("club", is_complete);
    assert_eq!(server.state("general")["role"], "replay");

    owner.ok(&["space", "topic", "club", "later"]);
    wait_until("the server has the topic", || {
        server.ok(&["topic", "ls"]).contains("later")
    });
    assert_eq!(server.state("later")["role"], "archive");
}

/// CLO-18: it would stop being the server, and delete old entries.
#[test]
fn a_server_takes_no_other_role_except_to_offload() {
    let Club { server, owner } = Club::found();
    deliver(&owner, &server, "hello");
    let bucket = tempfile::tempdir().unwrap();
    let space = server.ok(&["space", "ticket", "club"]);
    let topic = server.ticket("general");
    let assert_refused = |noun, ticket: &str, role| {
        let join = [
            noun,
            "join",
            ticket.trim(),
            "--role",
            role,
            "--delete-history",
        ];
        let (_, said) = fails(&server.data(), &join);
        assert!(said.contains("count on it to keep"), "{said}");
    };
    assert_refused("topic", &topic, "replay");
    server.ok(&["archive", "club", &arg(bucket.path())]);
    assert_refused("space", &space, "replay");
    server.ok(&["archive", "general", &arg(bucket.path())]);
    assert_refused("space", &space, "light");
    assert_refused("space", &space, "peer");
    for name in ["club", "general"] {
        assert_eq!(server.state(name)["role"], "archive");
    }
    owner.ok(&["space", "invite", "club"]);
}
