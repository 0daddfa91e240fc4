//! Nostr relays serve the same events, and each index matches its log.

use osier_core::Role;
use osier_sim::{Knobs, NodeSpec, SEC, Setting, TraceMode, World, run_knobs};

use super::support::{no_violation, reaches, sessions_begun, start_all, tuned};

fn relays(specs: Vec<NodeSpec>) -> World {
    tuned(specs, |knobs| knobs.relays = 1)
}

/// One relay crashes during a write. Both indexes must match their logs at every start.
#[test]
fn relays_show_the_same_after_crashes() {
    let mut world = relays(vec![NodeSpec::archive(), NodeSpec::peer()]);
    start_all(&mut world);
    let mut written = 0;
    for round in 0..12 {
        world.publish(round % 2, 0, 4);
        written += 4;
        world.run_for(SEC);
        if round % 3 == 2 {
            world.crash(1);
            world.start(1);
            no_violation(&world);
        }
    }
    reaches(&mut world, 0, written, 60 * SEC);
    reaches(&mut world, 1, written, 60 * SEC);
    assert_eq!(world.relay_mismatch(&[0, 1]), None);
}

/// Pruning removes events from a replay node's index, but their effects on other events persist.
#[test]
fn a_replay_node_drops_events_and_a_late_relay_shows_all() {
    let replay_node = NodeSpec::replay(6).trusting(0, 10, Role::Archive);
    let mut world = relays(vec![NodeSpec::archive(), replay_node, NodeSpec::peer()]);
    world.start(0);
    world.start(1);
    for _ in 0..10 {
        world.publish(0, 0, 3);
        world.run_for(2 * SEC);
    }
    world.crash(1);
    world.start(1);
    world.start(2);
    reaches(&mut world, 2, 30, 60 * SEC);
    no_violation(&world);
    assert_eq!(world.relay_mismatch(&[0, 1, 2]), None);
}

/// Bytes for six comparisons, 10 s apart, of a history that includes invalid items.
fn bytes_to_look_again(written: u64) -> u64 {
    let mut world = relays(vec![NodeSpec::archive(), NodeSpec::peer()]);
    world.start(0);
    world.publish(0, 0, written);
    world.run_for(2 * SEC);
    world.start(1);
    reaches(&mut world, 1, written, 60 * SEC);
    assert_eq!(world.relay_mismatch(&[0, 1]), None);
    assert_eq!(world.entries_sent(0, 1), written);
    world.run_for(10 * SEC);
    let moved = |world: &World| world.bytes_sent(0, 1) + world.bytes_sent(1, 0);
    let before = moved(&world);
    let begun = world.now();
    for _ in 0..6 {
        world.notify_lag(1);
        world.run_for(10 * SEC);
        reaches(&mut world, 1, written, SEC);
    }
    assert!(sessions_begun(&world, 1, begun) >= 6, "it looks");
    assert_eq!(world.entries_sent(0, 1), written, "nothing comes again");
    assert_eq!(world.entries_sent(1, 0), 0);
    moved(&world) - before
}

/// case PL-14: an invalid item is skipped and never refetched. Comparing costs the same for any
/// history size.
#[test]
fn case_pl_14_a_bad_item_is_passed_over_and_not_fetched_again() {
    let few = bytes_to_look_again(50);
    let many = bytes_to_look_again(1_500);
    // Larger counts take more bytes, in markers and in checkpoints.
    assert!(many < few + 200, "{few} and {many} bytes");
}

/// Relays under random faults.
#[test]
#[ignore = "takes long"]
fn seeds_with_relays_have_no_violation() {
    for seed in 1..=6 {
        let mut knobs = Knobs::draw_in(seed, Setting::Topics);
        knobs.granted = 0;
        knobs.outsiders = 0;
        knobs.relays = 1;
        let outcome = run_knobs(seed, &knobs, TraceMode::Off);
        assert_eq!(outcome.violation, None, "seed {seed}");
    }
}
