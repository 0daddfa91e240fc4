//! Spaces and grants.

use serde_json::{Value, json};

use crate::support::{
    fails,
    node::{Folder, Node, is_complete, lines},
    ok, run,
};

/// One `SpaceSynced` covers all topics, and a topic added later is joined automatically.
#[test]
fn a_space_is_joined_whole_and_follows_its_list() {
    let owner = Node::start();
    let ticket = ok(&owner.data(), &["space", "new", "team"]);
    for name in ["general", "files"] {
        owner.new_topic(name);
        owner.publish_lines(name, &["first".to_owned()]);
        ok(&owner.data(), &["space", "add", "team", name]);
    }

    let joiner = Node::start();
    ok(&joiner.data(), &["space", "join", ticket.trim()]);
    let watch = ["space", "watch", "team", "--until-synced", "--json"];
    let told = ok(&joiner.data(), &watch);
    let last: Value = serde_json::from_str(told.lines().last().unwrap()).unwrap();
    assert_eq!(last["type"], "space_synced", "{told}");
    assert_eq!(
        (&last["complete"], &last["incomplete"]),
        (&json!(true), &json!([]))
    );
    assert_eq!((&last["topics"], &last["version"]), (&2.into(), &3.into()));
    for name in ["general", "files"] {
        assert_eq!(joiner.status(name)["entries"], 1, "{name}");
    }

    owner.new_topic("late");
    ok(&owner.data(), &["space", "add", "team", "late"]);
    owner.publish_lines("late", &["a line".to_owned()]);
    joiner.until_status("team", |control| control["entries"] == 4);
    let told = ok(&joiner.data(), &watch);
    assert!(told.contains("\"topics\":3"), "{told}");
}

/// Of "complete", situation 8: one topic of a space has only a floor, and another has failed.
#[test]
fn a_space_names_the_topics_that_are_not_complete() {
    let owner = Node::start();
    let guild = owner.ok(&["space", "new", "guild"]);
    let general = owner.new_topic("general");
    owner.publish_lines("general", &lines("message", 100));
    owner.ok(&["space", "add", "guild", "general"]);
    let replay = Node::start_with(Folder::new(), &[("OSIER_LIMITS_REPLAY_ENTRIES", "10")]);
    owner.ok(&["grant", "guild", &replay.id(), "--role", "archive"]);
    owner.ok(&["grant", "general", &replay.id(), "--role", "replay"]);
    replay.join_as(&general, "replay");
    replay.ok(&["space", "join", guild.trim()]);
    replay.join_as(guild.trim(), "archive");
    replay.until_status("guild", is_complete);
    replay.until_status("general", |status| status["phase"] == "synced");
    let through_replay = replay.ticket("guild");
    let owner = owner.stop();

    let joiner = Node::start();
    joiner.ok(&["space", "join", &through_replay]);
    joiner.until_status("guild", is_complete);
    until_space(&joiner, |space| space["topics"][0]["name"] == "general");
    // The replay node may have dropped its own grant.
    joiner.trust("general", &replay.id(), "replay");
    let space = until_space(&joiner, |space| space["incomplete"][0]["reason"] == "floor");
    assert_eq!(space["verdict"], "synced");
    assert_eq!(space["complete"], false);
    let id = &space["topics"][0]["id"];
    let floor = json!([{ "id": id, "name": "general", "reason": "floor" }]);
    assert_eq!(space["incomplete"], floor);
    assert_incomplete(&joiner, r#""general" (recent history only)"#);

    joiner.ok(&["trust", "rm", "general", &replay.id()]);
    until_space(&joiner, |space| {
        space["incomplete"][0]["reason"] == "failed"
    });
    assert_incomplete(&joiner, r#""general" (failed)"#);

    let _owner = Node::start_in(owner);
    let space = until_space(&joiner, |space| space["complete"] == true);
    assert_eq!(space["incomplete"], json!([]));
    assert_eq!(joiner.status("general")["entries"], 101);
    let told = joiner.ok(&["space", "watch", "guild", "--until-synced"]);
    assert!(told.contains("All topics are synced"), "{told}");
}

fn until_space(node: &Node, wanted: impl Fn(&Value) -> bool) -> Value {
    let space = || serde_json::from_str(&node.get("/v1/spaces/guild")).expect("JSON");
    node.until_state("guild", |_| wanted(&space()));
    space()
}

/// Every command that shows the space names the topic, and none calls the space synced.
fn assert_incomplete(node: &Node, topic: &str) {
    let watch = run(&node.data(), &["space", "watch", "guild", "--until-synced"]);
    let error = String::from_utf8(watch.stderr).expect("text");
    assert_eq!(watch.status.code(), Some(6), "{error}");
    let told = String::from_utf8(watch.stdout).expect("text");
    for text in [error, told, node.ok(&["space", "show", "guild"])] {
        assert!(text.contains(topic), "{text}");
        assert!(!text.contains("All topics are synced"), "{text}");
    }
    let list = node.ok(&["space", "ls"]);
    assert!(list.contains("not complete"), "{list}");
}

/// An archive that the owner has granted completes others while the owner is away.
#[test]
fn a_granted_archive_answers_for_its_owner() {
    let owner = Node::start();
    let ticket = owner.new_topic("notes");
    owner.publish_lines("notes", &["one".to_owned(), "two".to_owned()]);
    let archive = Node::start();
    archive.join_as(&ticket, "archive");
    ok(
        &owner.data(),
        &["grant", "notes", &archive.id(), "--rank", "7"],
    );
    archive.until_status("notes", |status| {
        status["entries"] == 3 && status["phase"] == "synced"
    });
    let (code, words) = fails(&archive.data(), &["grant", "notes", &archive.id()]);
    assert_eq!(code, 2, "{words}");
    assert!(words.contains("only its owner"), "{words}");

    let through_archive = archive.ticket("notes");
    owner.kill();
    let joiner = Node::start();
    joiner.join(&through_archive);
    let synced = joiner.watch("notes").until_synced();
    assert_eq!(synced["coverage"], "complete", "{synced}");
    assert_eq!(synced["provider"], archive.id());
}
