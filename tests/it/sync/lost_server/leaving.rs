//! Members leave a space whose server may be lost, and join it again.

use super::{TOPIC, light_member, recovery_link, replace_server};
use crate::{
    support::{
        files_have,
        node::{Node, is_complete},
        ok, run, wait_until,
    },
    sync::closed::{Club, has, invite_of, publish, token_of},
};

/// STO-231.
#[test]
fn members_that_leave_while_the_server_is_lost_keep_what_it_had_confirmed() {
    let club = Club::found();
    let (peer, light, absent) = (club.admit(), light_member(&club.owner), club.admit());
    let owner = club.owner.stop();
    publish(&absent, "of the absent");
    wait_until("it has spread", || has(&peer, "of the absent"));
    drop(absent);
    let peer = peer.stop();
    publish(&light, "of the light");
    light.until_state(TOPIC, |state| state["status"]["pending"] == 0);
    let light = light.stop();
    drop(club.server);

    let members = [(peer, "peer"), (light, "light")].map(|(folder, role)| {
        let member = Node::start_in(folder);
        let said = member.ok(&["space", "leave", "club"]);
        assert!(!said.contains("gone"), "{said}");
        (member, role)
    });
    let owner = Node::start_in(owner);
    let _next = replace_server(&owner);
    for (member, role) in &members {
        member.ok(&["space", "join", &invite_of(&owner), "--role", role]);
    }
    wait_until("both have returned", || {
        has(&owner, "of the absent") && has(&owner, "of the light")
    });
}

/// STO-231.
#[test]
fn the_last_node_with_the_roster_can_leave_and_still_replace_the_server() {
    let club = Club::found();
    let recovery = recovery_link(&club.owner);
    publish(&club.owner, "history");
    club.owner
        .until_state(TOPIC, |state| state["status"]["pending"] == 0);
    let owner = club.owner.stop();
    drop(club.server);
    ok(&owner.path(), &["space", "leave", "club"]);
    let listed = ok(&owner.path(), &["topic", "leftovers"]);
    let link = listed
        .lines()
        .find(|line| line.contains("recovery link"))
        .unwrap();
    let rest = ok(
        &owner.path(),
        &["topic", "leftovers", "--discard", &link[..64]],
    );
    assert!(
        rest.contains("roster") && !rest.contains("recovery link"),
        "{rest}"
    );

    let (owner, next) = (Node::start_in(owner), Node::start());
    owner.ok(&["space", "replace-server", &recovery, &token_of(&next)]);
    wait_until("it has returned", || has(&next, "history"));
    assert!(!owner.ok(&["topic", "leftovers"]).contains("roster"));
}

/// STO-231. The connection to the crashed server is still open.
#[test]
fn a_member_that_leaves_just_after_a_crash_keeps_the_last_copy() {
    let club = Club::found();
    let member = club.admit();
    let owner = club.owner.stop();
    publish(&member, "the last copy");
    member.until_state(TOPIC, |state| {
        state["status"]["pending"] == 0 && is_complete(state)
    });
    drop(club.server);
    member.ok(&["space", "leave", "club"]);

    let owner = Node::start_in(owner);
    let _next = replace_server(&owner);
    member.ok(&["space", "join", &invite_of(&owner)]);
    wait_until("it has returned", || has(&owner, "the last copy"));
}

/// STO-231.
#[test]
fn a_light_member_that_leaves_keeps_what_only_its_cache_has() {
    let club = Club::found();
    let (author, light) = (club.admit(), light_member(&club.owner));
    let published = author.ok(&["publish", TOPIC, "--text", "password"]);
    wait_until("it has spread", || {
        has(&light, "password") && has(&club.owner, "password")
    });
    let owner = club.owner.stop();
    author.ok(&[
        "retract",
        TOPIC,
        published.split_whitespace().last().unwrap(),
    ]);
    publish(&author, "last words");
    wait_until("it is cached", || has(&light, "last words"));
    drop((author, club.server));
    light.ok(&["space", "leave", "club"]);

    let owner = Node::start_in(owner);
    let _next = replace_server(&owner);
    light.ok(&["space", "join", &invite_of(&owner), "--role", "light"]);
    wait_until("both have returned", || {
        has(&owner, "last words") && !has(&owner, "password")
    });
}

/// STO-231.
#[test]
fn a_member_that_has_quit_keeps_the_last_copy_when_it_leaves() {
    let club = Club::found();
    let member = club.admit();
    publish(&member, "last words");
    member.ok(&["space", "quit", "club"]);
    drop(club);
    let said = member.ok(&["space", "leave", "club"]);
    assert!(!said.contains("gone"), "{said}");
    assert!(files_have(&member.stop().path(), "last words"));
}

/// STO-231.
#[test]
fn a_removed_device_leaves_without_deleting_what_was_not_delivered() {
    let club = Club::found();
    let author = light_member(&club.owner);
    publish(&author, "in time");
    let (id, folder) = (author.id(), author.stop());
    ok(&folder.path(), &["publish", TOPIC, "--text", "too late"]);
    club.owner.ok(&["space", "remove-member", "club", &id]);
    let author = Node::start_in(folder);
    author.until_state(TOPIC, |state| {
        state["status"]["undelivered"].as_u64() > Some(0)
    });
    author.ok(&["space", "leave", "club"]);
    assert!(files_have(&author.stop().path(), "too late"));
}

#[test]
fn a_join_that_fails_for_want_of_the_server_leaves_no_space_behind() {
    let club = Club::found();
    let (member, invite) = (light_member(&club.owner), invite_of(&club.owner));
    member.ok(&["space", "leave", "club", "--delete-history"]);
    drop(club.server);
    let join = ["space", "join", &invite, "--role", "light"];
    let has_joined = run(&member.data(), &join).status.success();
    assert_eq!(member.ok(&["space", "ls"]).contains("club"), has_joined);
}
