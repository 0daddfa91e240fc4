//! Private events change nothing that an outsider receives, by any route (`GRP-9`).

use std::{collections::BTreeSet, fs, path::Path};

use osier_nostr::{Event, testing};
use serde_json::{Value, json};

use super::{
    ADMIN, MEMBER, STRANGER, create, event, found, hex, login, messages, nodes::beside, refusal,
    start,
};
use crate::{
    relay::{finish::Background, nips::document},
    support::{
        client::{Client, ids, now},
        fails,
        node::{Folder, Node, arg, is_complete},
        ok, osier, run, wait_until,
    },
};

/// Makes a node create the relay's key, with groups off.
const WITH_KEY: [(&str, &str); 1] = [("OSIER_RELAY_WRITE", "members")];

const WORDS: [&str; 3] = ["4711", "acme", "merger"];

fn in_public_group(user: u8, kind: u16, tags: &[&[&str]]) -> Event {
    testing::event(
        user,
        now(),
        kind,
        &[&[&["h", "open"][..]], tags].concat(),
        "",
    )
}

/// Two notes whose order under BM25 shows how common the words are.
fn bait() -> [Event; 2] {
    let words = WORDS.join(" ");
    [
        testing::note(STRANGER, 1, &format!("probe probe {words} a b")),
        testing::note(STRANGER, 2, &format!("probe {words} {words}")),
    ]
}

fn secrets(target: &str) -> Vec<Event> {
    let tags: &[&[&str]] = &[
        &["h", "g"],
        &["e", target],
        &["p", &hex(STRANGER)],
        &["t", "x"],
    ];
    let text = WORDS.join(" ");
    let mut events = vec![event(
        ADMIN,
        9007,
        &[&["private"], &["hidden"], &["name", &text]],
    )];
    events.push(event(ADMIN, 9000, &[&["p", &hex(MEMBER)]]));
    events.push(event(ADMIN, 9009, &[&["code", "sesame"]]));
    for kind in [1, 7, 9, 11, 10_001, 20_009, 30_023] {
        events.extend((0..4).map(|n| testing::event(MEMBER, now() - 4 + n, kind, tags, &text)));
    }
    for kind in [4, 1_059] {
        events.push(testing::event(
            MEMBER,
            now(),
            kind,
            &[&["p", &hex(ADMIN)], &["e", target]],
            &text,
        ));
    }
    events
}

fn filters(target: &str, secrets: &[Event]) -> Vec<Value> {
    let ids: Vec<String> = secrets.iter().map(|event| event.id().to_string()).collect();
    let mut filters = vec![
        json!({}),
        json!({ "ids": ids }),
        json!({ "authors": [hex(ADMIN), hex(MEMBER)] }),
        json!({ "#e": [target] }),
        json!({ "#e": [target], "kinds": [7] }),
        json!({ "#p": [hex(STRANGER), hex(MEMBER)] }),
        json!({ "#t": ["x"] }),
        json!({ "#h": ["open", "g"] }),
        json!({ "#d": ["open", "g"] }),
        json!({ "kinds": [1] }),
        json!({ "kinds": [4, 1_059] }),
        json!({ "kinds": [20_009] }),
        json!({ "kinds": [9000, 9007, 9009, 30_078, 39_000, 39_002] }),
    ];
    filters.extend(WORDS.map(|word| json!({ "search": format!("probe {word}") })));
    filters.extend(WORDS.map(|word| json!({ "search": word })));
    for mut limited in filters.clone() {
        limited["limit"] = json!(2);
        filters.push(limited);
    }
    filters
}

/// Everything that the relay says to these requests, in its order.
fn transcript(client: &mut Client, filters: &[Value]) -> Vec<Value> {
    let mut said = Vec::new();
    for filter in filters {
        for (request, close) in [
            (json!(["REQ", "q", filter]), "CLOSE"),
            (json!(["COUNT", "q", filter]), "CLOSE"),
            (json!(["NEG-OPEN", "q", filter, "6100000200"]), "NEG-CLOSE"),
        ] {
            client.send(&request);
            said.push(request);
            said.push(client.next());
            while said.last().is_some_and(|message| message[0] == "EVENT") {
                said.push(client.next());
            }
            client.send(&json!([close, "q"]));
        }
    }
    said
}

#[test]
fn adding_private_events_changes_no_answer_to_an_outsider() {
    let settings = [
        ("OSIER_RELAY_GROUPS", "true"),
        ("OSIER_RELAY_SEARCH", "true"),
        ("OSIER_RELAY_AUTH_GRACE_MS", "0"),
    ];
    let node = Node::start_with(Folder::new(), &settings);
    node.until_status("lobby", is_complete);
    let mut admin = login(&node, ADMIN);
    let bait = bait();
    let target = bait[0].id().to_string();
    admin.publish_all(&bait);
    admin.publish_all(&[
        in_public_group(ADMIN, 9007, &[]),
        in_public_group(STRANGER, 9021, &[]),
        testing::event(6, 3, 7, &[&["e", &target]], "+"),
    ]);
    let secrets = secrets(&target);
    let filters = filters(&target, &secrets);
    let prefix = secrets[3].id().to_string()[..8].to_owned();
    let observe = || {
        let marker = [json!({ "search": "probe" })];
        wait_until("search has caught up", || {
            login(&node, ADMIN).req("s", &marker).hints == json!(["finish"])
        });
        let mut outsiders = [Client::connect(&node), login(&node, STRANGER)];
        let mut said: Vec<Value> = outsiders
            .iter_mut()
            .flat_map(|outsider| transcript(outsider, &filters))
            .collect();
        let reply = in_public_group(STRANGER, 9, &[&["previous", &prefix]]);
        said.push(json!(refusal(&mut outsiders[1], &reply)));
        said.push(document(&node));
        said
    };
    let before = observe();
    let mut listener = login(&node, STRANGER);
    listener.req("live", &[json!({ "limit": 0 })]);
    admin.publish_all(&secrets);
    node.new_topic("project-falcon");
    node.until_status("project-falcon", is_complete);
    // The search index takes new events in at least once a second.
    std::thread::sleep(std::time::Duration::from_secs(2));

    let after = observe();
    for (at, (before, after)) in before.iter().zip(&after).enumerate() {
        assert_eq!(before, after, "message {at}");
    }
    assert_eq!(before.len(), after.len());
    assert_eq!(listener.drain(), [Value::Null; 0]);
    assert!(
        login(&node, MEMBER)
            .req("s", &[json!({ "search": "acme" })])
            .ids
            .len()
            > bait.len()
    );
}

/// NOS-241.
#[test]
fn a_push_sends_private_groups_only_when_asked() {
    let node = start(Folder::new());
    let mut admin = create(&node, &[&["private"], &["hidden"]]);
    admin.publish_all(&[
        event(MEMBER, 9, &[]),
        event(ADMIN, 9009, &[&["code", "sesame"]]),
        testing::note(ADMIN, 1, "public"),
    ]);
    let mut secret = [7; 32];
    secret[0] = ADMIN;
    let push = |from: &Node, more: &[&str]| {
        let other = Node::start();
        let url = format!("ws://{}", other.relay());
        let mut command = osier(&from.data());
        command.args(["nostr", "push", &url]).args(more);
        let key = data_encoding::HEXLOWER.encode(&secret);
        assert!(
            command
                .env("OSIER_NOSTR_KEY", key)
                .output()
                .unwrap()
                .status
                .success()
        );
        Client::connect(&other).req("all", &[json!({})]).ids.len()
    };
    assert_eq!(push(&node, &[]), 1);
    assert!(push(&node, &["--private-groups"]) > 3);
    assert_eq!(
        push(&Node::start_in(node.stop()), &[]),
        1,
        "with groups off"
    );
}

/// GRP-204.
#[test]
fn a_private_message_is_reposted_only_in_its_group() {
    let node = start(Folder::new());
    let mut admin = create(&node, &[&["private"]]);
    let message = event(MEMBER, 9, &[]);
    let repost = |tags: &[&[&str]]| testing::event(ADMIN, now(), 16, tags, message.json());
    assert!(refusal(&mut admin, &repost(&[])).starts_with("blocked:"));
    admin.publish_all([&message, &repost(&[&["h", "g"]])]);
}

/// GRP-213.
#[test]
fn a_node_with_groups_off_shows_no_group_of_another_node() {
    let host = Node::start_with(Folder::new(), &WITH_KEY);
    host.until_status("lobby", is_complete);
    let search = [("OSIER_RELAY_SEARCH", "true")];
    let plain = Node::start_with(beside(&host), &search);
    plain.until_status("lobby", is_complete);
    // Other protocols use the tag `h` too, and no client can have their events hidden.
    let unrelated = testing::event(STRANGER, now(), 445, &[&["h", "mls"]], "");
    let tags: &[&[&str]] = &[&["d", "osier/group/x/metadata"], &["h", "mls"]];
    let record = testing::event(STRANGER, now(), 30_078, tags, "");
    let mut stranger = Client::connect(&plain);
    assert!(refusal(&mut stranger, &record).starts_with("restricted:"));
    stranger.publish_all([&unrelated]);
    let stored = found(&mut stranger, &json!({}));
    assert_eq!(stored, BTreeSet::from_iter(ids([&unrelated])));

    let mut listener = Client::connect(&plain);
    listener.req("live", &[json!({ "limit": 0 })]);
    let host = start(host.stop());
    let secret = event(MEMBER, 9, &[]);
    let note = testing::note(ADMIN, now(), "public");
    create(&host, &[&["private"]]).publish_all([&secret, &note]);
    let first = listener.expect("EVENT", "live");
    assert_eq!(first[2]["id"], note.id().to_string());

    let repost = testing::event(MEMBER, now(), 16, &[], secret.json());
    let creation = testing::event(STRANGER, now(), 9007, &[&["h", "new"], &["private"]], "");
    for unjudged in [repost, creation, event(STRANGER, 9, &[])] {
        assert!(refusal(&mut stranger, &unjudged).contains("has groups turned off"));
    }

    let shows_the_rest = |node: &Node| {
        let mut client = Client::connect(node);
        let rest = BTreeSet::from_iter(ids([&note]));
        assert_eq!(found(&mut client, &json!({})), rest);
        for filter in [
            json!({ "ids": ids([&secret]) }),
            json!({ "kinds": [9, 30_078, 39_002] }),
            json!({ "authors": [hex(MEMBER)] }),
            json!({ "#h": ["g"] }),
        ] {
            assert_eq!(found(&mut client, &filter), BTreeSet::new(), "{filter}");
            assert_eq!(client.count(&[filter])["approximate"], true);
        }
    };
    shows_the_rest(&plain);
    wait_until("the search index is built", || {
        let counted = stranger.count(&[json!({ "search": "public" })]);
        counted["count"] == 1
    });
    let counted = stranger.count(&[json!({ "search": "public" })]);
    assert_eq!(counted["approximate"], true);
    shows_the_rest(&Node::start_in(plain.stop()));
}

/// GRP-213.
#[test]
fn a_node_with_groups_off_takes_no_group_event_before_its_first_sync() {
    let host = Node::start_with(Folder::new(), &WITH_KEY);
    host.until_status("lobby", is_complete);
    let folder = beside(&host);
    let stopped = host.stop();
    let plain = Node::start_in(folder);
    let message = event(MEMBER, 9, &[]);
    let mut client = Client::connect(&plain);
    assert!(refusal(&mut client, &message).contains("lacks part of the history"));
    client.publish_all([&testing::note(MEMBER, now(), "public")]);

    let _host = Node::start_in(stopped);
    plain.until_status("lobby", is_complete);
    wait_until("the relay knows that no node hosts groups", || {
        client.count(&[json!({ "kinds": [1] })])["approximate"] != true
    });
    client.publish_all([&message]);
}

/// A file with a group's message, and the note that follows it.
fn group_file(directory: &Path) -> (String, Event) {
    let [secret, note] = [event(MEMBER, 9, &[]), testing::note(ADMIN, now(), "public")];
    let file = directory.join("group.jsonl");
    fs::write(&file, [secret.json(), note.json()].join("\n")).expect("a file");
    (arg(&file), note)
}

fn assert_shows_only(node: &Node, note: &Event) {
    let shown = found(&mut Client::connect(node), &json!({}));
    assert_eq!(shown, BTreeSet::from_iter(ids([note])));
}

/// GRP-214.
#[test]
fn a_group_that_is_imported_before_the_first_start_stays_hidden_with_groups_off() {
    let (folder, files) = (Folder::new(), tempfile::tempdir().unwrap());
    let (file, note) = group_file(files.path());
    let mut import = osier(&folder.path());
    import.env("OSIER_RELAY_GROUPS", "true");
    let imported = import.args(["import", "lobby", &file]).output().unwrap();
    assert!(imported.status.success(), "{imported:?}");
    assert_shows_only(&Node::start_in(folder), &note);
}

/// GRP-214.
#[test]
fn a_group_that_is_imported_at_a_node_with_groups_off_stays_hidden() {
    let host = start(Folder::new());
    host.until_status("lobby", is_complete);
    let plain = Node::start_in(beside(&host));
    wait_until("it knows that groups are on", || {
        plain.ok(&["status"]).contains("relay.groups is off")
    });
    let (file, note) = group_file(&plain.data());
    plain.ok(&["import", "lobby", &file]);
    assert_shows_only(&plain, &note);
    assert_shows_only(&Node::start_in(plain.stop()), &note);
}

#[test]
fn an_import_says_what_becomes_of_an_unknown_group() {
    for (groups, warning) in [
        ("false", "everybody can read them"),
        ("true", "so it hides them"),
    ] {
        let (folder, files) = (Folder::new(), tempfile::tempdir().unwrap());
        let (file, _) = group_file(files.path());
        let mut import = osier(&folder.path());
        import.env("OSIER_RELAY_GROUPS", groups);
        let imported = import.args(["import", "lobby", &file]).output().unwrap();
        let notes = String::from_utf8_lossy(&imported.stderr);
        assert!(imported.status.success(), "{notes}");
        assert_eq!(notes.matches(warning).count(), 1, "{notes}");
    }
}

/// GRP-215. The messages come first, as in a dump that begins with the newest event.
#[test]
fn an_import_with_groups_off_skips_the_groups_that_it_describes_as_private() {
    let node = Node::start();
    let secret = testing::event(MEMBER, now(), 9, &[&["h", "staff"]], "secret");
    let open = testing::event(MEMBER, now(), 9, &[&["h", "lounge"]], "open");
    let descriptions = [
        testing::event(ADMIN, 1, 39_000, &[&["d", "lounge"], &["public"]], ""),
        testing::event(ADMIN, 1, 39_000, &[&["d", "staff"], &["private"]], ""),
    ];
    let file = node.data().join("dump.jsonl");
    let invite = testing::event(ADMIN, 1, 9009, &[&["h", "lounge"], &["code", "abc"]], "");
    let lines = [&secret, &open, &invite, &descriptions[0], &descriptions[1]].map(Event::json);
    // The second file stands for a later part of a long import.
    for lines in [&lines[..], &lines[..1]] {
        fs::write(&file, lines.join("\n")).unwrap();
        let imported = run(&node.data(), &["import", "lobby", &arg(&file)]);
        let notes = String::from_utf8_lossy(&imported.stderr);
        assert!(notes.contains("\"staff\" is private"), "{notes}");
    }
    let shown = found(&mut Client::connect(&node), &json!({}));
    assert_eq!(shown, BTreeSet::from_iter(ids([&open, &descriptions[0]])));

    let folder = node.stop();
    let mut import = osier(&folder.path());
    import.env("OSIER_RELAY_GROUPS", "true");
    let imported = import
        .args(["import", "lobby", &arg(&file)])
        .output()
        .unwrap();
    assert!(imported.status.success(), "{imported:?}");
    assert!(ok(&folder.path(), &["export", "lobby"]).contains("secret"));
}

#[test]
fn a_members_pull_with_groups_off_skips_its_private_group() {
    let host = start(Folder::new());
    create(&host, &[&["private"]]);
    login(&host, MEMBER).publish_all(&[event(MEMBER, 9, &[])]);
    let plain = Node::start();
    let mut pull = osier(&plain.data());
    pull.env(
        "OSIER_NOSTR_KEY",
        format!("{MEMBER:02x}{}", "07".repeat(31)),
    );
    pull.args(["nostr", "pull", &format!("ws://{}", host.relay())]);
    // This leaves out the group's description.
    pull.args(["--filter", r#"{"kinds":[9]}"#]);
    let pulled = pull.output().unwrap();
    let notes = String::from_utf8_lossy(&pulled.stderr);
    assert!(notes.contains("\"g\" is private"), "{pulled:?}");
    assert_eq!(messages(&plain, STRANGER), 0);
}

#[test]
fn a_members_mirror_with_groups_off_skips_a_group_from_when_it_turns_private() {
    let (host, plain) = (start(Folder::new()), Node::start());
    let mut author = login(&host, MEMBER);
    let mut until_mirrored = |text: &str| {
        let note = testing::note(MEMBER, now(), text);
        author.publish_all([&note]);
        wait_until("the note is mirrored", || {
            plain.ok(&["export", "lobby"]).contains(text)
        });
    };
    let mut mirror = osier(&plain.data());
    mirror.env(
        "OSIER_NOSTR_KEY",
        format!("{MEMBER:02x}{}", "07".repeat(31)),
    );
    mirror.args(["nostr", "mirror", &format!("ws://{}", host.relay())]);
    let _mirror = Background::of(mirror.args(["--filter", r#"{"kinds":[1,9]}"#]));
    until_mirrored("before the group");

    let mut admin = create(&host, &[]);
    let mut member = login(&host, MEMBER);
    member.publish_all(&[event(MEMBER, 9, &[&["t", "public"]])]);
    until_mirrored("after the public message");
    admin.publish_all(&[event(ADMIN, 9002, &[&["private"]])]);
    member.publish_all(&[event(MEMBER, 9, &[&["t", "secret"]])]);
    until_mirrored("after the private message");
    assert_eq!(messages(&plain, STRANGER), 1);
    assert!(!plain.ok(&["export", "lobby"]).contains("secret"));
}

/// MOD-204: release 0.2.0 wrote no record that outlives the removal of its key.
#[test]
fn the_last_records_of_a_lost_key_go_only_after_a_notice() {
    const LOST: u8 = 9;
    let (folder, files) = (Folder::new(), tempfile::tempdir().unwrap());
    let (file, note) = group_file(files.path());
    let tags: &[&[&str]] = &[&["d", "osier/group/old/metadata"], &["h", "old"]];
    let records = [
        testing::event(LOST, 1, 30_078, tags, ""),
        testing::event(LOST, 1, 39_000, &[&["d", "old"]], ""),
    ];
    let records_file = files.path().join("records.jsonl");
    fs::write(
        &records_file,
        records.map(|event| event.json().to_owned()).join("\n"),
    )
    .unwrap();
    for file in [file, arg(&records_file)] {
        ok(&folder.path(), &["import", "lobby", &file]);
    }
    let lost = testing::pubkey(LOST).to_string();
    let removal = ["moderate", "remove", "key", &lost, "--local"];
    let (_, error) = fails(&folder.path(), &removal);
    assert!(error.contains("relay.groups on"), "{error}");

    let host = start(folder);
    wait_until("it has written a notice, and removes the key", || {
        run(&host.data(), &removal).status.success()
    });
    assert_shows_only(&Node::start_in(host.stop()), &note);
}
