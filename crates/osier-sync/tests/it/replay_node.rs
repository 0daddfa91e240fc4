//! Local writes on a replay node.

use std::collections::BTreeMap;

use osier_core::{Coverage, Role, testing::Chain};
use osier_session::{Gossip, Lsn, Summary};
use osier_status::CommandError;
use osier_sync::{Commit, Input, Output, PruneReport, TopicReport};

use crate::harness::Harness;

impl Harness {
    fn take_commits(&mut self) -> Vec<Commit> {
        let outputs = self.outputs.drain(..);
        let commits = outputs.filter_map(|output| match output {
            Output::Commit(commit) => Some(commit),
            _ => None,
        });
        commits.collect()
    }
}

fn empty_report(harness: &Harness) -> TopicReport {
    TopicReport {
        topic: harness.topic,
        appended: Vec::new(),
        unreported: Vec::new(),
        holes_opened: 0,
        forked: Vec::new(),
        summary: Summary::empty(),
        last: Lsn::START,
        holes: 0,
        withheld: Vec::new(),
        removed: Vec::new(),
        heads: Vec::new(),
        missed: false,
        is_chain_partial: BTreeMap::new(),
        missing_text: None,
        is_pruning: false,
    }
}

/// `STO-12`: a replay node rejects entries below its floor, and tells the writer if the entry is
/// local.
#[test]
fn a_write_below_the_floor_is_refused() {
    let mut harness = Harness::open(2, 1, Role::Replay);
    harness.add_neighbor();
    harness.publish(b"too old".to_vec());
    let commit = harness.take_commits().pop().expect("it is to be written");
    let report = empty_report(&harness);
    harness.input(Input::Durable {
        batch: commit.batch,
        result: Ok(vec![report]),
    });
    let answers: Vec<_> = harness
        .outputs
        .drain(..)
        .filter(|output| matches!(output, Output::Reply { .. } | Output::Broadcast { .. }))
        .collect();
    let refused = |output: &Output| {
        matches!(
            output,
            Output::Reply {
                result: Err(CommandError::Invalid(_)),
                ..
            }
        )
    };
    assert!(answers.len() == 1 && refused(&answers[0]), "{answers:?}");
}

/// `STO-12`: pending commits may raise the floor, so new entries get later timestamps.
#[test]
fn a_local_entry_is_stamped_after_the_entries_in_flight() {
    let mut harness = Harness::open(2, 1, Role::Replay);
    let ahead = harness.wall_ms + 5_000;
    let entry = Chain::in_topic(9, harness.topic)
        .at(ahead)
        .next(b"of a clock that is ahead");
    harness.receive_gossip(9, Gossip::Live(entry.to_wire()));
    harness.publish(b"own".to_vec());
    let commits = harness.take_commits();
    let times: Vec<u64> = commits
        .iter()
        .flat_map(|commit| &commit.entries)
        .map(|entry| entry.header().time().as_millis())
        .collect();
    assert_eq!(times, [ahead, ahead + 1]);
}

/// `STO-224`: the steps of a long prune raise the floor before the engine hears of it.
#[test]
fn a_clock_that_is_set_back_counts_only_after_the_prune() {
    for has_ended in [false, true] {
        let mut harness = Harness::open(2, 1, Role::Replay);
        let (right_ms, wrong_ms) = (harness.wall_ms, harness.wall_ms + 86_400_000);
        harness.wall_ms = wrong_ms;
        let entry = Chain::in_topic(9, harness.topic).at(1).next(b"old");
        harness.receive_gossip(9, Gossip::Live(entry.to_wire()));
        let commit = harness.take_commits().pop().expect("it is to be written");
        let floor_max = commit.unreplicated.expect("it prunes").floor_max;
        assert_eq!(floor_max.as_millis(), wrong_ms);
        let report = TopicReport {
            is_pruning: true,
            ..empty_report(&harness)
        };
        harness.input(Input::Durable {
            batch: commit.batch,
            result: Ok(vec![report]),
        });
        harness.input(Input::Pruned(PruneReport {
            topic: harness.topic,
            summary: Summary::empty(),
            last: Lsn::START,
            holes: 0,
            missing_text: osier_session::MissingText::default(),
            is_pruning: !has_ended,
        }));

        harness.wall_ms = right_ms;
        harness.publish(b"own".to_vec());
        let commit = harness.take_commits().pop().expect("it is to be written");
        let expected_ms = if has_ended { right_ms } else { wrong_ms };
        assert_eq!(commit.entries[0].header().time().as_millis(), expected_ms);
    }
}

/// A replay node's reported state tracks pruning after a commit (`CMP-213`). Reports about a
/// previous log are ignored.
#[test]
fn coverage_follows_pruning_after_a_commit() {
    let mut harness = Harness::open(2, 1, Role::Replay);
    harness.publish(b"own".to_vec());
    harness.finish_commits();
    let floor = Chain::new(1).next(b"x").order_key();
    let coverage = Coverage::From { floor };
    let mut report = PruneReport {
        missing_text: osier_session::MissingText::default(),
        topic: harness.topic,
        summary: Summary {
            coverage,
            ..Summary::empty()
        },
        last: Lsn::new(harness.lsn + 1),
        holes: 0,
        is_pruning: false,
    };
    let told = |harness: &mut Harness, report| {
        harness.input(Input::Pruned(report));
        let state = harness.engine.state(harness.topic, harness.clock());
        state.map(|state| state.coverage)
    };
    assert_eq!(told(&mut harness, report), Some(Coverage::Complete));
    report.last = Lsn::new(harness.lsn);
    assert_eq!(told(&mut harness, report), Some(coverage));
}
