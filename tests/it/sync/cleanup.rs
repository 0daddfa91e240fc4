//! An owner can always clean up, and removes no more than it names.

use osier_nostr::testing;
use serde_json::Value;

use crate::support::{
    client::Client,
    fails, files_have, json,
    node::{Folder, Node, is_complete, lines},
    wait_until,
};

const TOPIC: &str = "news";

fn newest_hash(node: &Node, topic: &str) -> String {
    let message = json(&node.data(), &["log", topic, "--tail", "1"]);
    message["hash"].as_str().expect("a hash").to_owned()
}

fn has(entries: u64) -> impl Fn(&Value) -> bool {
    move |status| is_complete(status) && status["entries"] == entries
}

/// ENT-240, RET-5.
#[test]
fn a_revocation_waits_for_the_archives_and_brings_no_text_back() {
    let [owner, archive, writer] = [(); 3].map(|()| Node::start());
    owner.ok(&["topic", "new", TOPIC, "--writing", "granted"]);
    let granted = owner.ok(&["grant", TOPIC, &archive.id()]);
    assert!(
        granted.contains("believe it") && granted.contains("`writer`"),
        "{granted}"
    );
    owner.ok(&["grant", TOPIC, &writer.id(), "--role", "writer"]);
    archive.join_as(&owner.ticket(TOPIC), "archive");
    archive.until_status(TOPIC, has(2));
    writer.join(&archive.ticket(TOPIC));
    writer.until_status(TOPIC, has(2));
    writer.ok(&["publish", TOPIC, "--text", "secret"]);
    let secret = newest_hash(&writer, TOPIC);
    owner.until_status(TOPIC, has(3));
    let folder = owner.stop();
    writer.ok(&["retract", TOPIC, &secret]);
    writer.publish_lines(TOPIC, &lines("later", 20));
    archive.until_status(TOPIC, has(24));

    let (_, error) = fails(&folder.path(), &["revoke", TOPIC, &writer.id()]);
    assert!(error.contains("nothing was changed"), "{error}");
    let owner = Node::start_in(folder);
    owner.until_status(TOPIC, has(24));
    owner.ok(&["revoke", TOPIC, &writer.id()]);
    archive.until_status(TOPIC, has(25));

    owner.ok(&["revoke", TOPIC, &writer.id(), "--after", &secret]);
    let newcomer = Node::start();
    newcomer.join(&owner.ticket(TOPIC));
    for node in [&owner, &archive, &newcomer] {
        node.until_status(TOPIC, has(6));
        assert_eq!(
            json(&node.data(), &["log", TOPIC, "--tail", "9"])["removed"],
            "retracted"
        );
    }
}

/// ENT-240: a grant without a role makes an archive.
#[test]
fn no_revocation_of_an_archive_or_in_a_space_uses_an_outdated_history() {
    let [owner, archive, writer] = [(); 3].map(|()| Node::start());
    let ticket = owner.ok(&["space", "new", "club"]);
    owner.ok(&["space", "topic", "club", TOPIC, "--writing", "granted"]);
    for node in [&archive, &writer] {
        owner.ok(&["grant", "club", &node.id()]);
        node.ok(&["space", "join", ticket.trim(), "--role", "archive"]);
        node.ok(&["space", "watch", "club", "--until-synced"]);
    }
    writer.until_status(TOPIC, has(2));
    writer.ok(&["publish", TOPIC, "--text", "secret"]);
    let secret = newest_hash(&writer, TOPIC);
    owner.until_status(TOPIC, has(3));
    let folder = owner.stop();
    writer.ok(&["retract", TOPIC, &secret]);
    archive.until_status(TOPIC, has(4));
    let writer_id = writer.id();
    writer.stop();
    let archive = archive.stop();

    let data = folder.path();
    let lengths =
        || ["club", TOPIC].map(|topic| json(&data, &["status", topic])["entries"].clone());
    let before = lengths();
    let revoke = ["revoke", TOPIC, &writer_id, "--after", &secret];
    let retract_all = ["retract", TOPIC, "--author", &writer_id];
    for command in [&revoke[..], &["revoke", "club", &writer_id], &retract_all] {
        let (_, error) = fails(&data, command);
        assert!(error.contains("nothing was changed"), "{error}");
    }
    assert_eq!(lengths(), before);

    let _archive = Node::start_in(archive);
    let owner = Node::start_in(folder);
    owner.until_status(TOPIC, |status| status["entries"] == 4);
    owner.ok(&revoke);
    assert!(!owner.ok(&["log", TOPIC]).contains("secret"));
}

/// ENT-240.
#[test]
fn an_owner_hears_an_archive_before_it_revokes_it() {
    let [owner, archive] = [(); 2].map(|()| Node::start());
    owner.ok(&["topic", "new", TOPIC, "--writing", "granted"]);
    owner.ok(&["grant", TOPIC, &archive.id()]);
    archive.join_as(&owner.ticket(TOPIC), "archive");
    archive.until_status(TOPIC, has(1));
    owner.until_status(TOPIC, |status| {
        status["providers"][0]["outcome"] == "drained"
    });
    let folder = owner.stop();
    archive.ok(&["publish", TOPIC, "--text", "kept"]);
    let revoke = ["revoke", TOPIC, &archive.id()];
    let (_, error) = fails(&folder.path(), &revoke);
    assert!(error.contains("nothing was changed"), "{error}");
    let owner = Node::start_in(folder);
    owner.ok(&revoke);
    assert!(owner.ok(&["log", TOPIC]).contains("kept"));
}

/// LGT-8.
#[test]
fn a_light_members_retraction_passes_a_message_that_a_full_archive_refuses() {
    let owner = Node::start_with(Folder::new(), &[("OSIER_LIMITS_TOPIC_BYTES_MAX", "30000")]);
    let member = Node::start();
    member.join_as(&owner.new_topic(TOPIC), "light");
    member.until_status(TOPIC, has(0));
    member.ok(&["publish", TOPIC, "--text", "secret"]);
    owner.until_status(TOPIC, has(1));
    let secret = newest_hash(&owner, TOPIC);
    owner.publish_lines(TOPIC, &lines(&"spam".repeat(8_000), 1));
    member.ok(&["publish", TOPIC, "--text", "refused"]);
    member.ok(&["retract", TOPIC, &secret]);
    wait_until("the text is gone", || {
        !owner.ok(&["export", TOPIC]).contains("secret")
    });
    assert!(!owner.ok(&["export", TOPIC]).contains("refused"));
    wait_until("the member says why its message is pending", || {
        let status = member.state(TOPIC)["status"].to_string();
        status.contains("Your messages stay pending")
    });
}

/// STO-230.
#[test]
fn a_full_topic_says_so_stops_no_other_and_can_be_emptied() {
    let owner = Node::start_with(Folder::new(), &[("OSIER_LIMITS_TOPIC_BYTES_MAX", "100000")]);
    let bot = Node::start();
    bot.join(&owner.new_topic(TOPIC));
    owner.ok(&["publish", TOPIC, "--text", "kept"]);
    let spam = "spam".repeat(5_000);
    bot.publish_lines(TOPIC, &lines(&spam, 4));
    owner.until_status(TOPIC, has(5));
    bot.publish_lines(TOPIC, &lines(&spam, 1));
    owner.until_status(TOPIC, has(6));
    bot.publish_lines(TOPIC, &lines(&spam, 2));
    owner.until_status(TOPIC, |status| {
        !is_complete(status)
            && status["status"]["details"]
                .to_string()
                .contains("limit of 100000 bytes")
    });
    let (_, error) = fails(&owner.data(), &["publish", TOPIC, "--text", &spam]);
    assert!(error.contains("limits.topic_bytes_max"), "{error}");
    owner.ok(&["publish", "lobby", "--text", &spam]);

    fails(&bot.data(), &["retract", TOPIC, "--author", &owner.id()]);
    let retract_all = || owner.ok(&["retract", TOPIC, "--author", &bot.id()]);
    let said = retract_all();
    assert!(
        said.contains("Retracted 5 messages") && said.contains("again"),
        "{said}"
    );
    owner.until_status(TOPIC, has(13));
    assert!(retract_all().contains("Retracted 2 messages"));
    wait_until("only the owner's text is left", || {
        bot.ok(&["export", TOPIC]).trim() == "kept"
    });
}

/// STO-230.
#[test]
fn a_backlog_beyond_the_limit_can_be_retracted() {
    let limit = [("OSIER_LIMITS_TOPIC_BYTES_MAX", "50000")];
    let owner = Node::start_with(Folder::new(), &limit);
    let bot = Node::start();
    bot.join(&owner.new_topic(TOPIC));
    bot.until_status(TOPIC, has(0));
    let folder = owner.stop();
    bot.publish_lines(TOPIC, &lines(&"spam".repeat(2_500), 8));
    let owner = Node::start_with(folder, &limit);
    wait_until("the backlog is retracted", || {
        owner.ok(&["retract", TOPIC, "--author", &bot.id()]);
        has(16)(&owner.status(TOPIC))
    });
}

#[test]
fn an_entry_of_nostr_events_is_not_retracted() {
    let node = Node::start();
    Client::connect(&node).publish_all([&testing::note(1, 1, "kept")]);
    let (_, error) = fails(
        &node.data(),
        &["retract", "lobby", &newest_hash(&node, "lobby")],
    );
    assert!(error.contains("osier moderate remove event"), "{error}");
}

/// ENT-212, STO-220.
#[test]
fn a_revocation_that_keeps_nothing_leaves_no_text_on_disk() {
    const TEXT: &str = "words that must go";
    let [owner, writer] = [(); 2].map(|()| Node::start());
    owner.ok(&["topic", "new", TOPIC, "--writing", "granted"]);
    owner.ok(&["grant", TOPIC, &writer.id(), "--role", "writer"]);
    writer.join(&owner.ticket(TOPIC));
    writer.until_status(TOPIC, has(1));
    writer.publish_lines(TOPIC, &lines(TEXT, 50));
    owner.until_status(TOPIC, has(51));
    owner.ok(&["revoke", TOPIC, &writer.id(), "--after", "none"]);
    writer.until_status(TOPIC, has(2));
    let folder = owner.stop();
    assert!(!files_have(&folder.path(), TEXT));

    // The author still has them.
    let owner = Node::start_in(folder);
    owner.ok(&["grant", TOPIC, &writer.id(), "--role", "writer"]);
    owner.until_status(TOPIC, has(53));
}

/// STO-220: a retraction cannot reach text that has left the log.
#[test]
fn pruned_and_evicted_text_leaves_the_disk() {
    const TEXT: &str = "words that must go";
    for role in ["replay", "light"] {
        let owner = Node::start();
        let ticket = owner.new_topic(TOPIC);
        owner.publish_lines(TOPIC, &lines(TEXT, 5));
        let member = Node::start_with(Folder::new(), &[("OSIER_LIMITS_REPLAY_ENTRIES", "20")]);
        member.join_as(&ticket, role);
        member.until_status(TOPIC, has(5));
        let folder = member.stop();
        assert!(files_have(&folder.path(), TEXT), "{role}");
        for _ in 0..4 {
            owner.publish_lines(TOPIC, &lines("later", 300));
        }
        owner.publish_lines(TOPIC, &lines("last", 10));
        let member = Node::start_in(folder);
        member.until_state(TOPIC, |state| {
            state["phase"] == "synced" && !is_complete(state)
        });
        let folder = member.stop();
        assert!(!files_have(&folder.path(), TEXT), "{role}");
    }
}
