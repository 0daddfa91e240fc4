//! Inbound sessions and the peer table.

use super::*;

impl Desk {
    /// The owner cannot be reached, and a stranger becomes a neighbour and is asked at once.
    fn asks_a_stranger(&mut self, stranger: u64) -> SessionKey {
        let (_, owner) = self.opened().pop().expect("the owner is asked");
        self.unreachable(owner);
        let topic = self.topic;
        let peer = node(stranger);
        let up = true;
        self.give(Input::Neighbor { topic, peer, up });
        let (asked, key) = self.opened().pop().expect("there is nobody else");
        assert_eq!(asked, peer);
        key
    }

    /// Drains the granted and cancelled sessions.
    fn served(&mut self) -> (Vec<SessionKey>, Vec<SessionKey>) {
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

/// `SES-5`: a restarted peer is served at once, and repeated requests take no extra slots. Its
/// first session continues, since it may still receive uploads.
#[test]
fn a_new_request_replaces_an_earlier_session() {
    let mut desk = Desk::open(1, 1, Role::Archive);
    desk.is_asked_by(2);
    assert_eq!(desk.served().0.len(), 1);
    let mut before = Vec::new();
    for _ in 0..2 * limit::SESSIONS_SERVED_MAX {
        desk.is_asked_by(2);
        let (granted, given_up) = desk.served();
        assert_eq!((granted.len(), given_up), (1, before));
        before = granted;
    }
    desk.is_asked_by(3);
    assert_eq!(desk.served().0.len(), 1);
}

/// Signers are free to create, so they must not evict peers that this node dials.
#[test]
fn made_up_signers_fill_no_memory_and_displace_nobody_in_use() {
    let mut desk = Desk::open(1, 9, Role::Peer);
    let topic = desk.topic;
    let peer = node(5);
    let key = desk.asks_a_stranger(5);
    let up = false;
    desk.give(Input::Neighbor { topic, peer, up });
    for signer in 100..100 + limit::PEERS_PER_TOPIC_MAX as u64 + 50 {
        desk.hear(signer, replay::nothing_held());
    }
    let state = desk.engine.state(topic, desk.clock());
    let providers = state.expect("the topic is open").providers;
    assert!(providers.len() <= limit::PEERS_PER_TOPIC_MAX);
    assert!(providers.iter().any(|provider| provider.node == peer));
    desk.unreachable(key);
}

/// `SES-5`: on a simultaneous open, the smaller node id's session wins.
#[test]
fn both_dial_at_once() {
    let (small, large) = if node(1) < node(2) { (1, 2) } else { (2, 1) };
    for (me, other) in [(small, large), (large, small)] {
        let mut desk = Desk::open(me, other, Role::Peer);
        assert_eq!(desk.asked(), 1, "the owner is asked");
        desk.is_asked_by(other);
        let granted = desk
            .outputs
            .iter()
            .any(|output| matches!(output, Output::AdmitSession(_)));
        assert_eq!(granted, me == large);
    }
}

/// `POL-17`: the joiner's own session moves what either side lacks.
#[test]
fn an_archive_lets_a_stranger_ask_first() {
    let mut desk = Desk::open(1, 1, Role::Archive);
    let stranger = secret(2).node_id();
    desk.events();
    desk.give(Input::Neighbor {
        topic: desk.topic,
        peer: stranger,
        up: true,
    });
    desk.pass(1_900);
    assert_eq!(desk.asked(), 0, "the stranger is given time to ask");
    desk.pass(2_200);
    assert_eq!(desk.asked(), 1, "one that does not ask is asked");
}

/// Untrusted peers may introduce providers.
#[test]
fn a_node_that_is_no_archive_asks_a_stranger_at_once() {
    let mut desk = Desk::open(1, 9, Role::Peer);
    desk.asks_a_stranger(2);
}

/// A request shows that the peer now knows the topic.
#[test]
fn a_request_clears_the_peers_earlier_refusal() {
    let mut desk = Desk::open(2, 1, Role::Peer);
    let (_, key) = desk.opened().remove(0);
    desk.unreachable(key);
    desk.pass(1_000);
    let (_, key) = desk.opened().remove(0);
    let event = SessionEvent::ClientEnded(ClientEnd::Refused {
        reason: osier_session::RefuseReason::UnknownTopic,
        retry_after_ms: 0,
    });
    desk.give(Input::Session { key, event });
    desk.pass(120_000);
    assert_eq!(desk.asked(), 0, "it will not help");
    desk.is_asked_by(1);
    desk.pass(1_000);
    assert_eq!(desk.asked(), 1);
}

/// A lost peer is redialled only once it is trusted.
#[test]
fn a_lost_peer_is_dialled_once_trusted() {
    let mut desk = Desk::open(2, 1, Role::Peer);
    desk.is_asked_by(3);
    desk.give(Input::PeerLost { peer: node(3) });
    desk.opened();
    desk.trusts(3);
    desk.pass(60_000);
    let asked = desk.opened();
    assert!(asked.iter().any(|(whom, _)| *whom == node(3)), "{asked:?}");
}

/// Regression: the node waited out a flapping neighbour's one-minute backoff, although the
/// neighbour had reconnected.
#[test]
fn an_inbound_connection_cancels_the_redial() {
    let mut desk = Desk::open(2, 1, Role::Peer);
    let (_, key) = desk.opened().remove(0);
    desk.unreachable(key);
    desk.trusts(3);
    let (_, carrier) = desk.opened().remove(0);
    desk.starts(carrier, Mode::Empty);
    for up in [true, false].repeat(12) {
        let topic = desk.topic;
        let peer = node(1);
        desk.give(Input::Neighbor { topic, peer, up });
    }
    desk.is_asked_by(1);
    desk.drains_one_of(carrier, &[]);
    desk.pass(1_000);
    assert!(desk.opened().iter().any(|(whom, _)| *whom == node(1)));
}
