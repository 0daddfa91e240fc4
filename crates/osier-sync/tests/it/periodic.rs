//! Periodic comparisons (`GOS-210`).

use std::assert_matches;

use osier_core::{Entry, NodeId, Role, Verified, testing::Chain};
use osier_session::{Mode, testing::PairConfig};
use osier_status::TopicPhase;
use osier_sync::Input;

use crate::harness::{Harness, empty_watermark, node};

/// Two archives have been drained; the owner holds these entries, and the other holds nothing.
fn with_two_archives(owners: &[Verified<Entry>]) -> Harness {
    let mut harness = Harness::open(2, 1, Role::Peer);
    harness.trust_archive(3);
    for _ in 0..4 {
        answer(&mut harness, owners);
        harness.advance(1_000);
    }
    harness
}

/// Answers every opened session and returns the peers.
fn answer(harness: &mut Harness, owners: &[Verified<Entry>]) -> Vec<NodeId> {
    let mut asked = Vec::new();
    for (provider, key) in harness.take_opened() {
        harness.start_session(key, Mode::Equal);
        let theirs = if provider == node(1) { owners } else { &[] };
        harness.drain_session(key, theirs);
        asked.push(provider);
    }
    asked
}

/// Advances `seconds`, answering each session within three. Returns their peers and times.
fn run_for(harness: &mut Harness, owners: &[Verified<Entry>], seconds: u64) -> Vec<(u64, NodeId)> {
    let mut asked = Vec::new();
    for second in (0..seconds).step_by(3) {
        harness.advance(3_000);
        let with = answer(harness, owners).into_iter();
        asked.extend(with.map(|node| (second, node)));
    }
    asked
}

/// A provider that never agrees does not starve the others.
#[test]
fn periodic_comparisons_rotate_through_the_providers() {
    let owners = [Chain::in_topic(9, PairConfig::topic()).next(b"x")];
    let mut harness = with_two_archives(&owners);
    run_for(&mut harness, &owners, 20);
    let audited = run_for(&mut harness, &owners, 1_800);
    for provider in [1, 3] {
        let times = audited.iter().filter(|(_, of)| *of == node(provider));
        assert!(times.count() >= 2, "{provider} of {audited:?}");
    }
}

/// Forwarders can withhold gossip, so a session is forced after an hour.
#[test]
fn matching_watermarks_postpone_a_comparison_for_an_hour_at_most() {
    let mut harness = Harness::open(2, 1, Role::Peer);
    answer(&mut harness, &[]);
    let mut audits = Vec::new();
    for minute in 0..150 {
        harness.receive_gossip(1, empty_watermark());
        let asked = run_for(&mut harness, &[], 60);
        audits.extend(asked.iter().map(|_| minute));
    }
    assert_matches!(audits[..], [60..70, 120..140], "{audits:?}");
}

/// A slow periodic comparison does not block a resync with another provider.
#[test]
fn a_slow_periodic_comparison_does_not_block_a_resync() {
    for (slow, other) in [(1, 3), (3, 1)] {
        let mut harness = with_two_archives(&[]);
        let audit = (0..600).find_map(|_| {
            harness.advance(3_000);
            let (with, key) = harness.take_opened().pop()?;
            harness.start_session(key, Mode::Equal);
            if with != node(slow) {
                harness.drain_session(key, &[]);
            }
            (with == node(slow)).then_some(key)
        });
        assert!(audit.is_some(), "gossip is silent, so each is audited");
        harness.input(Input::GossipLagged {
            topic: harness.topic,
        });
        harness.advance(2_500);
        let asked: Vec<NodeId> = harness
            .take_opened()
            .into_iter()
            .map(|(with, _)| with)
            .collect();
        assert_eq!(asked, [node(other)]);
    }
}

/// Idle session connections close, but a gossip neighbour is still compared with.
#[test]
fn periodic_comparisons_include_a_neighbor_without_a_connection() {
    let mut harness = Harness::open(2, 1, Role::Peer);
    let up = true;
    let topic = harness.topic;
    let peer = node(1);
    harness.input(Input::Neighbor { topic, peer, up });
    answer(&mut harness, &[]);
    harness.input(Input::PeerLost { peer });
    run_for(&mut harness, &[], 10);
    assert!(!run_for(&mut harness, &[], 2 * 60 * 60).is_empty());
}

/// `POL-202`: the archive restarts between the opening of a comparison and its answer.
#[test]
fn a_comparison_does_not_revive_evidence_from_before_an_absence() {
    let mut harness = Harness::open(2, 1, Role::Peer);
    run_for(&mut harness, &[], 6);
    let opened = (0..1_000).find_map(|_| {
        harness.advance(1_000);
        harness.take_opened().pop()
    });
    let (peer, key) = opened.unwrap();
    assert_eq!(harness.phase(), TopicPhase::Synced);
    harness.input(Input::PeerLost { peer });
    harness.start_session(key, Mode::Heads);
    assert_ne!(harness.phase(), TopicPhase::Synced);
    harness.drain_session(key, &[]);
    run_for(&mut harness, &[], 6);
    assert_eq!(harness.phase(), TopicPhase::Synced);
}
