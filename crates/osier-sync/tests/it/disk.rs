//! A local disk that is slow, failing, or busy when a topic closes.

use std::assert_matches;

use osier_core::{Role, testing::Chain};
use osier_session::{ClientEnd, Fault, Mode, ViewError};
use osier_status::{CommandError, DegradedReason, SyncEvent};
use osier_sync::{CommandId, Input, Output, Rank, SessionEvent, SessionKey, TopicSetup};

use crate::harness::{Harness, node, setup};

/// Drains the events and returns the degradation reasons.
fn degraded(harness: &mut Harness) -> Vec<DegradedReason> {
    let told = harness
        .take_events()
        .into_iter()
        .filter_map(|event| match event {
            SyncEvent::HistorySyncDegraded { reason, .. } => Some(reason),
            _ => None,
        });
    told.collect()
}

/// A session is under way with the owner, who sends an entry.
fn receiving() -> (Harness, SessionKey) {
    let mut harness = Harness::open(2, 1, Role::Peer);
    let (_, key) = harness.take_opened().pop().expect("the owner is asked");
    harness.start_session(key, Mode::Empty);
    let entries = vec![Chain::in_topic(9, harness.topic).next(b"x")];
    let batch = 0;
    let token = None;
    let event = SessionEvent::Ingest {
        batch,
        entries,
        token,
    };
    harness.input(Input::Session { key, event });
    (harness, key)
}

/// `POL-217`: a wait is reported even if the provider is not to blame.
#[test]
fn a_stalled_disk_is_reported_once() {
    let (mut harness, _) = receiving();
    harness.advance(4_900);
    assert_eq!(degraded(&mut harness), []);
    harness.advance(60_000);
    let told = degraded(&mut harness);
    assert_matches!(told[..], [DegradedReason::LocalDisk { .. }], "{told:?}");
}

#[test]
fn a_disk_that_fails_is_not_the_providers_fault() {
    let (mut harness, key) = receiving();
    let error = ViewError {
        doing: "storing a batch",
        cause: "the disk is full".to_owned(),
    };
    let event = SessionEvent::ClientEnded(ClientEnd::Fault(Fault::Local(error)));
    harness.input(Input::Session { key, event });
    let told = degraded(&mut harness);
    assert_matches!(told[..], [DegradedReason::LocalDisk { .. }], "{told:?}");
}

/// A stored write is always acknowledged.
#[test]
fn a_write_in_flight_is_answered_although_the_topic_closes() {
    let mut harness = Harness::open(1, 1, Role::Archive);
    harness.publish(b"on its way".to_vec());
    harness.publish(b"waits".to_vec());
    harness.input(Input::Close {
        topic: harness.topic,
    });
    harness.finish_commits();
    let answers = harness.outputs.drain(..).filter_map(|output| match output {
        Output::Reply { result, .. } => Some(result.is_ok()),
        _ => None,
    });
    let mut answers: Vec<bool> = answers.collect();
    answers.sort_unstable();
    assert_eq!(answers, [false, true], "what waited was not carried out");
}

/// A rejected row is not persisted either.
#[test]
fn a_full_trust_list_refuses_an_entry_without_a_commit() {
    let trust = (100..100 + osier_policy::limit::TRUST_OWN_MAX as u64).map(|n| (node(n), None));
    let setup = TopicSetup {
        trust: trust.collect(),
        ..setup(1, Role::Archive)
    };
    let mut harness = Harness::open_with_setup(1, 1, setup);
    harness.outputs.clear();
    let command = CommandId(7);
    let topic = harness.topic;
    let node = node(5);
    let entry = Some((Rank::DEFAULT, Role::Archive));
    harness.input(Input::Trust {
        command,
        topic,
        node,
        entry,
    });
    let refused = |output: &Output| match output {
        Output::Reply { result, .. } => matches!(result, Err(CommandError::Invalid(_))),
        _ => false,
    };
    assert!(harness.outputs.iter().any(refused), "{:?}", harness.outputs);
    let commits = |output: &Output| matches!(output, Output::Commit(_));
    assert!(!harness.outputs.iter().any(commits));
}
