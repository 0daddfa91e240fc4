//! Builds worlds and inspects their events.

use osier_core::{Control, Coverage, NodeId, Role, testing::Chain};
use osier_session::Mode;
use osier_sim::{Flaw, Knobs, Lie, MS, NodeSpec, SEC, TraceMode, World};
use osier_status::{SyncEvent, Synced, TopicPhase};
use osier_sync::{Message, TimelineId};

/// A world with these nodes, one topic owned by node 0, nothing started.
pub(crate) fn world(specs: Vec<NodeSpec>) -> World {
    tuned(specs, |_| {})
}

pub(crate) fn tuned(specs: Vec<NodeSpec>, tune: impl FnOnce(&mut Knobs)) -> World {
    made(specs, &[0], tune)
}

pub(crate) fn joined_through(bootstrap: &[usize], specs: Vec<NodeSpec>) -> World {
    made(specs, bootstrap, |_| {})
}

pub(crate) fn made(
    specs: Vec<NodeSpec>,
    bootstrap: &[usize],
    tune: impl FnOnce(&mut Knobs),
) -> World {
    seeded(7, specs, bootstrap, tune)
}

pub(crate) fn seeded(
    seed: u64,
    specs: Vec<NodeSpec>,
    bootstrap: &[usize],
    tune: impl FnOnce(&mut Knobs),
) -> World {
    let mut knobs = Knobs::calm();
    tune(&mut knobs);
    let mode = match std::env::var_os("OSIER_SIM_TRACE") {
        Some(_) => TraceMode::Print,
        None => TraceMode::Off,
    };
    let mut world = World::new(seed, knobs, mode);
    for spec in specs {
        world.add_node(spec);
    }
    world.add_topic(bootstrap);
    world
}

pub(crate) fn start_all(world: &mut World) {
    for node in 0..world.node_count() {
        world.start(node);
    }
}

/// Has the owner publish a grant, and does not wait for it.
pub(crate) fn publish_grant(world: &mut World, node: usize, rank: u16, role: Role) {
    let node = world.node_id(node);
    world.publish_control(0, 0, &Control::Grant { node, rank, role });
}

pub(crate) fn no_violation(world: &World) {
    if let Some(violation) = world.violation() {
        panic!("{violation}");
    }
}

pub(crate) fn phase(world: &World, node: usize) -> Option<TopicPhase> {
    world.state(node, 0).map(|state| state.phase)
}

pub(crate) fn entries(world: &World, node: usize) -> u64 {
    world.state(node, 0).map_or(0, |state| state.entries)
}

/// Runs until a node is synced with at least `count` entries.
pub(crate) fn reaches(world: &mut World, node: usize, count: u64, within: u64) {
    let reached = world.run_while(within, |world| {
        entries(world, node) < count || phase(world, node) != Some(TopicPhase::Synced)
    });
    no_violation(world);
    let events: Vec<String> = world
        .events(node, 0)
        .iter()
        .map(|(at, e)| format!("{} {e:?}", at / MS))
        .collect();
    assert!(
        reached,
        "n{node} has {} of {count} entries, {:?}:\n{}",
        entries(world, node),
        phase(world, node),
        events.join("\n")
    );
}

pub(crate) fn coverages(world: &World, node: usize) -> Vec<Coverage> {
    let events = world.events(node, 0);
    let synced = events.into_iter().filter_map(|(_, event)| match event {
        SyncEvent::HistorySynced(synced) => Some(synced.coverage),
        _ => None,
    });
    synced.collect()
}

pub(crate) fn has_emitted(world: &World, node: usize, what: impl Fn(&SyncEvent) -> bool) -> bool {
    world
        .events(node, 0)
        .into_iter()
        .any(|(_, event)| what(event))
}

pub(crate) fn modes(world: &World, node: usize) -> Vec<(Mode, bool)> {
    let events = world.events(node, 0);
    let started = events.into_iter().filter_map(|(_, event)| match event {
        SyncEvent::SyncStarted { mode, resumed, .. } => Some((*mode, *resumed)),
        _ => None,
    });
    started.collect()
}

pub(crate) fn sessions_begun(world: &World, node: usize, after: u64) -> usize {
    let events = world.events(node, 0);
    let begun = events
        .into_iter()
        .filter(|(at, event)| *at >= after && matches!(event, SyncEvent::SyncStarted { .. }));
    begun.count()
}

pub(crate) fn synced(world: &World, node: usize) -> Vec<(u64, Synced)> {
    let events = world.events(node, 0).into_iter();
    let synced = events.filter_map(|(at, event)| match event {
        SyncEvent::HistorySynced(synced) => Some((at, synced.clone())),
        _ => None,
    });
    synced.collect()
}

/// The provider of each `HistorySynced`, in order.
pub(crate) fn vouchers(world: &World, node: usize) -> Vec<NodeId> {
    let said = synced(world, node).into_iter();
    said.map(|(_, synced)| synced.provider).collect()
}

pub(crate) fn has_degraded(world: &World, node: usize, other: usize) -> bool {
    let other = world.node_id(other);
    has_emitted(world, node, |event| match event {
        SyncEvent::HistorySyncDegraded { provider, .. } => *provider == other,
        _ => false,
    })
}

/// Nodes 0 and 1 are archives that hold 30 entries, and 1 is a liar; node 2 will join and ranks the
/// liar first.
pub(crate) fn with_liar(lie: Lie) -> World {
    let liar = NodeSpec::archive()
        .lying(lie)
        .trusting(0, 10, Role::Archive);
    let joiner = NodeSpec::peer()
        .trusting(1, 1, Role::Archive)
        .trusting(0, 2, Role::Archive);
    let mut world = world(vec![NodeSpec::archive(), liar, joiner]);
    world.start(0);
    world.publish(0, 0, 30);
    world.start(1);
    reaches(&mut world, 1, 30, 10 * SEC);
    world
}

/// Node 0 is a lying owner with 40 entries; node 1 joins, hears no gossip, and knows nobody else.
pub(crate) fn alone_with_liar(lie: Lie, tune: impl FnOnce(&mut Knobs)) -> World {
    let joiner = NodeSpec::peer();
    let mut world = tuned(vec![NodeSpec::archive().lying(lie), joiner], tune);
    world.start(0);
    world.publish(0, 0, 40);
    world.run_for(SEC);
    world.drop_gossip(1, true);
    world.start(1);
    world
}

/// An archive and these members, five seconds after their start.
pub(crate) fn running(members: &[NodeSpec], tune: impl FnOnce(&mut Knobs)) -> World {
    let mut world = tuned([&[NodeSpec::archive()], members].concat(), tune);
    start_all(&mut world);
    world.run_for(5 * SEC);
    world
}

/// Publishes messages with different times, and waits until they have spread.
pub(crate) fn write(world: &mut World, node: usize, messages: u64) {
    for _ in 0..messages {
        world.publish(node, 0, 1);
        world.run_for(10 * MS);
    }
    world.run_for(5 * SEC);
    no_violation(world);
}

pub(crate) fn with_values(specs: Vec<NodeSpec>, flaw: Option<Flaw>) -> World {
    tuned(specs, |knobs| {
        knobs.values = 1;
        knobs.canary = flaw.map_or(0, |flaw| flaw as u64);
    })
}

/// An archive and two light nodes, in a topic with values.
pub(crate) fn three_nodes() -> World {
    let light = NodeSpec::light(100);
    with_values(vec![NodeSpec::archive(), light.clone(), light], None)
}

/// An author who is no node, and has written an hour ago.
pub(crate) fn author(world: &World, n: u64) -> Chain {
    let mut chain = Chain::in_topic(10_000 + n, world.topic(0));
    chain.at(world.wall(0).as_millis() - 3_600_000 + n);
    chain
}

/// The last message of a window, which must be proven after `span`.
pub(crate) fn newest(world: &mut World, timeline: TimelineId, span: u64) -> Message {
    world.run_for(span);
    no_violation(world);
    let mut screen = world.screen(timeline);
    assert_eq!(screen.unproven, None);
    screen.messages.pop().expect("the window has a message")
}
