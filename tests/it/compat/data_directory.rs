//! A data directory of a release opens intact.

use std::{collections::BTreeMap, path::Path};

use osier_nostr::{Event, testing};
use serde_json::{Value, json};

use super::{kept::lost, lines};
use crate::support::{
    client::Client,
    node::{Folder, Node, arg, is_complete},
    ok,
    program::Program,
};

/// What was published at the relay.
const EVENTS: usize = 200;

#[test]
#[ignore = "needs the earlier releases"]
fn data_of_the_first_release_is_readable() {
    opens_intact(&Program::released());
}

#[test]
#[ignore = "needs the earlier releases"]
fn data_of_the_second_release_is_readable() {
    opens_intact(&Program::released_with_buckets());
}

#[test]
#[ignore = "needs the earlier releases"]
fn data_of_the_third_release_is_readable() {
    opens_intact(&Program::released_with_checkpoints());
}

/// A node with plain lines, signed events, a granted topic and a space, and a replay node of it.
fn opens_intact(released: &Program) {
    let owner = Node::start_of(released, Folder::new());
    let replay = fill(released, &owner);
    let events = answers(&owner);
    assert_eq!(events["stored"].as_array().map(Vec::len), Some(EVENTS - 2));
    let folders = [owner, replay].map(Node::kill);
    // The first release wrongly exports the deleted note and the replaced profile until it purges them.
    let hidden = [r#""note 0""#, r#"\"old\""#];
    let before = folders
        .each_ref()
        .map(|entry| account(released, &entry.path(), &hidden));

    for (folder, before) in folders.iter().zip(&before) {
        let now = account(&Program::present(), &folder.path(), &[]);
        assert_eq!(lost(before, &now), [] as [String; 0]);
        let report = ok(&folder.path(), &["check"]);
        assert!(report.contains("every table agrees"), "{report}");
    }
    let [owner, replay] = folders.map(Node::start_in);
    // Until the owner has compared with the replay node, it rightly withholds `finish`.
    for topic in ["lobby", "notes", "granted", "home"] {
        owner.until_status(topic, is_complete);
    }
    // The hints may gain `finish`: the first release waited for a granted archive that never joined.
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
fn fill(released: &Program, owner: &Node) -> Node {
    let ticket = owner.new_topic("notes");
    let file = owner.data().join("notes.txt");
    std::fs::write(&file, lines("line", 2000).join("\n")).expect("the folder takes a file");
    owner.ok(&["import", "--plain", "notes", &arg(&file)]);
    owner.ok(&["topic", "new", "granted", "--writing", "granted"]);
    owner.publish_lines("granted", &lines("by the owner", 3));

    let replay = Node::start_of(released, Folder::new());
    replay.join_as(&ticket, "replay");
    let id = replay.id();
    owner.ok(&["grant", "granted", &id]);
    owner.trust("notes", &id, "replay");
    owner.ok(&["space", "new", "home"]);
    owner.ok(&["space", "add", "home", "notes"]);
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
