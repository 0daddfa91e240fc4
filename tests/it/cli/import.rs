//! `osier import` and `osier export` with files as people have them.

use std::{
    fs,
    io::Write,
    path::Path,
    process::{Command, Stdio},
};

use flate2::{Compression, write::GzEncoder};
use osier_nostr::{Event, testing};
use serde_json::{Value, json};

use crate::support::{
    self,
    client::{Client, now},
    fails,
    node::{Folder, Node, arg},
    ok, osier, run,
};

fn notes(key: u8) -> Vec<Event> {
    let texts = [
        "plain",
        "two\nlines",
        "\"quoted,]\" {[",
        r"\\server",
        "\u{1f33f}",
    ];
    (1..)
        .zip(texts)
        .map(|(time, text)| testing::note(key, time, text))
        .collect()
}

fn jsonl(events: &[Event]) -> String {
    events
        .iter()
        .flat_map(|event| [event.json(), "\n"])
        .collect()
}

fn write(data: &Path, content: impl AsRef<[u8]>) -> String {
    let file = data.with_extension("input");
    fs::write(&file, content).expect("the folder is writable");
    arg(&file)
}

fn with_lobby() -> Folder {
    let folder = Folder::new();
    ok(&folder.path(), &["topic", "new", "lobby"]);
    folder
}

/// Runs a command that must succeed with `input` on a pipe, and returns its output.
fn pipe(command: &mut Command, input: &[u8]) -> Vec<u8> {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("the command starts");
    child
        .stdin
        .take()
        .expect("input is piped")
        .write_all(input)
        .expect("the command reads");
    let output = child.wait_with_output().expect("the command ends");
    assert!(output.status.success());
    output.stdout
}

fn gzip(text: &str) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    encoder.write_all(text.as_bytes()).expect("it is in memory");
    encoder.finish().expect("it is in memory")
}

fn served(node: &Node, key: u8) -> Value {
    let filter = json!({ "authors": [testing::pubkey(key).to_string()] });
    Client::connect(node).count(&[filter])["count"].take()
}

#[test]
fn events_are_served_from_any_layout() {
    fn array(lines: &str) -> Value {
        lines
            .lines()
            .map(|line| line.parse::<Value>().unwrap())
            .collect()
    }
    let layouts: [fn(&str) -> Vec<u8>; _] = [
        |lines| array(lines).to_string().into(),
        |lines| format!("const data = {:#};\n", array(lines)).into(),
        |lines| format!("{:#}", json!({ "events": array(lines) })).into(),
        |lines| lines.replace('\n', ",\r\n").into(),
        |lines| lines.replace('\n', "\r").into(),
        |lines| lines.replace('\\', r"\\").into(),
        |lines| {
            let log = lines
                .lines()
                .flat_map(|line| [r#"["EVENT","s","#, line, "]\n"]);
            log.chain([r#"["EOSE","s"]"#]).collect::<String>().into()
        },
        |lines| {
            format!("\u{feff}{lines}")
                .encode_utf16()
                .flat_map(u16::to_le_bytes)
                .collect()
        },
        |lines| lines.replace("}\n", ", }\n").into(),
        gzip,
    ];
    let node = Node::start();
    for (key, layout) in (1..).zip(layouts) {
        let content = layout(&jsonl(&notes(key)));
        let report = node.ok(&["import", "lobby", &write(&node.data(), &content)]);
        assert_eq!(report, "imported 5 Nostr events\n", "layout {key}");
        assert_eq!(served(&node, key), 5, "layout {key}");
        let again = pipe(osier(&node.data()).args(["import", "lobby", "-"]), &content);
        assert_eq!(again, b"imported 0 Nostr events; 5 held already\n");
    }
}

#[test]
fn case_n2_18_events_are_served_whatever_the_first_line() {
    let node = Node::start();
    let firsts = [
        "hello\n",
        "connecting to wss://relay.example... ok.\n",
        "\u{feff}",
    ];
    let mut expected = String::new();
    for (key, first) in (1..).zip(firsts) {
        let events = jsonl(&notes(key));
        let file = write(&node.data(), format!("{first}{events}"));
        let report = support::json(&node.data(), &["import", "lobby", &file]);
        assert_eq!(report["refused"], first.matches('\n').count());
        assert_eq!(served(&node, key), 5);
        expected += &events;
    }
    assert_eq!(node.ok(&["export", "lobby"]), expected);
}

#[test]
fn an_export_does_not_count_the_record_of_an_import_as_left_out() {
    let node = Node::start();
    node.ok(&["value", "set", "lobby", "osier nostr import", "0", "{}"]);
    assert_eq!(run(&node.data(), &["export", "lobby"]).stderr, b"");
    node.ok(&["value", "set", "lobby", "profile", "name", "first"]);
    let said = run(&node.data(), &["export", "lobby"]).stderr;
    assert!(String::from_utf8_lossy(&said).contains("reactions: 1;"));
}

#[test]
fn case_n2_19_a_line_that_is_too_long_is_named_and_skipped() {
    let notes = notes(1);
    let long = notes[0].json().replace("plain", &"x".repeat(1_500_000));
    let content = format!("{}{long}\n{}", jsonl(&notes[..2]), jsonl(&notes[2..4]));
    let node = Node::start();
    let offline = with_lobby();
    let plain = with_lobby();
    for (data, flag) in [
        (node.data(), "--json"),
        (node.data(), "--json"),
        (offline.path(), "--json"),
        (plain.path(), "--plain"),
    ] {
        let output = run(&data, &["import", "lobby", flag, &write(&data, &content)]);
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{said}");
        assert!(said.contains("line 3 is refused: it is larger"), "{said}");
        assert_eq!(ok(&data, &["export", "lobby"]), jsonl(&notes[..4]));
    }
}

#[test]
fn case_n2_21_an_export_has_only_what_the_relay_shows() {
    let node = Node::start_with(Folder::new(), &[("OSIER_RELAY_DROP_HIDDEN", "false")]);
    let time = now();
    let hidden = [
        testing::note(1, time - 9, "regret"),
        testing::event(2, time - 9, 0, &[], "regret"),
        testing::note(3, time - 9, "regret"),
    ];
    let shown = [
        testing::event(1, time, 5, &[&["e", &hidden[0].id().to_string()]], ""),
        testing::event(2, time, 0, &[], "new"),
        testing::event(3, time, 62, &[&["relay", "ALL_RELAYS"]], ""),
        testing::event(
            4,
            time,
            1059,
            &[&["p", &testing::pubkey(5).to_string()]],
            "private",
        ),
        testing::event(4, time, 1, &[&["-"]], "protected"),
    ];
    let data = node.data();
    Client::connect(&node).publish_all(&hidden);
    node.ok(&["import", "lobby", &write(&data, jsonl(&shown))]);
    assert!(
        node.get("/v1/topics/lobby/entries").contains("regret"),
        "still on disk"
    );
    let check = || {
        assert_eq!(ok(&data, &["export", "lobby"]), jsonl(&shown));
        assert!(!ok(&data, &["export", "lobby", "--json"]).contains("regret"));
    };
    check();
    let _folder = node.kill();
    check();
}

#[test]
fn case_n2_26_an_event_dated_in_milliseconds_is_not_imported() {
    let folder = with_lobby();
    let list = testing::event(1, now() * 1000, 3, &[], "");
    let (_, said) = fails(
        &folder.path(),
        &["import", "lobby", &write(&folder.path(), list.json())],
    );
    assert!(
        said.contains("line 1 is refused") && said.contains("future"),
        "{said}"
    );
}

#[test]
fn a_file_without_events_needs_plain() {
    let folder = with_lobby();
    let data = folder.path();
    let file = write(&data, "\u{feff}milk\r\neggs\r\n");
    let (code, said) = fails(&data, &["import", "lobby", &file]);
    assert_eq!(code, 2);
    assert!(
        ["2 lines", "\"milk\"", "--plain"]
            .iter()
            .all(|part| said.contains(part)),
        "{said}"
    );
    ok(&data, &["import", "lobby", "--plain", &file]);
    assert_eq!(ok(&data, &["export", "lobby"]), "milk\neggs\n");
}

#[test]
fn both_forms_of_export_can_be_imported() {
    let node = Node::start();
    let data = node.data();
    Client::connect(&node).publish_all(&notes(1));
    for text in [&b"two\nlines"[..], b"]", b"\xff\x00"] {
        node.ok(&["publish", "lobby", &write(&data, text)]);
    }
    let lines = run(&data, &["export", "lobby"]).stdout;
    let entries = run(&data, &["export", "lobby", "--json"]).stdout;
    for (export, texts) in [(&lines, 4), (&entries, 3)] {
        let copy = with_lobby();
        let file = write(&copy.path(), export);
        let report = support::json(&copy.path(), &["import", "lobby", "--keep-text", &file]);
        assert_eq!([&report["stored"], &report["entries"]], [5, texts]);
        assert_eq!(run(&copy.path(), &["export", "lobby"]).stdout, lines);
    }
}

/// Imports 4,096 lines from a file that is cut off, so that the second batch is written but not yet
/// in the checkpoint. Returns the repaired file, which has one more line.
fn interrupt_import(data: &Path) -> String {
    let whole = [gzip(&"a line\n".repeat(2 * 2048)), gzip("last\n")];
    let file = write(data, [&whole[0], &whole[1][..5]].concat());
    let (_, said) = fails(data, &["import", "lobby", "--plain", &file]);
    assert!(said.contains("cannot read"), "{said}");
    write(data, whole.concat())
}

#[test]
fn a_resumed_import_writes_each_line_once() {
    let folder = with_lobby();
    let file = interrupt_import(&folder.path());
    let report = support::json(&folder.path(), &["import", "lobby", "--plain", &file]);
    assert_eq!([&report["lines_before"], &report["entries"]], [4096, 1]);
    assert_eq!(
        ok(&folder.path(), &["export", "lobby"]).lines().count(),
        4097
    );
}

#[test]
fn an_import_resumes_after_its_log_was_deleted() {
    let folder = with_lobby();
    let data = folder.path();
    let ticket = ok(&data, &["topic", "ticket", "lobby"]);
    let file = interrupt_import(&data);
    ok(&data, &["topic", "leave", "lobby", "--delete-history"]);
    ok(
        &data,
        &["topic", "join", ticket.trim(), "--role", "archive"],
    );
    // The node has lost its own entries, so it writes only after a person's decision.
    let (code, error) = fails(&data, &["import", "lobby", "--plain", &file]);
    assert_eq!(code, 6, "{error}");
    ok(&data, &["topic", "declare-complete", "lobby", "--yes"]);
    ok(&data, &["import", "lobby", "--plain", &file]);
    assert_eq!(
        ok(&data, &["export", "lobby"]),
        "a line\n".repeat(2048) + "last\n"
    );
}
