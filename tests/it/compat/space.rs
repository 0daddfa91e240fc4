//! Retractions and a space's shared grants, which came with 0.2.0, hold across versions.

use serde_json::Value;

use super::both_ways;
use crate::support::{
    node::{Folder, Node, arg, is_complete},
    ok,
    program::Program,
    release::Release,
    run, wait_until,
};

#[test]
#[ignore = "needs a release"]
fn grants_and_retractions_cross_between_versions() {
    for (of_owner, of_writer) in &both_ways(Release::V0_2..) {
        let (owner, writer) = owner_and_writer(of_owner, of_writer);
        write_in_a_new_topic(&owner, &writer, "later");
    }
}

#[test]
#[ignore = "needs a release"]
fn grants_and_retractions_outlast_an_upgrade() {
    for release in Release::programs(Release::V0_2..) {
        upgrade_from(&release);
    }
}

fn upgrade_from(release: &Program) {
    let (owner, writer) = owner_and_writer(release, release);
    let folders = [owner.kill(), writer.stop()];
    for folder in &folders {
        assert_eq!(ok(&folder.path(), &["export", "chat"]), "kept\n");
        ok(&folder.path(), &["check"]);
    }
    let [owner, writer] = folders.map(Node::start_in);
    for node in [&owner, &writer] {
        until_retracted(node, "chat");
    }
    write_in_a_new_topic(&owner, &writer, "later");

    owner.ok(&["revoke", "home", &writer.id()]);
    wait_until("the revocation reaches the release's topic", || {
        let written = run(&writer.data(), &["publish", "chat", "--text", "late"]);
        String::from_utf8_lossy(&written.stderr).contains("revoked")
    });
}

#[test]
#[ignore = "needs a release"]
fn grants_and_retractions_are_restored_from_the_other_versions_bucket() {
    for (uploader, restorer) in &both_ways(Release::V0_2..) {
        let bucket = tempfile::tempdir().expect("a folder for the bucket");
        let url = arg(bucket.path());
        let (owner, writer) = owner_and_writer(uploader, uploader);
        // The restored node must learn everything from the bucket.
        writer.stop();
        owner.ok(&["archive", "chat", &url]);
        let lost = owner.stop();

        let folder = Folder::new();
        let key = arg(&lost.path().join("key"));
        restorer.ok(&folder.path(), &["restore", &url, "--key", &key]);
        assert_eq!(restorer.ok(&folder.path(), &["export", "chat"]), "kept\n");
        let log = restorer.ok(&folder.path(), &["log", "chat", "--tail", "1"]);
        assert!(log.contains("(retracted)"), "{log}");
    }
}

/// The writer has a grant of the space `home`, and has used it in the topic `chat`.
fn owner_and_writer(of_owner: &Program, of_writer: &Program) -> (Node, Node) {
    let owner = Node::start_of(of_owner, Folder::new());
    let writer = Node::start_of(of_writer, Folder::new());
    let ticket = owner.ok(&["space", "new", "home"]);
    owner.ok(&["grant", "home", &writer.id(), "--role", "writer"]);
    writer.ok(&["space", "join", ticket.trim()]);
    write_in_a_new_topic(&owner, &writer, "chat");
    (owner, writer)
}

/// The writer publishes two messages, and retracts the second once the owner has it.
fn write_in_a_new_topic(owner: &Node, writer: &Node, topic: &str) {
    owner.ok(&["space", "topic", "home", topic, "--writing", "granted"]);
    wait_until("the writer joins the topic", || {
        writer.ask(&format!("/v1/topics/{topic}")).0 == 200
    });
    // The one entry is the grant.
    writer.until_state(topic, |state| is_complete(state) && state["entries"] == 1);
    for text in ["kept", "regretted"] {
        writer.ok(&["publish", topic, "--text", text]);
    }
    owner.until_state(topic, |state| state["entries"] == 3);
    let written = messages(writer, topic);
    writer.ok(&[
        "retract",
        topic,
        written[1]["hash"].as_str().expect("a hash"),
    ]);
    for node in [owner, writer] {
        until_retracted(node, topic);
    }
}

fn until_retracted(node: &Node, topic: &str) {
    wait_until("the message is retracted", || {
        messages(node, topic)[1]["removed"] == "retracted"
    });
    node.until_state(topic, is_complete);
    assert_eq!(node.ok(&["export", topic]), "kept\n");
}

pub(super) fn messages(node: &Node, topic: &str) -> Value {
    let page = node.get(&format!("/v1/topics/{topic}/messages"));
    let mut page: Value = serde_json::from_str(&page).expect("it is JSON");
    page["messages"].take()
}
