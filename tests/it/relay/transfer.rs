//! What `osier nostr` transfers and reports when the other relay has quirks (NOS-72).

use std::{
    fs,
    path::Path,
    time::{Duration, Instant},
};

use osier_nostr::{Event, testing};
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::Message;

use super::outcomes::incomplete_transfer;
use crate::{
    relay::mirror::{fake, say},
    support::{
        self, PATIENCE,
        basic_relay::{BasicRelay, Quirk, event_message},
        client::{Client, ids, now},
        fails,
        node::{Folder, Node, arg},
        poll,
        program::Program,
        release::Release,
    },
};

const NOTES: &str = r#"{"kinds":[1]}"#;

fn nostr(data: &Path, args: &[&str]) -> Value {
    support::json(data, &[&["nostr"], args].concat())
}

#[track_caller]
fn assert_fields(report: &Value, expected: &Value) {
    for (name, value) in expected.as_object().expect("an object") {
        assert_eq!(&report[name], value, "{name} in {report}");
    }
}

/// One note a minute, ending a week ago.
fn notes(count: u64) -> Vec<Event> {
    let newest = now() - 7 * 86_400;
    (0..count)
        .map(|n| testing::note(1, newest - 60 * n, "x"))
        .collect()
}

/// Six gift wraps to user 9, backdated by up to 47 hours.
fn gift_wraps(sender: u8) -> [Event; 6] {
    let to = testing::pubkey(9).to_string();
    [1, 83, 8 * 60, 24 * 60, 33 * 60, 47 * 60]
        .map(|minutes| testing::event(sender, now() - 60 * minutes, 1059, &[&["p", &to]], "x"))
}

/// Returns everything that the command printed.
fn import(node: &Node, topic: &str, events: &[Event]) -> String {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let lines: Vec<_> = events.iter().map(Event::json).collect();
    fs::write(&file, lines.join("\n")).expect("it is writable");
    let output = support::run(&node.data(), &["import", topic, &arg(file.path())]);
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
}

/// NOS-244.
#[test]
fn case_n2_24_a_relay_that_ignores_until_is_incomplete() {
    let relay = BasicRelay::start(notes(900)).with(Quirk::IgnoresUntil);
    let node = Node::start();
    let pull = ["--json", "nostr", "pull", &relay.url, "--filter", NOTES];
    let output = support::run(&node.data(), &pull);
    assert_eq!(output.status.code(), Some(6), "{output:?}");
    let report: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_fields(&report, &json!({ "complete": false, "stored": 300 }));
    assert!(report["incomplete_because"].to_string().contains("until"));

    relay.state().quirk = None;
    assert_fields(
        &nostr(&node.data(), &pull[2..]),
        &json!({ "complete": true, "resumed": false, "received": 900, "stored": 600 }),
    );
}

#[test]
fn case_n2_24_a_relay_that_ignores_only_until_zero_is_read() {
    let relay = |recent, at_zero| {
        let oldest = (0..at_zero).map(|n: u64| testing::note(2, 0, &n.to_string()));
        BasicRelay::start(oldest.chain(notes(recent))).with(Quirk::IgnoresUntilZero)
    };
    // The first page holds all, some and none of the events dated 0.
    for recent in [20, 290, 400] {
        let node = Node::start();
        let report = nostr(&node.data(), &["pull", &relay(recent, 50).url]);
        assert_fields(&report, &json!({ "complete": true, "stored": recent + 50 }));
    }
    let node = Node::start();
    let (code, error) = fails(&node.data(), &["nostr", "pull", &relay(20, 301).url]);
    assert_eq!(code, 6, "more than a page is dated 0: {error}");
}

#[test]
fn case_n2_25_backdated_gift_wraps_are_pulled() {
    let to_user = json!({ "kinds": [1059], "#p": [testing::pubkey(9).to_string()] });
    for filter in [&to_user.to_string(), "{}"] {
        let node = Node::start();
        let relay = BasicRelay::start([]);
        for sender in [1, 2] {
            relay.state().events.extend(gift_wraps(sender));
            let report = nostr(&node.data(), &["pull", &relay.url, "--filter", filter]);
            assert_fields(&report, &json!({ "complete": true, "stored": 6 }));
        }
    }
}

#[test]
fn case_n2_25_a_mirror_gets_gift_wraps_sent_while_disconnected() {
    // Enough history for three pages, so that progress is saved before the last note arrives.
    let relay = BasicRelay::start(notes(700).into_iter().chain(gift_wraps(1)));
    let node = Node::start_with(Folder::new(), &[("OSIER_RELAY_MIRRORS", &relay.url)]);
    let mut client = Client::connect(&node);
    client.authenticate(9);
    let mut wait_for = |count: u64| {
        let deadline = Instant::now() + PATIENCE;
        poll(deadline, Duration::from_millis(500), || {
            let answer = client.count(&[json!({ "kinds": [1, 1059] })]);
            if answer["count"] == count {
                return Ok(());
            }
            Err(format!("expected {count} events, got {answer}"))
        });
    };
    wait_for(706);
    relay.state().events.extend(gift_wraps(2));
    relay.disconnect_all();
    wait_for(712);
}

#[test]
#[ignore = "needs older releases"]
fn case_n2_25_progress_saved_by_the_release_hides_nothing() {
    let wraps = BasicRelay::start(gift_wraps(1));
    let unpageable = BasicRelay::start(notes(400)).with(Quirk::IgnoresUntil);
    let released = Release::First.program();
    let folder = Folder::new();
    released.ok(&folder.path(), &["topic", "new", "lobby"]);
    for relay in [&wraps, &unpageable] {
        released.ok(&folder.path(), &["nostr", "pull", &relay.url]);
    }
    wraps.state().events.extend(gift_wraps(2));
    unpageable.state().quirk = None;
    for (relay, stored) in [(&wraps, 6), (&unpageable, 100)] {
        let report = nostr(&folder.path(), &["pull", &relay.url]);
        assert_fields(&report, &json!({ "complete": true, "stored": stored }));
    }
}

#[test]
fn case_n2_26_dates_in_milliseconds_are_refused() {
    let today = now();
    let wrong = [0, 3, 5, 62]
        .map(|kind| testing::event(1, today * 1_000, kind, &[&["relay", "ALL_RELAYS"]], ""));
    let node = Node::start();
    let relay = BasicRelay::start(wrong.clone());
    let mut client = Client::connect(&node);
    client.publish_all([&testing::event(1, today - 1, 3, &[], "")]);
    for command in ["pull", "sync"] {
        let report = nostr(&node.data(), &[command, &relay.url]);
        assert_fields(&report, &json!({ "stored": 0, "refused": 4 }));
        assert!(report["reasons"][0].to_string().contains("in the future"));
    }
    let printed = import(&node, "lobby", &wrong);
    assert!(printed.contains("in the future"), "{printed}");

    let current = [
        testing::event(1, today + 1, 0, &[], "{}"),
        testing::event(1, today, 3, &[], ""),
    ];
    client.publish_all(&current);
    assert_eq!(client.req("all", &[json!({})]).ids, ids(&current));

    // A clock that is a few minutes fast is tolerated.
    relay
        .state()
        .events
        .push(testing::note(2, today + 600, "x"));
    assert_eq!(nostr(&node.data(), &["pull", &relay.url])["stored"], 1);
}

/// NOS-241.
#[test]
fn case_n2_28_only_the_author_pushes_protected_events() {
    let node = Node::start();
    let relay = BasicRelay::start([]);
    let public = testing::note(7, 1, "x");
    let mut client = Client::connect(&node);
    client.authenticate(7);
    client.publish_all([&public, &testing::event(7, 2, 1, &[&["-"]], "x")]);
    let with_negentropy = Node::start();
    for url in [&relay.url, &format!("ws://{}", with_negentropy.relay())] {
        let report = nostr(&node.data(), &["push", url]);
        assert_fields(&report, &json!({ "sent": 1, "protected": 1 }));
    }
    let push_as = |key: &str| {
        let output = support::osier(&node.data())
            .env("OSIER_NOSTR_KEY", key.repeat(32))
            .args(["nostr", "push", &relay.url])
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    assert!(push_as("08").contains("left out 1 protected"));
    assert_eq!(relay.state().events, [public]);
    assert!(!push_as("07").contains("protected"));
    assert_eq!(relay.state().events.len(), 2);
}

#[test]
fn case_n2_29_an_interrupted_push_resumes() {
    let node = Node::start();
    import(&node, "lobby", &notes(500));
    for command in ["push", "sync"] {
        let relay = BasicRelay::start([]).with(Quirk::ClosesAfterEvents(124));
        for run in 1..=4 {
            fails(&node.data(), &["nostr", command, &relay.url]);
            assert_eq!(relay.state().events.len(), 124 * run);
        }
        assert_eq!(nostr(&node.data(), &[command, &relay.url])["sent"], 4);
        assert_eq!(relay.state().events.len(), 500);
    }
}

#[test]
fn a_write_only_relay_is_sent_everything() {
    let node = Node::start();
    let relay = BasicRelay::start([]).with(Quirk::WriteOnly);
    import(&node, "lobby", &notes(250));
    let report = nostr(&node.data(), &["push", &relay.url]);
    assert_eq!(report["taken"], 250);
    assert!(report["reasons"][0].to_string().contains("write only"));
}

#[test]
fn events_offered_outside_the_filter_are_not_stored() {
    let events = [testing::note(1, 1, "x"), testing::event(1, 2, 7, &[], "+")];
    let wanted = ids(&events[..1]);
    // A negentropy frame that lists both ids.
    let frame = format!("6100000202{}", ids(&events).concat());
    let relay = fake(move |socket, message| match message[0].as_str() {
        Some("NEG-OPEN") => say(socket, &json!(["NEG-MSG", message[1], frame])),
        Some("REQ") => {
            for event in &events {
                say(socket, &event_message(&message[1], event));
            }
            say(socket, &json!(["EOSE", message[1]]));
        }
        _ => {}
    });
    let node = Node::start();
    let url = format!("ws://{relay}");
    let report = nostr(&node.data(), &["pull", &url, "--filter", NOTES]);
    assert_fields(&report, &json!({ "stored": 1, "refused": 1 }));
    assert!(report["reasons"][0].to_string().contains("filter"));
    assert_eq!(Client::connect(&node).req("all", &[json!({})]).ids, wanted);
}

#[test]
fn a_named_topic_gets_events_that_another_topic_holds() {
    let node = Node::start();
    let other = Node::start();
    let events = notes(9);
    let shared = &events[..8];
    let exported = |topic| node.ok(&["export", topic]).lines().count();
    for topic in ["first", "second", "third"] {
        node.new_topic(topic);
    }
    import(&node, "first", &events);
    Client::connect(&other).publish_all(shared);
    let by_pages = BasicRelay::start(shared.to_vec()).url;
    let by_negentropy = format!("ws://{}", other.relay());
    for (topic, url) in [("second", &by_negentropy), ("lobby", &by_pages)] {
        assert_eq!(
            nostr(&node.data(), &["pull", url])["stored"],
            0,
            "no topic is named"
        );
        for count in [8, 0] {
            let report = nostr(&node.data(), &["pull", url, "--topic", topic]);
            assert_fields(&report, &json!({ "received": count, "stored": count }));
        }
        assert_eq!(exported(topic), 8);
    }
    for _ in 0..2 {
        import(&node, "third", &[shared, shared].concat());
        assert_eq!(exported("third"), 8);
        assert_eq!(node.status("third")["entries"], 1);
    }
}

#[test]
fn the_exact_count_of_a_single_relay_is_kept() {
    let answer = json!({ "count": 40, "hll": "01".repeat(256) });
    let relay = fake(move |socket, message| say(socket, &json!(["COUNT", message[1], answer])));
    let report = nostr(&Folder::new().path(), &["count", &format!("ws://{relay}")]);
    assert_fields(&report, &json!({ "count": 40, "approximate": false }));
}

/// NOS-239.
#[test]
fn an_unreadable_answer_fails_with_the_reason_instead_of_a_timeout() {
    let node = Node::start();
    import(&node, "lobby", &notes(1));
    for (command, verb, answer, quoted) in [
        ("count", "COUNT", r#"["COUNT",ID,{"count":"many"}]"#, "many"),
        ("pull", "REQ", "<html>Bad Gateway</html>", "Bad Gateway"),
        ("pull", "REQ", r#"["EOSE"]"#, "EOSE"),
        ("push", "EVENT", r#"["OK","thanks"]"#, "thanks"),
    ] {
        let relay = fake(move |socket, message| {
            if message[0] == verb {
                let text = answer.replace("ID", &message[1].to_string());
                socket.send(Message::text(text)).unwrap();
            } else if message[0] == "NEG-OPEN" {
                say(socket, &json!(["NEG-ERR", message[1], "blocked: no"]));
            } else if message[0] == "REQ" {
                say(socket, &json!(["EOSE", message[1]]));
            }
        });
        let (_, error) = fails(&node.data(), &["nostr", command, &format!("ws://{relay}")]);
        assert!(
            error.contains("unreadable answer") && error.contains(quoted),
            "{error}"
        );
    }
}

#[test]
fn broken_negentropy_and_unrelated_malformed_messages_do_not_stop_a_pull() {
    let relay = fake(|socket, message| match message[0].as_str() {
        Some("NEG-OPEN") => say(socket, &json!(["NEG-MSG", message[1], "not hex"])),
        Some("REQ") => {
            say(socket, &json!(["NOTICE", { "hello": true }]));
            say(socket, &json!(["LIMITS", {}]));
            say(socket, &json!(["CLOSED", "another", null]));
            say(
                socket,
                &event_message(&message[1], &testing::note(1, 1, "x")),
            );
            say(socket, &json!(["EOSE", message[1], ["finish"]]));
        }
        _ => {}
    });
    let node = Node::start();
    let report = nostr(&node.data(), &["pull", &format!("ws://{relay}")]);
    assert_fields(&report, &json!({ "complete": true, "stored": 1 }));
    assert!(report["paged_because"].to_string().contains("not hex"));
}

#[test]
fn a_pull_says_if_the_other_node_lacks_history() {
    let owner = Node::start();
    let ticket = owner.ticket("lobby");
    let puller = Node::start();
    let url = |of: &Node| format!("ws://{}", of.relay());
    owner.until_status("lobby", support::node::is_complete);
    assert_eq!(
        nostr(&puller.data(), &["pull", &url(&owner)])["complete"],
        true
    );
    owner.stop();
    let never_synced = Node::joined(&Program::present(), &ticket, "peer");
    let report = incomplete_transfer(&puller, "pull", &url(&never_synced));
    assert!(
        report["incomplete_because"]
            .to_string()
            .contains("history is not complete")
    );
    let count = Client::connect(&never_synced).count(&[json!({ "kinds": [1] })]);
    assert_eq!(count["approximate"], true);
}
