//! `osier log --tail`, `osier retract` and `osier run --until-stdin-closes`.

use std::process::Stdio;

use crate::support::{
    fails,
    node::{Folder, Node, lines},
    ok, osier, wait_until,
};

/// The hash and the text of each line.
fn columns(printed: &str) -> Vec<(&str, &str)> {
    let split = |line| {
        let (head, text) = str::split_once(line, "  ").expect("text follows the header");
        (
            head.split(' ').nth(1).expect("a hash follows the time"),
            text,
        )
    };
    printed.lines().map(split).collect()
}

#[test]
fn the_tail_pages_backwards_and_shows_a_retraction() {
    let node = Node::start();
    node.new_topic("chat");
    let written = lines("said", 9);
    node.publish_lines("chat", &written);
    let newest = node.ok(&["log", "chat", "--tail", "3"]);
    let newest = columns(&newest);
    assert!(newest.iter().map(|(_, text)| text).eq(&written[6..]));
    let before = node.ok(&["log", "chat", "--tail", "4", "--before", newest[0].0]);
    assert!(
        columns(&before)
            .iter()
            .map(|(_, text)| text)
            .eq(&written[2..6])
    );

    node.ok(&["retract", "chat", newest[2].0]);
    let folder = node.stop();
    let stopped = ok(&folder.path(), &["log", "chat", "--tail", "1"]);
    assert_eq!(columns(&stopped), [(newest[2].0, "(retracted)")]);
    let (code, said) = fails(&folder.path(), &["retract", "chat", &"0".repeat(64)]);
    assert_eq!(code, 3, "{said}");
    let (_, said) = fails(&folder.path(), &["log", "chat", "--before", "12"]);
    assert!(said.contains("not a place in a timeline"), "{said}");
}

#[test]
fn a_node_stops_when_its_standard_input_closes() {
    let folder = Folder::new();
    let mut command = osier(&folder.path());
    command.args(["run", "--until-stdin-closes", "--listen-relay", "off"]);
    command.args(["--listen-p2p", "127.0.0.1:0", "--listen-api", "127.0.0.1:0"]);
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    wait_until("the node runs", || folder.path().join("run.json").exists());
    drop(child.stdin.take());
    wait_until("the node stops", || child.try_wait().unwrap().is_some());
    assert!(child.wait().unwrap().success());
}
