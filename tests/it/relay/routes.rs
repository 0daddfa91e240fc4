//! Events in several topics, served as one relay.

use std::fs;

use osier_nostr::testing;
use serde_json::{Value, json};

use crate::support::{
    client::{Client, ids},
    fails, json as json_of,
    node::{Folder, Node},
    ok,
};

/// What NIP-11 says of the served topics.
pub(crate) fn state(node: &Node) -> Value {
    crate::relay::nips::document(node)["topics"][0]["state"].clone()
}

fn entries(node: &Node, topic: &str) -> Value {
    node.status(topic)["entries"].clone()
}

/// NOS-214, NOS-60: each event goes to its topic, clients see one relay, and `finish` waits for all
/// topics that are served.
#[test]
fn routes_spread_events_over_topics() {
    let other = Node::start();
    let ticket = other.new_topic("articles");
    let articles = testing::event(5, 1, 30_023, &[&["d", "there"]], "of the other node");
    let offline = other.kill();

    let folder = Folder::new();
    ok(&folder.path(), &["topic", "new", "lobby"]);
    ok(&folder.path(), &["topic", "join", &ticket]);
    let route = r#"[{ topic = "articles", filter = '{"kinds":[30023]}' }]"#;
    let node = Node::start_with(folder, &[("OSIER_RELAY_ROUTE", route)]);
    let mut client = Client::connect(&node);
    let note = testing::note(1, 10, "a note");
    let article = testing::event(1, 20, 30_023, &[&["d", "x"]], "an article");
    client.publish_all([&note, &article]);
    assert_eq!(entries(&node, "lobby"), 1);
    assert_eq!(entries(&node, "articles"), 1);

    // One relay: newest first over both, one count, one set to compare; not finished.
    let all = [json!({ "kinds": [1, 30_023] })];
    let stored = client.req("all", &all);
    assert_eq!(stored.ids, ids([&article, &note]));
    assert_eq!(stored.hints, Value::Null, "a topic is not complete");
    assert_eq!(client.count(&all)["count"], 2);
    assert!(!["sole", "complete"].contains(&state(&node).as_str().unwrap()));

    let other = Node::start_in(offline);
    node.until_status("articles", |status| {
        status["synced"]["coverage"] == "complete"
    });
    assert_eq!(client.req("all", &all).hints, json!(["finish"]));
    assert_eq!(state(&node), "complete");
    // The other node has the topic's events and no others; what it takes comes back live.
    other.until_status("articles", |status| status["entries"] == 1);
    let mut there = Client::connect(&other);
    assert_eq!(there.count(&all)["count"], 1);
    ok(&other.data(), &["topic", "ls"]);
    let file = other.data().join("article.jsonl");
    fs::write(&file, articles.json()).expect("the folder takes a file");
    let file = file.to_string_lossy().into_owned();
    ok(&other.data(), &["import", "articles", &file]);
    assert_eq!(
        client.expect("EVENT", "all")[2]["id"],
        articles.id().to_string()
    );
    let third = Node::start();
    let url = format!("ws://{}", node.relay());
    let pulled = json_of(&third.data(), &["nostr", "pull", &url]);
    assert_eq!(
        (&pulled["paged_because"], &pulled["stored"]),
        (&Value::Null, &json!(3))
    );
}

/// NOS-214: mirrored events follow the routes unless a topic is named.
#[test]
fn routes_hold_for_mirrored_events() {
    let there = Node::start();
    let note = testing::note(1, 10, "a note");
    let article = testing::event(1, 20, 30_023, &[&["d", "x"]], "an article");
    Client::connect(&there).publish_all([&note, &article]);
    let url = format!("ws://{}", there.relay());
    let route = r#"[{ topic = "articles", filter = '{"kinds":[30023]}' }]"#;
    let with = |settings: &[(&str, &str)]| {
        let folder = Folder::new();
        ok(&folder.path(), &["topic", "new", "lobby"]);
        ok(&folder.path(), &["topic", "new", "articles"]);
        let settings = [&[("OSIER_RELAY_ROUTE", route)], settings].concat();
        Node::start_with(folder, &settings)
    };
    let mirroring = with(&[("OSIER_RELAY_MIRRORS", &url)]);
    for topic in ["lobby", "articles"] {
        mirroring.until_status(topic, |status| status["entries"] == 1);
    }

    for (more, entries_of_both) in [(&[][..], [1, 1]), (&["--topic", "lobby"], [1, 0])] {
        let node = with(&[]);
        ok(&node.data(), &[&["nostr", "pull", &url], more].concat());
        let both = [entries(&node, "lobby"), entries(&node, "articles")];
        assert_eq!(both, entries_of_both.map(|count| json!(count)), "{more:?}");
    }
}

/// A node starts without a topic for Nostr events. It never guesses among several, and never picks
/// a space's own topic.
#[test]
fn a_node_runs_whatever_its_topics_are_called() {
    let folder = Folder::new();
    let data = folder.path();
    ok(&data, &["space", "new", "team"]);
    ok(&data, &["topic", "new", "a"]);
    let node = Node::start_in(folder);
    let note = testing::note(1, 10, "a note");
    Client::connect(&node).publish_all([&note]);
    // The space has only its list, and the record that it shares its grants.
    assert_eq!(
        (entries(&node, "a"), entries(&node, "team")),
        (json!(1), json!(2))
    );
    node.new_topic("b");

    let node = Node::start_in(node.kill());
    assert_eq!(node.status("a")["entries"], 1);
    let mut client = Client::connect(&node);
    assert_eq!(client.req("all", &[json!({})]).ids, ids([&note]));
    let (taken, why) = client.publish(&testing::note(1, 15, "one that nobody takes"));
    assert!(!taken && why.starts_with("blocked: no topic"), "{why}");
    let (code, said) = fails(&node.data(), &["nostr", "pull", "ws://127.0.0.1:1"]);
    assert!(code == 3 && said.contains("relay.topic"), "{code}: {said}");

    let node = Node::start_with(node.kill(), &[("OSIER_RELAY_TOPIC", "b")]);
    Client::connect(&node).publish_all([&testing::note(1, 20, "another")]);
    assert_eq!(entries(&node, "b"), 1);
}

/// Of two used topics of one name the relay and `osier nostr` mean the same: the node's own.
#[test]
fn events_from_elsewhere_go_where_published_ones_go() {
    let other = Node::start();
    Client::connect(&other).publish_all([&testing::note(1, 10, "a note")]);
    let own = Node::start();
    own.publish_lines("lobby", &["in use".to_owned()]);
    own.join(&other.ticket("lobby"));
    let topics = json_of(&own.data(), &["topic", "ls"]);
    let topics = topics["topics"].as_array().expect("a list");
    let lobby = topics.iter().find(|topic| topic["owned"] == true);
    let lobby = lobby.expect("it has made one")["id"]
        .as_str()
        .expect("an id");

    let source = Node::start();
    Client::connect(&source).publish_all([&testing::note(2, 20, "another")]);
    let url = format!("ws://{}", source.relay());
    ok(&own.data(), &["nostr", "pull", &url]);
    assert_eq!(entries(&own, lobby), 2);
}

/// A route to a topic that is not there, or that is not served, is an error before anything runs.
#[test]
fn a_route_to_nowhere_is_refused() {
    let folder = Folder::new();
    let data = folder.path();
    ok(&data, &["topic", "new", "lobby"]);
    ok(&data, &["topic", "new", "articles"]);
    let file = data.with_extension("toml");
    let run = |text: &str| {
        fs::write(&file, text).expect("the folder takes a file");
        let file = file.to_string_lossy().into_owned();
        let listen = ["--listen-p2p", "127.0.0.1:0", "--listen-api", "127.0.0.1:0"];
        let mut args = vec!["--config", &file, "run", "--listen-relay", "127.0.0.1:0"];
        args.extend(listen);
        fails(&data, &args)
    };
    let route = "[[relay.route]]\ntopic = \"essays\"\nfilter = '{\"kinds\":[30023]}'\n";
    let (code, said) = run(route);
    assert!(code == 3 && said.contains("essays"), "{code}: {said}");
    let id = json_of(&data, &["topic", "show", "lobby"])["id"].clone();
    let id = id.as_str().expect("an id");
    let served = format!("[relay]\ntopics = [\"{id}\"]\n");
    let (code, said) = run(&format!("{served}{}", route.replace("essays", "articles")));
    assert!(code == 2 && said.contains("not served"), "{code}: {said}");
}

/// A node has made its own `lobby` before it joins a friend's.
#[test]
fn a_name_means_one_topic_for_commands_and_for_the_relay() {
    let friend = Node::start();
    let mut node = Node::start();
    let id_at = |node: &Node| node.status("lobby")["id"].as_str().unwrap().to_owned();
    let theirs = id_at(&friend);
    let own = id_at(&node);
    let joined = crate::support::run(&node.data(), &["topic", "join", &friend.ticket("lobby")]);
    let said = String::from_utf8_lossy(&joined.stderr);
    assert!(
        said.contains(&format!("The name means {}", &theirs[..8])),
        "{said}"
    );
    for round in 1..=2 {
        node.publish_lines("lobby", &["by command".to_owned()]);
        Client::connect(&node).publish_all([&testing::note(1, round, "by the relay")]);
        friend.until_status("lobby", |status| status["entries"] == 2 * round);
        assert_eq!(entries(&node, &own), 0);
        node = Node::start_in(node.stop());
    }
}

/// NOS-214.
#[test]
fn a_deletion_that_no_topic_takes_hides_nothing() {
    let node = Node::start();
    for name in ["notes", "other"] {
        node.new_topic(name);
    }
    node.ok(&["topic", "leave", "lobby"]);
    let folder = node.stop();
    let file = folder.path().with_file_name("osier.toml");
    let route = "[[relay.route]]\nfilter = '{\"kinds\":[1]}'\ntopic = 'notes'\n";
    fs::write(&file, route).unwrap();
    let node = Node::start_with(folder, &[("OSIER_CONFIG", file.to_str().unwrap())]);
    let mut client = Client::connect(&node);
    for at in 0..20 {
        let note = testing::note(1, at, "");
        // A small one would go to the topic of any route.
        let reason = "x".repeat(3_000);
        let deletion = testing::event(1, at, 5, &[&["e", &note.id().to_string()]], &reason);
        // A write in front of them puts the two into one batch.
        for event in [&testing::note(2, at, ""), &deletion, &note] {
            client.text(&format!("[\"EVENT\",{}]", event.json()));
        }
        assert_eq!(client.expect("OK", &deletion.id().to_string())[2], false);
        assert_eq!(client.expect("OK", &note.id().to_string())[2], true);
    }
}

#[test]
fn strangers_write_into_no_granted_topic_or_channel_unless_it_is_named() {
    let granted: &[&[&str]] = &[&["topic", "new", "news", "--writing", "granted"]];
    let channel: &[&[&str]] = &[
        &["topic", "new", "news"],
        &["space", "new", "club"],
        &["space", "add", "club", "news"],
    ];
    for commands in [granted, channel] {
        let folder = Folder::new();
        for command in commands {
            ok(&folder.path(), command);
        }
        let note = testing::note(1, 1, "uninvited");
        let node = Node::start_in(folder);
        let (is_taken, why) = Client::connect(&node).publish(&note);
        assert!(!is_taken && why.contains("no topic"), "{why}");
        let node = Node::start_with(node.stop(), &[("OSIER_RELAY_TOPIC", "news")]);
        Client::connect(&node).publish_all([&note]);
    }
}
