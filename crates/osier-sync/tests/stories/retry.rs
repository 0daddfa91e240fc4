//! A failure stays reported through retries, until the provider answers (`POL-17`).

use osier_session::RefuseReason;
use osier_status::TopicState;

use super::*;

fn state(desk: &Desk) -> TopicState {
    let state = desk.engine.state(desk.topic, desk.clock());
    state.expect("the topic is open")
}

#[track_caller]
fn assert_failed(desk: &Desk, outcome: &str) {
    let state = state(desk);
    assert_eq!(
        (state.phase, state.providers[0].outcome),
        (TopicPhase::Failed, outcome),
        "at {:?}",
        desk.now
    );
    assert!(state.waiting.is_empty() && state.search_ms.is_none());
    assert_eq!(state.providers[0].deadline_ms, None);
    assert!(state.providers[0].retry_ms.is_some(), "it is being retried");
}

/// Waits for the next attempt, and checks that nothing new is reported meanwhile.
fn next_retry(desk: &mut Desk, outcome: &str) -> SessionKey {
    for _ in 0..600 {
        desk.pass(100);
        assert_failed(desk, outcome);
        for output in desk.outputs.drain(..) {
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
fn timed_out() -> (Desk, SessionKey) {
    let mut desk = Desk::open(2, 0, Role::Peer);
    let (_, key) = desk.opened().remove(0);
    desk.pass(6_000);
    assert_eq!(desk.phase(), TopicPhase::Failed);
    desk.outputs.clear();
    (desk, key)
}

fn refuse(desk: &mut Desk, key: SessionKey) {
    let event = SessionEvent::ClientEnded(ClientEnd::Refused {
        reason: RefuseReason::Overloaded,
        retry_after_ms: 2_000,
    });
    desk.give(Input::Session { key, event });
}

#[test]
fn an_unreachable_provider_stays_lost_until_it_answers() {
    let (mut desk, mut key) = timed_out();
    // Dials fail both before and after the silence deadline.
    for dial_ms in [100, 8_000, 3_000, 8_000] {
        desk.unreachable(key);
        key = next_retry(&mut desk, "lost");
        desk.pass(dial_ms);
        assert_failed(&desk, "lost");
        assert_eq!(state(&desk).providers[0].retry_ms, Some(0));
    }
    desk.starts(key, Mode::Equal);
    assert_eq!(desk.phase(), TopicPhase::Syncing);
    assert_eq!(state(&desk).providers[0].outcome, "streaming");
    desk.drains_one_of(key, &[]);
    assert_eq!(desk.phase(), TopicPhase::Synced);
}

#[test]
fn a_redial_during_the_search_is_not_shown_as_streaming() {
    let mut desk = Desk::open(2, 0, Role::Peer);
    let (_, key) = desk.opened().remove(0);
    desk.unreachable(key);
    desk.pass(1_000);
    assert_eq!((desk.asked(), desk.phase()), (1, TopicPhase::Syncing));
    assert_eq!(state(&desk).providers[0].outcome, "lost");
}

#[test]
fn a_refusal_stands_until_an_attempt_ends_differently() {
    let (mut desk, mut key) = timed_out();
    for _ in 0..3 {
        refuse(&mut desk, key);
        key = next_retry(&mut desk, "refused");
    }
    desk.pass(6_000);
    assert_eq!(state(&desk).providers[0].outcome, "silent");
    desk.unreachable(key);
    assert_failed(&desk, "lost");
}

#[test]
fn a_retry_granted_on_an_open_connection_resumes_syncing() {
    let (mut desk, key) = timed_out();
    desk.starts(key, Mode::Equal);
    let event = SessionEvent::ClientEnded(ClientEnd::Silent);
    desk.give(Input::Session { key, event });
    desk.outputs.clear();
    let key = next_retry(&mut desk, "silent");
    desk.starts(key, Mode::Equal);
    assert_eq!(desk.phase(), TopicPhase::Syncing);
}

#[test]
fn a_returning_or_new_provider_ends_the_failure() {
    for returns in [true, false] {
        let (mut desk, key) = timed_out();
        desk.unreachable(key);
        next_retry(&mut desk, "lost");
        if returns {
            desk.give(Input::Neighbor {
                topic: desk.topic,
                peer: node(0),
                up: true,
            });
            assert_eq!(state(&desk).providers[0].outcome, "streaming");
        } else {
            desk.trusts(3);
        }
        assert_eq!(desk.phase(), TopicPhase::Syncing);
    }
}
