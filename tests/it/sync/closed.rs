//! Closed spaces, with one process for each node (`specs/23-closed-spaces.md`).

use std::{io::Write, process::Stdio, thread::sleep, time::Duration};

use osier_nostr::testing;
use serde_json::{Value, json};

use crate::support::{
    client::Client,
    fails, files_have, json as json_of,
    node::{Folder, Node, arg, is_complete},
    osier, run, wait_until,
};

/// How long a node that must not get a message is given to get it.
const QUIET: Duration = Duration::from_secs(1);

/// The space `club` with the topic `general`, which has the message `first`.
pub(super) struct Club {
    pub(super) server: Node,
    pub(super) owner: Node,
}

impl Club {
    pub(super) fn found() -> Self {
        Self::on(Node::start())
    }

    pub(super) fn on(server: Node) -> Self {
        let owner = Node::start();
        owner.ok(&[
            "space",
            "new",
            "club",
            "--closed",
            "--server",
            &token_of(&server),
        ]);
        owner.ok(&["space", "topic", "club", "general"]);
        publish(&owner, "first");
        wait_until("the server has the message", || has(&server, "first"));
        Self { server, owner }
    }

    pub(super) fn admit(&self) -> Node {
        let member = Node::start();
        member.ok(&["space", "join", &invite_of(&self.owner)]);
        wait_until("the member reads the history", || has(&member, "first"));
        member
    }
}

pub(super) fn token_of(server: &Node) -> String {
    server.ok(&["space", "server-token"]).trim().to_owned()
}

pub(super) fn invite_of(admin: &Node) -> String {
    admin.ok(&["space", "invite", "club"]).trim().to_owned()
}

pub(super) fn publish(node: &Node, text: &str) {
    node.ok(&["publish", "general", "--text", text]);
}

/// False also if the node does not have the topic.
pub(super) fn has(node: &Node, text: &str) -> bool {
    let output = run(&node.data(), &["export", "general"]);
    String::from_utf8_lossy(&output.stdout)
        .lines()
        .any(|line| line == text)
}

pub(super) fn roster(node: &Node) -> Value {
    json_of(&node.data(), &["space", "members", "club"])
}

pub(super) fn refusal(node: &Node, args: &[&str]) -> String {
    fails(&node.data(), args).1
}

/// CLO-1, CLO-2.
#[test]
fn only_an_open_invite_admits() {
    let club = Club::found();
    let invite = invite_of(&club.owner);
    let member = Node::start();
    let error = refusal(&member, &["topic", "join", &invite]);
    assert!(error.contains("osier space join"), "{error}");
    let joined = run(&member.data(), &["space", "join", &invite]);
    let notes = String::from_utf8_lossy(&joined.stderr);
    assert!(notes.contains("osier space recovery-link"), "{notes}");
    wait_until("the member reads the history", || has(&member, "first"));

    let stranger = Node::start();
    let ticket = club.owner.ok(&["space", "ticket", "club"]);
    let error = refusal(&stranger, &["space", "join", ticket.trim()]);
    assert!(error.contains("admits nobody"), "{error}");
    let error = refusal(&stranger, &["space", "join", &invite]);
    assert!(
        error.contains("used") && !error.contains(&invite),
        "{error}"
    );
    assert!(!has(&stranger, "first"));
}

#[test]
fn an_invite_to_close_can_come_from_standard_input() {
    let club = Club::found();
    let invite = invite_of(&club.owner);
    let mut command = osier(&club.owner.data())
        .args(["space", "close-invite", "club", "-"])
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    writeln!(command.stdin.take().unwrap(), "{invite}").unwrap();
    assert!(command.wait().unwrap().success());
    assert_eq!(roster(&club.owner)["invites"], json!([]));
}

#[test]
fn the_status_does_not_call_a_private_topic_open() {
    let club = Club::found();
    club.owner
        .ok(&["space", "topic", "club", "staff", "--private"]);
    for args in [&["status", "staff"][..], &["topic", "ls"]] {
        let printed = club.owner.ok(args);
        assert!(printed.contains("by roster"), "{printed}");
    }
}

/// CLO-6, CLO-7. The device sleeps through its removal with its connections open, and later starts from a copy that
/// does not know of it.
#[test]
fn a_removed_device_gets_nothing_new_and_is_told() {
    let club = Club::found();
    let member = club.admit();
    let id = roster(&member)["me"].as_str().unwrap().to_owned();
    member.suspend();
    let copy = Folder::copy_of(&member.data());
    club.owner.ok(&["space", "remove-member", "club", &id[..8]]);
    publish(&club.owner, "the secret plan");
    wait_until("the server has the plan", || {
        has(&club.server, "the secret plan")
    });

    let check = |device: Node| {
        wait_until("the device learns of its removal", || {
            roster(&device)["membership"] == "removed"
        });
        sleep(QUIET);
        let shown = json_of(&device.data(), &["space", "show", "club"]);
        assert_eq!(shown["complete"], false, "{shown}");
        assert_eq!(shown["code"], "removed");
        assert!(
            shown["details"]
                .as_str()
                .unwrap()
                .contains("no longer in the space"),
            "{shown}"
        );
        let status = device.status("general");
        assert!(
            !is_complete(&status) && status["status"]["brief"] == "no access",
            "{status}"
        );
        assert!(has(&device, "first"));
        refusal(&device, &["publish", "general", "--text", "still here"]);
        assert!(!files_have(&device.kill().path(), "the secret plan"));
    };
    member.resume();
    check(member);
    check(Node::start_in(copy));
}

/// CLO-6.
#[test]
fn no_nostr_client_or_open_space_gets_a_closed_topic() {
    let club = Club::found();
    let server = &club.server;
    let mut client = Client::connect(server);
    client.publish_all([&testing::note(1, 10, "from outside")]);
    assert_eq!(server.status("lobby")["entries"], 1);
    assert_eq!(server.status("general")["entries"], 1);
    let document = crate::relay::nips::document(server).to_string();
    assert!(
        !document.contains("general") && !document.contains("club"),
        "{document}"
    );

    club.owner.ok(&["space", "new", "public"]);
    let error = refusal(&club.owner, &["space", "add", "public", "general"]);
    assert!(error.contains("closed space"), "{error}");
    assert_eq!(
        json_of(&club.owner.data(), &["space", "show", "public"])["topics"],
        json!([])
    );
}

/// CLO-10, CLO-11, ROS-17, ROS-18. The backup lacks a removal.
#[test]
#[ignore = "takes long"]
fn a_restored_server_changes_nothing_until_the_owner_names_it_again() {
    let club = Club::found();
    let member = club.admit();
    let id = roster(&member)["me"].as_str().unwrap().to_owned();
    let saved = tempfile::tempdir().unwrap();
    let backup = arg(&saved.path().join("backup"));
    club.server.ok(&["backup", &backup]);
    club.owner.ok(&["space", "remove-member", "club", &id]);
    publish(&club.owner, "second");

    let Club { server, owner } = club;
    let folder = server.stop();
    crate::support::ok(&folder.path(), &["restore", &backup, "--replace"]);
    let server = Node::start_in(folder);
    wait_until("the server has the removal again", || {
        roster(&server)["members"].as_array().map(Vec::len) == Some(1)
    });
    let error = refusal(&owner, &["space", "invite", "club"]);
    assert!(error.contains("has lost part of the space"), "{error}");

    let recovery = owner.ok(&["space", "recovery-link", "club"]);
    owner.ok(&[
        "space",
        "replace-server",
        recovery.trim(),
        &token_of(&server),
    ]);
    let club = Club { server, owner };
    let newcomer = club.admit();
    wait_until("the newcomer has all", || has(&newcomer, "second"));
    assert!(!has(&member, "second"));
}

/// STO-233.
#[test]
fn a_restored_member_keeps_what_it_has_written_while_the_server_was_off() {
    for role in ["peer", "light"] {
        let Club { server, owner } = Club::found();
        let member = Node::start();
        member.ok(&["space", "join", &invite_of(&owner), "--role", role]);
        wait_until("the member reads the history", || has(&member, "first"));
        publish(&member, "early");
        wait_until("the server has it", || has(&server, "early"));
        let saved = tempfile::tempdir().unwrap();
        let backup = arg(&saved.path().join("backup"));
        member.ok(&["backup", &backup]);
        owner.ok(&["space", "topic", "club", "newer"]);
        let has_written = || {
            run(&member.data(), &["publish", "newer", "--text", "one"])
                .status
                .success()
        };
        wait_until("the member has the newer topic", has_written);
        let (server, owner) = (server.stop(), owner.stop());
        publish(&member, "pending");
        member.ok(&["publish", "newer", "--text", "two"]);

        // The second restore replaces a store that has never been opened.
        let folder = member.stop();
        for _ in 0..2 {
            crate::support::ok(&folder.path(), &["restore", &backup, "--replace"]);
        }
        let [server, _owner, member] = [server, owner, folder].map(Node::start_in);
        wait_until("the server has the pending message", || {
            has(&server, "pending")
        });
        wait_until("the member writes again", || {
            run(&member.data(), &["publish", "general", "--text", "later"])
                .status
                .success()
        });
        wait_until("the server has the next one", || has(&server, "later"));
        wait_until("the server has what the newer topic had", || {
            server.ok(&["export", "newer"]).contains("two")
        });
        assert!(has(&member, "early"), "{role}");
        assert!(
            !server.ok(&["status", "general"]).contains("fork"),
            "{role}"
        );
        member.ok(&["check"]);
    }
}

/// STO-233.
#[test]
fn a_removed_member_that_is_restored_still_delivers_its_messages_on_its_return() {
    let club = Club::found();
    let member = club.admit();
    let id = roster(&member)["me"].as_str().unwrap().to_owned();
    let saved = tempfile::tempdir().unwrap();
    let backup = arg(&saved.path().join("backup"));
    member.ok(&["backup", &backup]);
    club.owner.ok(&["space", "topic", "club", "newer"]);
    let has_topic = || run(&member.data(), &["status", "newer"]).status.success();
    wait_until("the member has the newer topic", has_topic);
    let folder = member.stop();
    crate::support::ok(&folder.path(), &["publish", "general", "--text", "late"]);
    // It is the device's own, so its retraction must not hold up the return.
    let typo = crate::support::ok(&folder.path(), &["publish", "newer", "--text", "typo"]);
    let hash = typo.split_whitespace().last().unwrap();
    crate::support::ok(&folder.path(), &["retract", "newer", hash]);
    club.owner.ok(&["space", "remove-member", "club", &id]);
    let member = Node::start_in(folder);
    member.until_state("general", |state| state["status"]["undelivered"] == 1);

    let folder = member.stop();
    crate::support::ok(&folder.path(), &["restore", &backup, "--replace"]);
    let member = Node::start_in(folder);
    member.until_state("general", |state| state["status"]["undelivered"] == 1);
    assert!(!has(&club.server, "late"));
    member.ok(&["space", "join", &invite_of(&club.owner)]);
    wait_until("the server has the message", || has(&club.server, "late"));
}

/// CLO-2, CLO-11.
#[test]
fn a_saved_link_follows_a_space_that_has_moved() {
    let Club { server, owner } = Club::found();
    let recovery = owner.ok(&["space", "recovery-link", "club"]);
    let next = Node::start();
    owner.ok(&["space", "move", "club", &token_of(&next)]);
    let ticket = next.ok(&["space", "ticket", "club"]);
    drop((server, owner));

    let device = Node::start();
    device.ok(&[
        "space",
        "join",
        recovery.trim(),
        "--addresses-of",
        ticket.trim(),
    ]);
    wait_until("the device reads the history", || has(&device, "first"));
}

/// ROS-16, CLO-11. The server forgets a removal, and records another change in its place.
#[test]
#[ignore = "takes long"]
fn the_owner_ends_a_fork_in_favour_of_its_own_version() {
    let club = Club::found();
    let [removed, member] = [club.admit(), club.admit()];
    let id = roster(&removed)["me"].as_str().unwrap().to_owned();
    let [removed, member] = [removed.stop(), member.stop()];
    let Club { server, owner } = club;
    let folder = server.stop();
    let before = Folder::copy_of(&folder.path());
    let server = Node::start_in(folder);
    wait_until("the server is back", || {
        let args = ["space", "remove-member", "club", &id];
        run(&owner.data(), &args).status.success()
    });
    publish(&owner, "the secret plan");
    let owner = owner.stop();
    drop(server.stop());

    let server = Node::start_in(before);
    let member = Node::start_in(member);
    wait_until("the server records another change", || {
        let args = ["space", "device-link", "club"];
        run(&member.data(), &args).status.success()
    });
    let owner = Node::start_in(owner);
    wait_until("the owner sees the fork", || {
        roster(&owner)["halt"] == "forked"
    });
    let status = owner.ok(&["status"]);
    assert!(status.contains("club: halted: "), "{status}");
    let error = refusal(&owner, &["space", "accept-losses", "club"]);
    assert!(error.contains("forked"), "{error}");
    let recovery = owner.ok(&["space", "recovery-link", "club"]);
    let token = token_of(&server);
    owner.ok(&["space", "replace-server", recovery.trim(), &token]);

    wait_until("the member goes on", || has(&member, "the secret plan"));
    let removed = Node::start_in(removed);
    wait_until("the removal stands", || {
        roster(&removed)["membership"] == "removed"
    });
    assert!(!has(&removed, "the secret plan"));
}

#[test]
fn the_status_says_that_an_absent_archive_is_the_server() {
    let Club { server, owner } = Club::found();
    let second = Node::start();
    owner.ok(&["space", "add-archive", "club", &token_of(&second)]);
    for topic in ["club", "general"] {
        wait_until("the second archive has synced", || {
            let output = run(&second.data(), &["status", topic]);
            String::from_utf8_lossy(&output.stdout).contains("it sent all it holds")
        });
    }
    let names_remedy = || {
        second
            .ok(&["status"])
            .contains("osier space replace-server")
    };
    assert!(!names_remedy());
    drop(server.stop());
    wait_until("the status names the remedy", names_remedy);
}

#[test]
fn an_archive_that_could_not_be_added_says_so_and_is_added_later() {
    let Club { server, owner } = Club::found();
    let second = Node::start();
    let addition = ["space", "add-archive", "club", &token_of(&second)];
    let server = server.stop();
    fails(&owner.data(), &addition);
    let names_remedy = || second.ok(&["status"]).contains("have the owner repeat it");
    wait_until("the status names the remedy", names_remedy);
    assert!(!second.ok(&["status"]).contains("with a link"));

    let _server = Node::start_in(server);
    wait_until("the server takes the change", || {
        run(&owner.data(), &addition).status.success()
    });
    wait_until("the archive has the history", || has(&second, "first"));
    assert!(!names_remedy());
}
