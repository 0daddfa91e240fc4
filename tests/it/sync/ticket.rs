//! Tickets of the wrong kind, from mail, and across versions (`ENT-22`, `ENT-207`).

use crate::support::{
    fails, json,
    node::{Folder, Node},
    ok,
    program::Program,
    release::Release,
};

#[test]
fn the_wrong_kind_of_ticket_names_the_right_command() {
    let owner = Folder::new();
    let member = Folder::new();
    let joiner = Node::start();
    for (kind, wrong) in [("topic", "space"), ("space", "topic")] {
        let original = ok(&owner.path(), &[kind, "new", kind]);
        ok(&member.path(), &[kind, "join", &original]);
        let forwarded = ok(&member.path(), &["topic", "ticket", kind]);
        for ticket in [original, forwarded] {
            let (code, error) = fails(&joiner.data(), &[wrong, "join", &ticket]);
            assert_eq!(code, 2, "{error}");
            let hint = format!("`osier {kind} join` (POST /v1/{kind}s)");
            assert!(error.contains(&hint), "{error}");
        }
        assert_eq!(fails(&joiner.data(), &["status", kind]).0, 3, "not joined");
    }
}

#[test]
fn a_member_of_a_space_can_archive_its_list() {
    let owner = Folder::new();
    let member = Folder::new();
    let ticket = ok(&owner.path(), &["space", "new", "team"]);
    ok(&member.path(), &["space", "join", &ticket]);
    let join = ["topic", "join", &ticket, "--role", "archive"];
    assert_eq!(json(&member.path(), &join)["role"], "archive");
    assert!(ok(&member.path(), &["topic", "ls"]).contains("team (space)"));
}

#[test]
fn a_ticket_wrapped_by_mail_is_accepted() {
    let owner = Folder::new();
    let joiner = Folder::new();
    let made = json(&owner.path(), &["topic", "new", "chat"]);
    let (head, tail) = made["ticket"].as_str().unwrap().split_at(72);
    for wrapped in [
        format!("{head}\r\n{tail}"),
        format!("> {head}\n> {tail}"),
        format!("{head}=\n{tail}"),
    ] {
        assert_eq!(
            json(&joiner.path(), &["topic", "join", &wrapped])["id"],
            made["id"]
        );
    }
    ok(&joiner.path(), &["topic", "join", head, tail]);
}

#[test]
#[ignore = "needs older releases"]
fn space_tickets_work_across_versions() {
    let old = Release::First.program();
    let new = Program::present();
    for programs in [[&old, &new], [&new, &old]] {
        let [owner, member] = programs.map(|program| Node::start_of(program, Folder::new()));
        let ticket = owner.ok(&["space", "new", "team"]);
        owner.new_topic("general");
        owner.ok(&["space", "add", "team", "general"]);
        member.ok(&["space", "join", &ticket]);
        // This also runs the new commands against a released node.
        member.until_status("team", |list| list["entries"].as_u64() >= Some(2));
        ok(
            &member.data(),
            &["space", "watch", "team", "--until-synced"],
        );
        ok(&member.data(), &["watch", "general", "--until-synced"]);
        ok(&member.data(), &["status"]);
        // A released node copies the space's label into this ticket.
        ok(
            &Folder::new().path(),
            &["topic", "join", &member.ticket("general")],
        );
    }
}

#[test]
#[ignore = "needs older releases"]
fn an_unlabelled_topic_joined_as_a_space_does_not_wait_forever() {
    let owner = Node::start_of(&Release::First.program(), Folder::new());
    let joiner = Node::start();
    joiner.ok(&["space", "join", &owner.new_topic("chat")]);
    let (code, error) = fails(
        &joiner.data(),
        &["space", "watch", "chat", "--until-synced"],
    );
    assert_eq!(code, 6, "{error}");
    assert!(error.contains("osier topic join"), "{error}");
    assert!(
        joiner
            .ok(&["space", "show", "chat"])
            .contains("osier topic join")
    );
}
