//! Completion as apps, operators and Nostr clients see it while archives come and go (`POL-5`). The
//! simulator covers every case; these tests check that the result reaches users.

use serde_json::{Value, json};

use crate::{
    relay::routes,
    support::{
        client::Client,
        fails,
        node::{Folder, Node, arg, is_complete, lines},
        ok,
        program::Program,
        run,
    },
};

const TOPIC: &str = "lobby";

fn joined(through: &str, role: &str) -> Node {
    Node::joined(&Program::present(), through, role)
}

/// An owner with 100 entries, and an archive that is in sync with it.
fn owner_and_archive() -> (Node, Node) {
    let owner = Node::start();
    owner.publish_lines(TOPIC, &lines("early", 100));
    let archive = joined(&owner.ticket(TOPIC), "archive");
    archive.until_status(TOPIC, is_complete);
    (owner, archive)
}

fn client_of(archive: &Node) -> Node {
    let client = joined(&archive.ticket(TOPIC), "peer");
    client.trust(TOPIC, &archive.id(), "archive");
    client
}

/// What NIP-11 says of the topic, and whether `EOSE` says `finish`.
fn for_nostr(node: &Node) -> (Value, bool) {
    let hints = Client::connect(node)
        .req("all", &[json!({ "kinds": [1] })])
        .hints;
    let finishes = hints
        .as_array()
        .is_some_and(|hints| hints.contains(&json!("finish")));
    (routes::state(node), finishes)
}

/// Waits until a node has failed for a reason with these words, and is not complete meanwhile.
fn fails_because(node: &Node, words: &str) {
    node.until_status(TOPIC, |status| {
        assert!(!is_complete(status), "{status}");
        let reasons = format!("{} {}", status["why"], status["providers"]);
        status["phase"] == "failed" && reasons.contains(words)
    });
    assert_eq!(for_nostr(node), (json!("failed"), false));
}

#[test]
fn an_archive_that_never_synced_cannot_confirm_completeness() {
    let owner = Node::start();
    owner.publish_lines(TOPIC, &lines("early", 1_000));
    let ticket = owner.ticket(TOPIC);
    let folder = owner.stop();
    let archive = joined(&ticket, "archive");
    let client = client_of(&archive);
    let mut watcher = client.watch(TOPIC);
    fails_because(
        &client,
        "sent all it holds (it is not complete itself, and its own status says why)",
    );

    let _owner = Node::start_in(folder);
    assert_eq!(watcher.until_synced()["entries"], 1_000);
}

#[test]
fn an_archive_that_was_off_cannot_confirm_completeness() {
    let (owner, archive) = owner_and_archive();
    let folder = archive.stop();
    owner.publish_lines(TOPIC, &lines("late", 900));
    let away = owner.id();
    owner.stop();
    let archive = Node::start_in(folder);
    let client = client_of(&archive);
    fails_because(
        &client,
        &format!("{} may have received more since", &away[..8]),
    );
    fails_because(&archive, "may hold entries that this node has not seen");
}

#[test]
fn the_archive_at_home_is_complete_while_the_owner_is_away() {
    let (owner, archive) = owner_and_archive();
    let away = owner.id();
    owner.stop();
    let is_complete_without_owner = |node: &Node| {
        node.until_status(TOPIC, |status| {
            is_complete(status) && status["synced"]["away"][0]["node"] == away
        });
        assert_eq!(for_nostr(node), (json!("away"), false));
        let status = node.ok(&["status"]);
        assert!(
            status.contains(&format!("away: {} since", &away[..8])),
            "{status}"
        );
    };
    is_complete_without_owner(&archive);
    let archive = Node::start_in(archive.stop());
    is_complete_without_owner(&archive);
    is_complete_without_owner(&client_of(&archive));
    let metrics = archive.get("/metrics");
    let counter = "osier_node_sessions_granted_total ";
    let granted = metrics.lines().find_map(|line| line.strip_prefix(counter));
    assert!(granted.is_some_and(|count| count != "0"), "{metrics}");
}

/// Makes a backup, does something, stops the node and restores the backup.
fn restored(node: Node, meanwhile: impl FnOnce(&Node)) -> Folder {
    let backup = arg(&node.data().with_extension("backup"));
    node.ok(&["backup", &backup]);
    meanwhile(&node);
    let folder = node.stop();
    ok(&folder.path(), &["restore", &backup, "--replace"]);
    folder
}

/// `STO-233`. The archive has seen the owner stop, but not for the last time.
#[test]
fn what_only_the_replaced_store_has_is_missed_until_that_store_is_put_back() {
    let (owner, archive) = owner_and_archive();
    owner.ok(&["grant", TOPIC, &archive.id(), "--role", "archive"]);
    archive.until_status(TOPIC, |status| status["entries"] == 101);
    let folder = owner.stop();
    archive.until_status(TOPIC, |status| status["synced"]["away"][0].is_object());
    let archive_folder = archive.stop();
    let folder = restored(Node::start_in(folder), |owner| {
        owner.publish_lines(TOPIC, &lines("unseen", 1));
    });
    let (owner, archive) = (Node::start_in(folder), Node::start_in(archive_folder));
    fails_because(&owner, "osier topic declare-complete");
    fails_because(&archive, "102 entries");

    let folder = owner.stop();
    let kept = arg(&folder.path().join("store.redb.before-restore-1"));
    ok(&folder.path(), &["restore", &kept, "--replace"]);
    let owner = Node::start_in(folder);
    for node in [&owner, &archive] {
        node.until_status(TOPIC, |status| {
            is_complete(status) && status["entries"] == 102
        });
    }
}

#[test]
fn a_restored_owner_is_not_complete_until_a_person_declares_it() {
    let folder = restored(Node::start(), |node| {
        node.publish_lines(TOPIC, &lines("lost", 5));
    });
    let owner = Node::start_in(folder);
    let (_, said) = fails(&owner.data(), &["topic", "declare-complete", TOPIC]);
    assert!(
        said.contains("gone for good") && said.contains("--yes"),
        "{said}"
    );
    fails_because(&owner, "osier topic declare-complete");
    for command in ["log", "export"] {
        let notes = run(&owner.data(), &[command, TOPIC]).stderr;
        let notes = String::from_utf8_lossy(&notes);
        assert!(notes.contains("entries may be left out"), "{notes}");
    }

    owner.ok(&["topic", "declare-complete", TOPIC, "--yes"]);
    let owner = Node::start_in(owner.kill());
    owner.until_status(TOPIC, is_complete);
    assert_eq!(for_nostr(&owner), (json!("sole"), true));
    for args in [&["status"][..], &["status", TOPIC]] {
        let status = owner.ok(args);
        assert!(status.contains("complete by a person"), "{status}");
    }
}

/// The owner is restored, and is forced to write before it has its own last entry back.
#[test]
fn a_fork_is_still_shown_after_a_restart() {
    let (owner, archive) = owner_and_archive();
    let author = owner.id();
    let folder = restored(owner, |owner| {
        owner.publish_lines(TOPIC, &lines("one", 1));
        archive.until_status(TOPIC, |status| status["entries"] == 101);
    });
    let archive = archive.stop();
    let owner = Node::start_in(folder);
    owner.ok(&["publish", TOPIC, "other", "--force"]);
    let archive = Node::start_in(archive);
    archive.until_status(TOPIC, |status| status["forks"][0]["author"] == author);

    let archive = Node::start_in(archive.kill());
    let by_api = serde_json::from_str(&archive.get("/v1/topics/lobby")).unwrap();
    for state in [by_api, archive.watch(TOPIC).next()] {
        assert_eq!(state["forks"][0]["seq"], 101, "{state}");
    }
    let status = archive.ok(&["status"]);
    assert!(
        status.contains(&format!("{} at entry 101", &author[..8])),
        "{status}"
    );
}
