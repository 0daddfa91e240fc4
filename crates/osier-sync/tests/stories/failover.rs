//! Provider selection and failover (`POL-17`).

use super::*;

impl Desk {
    /// Reports session progress.
    fn moves(&mut self, key: SessionKey, received: u64) {
        let expected = Some(99);
        let event = SessionEvent::Progress { received, expected };
        self.give(Input::Session { key, event });
    }

    /// The provider that is asked next, and the session's key.
    fn next_asked(&mut self) -> Option<(NodeId, SessionKey)> {
        self.opened().into_iter().next()
    }
}

/// A redial cancelled because another provider began streaming is retried when that stream ends.
/// Regression: no retry was scheduled.
#[test]
fn a_dial_cancelled_as_redundant_is_retried() {
    let mut desk = Desk::open(2, 1, Role::Peer);
    let (owner, first) = desk.next_asked().expect("the owner is asked");
    desk.unreachable(first);
    desk.trusts(3);
    let (other, carrier) = desk.next_asked().expect("the other is asked");
    assert_eq!((owner, other), (node(1), node(3)));
    desk.pass(2_500);
    let (again, _) = desk.next_asked().expect("the owner is dialed again");
    assert_eq!(again, node(1));

    desk.pass(1_500);
    desk.starts(carrier, Mode::Empty);
    let progress = |received| Input::Session {
        key: carrier,
        event: SessionEvent::Progress {
            received,
            expected: Some(9),
        },
    };
    desk.give(progress(1));
    let given_up = |output: &Output| matches!(output, Output::CancelSession { .. });
    assert!(desk.outputs.iter().any(given_up), "{:?}", desk.outputs);
    assert_eq!(desk.next_asked(), None);

    for received in 2..9 {
        desk.pass(400);
        desk.give(progress(received));
        assert_eq!(desk.next_asked(), None, "another still brings history");
    }
    desk.unreachable(carrier);
    desk.pass(2 * limit::REDUNDANT_RETRY.as_millis());
    assert_eq!(desk.next_asked().map(|(node, _)| node), Some(node(1)));
}

/// `POL-17`: a postponed provider is not silent. Regression: its deadline kept running, so it was
/// excluded from the majority as soon as it was asked.
#[test]
fn a_postponed_provider_gets_its_full_timeout() {
    let rule = Rule::StrictMajority;
    let setup = TopicSetup {
        rule,
        ..setup(1, Role::Peer)
    };
    let mut desk = Desk::begin(2, 1, setup);
    let (owner, first) = desk.next_asked().expect("the owner is asked");
    desk.trusts(3);
    let reason = osier_session::RefuseReason::Superseded;
    let gives_way = ClientEnd::Refused {
        reason,
        retry_after_ms: 500,
    };
    let event = SessionEvent::ClientEnded(gives_way);
    desk.give(Input::Session { key: first, event });
    let (_, carrier) = desk.next_asked().expect("the other is asked");
    desk.starts(carrier, Mode::Empty);
    for received in 1..20 {
        desk.pass(400);
        desk.moves(carrier, received);
    }
    assert_eq!(desk.next_asked(), None, "another brings history");
    desk.drains_one_of(carrier, &[]);
    desk.pass(2_000);
    assert_eq!(desk.next_asked().map(|(node, _)| node), Some(owner));
    assert_eq!(
        desk.phase(),
        TopicPhase::Syncing,
        "one of two is no majority"
    );
}

/// `POL-17`: a short pause is no failure, and a provider that resumes after a long one counts again.
#[test]
fn only_a_long_pause_is_a_failure() {
    let mut desk = Desk::open(2, 1, Role::Peer);
    let (_, key) = desk.next_asked().expect("the owner is asked");
    desk.starts(key, Mode::Empty);
    let mut received = 0;
    let mut go_on = |desk: &mut Desk| {
        received += 1;
        desk.moves(key, received);
    };
    for _ in 0..15 {
        desk.pass(4_000);
        go_on(&mut desk);
    }
    assert_eq!(desk.phase(), TopicPhase::Syncing);
    desk.pass(5_100);
    assert_eq!(desk.phase(), TopicPhase::Failed);
    for _ in 0..15 {
        go_on(&mut desk);
        assert_eq!(desk.phase(), TopicPhase::Syncing);
        desk.pass(700);
    }
    assert_eq!(desk.phase(), TopicPhase::Syncing);
    let failed = |event: &SyncEvent| matches!(event, SyncEvent::HistorySyncFailed { .. });
    assert_eq!(desk.events().into_iter().filter(failed).count(), 1);
    desk.pass(5_000);
    assert_eq!(desk.phase(), TopicPhase::Failed, "it has stopped for good");
}

/// Hundreds of granted writers may be offline. They are dialled in rotation and cost almost nothing
/// while waiting.
#[test]
fn writers_that_are_away_are_dialled_in_turn() {
    let mut desk = Desk::open(2, 1, Role::Peer);
    for writer in 10..110 {
        desk.trusts_as(writer, Role::Peer);
    }
    let mut under_way = VecDeque::new();
    let mut most = 0;
    let mut wakes = 0;
    let end = desk.now.after(Duration::from_secs(120));
    while let Some(at) = desk.engine.deadline().filter(|at| *at <= end) {
        wakes += 1;
        desk.now = desk.now.max(at);
        desk.give(Input::Tick);
        let over = desk.now.after(Duration::from_secs(3));
        under_way.extend(desk.opened().into_iter().map(|(_, key)| (over, key)));
        most = most.max(under_way.len());
        while let Some((_, key)) = under_way.pop_front_if(|(over, _)| *over <= desk.now) {
            desk.unreachable(key);
        }
    }
    assert!(most <= 2 * limit::SESSIONS_ASKED_PER_TOPIC_MAX, "{most}");
    assert!(wakes < 1_500, "{wakes}");
}
