//! Local writes: when they are acknowledged, and how they are gossiped.

use osier_core::Role;
use osier_sync::{Output, Reply};

use crate::harness::Harness;

/// `GOS-203`.
#[test]
fn a_write_is_answered_and_gossiped_only_when_durable() {
    let mut harness = Harness::open(1, 1, Role::Archive);
    harness.add_neighbor();
    harness.outputs.clear();
    harness.publish(b"hello".to_vec());
    let early = harness
        .outputs
        .iter()
        .any(|output| matches!(output, Output::Reply { .. } | Output::Broadcast { .. }));
    assert!(!early, "nothing is acknowledged before it is durable");
    harness.finish_commits();
    let replied = harness.outputs.iter().any(|output| {
        matches!(output, Output::Reply { result: Ok(Reply::Published(hashes)), .. }
            if hashes.len() == 1)
    });
    assert!(replied);
    assert!(
        harness
            .outputs
            .iter()
            .any(|output| matches!(output, Output::Broadcast { .. }))
    );
}

#[test]
fn nothing_is_signed_for_gossip_without_a_neighbour() {
    let mut harness = Harness::open(1, 1, Role::Archive);
    let is_broadcast = |output: &Output| matches!(output, Output::Broadcast { .. });
    harness.publish(b"hello".to_vec());
    harness.finish_commits();
    harness.advance(60_000);
    assert!(!harness.outputs.iter().any(is_broadcast));
    harness.add_neighbor();
    harness.advance(1_000);
    assert!(
        harness.outputs.iter().any(is_broadcast),
        "it gets a watermark"
    );
}

/// case IR-01: an entry too large for gossip is announced, then fetched by a session (`GOS-203`).
#[test]
fn case_ir_01_an_entry_over_the_payload_room_is_announced() {
    let mut harness = Harness::open(1, 1, Role::Archive);
    harness.add_neighbor();
    harness.outputs.clear();
    harness.publish(vec![7; 5_000]);
    harness.finish_commits();
    let sizes: Vec<_> = harness
        .outputs
        .iter()
        .filter_map(|output| match output {
            Output::Broadcast { bytes, .. } => Some(bytes.len()),
            _ => None,
        })
        .collect();
    assert!(
        !sizes.is_empty() && sizes.iter().all(|size| *size < 1024),
        "{sizes:?}"
    );
}
