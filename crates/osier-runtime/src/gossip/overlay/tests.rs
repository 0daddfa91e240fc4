//! The overlay without sockets.

use std::assert_matches;

use iroh_gossip::proto::Message;

use super::{
    super::tests::{message, peer},
    *,
};

const SWARM: SwarmId = SwarmId::from_bytes([1; 32]);

fn overlay(now: Instant) -> Overlay {
    let mut overlay = Overlay::new(peer(9), [9; 32], SharedCounters::default());
    overlay.join(osier_core::testing::topic(), SWARM, Vec::new(), now);
    overlay
}

/// Builds a broadcast from raw bytes, with the given hop count.
fn broadcast(content: &[u8], hops: u16) -> (SwarmId, Message<EndpointId>) {
    let id = blake3(content);
    // A broadcast, whole, and sent to the whole swarm.
    let bytes = postcard::to_vec(&(SWARM, 1_u8, 0_u8, id, content, 0_u8, hops));
    (SWARM, postcard::from_bytes(&bytes.unwrap()).unwrap())
}

/// The message id that the protocol assigns to `content`.
fn blake3(content: &[u8]) -> [u8; 32] {
    let sent = message(content);
    let bytes = postcard::to_vec(&sent).unwrap();
    bytes[34..66].try_into().unwrap()
}

#[test]
fn a_slow_driver_has_a_bounded_queue_and_is_told_of_the_loss() {
    let now = Instant::now();
    let mut overlay = overlay(now);
    for n in 0..GOSSIP_WAITING_MAX + 10 {
        overlay.received(peer(1), broadcast(&n.to_be_bytes(), 0), now);
    }
    assert_eq!(overlay.messages.len(), GOSSIP_WAITING_MAX);
    assert_matches!(overlay.poll_input(), Some(Input::GossipLagged { .. }));
    assert_matches!(overlay.poll_input(), Some(Input::Gossip { .. }));
}

/// The protocol's 16-bit hop count panics on overflow when overflow checks are on.
#[test]
fn the_overlay_survives_a_protocol_panic() {
    let now = Instant::now();
    let mut overlay = overlay(now);
    overlay.received(peer(1), broadcast(b"far", u16::MAX), now);
    overlay.received(peer(1), broadcast(b"near", 0), now);
    let news = std::iter::from_fn(|| overlay.poll_input());
    let heard = news.filter_map(|news| match news {
        Input::Gossip { bytes, .. } => Some(bytes),
        _ => None,
    });
    assert_eq!(heard.last().unwrap(), b"near"[..]);
}

/// Passes on what one overlay sends, and returns how many messages that were.
fn deliver((from, id): (&mut Overlay, EndpointId), to: &mut Overlay, now: Instant) -> usize {
    let mut count = 0;
    while let Some(output) = from.poll() {
        if let Output::Send(_, message) = output {
            to.received(id, (SWARM, message), now);
            count += 1;
        }
    }
    count
}

#[test]
fn a_join_is_answered_again_after_its_reply_was_lost() {
    let now = Instant::now();
    let topic = osier_core::testing::topic();
    let mut contact = overlay(now);
    let mut joiner = Overlay::new(peer(1), [1; 32], SharedCounters::default());
    joiner.join(topic, SWARM, vec![peer(9)], now);
    deliver((&mut joiner, peer(1)), &mut contact, now);
    while contact.poll().is_some() {}
    assert!(contact.is_neighbor(&peer(1)) && !joiner.is_neighbor(&peer(9)));

    // The later joins come from a neighbour, and must not start an endless exchange.
    for _ in 0..3 {
        joiner.join_peers(topic, vec![peer(9)], now);
        let has_ended = (0..5).any(|_| {
            let asked = deliver((&mut joiner, peer(1)), &mut contact, now);
            asked + deliver((&mut contact, peer(9)), &mut joiner, now) == 0
        });
        assert!(has_ended);
        assert!(contact.is_neighbor(&peer(1)) && joiner.is_neighbor(&peer(9)));
    }
}

#[test]
fn leaving_disconnects_and_forgets_the_swarm() {
    let now = Instant::now();
    let mut overlay = overlay(now);
    assert!(overlay.topic(&SWARM).is_some());
    overlay.leave_all(now);
    assert!(overlay.topic(&SWARM).is_none() && overlay.poll_input().is_none());
    let topic = osier_core::testing::topic();
    assert!(!overlay.broadcast(topic, b"nobody"[..].into(), now));
}

#[test]
fn made_up_addresses_do_not_pile_up() {
    let now = Instant::now();
    let mut overlay = overlay(now);
    let mut most = 0;
    for n in 0..2_000_u64 {
        let mut key = [1; 32];
        key[..8].copy_from_slice(&n.to_be_bytes());
        let node = iroh::SecretKey::from_bytes(&key).public();
        // A membership message: a shuffle reply with one node and its addresses.
        let bytes = postcard::to_vec(&(SWARM, 0_u8, 3_u8, vec![(node, Some(vec![7_u8; 1_000]))]));
        let reply = postcard::from_bytes(&bytes.unwrap()).unwrap();
        overlay.received(peer(1), (SWARM, reply), now);
        while overlay.poll().is_some() {}
        most = most.max(overlay.swarms[&SWARM].address_bytes);
    }
    assert!((SWARM_ADDRESS_BYTES_MAX / 2..=SWARM_ADDRESS_BYTES_MAX).contains(&most));
    assert!(overlay.topic(&SWARM).is_some());
}
