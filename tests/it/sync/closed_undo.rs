//! Each action in a closed space has its inverse, and a link says what it does.

use std::path::Path;

use serde_json::Value;

use super::{
    closed::{Club, has, invite_of, publish, refusal, roster},
    closed_bucket::{archive_club, offload_general, restored},
};
use crate::support::{
    files_have, json,
    node::{Folder, Node, arg, is_complete, lines},
    ok, wait_until,
};

const SPAM: &str = "buy cheap watches";

fn joined_as(club: &Club, role: &str) -> Node {
    let member = Node::start();
    member.ok(&["space", "join", &invite_of(&club.owner), "--role", role]);
    member
}

/// Returns the member's id.
fn spam(club: &Club, spammer: &Node) -> String {
    spammer.ok(&["value", "set", "general", "profile", "name", SPAM]);
    spammer.publish_lines("general", &lines(SPAM, 1_500));
    std::fs::remove_file(spammer.data().join("lines.txt")).unwrap();
    club.server
        .until_state("general", |state| state["entries"] == 1_502);
    roster(spammer)["me"].as_str().unwrap().to_owned()
}

fn screen(node: &Node) -> Vec<String> {
    let page: Value = serde_json::from_str(&node.get("/v1/topics/general/messages")).unwrap();
    let messages = page["messages"].as_array().unwrap().iter();
    let texts = messages.map(|message| message["items"][0]["text"].as_str().unwrap_or_default());
    texts
        .filter(|_| page["status"]["proven"] == true)
        .map(str::to_owned)
        .collect()
}

fn bytes_in(path: &Path) -> u64 {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| bytes_in(&entry.path())).sum(),
        Err(_) => std::fs::metadata(path).map_or(0, |file| file.len()),
    }
}

fn lists(node: &Node, topic: &str) -> bool {
    node.ok(&["topic", "ls"]).contains(topic)
}

/// ROS-24.
#[test]
fn one_call_removes_a_member_with_all_that_it_wrote() {
    let club = Club::found();
    let spammer = club.admit();
    let readers = ["light", "replay", "peer"].map(|role| joined_as(&club, role));
    let id = spam(&club, &spammer);
    publish(&club.owner, "last");
    for reader in &readers {
        wait_until("it shows the spam", || screen(reader).len() == 50);
    }
    let remove = ["space", "remove-member", "club", &id[..8], "--retract"];
    let error = refusal(&readers[0], &remove);
    assert!(error.contains("only an admin"), "{error}");

    for _ in 0..2 {
        assert!(club.owner.ok(&remove).contains("with all that it wrote"));
    }
    let newcomer = club.admit();
    for node in readers.iter().chain([&club.owner, &club.server, &newcomer]) {
        wait_until("the spam is gone", || screen(node) == ["first", "last"]);
        assert!(
            !node
                .get("/v1/topics/general/values?subject=profile")
                .contains(SPAM)
        );
    }
    club.server.until_state("general", is_complete);
    assert_eq!(roster(&club.owner)["set_aside"], Value::Array(Vec::new()));
    let error = refusal(&spammer, &["space", "join", &invite_of(&club.owner)]);
    assert!(error.contains("cannot return"), "{error}");
    let nodes = readers.into_iter().chain([club.server]);
    for (node, role) in nodes.zip(["light", "replay", "peer", "server"]) {
        let folder = node.stop();
        assert!(!files_have(&folder.path(), SPAM), "{role}");
        ok(&folder.path(), &["check"]);
    }
}

/// LGT-21.
#[test]
fn a_light_node_retracts_all_that_a_lost_device_of_its_member_wrote() {
    let keep_two = [("OSIER_LIMITS_REPLAY_ENTRIES", "2")];
    let club = Club::on(Node::start_with(Folder::new(), &keep_two));
    let laptop = club.admit();
    spam(&club, &laptop);
    let bucket = Folder::new();
    offload_general(&club.server, &bucket.path());
    let phone = Node::start();
    let link = laptop.ok(&["space", "device-link", "club"]);
    phone.ok(&["space", "join", link.trim(), "--role", "light"]);
    phone.ok(&["space", "remove-device", "club", &laptop.id()]);
    publish(&phone, SPAM);
    wait_until("it shows the topic", || screen(&phone).len() == 50);

    let retract = ["retract", "club", "--author", "me"];
    assert!(phone.ok(&retract).contains("Retracted 1502 messages"));
    for node in [&club.server, &club.owner] {
        wait_until("all but the first message are retracted", || {
            let export = node.ok(&["export", "general"]);
            export.contains("first") && !export.contains(SPAM)
        });
    }
    assert!(phone.ok(&retract).contains("no message or value"));
    assert!(!files_have(&club.owner.stop().path(), SPAM));
    assert!(phone.state("general")["entries"].as_u64() < Some(3_000));
}

/// ROS-24, BKT-210.
#[test]
fn an_erasure_reaches_what_a_server_has_offloaded() {
    let keep_two = [("OSIER_LIMITS_REPLAY_ENTRIES", "2")];
    let club = Club::on(Node::start_with(Folder::new(), &keep_two));
    let spammer = club.admit();
    let id = spam(&club, &spammer);
    let bucket = Folder::new();
    offload_general(&club.server, &bucket.path());
    club.owner.ok(&["space", "remove-member", "club", &id]);
    club.owner
        .ok(&["space", "remove-member", "club", &id[..8], "--retract"]);
    wait_until("the spam is gone", || screen(&club.server) == ["first"]);
    let newcomer = joined_as(&club, "light");
    wait_until("a newcomer gets none", || screen(&newcomer) == ["first"]);

    let url = arg(&bucket.path());
    let uploaded = json(&club.server.data(), &["archive", "general", &url]);
    assert_eq!(uploaded["entries"], 1, "{uploaded}");
    let (folder, _) = restored(&club.server.stop(), &url);
    assert!(!files_have(&folder.path(), SPAM));
}

/// ROS-24.
#[test]
fn a_removed_topic_is_deleted_on_every_node_and_in_the_bucket() {
    let club = Club::found();
    let member = club.admit();
    let light = joined_as(&club, "light");
    spam(&club, &member);
    wait_until("it shows the topic", || screen(&light).len() == 50);
    let away = light.stop();
    let bucket = Folder::new();
    let url = arg(&bucket.path());
    archive_club(&club.server, &url);
    let archived = bytes_in(&bucket.path());

    let delete = ["space", "rm", "club", "general", "--delete-history"];
    let error = refusal(&member, &delete);
    assert!(error.contains("only the owner"), "{error}");
    club.owner.ok(&delete[..4]);
    assert!(has(&club.owner, "first"));
    club.owner.ok(&delete);
    for node in [club.owner, member, Node::start_in(away)] {
        wait_until("the topic is gone", || !lists(&node, "general"));
        assert!(!files_have(&node.stop().path(), SPAM));
    }
    wait_until("the server has deleted it", || {
        !lists(&club.server, "general")
    });
    assert!(bytes_in(&bucket.path()) < archived / 10);
    let server = club.server.stop();
    assert!(!files_have(&server.path(), SPAM));
    restored(&server, &url);
}

/// CLO-3.
#[test]
fn an_operator_lists_limits_and_withdraws_tokens() {
    let server = Node::start();
    let issued = json(
        &server.data(),
        &[
            "space",
            "server-token",
            "--spaces",
            "2",
            "--bytes-max",
            "20000",
        ],
    );
    let (token, id) = (
        issued["token"].as_str().unwrap(),
        issued["id"].as_str().unwrap(),
    );
    let owner = Node::start();
    owner.ok(&["space", "new", "mine", "--closed", "--server", token]);
    for topic in ["files", "talk"] {
        owner.ok(&["space", "topic", "mine", topic]);
    }
    owner.publish_lines("files", &lines(&"x".repeat(30_000), 1));
    server.until_state("files", |state| state["entries"] == 1);
    let listed = || json(&server.data(), &["space", "tokens"])["tokens"][0].clone();
    assert_eq!(listed()["spaces"].as_array().unwrap().len(), 1);
    assert!(listed()["bytes"].as_u64() > Some(30_000));

    owner.ok(&["publish", "talk", "--text", "too much"]);
    wait_until("the server says why it refuses", || {
        server.ok(&["status", "talk"]).contains("limit-token")
    });
    let _open = owner.request("/v1/topics/talk/timeline");
    wait_until("the writer is told", || {
        owner
            .ok(&["status", "talk"])
            .contains("the archive refuses entries")
    });
    assert_eq!(server.state("talk")["entries"], 0);
    server.ok(&["space", "limit-token", &id[..8], "--none"]);
    let other = Club::on(server);
    let server = other.server;
    server.until_state("talk", |state| state["entries"] == 1);

    assert!(
        server
            .ok(&["space", "withdraw-token", token])
            .contains("stay until")
    );
    let server = Node::start_in(server.stop());
    assert!(server.ok(&["space", "tokens"]).contains("withdrawn"));
    let error = refusal(
        &owner,
        &["space", "new", "second", "--closed", "--server", token],
    );
    assert!(error.contains("withdrawn"), "{error}");
    owner.ok(&["space", "invite", "mine"]);
}

/// ROS-20.
#[test]
fn a_name_does_not_capture_the_short_id_of_a_private_topic() {
    let club = Club::found();
    let admin = club.admit();
    club.owner
        .ok(&["space", "topic", "club", "staff", "--private"]);
    club.owner
        .ok(&["space", "role", "club", &admin.id(), "admin"]);
    wait_until("it is an admin", || {
        roster(&admin).to_string().contains(r#""role":"admin""#)
    });
    let state = club.owner.state("staff");
    let digits = &state["id"].as_str().unwrap()[..4];
    let error = refusal(&admin, &["space", "topic", "club", &digits.to_uppercase()]);
    assert!(error.contains("looks like it"), "{error}");

    club.owner.join(&admin.new_topic(digits));
    let error = refusal(&club.owner, &["publish", digits, "--text", "private"]);
    assert!(error.contains("names 2 topics"), "{error}");
}

/// CLO-2.
#[test]
fn a_link_says_what_it_does_and_a_device_is_removed_by_name() {
    let club = Club::found();
    let link = |command| club.owner.ok(&["space", command, "club"]).trim().to_owned();
    let phone = Node::start();
    let preview = |link: &str| json(&phone.data(), &["space", "preview", link]);
    for (command, kind) in [
        ("invite", "invite"),
        ("device-link", "device"),
        ("recovery-link", "recovery"),
    ] {
        let link = link(command);
        assert!(link.starts_with(&format!("osier1{kind}")), "{kind}");
        let shown = preview(&link);
        assert_eq!([&shown["kind"], &shown["name"]], [kind, "club"]);
    }
    let device_link = link("device-link");
    let disguised = device_link.replacen("device", "invite", 1);
    assert!(refusal(&phone, &["space", "join", &disguised]).contains("of the kind"));
    assert_eq!(preview(&device_link)["joined"], false);
    phone.ok(&["space", "join", &device_link]);
    assert_eq!(preview(&device_link)["joined"], true);
    assert!(
        phone
            .ok(&["space", "join", &link("invite")])
            .contains("was not used")
    );
    let error = refusal(&club.admit(), &["space", "join", &device_link]);
    assert!(error.contains("another member"), "{error}");

    let tablet = Node::start();
    tablet.ok(&["space", "join", &link("device-link")]);
    let error = refusal(&phone, &["space", "remove-device", "club", &phone.id()]);
    assert!(error.contains("cannot remove itself"), "{error}");
    tablet.ok(&["space", "remove-device", "club", &phone.id()[..8]]);
    wait_until("the phone is removed", || {
        roster(&phone)["membership"] == "removed"
    });
    assert_eq!(
        [&club.owner, &tablet].map(|node| roster(node)["membership"].clone()),
        ["device"; 2]
    );
}
