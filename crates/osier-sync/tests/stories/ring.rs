//! Local writes on a ring.

use osier_core::Coverage;
use osier_status::CommandError;
use osier_sync::{Commit, RingReport};

use super::*;

impl Desk {
    fn commits(&mut self) -> Vec<Commit> {
        let outputs = self.outputs.drain(..);
        let commits = outputs.filter_map(|output| match output {
            Output::Commit(commit) => Some(commit),
            _ => None,
        });
        commits.collect()
    }
}

/// `STO-12`: a ring rejects entries below its floor, and tells the writer if the entry is local.
#[test]
fn what_the_store_does_not_take_is_not_acknowledged() {
    let mut desk = Desk::open(2, 1, Role::Replay);
    desk.gains_neighbor();
    desk.publish(b"too old".to_vec());
    let commit = desk.commits().pop().expect("it is to be written");
    let report = TopicReport {
        topic: desk.topic,
        appended: Vec::new(),
        holes_opened: 0,
        forked: Vec::new(),
        summary: Summary::empty(),
        last: Lsn::START,
        holes: 0,
        withheld: Vec::new(),
        removed: Vec::new(),
        missed: false,
        missing_text: None,
    };
    desk.give(Input::Durable {
        batch: commit.batch,
        result: Ok(vec![report]),
    });
    let answers: Vec<_> = desk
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
fn a_ring_writes_later_than_what_is_on_its_way() {
    let mut desk = Desk::open(2, 1, Role::Replay);
    let ahead = desk.wall_ms + 5_000;
    let entry = Chain::in_topic(9, desk.topic)
        .at(ahead)
        .next(b"of a clock that is ahead");
    desk.hear(9, Gossip::Live(entry.to_wire()));
    desk.publish(b"own".to_vec());
    let commits = desk.commits();
    let times: Vec<u64> = commits
        .iter()
        .flat_map(|commit| &commit.entries)
        .map(|entry| entry.header().time().as_millis())
        .collect();
    assert_eq!(times, [ahead, ahead + 1]);
}

/// A ring's reported state tracks pruning after a commit (`CMP-30`). Reports about a previous log
/// are ignored.
#[test]
fn what_a_ring_has_dropped_later_is_known() {
    let mut desk = Desk::open(2, 1, Role::Replay);
    desk.publish(b"own".to_vec());
    desk.store();
    let floor = Chain::new(1).next(b"x").order_key();
    let coverage = Coverage::From { floor };
    let mut report = RingReport {
        topic: desk.topic,
        summary: Summary {
            coverage,
            ..Summary::empty()
        },
        last: Lsn::new(desk.lsn + 1),
        holes: 0,
    };
    let told = |desk: &mut Desk, report| {
        desk.give(Input::Pruned(report));
        let state = desk.engine.state(desk.topic, desk.clock());
        state.map(|state| state.coverage)
    };
    assert_eq!(told(&mut desk, report), Some(Coverage::Complete));
    report.last = Lsn::new(desk.lsn);
    assert_eq!(told(&mut desk, report), Some(coverage));
}
