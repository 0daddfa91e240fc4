//! Transfers with a relay that has the limits of strfry (`NOS-240`).

use std::{fs, ops::Range, time::Instant};

use osier_nostr::{Event, testing};
use serde_json::{Value, json};

use super::outcomes::incomplete_transfer;
use crate::support::{
    PATIENCE,
    client::Client,
    fails, json as json_of,
    node::{Folder, Node, arg},
    strfry::Strfry,
    wait_until,
};

fn notes(author: u8, times: impl Iterator<Item = u64>) -> Vec<Event> {
    let key = testing::key(author);
    times
        .map(|at| testing::draft(at, 1, &[], "note").sign(&key))
        .collect()
}

fn node_with(events: &[Event]) -> Node {
    let node = Node::start();
    let lines: Vec<&str> = events.iter().map(Event::json).collect();
    let file = node.data().with_file_name("events.jsonl");
    fs::write(&file, lines.join("\n")).expect("the folder takes a file");
    node.ok(&["import", "lobby", &arg(&file)]);
    node
}

fn sync(node: &Node, relay: &Strfry) -> Value {
    json_of(&node.data(), &["nostr", "sync", &relay.url])
}

fn count(node: &Node) -> Value {
    Client::connect(node).count(&[json!({ "kinds": [1] })])["count"].clone()
}

/// Shared notes, and one in five that each side has alone.
fn two_sides(times: Range<u64>) -> (Node, Strfry) {
    let shared = notes(1, times.clone().filter(|at| at % 5 != 0));
    let [ours, theirs] =
        [2, 3].map(|author| [&shared[..], &notes(author, times.clone().step_by(5))].concat());
    (node_with(&ours), Strfry::start(theirs))
}

#[test]
fn five_thousand_events_are_compared_within_its_frame_size() {
    let (node, relay) = two_sides(0..5_000);
    let report = sync(&node, &relay);
    assert_eq!(report["paged_because"], Value::Null);
    assert_eq!(
        (&report["stored"], &report["taken"]),
        (&json!(1_000), &json!(1_000))
    );
    assert_eq!(
        (count(&node), relay.state().events.len()),
        (json!(6_000), 6_000)
    );
}

#[test]
fn a_relay_that_hangs_up_on_a_comparison_is_paged() {
    let (node, relay) = two_sides(10..1_010);
    relay.state().message_bytes_max = 16_384;
    let report = sync(&node, &relay);
    assert!(
        report["paged_because"]
            .as_str()
            .unwrap()
            .contains("closed the connection")
    );
    assert_eq!(
        (count(&node), relay.state().events.len()),
        (json!(1_200), 1_200)
    );
}

#[test]
fn a_withheld_message_is_named_and_holds_nothing_up() {
    let (node, relay) = two_sides(0..50);
    let private = testing::event(4, 20, 1_059, &[], "sealed");
    relay.state().events.insert(private.id(), private.clone());
    let report = sync(&node, &relay);
    assert_eq!(
        (&report["withheld"], &report["complete"]),
        (&json!(1), &json!(false))
    );
    assert!(
        report["reasons"][0]
            .as_str()
            .unwrap()
            .contains(&private.id().to_string())
    );
    assert_eq!((count(&node), relay.state().events.len()), (json!(60), 61));

    let mirror = Node::start_with(Folder::new(), &[("OSIER_RELAY_MIRRORS", &relay.url)]);
    wait_until("the mirror has caught up", || {
        mirror.log().contains("mirrored")
    });
    relay.stream(&testing::note(5, 99, "live"));
    wait_until("it follows", || count(&mirror) == 61);
}

#[test]
fn an_event_that_costs_the_connection_is_named_and_skipped() {
    let large =
        [140_000, 150_000, 70_000, 40_000].map(|bytes| testing::note(2, 20, &"x".repeat(bytes)));
    let node = node_with(&[&notes(1, 0..40)[..], &large].concat());
    let relay = Strfry::start([]);
    let report = incomplete_transfer(&node, "push", &relay.url);
    assert_eq!(
        (&report["taken"], &report["rejected"]),
        (&json!(41), &json!(3)),
        "{report}"
    );
    for event in &large[..3] {
        assert!(
            report["reasons"]
                .to_string()
                .contains(&event.id().to_string())
        );
    }
    assert_eq!(relay.state().events.len(), 41);
}

#[test]
fn a_notice_refuses_a_count_without_the_long_wait() {
    let relay = Strfry::start([]);
    let started = Instant::now();
    let (_, said) = fails(&Folder::new().path(), &["nostr", "count", &relay.url]);
    assert!(
        said.contains("refused to count") && said.contains("unknown cmd"),
        "{said}"
    );
    assert!(started.elapsed() < PATIENCE);
}

/// The guide's block runs as printed, with stand-ins for `strfry`, `sudo` and `systemctl`.
#[test]
#[cfg(unix)]
fn the_guides_move_from_strfry_starts_the_relay_only_after_the_import() {
    const STAND_INS: &str = r#"
        strfry() { cat exported.jsonl; }
        sudo() {
            if [ "$1" = systemctl ]; then touch started; else shift 5; "$PROGRAM" --data-dir "$DATA" "$@"; fi
        }
    "#;
    let guide = include_str!("../../../docs/guide/import.md");
    let (_, section) = guide.split_once("## Move from strfry").unwrap();
    let block = section
        .split("\n\n")
        .find(|block| block.contains("strfry export"))
        .unwrap();
    let folder = Folder::new();
    let here = tempfile::tempdir().unwrap();
    let has_started = || {
        let mut shell = std::process::Command::new("sh");
        shell
            .arg("-c")
            .arg(format!("{STAND_INS}\n{block}"))
            .current_dir(&here);
        shell
            .env("PROGRAM", crate::support::program::binary())
            .env("DATA", folder.path());
        shell.output().unwrap();
        here.path().join("started").exists()
    };
    assert!(!has_started(), "the export has failed");
    let events = notes(1, 1..4);
    let lines: Vec<&str> = events.iter().map(Event::json).collect();
    fs::write(here.path().join("exported.jsonl"), lines.join("\n")).unwrap();
    assert!(has_started());
    assert_eq!(count(&Node::start_in(folder)), 3);
}
