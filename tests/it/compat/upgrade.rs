//! A topic that was rightly complete stays complete after an upgrade, without a person's help.

use super::{BEFORE, owner_and_archive, until_complete};
use crate::support::{
    node::{Folder, Node, lines, reaches},
    program::Program,
};

fn upgraded(node: Node) -> Node {
    Node::start_in(node.stop())
}

#[test]
#[ignore = "needs the earlier releases"]
fn a_sole_owner_stays_complete() {
    for release in Program::releases() {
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
#[ignore = "needs the earlier releases"]
fn two_archives_are_upgraded_one_after_the_other() {
    for release in Program::releases() {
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
#[ignore = "needs the earlier releases"]
fn an_archive_whose_peer_had_left_in_sync_stays_complete() {
    for release in &Program::releases()[1..] {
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
