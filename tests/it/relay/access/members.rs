//! ACC-2: members and invites.

use std::fs;

use osier_nostr::{
    Event,
    testing::{event, note, pubkey},
};
use serde_json::json;

use super::{assert_refused, reload, start, start_in, user};
use crate::{
    relay::nips::{document, supports},
    support::{
        client::{Client, now},
        fails,
        node::Folder,
        ok, wait_until,
    },
};

const CLOSED: &str = "read = 'members'\nwrite = 'members'\n";

fn join(n: u8, code: &str) -> Event {
    event(n, now(), 28_934, &[&["-"], &["claim", code.trim()]], "")
}

/// ACC-204, ACC-206.
#[test]
fn users_join_by_invite_and_leave() {
    let node = start("");
    assert!(!supports(&node, 43));
    assert!(
        fails(&node.data(), &["member", "invite"])
            .1
            .contains("relay.write")
    );
    reload(&node, CLOSED);
    assert!(supports(&node, 43));
    let own = document(&node)["self"].clone();

    let code = node.ok(&["member", "invite"]);
    let mut first = user(&node, 1);
    let mut second = user(&node, 2);
    assert_refused(&mut first, &note(1, 1, ""), "restricted: ");
    assert_refused(&mut first, &join(1, "guess"), "not valid");
    first.publish_all([&join(1, &format!("`{}`.", code.trim())), &note(1, 1, "")]);
    assert!(first.publish(&join(1, &code)).1.starts_with("duplicate: "));
    assert_refused(&mut second, &join(2, &code), "used up");
    first.ask(
        "REQ",
        "list",
        &[json!({ "kinds": [13_534], "authors": [own] })],
    );
    let tags = json!([["-"], ["member", pubkey(1).to_string()]]);
    assert_eq!(first.expect("EVENT", "list")[2]["tags"], tags);
    assert!(
        first
            .req("joins", &[json!({ "kinds": [28_934] })])
            .ids
            .is_empty()
    );
    // Only the relay's own events make members.
    first.publish_all([&event(
        1,
        now(),
        8_000,
        &[&["p", &pubkey(2).to_string()]],
        "",
    )]);

    let invites = [json!({ "kinds": [28_935] })];
    assert!(
        first
            .refused("REQ", "invite", &invites)
            .starts_with("restricted: ")
    );
    reload(&node, &format!("{CLOSED}invite = 'members'\ninvite_s = 0"));
    first.ask("REQ", "invite", &invites);
    let invite = first.expect("EVENT", "invite")[2].clone();
    assert_eq!(invite["pubkey"], own);
    let request = join(2, invite["tags"][1][1].as_str().unwrap());
    assert_refused(&mut second, &request, "expired");
    reload(&node, &format!("{CLOSED}invite = 'members'"));
    second.publish_all([&request]);

    // Flotilla leaves out the tag `-`.
    let leave = event(1, now(), 28_936, &[], "");
    assert_refused(&mut second, &leave, "restricted: ");
    first.publish_all([&leave]);
    first.expect("CLOSED", "list");

    let node = start_in(node.kill(), CLOSED);
    assert_eq!(node.ok(&["member", "ls"]), format!("{}\n", pubkey(2)));
    assert_refused(&mut user(&node, 3), &join(3, &code), "used up");
}

#[test]
fn nodes_with_the_same_key_share_members() {
    let settings = format!("{CLOSED}listed_keys = ['{}']", pubkey(9));
    let first = start(&settings);
    let folder = Folder::new();
    ok(
        &folder.path(),
        &["topic", "join", &first.ticket("lobby"), "--role", "archive"],
    );
    fs::copy(
        first.data().join("relay.key"),
        folder.path().join("relay.key"),
    )
    .unwrap();
    let second = start_in(folder, &settings);

    let mut operator = user(&first, 9);
    operator.req("added", &[json!({ "kinds": [8_000] })]);
    let mut member = user(&second, 1);
    member.publish_all([&join(1, &first.ok(&["member", "invite"]))]);
    member.req("notes", &[json!({ "kinds": [1] })]);
    operator.expect("EVENT", "added");
    user(&first, 1).publish_all([&note(1, 1, "")]);

    first.ok(&["member", "rm", &pubkey(1).to_string()]);
    member.expect("CLOSED", "notes");
    assert_refused(&mut member, &note(1, 2, ""), "restricted: ");
    second.ok(&["member", "add", &pubkey(1).to_string()]);
    member.publish_all([&note(1, 2, "")]);
}

/// ACC-205.
#[test]
fn an_invite_ends_when_it_is_revoked_or_its_sponsor_is_out() {
    let settings = format!("{CLOSED}invite = 'members'");
    let node = start(&settings);
    let code = node.ok(&["member", "invite"]);
    assert!(
        node.ok(&["member", "revoke", code.trim()])
            .contains("is revoked")
    );
    assert!(
        fails(&node.data(), &["member", "revoke", "guess"])
            .1
            .contains("not issued by this relay")
    );

    let hex = |n| pubkey(n).to_string();
    node.ok(&["member", "add", &hex(1)]);
    node.ok(&["moderate", "allow", "key", &hex(2)]);
    let fetched = [1, 2].map(|sponsor| {
        let mut client = user(&node, sponsor);
        client.ask("REQ", "invite", &[json!({ "kinds": [28_935] })]);
        let invite = client.expect("EVENT", "invite");
        invite[2]["tags"][1][1].as_str().unwrap().to_owned()
    });
    node.ok(&["member", "rm", &hex(1)]);
    node.ok(&["moderate", "ban", "key", &hex(2)]);

    let node = start_in(node.kill(), &settings);
    for code in fetched.iter().chain([&code]) {
        assert_refused(&mut user(&node, 3), &join(3, code), "revoked");
    }
}

#[test]
fn the_member_list_has_allowed_keys_and_lacks_banned_ones() {
    let node = start("write = 'members'");
    let hex = |n| pubkey(n).to_string();
    node.ok(&["member", "add", &hex(1)]);
    node.ok(&["moderate", "allow", "key", &hex(2)]);
    node.ok(&["moderate", "ban", "key", &hex(1)]);
    wait_until("the list follows", || {
        let mut client = Client::connect(&node);
        client.ask("REQ", "list", &[json!({ "kinds": [13_534] })]);
        client.expect("EVENT", "list")[2]["tags"] == json!([["-"], ["member", hex(2)]])
    });
}

/// ACC-6.
#[test]
fn strangers_reach_the_inbox_of_members_only() {
    let node = start("write = 'members'");
    let member = pubkey(1).to_string();
    let other = pubkey(2).to_string();
    node.ok(&["member", "add", &member]);
    let to = |key: &str, kind| event(7, now(), kind, &[&["p", key]], "hello");
    let mut stranger = Client::connect(&node);
    assert_refused(&mut stranger, &to(&member, 1), "auth-required: ");

    reload(&node, "write = 'members'\ninbox = true");
    stranger.publish_all(&[1, 1_111, 7, 9_735, 4, 1_059].map(|kind| to(&member, kind)));
    let inbox = [json!({ "#p": [member], "authors": [pubkey(7).to_string()] })];
    assert_eq!(user(&node, 1).req("inbox", &inbox).ids.len(), 6);
    let named: &[&str] = &["p", &member];
    let spam = event(7, now(), 1, &[named; 51], "");
    for refused in [to(&other, 1), to(&member, 30_023), note(7, now(), ""), spam] {
        assert_refused(&mut stranger, &refused, "auth-required: ");
    }
    node.ok(&["member", "rm", &member]);
    assert_refused(&mut stranger, &to(&member, 6), "auth-required: ");
}
