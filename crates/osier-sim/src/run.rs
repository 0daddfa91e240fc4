//! Runs one seed: builds a world, injects faults, heals them and checks convergence.

mod heal;
mod space;

use std::{
    num::NonZeroU32,
    panic::{AssertUnwindSafe, catch_unwind},
};

use osier_core::Role;
use osier_policy::Rule;
use osier_session::Demand;

pub(crate) use self::heal::converge;
use crate::{
    check::Violation,
    clock::{MS, SEC, Time},
    event::NodeIndex,
    knobs::Knobs,
    liar::Lie,
    node::{NodeSpec, Person},
    owner::plan_access,
    people::{Deed, plan_deeds},
    reach::{ReachTable, Setting},
    rng::{Rng, RngStream},
    trace::TraceMode,
    workload::{Action, plan_faults, plan_timelines, plan_writes},
    world::World,
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcome {
    pub violation: Option<Violation>,
    pub virtual_time: Time,
    pub event_count: u64,
    /// Line count and hash of the trace.
    pub digest: (u64, [u8; 32]),
    /// Client sessions that drained, and those that did not.
    pub sessions: (u64, u64),
    pub reach: ReachTable,
    /// How often a disk was lost, restored or rolled back.
    pub losses: u64,
}

/// A panic during the run counts as a violation.
pub fn run_knobs(seed: u64, knobs: &Knobs, mode: TraceMode) -> Outcome {
    run(World::new(seed, knobs.clone(), mode), whole_run)
}

pub(crate) fn run(mut world: World, story: impl FnOnce(&mut World)) -> Outcome {
    let ran = catch_unwind(AssertUnwindSafe(|| story(&mut world)));
    if let Err(panic) = ran {
        let text = panic
            .downcast_ref::<String>()
            .map(String::as_str)
            .or_else(|| panic.downcast_ref::<&str>().copied())
            .unwrap_or("no message");
        world.fail(format!("panic: {text}"));
    }
    let setting = if world.space.is_some() {
        Setting::ClosedSpace
    } else {
        Setting::Topics
    };
    Outcome {
        reach: world
            .reach
            .table(setting, world.checks.applied_exemptions()),
        violation: world.violation().cloned(),
        virtual_time: world.now(),
        losses: world.reach.losses,
        event_count: world.event_count,
        digest: world.trace.digest(),
        sessions: (world.checks.drained, world.checks.undrained),
    }
}

/// What a run's plans are drawn from.
struct Planners {
    faults: Rng,
    writes: Rng,
    access: Rng,
    reads: Rng,
}

fn whole_run(world: &mut World) {
    let rng = |stream| Rng::new(world.seed, stream);
    let mut planners = Planners {
        faults: rng(RngStream::Fault),
        writes: rng(RngStream::Workload),
        access: rng(RngStream::Granting),
        reads: rng(RngStream::Timelines),
    };
    let knobs = world.knobs.clone();
    world.trace.note(0, 0, format_args!("** {knobs}"));
    build(world, &mut planners.faults);
    for round in 0..knobs.rounds {
        if round > 0 {
            pass_a_week(world);
            world.resume_faults(&knobs);
        }
        plan_round(world, &mut planners);
        run_faults(world);
        if world.violation().is_none() {
            heal::heal(world);
        }
        if world.violation().is_some() {
            return;
        }
    }
    if world.space.is_some() {
        space::check_newcomer(world);
    }
}

/// Everybody writes, until the caches have dropped what they had. Idle days would take long to simulate, so the nodes
/// are off for the rest. Then people come back, and one of them has a new phone.
fn pass_a_week(world: &mut World) {
    world.cancel_plans();
    let nodes = world.running_nodes();
    let writers = (nodes.len() - world.knobs.founder()) as u64;
    for _ in 0..4 {
        for node in &nodes {
            world.publish(*node, 0, world.knobs.ring.div_ceil(2 * writers));
        }
        world.run_for(SEC);
    }
    world.run_for(3 * SEC);
    nodes.iter().rev().for_each(|node| world.stop(*node));
    world.run_for(7 * 24 * 3_600 * SEC);
    for node in &nodes {
        world.start(*node);
    }
    world.run_for(3 * SEC);
    for node in &nodes {
        world.count_unread(*node, 0);
    }
    if world.space.is_some() {
        for deed in [Deed::CreatePrivateTopic, Deed::Move, Deed::ChangePhone] {
            let node = *world.rng.people.pick(&nodes[world.knobs.founder()..]);
            world.perform(node, deed);
            world.run_for(2 * SEC);
        }
    }
}

fn plan_round(world: &mut World, planners: &mut Planners) {
    let knobs = world.knobs.clone();
    let plans = [
        plan_access(&knobs, world.authors.len(), &mut planners.access),
        plan_deeds(&knobs, &mut planners.access),
        plan_writes(&knobs, world.authors.len(), &mut planners.writes),
        plan_faults(&knobs, &mut planners.faults),
        plan_timelines(&knobs, &mut planners.reads),
    ];
    for (at, action) in plans.concat() {
        world.plan(world.now() + SEC + at, action);
    }
}

/// Adds nodes and topics, and plans the nodes' starts.
fn build(world: &mut World, rng: &mut Rng) {
    let knobs = world.knobs.clone();

    let honest = usize::try_from(knobs.nodes).expect("few nodes");
    let all = honest + usize::try_from(knobs.liars).expect("few nodes");
    for index in 0..all {
        let mut spec = spec_of(index, &knobs, rng);
        spec.person = person_of(index, world, rng);
        world.add_node(spec);
    }
    for _ in 0..knobs.outsiders {
        let mut spec = NodeSpec::outsider();
        spec.topics = (0..usize::try_from(knobs.topics).expect("few topics")).collect();
        world.add_node(spec);
    }
    if knobs.mishaps > 0 {
        // Nodes are alone for long, so news does not spread by itself.
        world.checks.network_fault(0);
    }
    let other = rng.index(honest);
    if knobs.closed > 0 {
        let servers = 0..usize::try_from(knobs.servers()).expect("few nodes");
        world.add_topic(&servers.chain([other]).collect::<Vec<_>>());
    } else {
        for _ in 0..knobs.topics {
            world.add_topic(&[0, other]);
        }
    }
    world.add_hostile_authors();
    plan_outsiders(world, &knobs, all);
    // The last nodes start late, so the owner and first archives are normally up.
    let late = usize::try_from(knobs.late).expect("few nodes");
    let archives = usize::try_from(knobs.archives).expect("few nodes");
    for node in 0..all {
        let is_late = node + late >= honest || knobs.absent > 0 && node < archives;
        let waits = node < honest && is_late && node > 0;
        let at = if waits {
            rng.below(knobs.fault_s * SEC)
        } else {
            rng.below(300 * MS)
        };
        world.plan(world.now() + at, Action::Start { node });
    }
    if knobs.backlog > 0 {
        world.start(knobs.founder());
        world.publish(knobs.founder(), 0, knobs.backlog);
    }
}

fn person_of(node: NodeIndex, world: &World, rng: &mut Rng) -> Person {
    let founder = world.knobs.founder();
    if node == founder || world.knobs.closed == 0 {
        return Person::Member;
    }
    if node < founder || node as u64 >= world.knobs.nodes {
        return Person::Nobody;
    }
    let earlier = founder + rng.index(node - founder);
    match rng.below(10) {
        0..2 => Person::Nobody,
        2..5 if world.nodes[earlier].spec.person != Person::Nobody => Person::SameAs(earlier),
        _ => Person::Member,
    }
}

fn plan_outsiders(world: &mut World, knobs: &Knobs, first: NodeIndex) {
    for node in first..world.node_count() {
        world.plan(world.now() + 100 * MS, Action::Start { node });
        for second in (1..knobs.fault_s).step_by(3) {
            let publish = Action::Publish {
                node,
                topic: 0,
                entries: 2,
            };
            world.plan(world.now() + second * SEC, publish);
        }
    }
}

/// Node 0 owns the topics. Archives come first, then peers, replay nodes and liars.
fn role_of(node: u64, knobs: &Knobs) -> Role {
    if node < knobs.servers() || node >= knobs.nodes {
        Role::Archive
    } else if knobs.light_nodes().contains(&node)
        || node >= knobs.nodes - knobs.replays.min(knobs.nodes - 1)
    {
        Role::Replay
    } else {
        Role::Peer
    }
}

/// A node trusts all archives, replay nodes and liars, and with `mutual` everyone.
fn spec_of(index: NodeIndex, knobs: &Knobs, rng: &mut Rng) -> NodeSpec {
    let number = index as u64;
    let is_liar = number >= knobs.nodes;
    let mut spec = NodeSpec {
        role: role_of(number, knobs),
        retained: knobs.ring,
        light: knobs
            .light_nodes()
            .contains(&number)
            .then_some(Demand::Screens),
        ..NodeSpec::peer()
    };
    if is_liar {
        let first = usize::try_from(knobs.lie).expect("few lies");
        spec.lie = Lie::random_pool().cycle().nth(first + index);
    }
    spec.rule = match knobs.rule {
        1 => Rule::FirstTrusted,
        2 => Rule::StrictMajority,
        3 => Rule::Quorum {
            n: NonZeroU32::new(2).expect("not zero"),
            role: None,
        },
        _ => Rule::StorageFirst,
    };
    spec.topics = (0..usize::try_from(knobs.topics).expect("few topics")).collect();
    for other in 0..knobs.nodes + knobs.liars {
        let role = role_of(other, knobs);
        if other == number
            || knobs.light_nodes().contains(&other)
            || knobs.grants == 1
            || knobs.closed > 0
            || role == Role::Peer && knobs.mutual == 0
        {
            continue;
        }
        let rank = 50 + u16::try_from(rng.below(100)).expect("small");
        let other = usize::try_from(other).expect("few nodes");
        spec = spec.trusting(other, rank, role);
    }
    let drift = i64::try_from(rng.range(0, 2 * knobs.drift_ppm)).expect("small");
    spec.drift_ppm = drift - i64::try_from(knobs.drift_ppm).expect("small");
    let skew = i64::try_from(rng.range(0, 2_000 * knobs.wall_skew_s)).expect("small");
    spec.wall_off_ms = skew - i64::try_from(1_000 * knobs.wall_skew_s).expect("small");
    spec
}

fn run_faults(world: &mut World) {
    let end = world.now() + world.knobs.fault_s * SEC + SEC;
    let deaf = (world.knobs.final_lag == 1).then(|| world.nodes_honest() - 1);
    world.run_until(end);
    if let Some(node) = deaf
        && world.violation().is_none()
    {
        // It misses the final writes and gets only a lag notice.
        world.drop_gossip(node, true);
    }
}
