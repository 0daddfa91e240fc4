//! Light nodes, where they meet the other features (`specs/20-light.md`).

use std::fs;

use osier_core::Ticket;
use osier_nostr::{Event, testing};
use serde_json::{Value, json};

use crate::support::{
    client::{Client, ids, now},
    fails,
    lobby::{TOPIC, entries, new_archive, new_owner, until_complete},
    node::{Folder, Node, is_complete, lines, reaches},
    ok,
    program::Program,
    release::Release,
    wait_until,
};

/// An owner with more entries than a light node keeps.
fn large_owner(program: &Program) -> Node {
    let owner = new_owner(program);
    for _ in 0..3 {
        owner.publish_lines(TOPIC, &lines("old", 500));
    }
    owner.publish_lines(TOPIC, &lines("new", 60));
    owner
}

fn light_member(owner: &Node) -> Node {
    let member = Node::joined(&Program::present(), &owner.ticket(TOPIC), "light");
    member.until_state(TOPIC, is_synced);
    member
}

fn is_synced(state: &Value) -> bool {
    state["phase"] == "synced"
}

fn until_shown(node: &Node, text: &str) {
    wait_until(text, || {
        node.ok(&["log", TOPIC, "--tail", "50"]).contains(text)
    });
}

#[test]
fn any_role_becomes_light_and_back() {
    let owner = large_owner(&Program::present());
    let ticket = owner.ticket(TOPIC);
    let member = light_member(&owner);
    for role in ["peer", "archive", "replay"] {
        let state = member.until_state(TOPIC, |state| is_synced(state) && !is_complete(state));
        assert!(
            state["light"] == true && state["role"] == "replay",
            "{state}"
        );
        assert!(entries(&member) < entries(&owner));
        member.ok(&["check"]);
        member.ok(&["publish", TOPIC, "--text", role]);
        member.join_as(&ticket, role);
        until_shown(&owner, role);
        until_complete(&[&member], entries(&owner));
        member.ok(&["check"]);
        member.ok(&[
            "topic",
            "join",
            &ticket,
            "--role",
            "light",
            "--delete-history",
        ]);
    }
}

#[test]
fn a_rolled_back_archive_gets_its_entries_from_a_light_member() {
    let owner = large_owner(&Program::present());
    let member = light_member(&owner);
    let folder = owner.stop();
    let earlier = Folder::copy_of(&folder.path());
    let owner = Node::start_in(folder);
    member.ok(&["publish", TOPIC, "--text", "acknowledged"]);
    until_shown(&owner, "acknowledged");
    member.until_state(TOPIC, is_synced);
    let all = entries(&owner);
    owner.kill();
    let owner = Node::start_in(earlier);
    until_complete(&[&owner], all);
    member.until_state(TOPIC, is_synced);
}

#[test]
fn a_light_member_that_has_lost_its_store_continues_its_chain() {
    let owner = new_owner(&Program::present());
    let member = light_member(&owner);
    member.ok(&["publish", TOPIC, "--text", "before"]);
    until_shown(&owner, "before");
    let folder = member.stop();
    folder.wipe();
    owner.publish_lines(TOPIC, &lines("meanwhile", 3_000));
    Program::present().ok(
        &folder.path(),
        &["topic", "join", &owner.ticket(TOPIC), "--role", "light"],
    );
    let member = Node::start_in(folder);
    member.until_state(TOPIC, is_synced);
    member.ok(&["publish", TOPIC, "--text", "after"]);
    until_shown(&owner, "after");
    assert_eq!(member.state(TOPIC)["own_seq"], 2);
}

#[test]
fn a_light_member_learns_of_its_grant_and_its_revocation() {
    let owner = Node::start();
    owner.ok(&["topic", "new", "closed", "--writing", "granted"]);
    owner.publish_lines("closed", &lines("old", 1_500));
    let member = Node::joined(&Program::present(), &owner.ticket("closed"), "light");
    let publish = ["publish", "closed", "--text", "mine"];
    fails(&member.data(), &publish);
    owner.ok(&["grant", "closed", &member.id(), "--role", "writer"]);
    member.until_state("closed", |state| state["may_write"] == true);
    member.ok(&publish);
    owner.until_state("closed", |state| state["entries"] == 1_502);

    let id = member.id();
    let folder = member.stop();
    Program::present().ok(&folder.path(), &publish);
    owner.ok(&["revoke", "closed", &id]);
    owner.publish_lines("closed", &lines("later", 1_500));
    let member = Node::start_in(folder);
    member.until_state("closed", |state| state["may_write"] == false);
    assert_eq!(member.state("closed")["status"]["pending"], 1);
    member.until_state("closed", |state| state["status"]["undelivered"] == 1);
    let status = &member.state("closed")["status"];
    let details = status["details"].as_str().unwrap();
    assert!(details.contains("lost write access"), "{status}");
    owner.ok(&["grant", "closed", &id, "--role", "writer"]);
    member.until_state("closed", |state| state["status"]["pending"] == 0);
    member.ok(&["check"]);
}

#[test]
fn the_nostr_port_of_a_light_node_claims_only_what_is_cached() {
    let owner = Node::start();
    // A cache withholds the events that are dated before its floor.
    let dates = [1, now() + 120, now() + 121];
    let notes: [Event; 3] = dates.map(|at| testing::note(1, at, "note"));
    Client::connect(&owner).publish_all(&notes[..1]);
    let member = light_member(&owner);
    let ask = |node: &Node| Client::connect(node).req("notes", &[json!({"kinds": [1]})]);
    assert_eq!(
        (ask(&member).ids, ask(&member).hints),
        (ids(&notes[..1]), json!(["finish"]))
    );

    for _ in 0..3 {
        owner.publish_lines(TOPIC, &lines("later", 900));
    }
    wait_until("the first note is evicted", || ask(&member).ids.is_empty());
    assert_ne!(ask(&member).hints, json!(["finish"]));
    Client::connect(&owner).publish_all(&notes[1..2]);
    Client::connect(&member).publish_all(&notes[2..]);
    wait_until("new notes cross", || {
        ask(&member).ids.len() == 2 && ask(&owner).ids.len() == 3
    });
    member.ok(&["check"]);
}

#[test]
fn the_last_own_note_is_erased_although_its_deletion_was_skipped() {
    let owner = large_owner(&Program::present());
    let member = light_member(&owner);
    let note = testing::note(1, now() + 120, "a secret");
    Client::connect(&member).publish_all([&note]);
    wait_until("the archive has it", || {
        owner.ok(&["--json", "log", TOPIC]).contains("a secret")
    });
    let folder = member.stop();
    let deletion = testing::event(1, now() + 121, 5, &[&["e", &note.id().to_string()]], "");
    Client::connect(&owner).publish_all([&deletion]);
    wait_until("the archive erases it", || {
        !owner.ok(&["--json", "log", TOPIC]).contains("a secret")
    });
    for _ in 0..3 {
        owner.publish_lines(TOPIC, &lines("later", 500));
    }
    let member = Node::start_in(folder);
    member.until_state(TOPIC, is_synced);
    assert!(
        Client::connect(&member)
            .req("notes", &[json!({"kinds": [1]})])
            .ids
            .is_empty()
    );
    assert!(!member.ok(&["--json", "log", TOPIC]).contains("a secret"));
    member.ok(&["check"]);
}

#[test]
fn a_member_moves_when_its_archive_is_killed() {
    let program = Program::present();
    let owner = large_owner(&program);
    let mut archives = vec![new_archive(&program, &owner), owner];
    let member = light_member(&archives[1]);
    let served = |archive: &Node| archive.state(TOPIC)["light_members"].as_u64().unwrap_or(0);
    member.until_state(TOPIC, |state| {
        archives.iter().all(|archive| reaches(state, &archive.id()))
    });
    wait_until("it has one home", || {
        archives.iter().map(served).sum::<u64>() == 1
    });
    archives.sort_by_cached_key(served);
    archives.pop().unwrap().kill();
    member.ok(&["publish", TOPIC, "--text", "during the outage"]);
    until_shown(&archives[0], "during the outage");
    wait_until("it has moved", || served(&archives[0]) == 1);
    member.until_state(TOPIC, is_synced);
}

#[test]
fn a_ticket_names_the_relay_of_each_archive() {
    let serves = [("OSIER_IROH_RELAY_SERVE", "true")];
    let owner = Node::start_with(Folder::new(), &serves);
    let archive = Node::start_with(Folder::new(), &serves);
    archive.join_as(&owner.new_topic("news"), "archive");
    archive.until_state("news", is_complete);
    owner.ok(&["grant", "news", &archive.id(), "--role", "archive"]);
    let names = |ticket: &Ticket, node: &Node| {
        let relay = format!("http://{}/", node.relay());
        ticket
            .bootstrap()
            .any(|(id, address)| id.to_string() == node.id() && address == relay)
    };
    wait_until("both relays are named", || {
        let ticket = owner.ticket("news").parse().unwrap();
        names(&ticket, &owner) && names(&ticket, &archive)
    });
}

/// `LGT-2`.
#[test]
#[ignore = "needs older releases"]
fn a_light_member_is_a_replay_node_until_its_archive_is_upgraded() {
    for release in Release::programs(..Release::V0_3) {
        let owner = large_owner(&release);
        let member = light_member(&owner);
        until_shown(&member, "new 59");
        member.ok(&["publish", TOPIC, "--text", "mine"]);
        owner.until_status(TOPIC, |status| status["entries"] == 1_562);

        let folder = member.stop();
        let owner = Node::start_in(owner.stop());
        let member = Node::start_in(folder);
        member.join(&owner.ticket(TOPIC));
        owner.until_state(TOPIC, |state| state["light_members"] == 1);
        member.ok(&["check"]);
    }
}

/// LGT-10. The keys decide each member's home. They are fixed, because chance spreads a dozen unevenly.
/// `LGT-22`.
#[test]
#[ignore = "needs a release"]
fn a_light_member_returns_to_an_archive_without_standbys() {
    for program in Release::programs(Release::V0_3..) {
        let owner = new_owner(&program);
        let member = Node::start_in(light_member(&owner).stop());
        member.until_state(TOPIC, is_synced);
        owner.ok(&["publish", TOPIC, "--text", "after the return"]);
        wait_until("the message", || entries(&member) == entries(&owner));
    }
}

#[test]
#[ignore = "takes long"]
fn members_spread_over_three_archives_and_lose_nothing_with_one() {
    const MEMBERS: u8 = 12;
    let with_key = |key: u8| {
        let folder = Folder::new();
        ok(&folder.path(), &["topic", "new", "scratch"]);
        ok(&folder.path(), &["topic", "leave", "scratch"]);
        folder.wipe();
        fs::write(folder.path().join("key"), format!("{key:02x}").repeat(32)).unwrap();
        folder
    };
    let joined = |key: u8, ticket: &str, role: &str| {
        let folder = with_key(key);
        ok(&folder.path(), &["topic", "join", ticket, "--role", role]);
        Node::start_in(folder)
    };
    let mut archives = vec![Node::start_in(with_key(107))];
    archives[0].publish_lines(TOPIC, &lines("old", 1_200));
    archives[0].publish_lines(TOPIC, &lines("new", 60));
    for key in [108, 109] {
        let archive = joined(key, &archives[0].ticket(TOPIC), "archive");
        archive.until_state(TOPIC, is_complete);
        archives[0].ok(&["grant", TOPIC, &archive.id(), "--role", "archive"]);
        archives.push(archive);
    }
    let ticket = archives[0].ticket(TOPIC);
    let members: Vec<Node> = (1..=MEMBERS)
        .map(|key| joined(key, &ticket, "light"))
        .collect();
    let served = |archive: &Node| archive.state(TOPIC)["light_members"].as_u64().unwrap_or(0);
    wait_until("no archive serves more than half", || {
        let counts: Vec<u64> = archives.iter().map(served).collect();
        let all = u64::from(MEMBERS);
        counts.iter().sum::<u64>() == all && counts.iter().all(|count| *count <= all / 2)
    });

    archives.sort_by_cached_key(served);
    archives.pop().unwrap().kill();
    for (n, member) in members.iter().enumerate() {
        member.ok(&["publish", TOPIC, "--text", &format!("during {n}")]);
    }
    for member in &members {
        wait_until("its screen is proven, with every message", || {
            let screen = member.get(&format!("/v1/topics/{TOPIC}/messages?limit=50"));
            let status = serde_json::from_str::<Value>(&screen).unwrap()["status"].clone();
            status["proven"] == true && screen.matches("during ").count() == members.len()
        });
    }
}

#[test]
fn a_local_read_does_not_wait_for_a_silent_archive() {
    let owner = large_owner(&Program::present());
    let member = light_member(&owner);
    owner.suspend();
    let page = member.get(&format!("/v1/topics/{TOPIC}/messages?limit=10&local=true"));
    owner.resume();
    let page: Value = serde_json::from_str(&page).unwrap();
    assert_eq!(page["messages"].as_array().unwrap().len(), 10, "{page}");
    assert_eq!(page["status"]["loading"], true, "{page}");
}

#[test]
fn the_setting_for_the_budget_limits_the_cache() {
    let owner = new_owner(&Program::present());
    owner.publish_lines(TOPIC, &lines(&"x".repeat(1_000), 200));
    let member = Node::start_with(Folder::new(), &[("OSIER_LIMITS_CACHE_BYTES", "100000")]);
    member.join_as(&owner.ticket(TOPIC), "light");
    let roomy = light_member(&owner);
    member.until_state(TOPIC, is_synced);
    assert_eq!(entries(&roomy), entries(&owner));
    assert!(entries(&member) < 25, "{}", entries(&member));
}
