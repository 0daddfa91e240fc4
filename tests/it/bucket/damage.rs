//! A bucket never gets worse, and losing one of its objects loses nothing else (`BKT-203`,
//! `BKT-8`).

use std::{fs, net::TcpListener, path::Path};

use serde_json::Value;

use super::{TOPIC, archive_in};
use crate::support::{
    fails, json,
    node::{Folder, Node, arg, is_complete, lines},
    ok,
    program::Program,
    run, wait_until,
};

const SETTINGS: [(&str, &str); 2] = [
    ("OSIER_LIMITS_REPLAY_ENTRIES", "5"),
    ("OSIER_BUCKET_INTERVAL_S", "1"),
];

/// A stopped owner of 61 entries, most of which are only in its bucket.
fn offloaded_to(bucket: &Path) -> Folder {
    let owner = Node::start_with(Folder::new(), &SETTINGS);
    owner.publish_lines(TOPIC, &lines("early", 60));
    owner.ok(&["archive", TOPIC, &arg(bucket)]);
    let ticket = owner.ticket(TOPIC);
    owner.ok(&[
        "topic",
        "join",
        &ticket,
        "--role",
        "replay",
        "--delete-history",
    ]);
    owner.until_offloaded();
    let owner = owner.stop();
    let _maybe_absent = fs::remove_dir_all(owner.path().join("bucket-cache"));
    owner
}

fn restored_entries(bucket: &Path, of: &Folder) -> usize {
    let folder = Folder::new();
    let key = arg(&of.path().join("key"));
    run(&folder.path(), &["restore", &arg(bucket), "--key", &key]);
    ok(&folder.path(), &["log", TOPIC]).lines().count()
}

#[test]
fn a_lost_head_loses_nothing() {
    let bucket = tempfile::tempdir().unwrap();
    let owner = offloaded_to(bucket.path());
    fs::remove_file(archive_in(bucket.path()).join("head")).unwrap();
    assert_eq!(restored_entries(bucket.path(), &owner), 61);
    assert_eq!(ok(&owner.path(), &["log", TOPIC]).lines().count(), 61);
    assert_eq!(json(&owner.path(), &["archive", TOPIC])["entries"], 61);
    ok(&owner.path(), &["archive", "--check", "--full"]);
}

#[test]
fn a_lost_segment_blocks_no_upload_and_ends_the_vouching() {
    let bucket = tempfile::tempdir().unwrap();
    let owner = offloaded_to(bucket.path());
    let segments = fs::read_dir(archive_in(bucket.path()).join("seg")).unwrap();
    let largest = segments
        .flatten()
        .max_by_key(|segment| segment.metadata().unwrap().len());
    let path = largest.unwrap().path();
    let bytes = fs::read(&path).unwrap();
    fs::remove_file(&path).unwrap();

    let owner = Node::start_with(owner, &SETTINGS);
    owner.publish_lines(TOPIC, &lines("late", 50));
    let (_, said) = fails(&owner.data(), &["archive", TOPIC]);
    assert!(said.contains("A bucket needs repair"), "{said}");
    owner.until_status(TOPIC, |status| status["status"]["complete"] == false);
    wait_until("it is not ready", || owner.ask("/readyz").0 == 503);
    let copy = Folder::copy_of(&owner.data());
    assert!(restored_entries(bucket.path(), &copy) >= 51);

    fs::write(&path, bytes).unwrap();
    wait_until("it is ready again", || owner.ask("/readyz").0 == 200);
    assert_eq!(owner.ok(&["log", TOPIC]).lines().count(), 111);
    owner.until_status(TOPIC, is_complete);
}

/// `TIE-2`: nothing reads an offloaded entry here.
#[test]
fn a_vanished_bucket_ends_the_vouching_until_it_is_back() {
    let scratch = tempfile::tempdir().unwrap();
    let bucket = scratch.path().join("bucket");
    let elsewhere = scratch.path().join("elsewhere");
    let owner = offloaded_to(&bucket);
    fs::rename(&bucket, &elsewhere).unwrap();

    let owner = Node::start_with(owner, &SETTINGS);
    wait_until("it reports the loss", || {
        owner.ok(&["status"]).contains("does not vouch")
    });
    owner.until_status(TOPIC, |status| status["status"]["complete"] == false);

    fs::rename(&elsewhere, &bucket).unwrap();
    owner.until_status(TOPIC, is_complete);
}

/// `TIE-2`, and the repair that the manual gives.
#[test]
fn nodes_whose_bucket_is_gone_are_not_complete_until_they_have_fetched_everything_again() {
    let scratch = tempfile::tempdir().unwrap();
    let url = arg(&scratch.path().join("bucket"));
    let owner = Node::start_with(offloaded_to(Path::new(&url)), &SETTINGS);
    let ticket = owner.ticket(TOPIC);
    let whole = Node::joined(&Program::present(), &ticket, "archive");
    owner.ok(&["grant", TOPIC, &whole.id()]);
    whole.until_status(TOPIC, is_complete);
    let folder = Folder::new();
    ok(&folder.path(), &["topic", "join", &ticket]);
    let member = Node::start_with(folder, &SETTINGS);
    member.ok(&[
        "topic", "join", &ticket, "--role", "replay", "--bucket", &url,
    ]);
    member.until_status(TOPIC, |status| status["offloaded"] == true);
    let history = whole.ok(&["export", TOPIC]);

    let stopped = [member.stop(), owner.stop()];
    fs::remove_dir_all(&url).unwrap();
    for (folder, role) in stopped.into_iter().zip(["peer", "archive"]) {
        let node = Node::start_with(folder, &SETTINGS);
        node.join_as(&whole.ticket(TOPIC), "replay");
        node.until_status(TOPIC, |status| {
            let has_synced = |row: &Value| row["node"] == whole.id() && row["outcome"] == "drained";
            status["providers"]
                .as_array()
                .unwrap()
                .iter()
                .any(has_synced)
                && status["phase"] == "failed"
                && status["status"]["next_step"]["action"] == "repair_bucket"
        });
        assert!(!node.ok(&["status", TOPIC]).contains("Everything up to"));
        node.ok(&["topic", "leave", TOPIC, "--delete-history"]);
        node.join_as(&whole.ticket(TOPIC), role);
        node.until_status(TOPIC, is_complete);
        assert_eq!(node.ok(&["export", TOPIC]), history);
    }
}

#[test]
fn a_past_revocation_does_not_let_a_restored_node_shrink_its_bucket() {
    let scratch = tempfile::tempdir().unwrap();
    let owner = Node::start();
    let url = scratch.path().join("bucket");
    let backup = arg(&scratch.path().join("backup"));
    owner.ok(&["topic", "new", "minutes", "--writing", "granted"]);
    let writer = Node::start();
    writer.join(&owner.ticket("minutes"));
    for verb in ["grant", "revoke", "grant"] {
        let role: &[&str] = if verb == "grant" {
            &["--role", "peer"]
        } else {
            &[]
        };
        owner.ok(&[&[verb, "minutes", &writer.id()], role].concat());
    }
    owner.ok(&["archive", "minutes", &arg(&url)]);
    owner.ok(&["backup", &backup]);
    writer.until_status("minutes", |status| status["entries"] == 4);
    writer.publish_lines("minutes", &lines("late", 100));
    owner.until_status("minutes", |status| status["entries"] == 104);
    owner.ok(&["archive", "minutes"]);
    drop(writer);

    let owner = owner.stop();
    ok(&owner.path(), &["restore", &backup, "--replace"]);
    ok(
        &owner.path(),
        &["topic", "declare-complete", "minutes", "--yes"],
    );
    run(&owner.path(), &["archive", "minutes"]);
    assert_eq!(
        json(&owner.path(), &["archive", "minutes", "--check"])["entries"],
        104
    );
}

#[test]
fn a_vanished_drive_is_a_problem_and_gets_its_uploads_when_it_is_back() {
    let scratch = tempfile::tempdir().unwrap();
    let mount = scratch.path().join("mnt");
    let drive = scratch.path().join("drive");
    let owner = Node::start_with(Folder::new(), &SETTINGS);
    owner.publish_lines(TOPIC, &lines("early", 2));
    owner.ok(&["archive", TOPIC, &arg(&mount.join("osier"))]);
    fs::rename(&mount, &drive).unwrap();
    fs::create_dir(&mount).unwrap();
    owner.publish_lines(TOPIC, &lines("late", 1));

    wait_until("it is not ready", || owner.ask("/readyz").0 == 503);
    assert!(owner.ok(&["status"]).contains("cannot upload"));
    let gauge = r#"osier_problems{part="upload",serious="true"} 1"#;
    assert!(owner.get("/metrics").contains(gauge));
    assert!(owner.log().contains("cannot upload"));
    assert!(
        fails(&owner.data(), &["archive", TOPIC])
            .1
            .contains("its drive again")
    );
    assert!(!mount.join("osier").exists());

    fs::remove_dir(&mount).unwrap();
    fs::rename(&drive, &mount).unwrap();
    wait_until("it is ready again", || owner.ask("/readyz").0 == 200);
    let owner = owner.stop();
    assert_eq!(
        json(&owner.path(), &["archive", TOPIC, "--check"])["entries"],
        4
    );
}

#[test]
fn a_malformed_variable_is_refused_by_name_at_the_start() {
    let folder = Folder::new();
    ok(&folder.path(), &["topic", "new", TOPIC]);
    let service = TcpListener::bind("127.0.0.1:0").unwrap();
    let without_scheme = service.local_addr().unwrap().to_string();
    let listen = ["--listen-p2p", "127.0.0.1:0", "--listen-api", "127.0.0.1:0"];
    let start = [&["run", "--listen-relay", "off"], &listen[..]].concat();
    for args in [&["archive", TOPIC, "s3://b/p"][..], &start] {
        let mut command = crate::support::osier(&folder.path());
        command
            .env("OSIER_BUCKET_URL", "s3://b/p")
            .env("AWS_ENDPOINT_URL", &without_scheme);
        let output = command.args(args).output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(2), "{said}");
        assert!(said.contains("AWS_ENDPOINT_URL must be a URL"), "{said}");
    }
}

#[test]
fn a_bucket_that_was_left_leads_a_restore_to_its_successor() {
    let scratch = tempfile::tempdir().unwrap();
    let owner = Node::start();
    let [old, new] = ["old", "new"].map(|name| arg(&scratch.path().join(name)));
    owner.publish_lines(TOPIC, &lines("early", 2));
    owner.ok(&["archive", TOPIC, &old]);
    owner.publish_lines(TOPIC, &lines("late", 2));
    owner.ok(&["archive", TOPIC, &new]);
    let restored = Folder::new();
    let key = arg(&owner.data().join("key"));
    let output = run(&restored.path(), &["restore", &old, "--key", &key]);
    assert_eq!(output.status.code(), Some(6));
    assert!(String::from_utf8_lossy(&output.stdout).contains("have moved to"));
    ok(&restored.path(), &["restore", &new]);
    assert_eq!(
        ok(&restored.path(), &["log", TOPIC]),
        owner.ok(&["log", TOPIC])
    );

    owner.ok(&["archive", TOPIC, &old]);
    ok(&Folder::new().path(), &["restore", &old, "--key", &key]);
}

/// STO-213, STO-215.
#[test]
fn an_archive_that_has_read_its_newer_bucket_names_its_next_step() {
    let scratch = tempfile::tempdir().unwrap();
    let owner = Node::start();
    let [url, backup] = ["bucket", "backup"].map(|name| arg(&scratch.path().join(name)));
    owner.publish_lines(TOPIC, &lines("early", 1));
    owner.ok(&["archive", TOPIC, &url]);
    owner.ok(&["backup", &backup]);
    owner.publish_lines(TOPIC, &lines("late", 1));
    let owner = owner.stop();
    ok(&owner.path(), &["restore", &backup, "--replace"]);
    let owner = Node::start_in(owner);
    wait_until("it names the step", || {
        owner.ok(&["status"]).contains("declare-complete")
    });
    owner.ok(&["topic", "declare-complete", TOPIC, "--yes"]);
    owner.publish_lines(TOPIC, &lines("new", 1));
    assert_eq!(json(&owner.data(), &["archive", TOPIC])["entries"], 4);
    let output = run(
        &owner.data(),
        &["topic", "leave", TOPIC, "--delete-history"],
    );
    assert!(String::from_utf8_lossy(&output.stderr).contains("uploads have ended"));
}
