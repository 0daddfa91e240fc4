//! A failure stays reported through retries, until the provider answers (`POL-220`).

use osier_core::Role;
use osier_session::{ClientEnd, CutReason, Mode, RefuseReason};
use osier_status::{SyncEvent, TopicPhase, TopicState};
use osier_sync::{Input, Output, SessionEvent, SessionKey, limit};

use crate::harness::{Harness, node};

fn state(harness: &Harness) -> TopicState {
    let state = harness.engine.state(harness.topic, harness.clock());
    state.expect("the topic is open")
}

#[track_caller]
fn assert_failed(harness: &Harness, outcome: &str) {
    let state = state(harness);
    assert_eq!(
        (state.phase, state.providers[0].outcome),
        (TopicPhase::Failed, outcome),
        "at {:?}",
        harness.now
    );
    assert!(state.waiting.is_empty() && state.search_ms.is_none());
    assert_eq!(state.providers[0].deadline_ms, None);
    assert!(state.providers[0].retry_ms.is_some(), "it is being retried");
}

/// Waits for the next attempt, and checks that nothing new is reported meanwhile.
fn next_retry(harness: &mut Harness, outcome: &str) -> SessionKey {
    for _ in 0..600 {
        harness.advance(100);
        assert_failed(harness, outcome);
        for output in harness.outputs.drain(..) {
            match output {
                Output::OpenSession(open) => return open.key,
                Output::Emit {
                    event: SyncEvent::HistorySyncFailed { .. },
                    ..
                } => panic!("the failure was reported twice"),
                _ => {}
            }
        }
    }
    panic!("no retry within a minute");
}

/// A topic that failed because its first dial timed out, and that dial.
fn timed_out() -> (Harness, SessionKey) {
    let mut harness = Harness::open(2, 0, Role::Peer);
    let (_, key) = harness.take_opened().remove(0);
    harness.advance(6_000);
    assert_eq!(harness.phase(), TopicPhase::Failed);
    harness.outputs.clear();
    (harness, key)
}

fn refuse(harness: &mut Harness, key: SessionKey) {
    let event = SessionEvent::ClientEnded(ClientEnd::Refused {
        reason: RefuseReason::Overloaded,
        retry_after_ms: 2_000,
    });
    harness.input(Input::Session { key, event });
}

#[test]
fn an_unreachable_provider_stays_lost_until_it_answers() {
    let (mut harness, mut key) = timed_out();
    // Dials fail both before and after the silence deadline.
    for dial_ms in [100, 8_000, 3_000, 8_000] {
        harness.fail_dial(key);
        key = next_retry(&mut harness, "lost");
        harness.advance(dial_ms);
        assert_failed(&harness, "lost");
        assert_eq!(state(&harness).providers[0].retry_ms, Some(0));
    }
    harness.start_session(key, Mode::Equal);
    assert_eq!(harness.phase(), TopicPhase::Syncing);
    assert_eq!(state(&harness).providers[0].outcome, "streaming");
    harness.drain_session(key, &[]);
    assert_eq!(harness.phase(), TopicPhase::Synced);
}

#[test]
fn a_redial_during_the_provider_wait_is_not_shown_as_streaming() {
    let mut harness = Harness::open(2, 0, Role::Peer);
    let (_, key) = harness.take_opened().remove(0);
    harness.fail_dial(key);
    harness.advance(1_000);
    assert_eq!(
        (harness.count_opened(), harness.phase()),
        (1, TopicPhase::Syncing)
    );
    assert_eq!(state(&harness).providers[0].outcome, "lost");
}

#[test]
fn a_refusal_stands_until_an_attempt_ends_differently() {
    let (mut harness, mut key) = timed_out();
    for _ in 0..3 {
        refuse(&mut harness, key);
        key = next_retry(&mut harness, "refused");
    }
    harness.advance(6_000);
    assert_eq!(state(&harness).providers[0].outcome, "silent");
    harness.fail_dial(key);
    assert_failed(&harness, "lost");
}

#[test]
fn a_retry_granted_on_an_open_connection_resumes_syncing() {
    let (mut harness, key) = timed_out();
    harness.start_session(key, Mode::Equal);
    let event = SessionEvent::ClientEnded(ClientEnd::Silent);
    harness.input(Input::Session { key, event });
    harness.outputs.clear();
    let key = next_retry(&mut harness, "silent");
    harness.start_session(key, Mode::Equal);
    assert_eq!(harness.phase(), TopicPhase::Syncing);
}

#[test]
fn a_returning_or_new_provider_ends_the_failure() {
    for returns in [true, false] {
        let (mut harness, key) = timed_out();
        harness.fail_dial(key);
        next_retry(&mut harness, "lost");
        if returns {
            harness.input(Input::Neighbor {
                topic: harness.topic,
                peer: node(0),
                up: true,
            });
            assert_eq!(state(&harness).providers[0].outcome, "streaming");
        } else {
            harness.trust_archive(3);
        }
        assert_eq!(harness.phase(), TopicPhase::Syncing);
    }
}

/// So many dials have failed that the backoff is at least half a minute. Returns the next dial.
fn after_a_long_outage() -> (Harness, SessionKey) {
    let (mut harness, mut key) = timed_out();
    for _ in 0..7 {
        harness.fail_dial(key);
        key = next_retry(&mut harness, "lost");
    }
    (harness, key)
}

#[test]
fn a_past_outage_does_not_delay_the_retry_of_a_cut_session() {
    let (mut harness, key) = after_a_long_outage();
    harness.start_session(key, Mode::Heads);
    let reason = CutReason::Head;
    let event = SessionEvent::ClientEnded(ClientEnd::Cut { reason });
    harness.input(Input::Session { key, event });
    harness.advance(2_000);
    assert_eq!(harness.count_opened(), 1);
}

/// The archive is back as a gossip neighbour just before the outage's last dial fails.
#[test]
fn a_past_outage_does_not_delay_the_dial_of_a_neighbouring_archive() {
    let (mut harness, key) = after_a_long_outage();
    harness.input(Input::Neighbor {
        topic: harness.topic,
        peer: node(0),
        up: true,
    });
    harness.fail_dial(key);
    harness.advance(2 * limit::REDIAL_FOR_NEIGHBOR.as_millis());
    assert_eq!(harness.count_opened(), 1);
}
