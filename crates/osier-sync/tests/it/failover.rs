//! Provider selection and failover (`POL-218`).

use std::collections::{BTreeMap, VecDeque};

use osier_core::{Duration, NodeId, Role};
use osier_policy::{Rank, Rule};
use osier_session::{ClientEnd, Mode};
use osier_status::{SyncEvent, TopicPhase};
use osier_sync::{Input, Output, SessionEvent, SessionKey, TopicSetup, limit};

use crate::harness::{Harness, node, setup};

impl Harness {
    /// Reports session progress.
    fn report_progress(&mut self, key: SessionKey, received: u64) {
        let expected = Some(99);
        let event = SessionEvent::Progress { received, expected };
        self.input(Input::Session { key, event });
    }

    /// The provider that is asked next, and the session's key.
    fn next_opened(&mut self) -> Option<(NodeId, SessionKey)> {
        self.take_opened().into_iter().next()
    }
}

/// A redial cancelled because another provider began streaming is retried when that stream ends.
/// Regression: no retry was scheduled.
#[test]
fn a_dial_cancelled_as_redundant_is_retried() {
    let mut harness = Harness::open(2, 1, Role::Peer);
    let (owner, first) = harness.next_opened().expect("the owner is asked");
    harness.fail_dial(first);
    harness.trust_archive(3);
    let (other, carrier) = harness.next_opened().expect("the other is asked");
    assert_eq!((owner, other), (node(1), node(3)));
    harness.advance(2_500);
    let (again, _) = harness.next_opened().expect("the owner is dialed again");
    assert_eq!(again, node(1));

    harness.advance(1_500);
    harness.start_session(carrier, Mode::Empty);
    let progress = |received| Input::Session {
        key: carrier,
        event: SessionEvent::Progress {
            received,
            expected: Some(9),
        },
    };
    harness.input(progress(1));
    let given_up = |output: &Output| matches!(output, Output::CancelSession { .. });
    assert!(
        harness.outputs.iter().any(given_up),
        "{:?}",
        harness.outputs
    );
    assert_eq!(harness.next_opened(), None);

    for received in 2..9 {
        harness.advance(400);
        harness.input(progress(received));
        assert_eq!(harness.next_opened(), None, "another still brings history");
    }
    harness.fail_dial(carrier);
    harness.advance(2 * limit::REDUNDANT_RETRY.as_millis());
    assert_eq!(harness.next_opened().map(|(node, _)| node), Some(node(1)));
}

/// `POL-215`: a postponed provider is not silent. Regression: its deadline kept running, so it was
/// excluded from the majority as soon as it was asked.
#[test]
fn a_postponed_provider_gets_its_full_timeout() {
    let rule = Rule::StrictMajority;
    let setup = TopicSetup {
        rule,
        ..setup(1, Role::Peer)
    };
    let mut harness = Harness::open_with_setup(2, 1, setup);
    let (owner, first) = harness.next_opened().expect("the owner is asked");
    harness.trust_archive(3);
    let reason = osier_session::RefuseReason::Superseded;
    let gives_way = ClientEnd::Refused {
        reason,
        retry_after_ms: 500,
    };
    let event = SessionEvent::ClientEnded(gives_way);
    harness.input(Input::Session { key: first, event });
    let (_, carrier) = harness.next_opened().expect("the other is asked");
    harness.start_session(carrier, Mode::Empty);
    for received in 1..20 {
        harness.advance(400);
        harness.report_progress(carrier, received);
    }
    assert_eq!(harness.next_opened(), None, "another brings history");
    harness.drain_session(carrier, &[]);
    harness.advance(2_000);
    assert_eq!(harness.next_opened().map(|(node, _)| node), Some(owner));
    assert_eq!(
        harness.phase(),
        TopicPhase::Syncing,
        "one of two is no majority"
    );
}

/// `POL-215`: a short pause is no failure, and a provider that resumes after a long one counts
/// again.
#[test]
fn only_a_long_pause_is_a_failure() {
    let mut harness = Harness::open(2, 1, Role::Peer);
    let (_, key) = harness.next_opened().expect("the owner is asked");
    harness.start_session(key, Mode::Empty);
    let mut received = 0;
    let mut go_on = |harness: &mut Harness| {
        received += 1;
        harness.report_progress(key, received);
    };
    for _ in 0..15 {
        harness.advance(4_000);
        go_on(&mut harness);
    }
    assert_eq!(harness.phase(), TopicPhase::Syncing);
    harness.advance(5_100);
    assert_eq!(harness.phase(), TopicPhase::Failed);
    for _ in 0..15 {
        go_on(&mut harness);
        assert_eq!(harness.phase(), TopicPhase::Syncing);
        harness.advance(700);
    }
    assert_eq!(harness.phase(), TopicPhase::Syncing);
    let failed = |event: &SyncEvent| matches!(event, SyncEvent::HistorySyncFailed { .. });
    assert_eq!(harness.take_events().into_iter().filter(failed).count(), 1);
    harness.advance(5_000);
    assert_eq!(
        harness.phase(),
        TopicPhase::Failed,
        "it has stopped for good"
    );
}

/// Hundreds of granted writers may be offline. They are dialled in rotation and cost almost nothing
/// while waiting.
#[test]
fn writers_that_are_away_are_dialled_in_turn() {
    let mut harness = Harness::open(2, 1, Role::Peer);
    for writer in 10..110 {
        harness.trust_as(writer, Role::Peer);
    }
    let mut under_way = VecDeque::new();
    let mut most = 0;
    let mut wakes = 0;
    let end = harness.now.after(Duration::from_secs(120));
    while let Some(at) = harness.engine.deadline().filter(|at| *at <= end) {
        wakes += 1;
        harness.now = harness.now.max(at);
        harness.input(Input::Tick);
        let over = harness.now.after(Duration::from_secs(3));
        under_way.extend(
            harness
                .take_opened()
                .into_iter()
                .map(|(_, key)| (over, key)),
        );
        most = most.max(under_way.len());
        while let Some((_, key)) = under_way.pop_front_if(|(over, _)| *over <= harness.now) {
            harness.fail_dial(key);
        }
    }
    assert!(most <= 2 * limit::SESSIONS_ASKED_PER_TOPIC_MAX, "{most}");
    assert!(wakes < 1_500, "{wakes}");
}

/// Node 1 is the archive, and node 3 a trusted peer of this rank. The archive's is 100.
fn with_trusted_peer(rank: u16) -> Harness {
    let setup = TopicSetup {
        trust: vec![
            (node(1), Some((Rank::new(100), Role::Archive))),
            (node(3), Some((Rank::new(rank), Role::Peer))),
        ],
        ..setup(1, Role::Peer)
    };
    Harness::open_with_setup(2, 1, setup)
}

/// Runs a session that a sign of loss overtakes, and that is too short to be hedged. Returns the
/// sessions that were opened meanwhile and after it.
fn overtake(harness: &mut Harness, key: SessionKey) -> BTreeMap<NodeId, SessionKey> {
    harness.start_session(key, Mode::Equal);
    harness.advance(100);
    let topic = harness.topic;
    harness.input(Input::GossipLagged { topic });
    harness.advance(600);
    harness.drain_session(key, &[]);
    harness.take_opened().into_iter().collect()
}

#[test]
fn an_archive_is_asked_once_the_session_of_a_better_peer_is_overtaken() {
    let mut harness = with_trusted_peer(1);
    harness.input(Input::Neighbor {
        topic: harness.topic,
        peer: node(1),
        up: true,
    });
    let (first, key) = harness.next_opened().expect("the peer is asked");
    assert_eq!(first, node(3));
    assert!(overtake(&mut harness, key).contains_key(&node(1)));
}

#[test]
fn an_archive_is_dialled_again_while_sessions_with_a_peer_follow_each_other() {
    let mut harness = with_trusted_peer(200);
    let (archive, dial) = harness.next_opened().expect("the archive is asked");
    assert_eq!(archive, node(1));
    harness.fail_dial(dial);
    let (_, mut key) = harness.next_opened().expect("the peer is asked");
    for _ in 0..5 {
        let opened = overtake(&mut harness, key);
        if opened.contains_key(&archive) {
            return;
        }
        key = opened[&node(3)];
    }
    panic!("the archive's retry is put off again and again");
}
