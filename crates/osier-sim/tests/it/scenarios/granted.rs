//! Granted topics (`ENT-40`): unauthorised entries are rejected everywhere, and nodes agree even if
//! control records arrive late.

use osier_core::{Control, EntryHash, Role, Seq};
use osier_sim::{Knobs, NodeSpec, SEC, World};
use osier_status::{SyncEvent, TopicPhase};

use super::support::{entries, no_violation, phase, start_all, tuned};

fn granted(specs: Vec<NodeSpec>) -> World {
    tuned(specs, |knobs: &mut Knobs| knobs.granted = 1)
}

fn grant(world: &mut World, node: usize) {
    let control = Control::Grant {
        node: world.node_id(node),
        rank: 50,
        role: Role::Peer,
    };
    world.publish_control(0, 0, &control);
}

fn revoke(world: &mut World, node: usize, last: Option<(Seq, EntryHash)>) {
    let control = Control::Revoke {
        node: world.node_id(node),
        last,
    };
    world.publish_control(0, 0, &control);
}

/// Expects the nodes to sync to the same state and entry count.
fn agree(world: &mut World, nodes: &[usize], count: u64) {
    let agreed = world.run_while(90 * SEC, |world| {
        let states = nodes.iter().map(|node| {
            let state = world.state(*node, 0).expect("it runs");
            (state.entries, state.state_hash, state.phase)
        });
        let states: Vec<_> = states.collect();
        let whole = states.iter().all(|(entries, state, phase)| {
            *entries == count && *state == states[0].1 && *phase == TopicPhase::Synced
        });
        !whole
    });
    no_violation(world);
    let held: Vec<_> = nodes
        .iter()
        .map(|node| (entries(world, *node), phase(world, *node)))
        .collect();
    assert!(agreed, "{held:?} of {count} entries");
}

fn withdrawn(world: &World, node: usize) -> u64 {
    let events = world.events(node, 0);
    let counts = events.iter().filter_map(|(_, event)| match event {
        SyncEvent::Withdrawn { entries } => Some(*entries),
        _ => None,
    });
    counts.sum()
}

/// An outsider has the ticket and no grant: it writes, gossips and serves, and nobody counts it.
#[test]
fn an_outsider_is_counted_nowhere() {
    let specs = vec![
        NodeSpec::archive(),
        NodeSpec::peer(),
        NodeSpec::peer(),
        NodeSpec::outsider(),
    ];
    let mut world = granted(specs);
    start_all(&mut world);
    world.run_for(3 * SEC);
    world.publish(3, 0, 7);
    world.publish(0, 0, 4);
    world.run_for(10 * SEC);
    agree(&mut world, &[0, 1, 2], 4);
    assert_eq!(entries(&world, 3), 11, "it keeps what it wrote itself");
    // Also from one that knows nobody else.
    world.stop(0);
    world.stop(1);
    world.crash(2);
    world.wipe(2);
    world.start(2);
    world.run_for(30 * SEC);
    no_violation(&world);
    assert_eq!(
        entries(&world, 2),
        4,
        "the owner's own entries prove themselves"
    );
}

/// A write is refused until the node is granted (`ENT-213`).
#[test]
fn a_grant_lets_a_node_write() {
    let mut world = granted(vec![
        NodeSpec::archive(),
        NodeSpec::peer(),
        NodeSpec::peer(),
    ]);
    start_all(&mut world);
    world.run_for(2 * SEC);
    world.publish(1, 0, 3);
    world.run_for(2 * SEC);
    assert_eq!(entries(&world, 1), 0, "nothing was written");
    grant(&mut world, 1);
    world.run_for(2 * SEC);
    world.publish(1, 0, 3);
    agree(&mut world, &[0, 1, 2], 4);
}

/// An entry that overtakes its grant waits, and counts when the grant comes (`ENT-211`, `ENT-212`).
#[test]
fn an_entry_that_overtakes_its_grant_waits() {
    let mut world = granted(vec![
        NodeSpec::archive(),
        NodeSpec::peer(),
        NodeSpec::peer(),
    ]);
    start_all(&mut world);
    world.run_for(2 * SEC);
    // Node 2 hears no gossip and no owner while the grant is said.
    world.cut(0, 2);
    world.cut(2, 0);
    world.drop_gossip(2, true);
    grant(&mut world, 1);
    world.run_for(2 * SEC);
    world.drop_gossip(2, false);
    world.publish(1, 0, 5);
    world.run_for(2 * SEC);
    no_violation(&world);
    world.heal(0, 2);
    world.heal(2, 0);
    agree(&mut world, &[0, 1, 2], 6);
}

/// `ENT-210`, `ENT-212`: a late revocation removes accepted entries everywhere, and a new grant
/// restores them.
#[test]
fn a_late_revocation_leaves_the_same_everywhere() {
    let mut world = granted(vec![
        NodeSpec::archive(),
        NodeSpec::archive(),
        NodeSpec::peer(),
        NodeSpec::peer(),
    ]);
    start_all(&mut world);
    world.run_for(2 * SEC);
    grant(&mut world, 2);
    world.run_for(2 * SEC);
    world.publish(2, 0, 6);
    agree(&mut world, &[0, 1, 2, 3], 7);
    // Node 3 is away while the owner takes the last four back.
    world.stop(3);
    world.revoke(0, world.node_id(2), 4);
    world.run_for(3 * SEC);
    world.publish(2, 0, 1);
    agree(&mut world, &[0, 1, 2], 4);
    assert_eq!(withdrawn(&world, 1), 4);
    world.start(3);
    agree(&mut world, &[0, 1, 2, 3], 4);
    assert_eq!(withdrawn(&world, 3), 4);
    grant(&mut world, 2);
    agree(&mut world, &[0, 1, 2, 3], 9);
    // The writer continues its chain without forking.
    world.publish(2, 0, 2);
    agree(&mut world, &[0, 1, 2, 3], 11);
    let forked = |event: &SyncEvent| matches!(event, SyncEvent::AuthorForked { .. });
    for node in 0..4 {
        assert!(!world.events(node, 0).iter().any(|(_, event)| forked(event)));
    }
}

/// A node that restarts after it was revoked and granted again goes on from its own last entry
/// (`ENT-214`).
#[test]
fn a_writer_that_restarts_between_goes_on() {
    let mut world = granted(vec![NodeSpec::archive(), NodeSpec::peer()]);
    start_all(&mut world);
    world.run_for(2 * SEC);
    grant(&mut world, 1);
    world.run_for(2 * SEC);
    world.publish(1, 0, 4);
    agree(&mut world, &[0, 1], 5);
    revoke(&mut world, 1, None);
    agree(&mut world, &[0, 1], 2);
    world.crash(1);
    world.start(1);
    grant(&mut world, 1);
    agree(&mut world, &[0, 1], 7);
    world.publish(1, 0, 1);
    agree(&mut world, &[0, 1], 8);
}

/// `ENT-209`: a replay node serves grants that are older than its floor.
#[test]
fn a_joiner_learns_the_grants_from_a_replay_node() {
    let replay_node = NodeSpec::replay(5);
    let joiner = NodeSpec::peer().trusting(2, 10, Role::Replay);
    let mut world = granted(vec![
        NodeSpec::archive(),
        NodeSpec::peer(),
        replay_node,
        joiner,
    ]);
    for node in 0..3 {
        world.start(node);
    }
    world.run_for(2 * SEC);
    grant(&mut world, 1);
    world.run_for(2 * SEC);
    for _ in 0..15 {
        world.publish(1, 0, 1);
        world.run_for(SEC);
    }
    world.stop(0);
    world.stop(1);
    world.start(3);
    world.run_for(20 * SEC);
    no_violation(&world);
    assert_eq!(phase(&world, 3), Some(TopicPhase::Synced));
    let replay_node = world.state(2, 0);
    let joiner = world.state(3, 0);
    let state = |state: Option<osier_status::TopicState>| state.map(|state| state.state_hash);
    assert_eq!(state(replay_node), state(joiner));
    assert!(entries(&world, 3) >= 5);
}
