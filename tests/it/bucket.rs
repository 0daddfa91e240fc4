//! History in object storage, as operators use it.

mod azure;
mod damage;
pub(crate) mod offload;
mod proxy;
mod s3;
mod seaweed;

use std::{
    fs,
    path::{Path, PathBuf},
};

use crate::support::{
    fails, json,
    node::{Folder, Node, arg, is_complete, lines},
    ok,
};

const TOPIC: &str = "lobby";

fn ticket(of: &Folder) -> String {
    ok(&of.path(), &["topic", "ticket", TOPIC])
        .trim()
        .to_owned()
}

fn joined(args: &[&str], settings: &[(&str, &str)]) -> Node {
    let folder = Folder::new();
    ok(&folder.path(), &[&["topic", "join"], args].concat());
    Node::start_with(folder, settings)
}

fn fails_because(node: &Node, words: &str) {
    node.until_status(TOPIC, |status| {
        assert!(!is_complete(status), "{status}");
        status["why"]
            .as_str()
            .is_some_and(|why| why.contains(words))
    });
}

/// The directory of the bucket's only writer.
fn archive_in(bucket: &Path) -> PathBuf {
    let mut dirs = fs::read_dir(bucket)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    dirs.find(|dir| dir.join("head").exists()).unwrap()
}

/// BKT-6.
#[test]
fn a_node_completes_from_the_bucket_and_then_from_its_writer() {
    let bucket = tempfile::tempdir().unwrap();
    let url = arg(&bucket.path().join("new dir"));
    let settings = [
        ("OSIER_BUCKET_URL", &*url),
        ("OSIER_BUCKET_INTERVAL_S", "1"),
    ];
    let owner = Node::start_with(Folder::new(), &settings);
    owner.publish_lines(TOPIC, &lines("early", 100));
    owner.until_status(TOPIC, |status| status["buckets"][0].is_object());
    owner.publish_lines(TOPIC, &lines("just before the end", 1));
    let id = owner.id();
    let ticket = owner.ticket(TOPIC);
    let owner = owner.stop();

    let member = joined(&[&ticket], &[]);
    fails_because(&member, "only with your consent");
    let member = Node::start_with(
        member.stop(),
        &[("OSIER_BUCKET_ALLOW", &arg(bucket.path()))],
    );
    member.until_status(TOPIC, is_complete);
    assert_eq!(member.status(TOPIC)["entries"], 102);
    let said = member.ok(&["status", TOPIC]);
    assert!(
        said.contains(&format!("confirmed by {id:.8}'s bucket as of 20")),
        "{said}"
    );
    let page = member.get(&format!("/v1/topics/{TOPIC}/messages"));
    let page: serde_json::Value = serde_json::from_str(&page).unwrap();
    let timeline = &page["status"];
    assert_eq!(timeline["complete"], false, "{timeline}");
    let reason = timeline["incomplete_reason"].as_str().unwrap();
    assert!(reason.contains("Only a bucket confirms it"), "{timeline}");

    let owner = Node::start_in(owner);
    owner.publish_lines(TOPIC, &lines("late", 5));
    member.until_status(TOPIC, |status| {
        is_complete(status) && status["entries"] == 107 && status["synced"]["as_of"].is_null()
    });
}

#[test]
fn a_failing_upload_shows_in_the_status_until_it_works() {
    let bucket = tempfile::tempdir().unwrap();
    let url = arg(&bucket.path().join("taken"));
    fs::write(&url, "a file").unwrap();
    let settings = [
        ("OSIER_BUCKET_URL", &*url),
        ("OSIER_BUCKET_INTERVAL_S", "1"),
    ];
    let owner = Node::start_with(Folder::new(), &settings);
    owner.until_status(TOPIC, |status| status["buckets"][0]["problem"].is_string());
    assert!(owner.ok(&["status"]).contains("cannot upload"));
    fs::remove_file(&url).unwrap();
    owner.until_status(TOPIC, |status| status["buckets"][0]["problem"].is_null());
    owner.ok(&["archive", "--check"]);
}

#[test]
fn damage_and_rollbacks_are_reported_and_repaired() {
    let bucket = tempfile::tempdir().unwrap();
    let owner = Node::start();
    let url = arg(bucket.path());
    owner.publish_lines(TOPIC, &lines("early", 20));
    owner.ok(&["archive", TOPIC, &url]);
    let owner = owner.stop();
    let archive = archive_in(bucket.path());
    let old_head = fs::read(archive.join("head")).unwrap();
    let segment = fs::read_dir(archive.join("seg"))
        .unwrap()
        .next()
        .unwrap()
        .unwrap()
        .path();
    let mut bytes = fs::read(&segment).unwrap();
    bytes[30] ^= 1;
    fs::write(&segment, bytes).unwrap();
    assert!(
        fails(&owner.path(), &["archive", "--check"])
            .1
            .contains("damaged")
    );
    let member = joined(&[&ticket(&owner), "--bucket", &url], &[]);
    fails_because(&member, "is corrupt");
    let member = member.stop();

    fs::remove_file(segment).unwrap();
    ok(&owner.path(), &["archive", TOPIC]);
    ok(&owner.path(), &["archive", "--check", "--full"]);
    let member = Node::start_in(member);
    member.until_status(TOPIC, is_complete);

    fs::write(archive.join("head"), old_head).unwrap();
    fails_because(&Node::start_in(member.stop()), "rolled back");

    ok(&owner.path(), &["archive", TOPIC, "--stop"]);
    assert!(
        fails(&owner.path(), &["archive", "--check"])
            .1
            .contains("no topic has a bucket")
    );
}

#[test]
fn a_grant_names_another_archives_bucket() {
    let bucket = tempfile::tempdir().unwrap();
    let owner = Node::start();
    let url = arg(bucket.path());
    let archive = joined(&[&owner.ticket(TOPIC), "--role", "archive"], &[]);
    owner.ok(&["grant", TOPIC, &archive.id(), "--bucket", &url]);
    archive.until_status(TOPIC, |status| {
        is_complete(status) && status["entries"] == 2
    });
    archive.ok(&["archive", TOPIC, &url]);
    let id = archive.id();
    let ticket = owner.ticket(TOPIC);
    drop((archive, owner));
    let member = joined(&[&ticket, "--bucket", &url], &[]);
    member.until_status(TOPIC, |status| {
        is_complete(status) && status["synced"]["provider"] == id
    });
}

/// BKT-7, STO-215.
#[test]
fn one_command_restores_a_lost_node() {
    let bucket = tempfile::tempdir().unwrap();
    let lost = Node::start();
    let new = Folder::new();
    let url = arg(bucket.path());
    let key = arg(&lost.data().join("key"));
    lost.publish_lines(TOPIC, &lines("early", 20));
    lost.ok(&["topic", "rule", TOPIC, "first-trusted"]);
    lost.trust(TOPIC, &"07".repeat(32), "peer");
    lost.ok(&["archive", TOPIC, &url]);
    let before = lost.status(TOPIC);
    let trust = lost.ok(&["trust", "ls", TOPIC]);
    let _lost = lost.kill();

    assert!(fails(&new.path(), &["restore", &url]).1.contains("--key"));
    let other = Folder::new();
    ok(&other.path(), &["topic", "new", "mine"]);
    assert!(
        fails(&other.path(), &["restore", &url])
            .1
            .contains("has archived nothing")
    );
    assert!(
        fails(&other.path(), &["restore", &url, "--key", &key])
            .1
            .contains("another node")
    );

    assert!(ok(&new.path(), &["restore", &url, "--key", &key]).contains("declared complete"));
    assert_eq!(
        json(&new.path(), &["archive", TOPIC])["transferred_bytes"],
        0
    );
    let restored = Node::start_in(new);
    restored.until_status(TOPIC, is_complete);
    let after = restored.status(TOPIC);
    for field in [
        "owned",
        "role",
        "rule",
        "state_hash",
        "own_seq",
        "has_everything",
    ] {
        assert_eq!(after[field], before[field], "{field}");
    }
    assert_eq!(restored.ok(&["trust", "ls", TOPIC]), trust);
}

/// BKT-7: a rehearsal leaves a store that calls itself complete.
#[test]
fn a_second_restore_fetches_the_new_entries_of_the_bucket() {
    let bucket = tempfile::tempdir().unwrap();
    let lost = Node::start();
    let new = Folder::new();
    let url = arg(bucket.path());
    let key = arg(&lost.data().join("key"));
    for (word, entries) in [("early", 21), ("late", 41)] {
        lost.publish_lines(TOPIC, &lines(word, 20));
        lost.ok(&["archive", TOPIC, &url]);
        let said = ok(&new.path(), &["restore", &url, "--key", &key]);
        assert!(said.contains(&format!("{entries} entries")), "{said}");
        assert!(said.contains("declared complete"), "{said}");
    }
}

/// POL-5, BKT-7.
#[test]
fn an_owner_that_offloads_to_its_own_bucket_stays_the_archive() {
    let small_limit = [("OSIER_LIMITS_REPLAY_ENTRIES", "5")];
    let bucket = tempfile::tempdir().unwrap();
    let new = Folder::new();
    let owner = Node::start_with(Folder::new(), &small_limit);
    let url = arg(bucket.path());
    let key = arg(&owner.data().join("key"));
    owner.publish_lines(TOPIC, &lines("early", 20));
    owner.ok(&["archive", TOPIC, &url]);
    let ticket = owner.ticket(TOPIC);
    owner.ok(&[
        "topic",
        "join",
        &ticket,
        "--role",
        "replay",
        "--delete-history",
    ]);
    owner.until_status(TOPIC, |status| {
        status["role"] == "replay" && is_complete(status)
    });
    owner.ok(&["archive", TOPIC]);
    let _lost = owner.kill();

    assert!(ok(&new.path(), &["restore", &url, "--key", &key]).contains("declared complete"));
    let restored = Node::start_with(new, &small_limit);
    restored.until_status(TOPIC, |status| {
        status["role"] == "replay" && is_complete(status)
    });
    restored.publish_lines(TOPIC, &lines("late", 1));
    restored.ok(&["archive", TOPIC]);
    restored.ok(&["archive", "--check", "--full"]);
}
