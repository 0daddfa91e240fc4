//! Faults of the machine around a node.

use std::{
    fs,
    os::unix::fs::{MetadataExt, PermissionsExt, chown},
};

use serde_json::Value;

use crate::support::{
    network::Network,
    node::{Folder, Node, is_complete, lines, reaches},
    ok,
    program::Program,
    run, wait_until,
};

const TOPIC: &str = "lobby";

#[test]
#[ignore = "needs root"]
fn a_node_that_loses_its_address_does_not_stay_deaf() {
    let network = Network::new();
    network.plug_in();
    let program = network.on_the_lan();
    let mut owner = Node::start_of(&program, Folder::new());
    let member = Node::joined(&network.host(1), &owner.ticket(TOPIC), "peer");
    member.until_status(TOPIC, is_complete);

    network.ip("address del 192.0.2.1/24 dev lan");
    wait_until("the owner ends", || owner.has_ended());
    let (code, log, folder) = owner.until_it_ends();
    assert_eq!(code, Some(1), "{log}");
    assert!(log.contains("socket"), "{log}");

    network.ip("address add 192.0.2.1/24 dev lan");
    let owner = Node::start_of(&program, folder);
    owner.publish_lines(TOPIC, &lines("late", 1));
    member.until_status(TOPIC, |status| status["entries"] == 1);
}

#[test]
fn a_dead_peer_is_noticed_after_leaving_one_of_two_shared_topics() {
    let owner = Node::start();
    let member = Node::joined(&Program::present(), &owner.ticket(TOPIC), "peer");
    member.join(&owner.new_topic("second"));
    for topic in [TOPIC, "second"] {
        member.until_status(topic, is_complete);
    }
    member.ok(&["topic", "leave", "second"]);
    let id = owner.id();
    drop(owner);
    member.until_status(TOPIC, |status| {
        !reaches(status, &id) && status["status"]["complete"] == false
    });
}

#[test]
fn a_command_on_a_stopped_node_dials_no_peer() {
    let owner = Node::start();
    let member = Node::joined(&Program::present(), &owner.ticket(TOPIC), "peer");
    member.until_status(TOPIC, is_complete);
    let member = member.stop();
    let output = run(&member.path(), &["publish", TOPIC, "--text", "offline"]);
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.success() && !said.contains("ERROR") && !said.contains("WARN"),
        "{said}"
    );
    assert_eq!(owner.status(TOPIC)["entries"], 0);
}

#[test]
fn a_volume_that_the_platform_opens_to_the_group_starts_again() {
    let folder = Node::start().stop();
    for file in fs::read_dir(folder.path()).expect("it exists").flatten() {
        let mode = file.metadata().expect("it exists").mode() | 0o660;
        fs::set_permissions(file.path(), fs::Permissions::from_mode(mode)).expect("it is ours");
    }
    let node = Node::start_in(folder);
    assert!(node.log().contains("its group had access"));
}

#[test]
#[ignore = "needs root"]
fn what_root_writes_belongs_to_the_owner_of_the_directory() {
    const NOBODY: u32 = 65_534;
    let folder = Folder::new();
    let bucket = tempfile::tempdir().expect("a folder");
    ok(&folder.path(), &["topic", "new", TOPIC]);
    chown(folder.path(), Some(NOBODY), Some(NOBODY)).expect("this test needs root");
    ok(
        &folder.path(),
        &["archive", TOPIC, &bucket.path().to_string_lossy()],
    );
    let written = fs::read_dir(folder.path().join("buckets")).expect("it has a bucket");
    let owners: Vec<u32> = written
        .flatten()
        .flat_map(|entry| entry.metadata())
        .map(|metadata| metadata.uid())
        .collect();
    assert!(
        !owners.is_empty() && owners.iter().all(|owner| *owner == NOBODY),
        "{owners:?}"
    );
}

/// A handshake that nobody answers is under way when the node stops.
#[test]
fn a_clean_stop_logs_no_error() {
    let owner = Node::start();
    let ticket = owner.ticket(TOPIC);
    owner.suspend();
    let member = Node::joined(&Program::present(), &ticket, "peer");
    let log = fs::read_to_string(member.stop().log_path()).expect("a node has a log");
    assert!(!log.contains("ERROR"), "{log}");
}

/// `LGT-16`. A count gives the server ten seconds to come back.
#[test]
fn an_unread_count_during_an_outage_does_not_freeze_a_light_member() {
    let server = Node::start();
    server.ok(&["space", "new", "club", "--closed"]);
    server.ok(&["space", "topic", "club", "general"]);
    server.ok(&["publish", "general", "--text", "before"]);
    let invite = server.ok(&["space", "invite", "club"]);
    let member = Node::start();
    member.ok(&["space", "join", invite.trim(), "--role", "light"]);
    wait_until("it has the topic", || {
        member.ask("/v1/topics/general").0 == 200
    });
    member.until_state("general", is_complete);
    let unread =
        || -> Value { serde_json::from_str(&member.get("/v1/topics/general/unread")).unwrap() };

    let id = server.id();
    let server = server.stop();
    member.until_state("general", |state| !reaches(state, &id));
    assert_eq!(unread()["proven"], false);

    ok(
        &server.path(),
        &["publish", "general", "--text", "meanwhile"],
    );
    let _server = Node::start_in(server);
    wait_until("the count is proven", || unread()["proven"] == true);
    assert_eq!(unread()["count"], 2);
    assert!(!member.log().contains("keeps waking itself"));
    member.stop();
}
