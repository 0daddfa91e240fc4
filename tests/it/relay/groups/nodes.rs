//! Groups on several nodes, of which one decides (`GRP-7`).

use std::{fs, thread, time::Duration};

use osier_nostr::Event;
use serde_json::json;

use super::{
    ADMIN, MEMBER, STRANGER, create, event, found, hex, list, login, messages, refusal, start,
    until_count,
};
use crate::support::{
    client::Client,
    json as json_of,
    node::{Folder, Node, arg, is_complete},
    ok,
    program::Program,
    release::Release,
    wait_until,
};

const GROUPS: [(&str, &str); 1] = [("OSIER_RELAY_GROUPS", "true")];

/// A data folder for another node of the same relay.
pub(super) fn beside(first: &Node) -> Folder {
    let folder = Folder::new();
    ok(
        &folder.path(),
        &["topic", "join", &first.ticket("lobby"), "--role", "archive"],
    );
    let copied = fs::copy(
        first.data().join("relay.key"),
        folder.path().join("relay.key"),
    );
    copied.expect("the first node has a key");
    folder
}

fn joined(first: &Node) -> Node {
    let node = start(beside(first));
    node.until_status("lobby", is_complete);
    node
}

/// Publishes a request again until the nodes have found each other.
fn insist(node: &Node, request: &Event) {
    let mut client = Client::connect(node);
    wait_until("the request is accepted", || {
        let (is_accepted, reason) = client.publish(request);
        assert!(is_accepted || reason.starts_with("error:"), "{reason}");
        is_accepted
    });
}

fn decider(node: &Node) -> String {
    let decider = json_of(&node.data(), &["group", "decider"]);
    decider["node"].as_str().unwrap_or_default().to_owned()
}

#[test]
fn any_of_three_nodes_takes_requests_and_a_removed_member_reads_on_none() {
    let first = start(Folder::new());
    create(&first, &[&["private"]]);
    let [second, third] = [joined(&first), joined(&first)];
    // Larger than a gossip message.
    let about = "words ".repeat(2_000);
    insist(
        &second,
        &event(
            ADMIN,
            9002,
            &[&["private"], &["closed"], &["about", &about]],
        ),
    );
    assert!(list(&mut login(&second, ADMIN), 39_000).contains(&json!(["about", about])));
    insist(&third, &event(ADMIN, 9000, &[&["p", &hex(4)]]));
    // The change is there as soon as it is acknowledged.
    login(&third, 4).publish_all(&[event(4, 9, &[])]);
    let promotion = event(MEMBER, 9000, &[&["p", &hex(MEMBER), "admin"]]);
    assert!(refusal(&mut login(&third, MEMBER), &promotion).starts_with("restricted:"));

    insist(&second, &event(ADMIN, 9001, &[&["p", &hex(MEMBER)]]));
    login(&second, ADMIN).publish_all(&[event(ADMIN, 9, &[])]);
    for node in [&first, &second, &third] {
        until_count(&mut login(node, ADMIN), &json!({ "kinds": [9] }), 2);
        assert_eq!([MEMBER, STRANGER].map(|user| messages(node, user)), [0, 0]);
        assert_eq!(decider(node), first.id());
    }
    assert!(
        third
            .ok(&["moderate", "remove", "group", "g"])
            .contains("is deleted")
    );
    until_count(
        &mut login(&second, ADMIN),
        &json!({ "kinds": [9, 39_000] }),
        0,
    );
}

/// The second node is behind, and a removed member sends it the request that once added him
/// (`GRP-211`).
#[test]
fn without_the_deciding_node_changes_are_refused_and_messages_are_not() {
    let first = start(Folder::new());
    let mut admin = create(&first, &[&["private"]]);
    let second = joined(&first).stop();
    let put = event(ADMIN, 9000, &[&["p", &hex(4)]]);
    admin.publish_all([
        &put,
        &event(ADMIN, 9001, &[&["p", &hex(4)]]),
        &event(ADMIN, 9, &[]),
    ]);
    let first = first.stop();

    let second = start(second);
    let mut client = login(&second, MEMBER);
    let reason = refusal(&mut client, &put);
    assert!(
        reason.starts_with("error:") && reason.contains("out of reach"),
        "{reason}"
    );
    client.publish_all(&[event(MEMBER, 9, &[])]);
    assert_eq!(messages(&second, MEMBER), 1);

    let first = start(first);
    second.join_as(&first.ticket("lobby"), "archive");
    for node in [&first, &second] {
        until_count(&mut login(node, MEMBER), &json!({ "kinds": [9] }), 2);
        assert_eq!(messages(node, 4), 0);
    }
}

/// GRP-202, GRP-5, GRP-6: the old deciding node goes on for a while without knowing of the new one.
#[test]
fn after_a_takeover_the_more_private_reading_wins() {
    const OUSTED: u8 = 4;
    let first = start(Folder::new());
    let spam = event(MEMBER, 9, &[&["t", "spam"]]);
    let promotion = event(ADMIN, 9000, &[&["p", &hex(OUSTED), "admin"]]);
    create(&first, &[]).publish_all([&spam, &promotion]);
    let second = joined(&first);
    let first = first.stop();

    second.ok(&["topic", "declare-complete", "lobby", "--yes"]);
    assert!(
        second
            .ok(&["group", "take-over"])
            .contains("this node decides")
    );
    login(&second, ADMIN).publish_all(&[
        event(ADMIN, 9005, &[&["e", &spam.id().to_string()]]),
        event(ADMIN, 9002, &[&["private"]]),
        event(ADMIN, 9001, &[&["p", &hex(OUSTED)]]),
        event(ADMIN, 9, &[]),
    ]);
    let second = second.stop();
    let first = start(first);
    insist(&first, &event(OUSTED, 9002, &[&["name", "Renamed"]]));
    insist(
        &first,
        &event(
            OUSTED,
            9000,
            &[&["p", &hex(OUSTED), "admin"], &["p", &hex(STRANGER)]],
        ),
    );

    let second = start(second);
    second.join_as(&first.ticket("lobby"), "archive");
    for node in [&first, &second] {
        wait_until("the nodes agree", || decider(node) == second.id());
        let mut admin = login(node, ADMIN);
        until_count(&mut admin, &json!({ "kinds": [9002] }), 2);
        until_count(&mut admin, &json!({ "kinds": [9] }), 1);
        assert_eq!(
            [MEMBER, OUSTED, STRANGER].map(|user| messages(node, user)),
            [1, 0, 0]
        );
        until_count(
            &mut admin,
            &json!({ "kinds": [39_002], "#p": [hex(STRANGER)] }),
            0,
        );
    }
    insist(&first, &event(ADMIN, 9008, &[]));
    until_count(&mut login(&second, ADMIN), &json!({ "kinds": [9] }), 0);
    // An export has hidden events too, so only removal keeps them out of it.
    wait_until("the events are removed", || {
        let exported = second.ok(&["export", "lobby"]);
        assert!(exported.contains(r#""kind":9008,"#));
        !exported.contains(r#""kind":9,"#) && !exported.contains(r#""kind":39000,"#)
    });
}

/// GRP-211: the request waits in the socket of the suspended node.
#[test]
fn a_request_that_was_refused_does_not_act_later() {
    let first = start(Folder::new());
    create(&first, &[&["private"]]).publish_all(&[event(ADMIN, 9, &[])]);
    let second = joined(&first);
    insist(&second, &event(ADMIN, 9000, &[&["p", &hex(4)]]));
    first.suspend();
    let reason = refusal(&mut login(&second, ADMIN), &event(ADMIN, 9002, &[]));
    assert!(reason.contains("out of reach"), "{reason}");
    first.resume();
    insist(&second, &event(ADMIN, 9000, &[&["p", &hex(5)]]));
    // Longer than a request waits for the deciding node to be complete.
    thread::sleep(Duration::from_secs(3));
    assert_eq!(
        [&first, &second].map(|node| messages(node, STRANGER)),
        [0, 0]
    );
}

/// GRP-206.
#[test]
fn requests_that_came_through_a_node_without_groups_are_not_served() {
    let host = start(Folder::new());
    let mut admin = create(&host, &[]);
    let plain = Node::start_in(beside(&host));
    let forged = [9000, 9001, 9005, 9008]
        .map(|kind| event(STRANGER, kind, &[&["p", &hex(STRANGER), "admin"]]));
    let genuine = event(ADMIN, 9000, &[&["p", &hex(4)]]);
    let last = osier_nostr::testing::note(STRANGER, 1, "");
    // The node refuses them from clients, unlike one of an earlier release.
    let file = plain.data().join("requests.jsonl");
    let lines = forged.iter().chain([&genuine, &last]).map(Event::json);
    fs::write(&file, lines.collect::<Vec<_>>().join("\n")).unwrap();
    plain.ok(&["import", "lobby", &arg(&file)]);
    until_count(&mut admin, &json!({ "kinds": [1] }), 1);
    assert_eq!(
        found(&mut admin, &json!({ "authors": [hex(STRANGER)] })).len(),
        1
    );

    // Being stored already does not keep a request from acting.
    admin.publish_all([&genuine, &event(4, 9, &[])]);
    wait_until("it warns", || {
        plain.ok(&["status"]).contains("relay.groups is off")
    });
}

/// GRP-202: the second node stays on the older release.
#[test]
#[ignore = "needs a release"]
fn groups_of_an_older_release_keep_working() {
    // The first release has no groups.
    for release in &Release::programs(Release::Second..) {
        share_a_group_with(release);
    }
}

fn share_a_group_with(release: &Program) {
    let first = Node::start_of_with(release, Folder::new(), &GROUPS);
    let code: &[&[&str]] = &[&["code", "sesame"]];
    create(&first, &[&["private"]]).publish_all(&[
        event(ADMIN, 9002, &[&["private"], &["closed"]]),
        event(ADMIN, 9009, code),
        event(MEMBER, 9, &[]),
    ]);
    let history = json!({ "#h": ["g"] });
    let before = found(&mut login(&first, ADMIN), &history);

    let first = start(first.stop());
    assert_eq!(found(&mut login(&first, ADMIN), &history), before);
    let folder = Folder::new();
    release.ok(&folder.path(), &["topic", "join", &first.ticket("lobby")]);
    fs::copy(
        first.data().join("relay.key"),
        folder.path().join("relay.key"),
    )
    .expect("the file can be copied");
    let second = Node::start_of_with(release, folder, &GROUPS);
    insist(&first, &event(4, 9021, code));
    insist(&first, &event(ADMIN, 9001, &[&["p", &hex(MEMBER)]]));
    for node in [&first, &second] {
        until_count(&mut login(node, 4), &json!({ "kinds": [9] }), 1);
        until_count(&mut login(node, MEMBER), &json!({ "kinds": [9] }), 0);
        assert_eq!(messages(node, STRANGER), 0);
    }
}

#[test]
#[ignore = "takes long"]
fn the_status_says_that_changes_fail_while_the_deciding_node_is_off() {
    let first = start(Folder::new());
    create(&first, &[]);
    let second = joined(&first);
    assert!(second.ok(&["group", "decider"]).contains("take-over"));
    first.stop();
    wait_until("the status warns", || {
        second.ok(&["status"]).contains("osier group take-over")
    });
}
