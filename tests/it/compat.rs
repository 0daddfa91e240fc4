//! Compatibility with the released version: protocol, stored data and interfaces. `cargo xtask test
//! it` builds that version.

mod data_directory;
mod kept;
mod offered;

use serde_json::Value;

use crate::support::{
    node::{Folder, Node, lines},
    program::Program,
    watcher::Watcher,
};

/// Entries that either side writes before they meet.
const BEFORE: usize = 100;

#[test]
fn a_released_owner_and_a_new_joiner_share_history() {
    share(&Program::released(), &Program::present());
}

#[test]
fn a_new_owner_and_a_released_joiner_share_history() {
    share(&Program::present(), &Program::released());
}

/// Entries written before and after the nodes meet reach both, and the joiner becomes complete.
fn share(owner: &Program, joiner: &Program) {
    let owner = Node::start_of(owner, Folder::new());
    let ticket = owner.new_topic("notes");
    owner.publish_lines("notes", &lines("owner", BEFORE));
    let folder = Folder::new();
    joiner.ok(&folder.path(), &["topic", "join", &ticket]);
    let text = lines("joiner", BEFORE).join("\n");
    let file = folder.path().join("before.txt");
    std::fs::write(&file, text).expect("the folder takes a file");
    let file = file.to_string_lossy();
    joiner.ok(&folder.path(), &["publish", "notes", &file, "--lines"]);

    let joiner = Node::start_of(joiner, folder);
    let mut at_joiner = joiner.watch("notes");
    let synced = at_joiner.until_synced();
    assert_eq!(synced["coverage"], "complete", "{synced}");
    assert_eq!(synced["provider"], owner.id(), "{synced}");
    for node in [&owner, &joiner] {
        node.until_status("notes", |status| status["entries"] == 2 * BEFORE);
    }

    let mut at_owner = owner.watch("notes");
    owner.publish_lines("notes", &["after, by the owner".to_owned()]);
    until_said(&mut at_joiner, "after, by the owner");
    joiner.publish_lines("notes", &["after, by the joiner".to_owned()]);
    until_said(&mut at_owner, "after, by the joiner");
    let hashes = [&owner, &joiner].map(|node| node.status("notes")["state_hash"].clone());
    assert_eq!(hashes[0], hashes[1], "both hold the same");
}

fn until_said(watch: &mut Watcher, text: &str) {
    let said = |event: &Value| event["entry"]["items"][0]["text"] == text;
    watch.until("entry", said);
}
