//! Steps and waits for tests of completion. All are about the topic that a new node owns.

use std::{
    fs, thread,
    time::{Duration, Instant},
};

use serde_json::{Value, json};

use super::{
    node::{Folder, Node, arg, is_complete, lines},
    program::Program,
};

pub(crate) const TOPIC: &str = "lobby";

/// Longer than a node waits for providers before it reports a failure (`POL-214`).
const OBSERVATION: Duration = Duration::from_secs(6);

/// A new owner that has written one entry.
pub(crate) fn new_owner(program: &Program) -> Node {
    let owner = Node::start_of(program, Folder::new());
    owner.publish_lines(TOPIC, &lines("first", 1));
    owner
}

/// A new full member that is complete.
pub(crate) fn new_member(program: &Program, owner: &Node) -> Node {
    let member = Node::joined(program, &owner.ticket(TOPIC), "peer");
    until_complete(&[&member], entries(owner));
    member
}

/// A new archive that the owner has granted, and is in sync with.
pub(crate) fn new_archive(program: &Program, owner: &Node) -> Node {
    let archive = Node::joined(program, &owner.ticket(TOPIC), "archive");
    until_complete(&[&archive], entries(owner));
    owner.ok(&["grant", TOPIC, &archive.id(), "--role", "archive"]);
    until_in_sync(owner, &archive);
    archive
}

/// Publishes the lines on a stopped node, which is one writing run.
pub(crate) fn write_in_one_run(program: &Program, folder: &Folder, lines: &[String]) {
    let file = folder.path().join("lines.txt");
    fs::write(&file, lines.join("\n")).expect("the folder takes a file");
    program.ok(&folder.path(), &["publish", TOPIC, &arg(&file), "--lines"]);
}

/// Gives a stopped node more writing runs, of one entry each.
pub(crate) fn write_in_runs(program: &Program, folder: &Folder, runs: usize) {
    for line in lines("run", runs) {
        write_in_one_run(program, folder, &[line]);
    }
}

/// Stops an archive, and waits until another one has seen it leave.
#[track_caller]
pub(crate) fn stop_in_sight_of(leaving: Node, witness: &Node) -> Folder {
    let id = leaving.id();
    let folder = leaving.stop();
    until_complete_without(witness, &id);
    folder
}

pub(crate) fn entries(node: &Node) -> u64 {
    node.state(TOPIC)["entries"].as_u64().expect("a count")
}

/// The number of entries of a stopped node.
pub(crate) fn stored_entries(folder: &Folder) -> u64 {
    let status = super::json(&folder.path(), &["status", TOPIC]);
    status["entries"].as_u64().expect("a count")
}

/// What a state says of one provider, or null.
pub(crate) fn provider<'a>(state: &'a Value, node: &str) -> &'a Value {
    let mut providers = state["providers"].as_array().into_iter().flatten();
    let found = providers.find(|provider| provider["node"] == node);
    found.unwrap_or(&Value::Null)
}

/// Since when a synced state lists the archive as away, if it does.
pub(crate) fn away_since(state: &Value, archive: &str) -> Option<u64> {
    let away = state["synced"]["away"].as_array()?;
    away.iter().find(|away| away["node"] == archive)?["since"].as_u64()
}

#[track_caller]
pub(crate) fn until_complete(nodes: &[&Node], entries: u64) {
    for node in nodes {
        node.until_state(TOPIC, |state| {
            is_complete(state) && state["entries"] == entries
        });
    }
}

/// Waits until the node is complete, and lists the archive as away.
#[track_caller]
pub(crate) fn until_complete_without(node: &Node, archive: &str) {
    node.until_state(TOPIC, |state| {
        is_complete(state) && away_since(state, archive).is_some()
    });
}

/// Waits until the node is complete, and has drained the archive.
#[track_caller]
pub(crate) fn until_drained(node: &Node, archive: &Node) {
    let id = archive.id();
    node.until_state(TOPIC, |state| {
        is_complete(state) && provider(state, &id)["outcome"] == "drained"
    });
}

/// Waits until two archives have all that the first has now, and have drained each other.
#[track_caller]
pub(crate) fn until_in_sync(one: &Node, other: &Node) {
    until_complete(&[one, other], entries(one));
    for (node, peer) in [(one, other), (other, one)] {
        until_drained(node, peer);
        node.until_state(TOPIC, |state| state["synced"]["away"] == json!([]));
    }
}

/// Waits until the nodes are complete, and checks that nothing they then tell each other makes
/// one of them fail.
#[track_caller]
pub(crate) fn become_and_stay_complete(nodes: &[&Node], entries: u64) {
    until_complete(nodes, entries);
    let end = Instant::now() + OBSERVATION;
    while Instant::now() < end {
        for node in nodes {
            let state = node.state(TOPIC);
            assert_ne!(state["phase"], "failed", "{state}");
        }
        thread::sleep(Duration::from_millis(200));
    }
    until_complete(nodes, entries);
}
