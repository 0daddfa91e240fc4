//! Mirroring relays that are slow, dead or misbehaving.

use std::{
    io::{BufRead, BufReader},
    net::{SocketAddr, TcpStream},
    process::Stdio,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use osier_nostr::{Event, testing};
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::{Message, WebSocket};

use crate::{
    relay::mirror::{fake, say},
    support::{
        PATIENCE,
        client::Client,
        json as json_of,
        node::{Folder, Node},
        osier, wait_until,
    },
};

fn url(relay: SocketAddr) -> String {
    format!("ws://{relay}")
}

fn value(event: &Event) -> Value {
    serde_json::from_str(event.json()).expect("an event")
}

fn no_negentropy(socket: &mut WebSocket<TcpStream>, message: &Value) {
    say(socket, &json!(["NEG-ERR", message[1], "blocked: no"]));
}

/// A members-only relay that answers `AUTH` slowly, with `verdict`.
fn members_only(note: &Event, verdict: &'static str) -> SocketAddr {
    let note = value(note);
    let is_member = AtomicBool::new(false);
    let walled = json!("auth-required: members only");
    fake(move |socket, message| match message[0].as_str() {
        Some("NEG-OPEN") => no_negentropy(socket, message),
        Some("REQ") if is_member.load(Ordering::SeqCst) => {
            say(socket, &json!(["EVENT", message[1], note]));
            say(socket, &json!(["EOSE", message[1], ["finish"]]));
        }
        Some("REQ") => {
            say(socket, &json!(["AUTH", "prove it"]));
            say(socket, &json!(["CLOSED", message[1], walled]));
        }
        Some("AUTH") => {
            // Requests during the check are treated as anonymous.
            let while_checking = Some(Duration::from_millis(300));
            let stream = socket.get_ref().try_clone().expect("a TCP socket");
            stream.set_read_timeout(while_checking).expect("it is open");
            if let Ok(Message::Text(text)) = socket.read() {
                let early: Value = serde_json::from_str(&text).expect("JSON");
                say(socket, &json!(["CLOSED", early[1], walled]));
            }
            stream.set_read_timeout(None).expect("it is open");
            let accepted = verdict.is_empty();
            is_member.store(accepted, Ordering::SeqCst);
            say(socket, &json!(["OK", message[1]["id"], accepted, verdict]));
        }
        _ => {}
    })
}

/// NOS-238: a request is resent only after `AUTH` is accepted. A rejection is reported.
#[test]
fn a_pull_waits_for_the_relay_to_accept_our_key() {
    let here = Node::start();
    let note = testing::note(1, 5, "for members");
    let pull = |relay| {
        let mut command = osier(&here.data());
        command.env("OSIER_NOSTR_KEY", "07".repeat(32));
        let done = command.args(["--json", "nostr", "pull", &url(relay)]);
        done.output().expect("osier starts")
    };
    let done = pull(members_only(&note, ""));
    let said = String::from_utf8_lossy(&done.stderr);
    assert!(done.status.success(), "{said}");
    let done: Value = serde_json::from_slice(&done.stdout).expect("JSON");
    assert_eq!(done["stored"], 1, "{done}");

    let done = pull(members_only(&note, "restricted: you have left"));
    let said = String::from_utf8_lossy(&done.stderr);
    assert!(!done.status.success());
    assert!(said.contains("refused to accept our key"), "{said}");
    assert!(said.contains("restricted: you have left"), "{said}");
}

/// NOS-72: a followed relay that stops answering pings times out.
#[test]
fn a_dead_relay_is_not_followed() {
    let here = Node::start();
    let relay = fake(|socket, message| match message[0].as_str() {
        Some("NEG-OPEN") => no_negentropy(socket, message),
        Some("REQ") => {
            say(socket, &json!(["EOSE", message[1], ["finish"]]));
            // The live one: nothing is read from now on, and no ping is answered.
            if message[2]["limit"] == 1 {
                thread::sleep(PATIENCE);
            }
        }
        _ => {}
    });
    let mut mirror = osier(&here.data())
        .args(["nostr", "mirror", &url(relay), "--patience", "1"])
        .stderr(Stdio::piped())
        .spawn()
        .expect("osier starts");
    let lines = BufReader::new(mirror.stderr.take().expect("it is piped")).lines();
    let told = lines
        .map_while(Result::ok)
        .find(|line| line.contains("did not respond"));
    mirror.kill().expect("our own child can be killed");
    mirror.wait().expect("a killed child ends");
    let told = told.expect("it goes on until it is stopped");
    assert!(told.contains("for 3 s"), "after two pings: {told}");
}

/// A node that is started again has another address and another token.
#[test]
fn a_mirror_outlives_its_node() {
    let here = Node::start();
    let there = Node::start();
    let mut mirror = osier(&here.data())
        .args(["nostr", "mirror", &format!("ws://{}", there.relay())])
        .stderr(Stdio::null())
        .spawn()
        .expect("osier starts");
    let mut client = Client::connect(&there);
    client.publish_all([&testing::note(1, 1, "before")]);
    // An event that arrives both live and from the store can take two entries.
    let until_notes = |node: &Node, count: u64| {
        wait_until("they are mirrored", || {
            Client::connect(node).count(&[json!({ "kinds": [1] })])["count"] == count
        });
    };
    until_notes(&here, 1);
    let here = Node::start_in(here.kill());
    client.publish_all([&testing::note(1, 2, "after")]);
    until_notes(&here, 2);
    mirror.kill().expect("our own child can be killed");
    mirror.wait().expect("a killed child ends");
}

#[test]
fn live_events_do_not_wait_for_stored_ones() {
    let late = testing::note(4, 1_000, "late");
    let sent = value(&late);
    let relay = fake(move |socket, message| {
        // Requests for stored events are never answered.
        if message[2]["limit"] == 1 {
            say(socket, &json!(["EOSE", message[1]]));
            thread::sleep(Duration::from_secs(1));
            say(socket, &json!(["EVENT", message[1], sent]));
        }
    });
    let begun = Instant::now();
    let here = Node::start_with(Folder::new(), &[("OSIER_RELAY_MIRRORS", &*url(relay))]);
    let mut client = Client::connect(&here);
    if client
        .req("live", &[json!({ "kinds": [1] })])
        .ids
        .is_empty()
    {
        client.expect("EVENT", "live");
    }
    assert!(
        begun.elapsed() < Duration::from_secs(15),
        "less than its patience"
    );
}

/// NOS-239: unrequested events are dropped. A malformed one is reported as refused, not withheld.
#[test]
fn strange_events_are_no_answer() {
    let here = Node::start();
    let like = testing::event(1, 5, 7, &[], "+");
    let spam = testing::note(2, 5, "buy");
    let sent = value(&like);
    let unasked = value(&spam);
    let relay = fake(move |socket, message| match message[0].as_str() {
        Some("NEG-OPEN") => no_negentropy(socket, message),
        Some("REQ") => {
            for event in [&unasked, &sent, &unasked] {
                say(socket, &json!(["EVENT", message[1], event]));
            }
            say(socket, &json!(["EOSE", message[1], ["finish"]]));
        }
        _ => {}
    });
    let filter = r#"{"kinds":[7]}"#;
    let pull = ["nostr", "pull", &url(relay), "--filter", filter];
    assert_eq!(json_of(&here.data(), &pull)["received"], 1);
    let mut client = Client::connect(&here);
    assert_eq!(client.count(&[json!({ "kinds": [1, 7] })])["count"], 1);

    let id = "cd".repeat(32);
    let relay = fake(move |socket, message| match message[0].as_str() {
        Some("NEG-OPEN") => {
            // A negentropy frame that lists one id.
            let frame = format!("6100000201{id}");
            say(socket, &json!(["NEG-MSG", message[1], frame]));
        }
        Some("REQ") => {
            let mut strange = sent_with_kind(70_000);
            strange["id"] = json!(id);
            say(socket, &json!(["EVENT", message[1], strange]));
            say(socket, &json!(["EOSE", message[1], ["finish"]]));
        }
        _ => {}
    });
    let pulled = json_of(&here.data(), &["nostr", "pull", &url(relay)]);
    assert_eq!(
        (&pulled["received"], &pulled["refused"]),
        (&json!(1), &json!(1))
    );
    let why = pulled["reasons"][0].as_str().expect("it is told");
    assert!(why.starts_with("cdcd") && why.contains("kind"), "{why}");
}

fn sent_with_kind(kind: u64) -> Value {
    let mut event = value(&testing::note(1, 5, "x"));
    event["kind"] = json!(kind);
    event
}

/// Relays silently omit private messages for anonymous clients, so we authenticate first
/// (`NOS-238`).
#[test]
fn private_messages_to_our_key_are_pulled_and_counted() {
    let here = Node::start();
    let there = Node::start();
    let own = testing::pubkey(7).to_string();
    let letter = testing::event(1, 5, 4, &[&["p", &own]], "for seven");
    let note = testing::note(1, 6, "x");
    let guarded = testing::event(1, 7, 1, &[&["-"]], "x");
    let mut writer = Client::connect(&there);
    writer.authenticate(1);
    writer.publish_all([&letter, &note, &guarded]);
    let run = |key: Option<u8>, args: &[&str]| -> Value {
        let mut command = osier(&here.data());
        if let Some(key) = key {
            command.env("OSIER_NOSTR_KEY", format!("{key:02x}{}", "07".repeat(31)));
        }
        let done = command.args(["--json", "nostr"]).args(args).output();
        let done = done.expect("osier starts");
        let said = String::from_utf8_lossy(&done.stderr);
        assert!(done.status.success(), "{said}");
        serde_json::from_slice(&done.stdout).expect("JSON")
    };
    let url = url(there.relay());
    let letters = ["count", &url, "--filter", r#"{"kinds":[4]}"#];
    assert_eq!(run(Some(7), &letters)["count"], 1);
    let pulled = run(None, &["pull", &url]);
    assert_eq!(
        (&pulled["stored"], &pulled["refused"]),
        (&json!(1), &json!(1)),
        "{pulled}"
    );
    let pulled = run(Some(7), &["pull", &url]);
    assert_eq!(pulled["stored"], 1, "{pulled}");
    // Only its author may publish it, here too (`NOS-32`).
    let pulled = run(Some(1), &["pull", &url]);
    assert_eq!(pulled["stored"], 1, "{pulled}");
}
