//! Replayed gossip (`GOS-207`).

use osier_core::{EntryHash, Role, Seq};
use osier_session::{Gossip, Mode};
use osier_status::TopicPhase;
use osier_sync::Input;

use crate::harness::{Harness, empty_watermark, node};

/// An entry that is too large for gossip.
fn announced() -> Gossip {
    Gossip::Announce {
        hash: EntryHash::from_bytes([8; 32]),
        author: node(1),
        seq: Seq::FIRST,
        len: 5_000,
    }
}

#[test]
fn a_replayed_announcement_causes_no_resync() {
    let mut harness = Harness::open(2, 1, Role::Peer);
    harness.drain_empty();
    let said = harness.sign_gossip(1, announced());
    harness.receive_signed(&said);
    harness.advance(1_000);
    // The announced entry is fetched (`GOS-20`).
    harness.drain_empty();
    harness.receive_signed(&said);
    harness.advance(1_000);
    assert!(harness.take_opened().is_empty());
    assert_eq!(harness.phase(), TopicPhase::Synced);
}

/// The provider advances unnoticed while a member replays its old watermark.
#[test]
fn a_replayed_watermark_does_not_postpone_a_comparison() {
    let mut harness = Harness::open(2, 1, Role::Peer);
    let (_, key) = harness.take_opened().pop().expect("the owner is asked");
    harness.start_session(key, Mode::Equal);
    harness.drain_session(key, &[]);
    let said = harness.sign_gossip(1, empty_watermark());
    let mut audits = 0;
    for _ in 0..18 {
        harness.receive_signed(&said);
        harness.advance(30_000);
        audits += harness.count_opened();
    }
    assert_eq!(audits, 1, "within nine minutes");
}

/// A peer's clock may have gone back while it was offline.
#[test]
fn reconnecting_resets_the_replay_filter() {
    let mut harness = Harness::open(2, 1, Role::Peer);
    harness.drain_empty();
    harness.sequence = 1_000_000;
    harness.receive_gossip(1, empty_watermark());
    harness.sequence = 0;
    let topic = harness.topic;
    let peer = node(1);
    harness.receive_watermark(1, 5);
    harness.advance(1_000);
    assert_eq!(harness.phase(), TopicPhase::Synced, "an old word");
    let up = true;
    harness.input(Input::Neighbor { topic, peer, up });
    harness.receive_watermark(1, 5);
    harness.advance(1_000);
    assert_eq!(harness.phase(), TopicPhase::Behind);
}
