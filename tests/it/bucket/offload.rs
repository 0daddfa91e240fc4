//! A replay node with a bucket serves the whole history.

use std::fs;

use osier_nostr::{Event, testing};
use serde_json::json;

use crate::support::{
    client::{Client, ids},
    fails,
    node::{Folder, Node, arg, is_complete, lines},
    ok,
    program::Program,
    release::Release,
};

const TOPIC: &str = "lobby";
const KEEP_FIVE_ENTRIES: [(&str, &str); 1] = [("OSIER_LIMITS_REPLAY_ENTRIES", "5")];

/// A complete replay node whose old entries have left its disk.
fn offloading(replay: Node, ticket: &str, url: &str) -> Node {
    replay.ok(&["topic", "join", ticket, "--role", "replay", "--bucket", url]);
    replay.until_status(TOPIC, is_complete);
    replay.until_offloaded();
    Node::start_in(replay.stop())
}

/// Starts a node whose only topic is that of the ticket, as a peer.
fn member(ticket: &str) -> Node {
    let folder = Folder::new();
    ok(&folder.path(), &["topic", "join", ticket]);
    Node::start_with(folder, &KEEP_FIVE_ENTRIES)
}

/// TIE-1, TIE-2, TIE-4.
#[test]
fn readers_peers_and_nostr_clients_get_everything_or_an_error() {
    serve_offloaded_history(&[Program::present()]);
}

#[test]
#[ignore = "needs a release"]
fn released_peers_get_offloaded_history() {
    serve_offloaded_history(&Release::programs(..));
}

fn serve_offloaded_history(joiners: &[Program]) {
    let directory = tempfile::tempdir().unwrap();
    let owner = Node::start();
    let bucket = directory.path().join("bucket");
    let away = directory.path().join("away");
    let notes: Vec<Event> = (1..=30)
        .map(|at| testing::event(1, at, 1, &[], "note"))
        .collect();
    let mut client = Client::connect(&owner);
    for note in &notes {
        client.publish_all([note]);
    }
    owner.ok(&["archive", TOPIC, &arg(&bucket)]);
    let ticket = owner.ticket(TOPIC);
    let replay = offloading(member(&ticket), &ticket, &arg(&bucket));
    replay.until_status(TOPIC, is_complete);

    fs::rename(&bucket, &away).unwrap();
    let mut client = Client::connect(&replay);
    let reason = client.refused("REQ", "old", &[json!({"until": 9})]);
    assert!(reason.contains("object storage"), "{reason}");
    assert_eq!(client.req("new", &[json!({"since": 29})]).ids.len(), 2);
    assert!(fails(&replay.data(), &["log", TOPIC]).1.contains("bucket"));

    fs::rename(&away, &bucket).unwrap();
    let replay = Node::start_in(replay.kill());
    replay.until_status(TOPIC, is_complete);
    assert_eq!(replay.ok(&["export", TOPIC]), owner.ok(&["export", TOPIC]));
    let mut client = Client::connect(&replay);
    let target = notes[0].id().to_string();
    client.publish_all([&testing::event(1, 40, 5, &[&["e", &target]], "")]);
    let old = client.req("old", &[json!({"kinds": [1]})]);
    assert_eq!(
        (old.ids, old.hints),
        (ids(notes[1..].iter().rev()), json!(["finish"]))
    );
    assert_eq!(client.count(&[json!({"kinds": [1]})])["count"], 29);
    replay.ok(&["check"]);

    let _stopped = owner.stop();
    replay.until_status(TOPIC, |status| {
        is_complete(status) && status["synced"]["as_of"].is_number()
    });
    // The owner may have taken an event with an old date after its last upload.
    let stale = client.req("stale", &[json!({"kinds": [1], "until": 9})]);
    assert_eq!(stale.ids.len(), 8);
    assert_ne!(stale.hints, json!(["finish"]));
    let entries = &replay.status(TOPIC)["entries"];
    for program in joiners {
        let joiner = Node::joined(program, &replay.ticket(TOPIC), "peer");
        joiner.until_status(TOPIC, |status| status["entries"] == *entries);
    }
}

/// TIE-3.
#[test]
fn the_status_says_until_when_the_bucket_is_needed() {
    let directory = tempfile::tempdir().unwrap();
    let [bucket, away] = ["bucket", "away"].map(|name| directory.path().join(name));
    let owner = Node::start();
    owner.publish_lines(TOPIC, &lines("early", 50));
    owner.ok(&["archive", TOPIC, &arg(&bucket)]);
    assert!(owner.status(TOPIC)["offloaded"].is_null());
    let ticket = owner.ticket(TOPIC);
    let member = offloading(member(&ticket), &ticket, &arg(&bucket));
    let history = owner.ok(&["export", TOPIC]);
    let _stopped = owner.stop();

    fs::rename(&bucket, &away).unwrap();
    let member = member.stop();
    ok(
        &member.path(),
        &["topic", "join", &ticket, "--role", "peer"],
    );
    assert!(ok(&member.path(), &["status", TOPIC]).contains("keep the bucket"));
    fs::rename(&away, &bucket).unwrap();
    let member = Node::start_in(member);
    member.until_status(TOPIC, |status| status["offloaded"].is_null());
    fs::remove_dir_all(&bucket).unwrap();
    assert_eq!(ok(&member.stop().path(), &["export", TOPIC]), history);
}

/// TIE-206.
#[test]
fn joining_again_fills_the_gap_below_a_floor() {
    let bucket = tempfile::tempdir().unwrap();
    let owner = Node::start();
    owner.publish_lines(TOPIC, &lines("early", 50));
    let replay = Node::start_with(Folder::new(), &KEEP_FIVE_ENTRIES);
    replay.join_as(&owner.ticket(TOPIC), "replay");
    replay.until_status(TOPIC, |status| status["coverage"]["from"].is_object());
    owner.ok(&["archive", TOPIC, &arg(bucket.path())]);
    let replay = offloading(replay, &owner.ticket(TOPIC), &arg(bucket.path()));
    assert_eq!(
        replay.status(TOPIC)["entries"],
        owner.status(TOPIC)["entries"]
    );
    replay.ok(&["check"]);
}

#[test]
fn a_light_member_is_served_by_an_owner_that_offloads() {
    let bucket = tempfile::tempdir().unwrap();
    let owner = Node::start_with(Folder::new(), &KEEP_FIVE_ENTRIES);
    owner.publish_lines(TOPIC, &lines("early", 50));
    owner.ok(&["archive", TOPIC, &arg(bucket.path())]);
    let ticket = owner.ticket(TOPIC);
    owner.ok(&[
        "topic",
        "join",
        &ticket,
        "--role",
        "replay",
        "--delete-history",
    ]);
    let owner = offloading(owner, &ticket, &arg(bucket.path()));
    let light = Node::joined(&Program::present(), &owner.ticket(TOPIC), "light");
    light.until_status(TOPIC, is_complete);
    // By now it knows of the bucket.
    let light = Node::start_in(light.stop());
    owner.until_state(TOPIC, |state| state["light_members"] == 1);
    assert!(light.ok(&["log", TOPIC]).contains("early 0"));
}
