//! Replayed gossip (`GOS-4`).

use osier_core::{EntryHash, Seq};

use super::*;

/// An entry that is too large for gossip.
fn announced() -> Gossip {
    Gossip::Announce {
        hash: EntryHash::from_bytes([8; 32]),
        author: node(1),
        seq: Seq::FIRST,
        len: 5_000,
    }
}

/// An empty node's watermark.
pub(super) fn nothing_held() -> Gossip {
    let summary = Summary::empty();
    let last = Lsn::START;
    Gossip::Watermark(Watermark { summary, last })
}

#[test]
fn an_old_announcement_makes_nobody_ask() {
    let mut desk = Desk::open(2, 1, Role::Peer);
    desk.drains();
    let said = desk.said_by(1, announced());
    desk.hear_again(&said);
    desk.pass(1_000);
    assert_eq!(desk.phase(), TopicPhase::Behind);
    desk.drains();
    assert_eq!(desk.phase(), TopicPhase::Synced);
    desk.hear_again(&said);
    desk.pass(1_000);
    assert_eq!(desk.phase(), TopicPhase::Synced);
}

/// The provider advances unnoticed while a member replays its old watermark.
#[test]
fn an_old_watermark_keeps_no_audit_away() {
    let mut desk = Desk::open(2, 1, Role::Peer);
    let (_, key) = desk.opened().pop().expect("the owner is asked");
    desk.starts(key, Mode::Equal);
    desk.drains_one_of(key, &[]);
    let said = desk.said_by(1, nothing_held());
    let mut audits = 0;
    for _ in 0..18 {
        desk.hear_again(&said);
        desk.pass(30_000);
        audits += desk.asked();
    }
    assert_eq!(audits, 1, "within nine minutes");
}

/// A peer's clock may have gone back while it was offline.
#[test]
fn reconnecting_resets_the_replay_filter() {
    let mut desk = Desk::open(2, 1, Role::Peer);
    desk.drains();
    desk.sequence = 1_000_000;
    desk.hear(1, nothing_held());
    desk.sequence = 0;
    let topic = desk.topic;
    let peer = node(1);
    desk.hear_watermark(1, 5);
    desk.pass(1_000);
    assert_eq!(desk.phase(), TopicPhase::Synced, "an old word");
    let up = true;
    desk.give(Input::Neighbor { topic, peer, up });
    desk.hear_watermark(1, 5);
    desk.pass(1_000);
    assert_eq!(desk.phase(), TopicPhase::Behind);
}
