//! Replay nodes beside release 0.2.0, which has excerpts but no subscriptions.

use std::{
    io::{BufRead, BufReader},
    time::Instant,
};

use crate::support::{
    PATIENCE,
    node::{Folder, Node, is_complete, lines},
    program::Program,
    release::Release,
};

fn replay_node(program: &Program, ticket: &str) -> Node {
    let small = [("OSIER_LIMITS_REPLAY_ENTRIES", "5")];
    let node = Node::start_of_with(program, Folder::new(), &small);
    node.join_as(ticket, "replay");
    node.until_status("news", |status| status["phase"] == "synced");
    node
}

/// `TML-14`.
#[test]
#[ignore = "needs a release"]
fn a_timeline_gets_late_messages_with_and_without_a_subscription() {
    for program in [vec![Program::present()], Release::programs(Release::V0_2..)].concat() {
        let archive = Node::start_of(&program, Folder::new());
        let ticket = archive.new_topic("news");
        let peer = Node::joined(&program, &ticket, "peer");
        peer.until_status("news", is_complete);
        let peer = peer.stop();
        for text in ["written first", "written second"] {
            program.ok(&peer.path(), &["publish", "news", "--text", text]);
        }
        archive.publish_lines("news", &lines("meanwhile", 100));

        let replay = replay_node(&Program::present(), &ticket);
        let stream = replay.request("/v1/topics/news/timeline?newest=200");
        let opened = Instant::now();
        let lines = BufReader::new(stream).lines().map(Result::unwrap);
        let mut updates = lines.take_while(|_| opened.elapsed() < PATIENCE);
        assert!(updates.any(|line| line.contains(r#""proven":true"#)));
        let _peer = Node::start_of(&program, peer);
        assert!(updates.any(|line| line.contains("written first")));
    }
}

/// `SES-209`.
#[test]
#[ignore = "needs older releases"]
fn a_released_replay_node_erases_a_tip_whose_retraction_it_skips() {
    let release = Release::V0_2.program();
    let archive = Node::start();
    let ticket = archive.new_topic("news");
    let author = Node::joined(&release, &ticket, "peer");
    let published = author.ok(&["publish", "news", "--text", "secret"]);
    let hash = published.split_whitespace().next_back().unwrap();
    archive.until_status("news", |status| status["entries"] == 1);
    author.stop();
    let replay = replay_node(&release, &ticket);
    assert!(replay.ok(&["log", "news"]).contains("secret"));
    let folder = replay.stop();

    archive.ok(&["retract", "news", hash]);
    archive.publish_lines("news", &lines("later", 1_000));
    let replay = Node::start_of(&release, folder);
    replay.until_status("news", |status| status["phase"] == "synced");
    assert!(!replay.ok(&["log", "news"]).contains("secret"));
}

/// `STO-227`.
#[test]
#[ignore = "needs older releases"]
fn a_former_replay_node_fetches_its_history_once_it_is_upgraded() {
    let archive = Node::start();
    let ticket = archive.new_topic("news");
    archive.publish_lines("news", &lines("old", 300));
    let node = replay_node(&Release::V0_2.program(), &ticket);
    node.join_as(&ticket, "peer");
    node.until_status("news", |status| status["phase"] == "synced");
    assert!(node.status("news")["entries"].as_u64() < Some(300));

    let node = Node::start_in(node.stop());
    node.until_status("news", |status| {
        is_complete(status) && status["entries"] == 300
    });
}
