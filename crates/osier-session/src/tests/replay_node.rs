//! SES-9: replay nodes and archives transfer only entries above the higher floor, once each.

use std::assert_matches;

use osier_core::{Coverage, testing::with_bad_signature};

use super::*;
use crate::output::ProviderEnd;

fn time_sorted() -> Vec<Verified<Entry>> {
    let mut all = [entries(3, 30), entries(4, 30), entries(5, 3)].concat();
    all.sort_by_key(|entry| entry.order_key());
    all
}

#[test]
fn an_archive_takes_only_new_entries_from_a_replay_node() {
    let all = time_sorted();
    let (archive, replay) = stores(&all[..50], &all);
    let floor = all[40].order_key();
    replay.prune(topic(), floor);
    let pair = run(&archive, &replay);
    assert_eq!(pair.evidence().coverage(), Coverage::From { floor });
    assert_eq!((pair.stored, pair.evidence().surplus()), (13, 0));
    let again = run(&archive, &replay);
    assert_eq!((again.stored, again.evidence().surplus()), (0, 0));
}

#[test]
fn a_replay_node_takes_only_entries_above_its_floor() {
    let all = time_sorted();
    let (replay, archive) = stores(&all[..50], &all);
    let floor = all[40].order_key();
    replay.prune(topic(), floor);
    let held = replay.hashes(topic()).len();
    let pair = run(&replay, &archive);
    assert_eq!(
        pair.evidence().coverage(),
        Coverage::From { floor },
        "not more than it asked"
    );
    assert_eq!((pair.stored, pair.evidence().surplus()), (13, 0));
    assert_eq!(replay.hashes(topic()).len(), held + 13);
    assert_eq!(run(&replay, &archive).stored, 0);
}

/// A tip below the floor is part of the state, so it is sent although ranges exclude it
/// (`SES-209`).
#[test]
fn tips_below_the_floor_are_transferred() {
    let all = time_sorted();
    let (archive, replay) = stores(&entries(3, 30), &all);
    replay.prune(topic(), all[55].order_key());
    let pair = run(&archive, &replay);
    let state = pair.evidence().state();
    assert_eq!(archive.snapshot(topic()).state(), state);
    assert_eq!(pair.evidence().state(), pair.evidence().own_state());
    assert_eq!(run(&archive, &replay).stored, 0);
}

#[test]
fn two_replay_nodes_compare_above_the_higher_floor() {
    let all = time_sorted();
    let (high, low) = stores(&all, &all);
    high.prune(topic(), all[50].order_key());
    low.prune(topic(), all[20].order_key());
    let pair = run(&high, &low);
    let floor = all[50].order_key();
    assert_eq!((pair.stored, pair.evidence().surplus()), (0, 0));
    assert_eq!(pair.evidence().coverage(), Coverage::From { floor });
    let pair = run(&low, &high);
    assert_eq!((pair.stored, pair.evidence().surplus()), (0, 0));
}

/// An empty client receives all that a replay node has, and learns its floor.
#[test]
fn an_empty_client_takes_everything_from_a_replay_node() {
    let all = time_sorted();
    let (client, replay) = stores(&[], &all);
    let floor = all[40].order_key();
    replay.prune(topic(), floor);
    let pair = run(&client, &replay);
    assert_eq!(pair.evidence().coverage(), Coverage::From { floor });
    assert_equal(&client, &replay);
    assert!(
        pair.evidence().dangling() > 0,
        "the replay node's floor, which its marker states"
    );
}

/// Entries of one millisecond sort by hash, so a replay node keeps chain fragments. A node
/// that syncs only from it gets those fragments and matching coverage.
#[test]
fn a_replay_node_with_chain_fragments_is_covered_from_its_floor() {
    let mut chain = Chain::in_topic(3, topic());
    let mut all: Vec<_> = (0..40_u8).map(|n| chain.at(1_000).next(&[n])).collect();
    all.sort_by_key(|entry| entry.order_key());
    let (client, replay) = stores(&[], &all);
    let floor = all[25].order_key();
    replay.prune(topic(), floor);
    let pair = run(&client, &replay);
    assert_eq!(pair.evidence().coverage(), Coverage::From { floor });
    assert_eq!(client.hashes(topic()), replay.hashes(topic()));
}

/// A replay node may have pruned the successor that authenticated an entry. Other nodes neither
/// store that entry nor blame the replay node (`ENT-10`).
#[test]
fn an_entry_whose_successor_was_pruned_is_not_a_fault() {
    let mut chain = Chain::in_topic(3, topic());
    let bad = with_bad_signature(chain.at(9_000).signed(b"bad"));
    chain.follow(&bad);
    let voucher = chain.at(1_000).next(b"vouches");
    let bad = bad.trust_stored();
    let last = chain.at(9_500).next(b"last");
    let floor = bad.order_key();
    let (replay, archive) = stores(&[bad.clone(), voucher, last.clone()], &[last]);
    replay.prune(topic(), floor);
    assert_eq!(replay.hashes(topic()).len(), 2, "the voucher is gone");
    let pair = run(&replay, &archive);
    assert_matches!(
        pair.provider_ends[..],
        [ProviderEnd::Served { .. }],
        "{:?}",
        pair.provider_ends
    );
    assert!(!archive.hashes(topic()).contains(&bad.hash()));
}
