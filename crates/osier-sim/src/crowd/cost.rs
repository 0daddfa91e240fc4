//! Measures the traffic that completion tracking adds to a swarm, and the cost of joining it.

#![expect(clippy::cast_precision_loss, reason = "figures have three digits")]

use osier_core::Role;

use super::{Crowd, CrowdSpec};
use crate::clock::{MS, SEC, Time};

pub const ARCHIVES: usize = 3;

const BODY_BYTES: usize = 200;

/// Node starts are spread over this time.
const START: Time = 200 * MS;

/// Long enough for all nodes to sync and their Trickle intervals to grow.
const SETTLE: Time = 15 * 60 * SEC;

const QUIET: Time = 10 * 60 * SEC;

const WRITES: u64 = 5;

const EVERY: Time = 30 * SEC;

#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Cost {
    /// Bytes of watermarks and role announcements received per node and minute while idle.
    pub quiet: f64,
    /// The same with an entry every 30 s.
    pub busy: f64,
    /// Watermark broadcasts per entry.
    pub watermarks: f64,
    pub hops_max: u32,
    pub hops_mean: f64,
    /// Session bytes per node and minute while idle.
    pub audits: f64,
    /// Time until a new, empty node is synced.
    pub join_ms: f64,
    pub join_sessions: u64,
}

pub fn measure(nodes: usize, seed: u64) -> Cost {
    let mut crowd = Crowd::new(CrowdSpec {
        seed,
        archives: ARCHIVES,
        clients: nodes - ARCHIVES,
        entries: 3,
        equal: true,
        swarm: true,
    });
    for node in 0..nodes {
        let at = if node < ARCHIVES { 0 } else { START };
        crowd.start_at(node, at * node as Time / nodes as Time);
    }
    crowd.run_until(SETTLE);
    assert_eq!(crowd.unsynced(), 0, "everybody is synced");
    crowd.take_stats();
    crowd.run_for(QUIET);
    let quiet = crowd.take_stats();
    for write in 0..WRITES {
        crowd.publish(writer(write, nodes), BODY_BYTES);
        crowd.run_for(EVERY);
    }
    let busy = crowd.take_stats();
    let (join_ms, join_sessions) = join(&mut crowd);
    Cost {
        quiet: per_minute(quiet.overhead_bytes, nodes, QUIET),
        busy: per_minute(busy.overhead_bytes, nodes, WRITES * EVERY),
        watermarks: busy.watermarks as f64 / WRITES as f64,
        hops_max: busy.hops.iter().copied().max().unwrap_or(0),
        hops_mean: busy.hops.iter().copied().map(f64::from).sum::<f64>() / busy.hops.len() as f64,
        audits: per_minute(quiet.session_bytes, nodes, QUIET),
        join_ms,
        join_sessions,
    }
}

/// Spreads the writes over the clients.
fn writer(write: u64, nodes: usize) -> usize {
    let write = usize::try_from(write).expect("few writes");
    ARCHIVES + (7919 * (write + 1)) % (nodes - ARCHIVES)
}

fn per_minute(bytes: u64, nodes: usize, span: Time) -> f64 {
    let minutes = span as f64 / (60 * SEC) as f64;
    bytes as f64 / nodes as f64 / minutes
}

fn join(crowd: &mut Crowd) -> (f64, u64) {
    let joiner = crowd.add(Role::Peer, false);
    let begun = crowd.now();
    crowd.start_at(joiner, begun);
    while !crowd.members[joiner].synced {
        let waited = crowd.now() - begun;
        assert!(waited < 60 * SEC, "a joiner is synced within a minute");
        crowd.run_for(MS);
    }
    let took = (crowd.now() - begun) as f64 / MS as f64;
    (took, crowd.members[joiner].begun)
}
