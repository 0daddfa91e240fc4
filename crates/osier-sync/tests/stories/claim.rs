//! Watermarks that differ from the local state, including ones with nothing new for a ring
//! (`GOS-8`).

use super::*;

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

/// Starts a session in which the owner announces its snapshot. A ring is also trusted.
fn asking(theirs: &Theirs) -> (Desk, SessionKey) {
    let mut desk = Desk::open(2, 1, Role::Peer);
    desk.trusts_as(3, Role::Replay);
    let opened = desk.opened();
    let key = opened.iter().find(|(provider, _)| *provider == node(1));
    let (_, key) = *key.expect("the owner is asked");
    desk.starts_with(key, Mode::Ranges, theirs.summary);
    (desk, key)
}

/// One provider's watermark names the state already drained from the other.
#[test]
fn a_claim_of_an_already_drained_state_is_ignored() {
    let theirs = Theirs::new(b"x");
    let (mut desk, key) = asking(&theirs);
    desk.drains_one_of(key, &theirs.entries);
    assert_eq!(desk.phase(), TopicPhase::Synced);
    desk.hear(3, theirs.watermark());
    desk.pass(1_000);
    assert_eq!(count_behind(&mut desk), 0);
    let others = Theirs::new(b"y");
    desk.hear(3, others.watermark());
    desk.pass(1_000);
    assert_eq!(count_behind(&mut desk), 1, "another state is a hint");
}

/// A slow session outlasts the settling time. A hint of its own snapshot must not invalidate it, or
/// a ring's sessions would never finish in time.
#[test]
fn a_hint_of_what_a_session_brings_waits_for_its_end() {
    let theirs = Theirs::new(b"x");
    for signer in [1, 3] {
        let (mut desk, key) = asking(&theirs);
        desk.hear(signer, theirs.watermark());
        desk.pass(2_000);
        desk.drains_one_of(key, &theirs.entries);
        assert_eq!(desk.phase(), TopicPhase::Synced, "signer {signer}");
        desk.pass(1_000);
        assert_eq!(count_behind(&mut desk), 0, "signer {signer}");
    }
}

/// The hint still applies if the session ends on a different state.
#[test]
fn a_hint_of_what_a_session_did_not_bring_stands() {
    let theirs = Theirs::new(b"x");
    let others = Theirs::new(b"y");
    let (mut desk, key) = asking(&theirs);
    desk.hear(3, theirs.watermark());
    desk.pass(1_000);
    desk.drains_one_of(key, &others.entries);
    assert_eq!(desk.phase(), TopicPhase::Synced);
    assert_eq!(count_behind(&mut desk), 0);
    desk.pass(1_000);
    assert_eq!(count_behind(&mut desk), 1);
}

/// A provider cannot suppress another's claim by announcing the same state and stalling.
#[test]
fn a_hint_waits_for_a_session_for_a_moment_only() {
    let theirs = Theirs::new(b"x");
    let others = Theirs::new(b"y");
    let (mut desk, key) = asking(&theirs);
    desk.drains_one_of(key, &theirs.entries);
    let slow = desk.opened().into_iter().find(|(by, _)| *by == node(3));
    let (_, slow) = slow.expect("the other one is asked to verify");
    desk.starts_with(slow, Mode::Ranges, others.summary);
    desk.hear(1, others.watermark());
    for received in 1..40_u64 {
        desk.pass(200);
        let event = SessionEvent::Progress {
            received,
            expected: None,
        };
        desk.give(Input::Session { key: slow, event });
    }
    assert_eq!(count_behind(&mut desk), 1);
}

/// A hole is investigated even if another check runs during its settling time.
#[test]
fn a_hole_is_not_accepted_unseen() {
    let theirs = Theirs::new(b"x");
    let (mut desk, key) = asking(&theirs);
    desk.drains_one_of(key, &theirs.entries);
    let mut chain = Chain::in_topic(9, desk.topic);
    let _lost = chain.next(b"lost");
    let next = chain.next(b"next");
    desk.holes = 1;
    desk.hear(9, Gossip::Live(next.to_wire()));
    desk.store();
    let topic = desk.topic;
    let peer = node(5);
    let up = true;
    desk.give(Input::Neighbor { topic, peer, up });
    desk.pass(1_000);
    assert_eq!(count_behind(&mut desk), 1);
}

/// `GOS-8`: a trusted signer ahead of us causes `Behind` and a session after the settling time.
#[test]
fn watermark_ahead() {
    let mut desk = Desk::open(1, 2, Role::Peer);
    desk.drains();
    assert_eq!(desk.phase(), TopicPhase::Synced);
    desk.hear_watermark(2, 5);
    desk.pass(100);
    assert_eq!(
        desk.phase(),
        TopicPhase::Synced,
        "gossip may still bring it"
    );
    desk.pass(1_000);
    assert_eq!(desk.phase(), TopicPhase::Behind);
    assert_eq!(desk.asked(), 1);
}

/// A peer with fewer entries is only asked if it stays behind (`GOS-8`).
#[test]
fn watermark_behind() {
    let mut desk = Desk::open(1, 1, Role::Archive);
    desk.publish(b"x".to_vec());
    desk.store();
    desk.outputs.clear();
    desk.hear_watermark(2, 0);
    desk.pass(4_900);
    assert_eq!(desk.asked(), 0, "it hears of more and will ask");
    desk.pass(10_200);
    assert_eq!(desk.asked(), 1, "it did not");
    desk.hear_watermark(2, 0);
    desk.pass(50_000);
    assert_eq!(desk.asked(), 0, "once a minute at most");
}

/// An untrusted claim does not cause `Behind`.
#[test]
fn watermark_forged() {
    let mut desk = Desk::open(1, 1, Role::Archive);
    desk.events();
    desk.hear_watermark(7, 200);
    desk.pass(3_000);
    assert_eq!(desk.phase(), TopicPhase::Synced);
    let told = |event: &SyncEvent| matches!(event, SyncEvent::Behind { .. });
    assert!(!desk.events().iter().any(told));
}

/// An untrusted peer's changing claims cost at most one session a second.
#[test]
fn a_stranger_with_many_claims_is_asked_now_and_then() {
    let mut desk = Desk::open(2, 1, Role::Peer);
    desk.drains();
    let topic = desk.topic;
    let peer = node(5);
    let up = true;
    desk.give(Input::Neighbor { topic, peer, up });
    let mut asked = 0;
    for entries in 1..=50 {
        desk.hear_watermark(5, entries);
        desk.pass(100);
        for (provider, key) in desk.opened() {
            assert_eq!(provider, node(5));
            asked += 1;
            desk.drains_one_of(key, &[]);
        }
    }
    assert!((3..=6).contains(&asked), "{asked} sessions in 5 s");
}
