//! Waiting for providers: when they are asked, and what is reported if none answers (`POL-17`,
//! `POL-214`).

use osier_core::{Duration, Instant, Role};
use osier_session::ClientEnd;
use osier_status::{DegradedReason, SyncEvent, TopicPhase};
use osier_sync::{Input, Output, SessionEvent};

use crate::harness::{Harness, node, token};

/// `POL-219`: a restarted node waits a random time; a new member asks at once.
#[test]
fn sessions_after_a_restart_are_jittered() {
    assert_eq!(Harness::open(2, 1, Role::Peer).count_opened(), 1);
    let mut early = 0;
    for me in 2..22 {
        let mut harness = Harness::open_with_tokens(me, 1, Role::Peer, vec![token(1)]);
        assert_eq!(harness.count_opened(), 0);
        harness.advance(100);
        let asked = harness.count_opened();
        early += asked;
        harness.advance(151);
        assert_eq!(asked + harness.count_opened(), 1);
    }
    assert!((3..17).contains(&early), "{early} of 20 within 100 ms");
}

/// case PL-09: no network at all ends in its own explicit state, at the deadline (`POL-17`).
#[test]
fn case_pl_09_without_any_provider_the_topic_fails_and_says_so() {
    let mut harness = Harness::open(2, 0, Role::Peer);
    let asked: Vec<_> = harness
        .outputs
        .iter()
        .filter_map(|output| match output {
            Output::OpenSession(open) => Some((open.key, open.provider)),
            _ => None,
        })
        .collect();
    assert_eq!(
        asked.len(),
        1,
        "the owner is asked although nobody said where it is"
    );
    assert_eq!(asked[0].1, node(0));
    let cause = "no address is known".to_owned();
    harness.input(Input::Session {
        key: asked[0].0,
        event: SessionEvent::Unreachable { cause },
    });
    harness.advance(6_000);
    let events = harness.take_events();
    let failed = |e: &SyncEvent| matches!(e, SyncEvent::HistorySyncFailed { .. });
    assert_eq!(events.iter().filter(|e| failed(e)).count(), 1, "{events:?}");
    assert_eq!(harness.phase(), TopicPhase::Failed);
}

#[test]
fn a_provider_that_never_answers_is_degraded_at_its_deadline() {
    let mut harness = Harness::open(2, 0, Role::Peer);
    harness.take_events();
    harness.advance(4_900);
    assert!(
        harness.take_events().is_empty(),
        "nothing is wrong within the deadline"
    );
    harness.advance(200);
    let events = harness.take_events();
    let timeout = events.iter().any(|event| {
        matches!(
            event,
            SyncEvent::HistorySyncDegraded {
                reason: DegradedReason::Timeout,
                ..
            }
        )
    });
    assert!(timeout, "{events:?}");
    assert_eq!(
        harness.phase(),
        TopicPhase::Failed,
        "nobody else is left to ask"
    );
}

/// The state names the provider, its outcome and its deadline.
#[test]
fn the_state_names_the_awaited_provider_and_its_deadline() {
    let mut harness = Harness::open(2, 0, Role::Peer);
    let look = |harness: &Harness| {
        let state = harness.engine.state(harness.topic, harness.clock());
        let state = state.expect("the topic is open");
        let [provider] = &state.providers[..] else {
            panic!("the owner alone is known: {state:?}");
        };
        (provider.clone(), state)
    };
    harness.advance(1_200);
    let (owner, state) = look(&harness);
    assert_eq!(state.waiting, [node(0)]);
    assert_eq!(state.search_ms, None, "it waits for somebody");
    assert_eq!(owner.outcome, "streaming");
    assert_eq!(owner.session_age_ms, Some(1_200));
    assert_eq!(owner.deadline_ms, Some(3_800));
    assert_eq!(owner.retry_ms, None);
    let asked = harness.outputs.iter().find_map(|output| match output {
        Output::OpenSession(open) => Some(open.key),
        _ => None,
    });
    harness.advance(3_900);
    let (owner, state) = look(&harness);
    assert_eq!(state.phase, TopicPhase::Failed);
    assert!(state.waiting.is_empty() && state.search_ms.is_none());
    assert_eq!((owner.outcome, owner.deadline_ms), ("silent", None));
    harness.input(Input::Session {
        key: asked.expect("the owner was asked"),
        event: SessionEvent::ClientEnded(ClientEnd::Lost),
    });
    let (owner, _) = look(&harness);
    assert!(
        owner.retry_ms.is_some_and(|ms| ms > 0 && ms <= 500),
        "{owner:?}"
    );
}

#[test]
fn the_provider_wait_counts_down_without_a_provider() {
    let mut harness = Harness::open(2, 0, Role::Peer);
    let key = harness.outputs.iter().find_map(|output| match output {
        Output::OpenSession(open) => Some(open.key),
        _ => None,
    });
    let cause = "no address is known".to_owned();
    harness.input(Input::Session {
        key: key.expect("the owner is asked at once"),
        event: SessionEvent::Unreachable { cause },
    });
    harness.advance(2_000);
    let state = harness.engine.state(harness.topic, harness.clock());
    let state = state.expect("the topic is open");
    assert_eq!(state.phase, TopicPhase::Syncing);
    assert!(state.waiting.is_empty(), "{state:?}");
    assert_eq!(state.search_ms, Some(3_000));
}

/// `POL-215`: a provider still times out if it keeps superseding our sessions without opening its
/// own.
#[test]
fn endlessly_superseded_sessions_time_out() {
    let mut harness = Harness::open(2, 0, Role::Peer);
    let timed_out = |event: &SyncEvent| {
        let timeout = DegradedReason::Timeout;
        matches!(event, SyncEvent::HistorySyncDegraded { reason, .. } if *reason == timeout)
    };
    for _ in 0..30 {
        let outputs: Vec<_> = harness.outputs.drain(..).collect();
        for output in outputs {
            match output {
                Output::OpenSession(open) => harness.input(Input::Session {
                    key: open.key,
                    event: SessionEvent::ClientEnded(ClientEnd::Refused {
                        reason: osier_session::RefuseReason::Superseded,
                        retry_after_ms: 600_000,
                    }),
                }),
                Output::Emit { event, .. } if timed_out(&event) => {
                    let told = harness.now.since(Instant::START);
                    assert!(told >= Duration::from_secs(5), "{told:?}");
                    return;
                }
                _ => {}
            }
        }
        harness.advance(300);
    }
    panic!("nothing was told in 9 s");
}
