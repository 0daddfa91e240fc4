//! A name leads to the topic that the person means.

use super::closed::{Club, has, publish, refusal};
use crate::support::{node::Node, run, wait_until};

fn open_club() -> Node {
    let owner = Node::start();
    owner.ok(&["space", "new", "club"]);
    owner.ok(&["space", "topic", "club", "general"]);
    publish(&owner, "first");
    owner
}

fn count_named(node: &Node, name: &str) -> usize {
    let listed = node.ok(&["topic", "ls"]);
    listed
        .split_whitespace()
        .filter(|word| *word == name)
        .count()
}

/// `ROS-20`.
#[test]
fn a_name_that_looks_like_another_in_the_space_is_refused() {
    let club = Club::found();
    for owner in [&club.owner, &open_club()] {
        owner.ok(&["space", "topic", "club", "Caf\u{e9}"]);
        for name in [
            "General",
            "general ",
            "general\u{200c}",
            "gener\u{430}l",
            "Cafe\u{301}",
        ] {
            let error = refusal(owner, &["space", "topic", "club", name]);
            assert!(error.contains("look"), "{name:?}: {error}");
        }
        owner.ok(&["space", "topic", "club", "Cafe"]);
    }
    let error = refusal(&club.owner, &["space", "rename", "club", "Cafe", "GENERAL"]);
    assert!(error.contains("looks like"), "{error}");
    club.owner
        .ok(&["space", "rename", "club", "general", "General"]);
}

#[test]
fn a_removed_topic_gives_up_its_name() {
    let club = Club::found();
    for owner in [&club.owner, &open_club()] {
        owner.ok(&["space", "rm", "club", "general"]);
        assert!(has(owner, "first"));
        owner.ok(&["space", "topic", "club", "general"]);
        publish(owner, "second");
        assert!(has(owner, "second") && !has(owner, "first"));
        owner.ok(&["publish", "General", "--text", "third"]);
        assert!(has(owner, "third"));
        owner.ok(&["space", "rm", "club", "general"]);
        owner.ok(&["space", "topic", "club", "General"]);
        publish(owner, "fourth");
        assert!(owner.ok(&["export", "General"]).contains("fourth"));
    }
}

#[test]
fn a_space_does_not_take_the_name_of_a_members_own_empty_topic() {
    let club = Club::found();
    let member = club.admit();
    member.new_topic("diary");
    club.owner.ok(&["space", "topic", "club", "diary"]);
    wait_until("the member has both", || count_named(&member, "diary") == 2);
    let error = refusal(&member, &["publish", "diary", "--text", "private"]);
    assert!(error.contains("names 2 topics"), "{error}");

    let said = run(&club.owner.data(), &["topic", "new", "diary"]).stderr;
    let said = String::from_utf8_lossy(&said);
    assert!(said.contains("Name one by its id"), "{said}");
}

#[test]
fn a_name_does_not_lead_out_of_a_closed_space_once_its_topic_is_gone() {
    let club = Club::found();
    club.owner
        .ok(&["space", "topic", "club", "staff", "--private"]);
    club.owner.new_topic("Staff");
    club.owner.ok(&["publish", "Staff", "--text", "public"]);
    for change in [
        &["space", "rename", "club", "staff", "people"][..],
        &["space", "rename", "club", "people", "staff"],
        &["space", "rm", "club", "staff"],
    ] {
        club.owner.ok(change);
        run(
            &club.owner.data(),
            &["publish", "staff", "--text", "secret"],
        );
    }
    refusal(&club.owner, &["publish", "staff", "--text", "secret"]);
    assert!(!club.owner.ok(&["export", "Staff"]).contains("secret"));
}

#[test]
fn the_name_of_a_private_topic_leads_to_no_other_that_looks_like_it() {
    let club = Club::found();
    let member = club.admit();
    club.owner
        .ok(&["space", "topic", "club", "staff", "--private"]);
    member.new_topic("Staff");
    wait_until("the member has heard of it", || {
        !run(&member.data(), &["status", "staff"]).status.success()
    });
    let error = refusal(&member, &["publish", "staff", "--text", "secret"]);
    assert!(error.contains("no topic"), "{error}");
    member.ok(&["publish", "Staff", "--text", "meant"]);
}
