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
    joiner.until_status("team", |control| control["entries"] == 5);
    let told = ok(&joiner.data(), &watch);
    assert!(told.contains("\"topics\":3"), "{told}");
}

/// `ENT-231`, `ENT-232`: one grant makes an archive, and one a writer, of all channels and later ones.
#[test]
fn a_newcomer_joins_twenty_channels_through_an_archive_that_was_granted_once() {
    let owner = Node::start();
    let first_ticket = owner.ok(&["space", "new", "guild"]);
    let new_channel = |n: usize| {
        let name = format!("room-{n}");
        let writing = ["open", "granted"][n % 2];
        owner.ok(&["space", "topic", "guild", &name, "--writing", writing]);
        owner.publish_lines(&name, &lines(&name, 3));
    };
    (0..18).for_each(new_channel);
    let archive = Node::start();
    archive.ok(&["space", "join", first_ticket.trim(), "--role", "archive"]);
    let told = owner.ok(&["grant", "guild", &archive.id()]);
    assert!(told.contains("holds in 18 topics"), "{told}");
    let newcomer = Node::start();
    owner.ok(&["grant", "guild", &newcomer.id(), "--role", "writer"]);
    (18..20).for_each(new_channel);

    let rooms: Vec<String> = (0..20).map(|n| format!("room-{n}")).collect();
    until_complete(&archive, 20);
    for topic in rooms.iter().map(String::as_str).chain(["guild"]) {
        let held = owner.state(topic)["state_hash"].clone();
        let state = archive.until_state(topic, |state| {
            state["state_hash"] == held && is_complete(state)
        });
        assert_eq!(state["role"], "archive", "{topic}");
    }
    let ticket = owner.ok(&["space", "ticket", "guild"]);
    owner.stop();

    newcomer.ok(&["space", "join", ticket.trim()]);
    until_complete(&newcomer, 20);
    for room in &rooms {
        let state = newcomer.state(room);
        assert_eq!(state["synced"]["provider"], archive.id(), "{room}");
        // Three messages and two grants.
        assert_eq!(state["entries"], 5, "{room}");
        assert_eq!(state["role"], "peer", "{room}");
    }
    for room in ["room-1", "room-19"] {
        newcomer.publish_lines(room, &lines("hello", 1));
        archive.until_state(room, |state| state["entries"] == 6);
        let trusted = archive.ok(&["trust", "ls", room]);
        assert!(!trusted.contains(&newcomer.id()), "{trusted}");
    }
}

fn until_complete(node: &Node, topics: usize) {
    until_space(node, |space| {
        space["complete"] == true && space["topics"].as_array().map(Vec::len) == Some(topics)
    });
}

/// `ENT-231`: each command opens the store of an owner that is not running.
#[test]
fn a_stopped_owner_grants_revokes_and_leaves_a_whole_space() {
    let folder = Folder::new();
    let data = folder.path();
    let member = "ab".repeat(32);
    ok(&data, &["space", "new", "guild"]);
    ok(&data, &["space", "topic", "guild", "chat"]);
    for name in ["news", "staff"] {
        ok(
            &data,
            &["space", "topic", "guild", name, "--writing", "granted"],
        );
    }
    let (code, words) = fails(&data, &["space", "topic", "guild", "news"]);
    assert_eq!(code, 2, "{words}");
    assert!(words.contains("already"), "{words}");
    let stranger = Folder::new();
    let theirs = ok(&stranger.path(), &["topic", "new", "theirs"]);
    ok(&data, &["topic", "join", theirs.trim()]);
    ok(&data, &["space", "add", "guild", "theirs"]);
    let shown = ok(&data, &["space", "show", "guild"]);
    assert!(
        shown.contains(r#""theirs", where another owner"#),
        "{shown}"
    );

    let told = ok(&data, &["revoke", "chat", &"cd".repeat(32)]);
    assert!(
        told.contains("had no grant") && told.contains("still write"),
        "{told}"
    );
    ok(&data, &["grant", "guild", &member]);
    assert!(ok(&data, &["trust", "ls", "news"]).contains(&member));
    ok(&data, &["grant", "staff", &member, "--role", "peer"]);
    let told = ok(&data, &["revoke", "guild", &member]);
    for words in [
        "holds in 2 topics",
        r#"not hold in "staff", where the node has a grant"#,
        r#"not hold in "theirs", where another owner"#,
        r#"cannot write in "news"."#,
        r#"still write in "chat", "theirs""#,
        "still read every topic",
    ] {
        assert!(told.contains(words), "{words}: {told}");
    }
    assert!(!ok(&data, &["trust", "ls", "news"]).contains(&member));
    assert!(ok(&data, &["trust", "ls", "staff"]).contains(&member));

    let ticket = ok(&data, &["space", "ticket", "guild"]);
    let to_replay = ["space", "join", ticket.trim(), "--role", "replay"];
    for command in [&to_replay[..], &["space", "leave", "guild"]] {
        let (_, words) = fails(&data, command);
        assert!(words.contains("--delete-history"), "{words}");
    }
    ok(&data, &["space", "leave", "guild", "--delete-history"]);
    assert_eq!(ok(&data, &["topic", "ls"]), "");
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
    assert_eq!(joiner.status("general")["entries"], 102);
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

#[test]
fn a_space_names_an_archive_that_is_away() {
    let owner = Node::start();
    let ticket = owner.ok(&["space", "new", "guild"]);
    owner.ok(&["space", "topic", "guild", "general"]);
    let archive = Node::start();
    owner.ok(&["grant", "guild", &archive.id(), "--role", "archive"]);
    archive.ok(&["space", "join", ticket.trim(), "--role", "archive"]);
    let is_alone = |space: &Value| space["complete"] == true && space["away"] == json!([]);
    until_space(&archive, is_alone);
    until_space(&owner, is_alone);

    let id = archive.id();
    archive.stop();
    let space = until_space(&owner, |space| space["away"][0]["node"] == id);
    let text = space["text"].as_str().unwrap();
    assert!(text.contains("may have more"), "{text}");
    let shown = owner.ok(&["space", "show", "guild"]);
    assert!(shown.contains(&format!("more: {}", &id[..8])), "{shown}");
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
