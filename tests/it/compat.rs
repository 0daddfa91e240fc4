//! Compatibility with the releases: protocol, stored data and interfaces.
//!
//! `data_directory` and `offered` read what `recording` has kept of each release. The other tests run the
//! releases' programs, which `cargo xtask test all-releases` builds.

mod bucket;
mod closed;
mod data_directory;
mod iroh_relay;
mod kept;
mod offered;
mod recording;
mod replay;
mod revocation;
mod space;
mod upgrade;

use std::ops::RangeFrom;

use serde_json::Value;

use crate::support::{
    node::{Folder, Node, is_complete, lines},
    program::Program,
    release::Release,
    watcher::Watcher,
};

/// Entries that either side writes before they meet.
const BEFORE: usize = 100;

#[test]
#[ignore = "needs a release"]
fn a_released_owner_and_a_new_joiner_share_history() {
    for release in Release::programs(..) {
        share(&release, &Program::present());
    }
}

#[test]
#[ignore = "needs a release"]
fn a_new_owner_and_a_released_joiner_share_history() {
    for release in Release::programs(..) {
        share(&Program::present(), &release);
    }
}

#[test]
#[ignore = "needs a release"]
fn a_released_owner_and_a_new_archive_confirm_each_other() {
    for release in Release::programs(..) {
        archive_together(&release, &Program::present());
    }
}

#[test]
#[ignore = "needs a release"]
fn a_new_owner_and_a_released_archive_confirm_each_other() {
    for release in Release::programs(..) {
        archive_together(&Program::present(), &release);
    }
}

/// `TML-11`: if it has no excerpts, its sessions prove the window.
#[test]
#[ignore = "needs a release"]
fn a_released_owner_proves_the_newest_messages_of_a_new_joiner() {
    for release in Release::programs(..) {
        let owner = Node::start_of(&release, Folder::new());
        let ticket = owner.new_topic("notes");
        let written = lines("owner", BEFORE);
        for batch in written.chunks(5) {
            owner.publish_lines("notes", batch);
        }
        for role in ["peer", "replay"] {
            let joiner = Node::start_with(Folder::new(), &[("OSIER_LIMITS_REPLAY_ENTRIES", "20")]);
            joiner.join_as(&ticket, role);
            let page = joiner.get("/v1/topics/notes/messages?limit=3");
            let page: Value = serde_json::from_str(&page).unwrap();
            assert_eq!(page["status"]["proven"], true, "{role}: {page}");
            assert_eq!(page["messages"][2]["items"][0]["text"], written[BEFORE - 1]);
        }
    }
}

/// Each release with this version, in both orders.
fn both_ways(releases: RangeFrom<Release>) -> Vec<(Program, Program)> {
    let mut pairs = Vec::new();
    for release in Release::programs(releases) {
        pairs.push((release.clone(), Program::present()));
        pairs.push((Program::present(), release));
    }
    pairs
}

/// Each archive catches up on what the other took while it was off, and then confirms the history.
fn archive_together(of_owner: &Program, of_archive: &Program) {
    let (owner, archive) = owner_and_archive(of_owner, of_archive);
    let archive = archive.stop();
    owner.publish_lines("notes", &lines("by the owner", 5));
    let archive = Node::start_of(of_archive, archive);
    until_complete([&owner, &archive], BEFORE + 6);

    let owner = owner.stop();
    archive.publish_lines("notes", &lines("by the archive", 5));
    let owner = Node::start_of(of_owner, owner);
    until_complete([&owner, &archive], BEFORE + 11);

    let joiner = Node::joined(&Program::present(), &archive.ticket("notes"), "peer");
    until_complete([&joiner], BEFORE + 11);
}

/// Both are complete, with `BEFORE` entries and the grant.
fn owner_and_archive(of_owner: &Program, of_archive: &Program) -> (Node, Node) {
    let owner = Node::start_of(of_owner, Folder::new());
    let ticket = owner.new_topic("notes");
    owner.publish_lines("notes", &lines("before", BEFORE));
    let archive = Node::joined(of_archive, &ticket, "archive");
    until_complete([&archive], BEFORE);
    owner.ok(&["grant", "notes", &archive.id(), "--role", "archive"]);
    until_complete([&owner, &archive], BEFORE + 1);
    (owner, archive)
}

/// Waits until each node is complete with so many entries, and no archive is away that runs.
fn until_complete<const N: usize>(nodes: [&Node; N], entries: usize) {
    let running = nodes.map(Node::id);
    for node in nodes {
        node.until_status("notes", |status| {
            let mut away = status["synced"]["away"].as_array().into_iter().flatten();
            let misses_one = away.any(|away| running.iter().any(|id| away["node"] == *id));
            is_complete(status) && status["entries"] == entries && !misses_one
        });
    }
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
