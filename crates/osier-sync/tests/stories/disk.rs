//! A local disk that is slow, failing, or busy when a topic closes.

use osier_session::{Fault, ViewError};
use osier_status::CommandError;

use super::*;

/// Drains the events and returns the degradation reasons.
fn degraded(desk: &mut Desk) -> Vec<DegradedReason> {
    let told = desk.events().into_iter().filter_map(|event| match event {
        SyncEvent::HistorySyncDegraded { reason, .. } => Some(reason),
        _ => None,
    });
    told.collect()
}

/// A session is under way with the owner, who sends an entry.
fn receiving() -> (Desk, SessionKey) {
    let mut desk = Desk::open(2, 1, Role::Peer);
    let (_, key) = desk.opened().pop().expect("the owner is asked");
    desk.starts(key, Mode::Empty);
    let entries = vec![Chain::in_topic(9, desk.topic).next(b"x")];
    let batch = 0;
    let token = None;
    let event = SessionEvent::Ingest {
        batch,
        entries,
        token,
    };
    desk.give(Input::Session { key, event });
    (desk, key)
}

/// `POL-17`: a wait is reported even if the provider is not to blame.
#[test]
fn a_stalled_disk_is_reported_once() {
    let (mut desk, _) = receiving();
    desk.pass(4_900);
    assert_eq!(degraded(&mut desk), []);
    desk.pass(60_000);
    let told = degraded(&mut desk);
    assert!(
        matches!(told[..], [DegradedReason::LocalDisk { .. }]),
        "{told:?}"
    );
}

#[test]
fn a_disk_that_fails_is_not_the_providers_fault() {
    let (mut desk, key) = receiving();
    let error = ViewError {
        doing: "storing a batch",
        cause: "the disk is full".to_owned(),
    };
    let event = SessionEvent::ClientEnded(ClientEnd::Fault(Fault::Local(error)));
    desk.give(Input::Session { key, event });
    let told = degraded(&mut desk);
    assert!(
        matches!(told[..], [DegradedReason::LocalDisk { .. }]),
        "{told:?}"
    );
}

/// A stored write is always acknowledged.
#[test]
fn a_write_on_its_way_is_answered_although_the_topic_closes() {
    let mut desk = Desk::open(1, 1, Role::Archive);
    desk.publish(b"on its way".to_vec());
    desk.publish(b"waits".to_vec());
    desk.give(Input::Close { topic: desk.topic });
    desk.store();
    let answers = desk.outputs.drain(..).filter_map(|output| match output {
        Output::Reply { result, .. } => Some(result.is_ok()),
        _ => None,
    });
    let mut answers: Vec<bool> = answers.collect();
    answers.sort_unstable();
    assert_eq!(answers, [false, true], "what waited was not carried out");
}

/// A rejected row is not persisted either.
#[test]
fn a_full_trust_list_is_said_before_anything_is_written() {
    let trust = (100..100 + osier_policy::limit::TRUST_OWN_MAX as u64).map(|n| (node(n), None));
    let setup = TopicSetup {
        trust: trust.collect(),
        ..setup(1, Role::Archive)
    };
    let mut desk = Desk::begin(1, 1, setup);
    desk.outputs.clear();
    let command = CommandId(7);
    let topic = desk.topic;
    let node = node(5);
    let entry = Some((Rank::DEFAULT, Role::Archive));
    desk.give(Input::Trust {
        command,
        topic,
        node,
        entry,
    });
    let refused = |output: &Output| match output {
        Output::Reply { result, .. } => matches!(result, Err(CommandError::Invalid(_))),
        _ => false,
    };
    assert!(desk.outputs.iter().any(refused), "{:?}", desk.outputs);
    let commits = |output: &Output| matches!(output, Output::Commit(_));
    assert!(!desk.outputs.iter().any(commits));
}
