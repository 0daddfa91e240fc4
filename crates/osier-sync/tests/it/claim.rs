//! Watermarks that differ from the local state, including ones with nothing new for a replay node
//! (`GOS-8`).

use osier_core::{Entry, Role, Verified, testing::Chain};
use osier_session::{ClientEnd, Gossip, Lsn, Mode, Summary, Watermark, testing::PairConfig};
use osier_status::{SyncEvent, TopicPhase};
use osier_sync::{Input, SessionEvent, SessionKey};

use crate::harness::{Harness, count_behind, drained_of, node};

/// A provider's history and its claim about it.
struct Theirs {
    entries: Vec<Verified<Entry>>,
    summary: Summary,
}

impl Theirs {
    fn new(body: &[u8]) -> Self {
        let entries = vec![Chain::in_topic(9, PairConfig::topic()).next(body)];
        let ClientEnd::Drained(evidence) = drained_of(&entries) else {
            panic!("an honest provider is drained");
        };
        let summary = Summary {
            set: evidence.set(),
            state: evidence.state(),
            ..Summary::empty()
        };
        Self { entries, summary }
    }

    fn watermark(&self) -> Gossip {
        let summary = self.summary;
        let last = Lsn::new(1);
        Gossip::Watermark(Watermark { summary, last })
    }
}

/// Starts a session in which the owner announces its snapshot. A replay node is also trusted.
fn asking(theirs: &Theirs) -> (Harness, SessionKey) {
    let mut harness = Harness::open(2, 1, Role::Peer);
    harness.trust_as(3, Role::Replay);
    let opened = harness.take_opened();
    let key = opened.iter().find(|(provider, _)| *provider == node(1));
    let (_, key) = *key.expect("the owner is asked");
    harness.start_session_with(key, Mode::Ranges, theirs.summary);
    (harness, key)
}

/// One provider's watermark names the state already drained from the other.
#[test]
fn a_claim_of_an_already_drained_state_is_ignored() {
    let theirs = Theirs::new(b"x");
    let (mut harness, key) = asking(&theirs);
    harness.drain_session(key, &theirs.entries);
    assert_eq!(harness.phase(), TopicPhase::Synced);
    harness.receive_gossip(3, theirs.watermark());
    harness.advance(1_000);
    assert_eq!(count_behind(&mut harness), 0);
    let others = Theirs::new(b"y");
    harness.receive_gossip(3, others.watermark());
    harness.advance(1_000);
    assert_eq!(count_behind(&mut harness), 1, "another state is a hint");
}

/// A slow session outlasts the settling time. A hint of its own snapshot must not invalidate it, or
/// a replay node's sessions would never finish in time.
#[test]
fn a_claim_of_the_snapshot_in_transfer_waits_for_the_session() {
    let theirs = Theirs::new(b"x");
    for signer in [1, 3] {
        let (mut harness, key) = asking(&theirs);
        harness.receive_gossip(signer, theirs.watermark());
        harness.advance(2_000);
        harness.drain_session(key, &theirs.entries);
        assert_eq!(harness.phase(), TopicPhase::Synced, "signer {signer}");
        harness.advance(1_000);
        assert_eq!(count_behind(&mut harness), 0, "signer {signer}");
    }
}

/// The hint still applies if the session ends on a different state.
#[test]
fn a_claim_outlives_a_session_that_ends_on_another_state() {
    let theirs = Theirs::new(b"x");
    let others = Theirs::new(b"y");
    let (mut harness, key) = asking(&theirs);
    harness.receive_gossip(3, theirs.watermark());
    harness.advance(1_000);
    harness.drain_session(key, &others.entries);
    assert_eq!(harness.phase(), TopicPhase::Synced);
    assert_eq!(count_behind(&mut harness), 0);
    harness.advance(1_000);
    assert_eq!(count_behind(&mut harness), 1);
}

/// A provider cannot suppress another's claim by announcing the same state and stalling.
#[test]
fn a_claim_waits_for_a_stalling_session_only_briefly() {
    let theirs = Theirs::new(b"x");
    let others = Theirs::new(b"y");
    let (mut harness, key) = asking(&theirs);
    harness.drain_session(key, &theirs.entries);
    let slow = harness
        .take_opened()
        .into_iter()
        .find(|(by, _)| *by == node(3));
    let (_, slow) = slow.expect("the other one is asked to verify");
    harness.start_session_with(slow, Mode::Ranges, others.summary);
    harness.receive_gossip(1, others.watermark());
    for received in 1..40_u64 {
        harness.advance(200);
        let event = SessionEvent::Progress {
            received,
            expected: None,
        };
        harness.input(Input::Session { key: slow, event });
    }
    assert_eq!(count_behind(&mut harness), 1);
}

/// A hole is investigated even if another check runs during its settling time.
#[test]
fn a_hole_causes_a_resync_despite_an_evaluation_in_its_grace_period() {
    let theirs = Theirs::new(b"x");
    let (mut harness, key) = asking(&theirs);
    harness.drain_session(key, &theirs.entries);
    let mut chain = Chain::in_topic(9, harness.topic);
    let _lost = chain.next(b"lost");
    let next = chain.next(b"next");
    harness.holes = 1;
    harness.receive_gossip(9, Gossip::Live(next.to_wire()));
    harness.finish_commits();
    let topic = harness.topic;
    let peer = node(5);
    let up = true;
    harness.input(Input::Neighbor { topic, peer, up });
    harness.advance(1_000);
    assert_eq!(count_behind(&mut harness), 1);
}

/// `GOS-8`: a trusted signer ahead of us causes `Behind` and a session after the settling time.
#[test]
fn watermark_ahead() {
    let mut harness = Harness::open(1, 2, Role::Peer);
    harness.drain_empty();
    assert_eq!(harness.phase(), TopicPhase::Synced);
    harness.receive_watermark(2, 5);
    harness.advance(100);
    assert_eq!(
        harness.phase(),
        TopicPhase::Synced,
        "gossip may still bring it"
    );
    harness.advance(1_000);
    assert_eq!(harness.phase(), TopicPhase::Behind);
    assert_eq!(harness.count_opened(), 1);
}

/// A peer with fewer entries is only asked if it stays behind (`GOS-8`).
#[test]
fn watermark_behind() {
    let mut harness = Harness::open(1, 1, Role::Archive);
    harness.publish(b"x".to_vec());
    harness.finish_commits();
    harness.outputs.clear();
    harness.receive_watermark(2, 0);
    harness.advance(4_900);
    assert_eq!(harness.count_opened(), 0, "it hears of more and will ask");
    harness.advance(10_200);
    assert_eq!(harness.count_opened(), 1, "it did not");
    harness.receive_watermark(2, 0);
    harness.advance(50_000);
    assert_eq!(harness.count_opened(), 0, "once a minute at most");
}

/// An untrusted claim does not cause `Behind` (`GOS-201`).
#[test]
fn watermark_forged() {
    let mut harness = Harness::open(1, 1, Role::Archive);
    harness.take_events();
    harness.receive_watermark(7, 200);
    harness.advance(3_000);
    assert_eq!(harness.phase(), TopicPhase::Synced);
    let told = |event: &SyncEvent| matches!(event, SyncEvent::Behind { .. });
    assert!(!harness.take_events().iter().any(told));
}

/// An untrusted peer's changing claims cost at most one session a second.
#[test]
fn claims_of_an_untrusted_peer_are_rate_limited() {
    let mut harness = Harness::open(2, 1, Role::Peer);
    harness.drain_empty();
    let topic = harness.topic;
    let peer = node(5);
    let up = true;
    harness.input(Input::Neighbor { topic, peer, up });
    let mut asked = 0;
    for entries in 1..=50 {
        harness.receive_watermark(5, entries);
        harness.advance(100);
        for (provider, key) in harness.take_opened() {
            assert_eq!(provider, node(5));
            asked += 1;
            harness.drain_session(key, &[]);
        }
    }
    assert!((3..=6).contains(&asked), "{asked} sessions in 5 s");
}
