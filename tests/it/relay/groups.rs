//! NIP-29 groups over real sockets.

mod clients;
mod nodes;
mod partial;
mod privacy;
mod random;

use std::collections::BTreeSet;

use osier_nostr::{Event, testing};
use osier_reconcile::FrameLimit;
use serde_json::{Value, json};

use crate::support::{
    client::{Client, ids, now},
    compare::compare,
    node::{Folder, Node, is_complete},
    run, wait_until,
};

const ADMIN: u8 = 1;
const MEMBER: u8 = 2;
const STRANGER: u8 = 3;

fn start(folder: Folder) -> Node {
    Node::start_with(folder, &[("OSIER_RELAY_GROUPS", "true")])
}

fn login(node: &Node, user: u8) -> Client {
    let mut client = Client::connect(node);
    assert!(client.authenticate(user).0);
    client
}

fn event(user: u8, kind: u16, tags: &[&[&str]]) -> Event {
    testing::event(user, now(), kind, &[&[&["h", "g"][..]], tags].concat(), "")
}

fn hex(user: u8) -> String {
    testing::pubkey(user).to_string()
}

fn create(node: &Node, flags: &[&[&str]]) -> Client {
    node.until_status("lobby", is_complete);
    let mut admin = login(node, ADMIN);
    admin.publish_all(&[event(ADMIN, 9007, flags), event(MEMBER, 9021, &[])]);
    admin
}

fn refusal(client: &mut Client, event: &Event) -> String {
    let (accepted, reason) = client.publish(event);
    assert!(!accepted, "{event:?}");
    reason
}

/// The ids that match, on which `REQ`, `COUNT` and negentropy must agree.
fn found(client: &mut Client, filter: &Value) -> BTreeSet<String> {
    let filters = std::slice::from_ref(filter);
    let stored = BTreeSet::from_iter(client.req("found", filters).ids);
    client.send(&json!(["CLOSE", "found"]));
    assert_eq!(client.count(filters)["count"], stored.len(), "{filter}");
    let compared = compare(
        client,
        filter,
        &[],
        FrameLimit::new(60_000).expect("a limit"),
    );
    assert_eq!(BTreeSet::from_iter(compared.need), stored, "{filter}");
    stored
}

/// How many of the group's messages a user is shown.
fn messages(node: &Node, user: u8) -> usize {
    found(&mut login(node, user), &json!({ "kinds": [9] })).len()
}

/// The tags of one of the group's lists.
fn list(client: &mut Client, kind: u16) -> Vec<Value> {
    client.ask("REQ", "list", &[json!({ "kinds": [kind], "#d": ["g"] })]);
    let tags = client.expect("EVENT", "list")[2]["tags"].clone();
    client.expect("EOSE", "list");
    client.send(&json!(["CLOSE", "list"]));
    serde_json::from_value(tags).expect("tags")
}

fn until_count(client: &mut Client, filter: &Value, count: usize) {
    wait_until(&format!("{filter} has {count} matches"), || {
        client.count(std::slice::from_ref(filter))["count"] == count
    });
}

/// GRP-4: one filter for each access path of the index.
#[test]
fn a_private_group_leaks_through_no_query() {
    let node = start(Folder::new());
    let mut outsiders = [Client::connect(&node), login(&node, STRANGER)];
    let mut listener = login(&node, STRANGER);
    listener.req("live", &[json!({})]);
    let mut admin = create(&node, &[&["private"], &["hidden"]]);
    let target = "ab".repeat(32);
    let secrets = [7, 10_001].map(|kind| event(MEMBER, kind, &[&["e", &target]]));
    admin.publish_all(&secrets);
    let reactions = json!({ "kinds": [7], "#e": [target] });
    for filter in [
        json!({}),
        json!({ "limit": 1 }),
        json!({ "ids": ids(&secrets) }),
        json!({ "kinds": [7] }),
        json!({ "kinds": [39_000, 39_002] }),
        json!({ "authors": [hex(MEMBER)] }),
        json!({ "authors": [hex(MEMBER)], "kinds": [10_001] }),
        json!({ "#h": ["g", "other"] }),
        json!({ "#d": ["g"] }),
        json!({ "#p": [hex(MEMBER)] }),
        reactions.clone(),
    ] {
        assert!(!found(&mut admin, &filter).is_empty(), "{filter}");
        for outsider in &mut outsiders {
            assert_eq!(found(outsider, &filter), BTreeSet::new(), "{filter}");
        }
    }
    let [anonymous, stranger] = &mut outsiders;
    let nothing = stranger.count(&[json!({ "kinds": [7], "#e": ["cd".repeat(32)] })]);
    assert_eq!(stranger.count(&[reactions]), nothing, "nor does the sketch");
    let group = [json!({ "#h": ["g"] })];
    assert!(
        anonymous
            .refused("COUNT", "g", &group)
            .starts_with("auth-required:")
    );
    assert!(
        stranger
            .refused("REQ", "g", &group)
            .starts_with("restricted:")
    );

    let mut member = login(&node, MEMBER);
    member.req("live", &[json!({ "#h": ["g"], "kinds": [9, 20_009] })]);
    for kind in [9, 20_009] {
        admin.publish_all(&[event(ADMIN, kind, &[])]);
        assert_eq!(member.expect("EVENT", "live")[2]["kind"], kind);
    }
    admin.publish_all(&[
        event(ADMIN, 9001, &[&["p", &hex(MEMBER)]]),
        event(ADMIN, 9, &[&["t", "later"]]),
    ]);
    assert!(
        member.expect("CLOSED", "live")[2]
            .as_str()
            .unwrap()
            .starts_with("restricted:")
    );
    assert_eq!(member.drain(), [Value::Null; 0]);
    assert_eq!(listener.drain(), [Value::Null; 0]);
    assert!(
        listener
            .req("kept", &[json!({ "kinds": [20_009] })])
            .ids
            .is_empty()
    );
}

/// GRP-2, GRP-3.
#[test]
fn events_out_of_context_are_refused() {
    let node = start(Folder::new());
    let mut client = create(&node, &[]);
    let put = event(ADMIN, 9000, &[&["p", &hex(STRANGER)]]);
    let seen = put.id().to_string();
    client.publish_all([&put, &event(MEMBER, 9, &[&["previous", &seen[..8]]])]);
    for invalid in [
        event(MEMBER, 9, &[&["previous", &seen[..8], "00000000"]]),
        event(MEMBER, 9, &[&["previous", "é"]]),
        testing::event(MEMBER, now() - 7_200, 9, &[&["h", "g"]], ""),
        testing::event(MEMBER, now(), 9, &[&["h", "other"]], ""),
    ] {
        assert!(refusal(&mut client, &invalid).starts_with("invalid:"));
    }
    client.publish_all(&[event(ADMIN, 9001, &[&["p", &hex(STRANGER)]])]);
    assert!(client.publish(&put).1.starts_with("duplicate:"));
    assert!(refusal(&mut client, &event(STRANGER, 9, &[])).starts_with("restricted:"));
}

/// GRP-1, GRP-3: turning groups on, and an admin who vanishes.
#[test]
fn the_state_does_not_come_from_users_events() {
    let node = Node::start();
    let old = |kind| testing::event(STRANGER, now(), kind, &[&["h", "old"]], "");
    Client::connect(&node).publish_all(&[old(9)]);
    let node = start(node.stop());
    let mut admin = create(&node, &[&["private"]]);
    assert!(refusal(&mut admin, &old(9007)).starts_with("restricted:"));
    let message = event(MEMBER, 9, &[]);
    let vanish = testing::event(ADMIN, now(), 62, &[&["relay", "ALL_RELAYS"]], "");
    admin.publish_all([&message, &vanish]);

    let node = start(node.kill());
    let filter = json!({ "kinds": [9, 9007] });
    assert_eq!(
        found(&mut login(&node, MEMBER), &filter),
        [message.id().to_string()].into()
    );
    assert_eq!(found(&mut login(&node, STRANGER), &filter), BTreeSet::new());
    node.ok(&["check"]);
    let plain = Node::start_in(node.stop());
    wait_until("it warns", || {
        plain.ok(&["status"]).contains("relay.groups is off")
    });
}

/// GRP-205: otherwise anyone could post into a group by way of a mirrored relay.
#[test]
fn another_relay_cannot_write_into_a_group() {
    let node = start(Folder::new());
    let other = Node::start_with(Folder::new(), &[]);
    let mut admin = create(&node, &[&["restricted"]]);
    let note = testing::note(STRANGER, now(), "in no group");
    Client::connect(&other).publish_all([&event(STRANGER, 9, &[]), &note]);
    let url = format!("ws://{}", other.relay());
    run(&node.data(), &["nostr", "pull", &url]);
    let pulled = found(&mut admin, &json!({ "authors": [hex(STRANGER)] }));
    assert_eq!(pulled, [note.id().to_string()].into());
}

/// MOD-3, MOD-7.
#[test]
fn the_operator_sees_reports_and_removes_reposts_in_groups() {
    let node = start(Folder::new());
    let mut admin = create(&node, &[]);
    let post = testing::note(STRANGER, 1, "buy now");
    let id = post.id().to_string();
    let repost = testing::event(MEMBER, now(), 16, &[&["h", "g"], &["e", &id]], post.json());
    let report = event(MEMBER, 1984, &[&["e", &id, "spam"]]);
    admin.publish_all([&post, &repost, &report]);
    assert!(node.ok(&["moderate", "reports"]).contains("buy now"));

    node.ok(&["moderate", "remove", "event", &id]);
    let copies = json!({ "kinds": [1, 16] });
    assert_eq!(found(&mut admin, &copies), BTreeSet::new());
    node.ok(&["check"]);
}

/// MOD-4
#[test]
fn a_banned_member_reads_no_private_group_until_the_ban_ends() {
    let node = start(Folder::new());
    let mut admin = create(&node, &[&["private"]]);
    let chat = [json!({ "kinds": [9] })];
    let group = [json!({ "#h": ["g"] })];
    let mut listener = login(&node, MEMBER);
    listener.req("live", &chat);
    node.ok(&["moderate", "ban", "key", &hex(MEMBER)]);
    until_count(&mut listener, &json!({ "kinds": [9007] }), 0);
    admin.publish_all(&[event(ADMIN, 9, &[])]);

    let mut late = login(&node, MEMBER);
    for member in [&mut listener, &mut late] {
        assert_eq!(member.drain(), [Value::Null; 0]);
        assert!(
            member
                .refused("REQ", "g", &group)
                .starts_with("restricted:")
        );
        assert_eq!(found(member, &chat[0]), BTreeSet::new());
    }
    node.ok(&["moderate", "clear", "key", &hex(MEMBER)]);
    until_count(&mut late, &chat[0], 1);
}
