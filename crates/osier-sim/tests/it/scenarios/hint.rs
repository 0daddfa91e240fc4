//! Watermarks: ahead, behind, forged (`GOS-204`, `GOS-8`).

use osier_core::{EntryHash, StateHash};
use osier_sim::{NodeSpec, SEC, World};
use osier_status::{BehindCause, SyncEvent, TopicPhase};

use super::support::{
    entries, has_emitted, no_violation, phase, reaches, sessions_begun, start_all, world,
};

/// Owner, joiner, and a plain member; all hold five entries.
fn three() -> World {
    let mut world = world(vec![
        NodeSpec::archive(),
        NodeSpec::peer(),
        NodeSpec::peer(),
    ]);
    start_all(&mut world);
    world.publish(0, 0, 5);
    for node in 0..3 {
        reaches(&mut world, node, 5, 10 * SEC);
    }
    world.run_for(20 * SEC);
    no_violation(&world);
    world
}

fn is_behind_by_a_watermark(world: &World, node: usize) -> bool {
    has_emitted(world, node, |event| {
        let cause = BehindCause::Watermark;
        matches!(event, SyncEvent::Behind { cause: events, .. } if *events == cause)
    })
}

/// A trusted signer holds more: behind, and a session brings it without another message.
#[test]
fn watermark_ahead() {
    let mut world = three();
    world.drop_gossip(1, true);
    world.publish(0, 0, 4);
    world.run_for(SEC / 2);
    assert_eq!(entries(&world, 1), 5);
    world.send_watermark(0, 1, |_| {});
    reaches(&mut world, 1, 9, 3 * SEC);
    assert!(is_behind_by_a_watermark(&world, 1));
}

/// A peer that holds less is not asked: it learns of the difference and asks.
#[test]
fn watermark_behind() {
    let mut world = three();
    let before = world.now();
    world.send_watermark(0, 1, |said| {
        said.set.remove(&EntryHash::MIN);
        said.state = StateHash::from_bytes([3; 32]);
    });
    world.run_for(4 * SEC);
    no_violation(&world);
    assert!(!is_behind_by_a_watermark(&world, 1));
    assert_eq!(sessions_begun(&world, 1, before), 0);
    assert_eq!(phase(&world, 1), Some(TopicPhase::Synced));
}

/// A stranger's false claim costs at most one session. A trusted peer's causes a resync.
#[test]
fn watermark_forged() {
    let mut world = three();
    let before = world.now();
    for claimed in [1_u8, 2, 3] {
        world.send_watermark(2, 1, |said| {
            said.set.insert(&EntryHash::from_bytes([claimed; 32]));
            said.state = StateHash::from_bytes([claimed; 32]);
        });
        world.run_for(2 * SEC);
    }
    no_violation(&world);
    assert!(!is_behind_by_a_watermark(&world, 1));
    let begun = sessions_begun(&world, 1, before);
    assert!(begun <= 3, "{begun}");
    world.send_watermark(0, 1, |said| {
        said.set.insert(&EntryHash::MIN);
        said.state = StateHash::from_bytes([9; 32]);
    });
    world.run_for(5 * SEC);
    no_violation(&world);
    assert_eq!(phase(&world, 1), Some(TopicPhase::Synced));
    assert!(is_behind_by_a_watermark(&world, 1));
}

/// GOS-8: the archive syncs with a node whose watermarks stay stale, before a periodic comparison.
#[test]
fn a_stale_peer_is_nudged() {
    let mut world = three();
    world.publish(1, 0, 1);
    // Its third Trickle interval has begun, and the archive has not spoken in it yet.
    world.run_for(21 * SEC);
    world.drop_gossip(1, true);
    // Node 2 is a neighbour too, and must not get there before the archive.
    world.drop_gossip(2, true);
    let before = world.now();
    world.publish(2, 0, 3);
    reaches(&mut world, 0, 9, 5 * SEC);
    let held = world.run_while(90 * SEC, |world| entries(world, 1) < 9);
    no_violation(&world);
    assert!(held, "{:?}", world.state(1, 0));
    let deaf = world.node_id(1);
    let asked = world.events(0, 0).into_iter().any(|(at, event)| {
        let of_it = matches!(event, SyncEvent::SyncStarted { provider, .. } if *provider == deaf);
        at > before && of_it
    });
    assert!(asked, "the archive has asked it");
    assert_eq!(phase(&world, 1), Some(TopicPhase::Synced));
}

/// A slightly outdated watermark in a busy topic causes no session.
#[test]
fn a_peer_that_keeps_up_is_not_nudged() {
    let mut world = three();
    let before = world.now();
    for _ in 0..60 {
        world.publish(0, 0, 1);
        world.run_for(SEC);
    }
    no_violation(&world);
    assert_eq!(sessions_begun(&world, 0, before), 0);
}
