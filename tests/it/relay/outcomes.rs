//! Commands that have not done their job say so.

use std::fs;

use osier_nostr::testing;
use serde_json::{Value, json};

use crate::support::{
    client::Client,
    node::{Node, arg},
    run,
};

#[test]
fn an_empty_or_misencoded_input_fails_and_stores_nothing() {
    let node = Node::start();
    let file = node.data().with_file_name("input");
    for (bytes, flag, cause) in [
        (&b""[..], "--restart", "empty"),
        (b"Markt\nCaf\xe9\n", "--plain", "Windows-1252"),
        (b"{\"content\":\"Caf\xe9\"}\n", "--restart", "Windows-1252"),
        (b"\xff\xfe\0\0a\0\0\0", "--plain", "UTF-32"),
    ] {
        fs::write(&file, bytes).unwrap();
        let output = run(&node.data(), &["import", "lobby", &arg(&file), flag]);
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && said.contains(cause), "{said}");
    }
    assert_eq!(node.state("lobby")["entries"], 0);
}

/// The report of an `osier nostr` that must end as incomplete.
pub(super) fn incomplete_transfer(node: &Node, command: &str, url: &str) -> Value {
    let output = run(&node.data(), &["--json", "nostr", command, url]);
    let report: Value = serde_json::from_slice(&output.stdout).expect("it prints JSON");
    assert_eq!(
        (output.status.code(), &report["complete"]),
        (Some(6), &json!(false)),
        "{report}"
    );
    report
}

#[test]
fn an_article_is_removed_by_its_address() {
    let node = Node::start();
    let article = testing::event(1, 1, 30_023, &[&["d", "title"]], "");
    let address = article.address().unwrap().to_string();
    let remove = ["moderate", "remove", "event", &address];
    assert!(!run(&node.data(), &remove).status.success());
    let mut client = Client::connect(&node);
    client.publish_all([&article]);
    node.ok(&remove);
    assert_eq!(client.count(&[json!({ "kinds": [30_023] })])["count"], 0);
}
