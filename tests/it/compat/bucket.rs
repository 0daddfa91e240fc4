//! This version and the releases with buckets read each other's buckets. The first release has none.

use super::{BEFORE, until_complete};
use crate::support::{
    node::{Folder, Node, arg, lines},
    program::Program,
};

#[test]
#[ignore = "needs the earlier releases"]
fn a_bucket_of_the_release_is_read_and_continued() {
    for release in &Program::releases()[1..] {
        hand_over(release, &Program::present());
    }
}

#[test]
#[ignore = "needs the earlier releases"]
fn the_release_reads_and_continues_a_new_bucket() {
    for release in &Program::releases()[1..] {
        hand_over(&Program::present(), release);
    }
}

/// The reader joins from the writer's bucket, restores the writer from it, and uploads more.
fn hand_over(writer: &Program, reader: &Program) {
    let bucket = tempfile::tempdir().expect("a folder for the bucket");
    let url = arg(bucket.path());
    let owner = Node::start_of(writer, Folder::new());
    owner.new_topic("notes");
    owner.publish_lines("notes", &lines("before", BEFORE));
    owner.ok(&["archive", "notes", &url]);
    let ticket = owner.ticket("notes");
    let lost = owner.stop();
    let join_from_bucket = |program: &Program, entries| {
        let folder = Folder::new();
        let join = ["topic", "join", &ticket, "--bucket", &url];
        program.ok(&folder.path(), &join);
        let member = Node::start_of(program, folder);
        until_complete([&member], entries);
        let status = member.status("notes");
        assert!(status["synced"]["as_of"].is_number(), "{status}");
    };
    // One more entry names the bucket.
    join_from_bucket(reader, BEFORE + 1);

    let folder = Folder::new();
    let key = arg(&lost.path().join("key"));
    reader.ok(&folder.path(), &["restore", &url, "--key", &key]);
    let owner = Node::start_of(reader, folder);
    until_complete([&owner], BEFORE + 1);
    owner.publish_lines("notes", &lines("after", 5));
    owner.ok(&["archive", "notes"]);
    owner.ok(&["archive", "--check", "--full"]);
    owner.stop();
    join_from_bucket(writer, BEFORE + 6);
}
