//! A data directory of a release opens intact.

use std::{collections::BTreeMap, path::Path};

use osier_nostr::{Event, testing};
use serde_json::{Value, json};

use super::{bucket, closed, kept::lost, lines, recording::Recording, space::messages};
use crate::support::{
    client::Client,
    node::{Folder, Node, arg, is_complete},
    ok,
    program::Program,
    release::Release,
    wait_until,
};

/// What was published at the relay.
const EVENTS: usize = 200;

const NODES: [&str; 2] = ["owner", "replay"];

#[test]
fn data_of_the_first_release_is_readable() {
    opens_intact(&Recording::of(Release::First));
}

#[test]
fn data_of_the_second_release_is_readable() {
    opens_intact(&Recording::of(Release::Second));
}

#[test]
fn data_of_the_third_release_is_readable() {
    opens_intact(&Recording::of(Release::V0_2));
}

#[test]
fn data_of_the_fourth_release_is_readable() {
    opens_intact(&Recording::of(Release::V0_3));
}

/// A node with plain lines, signed events, a granted topic and a space, and a replay node of it.
pub(super) fn record(recording: &Recording) {
    let release = recording.release;
    let owner = Node::start_of(&release.program(), Folder::new());
    let replay = fill(release, &owner);
    let events = answers(&owner);
    assert_eq!(events["stored"].as_array().map(Vec::len), Some(EVENTS - 2));
    recording.write("events.json", &events.to_string());
    // Where a release has a write-ahead log, the kill leaves these only there.
    for text in lines("last", 3) {
        owner.publish_lines("granted", &[text]);
    }
    // The first release wrongly exports the deleted note and the replaced profile until it purges them.
    let hidden = [r#""note 0""#, r#"\"old\""#];
    for (name, folder) in NODES.iter().zip([owner, replay].map(Node::kill)) {
        recording.keep(name, &folder.path());
        let account = account(&release.program(), &folder.path(), &hidden);
        recording.write(&format!("{name}.json"), &account.to_string());
    }
    if release >= Release::Second {
        bucket::record(recording);
    }
    if release >= Release::V0_3 {
        closed::record(recording);
    }
}

pub(super) fn opens_intact(recording: &Recording) {
    open_topics_are_intact(recording);
    if recording.release >= Release::Second {
        bucket::restores_intact(recording);
    }
    if recording.release >= Release::V0_3 {
        closed::opens_intact(recording);
    }
}

fn open_topics_are_intact(recording: &Recording) {
    let folders = NODES.map(|name| recording.folder(name));
    for (name, folder) in NODES.iter().zip(&folders) {
        let before = recording.json(&format!("{name}.json"));
        let now = account(&Program::present(), &folder.path(), &[]);
        assert_eq!(lost(&before, &now), [] as [String; 0]);
        let report = ok(&folder.path(), &["check"]);
        assert!(report.contains("every table agrees"), "{report}");
    }
    let [owner, replay] = folders.map(Node::start_in);
    // Until the owner has compared with the replay node, it rightly withholds `finish`.
    for topic in ["lobby", "notes", "granted", "home"] {
        owner.until_status(topic, is_complete);
    }
    // The replay node is a granted archive of that topic, and has never joined it.
    owner.ok(&["trust", "rm", "granted", &replay.id()]);
    wait_until("no archive is away", || {
        answers(&owner)["hints"].to_string().contains("finish")
    });
    let events = recording.json("events.json");
    let now = answers(&owner);
    assert_eq!(lost(&events, &now), [] as [String; 0]);
    assert_eq!(now["stored"], events["stored"]);
    assert_eq!(now["tagged"], events["tagged"]);
    owner.publish_lines("notes", &["of the new version".to_owned()]);
    for node in [&owner, &replay] {
        node.until_status("notes", |status| status["entries"] == 2001);
    }
}

/// Writes something of every kind, and returns the replay node of `notes`.
fn fill(release: Release, owner: &Node) -> Node {
    let ticket = owner.new_topic("notes");
    let file = owner.data().join("notes.txt");
    std::fs::write(&file, lines("line", 2000).join("\n")).expect("the folder takes a file");
    owner.ok(&["import", "--plain", "notes", &arg(&file)]);
    owner.ok(&["topic", "new", "granted", "--writing", "granted"]);
    owner.publish_lines("granted", &lines("by the owner", 3));

    let replay = Node::start_of(&release.program(), Folder::new());
    replay.join_as(&ticket, "replay");
    let id = replay.id();
    owner.ok(&["grant", "granted", &id]);
    owner.trust("notes", &id, "replay");
    owner.ok(&["space", "new", "home"]);
    owner.ok(&["space", "add", "home", "notes"]);
    if release >= Release::Second {
        owner.ok(&["moderate", "ban", "kind", "30311", "--reason", "test"]);
    }
    if release >= Release::V0_2 {
        owner.ok(&["space", "new", "team"]);
        owner.ok(&["space", "topic", "team", "chat", "--writing", "granted"]);
        owner.ok(&["grant", "team", &id, "--role", "writer"]);
        for text in ["kept", "regretted"] {
            owner.ok(&["publish", "chat", "--text", text]);
        }
        let written = messages(owner, "chat");
        owner.ok(&[
            "retract",
            "chat",
            written[1]["hash"].as_str().expect("a hash"),
        ]);
    }
    Client::connect(owner).publish_all(&events());
    replay.until_status("notes", |status| status["entries"] == 2000);
    replay
}

/// Notes, one of which is deleted, and two versions of a profile.
fn events() -> Vec<Event> {
    let count = u64::try_from(EVENTS - 3).expect("a small number");
    let mut events: Vec<Event> = (0..count)
        .map(|at| testing::note(1, at, &format!("note {at}")))
        .collect();
    let deleted = events[0].id().to_string();
    events.push(testing::event(1, 500, 0, &[], r#"{"name":"old"}"#));
    events.push(testing::event(1, 600, 0, &[], r#"{"name":"new"}"#));
    events.push(testing::event(1, 700, 5, &[&["e", &deleted]], ""));
    events
}

fn answers(node: &Node) -> Value {
    let mut client = Client::connect(node);
    let stored = client.req("all", &[json!({ "limit": 500 })]);
    let tagged = client.req(
        "tagged",
        &[json!({ "kinds": [5], "authors": [testing::note(1, 0, "").pubkey().to_string()] })],
    );
    json!({ "stored": stored.ids, "hints": stored.hints, "tagged": tagged.ids })
}

/// Command output for the data directory of a stopped node, without exported lines that contain any
/// of `except`.
fn account(program: &Program, data: &Path, except: &[&str]) -> Value {
    let topics = program.json(data, &["topic", "ls"])["topics"].clone();
    let ids = topics.as_array().expect("a list").iter();
    let ids = ids.map(|topic| topic["id"].as_str().expect("an id").to_owned());
    let of = |id: String| {
        let exported = program.ok(data, &["export", &id]);
        let mut exported: Vec<&str> = exported.lines().collect();
        exported.retain(|line| !except.iter().any(|text| line.contains(text)));
        exported.sort_unstable();
        let trust = program.json(data, &["trust", "ls", &id]);
        (id, json!({ "lines": exported.join("\n"), "trust": trust }))
    };
    let each: BTreeMap<String, Value> = ids.map(of).collect();
    let spaces = program.json(data, &["space", "ls"]);
    json!({ "topics": topics, "each": each, "spaces": spaces })
}
