//! Values on every kind of node, through the command line (`specs/21-values.md`).

use serde_json::Value;

use crate::support::{
    fails, files_have,
    node::{Folder, Node, arg, is_complete, lines},
    ok,
    program::Program,
    release::Release,
    wait_until,
};

const TOPIC: &str = "chat";

fn get(node: &Node, route: &str) -> Value {
    serde_json::from_str(&node.get(&format!("/v1/topics/{TOPIC}/{route}"))).expect("it is JSON")
}

fn publish(node: &Node, text: &str) -> String {
    let printed = node.ok(&["publish", TOPIC, "--text", text]);
    printed
        .split_whitespace()
        .next_back()
        .expect("it prints the hash")
        .to_owned()
}

fn set(node: &Node, subject: &str, key: &str, text: &str) {
    node.ok(&["value", "set", TOPIC, subject, key, text]);
}

fn texts(values: &Value) -> Vec<&str> {
    let values = values.as_array().expect("they are a list").iter();
    values
        .map(|value| value["item"]["text"].as_str().expect("it is text"))
        .collect()
}

fn until_proven(node: &Node, subject: &str, expected: &[&str]) {
    wait_until(&format!("{subject} has {expected:?}"), || {
        let page = get(node, &format!("values?subject={subject}"));
        page["status"]["proven"] == true && texts(&page["values"]) == expected
    });
}

fn reply(node: &Node, parent: &str, text: &str) {
    node.ok(&["publish", TOPIC, "--text", text, "--reply-to", parent]);
}

fn until_replies(node: &Node, parent: &str, expected: &[&str]) {
    wait_until(&format!("the thread has {expected:?}"), || {
        let page = get(node, &format!("messages?thread={parent}"));
        let replies = page["messages"].as_array().expect("they are a list").iter();
        let shown: Vec<_> = replies
            .map(|reply| reply["items"][0]["text"].as_str().unwrap_or(""))
            .collect();
        page["status"]["proven"] == true && shown == expected
    });
}

/// The first message of the topic, with its values.
fn first_message(node: &Node, hash: &str) -> Value {
    let second = &get(node, &format!("messages?after={hash}&limit=1"))["messages"][0];
    let page = get(
        node,
        &format!(
            "messages?before={}&values=true",
            second["hash"].as_str().expect("a hash")
        ),
    );
    assert_eq!(page["status"]["proven"], true);
    page["messages"][0].clone()
}

/// `THR-4`, `THR-6`.
#[test]
fn every_kind_of_node_proves_the_same_thread() {
    let archive = Node::start();
    let ticket = archive.new_topic(TOPIC);
    let question = publish(&archive, "Monday or Friday?");
    reply(&archive, &question, "Monday");
    set(&archive, &question, "reaction/+1", "1");
    archive.publish_lines(TOPIC, &lines("later", 1_500));
    let small = [("OSIER_LIMITS_REPLAY_ENTRIES", "5")];
    let mut expected = vec!["Monday"];
    let members = ["peer", "replay", "light"].map(|role| {
        let member = Node::start_with(Folder::new(), &small);
        member.join_as(&ticket, role);
        until_replies(&member, &question, &expected);
        reply(&member, &question, role);
        expected.push(role);
        until_replies(&archive, &question, &expected);
        member
    });
    for node in members.iter().chain([&archive]) {
        until_replies(node, &question, &expected);
        let shown = first_message(node, &question);
        assert_eq!(shown["replies"], 4);
        assert_eq!(
            shown["reactions"],
            serde_json::json!([{"name": "+1", "count": 1, "own": node.id() == archive.id()}])
        );
    }
    let printed = members[2].ok(&["log", TOPIC, "--thread", &question, "--tail", "1"]);
    assert!(
        printed.contains(&format!("(reply to {}) light", &question[..8])),
        "{printed}"
    );
    archive.new_topic("other");
    let mark = first_message(&archive, &question)["mark"].clone();
    let elsewhere = [
        "publish",
        "other",
        "--text",
        "x",
        "--reply-to",
        mark.as_str().unwrap(),
    ];
    let (_, error) = fails(&archive.data(), &elsewhere);
    assert!(error.contains(&question[..8]), "{error}");
    assert_eq!(archive.ok(&["export", TOPIC]).lines().count(), 1_505);
}

/// `LGT-17`: its entries have long left its cache.
#[test]
fn a_light_member_retracts_all_that_it_has_written() {
    let archive = Node::start();
    let ticket = archive.new_topic(TOPIC);
    let member = Node::start();
    member.join_as(&ticket, "light");
    let question = publish(&member, "a question");
    set(&member, "profile", "name", "overwritten");
    set(&member, "profile", "name", "current");
    reply(&member, &question, "an answer");
    until_replies(&archive, &question, &["an answer"]);
    archive.publish_lines(TOPIC, &lines("later", 1_500));
    wait_until("the cache has moved on", || {
        member.status(TOPIC)["coverage"] != "complete"
    });

    let printed = member.ok(&["retract", TOPIC, "--author", &member.id()]);
    assert!(printed.starts_with("Retracted 4 "), "{printed}");
    until_replies(&archive, &question, &[""]);
    until_proven(&archive, "profile", &[]);
    let log = archive.ok(&["log", TOPIC]);
    assert!(!log.contains("overwritten") && !log.contains("a question"));
}

/// `VAL-9`: the profile and the edit are far below what the light and the replay node keep.
#[test]
fn every_kind_of_node_proves_the_same_values() {
    let archive = Node::start();
    let ticket = archive.new_topic(TOPIC);
    set(&archive, "profile", "name", "the owner");
    let message = publish(&archive, "Monday");
    set(&archive, &message, "edit", "Friday");
    archive.publish_lines(TOPIC, &lines("later", 1_500));
    let small = [("OSIER_LIMITS_REPLAY_ENTRIES", "5")];
    let members = ["peer", "replay", "light"].map(|role| {
        let member = Node::start_with(Folder::new(), &small);
        member.join_as(&ticket, role);
        member
    });
    for node in members.iter().chain([&archive]) {
        until_proven(node, "profile", &["the owner"]);
        until_proven(node, "nothing", &[]);
        let second = &get(node, &format!("messages?after={message}&limit=1"))["messages"][0];
        let second = second["hash"].as_str().unwrap();
        let page = get(node, &format!("messages?before={second}&values=true"));
        assert_eq!(page["status"]["proven"], true);
        assert_eq!(page["messages"].as_array().unwrap().len(), 1);
        assert_eq!(texts(&page["messages"][0]["values"]), ["Friday"]);
    }

    // The light node asks who wrote the message, and the owner's retraction reaches every disk.
    set(&members[2], &message, "reply", "a quoted secret");
    until_proven(&members[0], &message, &["Friday", "a quoted secret"]);
    archive.ok(&["retract", TOPIC, &message]);
    for node in members.into_iter().chain([archive]) {
        until_proven(&node, &message, &[]);
        wait_until("the log has lost it", || {
            !node.ok(&["log", TOPIC]).contains("secret")
        });
        let folder = node.stop();
        assert!(!files_have(&folder.path(), "a quoted secret"));
        ok(&folder.path(), &["check"]);
    }
}

#[test]
fn values_are_no_messages_and_survive_a_backup() {
    let node = Node::start();
    node.new_topic(TOPIC);
    let message = publish(&node, "the only message");
    for emoji in ["one", "two", "three"] {
        set(&node, &message, emoji, "yes");
    }
    node.ok(&["value", "clear", TOPIC, &message, "two"]);
    assert_eq!(node.ok(&["export", TOPIC]), "the only message\n");
    assert_eq!(
        node.ok(&["log", TOPIC, "--tail", "1"])
            .matches("the only message")
            .count(),
        1
    );
    assert!(node.ok(&["log", TOPIC]).contains("two cleared"));

    let files = tempfile::tempdir().unwrap();
    let export = files.path().join("export.json");
    std::fs::write(&export, node.ok(&["--json", "export", TOPIC])).unwrap();
    node.new_topic("copy");
    node.ok(&["import", "copy", &arg(&export), "--keep-text"]);
    assert_eq!(node.status("copy")["entries"], 1);

    let backup = arg(&files.path().join("backup"));
    node.ok(&["backup", &backup]);
    let folder = node.stop();
    ok(&folder.path(), &["restore", &backup, "--replace"]);
    let listed = ok(&folder.path(), &["value", "list", TOPIC, &message]);
    let keys: Vec<_> = listed
        .lines()
        .filter_map(|line| line.split("  ").nth(1))
        .collect();
    assert_eq!(keys, ["one = yes", "three = yes"]);
    ok(&folder.path(), &["check"]);
}

#[test]
fn input_beyond_the_limits_is_refused_with_the_limit() {
    let node = Node::start();
    node.new_topic(TOPIC);
    let unknown = "ab".repeat(32);
    let long = "x".repeat(70_000);
    for (subject, key, text, expected) in [
        ("profile", "", "text", "1 to 256 bytes"),
        ("profile", &long[..257], "text", "1 to 256 bytes"),
        ("profile", "name", &long[..65_537], "at most 65536 bytes"),
        (&long[..129], "name", "text", "1 to 128 bytes"),
        (&unknown, "edit", "text", "no message of this topic"),
        (&unknown[1..], "edit", "text", "63 hex digits"),
    ] {
        let (_, error) = fails(&node.data(), &["value", "set", TOPIC, subject, key, text]);
        assert!(error.contains(expected), "{error}");
    }
    let (_, error) = fails(
        &node.data(),
        &["value", "list", TOPIC, "profile", "--limit", "10001"],
    );
    assert!(error.contains("at most 10000"), "{error}");
    assert_eq!(node.status(TOPIC)["entries"], 0);
    set(&node, &long[..128], &long[..256], &long[..65_536]);
}

/// `VAL-5`: such a value would be shown with the message, and survive its retraction.
#[test]
fn a_mark_with_another_author_is_refused() {
    let node = Node::start();
    node.new_topic(TOPIC);
    publish(&node, "text");
    let message = &get(&node, "messages")["messages"][0];
    let [mark, author] = ["mark", "author"].map(|field| message[field].as_str().unwrap());
    let mistyped = mark.replace(author, &"ab".repeat(32));
    let (_, error) = fails(
        &node.data(),
        &["value", "set", TOPIC, &mistyped, "edit", "new"],
    );
    assert!(error.contains("not the mark of a message"), "{error}");
    set(&node, mark, "edit", "new");
}

/// `VAL-5`: no node would ever show it.
#[test]
fn a_value_about_a_retracted_message_is_refused() {
    let node = Node::start();
    node.new_topic(TOPIC);
    let hash = publish(&node, "text");
    let message = &get(&node, "messages")["messages"][0];
    node.ok(&["retract", TOPIC, &hash]);
    for subject in [&hash, message["mark"].as_str().unwrap()] {
        let (_, error) = fails(
            &node.data(),
            &["value", "set", TOPIC, subject, "edit", "new"],
        );
        assert!(error.contains("was retracted"), "{error}");
    }
    node.ok(&["value", "clear", TOPIC, &hash, "edit"]);
}

/// `STO-220`: a node scrubs at most once a minute, so only its stop erases the second value. Which task lets go
/// of the store last is a matter of chance, hence the rounds.
#[test]
fn a_node_that_stops_beside_a_light_member_has_erased_its_retracted_values() {
    for _ in 0..4 {
        let archive = Node::start();
        let light = Node::joined(&Program::present(), &archive.new_topic(TOPIC), "light");
        for text in ["the first secret", "the second secret"] {
            set(&light, "profile", "name", text);
            until_proven(&archive, "profile", &[text]);
            let page = get(&archive, "values?subject=profile");
            archive.ok(&[
                "retract",
                TOPIC,
                page["values"][0]["hash"].as_str().unwrap(),
            ]);
            until_proven(&light, "profile", &[]);
        }
        for node in [archive, light] {
            let folder = node.stop();
            assert!(!folder.path().join("store.redb.wal").exists());
            assert!(!files_have(&folder.path(), "the first secret"));
        }
    }
}

/// `VAL-5`: the bucket has the edit before the retraction, and a restore brings back only its label.
#[test]
fn a_bucket_keeps_values_and_loses_the_retracted_ones() {
    let directory = tempfile::tempdir().unwrap();
    let bucket = arg(&directory.path().join("bucket"));
    let node = Node::start();
    node.new_topic(TOPIC);
    set(&node, "profile", "name", "kept");
    let message = publish(&node, "text");
    set(&node, &message, "edit", "a secret");
    node.ok(&["archive", TOPIC, &bucket]);
    node.ok(&["retract", TOPIC, &message]);
    node.ok(&["archive", TOPIC, &bucket]);
    let folder = node.stop();
    let key = arg(&folder.path().join("key"));
    let new = Folder::new();
    ok(&new.path(), &["restore", &bucket, "--key", &key]);
    let restored = Node::start_in(new);
    until_proven(&restored, "profile", &["kept"]);
    until_proven(&restored, &message, &[]);
    assert!(!restored.ok(&["log", TOPIC]).contains("secret"));
}

#[test]
fn a_status_has_a_code_and_a_text_without_node_ids() {
    let archive = Node::start();
    let light = Node::joined(&Program::present(), &archive.new_topic(TOPIC), "light");
    let id = archive.id();
    until_proven(&light, "profile", &[]);
    assert_eq!(get(&light, "messages")["status"]["code"], "proven");
    archive.stop();
    for route in ["messages", "values?subject=profile"] {
        wait_until("the archive is missed", || {
            get(&light, route)["status"]["code"] == "unreachable"
        });
        let status = &get(&light, route)["status"];
        let names_it = |field: &str| status[field].to_string().contains(&id[..8]);
        assert!(names_it("details") && !names_it("text"), "{status}");
    }
    assert_eq!(get(&light, "unread")["code"], "unreachable");
}

/// `VAL-12`: the older messages return at new positions of the member's log.
#[test]
fn a_change_of_role_makes_no_message_unread() {
    let archive = Node::start();
    let ticket = archive.new_topic(TOPIC);
    for _ in 0..15 {
        archive.publish_lines(TOPIC, &lines("read", 100));
    }
    let member = Node::joined(&Program::present(), &ticket, "peer");
    member.until_status(TOPIC, is_complete);
    let mark = get(&member, "messages")["read_mark"]
        .as_str()
        .unwrap()
        .to_owned();
    let unread = || get(&member, &format!("unread?since={mark}"));
    assert_eq!(
        (&unread()["count"], &unread()["code"]),
        (&0.into(), &"proven".into())
    );
    member.ok(&["topic", "join", &ticket, "--role", "light"]);
    member.until_status(TOPIC, |status| status["entries"].as_u64() < Some(1_500));
    member.join_as(&ticket, "peer");
    member.until_status(TOPIC, |status| {
        is_complete(status) && status["entries"] == 1_500
    });
    assert_eq!(unread()["count"], 0);
}

/// The absent archive may have taken messages that the count lacks.
#[test]
fn an_unread_count_names_the_archive_that_is_away() {
    let owner = Node::start();
    let archive = Node::joined(&Program::present(), &owner.new_topic(TOPIC), "archive");
    owner.ok(&["grant", TOPIC, &archive.id(), "--role", "archive"]);
    publish(&owner, "unread");
    let light = Node::joined(&Program::present(), &owner.ticket(TOPIC), "light");
    archive.until_state(TOPIC, |state| is_complete(state) && state["entries"] == 2);
    light.until_state(TOPIC, |state| is_complete(state) && state["entries"] == 2);
    let id = archive.id();
    archive.stop();
    wait_until("a page names it", || {
        get(&light, "messages")["status"]["away"][0]["node"] == id
    });
    wait_until("a count names it", || {
        let unread = get(&light, "unread");
        unread["count"] == 1 && unread["away"][0]["node"] == id
    });
}

/// `VAL-14`. The page leaves values out, and has retracted ones.
#[test]
#[ignore = "needs a release"]
fn a_light_node_gets_values_from_an_archive_of_another_release() {
    let large = "x".repeat(60_000);
    for release in Release::programs(Release::V0_3..) {
        for (of_archive, of_member) in [
            (&release, &Program::present()),
            (&Program::present(), &release),
        ] {
            let archive = Node::start_of(of_archive, Folder::new());
            let ticket = archive.new_topic(TOPIC);
            for n in 0..20 {
                set(&archive, "profile", &n.to_string(), &large);
            }
            archive.ok(&["retract", TOPIC, "--author", &archive.id()]);
            for key in ["name", "mood"] {
                set(&archive, "profile", key, key);
            }
            archive.publish_lines(TOPIC, &lines("later", 1_500));
            let light = Node::joined(of_member, &ticket, "light");
            until_proven(
                &light,
                &format!("profile&members={}", archive.id()),
                &["name", "mood"],
            );
            until_proven(&light, "profile&limit=1", &["mood"]);
        }
    }
}

/// `THR-1`, `THR-5`, `THR-6`.
#[test]
#[ignore = "needs older releases"]
fn a_released_archive_carries_replies_and_counts_them_once_it_is_upgraded() {
    for release in Release::programs(Release::V0_3..) {
        let archive = Node::start_of(&release, Folder::new());
        let ticket = archive.new_topic(TOPIC);
        let question = publish(&archive, "Monday or Friday?");
        set(&archive, &question, "reaction/+1", "1");
        archive.publish_lines(TOPIC, &lines("later", 1_500));
        let light = Node::joined(&Program::present(), &ticket, "light");
        reply(&light, &question, "Friday");
        wait_until("the archive shows the reply", || {
            get(&archive, "messages?limit=1")["messages"][0]["items"][0]["text"] == "Friday"
        });
        let shown = first_message(&light, &question);
        assert_eq!(
            (&shown["replies"], &shown["reactions"][0]["count"]),
            (&Value::Null, &1.into())
        );
        let status = &get(&light, &format!("messages?thread={question}"))["status"];
        assert_eq!(status["code"], "unconfirmed");
        assert!(
            status["details"].as_str().unwrap().contains("upgrade"),
            "{status}"
        );

        // A read mark of this release names its topic, in a form that the earlier one reads.
        let mark = &get(&light, "messages")["read_mark"];
        assert_eq!(
            get(
                &archive,
                &format!("unread?since={}", mark.as_str().unwrap())
            )["count"],
            0
        );

        let upgraded = Node::start_in(archive.stop());
        let newcomer = Node::joined(&Program::present(), &upgraded.ticket(TOPIC), "light");
        until_replies(&newcomer, &question, &["Friday"]);
        assert_eq!(first_message(&newcomer, &question)["replies"], 1);
    }
}

/// `VAL-4`, `VAL-11`.
#[test]
#[ignore = "needs older releases"]
fn a_released_archive_carries_values_and_proves_them_once_it_is_upgraded() {
    for release in Release::programs(..Release::V0_3) {
        let archive = Node::start_of(&release, Folder::new());
        let ticket = archive.new_topic(TOPIC);
        archive.publish_lines(TOPIC, &lines("earlier", 20));
        let peer = Node::joined(&Program::present(), &ticket, "peer");
        peer.until_status(TOPIC, is_complete);
        let message = publish(&peer, "Monday");
        set(&peer, &message, "edit", "Friday");
        archive.until_status(TOPIC, |status| status["entries"] == 22);
        // A complete node needs nothing of the archive but its entries.
        until_proven(&peer, &message, &["Friday"]);
        peer.stop();

        let replay = Node::start_with(Folder::new(), &[("OSIER_LIMITS_REPLAY_ENTRIES", "5")]);
        replay.join_as(&ticket, "replay");
        replay.until_status(TOPIC, |status| status["phase"] == "synced");
        for route in ["values?subject=profile", "messages?limit=1&values=true"] {
            let status = &get(&replay, route)["status"];
            assert_eq!(status["proven"], false, "{status}");
            assert!(
                status["details"].to_string().contains("upgrade it"),
                "{status}"
            );
        }
        let counted = get(&replay, "unread");
        assert!(
            counted["reason"].to_string().contains("upgrade it"),
            "{counted}"
        );

        let upgraded = Node::start_in(archive.stop());
        let light = Node::joined(&Program::present(), &upgraded.ticket(TOPIC), "light");
        until_proven(&light, &message, &["Friday"]);
        upgraded.ok(&["check"]);
    }
}
