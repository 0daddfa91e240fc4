//! A topic that was rightly complete stays complete after an upgrade, without a person's help.

use super::{BEFORE, both_ways, owner_and_archive, until_complete};
use crate::support::{
    node::{Folder, Node, lines, reaches},
    program::Program,
    release::Release,
};

fn upgraded(node: Node) -> Node {
    Node::start_in(node.stop())
}

#[test]
#[ignore = "needs a release"]
fn a_sole_owner_stays_complete() {
    for release in Release::programs(..) {
        let owner = Node::start_of(&release, Folder::new());
        let ticket = owner.new_topic("notes");
        owner.publish_lines("notes", &lines("before", BEFORE));
        let member = Node::joined(&release, &ticket, "peer");
        until_complete([&owner, &member], BEFORE);
        let member = member.stop();

        let owner = upgraded(owner);
        until_complete([&owner], BEFORE);
        owner.publish_lines("notes", &lines("after", 1));
        until_complete([&Node::start_in(member)], BEFORE + 1);
    }
}

#[test]
#[ignore = "needs a release"]
fn two_archives_are_upgraded_one_after_the_other() {
    for release in Release::programs(..) {
        let (owner, archive) = owner_and_archive(&release, &release);
        let archive = upgraded(archive);
        until_complete([&owner, &archive], BEFORE + 1);
        owner.publish_lines("notes", &lines("between", 1));
        until_complete([&owner, &archive], BEFORE + 2);
        let owner = upgraded(owner);
        until_complete([&owner, &archive], BEFORE + 2);

        // What the archive knew of the owner's old release must not outlast a restart.
        let gone = owner.id();
        owner.stop();
        archive.until_status("notes", |status| !reaches(status, &gone));
        until_complete([&Node::start_in(archive.stop())], BEFORE + 2);
    }
}

/// In the first release such an archive was not complete.
#[test]
#[ignore = "needs a release"]
fn an_archive_whose_peer_had_left_in_sync_stays_complete() {
    for release in &Release::programs(Release::Second..) {
        upgrade_after_the_owner_has_left(release);
    }
}

fn upgrade_after_the_owner_has_left(release: &Program) {
    let (owner, archive) = owner_and_archive(release, release);
    let gone = owner.id();
    owner.stop();
    archive.until_status("notes", |status| {
        status["synced"]["away"][0]["node"] == gone
    });

    let archive = upgraded(archive);
    until_complete([&archive], BEFORE + 1);
    let status = archive.status("notes");
    assert_eq!(status["synced"]["away"][0]["node"], gone, "{status}");
}

/// Their versions of redb lock a file in different ways.
#[test]
#[ignore = "needs a release"]
fn two_versions_take_turns_with_a_store_and_never_share_it() {
    for (first, second) in both_ways(Release::V0_3..) {
        let node = Node::start_of(&first, Folder::new());
        node.publish_lines("lobby", &lines("kept", 1));
        // Without this file, a command opens the store instead of asking the node.
        std::fs::remove_file(node.data().join("run.json")).unwrap();
        let refused = second.run(&node.data(), &["export", "lobby"]);
        assert!(!refused.status.success(), "{refused:?}");
        assert_eq!(
            second.ok(&node.kill().path(), &["export", "lobby"]),
            "kept 0\n"
        );
    }
}
