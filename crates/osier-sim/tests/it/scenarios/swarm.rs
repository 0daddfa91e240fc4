//! The cost of a swarm per node does not grow with its size.

use osier_sim::crowd::measure;

/// `GOS-204`. Takes about 30 s: a thousand engines each verify every broadcast.
#[test]
#[ignore = "takes long"]
fn traffic_per_node_is_flat_in_swarm_size() {
    let small = measure(100, 1);
    let large = measure(1_000, 1);
    println!("100 nodes: {small:?}\n1,000 nodes: {large:?}");
    assert!(large.busy < 1.25 * small.busy);
    assert!(large.quiet < 1.5 * small.quiet);
    assert!(f64::from(large.hops_max) < 2.0 * 1_000_f64.log2());
    assert_eq!(large.join_sessions, 3, "one with each archive");
    assert!(large.join_ms < 1_000.0);
}
