//! A resume point names its log.

use serde_json::Value;

use crate::support::{
    fails,
    node::{Folder, Node, arg, is_complete, lines},
    ok,
    program::Program,
};

const TOPIC: &str = "lobby";

fn page(node: &Node, after: &str) -> (u16, Value) {
    let (status, body) = node.ask(&format!("/v1/topics/{TOPIC}/entries?after={after}"));
    (status, body.parse().expect("it is JSON"))
}

fn cursor(node: &Node) -> String {
    page(node, "start").1["cursor"]
        .as_str()
        .expect("a cursor")
        .to_owned()
}

fn assert_must_start_over(node: &Node, cursor: &str) {
    let (status, refusal) = page(node, cursor);
    assert_eq!((status, &refusal["code"]), (400, &"start_over".into()));
    let (_, said) = fails(&node.data(), &["watch", TOPIC, "--from", cursor]);
    assert!(said.to_lowercase().contains("begin at the start"), "{said}");
}

#[test]
fn a_cursor_survives_a_restart_but_not_a_restore() {
    let scratch = tempfile::tempdir().expect("a folder");
    let owner = Node::start();
    let backup = arg(&scratch.path().join("backup"));
    owner.publish_lines(TOPIC, &lines("early", 5));
    let member = Node::joined(&Program::present(), &owner.ticket(TOPIC), "peer");
    member.until_status(TOPIC, is_complete);
    member.ok(&["backup", &backup]);
    let owner = owner.stop();
    member.publish_lines(TOPIC, &lines("lost", 5));
    let seen = cursor(&member);

    let member = Node::start_in(member.kill());
    assert_eq!(page(&member, &seen).0, 200);

    let member = member.stop();
    // From a store that it can read, a restore would keep the member's own entries.
    std::fs::remove_file(member.path().join("store.redb")).unwrap();
    ok(&member.path(), &["restore", &backup]);
    let owner = Node::start_in(owner);
    let member = Node::start_in(member);
    owner.publish_lines(TOPIC, &lines("late", 8));
    member.until_status(TOPIC, |status| status["entries"] == 13);
    assert_must_start_over(&member, &seen);
    // A bare position names no log, and is taken on trust.
    assert_eq!(
        page(&member, "10").1["entries"].as_array().map(Vec::len),
        Some(3)
    );
}

#[test]
fn a_cursor_shows_a_rollback_that_the_node_cannot_know_of() {
    let node = Node::start();
    node.publish_lines(TOPIC, &lines("early", 2));
    let folder = node.stop();
    let snapshot = Folder::copy_of(&folder.path());
    let node = Node::start_in(folder);
    node.publish_lines(TOPIC, &lines("lost", 2));
    let seen = cursor(&node);
    drop(node);

    let node = Node::start_in(snapshot);
    assert_must_start_over(&node, &seen);
    node.publish_lines(TOPIC, &lines("other", 4));
    assert_must_start_over(&node, &seen);
}
