//! Many authors, many topics, many providers.

use std::{
    assert_matches,
    collections::{BTreeMap, BTreeSet},
};

use osier_core::{Role, testing::Chain};
use osier_policy::{SpaceFacts, SpaceManifest, SpaceVerdict, TopicState, space_verdict};
use osier_sim::{Lie, NodeSpec, SEC, World};
use osier_status::TopicPhase;

use super::support::{no_violation, reaches, tuned, world};

/// A hundred thousand authors with an entry each; then ten more, found without sending the rest
/// again. Takes some ten seconds: every entry is signed, and checked by its own author's key.
#[test]
#[ignore = "takes long"]
fn a_hundred_thousand_authors() {
    let mut world = world(vec![NodeSpec::archive(), NodeSpec::peer()]);
    let topic = world.topic(0);
    let entries = |keys: std::ops::Range<u64>| {
        let one = |key: u64| Chain::in_topic(key, topic).next(b"alone");
        keys.map(one).collect()
    };
    world.preload(0, entries(10_000..110_000));
    start_both(&mut world);
    reaches(&mut world, 1, 100_000, 60 * SEC);
    world.stop(0);
    world.stop(1);
    world.preload(0, entries(110_000..110_010));
    let before = (world.bytes_sent(0, 1), world.entries_sent(0, 1));
    start_both(&mut world);
    reaches(&mut world, 1, 100_010, 30 * SEC);
    assert_eq!(world.entries_sent(0, 1) - before.1, 10);
    let bytes = world.bytes_sent(0, 1) - before.0;
    assert!(bytes < 200_000, "{bytes}");
    assert_eq!(world.duplicates_received(1), 0);
}

fn start_both(world: &mut World) {
    world.start(0);
    world.start(1);
}

/// A node's facts about the space whose manifest is topic 0.
fn space(world: &World, node: usize, manifest: &SpaceManifest) -> SpaceVerdict {
    let of = |topic: usize| match world.state(node, topic).map(|state| state.phase) {
        Some(TopicPhase::Synced) => TopicState::Synced,
        Some(TopicPhase::Failed | TopicPhase::Diverged) => TopicState::Degraded,
        _ => TopicState::Pending,
    };
    let topics: BTreeMap<_, _> = (1..4)
        .map(|topic| (world.topic(topic), of(topic)))
        .collect();
    space_verdict(&SpaceFacts {
        control: of(0),
        manifest: Some(manifest.clone()),
        topics,
    })
}

/// POL-213: "space synced" is withdrawn and repeated when the manifest grows.
#[test]
fn manifest_grows_while_joining() {
    let mut owner = NodeSpec::archive();
    let mut joiner = NodeSpec::peer();
    owner.topics = vec![0, 1, 2, 3];
    joiner.topics = vec![0, 1, 2, 3];
    let mut world = world(vec![owner, joiner]);
    for _ in 1..4 {
        world.add_topic(&[0]);
    }
    let manifest = |world: &World, version: u64, topics: std::ops::RangeInclusive<usize>| {
        let topics: BTreeSet<_> = topics.map(|topic| world.topic(topic)).collect();
        SpaceManifest { version, topics }
    };
    let small = manifest(&world, 1, 1..=2);
    let grown = manifest(&world, 2, 1..=3);
    world.start(0);
    for topic in 0..4 {
        world.publish(0, topic, 10);
    }
    world.run_for(SEC);
    world.start(1);
    assert_ne!(space(&world, 1, &small), synced_of(1, 2));
    let done = world.run_while(10 * SEC, |world| space(world, 1, &small) != synced_of(1, 2));
    assert!(done);
    // Another writer's work in the new topic is not here when the manifest names it.
    world.partition(&[0], &[1]);
    world.run_for(30 * SEC);
    world.publish(0, 3, 5);
    assert_matches!(
        space(&world, 1, &grown),
        SpaceVerdict::Pending { .. } | SpaceVerdict::ControlPending | SpaceVerdict::ControlDegraded
    );
    world.reconnect(&[0], &[1]);
    let done = world.run_while(90 * SEC, |world| space(world, 1, &grown) != synced_of(2, 3));
    no_violation(&world);
    assert!(done, "{:?}", space(&world, 1, &grown));
    assert_eq!(world.state(1, 3).map(|state| state.entries), Some(15));
}

fn synced_of(version: u64, topics: usize) -> SpaceVerdict {
    SpaceVerdict::Synced {
        version,
        topics,
        degraded: Vec::new(),
    }
}

/// Three archives that hold the same two megabytes, and a joiner that hears no gossip and ranks
/// them in this order. Nodes 1 and 2 serve so.
fn first_join(ranked: [usize; 3], lies: [Option<Lie>; 2], tune: impl FnOnce(&mut World)) -> World {
    let mut joiner = NodeSpec::peer();
    for (node, rank) in ranked.into_iter().zip(1..) {
        joiner = joiner.trusting(node, rank, Role::Archive);
    }
    let mut specs = vec![NodeSpec::archive()];
    for lie in lies {
        let mut archive = NodeSpec::archive().trusting(0, 10, Role::Archive);
        archive.lie = lie;
        specs.push(archive);
    }
    specs.push(joiner);
    let mut world = tuned(specs, |knobs| {
        knobs.bandwidth_kib = 512;
        knobs.window_kib = 64;
    });
    for node in 0..3 {
        world.start(node);
    }
    world.publish_large(0, 0, ENTRIES, BODY_BYTES);
    let filled = world.run_while(60 * SEC, |world| {
        (1..3).any(|node| world.stored_count(node, 0) < usize::try_from(ENTRIES).expect("few"))
    });
    assert!(filled);
    world.run_for(10 * SEC);
    world.drop_gossip(3, true);
    world.start(3);
    tune(&mut world);
    reaches(&mut world, 3, ENTRIES, 60 * SEC);
    world.run_for(30 * SEC);
    no_violation(&world);
    world
}

const ENTRIES: u64 = 100;
const BODY_BYTES: usize = 20_000;

/// The cost of a session between equal stores.
const EQUAL_BYTES: u64 = 2_048;

/// Hedging may duplicate the entries in flight: a stream window plus a batch.
const TWICE_MAX: u64 = (64 * 1024 + 256 * 1024) / BODY_BYTES as u64 + 1;

/// POL-218: the best one carries the bulk. The others verify by equal summaries, the liar too.
#[test]
fn best_provider_carries_the_bulk() {
    let world = first_join([0, 1, 2], [None, Some(Lie::WrongLast)], |_| {});
    assert_eq!(world.entries_sent(0, 3), ENTRIES);
    assert_eq!(world.duplicates_received(3), 0);
    for other in [1, 2] {
        assert_eq!(world.entries_sent(other, 3), 0, "n{other}");
        let bytes = world.bytes_sent(other, 3) + world.bytes_sent(3, other);
        assert!(bytes < 2 * EQUAL_BYTES, "n{other}: {bytes}");
    }
}

/// The best provider stalls half-way, and the next sends the rest with little duplication.
#[test]
fn a_slow_provider_is_hedged() {
    let world = first_join([0, 1, 2], [None, Some(Lie::Withholds)], |world| {
        world.run_while(30 * SEC, |world| world.entries_sent(0, 3) < 30);
        world.clog(0, 3, 4 * SEC);
    });
    let sent = [0, 1, 2].map(|node| world.entries_sent(node, 3));
    assert!(sent[1] > 0, "the second is asked: {sent:?}");
    assert!(
        world.duplicates_received(3) <= TWICE_MAX,
        "{} {sent:?}",
        world.duplicates_received(3)
    );
}

/// The best provider lies. Its valid entries are kept, and the next sends the rest.
#[test]
fn a_lying_provider_is_hedged() {
    for lie in [Lie::Truncates, Lie::Stalls, Lie::DropsBatch] {
        let world = first_join([1, 0, 2], [Some(lie), Some(Lie::NoMarker)], |_| {});
        let sent = [1, 0, 2].map(|node| world.entries_sent(node, 3));
        assert!(
            world.duplicates_received(3) <= TWICE_MAX,
            "{lie:?} {} {sent:?}",
            world.duplicates_received(3)
        );
    }
}
