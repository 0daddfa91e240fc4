//! Removing and banning across nodes, by command and by NIP-86.

use std::{fs, path::Path};

use data_encoding::{BASE64, HEXLOWER};
use osier_nostr::{Event, testing};
use osier_reconcile::FrameLimit;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::{
    relay::frames::http,
    support::{
        client::{Client, ids, now},
        compare::compare,
        fails, json as json_of,
        node::{Folder, Node, arg, is_complete},
        ok,
        program::Program,
        release::Release,
        run, wait_until,
    },
};

const ILLEGAL: &str = "zqxcontraband";
const SEARCH: (&str, &str) = ("OSIER_RELAY_SEARCH", "true");

fn is_on_disk(path: &Path) -> bool {
    crate::support::files_have(path, ILLEGAL)
}

fn follower(of: &Node) -> Node {
    let folder = Folder::new();
    ok(&folder.path(), &["topic", "join", &of.ticket("lobby")]);
    ok(&folder.path(), &["moderate", "follow", &of.id()]);
    Node::start_with(folder, &[SEARCH])
}

fn found(node: &Node, filter: Value) -> Vec<String> {
    Client::connect(node).req("s", &[filter]).ids
}

fn assert_has_only(node: &Node, kept: &Event) {
    wait_until("the text leaves the disk", || !is_on_disk(&node.data()));
    let mut client = Client::connect(node);
    let frames = FrameLimit::new(4_096).expect("a limit");
    assert_eq!(found(node, json!({})), ids([kept]));
    assert_eq!(found(node, json!({ "search": ILLEGAL })), ids([]));
    assert_eq!(client.count(&[json!({})])["count"], 1);
    assert_eq!(
        compare(&mut client, &json!({}), &[], frames).need,
        ids([kept])
    );
}

fn is_blocked(node: &Node, event: &Event) -> bool {
    Client::connect(node)
        .publish(event)
        .1
        .starts_with("blocked: ")
}

/// MOD-2, MOD-3, MOD-203, MOD-5.
#[test]
fn one_command_removes_a_post_from_three_nodes_for_good() {
    remove_for_good(None);
}

#[test]
#[ignore = "needs older releases"]
fn a_release_without_moderation_cannot_bring_a_removed_post_back() {
    remove_for_good(Some(&Release::First.program()));
}

fn remove_for_good(release: Option<&Program>) {
    let first = Node::start_with(Folder::new(), &[SEARCH]);
    let second = follower(&first);
    let third = follower(&first);
    let post = testing::note(1, 1, ILLEGAL);
    let kept = testing::note(1, 2, "fine");
    let id = post.id().to_string();
    Client::connect(&second).publish_all([&post, &kept]);
    for node in [&first, &second, &third] {
        node.until_status("lobby", |status| status["entries"] == 2);
        wait_until("it is found", || {
            found(node, json!({ "search": ILLEGAL })) == ids([&post])
        });
        assert!(is_on_disk(&node.data()));
    }
    let [before, after, lines] =
        ["before", "after", "jsonl"].map(|extension| third.data().with_extension(extension));
    third.ok(&["backup", &arg(&before)]);

    first.ok(&[
        "moderate",
        "remove",
        "event",
        &id,
        "--reason",
        "court order",
    ]);
    for node in [&first, &second, &third] {
        assert_has_only(node, &kept);
        assert!(is_blocked(node, &post));
        assert!(
            node.ok(&["moderate", "log"])
                .contains(&format!("remove event {id}  court order"))
        );
    }
    assert_eq!(first.ok(&["export", "lobby"]).trim(), kept.json());

    // A released node syncs the record, ignores it, and brings the post back in a new entry.
    let released = release.map(|release| Node::joined(release, &first.ticket("lobby"), "peer"));
    let mut entries = 3;
    if let Some(released) = &released {
        released.until_status("lobby", is_complete);
        Client::connect(released).publish_all([&post]);
        run(
            &second.data(),
            &["nostr", "pull", &format!("ws://{}", released.relay())],
        );
        entries += 1;
    }
    fs::write(&lines, post.json()).expect("the folder takes a file");
    let import = run(&third.data(), &["import", "lobby", &arg(&lines)]);
    assert!(
        String::from_utf8_lossy(&[import.stdout, import.stderr].concat()).contains("moderator")
    );
    for node in [&first, &second, &third] {
        node.until_status("lobby", |status| status["entries"] == entries);
        assert_has_only(node, &kept);
    }

    // A backup has no index, so restoring one also rebuilds it.
    third.ok(&["backup", &arg(&after)]);
    assert!(is_on_disk(&before) && !is_on_disk(&after));
    for backup in [before, after] {
        let folder = Folder::new();
        ok(&folder.path(), &["restore", &arg(&backup)]);
        let restored = Node::start_with(folder, &[SEARCH]);
        restored.until_status("lobby", |status| status["entries"] == entries);
        assert_has_only(&restored, &kept);
        assert!(is_blocked(&restored, &post));
        restored.ok(&["check"]);
    }
}

/// STO-25: an author's own deletion. Waits for a purge, because a restart would discard the WAL.
#[test]
fn deleted_text_leaves_the_files() {
    let node = Node::start();
    let post = testing::note(1, 1, ILLEGAL);
    let deletion = testing::event(1, 2, 5, &[&["e", &post.id().to_string()]], "");
    for event in [&post, &deletion] {
        Client::connect(&node).publish_all([event]);
    }
    wait_until("the text leaves the disk", || !is_on_disk(&node.data()));
}

/// MOD-201, MOD-4.
#[test]
fn bans_reach_only_followers_and_address_bans_stay_local() {
    let first = Node::start();
    let second = Node::joined(&Program::present(), &first.ticket("lobby"), "peer");
    let key = testing::pubkey(1).to_string();
    let mut open = Client::connect(&first);
    first.ok(&["moderate", "ban", "address", "127.0.0.0/8"]);
    open.closed();
    let upgrade =
        "GET / HTTP/1.1\r\nHost: x\r\nConnection: Upgrade, close\r\nUpgrade: websocket\r\n\r\n";
    assert_eq!(http(&first, upgrade).0, 403);
    first.ok(&["moderate", "allow", "address", "127.0.0.1"]);
    first.ok(&["moderate", "ban", "kind", "7", "--local"]);
    assert_eq!(
        fails(&first.data(), &["moderate", "ban", "key", &key, "typo"]).0,
        2
    );
    assert_eq!(first.status("lobby")["entries"], 0);
    assert!(is_blocked(&first, &testing::event(2, 1, 7, &[], "")));

    first.ok(&["moderate", "ban", "key", &key]);
    second.until_status("lobby", |status| status["entries"] == 1);
    let unfollowed = &json_of(&second.data(), &["moderate", "ls"])["unfollowed"];
    assert_eq!(*unfollowed, json!([{ "node": first.id(), "records": 1 }]));
    assert!(!is_blocked(&second, &testing::note(1, 1, ILLEGAL)));
    second.ok(&["moderate", "follow", &first.id()]);
    let second = Node::start_in(second.kill());
    for kind in [1, 20_001] {
        assert!(is_blocked(
            &second,
            &testing::event(1, now(), kind, &[], "")
        ));
    }

    let stopped = second.stop();
    assert_eq!(
        json_of(&stopped.path(), &["moderate", "remove", "key", &key])["removed"],
        1
    );
    assert!(!is_on_disk(&stopped.path()));
}

/// A NIP-86 request signed by test user `n`.
fn rpc(node: &Node, n: u8, method: &str, params: &Value) -> String {
    let body = json!({ "method": method, "params": params }).to_string();
    let url = format!("http://{}/", node.relay());
    let hash = HEXLOWER.encode(&Sha256::digest(&body));
    let tags: &[&[&str]] = &[&["u", &url], &["method", "POST"], &["payload", &hash]];
    let token = BASE64.encode(testing::event(n, now(), 27_235, tags, "").json().as_bytes());
    format!(
        "POST / HTTP/1.1\r\nHost: x\r\nContent-Type: application/nostr+json+rpc\r\n\
         Authorization: Nostr {token}\r\nContent-Length: {}\r\n\r\n{body}",
        body.len()
    )
}

/// MOD-6, MOD-206, MOD-7.
#[test]
fn an_admin_moderates_by_nip_86() {
    let admin = testing::pubkey(9).to_string();
    let node = Node::start_with(Folder::new(), &[("OSIER_RELAY_ADMINS", &admin)]);
    let call = |method: &str, params: Value| {
        let (status, _, body) = http(&node, &rpc(&node, 9, method, &params));
        assert_eq!(status, 200, "{method}: {body}");
        serde_json::from_str::<Value>(&body).unwrap()
    };
    let list = |method: &str| call(method, json!([]))["result"].clone();
    let post = testing::note(1, 1, "buy now");
    let id = post.id().to_string();
    let key = post.pubkey().to_string();
    let report = testing::event(2, 2, 1984, &[&["e", &id, "spam"], &["p", &key]], "");
    Client::connect(&node).publish_all([&post, &report]);
    assert!(node.ok(&["moderate", "reports"]).contains("buy now"));
    assert_eq!(
        list("listeventsneedingmoderation"),
        json!([{ "id": id, "reason": "spam" }])
    );

    let ban = |n| rpc(&node, n, "banevent", &json!([id, "spam"]));
    let valid = ban(9);
    let requests = [
        ban(8),
        valid.replace("Authorization", "X"),
        valid.replace("\"spam\"", "\"eggs\""),
        valid.clone(),
        valid,
    ];
    assert_eq!(
        requests.map(|request| http(&node, &request).0),
        [401, 401, 401, 200, 401]
    );
    assert_eq!(found(&node, json!({})), ids([&report]));
    assert_eq!(list("listeventsneedingmoderation"), json!([]));
    assert_eq!(json_of(&node.data(), &["moderate", "log"])["by"], admin);

    for ([set, listed, unset], subject, item) in [
        (
            ["banevent", "listbannedevents", "allowevent"],
            json!(id),
            json!({ "id": id, "reason": "r" }),
        ),
        (
            ["banpubkey", "listbannedpubkeys", "unbanpubkey"],
            json!(key),
            json!({ "pubkey": key, "reason": "r" }),
        ),
        (
            ["allowpubkey", "listallowedpubkeys", "unallowpubkey"],
            json!(key),
            json!({ "pubkey": key, "reason": "r" }),
        ),
        (
            ["blockip", "listblockedips", "unblockip"],
            json!("192.0.2.1"),
            json!({ "ip": "192.0.2.1", "reason": "r" }),
        ),
        (
            ["allowkind", "listallowedkinds", "disallowkind"],
            json!(6),
            json!(6),
        ),
        (
            ["disallowkind", "listdisallowedkinds", "allowkind"],
            json!(6),
            json!(6),
        ),
    ] {
        assert!(
            list("supportedmethods")
                .as_array()
                .unwrap()
                .contains(&json!(set))
        );
        assert_eq!(call(set, json!([subject, "r"]))["result"], true);
        assert_eq!(list(listed), json!([item]));
        assert_eq!(call(unset, json!([subject]))["result"], true);
        assert_eq!(list(listed), json!([]));
    }
    Client::connect(&node).publish_all([&post]);
    for method in ["banpubkey", "unknown"] {
        assert!(call(method, json!(["nobody"]))["error"].is_string());
    }
}

/// NOS-213: a copy that a route's topic refuses is made once this node has a grant, and again by
/// the owner once that grant is revoked.
#[test]
fn a_deletion_reaches_a_granted_topic_and_stays_there() {
    let owner = Node::start();
    owner.ok(&["topic", "new", "articles", "--writing", "granted"]);
    let folder = Folder::new();
    for topic in ["lobby", "articles"] {
        ok(&folder.path(), &["topic", "join", &owner.ticket(topic)]);
    }
    let route = [(
        "OSIER_RELAY_ROUTE",
        r#"[{ topic = "articles", filter = '{"kinds":[30023]}' }]"#,
    )];
    let copier = Node::start_with(folder, &route);
    let deletion = testing::event(1, 1, 5, &[&["e", &"ab".repeat(32)]], "");
    Client::connect(&copier).publish_all([&deletion]);
    owner.until_status("lobby", |status| status["entries"] == 1);
    let has_copy = |node: &Node| node.ok(&["export", "articles"]).contains(deletion.json());

    owner.ok(&["grant", "articles", &copier.id(), "--role", "peer"]);
    copier.until_status("articles", |status| status["may_write"] == true);
    // The outbox is drained at startup, which saves waiting for the next purge.
    let copier = Node::start_with(copier.stop(), &route);
    wait_until("the copy is retried", || has_copy(&owner));
    owner.ok(&["revoke", "articles", &copier.id(), "--after", "none"]);
    let owner = Node::start_in(owner.stop());
    wait_until("the owner copies it", || has_copy(&owner));
}
