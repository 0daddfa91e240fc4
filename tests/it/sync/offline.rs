//! A light node's last screen, through the command line (`LGT-19`).

use crate::support::{
    files_have,
    node::{Node, lines},
    ok,
    program::Program,
    wait_until,
};

const TOPIC: &str = "chat";

fn local_page(node: &Node) -> String {
    node.get(&format!("/v1/topics/{TOPIC}/messages?local=true"))
}

/// The names are older than the cache, and a large message has left it empty.
#[test]
fn a_stopped_light_node_shows_messages_and_names_until_they_are_retracted() {
    let archive = Node::start();
    let ticket = archive.new_topic(TOPIC);
    archive.ok(&["value", "set", TOPIC, "profile", "name", "an old name"]);
    archive.publish_lines(TOPIC, &lines("said", 1_500));
    archive.publish_lines(TOPIC, &["x".repeat(70_000)]);
    let light = Node::joined(&Program::present(), &ticket, "light");
    light.ok(&["value", "list", TOPIC, "profile"]);
    wait_until("the screen is saved", || {
        let is_saved = |text| files_have(&light.data(), text);
        is_saved("an old name") && local_page(&light).contains("unsaved_bytes")
    });

    let folder = light.stop();
    let shown = ok(&folder.path(), &["log", TOPIC, "--tail", "50"]);
    assert_eq!(shown.matches("said").count(), 49, "{shown}");
    assert!(shown.contains("70000 bytes, not saved"), "{shown}");
    let names = ok(&folder.path(), &["value", "list", TOPIC, "profile"]);
    assert!(names.contains("an old name"), "{names}");

    archive.ok(&["retract", TOPIC, "--author", &archive.id()]);
    archive.publish_lines(TOPIC, &["x".repeat(70_000), "afterwards".to_owned()]);
    let light = Node::start_in(folder);
    wait_until("it has caught up", || {
        let page = local_page(&light);
        page.contains("afterwards") && !page.contains("said")
    });
    let folder = light.stop();
    for text in ["said", "an old name"] {
        assert!(!files_have(&folder.path(), text), "{text}");
    }
}
