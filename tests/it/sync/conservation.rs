//! What one node forgets, the others keep: restores and replacements, followed by ordinary changes.

use std::{thread::sleep, time::Duration};

use super::closed::{Club, has, invite_of, publish, refusal, roster, token_of};
use crate::support::{
    advice::follow_advice,
    files_have,
    network::Network,
    node::{Folder, Node, arg, is_complete, lines, reaches},
    ok,
    program::Program,
    run, wait_until,
};

const TOPIC: &str = "general";

/// An owner, and a light member that may write.
fn granted_topic() -> (Node, Node) {
    let owner = Node::start();
    owner.ok(&["topic", "new", TOPIC, "--writing", "granted"]);
    let member = Node::joined(&Program::present(), &owner.ticket(TOPIC), "light");
    grant(&owner, &member);
    (owner, member)
}

fn grant(owner: &Node, member: &Node) {
    owner.ok(&["grant", TOPIC, &member.id(), "--role", "writer"]);
    member.until_state(TOPIC, |state| state["may_write"] == true);
}

fn until_delivered(member: &Node) {
    member.until_state(TOPIC, |state| state["status"]["pending"] == 0);
}

/// Has `writer` write so much that a light member evicts all that came before, except its grant and its last entry.
fn bury(member: &Node, writer: &Node) {
    until_delivered(member);
    writer.publish_lines(TOPIC, &lines("later", 1_200));
    member.until_state(TOPIC, |state| {
        state["phase"] == "synced"
            && !is_complete(state)
            && state["entries"].as_u64() <= Some(1_202)
    });
}

/// Restores a backup from before `meanwhile`.
fn restored(archive: Node, meanwhile: impl FnOnce(&Node)) -> Node {
    let elsewhere = tempfile::tempdir().expect("a folder");
    let backup = arg(&elsewhere.path().join("backup.redb"));
    archive.ok(&["backup", &backup]);
    meanwhile(&archive);
    let folder = archive.stop();
    ok(&folder.path(), &["restore", &backup, "--replace"]);
    Node::start_in(folder)
}

fn count(node: &Node, word: &str) -> usize {
    node.ok(&["export", TOPIC]).matches(word).count()
}

/// LGT-17, LGT-18.
#[test]
fn a_light_members_writes_outlast_a_restore_and_its_revocation() {
    let (owner, member) = granted_topic();
    let password = member.ok(&["publish", TOPIC, "--text", "my password"]);
    member.ok(&["value", "set", TOPIC, "profile", "name", "former name"]);
    until_delivered(&member);
    let owner = restored(owner, |owner| {
        member.ok(&[
            "retract",
            TOPIC,
            password.split_whitespace().last().unwrap(),
        ]);
        member.ok(&["value", "set", TOPIC, "profile", "name", "present name"]);
        member.publish_lines(TOPIC, &lines("mine", 3));
        bury(&member, owner);
    });
    wait_until("they are back", || count(&owner, "mine") == 3);
    owner.ok(&["topic", "declare-complete", TOPIC, "--yes"]);
    assert!(!has(&owner, "my password"));
    assert!(
        owner
            .ok(&["value", "list", TOPIC, "profile"])
            .contains("present name")
    );

    member.publish_lines(TOPIC, &lines("mine too", 100));
    until_delivered(&member);
    owner.ok(&["revoke", TOPIC, &member.id()]);
    assert_eq!(count(&owner, "mine"), 103);
    member.ok(&["check"]);
    assert!(!files_have(&member.stop().path(), "my password"));
}

/// ENT-242, CMP-229.
#[test]
fn the_owner_takes_what_a_restore_and_a_revocation_have_left_with_a_member() {
    let (owner, light) = granted_topic();
    let light = light.stop();
    let [writer, keeper] =
        [(); 2].map(|()| Node::joined(&Program::present(), &owner.ticket(TOPIC), "peer"));
    grant(&owner, &writer);
    grant(&owner, &keeper);
    let writer_id = writer.id();
    let mut away = None;
    let owner = restored(owner, |_| {
        writer.publish_lines(TOPIC, &lines("history", 1_200));
        wait_until("a member has it", || count(&keeper, "history") == 1_200);
        away = Some(keeper.stop());
        drop(writer);
    });
    owner.ok(&["topic", "declare-complete", TOPIC, "--yes"]);
    owner.ok(&["revoke", TOPIC, &writer_id]);

    let [keeper, light] = [away.unwrap(), light].map(Node::start_in);
    owner.until_state(TOPIC, |state| state["set_aside"][0]["entries"] == 1_200);
    for member in [&keeper, &light] {
        wait_until("it is told", || {
            member
                .get("/v1/topics/general/messages")
                .contains("may have been lost")
        });
        assert!(member.ok(&["status"]).contains("may have been lost"));
        let notes = run(&member.data(), &["log", TOPIC]).stderr;
        assert!(String::from_utf8_lossy(&notes).contains("may have been lost"));
    }
    follow_advice(&owner, "revoke");
    wait_until("it is back", || count(&keeper, "history") == 1_200);
    follow_advice(&owner, "dismiss-loss");
    for node in [&owner, &keeper, &light] {
        node.until_state(TOPIC, |state| {
            state["phase"] == "synced" && state["status"]["lost_before"].is_null()
        });
        node.ok(&["check"]);
    }
}

/// CLO-11.
#[test]
fn a_restored_server_does_not_hand_over_while_a_member_has_what_it_has_lost() {
    let club = Club::found();
    let (member, second) = (club.admit(), Node::start());
    let Club { server, owner } = club;
    owner.ok(&["space", "add-archive", "club", &token_of(&second)]);
    publish(&member, "early");
    wait_until("both archives have it", || {
        has(&server, "early") && has(&second, "early")
    });
    // An archive that has never had the whole space refuses a move for that reason instead.
    for topic in ["club", TOPIC] {
        second.until_state(topic, is_complete);
    }
    let [owner, second] = [owner, second].map(Node::stop);
    let mut away = None;
    let server = restored(server, |server| {
        publish(&member, "late");
        wait_until("it is delivered", || has(server, "late"));
        away = Some(member.stop());
    });
    let [owner, second] = [owner, second].map(Node::start_in);
    let move_to_second = ["space", "move", "club", &token_of(&second)];
    wait_until("the owner is told why", || {
        refusal(&owner, &move_to_second).contains("has lost part of the space")
    });

    let _member = Node::start_in(away.unwrap());
    wait_until("it is back", || has(&server, "late"));
    // The second archive was away, so only a person can say that nothing else is missing.
    server.ok(&["topic", "declare-complete", "--all", "--yes"]);
    wait_until("the space has moved", || {
        run(&owner.data(), &move_to_second).status.success()
    });
    assert!(has(&second, "late"));
}

/// STO-231. Its sessions end before it uploads, so it cannot know what the archive lacks.
#[test]
fn a_full_member_that_leaves_keeps_its_history() {
    let limit = [("OSIER_LIMITS_TOPIC_BYTES_MAX", "20000")];
    let owner = Node::start();
    let member = Node::start_with(Folder::new(), &limit);
    member.join(&owner.new_topic(TOPIC));
    owner.ok(&["publish", TOPIC, "--text", &"long".repeat(7_500)]);
    member.until_state(TOPIC, |state| state["entries"] == 1);
    owner.ok(&["publish", TOPIC, "--text", "one too many"]);
    wait_until("it is full", || {
        member.ok(&["status"]).contains("limit of 20000 bytes")
    });
    member.ok(&["topic", "leave", TOPIC]);
    assert!(member.ok(&["topic", "leftovers"]).contains("entries: 1"));
}

/// ENT-243.
#[test]
fn a_restored_space_gets_its_lost_topic_back_without_a_writer_that_it_has_revoked_since() {
    let owner = Node::start();
    let new_topic =
        |owner: &Node, name| owner.ok(&["space", "topic", "club", name, "--writing", "granted"]);
    owner.ok(&["space", "new", "club"]);
    let member = Node::start();
    let id = member.id();
    owner.ok(&["grant", "club", &id, "--role", "writer"]);
    member.ok(&[
        "space",
        "join",
        owner.ok(&["space", "ticket", "club"]).trim(),
    ]);
    let mut away = None;
    let owner = restored(owner, |owner| {
        new_topic(owner, TOPIC);
        wait_until("it is listed", || {
            member.ok(&["topic", "ls"]).contains(TOPIC)
        });
        member.until_state(TOPIC, |state| state["may_write"] == true);
        publish(&member, "mine");
        until_delivered(&member);
        away = Some(member.stop());
    });
    owner.ok(&["topic", "declare-complete", "club", "--yes"]);
    new_topic(&owner, "later");
    owner.ok(&["revoke", "club", &id]);

    let member = Node::start_in(away.unwrap());
    wait_until("both are listed", || {
        let listed = owner.get("/v1/spaces/club");
        listed.contains(TOPIC) && listed.contains("later")
    });
    wait_until("it is joined", || {
        owner.ok(&["topic", "ls"]).contains(TOPIC)
    });
    wait_until("it is back", || count(&owner, "mine") == 1);
    owner.ok(&["topic", "declare-complete", "club", "--yes"]);
    member.until_state(TOPIC, |state| state["may_write"] == false);
    assert_eq!(count(&owner, "mine"), 1);
}

/// ENT-243.
#[test]
fn a_lost_grant_of_a_space_reaches_a_later_topic() {
    let [owner, member] = [(); 2].map(|()| Node::start());
    owner.ok(&["space", "new", "club"]);
    let mut away = None;
    let owner = restored(owner, |owner| {
        owner.ok(&["grant", "club", &member.id(), "--role", "writer"]);
        member.ok(&[
            "space",
            "join",
            owner.ok(&["space", "ticket", "club"]).trim(),
        ]);
        member.until_state("club", is_complete);
        away = Some(member.stop());
    });
    owner.ok(&["topic", "declare-complete", "club", "--yes"]);
    owner.ok(&["space", "topic", "club", TOPIC, "--writing", "granted"]);
    let member = Node::start_in(away.unwrap());
    wait_until("it is listed", || {
        member.ok(&["topic", "ls"]).contains(TOPIC)
    });
    member.until_state(TOPIC, |state| state["may_write"] == true);
}

/// RET-6.
#[test]
fn the_owner_retracts_messages_that_are_set_aside() {
    let (owner, member) = granted_topic();
    let [first, second, _] = ["hello", "one secret", "another secret"].map(|text| {
        member
            .ok(&["publish", TOPIC, "--text", text])
            .split_whitespace()
            .last()
            .unwrap()
            .to_owned()
    });
    until_delivered(&member);
    owner.ok(&["revoke", TOPIC, &member.id(), "--after", &first]);
    owner.ok(&["retract", TOPIC, &second]);
    owner.ok(&["retract", TOPIC, "--author", &member.id()]);
    let folder = owner.stop();
    assert!(
        !files_have(&folder.path(), "one secret") && !files_have(&folder.path(), "another secret")
    );
}

/// POL-219.
#[test]
fn a_light_member_asks_again_for_a_topic_that_its_archive_has_lacked() {
    let owner = Node::start();
    let ticket = owner.new_topic(TOPIC);
    owner.ok(&["topic", "leave", TOPIC]);
    let member = Node::joined(&Program::present(), &ticket, "light");
    member.until_state(TOPIC, |state| state["phase"] == "failed");
    owner.join_as(&ticket, "archive");
    owner.ok(&["topic", "declare-complete", TOPIC, "--yes"]);
    member.until_state(TOPIC, |state| state["phase"] == "synced");
}

/// TIE-203.
#[test]
fn an_upload_sets_aside_the_offloaded_entries_that_a_revocation_leaves_out() {
    let bucket = tempfile::tempdir().unwrap();
    let url = arg(bucket.path());
    let owner = Node::start_with(Folder::new(), &[("OSIER_LIMITS_REPLAY_ENTRIES", "10")]);
    owner.ok(&["topic", "new", TOPIC, "--writing", "granted"]);
    let writer = Node::joined(&Program::present(), &owner.ticket(TOPIC), "peer");
    grant(&owner, &writer);
    let first = writer.ok(&["publish", TOPIC, "--text", "mine"]);
    writer.publish_lines(TOPIC, &lines("mine", 299));
    wait_until("they arrive", || count(&owner, "mine") == 300);
    let writer_id = writer.id();
    drop(writer);
    owner.ok(&["archive", TOPIC, &url]);
    owner.ok(&[
        "topic",
        "join",
        &owner.ticket(TOPIC),
        "--role",
        "replay",
        "--delete-history",
    ]);
    owner.until_offloaded();

    owner.ok(&[
        "revoke",
        TOPIC,
        &writer_id,
        "--after",
        first.split_whitespace().last().unwrap(),
    ]);
    owner.ok(&["archive", TOPIC, &url]);
    assert_eq!(owner.state(TOPIC)["set_aside"][0]["entries"], 299);
    follow_advice(&owner, "revoke");
    assert_eq!(count(&owner, "mine"), 300);
}

/// TML-18.
#[test]
#[ignore = "needs root"]
fn a_page_drops_a_revoked_writer_while_two_archives_differ() {
    let network = Network::new();
    let owner = Node::start_of(&network.host(1), Folder::new());
    owner.ok(&["topic", "new", TOPIC, "--writing", "granted"]);
    owner.publish_lines(TOPIC, &lines("earlier", 1_200));
    let join = |host, role| Node::joined(&network.host(host), &owner.ticket(TOPIC), role);
    let [second, writer] = [join(2, "archive"), join(3, "peer")];
    owner.ok(&["grant", TOPIC, &second.id(), "--role", "archive"]);
    let writer_id = writer.id();
    owner.ok(&["grant", TOPIC, &writer_id, "--role", "writer"]);
    writer.until_status(TOPIC, |status| status["may_write"] == true);
    publish(&writer, "spam");
    wait_until("both have it", || {
        count(&owner, "spam") == 1 && count(&second, "spam") == 1
    });
    writer.stop();
    let light = join(4, "light");
    light.until_status(TOPIC, |status| reaches(status, &second.id()));
    let page = || light.ok(&["log", TOPIC, "--tail", "5"]);
    assert!(page().contains("spam"));

    network.cut(&[1], &[2]);
    owner.ok(&["revoke", TOPIC, &writer_id, "--after", "none"]);
    wait_until("it leaves the page", || !page().contains("spam"));
    assert_eq!(count(&second, "spam"), 1);
}

/// LGT-18.
#[test]
#[ignore = "needs root"]
fn a_light_member_hands_over_what_it_took_by_gossip_before_it_evicts_that() {
    let network = Network::new();
    let owner = Node::start_of(&network.host(1), Folder::new());
    let ticket = owner.new_topic(TOPIC);
    owner.publish_lines(TOPIC, &lines("earlier", 1_200));
    let [writer, reader] = [2, 3].map(|host| Node::joined(&network.host(host), &ticket, "light"));
    let shows = |text| reader.ok(&["log", TOPIC, "--tail", "5"]).contains(text);
    let _open = [&writer, &reader].map(|member| member.watch(TOPIC));
    publish(&writer, "hello");
    wait_until("they are linked", || shows("hello"));

    network.cut(&[1], &[2, 3]);
    let writer_id = writer.id();
    reader.until_status(TOPIC, |status| reaches(status, &writer_id));
    publish(&writer, "by gossip");
    wait_until("it is shown", || shows("by gossip"));
    writer.stop();
    for _ in 0..48 {
        owner.publish_lines(TOPIC, &lines("later", 25));
    }
    network.heal();
    wait_until("the archive has it", || count(&owner, "by gossip") == 1);
}

/// LGT-9.
#[test]
fn a_new_grant_brings_a_light_members_messages_back() {
    let (owner, member) = granted_topic();
    member.publish_lines(TOPIC, &lines("mine", 25));
    bury(&member, &owner);
    owner.ok(&["revoke", TOPIC, &member.id(), "--after", "none"]);
    member.until_state(TOPIC, |state| state["may_write"] == false);
    grant(&owner, &member);
    publish(&member, "mine again");
    until_delivered(&member);
    assert_eq!(count(&owner, "mine"), 26);
}

/// LGT-17, CLO-10.
#[test]
fn a_new_phone_after_a_restore_costs_no_message() {
    let server = Node::start();
    server.ok(&["space", "new", "club", "--closed"]);
    server.ok(&["space", "topic", "club", TOPIC]);
    let phone = Node::start();
    phone.ok(&["space", "join", &invite_of(&server), "--role", "light"]);
    let server = restored(server, |server| {
        phone.publish_lines(TOPIC, &lines("mine", 2));
        bury(&phone, server);
    });
    wait_until("the phone is back", || count(&server, "mine") > 0);
    server.ok(&["topic", "declare-complete", "club", "--yes"]);
    phone.publish_lines(TOPIC, &lines("mine too", 20));
    until_delivered(&phone);

    let next = Node::start();
    let link = phone.ok(&["space", "device-link", "club"]);
    next.ok(&["space", "join", link.trim(), "--role", "light"]);
    next.ok(&["space", "keep-devices", "club"]);
    assert_eq!(count(&server, "mine"), 22);
}

/// CLO-10.
#[test]
fn a_server_that_was_put_back_signs_no_expiry() {
    let Club { server, owner } = Club::found();
    owner.ok(&["space", "invite", "club", "--expires", "10s"]);
    let folder = server.stop();
    let earlier = Folder::copy_of(&folder.path());
    let server = Node::start_in(folder);
    owner.ok(&["space", "topic", "club", "later"]);
    server.stop();
    sleep(Duration::from_secs(10));

    let server = Node::start_in(earlier);
    wait_until("it has the lost record", || {
        roster(&server)["topics"] == roster(&owner)["topics"]
    });
    assert_eq!(roster(&owner)["invites"], serde_json::json!([]));
    publish(&owner, "nothing has halted");
}

/// CLO-11.
#[test]
fn a_move_with_a_wrong_link_makes_no_archive() {
    let club = Club::found();
    let wrong = club.admit().ok(&["space", "recovery-link", "club"]);
    let target = Node::start();
    let before = roster(&club.owner);
    let error = refusal(
        &club.owner,
        &[
            "space",
            "move",
            "club",
            &token_of(&target),
            "--recovery-link",
            wrong.trim(),
        ],
    );
    assert!(error.contains("owner's current recovery link"), "{error}");
    assert_eq!(roster(&club.owner), before);
    assert!(!target.ok(&["space", "ls"]).contains("club"));
}

/// STO-231, ENT-242. The cache has the message, but not its author's grant.
#[test]
fn a_cache_that_was_left_brings_back_a_message_of_a_writer_revoked_since() {
    for role in ["light", "peer"] {
        let (owner, writer) = granted_topic();
        owner.publish_lines(TOPIC, &lines("later", 1_200));
        let writer_id = writer.id();
        let mut away = None;
        let owner = restored(owner, |owner| {
            publish(&writer, "last words");
            until_delivered(&writer);
            drop(writer);
            let keeper = Node::joined(&Program::present(), &owner.ticket(TOPIC), "light");
            wait_until("it is cached", || has(&keeper, "last words"));
            away = Some(keeper.stop());
        });
        let keeper = away.unwrap();
        ok(&keeper.path(), &["topic", "leave", TOPIC]);
        owner.ok(&["topic", "declare-complete", TOPIC, "--yes"]);
        owner.ok(&["revoke", TOPIC, &writer_id]);

        let keeper = Node::start_in(keeper);
        keeper.ok(&["topic", "join", &owner.ticket(TOPIC), "--role", role]);
        owner.until_state(TOPIC, |state| state["set_aside"][0]["entries"] == 1);
        let keeper = keeper.stop();
        ok(&keeper.path(), &["topic", "leave", TOPIC]);
        assert!(files_have(
            &Node::start_in(keeper).stop().path(),
            "last words"
        ));
    }
}
