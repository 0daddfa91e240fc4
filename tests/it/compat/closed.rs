//! Closed spaces, light members and values, which came with 0.3.0, hold across versions.

use serde_json::Value;

use super::{both_ways, kept::lost, recording::Recording};
use crate::support::{
    fails, files_have, json,
    node::{Folder, Node, arg, is_complete, lines},
    ok,
    program::Program,
    release::Release,
    wait_until,
};

const NODES: [&str; 3] = ["server", "light", "removed"];

const MEMBERS: &[&str] = &["space", "members", "club"];

/// No release before 0.3.0 can serve a closed space unguarded (`CLO-1`, `CLO-12`).
#[test]
#[ignore = "needs older releases"]
fn the_releases_refuse_the_links_and_the_store_of_a_closed_space() {
    let owner = Node::start();
    owner.ok(&["space", "new", "club", "--closed"]);
    let invite = owner.ok(&["space", "invite", "club"]);
    let folder = owner.stop();
    for release in Release::programs(..Release::V0_3) {
        let elsewhere = tempfile::tempdir().unwrap();
        let joined = release.run(elsewhere.path(), &["space", "join", invite.trim()]);
        assert!(!joined.status.success(), "{joined:?}");
        let opened = release.run(&folder.path(), &["topic", "ls"]);
        assert!(!opened.status.success(), "{opened:?}");
    }
    Node::start_in(folder).ok(&["space", "invite", "club"]);
}

#[test]
#[ignore = "needs a release"]
fn a_closed_space_works_across_versions() {
    for (of_server, of_members) in &both_ways(Release::V0_3..) {
        goes_on(
            club(of_server, of_members),
            &["welcome", "hello", "goodbye"],
        );
    }
}

/// ROS-21. A restore has left a gap in the chain of a light member, which release 0.3.0 does not fill.
#[test]
#[ignore = "needs a release"]
fn an_earlier_space_with_a_gap_loses_nothing_at_its_next_removal() {
    let release = Release::V0_3.program();
    let [server, light, _] = club(&release, &release);
    let saved = tempfile::tempdir().unwrap();
    let backup = arg(&saved.path().join("backup"));
    server.ok(&["backup", &backup]);
    let is_delivered = |state: &Value| state["status"]["pending"] == 0;
    light.publish_lines("general", &lines("mine", 2));
    light.until_state("general", is_delivered);
    server.publish_lines("general", &lines(&"later".repeat(200), 1_200));
    light.until_state("general", |state| {
        state["phase"] == "synced" && !is_complete(state) && state["entries"].as_u64() < Some(200)
    });
    let folder = server.stop();
    release.ok(&folder.path(), &["restore", &backup, "--replace"]);
    let server = Node::start_of(&release, folder);
    let mine = |node: &Node| node.ok(&["export", "general"]).matches("mine").count();
    wait_until("the member is back", || mine(&server) == 1);
    server.ok(&["topic", "declare-complete", "club", "--yes"]);
    light.publish_lines("general", &lines("mine too", 20));
    light.until_state("general", is_delivered);
    let peer = Node::start_of(&release, Folder::new());
    peer.ok(&[
        "space",
        "join",
        server.ok(&["space", "invite", "club"]).trim(),
    ]);

    let server = Node::start_in(server.stop());
    let removal = ["space", "remove-member", "club", &light.id()];
    let (_, error) = fails(&server.data(), &removal);
    assert!(error.contains("osier space upgrade"), "{error}");
    server.ok(&["space", "upgrade", "club"]);
    let outdated = || {
        json(&server.data(), MEMBERS)["outdated"]
            .as_array()
            .unwrap()
            .len()
    };
    wait_until("the owner is told of both members", || outdated() == 2);
    server.ok(&removal);
    assert_eq!(mine(&server), 21);

    server.ok(&["publish", "general", "--text", "after the removal"]);
    for node in [&light, &peer] {
        wait_until("it halts", || {
            get(node, "/v1/spaces/club/roster")["halt"] == "superseded"
        });
        assert_eq!(
            get(node, "/v1/topics/general/messages")["status"]["proven"],
            false
        );
    }
    let [light, peer] = [light, peer].map(Node::stop);
    for folder in [&light, &peer] {
        assert!(!files_have(&folder.path(), "after the removal"));
    }
    let peer = Node::start_in(peer);
    wait_until("the upgraded member goes on", || {
        peer.ok(&["export", "general"])
            .contains("after the removal")
            && outdated() == 0
    });
    assert_eq!(mine(&peer), 21);
    peer.ok(&["check"]);
}

/// The light member has a pending message.
pub(super) fn record(recording: &Recording) {
    let release = recording.release.program();
    let folders = club(&release, &release).map(Node::stop);
    let [server, light, _] = &folders;
    release.ok(&light.path(), &["publish", "general", "--text", "pending"]);
    let members = release.json(&server.path(), MEMBERS);
    recording.write("members.json", &members.to_string());
    for (name, folder) in NODES.iter().zip(&folders) {
        recording.keep(name, &folder.path());
    }
}

pub(super) fn opens_intact(recording: &Recording) {
    let folders = NODES.map(|name| recording.folder(name));
    for folder in &folders {
        ok(&folder.path(), &["check"]);
    }
    let [server, ..] = &folders;
    let members = json(&server.path(), MEMBERS);
    assert_eq!(
        lost(&recording.json("members.json"), &members),
        [] as [String; 0]
    );
    goes_on(
        folders.map(Node::start_in),
        &["welcome", "hello", "goodbye", "pending"],
    );
}

/// The [`NODES`] of a space with a private topic. Each has written a message, and the light member a value.
fn club(of_server: &Program, of_members: &Program) -> [Node; 3] {
    // A space that a later release makes has rules that this one lacks (`ROS-21`).
    let maker = Node::start_of(&Release::V0_3.program(), Folder::new());
    maker.ok(&["space", "new", "club", "--closed"]);
    let server = Node::start_of(of_server, maker.stop());
    server.ok(&["space", "topic", "club", "general"]);
    server.ok(&["space", "topic", "club", "staff", "--private"]);
    server.ok(&["publish", "staff", "--text", "only for staff"]);
    server.ok(&["publish", "general", "--text", "welcome"]);
    let invite = server.ok(&["space", "invite", "club", "--uses", "2"]);
    let join = |role, text| {
        let member = Node::start_of(of_members, Folder::new());
        member.ok(&["space", "join", invite.trim(), "--role", role]);
        member.ok(&["publish", "general", "--text", text]);
        member
    };
    let light = join("light", "hello");
    light.ok(&["value", "set", "general", "profile", "name", "my name"]);
    let removed = join("peer", "goodbye");
    until_shown(&server, &["welcome", "hello", "goodbye"]);
    until_named(&server);
    server.ok(&["space", "remove-member", "club", &removed.id()]);
    until_removed(&removed);
    [server, light, removed]
}

/// The members have the history and can add to it, and nobody gets what it may not read.
fn goes_on([server, light, removed]: [Node; 3], history: &[&str]) {
    until_shown(&server, history);
    light.ok(&["publish", "general", "--text", "after the removal"]);
    for node in [&server, &light] {
        until_shown(node, &[history, &["after the removal"]].concat());
        until_named(node);
    }
    assert_eq!(get(&light, "/v1/topics/general/unread")["count"], 2);
    assert_eq!(light.state("general")["light"], true);
    assert_eq!(server.ok(&["export", "staff"]), "only for staff\n");
    until_removed(&removed);
    assert!(!files_have(&light.stop().path(), "only for staff"));
    assert!(!files_have(&removed.stop().path(), "after the removal"));
}

fn until_shown(node: &Node, texts: &[&str]) {
    wait_until(&format!("{texts:?} are proven"), || {
        let page = get(node, "/v1/topics/general/messages");
        let messages = page["messages"].as_array().expect("a list").iter();
        let shown = messages.map(|message| &message["items"][0]["text"]);
        page["status"]["proven"] == true && shown.eq(texts)
    });
}

fn until_named(node: &Node) {
    wait_until("the value is there", || {
        node.get("/v1/topics/general/values?subject=profile")
            .contains("my name")
    });
}

fn until_removed(node: &Node) {
    wait_until("the member knows of its removal", || {
        get(node, "/v1/spaces/club/roster")["membership"] == "removed"
    });
}

fn get(node: &Node, path: &str) -> Value {
    serde_json::from_str(&node.get(path)).expect("it is JSON")
}
