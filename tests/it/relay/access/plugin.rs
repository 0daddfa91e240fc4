//! ACC-3: write-policy plugins.

use std::{fs, path::PathBuf, process::Command};

use osier_nostr::testing::{note, pubkey};
use serde_json::{Value, json};

use super::{assert_refused, reload, start, user};
use crate::support::{
    client::{Client, ids},
    fails,
    node::Node,
    wait_until,
};

fn script(node: &Node) -> PathBuf {
    node.data().join("plugin")
}

fn use_plugin(node: &Node, more: &str) {
    // A script written by this process could still be open in another test's fork (ETXTBSY).
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/it/relay/access/plugin.sh");
    let copied = Command::new("cp").arg(source).arg(script(node)).status();
    assert!(copied.is_ok_and(|status| status.success()));
    reload(
        node,
        &format!("plugin = '{}'\n{more}", script(node).display()),
    );
}

fn requests(node: &Node) -> Vec<Value> {
    let log = fs::read_to_string(script(node).with_extension("log")).unwrap_or_default();
    log.lines().flat_map(serde_json::from_str).collect()
}

#[test]
fn a_plugin_decides_and_its_failures_refuse() {
    let node = start("");
    use_plugin(&node, "");
    let mut client = user(&node, 2);
    let kept = [
        note(1, 3, "after the failures"),
        note(1, 2, "chatty"),
        note(1, 1, "a\nb"),
    ];
    client.publish_all([&kept[2], &kept[1], &note(1, 1, "shadow")]);
    let request = &requests(&node)[0];
    let expected = json!({
        "type": "new",
        "event": serde_json::from_str::<Value>(kept[2].json()).unwrap(),
        "receivedAt": request["receivedAt"].as_u64().unwrap(),
        "sourceType": "IP4",
        "sourceInfo": "127.0.0.1",
        "authed": pubkey(2).to_string(),
    });
    assert_eq!(*request, expected);
    assert_eq!(
        client.publish(&note(1, 1, "spam")),
        (false, "blocked: no spam".to_owned())
    );
    for failure in ["garbage", "flood", "crash"] {
        assert_refused(&mut client, &note(1, 1, failure), "error: ");
    }
    client.publish_all([&kept[0]]);
    assert_eq!(client.req("s", &[json!({})]).ids, ids(&kept));

    // Another process writes the script, for the reason in `use_plugin`.
    let edit = Command::new("sed")
        .args(["-i.old", "s/no spam/edited/"])
        .arg(script(&node))
        .status();
    assert!(edit.unwrap().success());
    assert_refused(&mut client, &note(1, 1, "spam"), "edited");
}

#[test]
fn a_hanging_plugin_holds_up_only_its_client() {
    let node = start("");
    use_plugin(&node, "plugin_timeout_s = 600");
    let mut stuck = Client::connect(&node);
    let mut other = Client::connect(&node);
    stuck.text(&format!("[\"EVENT\",{}]", note(1, 1, "hang").json()));
    wait_until("the plugin gets a request", || !requests(&node).is_empty());
    other.publish_all([&note(2, 1, "")]);
    assert_eq!(stuck.req("s", &[json!({})]).ids.len(), 1);

    use_plugin(&node, "plugin_timeout_s = 1");
    assert_refused(&mut other, &note(2, 1, "hang"), "error: ");
    node.stop();
}

#[test]
fn mirrored_events_pass_the_plugin() {
    let source = Node::start();
    let node = start("");
    let mut writer = Client::connect(&source);
    let url = writer.url().to_owned();
    let good = note(1, 1, "good");
    writer.publish_all([&good, &note(1, 1, "spam"), &note(1, 1, "shadow")]);
    reload(&node, "plugin = 'exit 1'");
    assert!(
        fails(&node.data(), &["nostr", "pull", &url])
            .1
            .contains("relay.plugin failed")
    );

    let mut reader = Client::connect(&node);
    assert!(reader.req("s", &[json!({})]).ids.is_empty());
    use_plugin(&node, &format!("mirrors = ['{url}']"));
    reader.expect("EVENT", "s");
    let live = note(1, 2, "live");
    writer.publish_all([&note(1, 2, "spam"), &live]);
    reader.expect("EVENT", "s");
    assert_eq!(reader.req("all", &[json!({})]).ids, ids([&live, &good]));
    let requests = requests(&node);
    assert!(
        requests
            .iter()
            .all(|request| request["sourceInfo"] == url && request.get("authed").is_none())
    );
    let types: Vec<_> = requests
        .iter()
        .map(|request| &request["sourceType"])
        .collect();
    assert_eq!(types, ["Sync", "Sync", "Sync", "Stream", "Stream"]);
}
