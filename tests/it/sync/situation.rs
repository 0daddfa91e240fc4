//! Ordinary mishaps after which a node could wrongly say "complete" (`CMP-42` to `CMP-44`, `STO-22`).
//! The simulator has a scenario for each. These tests take seconds, because a node waits five
//! seconds for providers before it reports a failure.

use std::{
    path::Path,
    thread,
    time::{Duration, Instant},
};

use osier_core::Ticket;
use osier_nostr::{Event, testing};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::{
    PATIENCE,
    client::Client,
    fails, json,
    node::{Folder, Node, arg, is_complete, lines, now_ms, reaches},
    ok, poll,
    program::Program,
};

const TOPIC: &str = "lobby";

/// So many long lines take long enough to download that a test can halt them in the middle.
const MANY: usize = 5_000;

#[test]
fn an_outdated_archive_and_an_owner_that_lost_its_store_wait_for_a_person() {
    let (owner, archive) = owner_and_archive();
    let member = member_of(&owner, "peer");
    let ticket = archive.ticket(TOPIC);
    let archive = archive.stop();
    owner.publish_lines(TOPIC, &lines("late", 900));
    until_complete(&member, 1_001);
    let member = member.stop();
    let owner = owner.stop();
    owner.wipe();

    let archive = Node::start_in(archive);
    ok(
        &owner.path(),
        &["topic", "join", &ticket, "--role", "archive"],
    );
    let owner = Node::start_in(owner);
    for (node, other) in [(&owner, &archive), (&archive, &owner)] {
        until_failed(node, |status| {
            status["entries"] == 101
                && reaches(status, &other.id())
                && status["status"]["next_step"].is_object()
        });
    }

    // The member has the rest, but cannot prove that the lost store took nothing more.
    let member = Node::start_in(member);
    until_failed(&owner, |status| {
        status["entries"] == 1_001 && status["status"]["next_step"]["action"] == "declare_complete"
    });
    owner.ok(&["topic", "declare-complete", TOPIC, "--yes"]);
    for node in [&owner, &archive, &member] {
        until_complete(node, 1_001);
    }
}

#[test]
fn an_archive_that_was_suspended_wakes_up_as_after_a_stop() {
    let (owner, archive) = owner_and_archive();
    let owner_id = owner.id();
    archive.suspend();
    // Together with the link's timeout, this is longer than the gap that counts as a stop.
    thread::sleep(Duration::from_secs(8));
    owner.until_status(TOPIC, |status| !reaches(status, &archive.id()));
    let written = now_ms();
    owner.publish_lines(TOPIC, &lines("late", 900));
    let owner = owner.stop();

    archive.resume();
    let status = until_failed(&archive, |status| {
        is_step(status, "reach_archives", &owner_id)
    });
    assert!(complete_until(&status) <= written, "{status}");
    let _owner = Node::start_in(owner);
    until_complete_only_with(&archive, 1_001);
}

/// Acknowledgements that wait in the socket make the suspension look like one round trip, and QUIC
/// never times out in less than three.
#[test]
fn a_suspension_does_not_keep_a_dead_connection_open() {
    let (owner, archive) = owner_and_archive();
    let owner_id = owner.id();
    owner.suspend();
    archive.publish_lines(TOPIC, &lines("unanswered", 1));
    thread::sleep(Duration::from_millis(100));
    archive.suspend();
    owner.resume();
    thread::sleep(Duration::from_secs(1));
    owner.kill();
    // In all just less than the idle timeout, which would end the connection.
    thread::sleep(Duration::from_millis(8_300));
    archive.resume();
    archive.until_state(TOPIC, |status| !reaches(status, &owner_id));
}

#[test]
fn an_older_archive_does_not_complete_a_node_that_was_shown_more() {
    // On a fast or a busy machine, the owner may send everything before it is killed. The next try
    // then has a longer history.
    let is_tested = (1..=4).any(fails_with_an_older_archive);
    assert!(is_tested, "every download ended before the kill");
}

/// Kills the owner while a new node downloads from it, and says whether that left entries missing.
fn fails_with_an_older_archive(batches: usize) -> bool {
    let (owner, archive) = owner_and_archive();
    let owner_id = owner.id();
    let archive_id = archive.id();
    let ticket = archive.ticket(TOPIC);
    let owner = owner.stop();
    archive.until_status(TOPIC, |status| {
        status["synced"]["away"][0]["node"] == owner_id
    });
    let archive = archive.stop();
    let owner = Node::start_in(owner);
    let written = now_ms();
    for _ in 0..batches {
        owner.publish_lines(TOPIC, &long_lines());
    }

    owner.suspend();
    let joiner = joined(&ticket, "peer");
    receive_some(&joiner, &owner);
    let owner = owner.kill();
    let _archive = Node::start_in(archive);
    let all = batches * MANY + 101;
    let status = joiner.until_state(TOPIC, |status| {
        let has_all = status["entries"] == all;
        assert!(has_all || !is_complete(status), "{status}");
        has_all || status["phase"] == "failed" && reaches(status, &archive_id)
    });
    if status["entries"] == all {
        return false;
    }
    let status = until_failed(&joiner, |status| {
        let why = status["why"].as_str().unwrap_or_default().replace(',', "");
        reaches(status, &archive_id)
            && is_step(status, "reach_archives", &owner_id)
            && why.contains(&owner_id[..8])
            && why.contains(&all.to_string())
    });
    assert!(
        status["status"]["complete_until"].as_u64() <= Some(written),
        "{status}"
    );

    let joiner = Node::start_in(joiner.stop());
    until_failed(&joiner, |status| reaches(status, &archive_id));
    let _owner = Node::start_in(owner);
    until_complete_only_with(&joiner, all);
    true
}

#[test]
fn an_owner_restored_from_its_bucket_meets_its_members_first() {
    let (member, restored, _bucket) = member_and_restored_owner();
    let owner = Node::start_in(restored);
    until_complete_only_with(&owner, 1_001);
    until_complete(&member, 1_001);
}

#[test]
fn a_restored_owner_keeps_its_port_and_writes_once_it_has_recovered() {
    let (member, restored, _bucket) = member_and_restored_owner();
    let member_id = member.id();
    let known: Ticket = member.ticket(TOPIC).parse().unwrap();
    let member = member.stop();
    refuses_to_publish(&restored.path());
    let owner = Node::start_in(restored);
    let status = until_failed(&owner, |status| {
        is_step(status, "reach_members", &member_id)
    });
    assert_eq!(status["status"]["recovering"], true, "{status}");
    let address = json(&owner.data(), &["status"])["addresses"][0].clone();
    assert!(
        known.bootstrap().any(|(_, old)| address == old),
        "{address} is new"
    );
    refuses_to_publish(&owner.data());

    let member = Node::start_in(member);
    until_complete_only_with(&owner, 1_001);
    owner.ok(&["publish", TOPIC, "after"]);
    for node in [&owner, &member] {
        let status = until_complete(node, 1_002);
        assert_eq!(status["forks"], json!([]), "{status}");
        assert_eq!(status["status"]["recovering"], false, "{status}");
    }
}

#[test]
fn a_member_that_left_and_joined_again_fetches_its_entries_before_it_writes() {
    let owner = Node::start();
    let member = member_of(&owner, "peer");
    member.publish_lines(TOPIC, &lines("early", 5));
    until_complete(&owner, 5);
    let ticket = owner.ticket(TOPIC);
    let owner = owner.stop();
    member.ok(&["topic", "leave", TOPIC, "--delete-history"]);
    member.ok(&["topic", "join", &ticket]);
    refuses_to_publish(&member.data());

    let owner = Node::start_in(owner);
    until_complete(&member, 5);
    member.ok(&["publish", TOPIC, "after"]);
    assert_eq!(until_complete(&owner, 6)["forks"], json!([]));
}

#[test]
fn a_forced_write_does_not_end_a_recovery() {
    let (member, restored, _bucket) = member_and_restored_owner();
    member.stop();
    let owner = Node::start_in(restored);
    owner.ok(&["publish", TOPIC, "forced", "--force"]);
    let status = until_failed(&owner, |status| status["entries"] == 102);
    assert_eq!(status["status"]["recovering"], true, "{status}");
}

#[test]
fn a_rolled_back_owner_reads_its_bucket_before_it_is_complete() {
    let (owner, _bucket) = owner_with_bucket();
    let owner = owner.stop();
    let copy = Folder::copy_of(&owner.path());
    let owner = Node::start_in(owner);
    owner.publish_lines(TOPIC, &lines("late", 900));
    owner.stop();

    let copy = Node::start_in(copy);
    until_complete_only_with(&copy, 1_001);
    copy.ok(&["publish", TOPIC, "after"]);
    copy.ok(&["archive", TOPIC]);
    assert_eq!(until_complete(&copy, 1_002)["forks"], json!([]));
}

#[test]
fn a_new_archive_is_as_outdated_as_its_source() {
    let owner = Node::start();
    owner.publish_lines(TOPIC, &lines("early", 1));
    let other = member_of(&owner, "archive");
    let other_id = other.id();
    owner.trust(TOPIC, &other_id, "archive");
    until_in_sync(&owner, &other);
    let owner = owner.stop();
    other.publish_lines(TOPIC, &lines("late", 5));
    let other = other.stop();

    let owner = Node::start_in(owner);
    let ticket = owner.ticket(TOPIC);
    let [member, new] = ["peer", "archive"].map(|role| joined(&ticket, role));
    for node in [&new, &member, &owner] {
        until_failed(node, |status| {
            status["entries"] == 1 && is_step(status, "reach_archives", &other_id)
        });
    }
    for node in [&member, &owner] {
        node.trust(TOPIC, &new.id(), "archive");
        until_failed(node, |status| {
            provider(status, &new.id())["outcome"] == "drained"
        });
    }

    let _other = Node::start_in(other);
    for node in [&new, &member, &owner] {
        until_complete_only_with(node, 6);
    }
}

#[test]
fn text_that_an_untrusted_member_left_out_is_fetched() {
    let (owner, member, events) = owner_and_member_without_one_text();
    let owner = owner.stop();
    let joiner = joined(&member.ticket(TOPIC), "archive");
    fetches_the_text(&joiner, owner, &events);
}

#[test]
fn text_that_an_untrusted_bucket_left_out_is_fetched() {
    let (owner, member, events) = owner_and_member_without_one_text();
    let bucket = tempfile::tempdir().unwrap();
    let url = arg(bucket.path());
    member.ok(&["archive", TOPIC, &url]);
    let ticket = member.ticket(TOPIC);
    member.stop();
    let owner = owner.stop();
    let folder = Folder::new();
    let join = ["topic", "join", &ticket, "--role", "archive"];
    ok(&folder.path(), &join);
    let joiner = Node::start_with(folder, &[("OSIER_BUCKET_ALLOW", &url)]);
    fetches_the_text(&joiner, owner, &events);
}

#[test]
fn two_nodes_with_one_key_both_report_it() {
    let owner = Node::start();
    let member = member_of(&owner, "peer");
    assert_eq!(member.status(TOPIC)["status"]["duplicate_key"], false);
    let member = member.stop();
    let copy = Folder::copy_of(&member.path());
    let twins = [member, copy].map(Node::start_in);
    owner.publish_lines(TOPIC, &lines("late", 10));
    for twin in &twins {
        twin.until_status(TOPIC, |status| status["status"]["duplicate_key"] == true);
    }
}

#[test]
fn a_stopped_owner_publishes_archives_and_grants_like_a_running_one() {
    let (owner, bucket) = owner_with_bucket();
    member_of(&owner, "peer").stop();
    let ticket = owner.ticket(TOPIC);
    let owner = owner.stop();
    ok(&owner.path(), &["publish", TOPIC, "late"]);
    let report = json(&owner.path(), &["archive", TOPIC]);
    assert_eq!(report["complete"], true, "{report}");
    let folder = Folder::new();
    let join = ["topic", "join", &ticket, "--bucket", &arg(bucket.path())];
    ok(&folder.path(), &join);
    until_complete_only_with(&Node::start_in(folder), 102);

    let not_yet_joined = Node::start().id();
    ok(
        &owner.path(),
        &["grant", TOPIC, &not_yet_joined, "--role", "archive"],
    );
    let status = until_complete(&Node::start_in(owner), 103);
    let away = json!([{ "node": not_yet_joined, "since": 0 }]);
    assert_eq!(status["synced"]["away"], away, "{status}");
}

#[test]
fn a_newcomer_learns_from_an_untrusted_member_how_far_history_is_proven() {
    let owner = Node::start();
    let owner_id = owner.id();
    owner.publish_lines(TOPIC, &lines("early", 100));
    let written = now_ms();
    let member = member_of(&owner, "peer");
    owner.stop();
    let stopped = now_ms();

    let newcomer = joined(&member.ticket(TOPIC), "peer");
    let status = until_failed(&newcomer, |status| {
        status["status"]["complete_until"].is_number()
    });
    assert_eq!(status["entries"], 100, "{status}");
    assert!(
        (written..=stopped).contains(&complete_until(&status)),
        "{status}"
    );
    assert!(is_step(&status, "reach_archives", &owner_id), "{status}");
}

/// POL-215.
#[test]
fn a_short_silence_in_a_download_is_no_failure() {
    let owner = Node::start();
    let ticket = owner.ticket(TOPIC);
    // On a fast or a busy machine, the owner may send everything between the pauses. The next try
    // then has a longer history.
    let is_tested = (1..=8).any(|tries| {
        owner.publish_lines(TOPIC, &long_lines());
        downloads_with_pauses(&owner, &ticket, tries * MANY)
    });
    assert!(is_tested, "every download ended before the last pause");
}

/// Has a new node download from `owner`, and says whether that lasted through all pauses.
fn downloads_with_pauses(owner: &Node, ticket: &str, entries: usize) -> bool {
    owner.suspend();
    let joiner = joined(ticket, "peer");
    // The first three pauses outlast the five seconds in which any session is given time.
    for pause_ms in [2_000, 2_000, 1_500, 600, 3_000] {
        receive_some(&joiner, owner);
        let end = Instant::now() + Duration::from_millis(pause_ms);
        while Instant::now() < end {
            let state = joiner.state(TOPIC);
            assert_ne!(state["phase"], "failed", "{state}");
            if state["entries"] == entries {
                owner.resume();
                return false;
            }
            assert_eq!(
                state["phase"], "syncing",
                "in a pause of {pause_ms} ms: {state}"
            );
            thread::sleep(Duration::from_millis(50));
        }
    }
    owner.resume();
    joiner.until_status(TOPIC, |status| {
        assert_ne!(status["phase"], "failed", "{status}");
        is_complete(status)
    });
    true
}

fn long_lines() -> Vec<String> {
    lines(&"long ".repeat(500), MANY)
}

fn joined(ticket: &str, role: &str) -> Node {
    Node::joined(&Program::present(), ticket, role)
}

/// A new member that is complete.
fn member_of(owner: &Node, role: &str) -> Node {
    let member = joined(&owner.ticket(TOPIC), role);
    member.until_status(TOPIC, is_complete);
    member
}

/// An owner and a granted archive that are in sync, with 101 entries.
fn owner_and_archive() -> (Node, Node) {
    let owner = Node::start();
    owner.publish_lines(TOPIC, &lines("early", 100));
    let archive = member_of(&owner, "archive");
    owner.ok(&["grant", TOPIC, &archive.id()]);
    until_complete(&archive, 101);
    until_in_sync(&owner, &archive);
    (owner, archive)
}

/// An owner that has uploaded its 101 entries.
fn owner_with_bucket() -> (Node, TempDir) {
    let bucket = tempfile::tempdir().expect("a folder for the bucket");
    let owner = Node::start();
    owner.publish_lines(TOPIC, &lines("early", 100));
    owner.ok(&["archive", TOPIC, &arg(bucket.path())]);
    (owner, bucket)
}

/// A running member with 1,001 entries, and the owner, restored with the 101 of its bucket.
fn member_and_restored_owner() -> (Node, Folder, TempDir) {
    let bucket = tempfile::tempdir().expect("a folder for the bucket");
    let url = arg(bucket.path());
    let owner = Node::start_with(Folder::new(), &[("OSIER_BUCKET_INTERVAL_S", "3600")]);
    owner.publish_lines(TOPIC, &lines("early", 100));
    let member = member_of(&owner, "peer");
    owner.ok(&["archive", TOPIC, &url]);
    owner.publish_lines(TOPIC, &lines("late", 900));
    until_complete(&member, 1_001);
    let lost = owner.kill();

    let restored = Folder::new();
    let key = arg(&lost.path().join("key"));
    ok(&restored.path(), &["restore", &url, "--key", &key]);
    assert_eq!(json(&restored.path(), &["status", TOPIC])["entries"], 101);
    (member, restored, bucket)
}

fn refuses_to_publish(data: &Path) {
    let (_, said) = fails(data, &["publish", TOPIC, "too early"]);
    assert!(said.contains("fork") && said.contains("--force"), "{said}");
}

/// An owner with 20 events, and a member that has removed the first of them for itself.
fn owner_and_member_without_one_text() -> (Node, Node, Vec<Event>) {
    let owner = Node::start();
    let note = |at| testing::note(1, at, &format!("note {at}"));
    let events: Vec<Event> = (0..20).map(note).collect();
    Client::connect(&owner).publish_all(&events);
    let member = member_of(&owner, "peer");
    let removed = events[0].id().to_string();
    member.ok(&["moderate", "remove", "event", &removed, "--local"]);
    (owner, member, events)
}

/// The joiner has one text less while the owner is off, and all of them once it is complete.
fn fetches_the_text(joiner: &Node, owner: Folder, events: &[Event]) {
    until_failed(joiner, |status| status["status"]["withheld_items"] == 1);
    let _owner = Node::start_in(owner);
    joiner.until_status(TOPIC, |status| {
        assert!(
            !is_complete(status) || status["status"]["withheld_items"] == 0,
            "{status}"
        );
        is_complete(status)
    });
    let stored = Client::connect(joiner).req("all", &[json!({ "kinds": [1] })]);
    assert_eq!(stored.ids.len(), events.len());
    assert_eq!(stored.hints, json!(["finish"]));
    assert_eq!(joiner.ok(&["export", TOPIC]).lines().count(), events.len());
}

/// Lets a suspended provider run until the joiner has received more, and leaves it suspended.
fn receive_some(joiner: &Node, provider: &Node) {
    let before = joiner.state(TOPIC)["entries"].clone();
    let limit = Instant::now() + PATIENCE;
    poll(limit, Duration::ZERO, || {
        provider.run_briefly();
        let state = joiner.state(TOPIC);
        if state["entries"] != before {
            return Ok(());
        }
        Err(format!("nothing arrives: {state}"))
    });
}

/// Waits until the node has failed and `wanted` holds. It must not be complete meanwhile.
fn until_failed(node: &Node, wanted: impl Fn(&Value) -> bool) -> Value {
    node.until_state(TOPIC, |status| {
        assert!(!is_complete(status), "{status}");
        status["phase"] == "failed" && wanted(status)
    })
}

fn until_complete(node: &Node, entries: usize) -> Value {
    node.until_state(TOPIC, |status| {
        is_complete(status) && status["entries"] == entries
    })
}

/// Waits until the node is complete, which it must not be with fewer entries.
fn until_complete_only_with(node: &Node, entries: usize) {
    let status = node.until_state(TOPIC, is_complete);
    assert_eq!(status["entries"], entries, "{status}");
}

/// Waits until two archives are complete and have drained each other.
fn until_in_sync(one: &Node, other: &Node) {
    for (node, peer) in [(one, other.id()), (other, one.id())] {
        node.until_state(TOPIC, |status| {
            is_complete(status)
                && status["synced"]["away"] == json!([])
                && provider(status, &peer)["outcome"] == "drained"
        });
    }
}

fn provider<'a>(status: &'a Value, node: &str) -> &'a Value {
    let mut providers = status["providers"].as_array().into_iter().flatten();
    providers
        .find(|provider| provider["node"] == node)
        .unwrap_or(&Value::Null)
}

fn is_step(status: &Value, action: &str, node: &str) -> bool {
    status["status"]["next_step"]["action"] == action
        && status["status"]["next_step"]["nodes"] == json!([node])
}

fn complete_until(status: &Value) -> u64 {
    let until = status["status"]["complete_until"].as_u64();
    until.unwrap_or_else(|| panic!("nothing is proven: {status}"))
}
