//! This version and the releases with buckets read each other's buckets. The first release has none.

use super::{BEFORE, recording::Recording, until_complete};
use crate::support::{
    node::{Folder, Node, arg, lines},
    ok,
    program::Program,
    release::Release,
};

#[test]
#[ignore = "needs a release"]
fn a_bucket_of_the_release_is_read_and_continued() {
    for release in &Release::programs(Release::Second..) {
        hand_over(release, &Program::present());
    }
}

#[test]
#[ignore = "needs a release"]
fn the_release_reads_and_continues_a_new_bucket() {
    for release in &Release::programs(Release::Second..) {
        hand_over(&Program::present(), release);
    }
}

/// The reader joins from the writer's bucket, restores the writer from it, and uploads more.
fn hand_over(writer: &Program, reader: &Program) {
    let bucket = tempfile::tempdir().expect("a folder for the bucket");
    let url = arg(bucket.path());
    let owner = uploader(writer, &url);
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

fn uploader(program: &Program, url: &str) -> Node {
    let owner = Node::start_of(program, Folder::new());
    owner.new_topic("notes");
    owner.publish_lines("notes", &lines("before", BEFORE));
    owner.ok(&["archive", "notes", url]);
    owner
}

pub(super) fn record(recording: &Recording) {
    let url = arg(&recording.path("bucket"));
    let lost = uploader(&recording.release.program(), &url).stop();
    recording.keep("bucket.key", &lost.path().join("key"));
}

pub(super) fn restores_intact(recording: &Recording) {
    let url = arg(&recording.path("bucket"));
    let key = arg(&recording.path("bucket.key"));
    let folder = Folder::new();
    ok(&folder.path(), &["restore", &url, "--key", &key]);
    let exported = ok(&folder.path(), &["export", "notes"]);
    assert_eq!(
        exported.lines().collect::<Vec<_>>(),
        lines("before", BEFORE)
    );
}
