//! Periodic comparisons (`GOS-8`).

use super::{replay::nothing_held, *};

/// Two archives have been drained; the owner holds these entries, and the other holds nothing.
fn two(owners: &[Verified<Entry>]) -> Desk {
    let mut desk = Desk::open(2, 1, Role::Peer);
    desk.trusts(3);
    for _ in 0..4 {
        answer(&mut desk, owners);
        desk.pass(1_000);
    }
    desk
}

/// Answers every opened session and returns the peers.
fn answer(desk: &mut Desk, owners: &[Verified<Entry>]) -> Vec<NodeId> {
    let mut asked = Vec::new();
    for (provider, key) in desk.opened() {
        desk.starts(key, Mode::Equal);
        let theirs = if provider == node(1) { owners } else { &[] };
        desk.drains_one_of(key, theirs);
        asked.push(provider);
    }
    asked
}

/// Advances `seconds`, answering each session within three. Returns their peers and times.
fn later(desk: &mut Desk, owners: &[Verified<Entry>], seconds: u64) -> Vec<(u64, NodeId)> {
    let mut asked = Vec::new();
    for second in (0..seconds).step_by(3) {
        desk.pass(3_000);
        let with = answer(desk, owners).into_iter();
        asked.extend(with.map(|node| (second, node)));
    }
    asked
}

/// A provider that never agrees does not starve the others.
#[test]
fn providers_are_audited_in_turn() {
    let owners = [Chain::in_topic(9, PairConfig::topic()).next(b"x")];
    let mut desk = two(&owners);
    later(&mut desk, &owners, 20);
    let audited = later(&mut desk, &owners, 1_800);
    for provider in [1, 3] {
        let times = audited.iter().filter(|(_, of)| *of == node(provider));
        assert!(times.count() >= 2, "{provider} of {audited:?}");
    }
}

/// Forwarders can withhold gossip, so a session is forced after an hour.
#[test]
fn gossip_alone_is_believed_for_an_hour() {
    let mut desk = Desk::open(2, 1, Role::Peer);
    answer(&mut desk, &[]);
    let mut audits = Vec::new();
    for minute in 0..150 {
        desk.hear(1, nothing_held());
        let asked = later(&mut desk, &[], 60);
        audits.extend(asked.iter().map(|_| minute));
    }
    assert!(matches!(audits[..], [60..70, 120..140]), "{audits:?}");
}

/// A slow periodic comparison does not block a resync with another provider.
#[test]
fn a_slow_audit_keeps_nobody_else_from_being_asked() {
    for (slow, other) in [(1, 3), (3, 1)] {
        let mut desk = two(&[]);
        let audit = (0..600).find_map(|_| {
            desk.pass(3_000);
            let (with, key) = desk.opened().pop()?;
            desk.starts(key, Mode::Equal);
            if with != node(slow) {
                desk.drains_one_of(key, &[]);
            }
            (with == node(slow)).then_some(key)
        });
        assert!(audit.is_some(), "gossip is silent, so each is audited");
        desk.give(Input::GossipLagged { topic: desk.topic });
        desk.pass(2_500);
        let asked: Vec<NodeId> = desk.opened().into_iter().map(|(with, _)| with).collect();
        assert_eq!(asked, [node(other)]);
    }
}

/// Idle session connections close, but a gossip neighbour is still compared with.
#[test]
fn a_neighbor_is_audited_though_its_connection_has_closed() {
    let mut desk = Desk::open(2, 1, Role::Peer);
    let up = true;
    let topic = desk.topic;
    let peer = node(1);
    desk.give(Input::Neighbor { topic, peer, up });
    answer(&mut desk, &[]);
    desk.give(Input::PeerLost { peer });
    later(&mut desk, &[], 10);
    assert!(!later(&mut desk, &[], 2 * 60 * 60).is_empty());
}
