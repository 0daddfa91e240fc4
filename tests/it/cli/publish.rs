//! What `osier publish` makes of its argument and of standard input.

use std::{
    fs,
    io::Write,
    process::{Output, Stdio},
};

use serde_json::{Value, json};

use crate::support::{node::Folder, ok, osier};

const EVENT: &str = r#"{"id":"a","pubkey":"b","created_at":1,"kind":1,"content":"","sig":"c"}"#;

#[test]
fn an_argument_is_text_unless_it_names_a_file() {
    let chat = Chat::new();
    fs::write(chat.0.path().join("notes"), "from a file\n").unwrap();
    for (args, source) in [
        (&["hello world"][..], "the text"),
        (&["notes"], "the file notes"),
        (&["--text", "notes"], "the text"),
    ] {
        let report = String::from_utf8(chat.publish(args, b"").stdout).unwrap();
        assert!(report.contains(source), "{report}");
    }
    let expected = ["hello world", "from a file\n", "notes"];
    assert_eq!(chat.items(), expected.map(|text| json!({ "text": text })));
}

#[test]
fn a_mistyped_file_name_is_not_published() {
    let chat = Chat::new();
    for args in [&["missing.txt"][..], &["missing", "--lines"]] {
        assert_exit(&chat.publish(args, b""), 3, "--text");
    }
    assert!(chat.items().is_empty());
}

#[test]
fn piped_text_loses_one_final_newline() {
    let chat = Chat::new();
    chat.publish(&[], b"hello\n");
    chat.publish(&["-"], b"two\r\n\r\n");
    chat.publish(&["--raw"], b"exact\n");
    chat.publish(&[], b"\0\n");
    chat.publish(&[], b"\xff\n");
    let items = chat.items();
    let texts = ["hello", "two\r\n", "exact\n", "\0\n"];
    assert_eq!(items[..4], texts.map(|text| json!({ "text": text })));
    assert_eq!(items[4..], [json!({ "base64": "/wo=" })]);
}

#[test]
fn piped_nostr_events_point_to_import() {
    let chat = Chat::new();
    for input in [format!("{EVENT}\n{EVENT}\n"), format!("[\n{EVENT}\n]")] {
        assert_exit(&chat.publish(&[], input.as_bytes()), 0, "osier import");
    }
    assert_exit(
        &chat.publish(&["--lines"], EVENT.as_bytes()),
        0,
        "osier import",
    );
    chat.publish(&["--raw"], EVENT.as_bytes());
    chat.publish(&[], br#"{"id":1,"kind":"other JSON"}"#);
    assert_eq!(chat.items().len(), 5);
}

fn assert_exit(output: &Output, code: i32, mentions: &str) {
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{stderr}");
    assert!(stderr.contains(mentions), "{stderr}");
}

/// A data directory with the topic `chat`.
struct Chat(Folder);

impl Chat {
    fn new() -> Self {
        let folder = Folder::new();
        ok(&folder.path(), &["topic", "new", "chat"]);
        Self(folder)
    }

    fn publish(&self, args: &[&str], input: &[u8]) -> Output {
        let mut child = osier(&self.0.path())
            .current_dir(self.0.path())
            .args(["publish", "chat"])
            .args(args)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("osier starts");
        let stdin = child.stdin.as_mut().expect("stdin is piped");
        stdin.write_all(input).expect("osier reads");
        child.wait_with_output().expect("osier exits")
    }

    fn items(&self) -> Vec<Value> {
        ok(&self.0.path(), &["log", "chat", "--json"])
            .lines()
            .map(|line| serde_json::from_str::<Value>(line).expect("JSON")["items"][0].take())
            .collect()
    }
}
