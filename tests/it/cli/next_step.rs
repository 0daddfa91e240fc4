//! A status names one command, which settles every topic that has the same problem.

use serde_json::Value;

use super::guidance::suggested;
use crate::support::{
    fails, json,
    node::{Folder, Node, arg, is_complete},
    run,
};

const SPACE: [&str; 3] = ["club", "general", "random"];

fn owner_of_a_space() -> Node {
    let owner = Node::start();
    owner.ok(&["space", "new", "club"]);
    owner.ok(&["space", "topic", "club", "general"]);
    owner.ok(&["space", "topic", "club", "random"]);
    owner.ok(&["publish", "general", "hello"]);
    owner
}

/// The stopped node, and what `osier restore` has advised.
fn restored(node: Node) -> (Folder, String) {
    let backup = arg(&node.data().with_extension("backup"));
    node.ok(&["backup", &backup]);
    let folder = node.stop();
    let output = run(&folder.path(), &["restore", &backup, "--replace"]);
    assert!(output.status.success());
    (folder, String::from_utf8(output.stderr).expect("UTF-8"))
}

fn status_with(node: &Node, topic: &str, words: &str) -> String {
    let text = |state: &Value| {
        state["status"]["details"]
            .as_str()
            .expect("a text")
            .to_owned()
    };
    text(&node.until_state(topic, |state| text(state).contains(words)))
}

fn names(topics: &Value) -> Vec<&str> {
    let topics = topics.as_array().expect("a list").iter();
    let mut names: Vec<_> = topics
        .map(|topic| topic["name"].as_str().expect("a name"))
        .collect();
    names.sort_unstable();
    names
}

#[test]
fn one_declaration_settles_a_space_and_nothing_else() {
    let owner = owner_of_a_space();
    let stranger = Node::start();
    owner.join(&stranger.new_topic("foreign"));
    owner.ok(&["space", "add", "club", "foreign"]);
    stranger.stop();
    let owner = Node::start_in(restored(owner).0);
    let text = status_with(&owner, "general", "declare-complete");
    let mut command = suggested(&text);
    let (code, error) = fails(&owner.data(), &command);
    assert!(code == 2 && error.contains("random"), "{error}");
    assert!(!is_complete(&owner.status("club")));

    command.push("--yes");
    let report = json(&owner.data(), &command);
    assert_eq!(report["name"], "club");
    assert_eq!(names(&report["declared"]), SPACE, "{report}");
    assert_eq!(names(&report["skipped"]), ["foreign"]);
    for topic in SPACE {
        owner.until_status(topic, is_complete);
    }
    assert!(!is_complete(&owner.status("lobby")));
}

#[test]
fn a_restore_names_one_declaration_for_all_topics() {
    let all = "`osier topic declare-complete --all`";
    let command = ["topic", "declare-complete", "--all", "--yes"];
    let (folder, advice) = restored(owner_of_a_space());
    for words in ["check", "run", "status", "topic declare-complete --all"] {
        let advised = format!("`osier {words} --data-dir {}`", folder.path().display());
        assert!(advice.contains(&advised), "{advice}");
    }
    assert_eq!(fails(&folder.path(), &command).0, 4);
    let owner = Node::start_in(folder);
    status_with(&owner, "lobby", all);
    for topic in SPACE {
        status_with(&owner, topic, "declare-complete");
    }
    let overview = owner.ok(&["status"]);
    assert_eq!(
        overview.matches("declare-complete").count(),
        1,
        "{overview}"
    );
    let option = format!("need `--data-dir {}`", owner.data().display());
    assert!(overview.contains(&option), "{overview}");
    owner.ok(&command);
    for topic in SPACE.into_iter().chain(["lobby"]) {
        owner.until_status(topic, is_complete);
    }
    assert_eq!(
        owner.ok(&command).matches("it is complete already").count(),
        4
    );
}

#[test]
fn a_stopped_node_declares_only_the_control_topic() {
    let (folder, _) = restored(owner_of_a_space());
    let report = json(
        &folder.path(),
        &["topic", "declare-complete", "club", "--yes"],
    );
    assert_eq!(names(&report["declared"]), ["club"]);
    assert_eq!(names(&report["skipped"]), ["general", "random"]);
}

/// The stopped owner of a space, and its granted archive.
fn stopped_owner_and_archive() -> (Folder, Node) {
    let owner = owner_of_a_space();
    let archive = Node::start();
    archive.ok(&["space", "join", &owner.ticket("club"), "--role", "archive"]);
    owner.ok(&["grant", "club", &archive.id()]);
    archive.ok(&["space", "watch", "club", "--until-synced"]);
    for topic in SPACE {
        owner.until_status(topic, |status| {
            status["providers"][0]["outcome"] == "drained"
        });
    }
    (owner.stop(), archive)
}

#[test]
fn a_space_whose_archive_is_gone_can_be_declared() {
    let (folder, archive) = stopped_owner_and_archive();
    archive.kill();
    let owner = Node::start_in(folder);
    let text = status_with(&owner, "general", "Start the archive");
    assert!(text.contains("`osier revoke "), "{text}");
    owner.ok(&["topic", "declare-complete", "club", "--yes"]);
    for topic in SPACE {
        owner.until_status(topic, is_complete);
    }
}

/// `GOS-8`: the archive dials again for the lobby before its old connection has timed out.
#[test]
fn an_archive_that_is_back_at_once_without_a_topic_no_longer_confirms_it() {
    let archive = Node::start();
    let member = Node::start();
    member.join(&archive.new_topic("old"));
    member.until_status("old", is_complete);
    let saved = tempfile::tempdir().unwrap();
    let backup = arg(&saved.path().join("backup"));
    archive.until_status("old", |status| status["providers"][0]["connected"] == true);
    archive.ok(&["backup", &backup]);
    member.join(&archive.new_topic("new"));
    member.until_status("new", is_complete);

    let folder = archive.kill();
    crate::support::ok(&folder.path(), &["restore", &backup, "--replace"]);
    let _archive = Node::start_in(folder);
    member.until_status("new", |status| {
        !is_complete(status) && status["providers"][0]["outcome"] == "refused"
    });
}

#[test]
fn an_archive_that_has_left_is_revoked_and_not_started() {
    let (folder, archive) = stopped_owner_and_archive();
    archive.ok(&["space", "leave", "club", "--delete-history"]);
    let owner = Node::start_in(folder);
    let text = status_with(&owner, "general", "Join the topic again");
    assert!(text.contains("is running, but does not serve"), "{text}");
    assert!(!text.contains("Start"), "{text}");
    let command = suggested(&text);
    assert_eq!(command[0], "revoke", "{text}");
    owner.ok(&command);
    for topic in SPACE {
        owner.until_status(topic, is_complete);
    }
}
