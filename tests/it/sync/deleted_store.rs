//! A store that is deleted under its running node (`STO-232`).

use std::fs;

use crate::support::{
    client::Client,
    fails,
    node::{Node, is_complete, lines},
    program::Program,
    wait_until,
};

/// How many entries the node has tried to store.
fn entries_offered(node: &Node) -> u64 {
    let metrics = node.get("/metrics");
    let mut samples = metrics.lines().filter(|line| !line.starts_with('#'));
    let sample = samples.find(|line| line.contains("disk_entries"));
    let count = sample.and_then(|sample| sample.rsplit(' ').next()?.parse().ok());
    count.expect("the metric is there")
}

#[test]
fn an_archive_confirms_nothing_more_and_hands_over_what_it_had() {
    let archive = Node::start();
    let ticket = archive.new_topic("notes");
    archive.publish_lines("notes", &lines("early", 5));
    let writer = Node::joined(&Program::present(), &ticket, "peer");
    writer.until_status("notes", is_complete);
    fs::remove_file(archive.data().join("store.redb")).unwrap();

    let (status, body) = archive.ask("/readyz");
    assert!(status == 503 && body.contains("do not restart"), "{body}");
    assert!(archive.ok(&["status"]).contains("has been deleted"));
    let (_, error) = fails(&archive.data(), &["publish", "notes", "late"]);
    assert!(error.contains("has been deleted"), "{error}");
    let note = osier_nostr::testing::note(1, 1, "late");
    assert!(!Client::connect(&archive).publish(&note).0);
    wait_until("the log names the refusal", || {
        archive.log().contains("refuses events")
    });
    assert!(!archive.log().contains(" ()"), "{}", archive.log());

    let before = entries_offered(&archive);
    writer.publish_lines("notes", &lines("late", 2));
    wait_until("the writer's entries arrive", || {
        entries_offered(&archive) >= before + 2
    });
    let pending = "no archive has confirmed 2 messages";
    assert!(writer.ok(&["status", "notes"]).contains(pending));
    assert_eq!(archive.status("notes")["entries"], 5);

    drop(writer);
    let heir = Node::joined(&Program::present(), &ticket, "archive");
    heir.until_status("notes", |status| status["entries"] == 5);
}
