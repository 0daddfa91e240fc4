//! A replay node's partial history never counts as complete, and it downloads only that part.

use crate::support::{
    fails,
    node::{Folder, Node, arg, is_complete, lines, reaches},
};

/// What the replay node keeps.
const KEPT: u32 = 100;
/// What was written.
const ALL: u32 = 400;

/// A joiner with only a replay node gets a floor, and `Complete` as soon as an archive appears.
#[test]
fn a_replay_only_join_is_from_a_floor_until_an_archive_appears() {
    let archive = Node::start();
    let ticket = archive.new_topic("news");
    let lines: Vec<_> = (0..ALL).map(|n| format!("line {n}")).collect();
    archive.publish_lines("news", &lines);

    let replay = Node::start_with(Folder::new(), &[("OSIER_LIMITS_REPLAY_ENTRIES", "100")]);
    replay.join_as(&ticket, "replay");
    replay.watch("news").until_synced();
    // It keeps its oldest millisecond whole (`STO-221`).
    replay.until_status("news", |status| {
        status["entries"]
            .as_u64()
            .is_some_and(|held| held <= 2 * u64::from(KEPT))
    });
    let through_replay = replay.ticket("news");
    let archive_folder = archive.kill();

    let joiner = Node::start();
    joiner.join(&through_replay);
    // The replay node is trusted by the joiner itself; nobody granted it anything.
    let id = replay.id();
    joiner.trust("news", &id, "replay");
    let mut watch = joiner.watch("news");
    let synced = watch.until_synced();
    assert!(
        synced["coverage"]["from"].is_object(),
        "a replay node does not have the whole history: {synced}"
    );

    let archive = Node::start_in(archive_folder);
    let complete = watch.until("history_synced", |event| event["coverage"] == "complete");
    assert_eq!(complete["entries"], ALL);
    assert_eq!(joiner.status("news")["entries"], ALL);
    drop(archive);
}

/// The entries that a node has received or written since it started.
fn entries_taken(node: &Node) -> u32 {
    let metrics = node.get("/metrics");
    let mut values = metrics
        .lines()
        .filter_map(|line| line.strip_prefix("osier_node_disk_entries_total "));
    let value = values.next().expect("the metric exists");
    value.parse().expect("a counter is a number")
}

/// `SES-30`: when it joins, and when it returns to a topic in which it has written.
#[test]
fn a_replay_node_downloads_only_what_it_keeps() {
    let archive = Node::start();
    let ticket = archive.new_topic("news");
    archive.publish_lines("news", &lines("before", 5_000));
    let has_caught_up = |replay: &Node| {
        let state = archive.status("news")["state_hash"].clone();
        assert!(state.is_string(), "{state}");
        replay.until_status("news", |status| {
            status["phase"] == "synced" && status["state_hash"] == state
        });
    };

    let replay = Node::start_with(Folder::new(), &[("OSIER_LIMITS_REPLAY_ENTRIES", "100")]);
    replay.join_as(&ticket, "replay");
    has_caught_up(&replay);
    let taken = entries_taken(&replay);
    assert!((KEPT..4 * KEPT).contains(&taken), "{taken} of 5,000");

    replay.publish_lines("news", &lines("own", 3));
    archive.until_status("news", |status| status["entries"] == 5_003);
    let folder = replay.stop();
    archive.publish_lines("news", &lines("meanwhile", 5_000));
    let replay = Node::start_in(folder);
    has_caught_up(&replay);
    let taken = entries_taken(&replay);
    assert!((KEPT..4 * KEPT).contains(&taken), "{taken} of 5,000");
}

fn replay_node(ticket: &str) -> Node {
    let replay = Node::start_with(Folder::new(), &[("OSIER_LIMITS_REPLAY_ENTRIES", "100")]);
    replay.join_as(ticket, "replay");
    replay.watch("news").until_synced();
    replay
}

/// `STO-227`.
#[test]
fn a_replay_node_that_is_to_keep_more_fetches_it() {
    let archive = Node::start();
    let ticket = archive.new_topic("news");
    archive.publish_lines("news", &lines("old", 600));
    for role in ["peer", "archive", "replay"] {
        let node = replay_node(&ticket);
        assert!(node.status("news")["entries"].as_u64() < Some(600));
        let node = Node::start_with(node.stop(), &[("OSIER_LIMITS_REPLAY_ENTRIES", "1000")]);
        node.join_as(&ticket, role);
        node.until_status("news", is_complete);
        assert_eq!(node.ok(&["log", "news"]).lines().count(), 600, "{role}");
        node.ok(&["check"]);
    }
}

/// `STO-225`.
#[test]
fn a_full_outbox_refuses_writes_and_loses_none() {
    let archive = Node::start();
    let replay = replay_node(&archive.new_topic("news"));
    let gone = archive.id();
    let folder = archive.stop();
    replay.until_status("news", |status| !reaches(status, &gone));
    for _ in 0..7 {
        replay.publish_lines("news", &lines("own", 599));
    }
    for _ in 0..3 {
        replay.ok(&["publish", "news", "--text", "there is room"]);
    }
    let (_, said) = fails(&replay.data(), &["publish", "news", "--text", "one more"]);
    assert!(said.contains("that no archive has yet"), "{said}");

    let archive = Node::start_in(folder);
    archive.until_status("news", |status| status["entries"] == 4_196);
    replay.until_status("news", |status| status["phase"] == "synced");
    replay.ok(&["publish", "news", "--text", "one more"]);
}

/// `SES-30`: an import puts just over twice the node's size into its last two milliseconds.
#[test]
#[ignore = "takes long"]
fn a_survey_that_falls_short_does_not_end_in_the_whole_download() {
    let archive = Node::start();
    let ticket = archive.new_topic("news");
    let file = tempfile::NamedTempFile::new().unwrap();
    let text: Vec<_> = (1..=50_000)
        .map(|n| format!("{n} {}", "x".repeat(290)))
        .collect();
    std::fs::write(&file, text.join("\n")).unwrap();
    archive.ok(&["import", "news", &arg(file.path()), "--plain"]);

    let replay = Node::start_with(Folder::new(), &[("OSIER_LIMITS_REPLAY_ENTRIES", "1000")]);
    replay.join_as(&ticket, "replay");
    replay.until_status("news", |status| status["phase"] == "synced");
    let taken = entries_taken(&replay);
    // The second survey looks for twice what the first has brought, and ends at a whole millisecond.
    assert!(taken < 6_000, "{taken} of 50,000");
}
