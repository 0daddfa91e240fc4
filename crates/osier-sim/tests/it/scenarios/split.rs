//! A first join from several members at once (`SES-22`, `POL-41`).

use osier_core::Role;
use osier_sim::{Lie, MS, NodeSpec, SEC, Time, World};

use super::support::{has_degraded, reaches, tuned};

const JOINER: usize = 3;
const ENTRIES: u64 = 800;
const BODY_BYTES: usize = 16 * 1024;

/// The owner's uplink in most scenarios, and what the bodies alone take over it.
const KIB: u64 = 400;
const ALONE: Time = ENTRIES * 16 * SEC / KIB;

/// Three archives with the history and these uplinks. The joiner has only the owner's ticket.
fn archives(uplinks: [u64; 3], lie: Option<Lie>, joiner: NodeSpec) -> World {
    let mut specs = vec![NodeSpec::archive(); 3];
    specs[2].lie = lie;
    specs.push(joiner);
    let mut world = tuned(specs, |knobs| knobs.window_kib = 512);
    world.start(0);
    for _ in 0..ENTRIES / 10 {
        world.publish_large(0, 0, 10, BODY_BYTES);
        world.run_for(5 * MS);
    }
    for node in 1..3 {
        world.start(node);
        reaches(&mut world, node, ENTRIES, 10 * SEC);
    }
    for (node, kib) in uplinks.into_iter().enumerate() {
        world.limit_uplink(node, kib);
    }
    world
}

/// The duration of the join, in percent of [`ALONE`].
fn join(world: &mut World, meanwhile: impl FnOnce(&mut World)) -> u64 {
    let start = world.now();
    world.start(JOINER);
    world.run_for(3 * SEC);
    meanwhile(world);
    reaches(world, JOINER, ENTRIES, 3 * ALONE);
    (world.now() - start) * 100 / ALONE
}

#[test]
fn three_equal_uplinks_add_up() {
    let mut world = archives([KIB; 3], None, NodeSpec::peer());
    let took = join(&mut world, |_| {});
    assert!(took < 45, "{took} %");
    assert!(world.duplicates_received(JOINER) < ENTRIES / 20);
    assert!(!has_degraded(&world, JOINER, 0));
}

#[test]
fn a_fast_helper_takes_over_and_a_slow_one_holds_nothing_up() {
    let mut world = archives([KIB, 20 * KIB, 10], None, NodeSpec::peer());
    let took = join(&mut world, |_| {});
    assert!(took < 20, "{took} %");
}

#[test]
fn helpers_cost_little_when_the_joiner_is_the_bottleneck() {
    let mut world = archives([KIB; 3], None, NodeSpec::peer());
    world.limit_downlink(JOINER, KIB);
    let took = join(&mut world, |_| {});
    assert!((100..104).contains(&took), "{took} %");
}

#[test]
fn helpers_that_crash_or_lie_do_not_slow_the_join() {
    for lie in [Lie::Stalls, Lie::DropsBatch] {
        let mut world = archives([KIB; 3], Some(lie), NodeSpec::peer());
        let took = join(&mut world, |world| world.crash(1));
        assert!(took <= 100, "{lie:?}: {took} %");
    }
}

#[test]
fn the_download_is_split_again_after_its_provider_leaves() {
    let joiner = NodeSpec::peer().trusting(1, 200, Role::Archive);
    let mut world = archives([KIB; 3], None, joiner);
    let took = join(&mut world, |world| world.stop(0));
    assert!(took < 65, "{took} %");
}
