//! Inbound sessions and the peer table.

use osier_core::{Role, testing::secret};
use osier_session::{ClientEnd, Mode};
use osier_sync::{Input, Output, SessionEvent, SessionKey, limit};

use crate::harness::{Harness, empty_watermark, node};

impl Harness {
    /// The owner cannot be reached, and a stranger becomes a neighbour and is asked at once.
    fn open_session_with_stranger(&mut self, stranger: u64) -> SessionKey {
        let (_, owner) = self.take_opened().pop().expect("the owner is asked");
        self.fail_dial(owner);
        let topic = self.topic;
        let peer = node(stranger);
        let up = true;
        self.input(Input::Neighbor { topic, peer, up });
        let (asked, key) = self.take_opened().pop().expect("there is nobody else");
        assert_eq!(asked, peer);
        key
    }

    /// Drains the granted and cancelled sessions.
    fn take_served(&mut self) -> (Vec<SessionKey>, Vec<SessionKey>) {
        let mut granted = Vec::new();
        let mut given_up = Vec::new();
        for output in self.outputs.drain(..) {
            match output {
                Output::AdmitSession(grant) => granted.push(grant.key),
                Output::CancelSession { key, .. } => given_up.push(key),
                _ => {}
            }
        }
        (granted, given_up)
    }
}

/// `SES-207`: a restarted peer is served at once, and repeated requests take no extra slots. Its
/// first session continues, since it may still receive uploads.
#[test]
fn a_new_request_replaces_an_earlier_session() {
    let mut harness = Harness::open(1, 1, Role::Archive);
    harness.receive_request(2);
    assert_eq!(harness.take_served().0.len(), 1);
    let mut before = Vec::new();
    for _ in 0..2 * limit::SESSIONS_SERVED_MAX {
        harness.receive_request(2);
        let (granted, given_up) = harness.take_served();
        assert_eq!((granted.len(), given_up), (1, before));
        before = granted;
    }
    harness.receive_request(3);
    assert_eq!(harness.take_served().0.len(), 1);
}

/// Signers are free to create, so they must not evict peers that this node dials.
#[test]
fn a_flood_of_signers_is_bounded_and_evicts_no_active_peer() {
    let mut harness = Harness::open(1, 9, Role::Peer);
    let topic = harness.topic;
    let peer = node(5);
    let key = harness.open_session_with_stranger(5);
    let up = false;
    harness.input(Input::Neighbor { topic, peer, up });
    for signer in 100..100 + limit::PEERS_PER_TOPIC_MAX as u64 + 50 {
        harness.receive_gossip(signer, empty_watermark());
    }
    let state = harness.engine.state(topic, harness.clock());
    let providers = state.expect("the topic is open").providers;
    assert!(providers.len() <= limit::PEERS_PER_TOPIC_MAX);
    assert!(providers.iter().any(|provider| provider.node == peer));
    harness.fail_dial(key);
}

/// `SES-206`: on a simultaneous open, the smaller node id's session wins.
#[test]
fn both_dial_at_once() {
    let (small, large) = if node(1) < node(2) { (1, 2) } else { (2, 1) };
    for (me, other) in [(small, large), (large, small)] {
        let mut harness = Harness::open(me, other, Role::Peer);
        assert_eq!(harness.count_opened(), 1, "the owner is asked");
        harness.receive_request(other);
        let granted = harness
            .outputs
            .iter()
            .any(|output| matches!(output, Output::AdmitSession(_)));
        assert_eq!(granted, me == large);
    }
}

/// `POL-218`: the joiner's own session moves what either side lacks.
#[test]
fn an_archive_lets_a_stranger_ask_first() {
    let mut harness = Harness::open(1, 1, Role::Archive);
    let stranger = secret(2).node_id();
    harness.take_events();
    harness.input(Input::Neighbor {
        topic: harness.topic,
        peer: stranger,
        up: true,
    });
    harness.advance(1_900);
    assert_eq!(
        harness.count_opened(),
        0,
        "the stranger is given time to ask"
    );
    harness.advance(2_200);
    assert_eq!(harness.count_opened(), 1, "one that does not ask is asked");
}

/// Untrusted peers may introduce providers.
#[test]
fn a_plain_member_asks_a_stranger_at_once() {
    let mut harness = Harness::open(1, 9, Role::Peer);
    harness.open_session_with_stranger(2);
}

/// A request shows that the peer now knows the topic.
#[test]
fn a_request_clears_the_peers_earlier_refusal() {
    let mut harness = Harness::open(2, 1, Role::Peer);
    let (_, key) = harness.take_opened().remove(0);
    harness.fail_dial(key);
    harness.advance(1_000);
    let (_, key) = harness.take_opened().remove(0);
    let event = SessionEvent::ClientEnded(ClientEnd::Refused {
        reason: osier_session::RefuseReason::UnknownTopic,
        retry_after_ms: 0,
    });
    harness.input(Input::Session { key, event });
    harness.advance(120_000);
    assert_eq!(harness.count_opened(), 0, "it will not help");
    harness.receive_request(1);
    harness.advance(1_000);
    assert_eq!(harness.count_opened(), 1);
}

/// A lost peer is redialled only once it is trusted.
#[test]
fn a_lost_peer_is_dialled_once_trusted() {
    let mut harness = Harness::open(2, 1, Role::Peer);
    harness.receive_request(3);
    harness.input(Input::PeerLost { peer: node(3) });
    harness.take_opened();
    harness.trust_archive(3);
    harness.advance(60_000);
    let asked = harness.take_opened();
    assert!(asked.iter().any(|(whom, _)| *whom == node(3)), "{asked:?}");
}

/// Regression: the node waited out a flapping neighbour's one-minute backoff, although the
/// neighbour had reconnected.
#[test]
fn an_inbound_connection_cancels_the_redial() {
    let mut harness = Harness::open(2, 1, Role::Peer);
    let (_, key) = harness.take_opened().remove(0);
    harness.fail_dial(key);
    harness.trust_archive(3);
    let (_, carrier) = harness.take_opened().remove(0);
    harness.start_session(carrier, Mode::Empty);
    for up in [true, false].repeat(12) {
        let topic = harness.topic;
        let peer = node(1);
        harness.input(Input::Neighbor { topic, peer, up });
    }
    harness.receive_request(1);
    harness.drain_session(carrier, &[]);
    harness.advance(1_000);
    assert!(
        harness
            .take_opened()
            .iter()
            .any(|(whom, _)| *whom == node(1))
    );
}
