//! Runs one seed: builds a world, injects faults, heals them and checks convergence.

use std::panic::{AssertUnwindSafe, catch_unwind};

use osier_core::Role;
use osier_policy::Rule;
use osier_session::Demand;

use crate::{
    check::{
        Violation,
        liveness::{CONVERGED_WITHIN, Core, Waits},
    },
    clock::{MS, SEC, Time},
    event::NodeIndex,
    knobs::Knobs,
    liar::Lie,
    node::NodeSpec,
    owner::plan_access,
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
    Outcome {
        violation: world.violation().cloned(),
        virtual_time: world.now(),
        event_count: world.event_count,
        digest: world.trace.digest(),
        sessions: (world.checks.drained, world.checks.undrained),
    }
}

fn whole_run(world: &mut World) {
    let core = build(world);
    run_faults(world);
    if world.violation().is_none() {
        heal(world, &core);
    }
}

/// Adds nodes and topics, schedules the workload and faults, and returns the honest nodes.
fn build(world: &mut World) -> Vec<NodeIndex> {
    let knobs = world.knobs.clone();
    let mut rng = Rng::new(world.seed, RngStream::Fault);
    let honest = usize::try_from(knobs.nodes).expect("few nodes");
    let all = honest + usize::try_from(knobs.liars).expect("few nodes");
    for index in 0..all {
        let spec = spec_of(index, &knobs, &mut rng);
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
    for _ in 0..knobs.topics {
        world.add_topic(&[0, other]);
    }
    world.add_hostile_authors();
    let mut writes = Rng::new(world.seed, RngStream::Workload);
    let plan = plan_writes(&knobs, world.authors.len(), &mut writes);
    let changes = plan_access(world.seed, &knobs, world.authors.len());
    plan_outsiders(world, &knobs, all);
    let reads = plan_timelines(&knobs, &mut Rng::new(world.seed, RngStream::Timelines));
    for (at, action) in [changes, plan, plan_faults(&knobs, &mut rng), reads].concat() {
        world.plan(at + SEC, action);
    }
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
        world.plan(at, Action::Start { node });
    }
    if knobs.backlog > 0 {
        world.start(0);
        world.publish(0, 0, knobs.backlog);
    }
    (0..honest).collect()
}

fn plan_outsiders(world: &mut World, knobs: &Knobs, first: NodeIndex) {
    for node in first..world.node_count() {
        world.plan(100 * MS, Action::Start { node });
        for second in (1..knobs.fault_s).step_by(3) {
            let publish = Action::Publish {
                node,
                topic: 0,
                entries: 2,
            };
            world.plan(second * SEC, publish);
        }
    }
}

/// Node 0 owns the topics. Archives come first, then peers, replay nodes and liars.
fn role_of(node: u64, knobs: &Knobs) -> Role {
    if node < knobs.archives || node >= knobs.nodes {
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
        _ => Rule::StorageFirst,
    };
    spec.topics = (0..usize::try_from(knobs.topics).expect("few topics")).collect();
    for other in 0..knobs.nodes + knobs.liars {
        let role = role_of(other, knobs);
        if other == number
            || knobs.light_nodes().contains(&other)
            || knobs.grants == 1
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
    let end = world.knobs.fault_s * SEC + SEC;
    let deaf = (world.knobs.final_lag == 1).then(|| world.nodes_honest() - 1);
    world.run_until(end);
    if let Some(node) = deaf
        && world.violation().is_none()
    {
        // It misses the final writes and gets only a lag notice.
        world.drop_gossip(node, true);
    }
}

/// Runs until every node is synced, and if something is lost, an operator does what they ask for.
pub(crate) fn converge(world: &mut World, cores: &[Core]) {
    let start = world.now();
    let mut waits = Waits::default();
    while world.violation().is_none() {
        let wrong = cores.iter().find_map(|core| world.unconverged(core));
        let Some(what) = wrong else {
            return;
        };
        if world.now() - start > CONVERGED_WITHIN {
            for core in cores {
                world.trace_statuses(core);
            }
            return world.fail(format!("not converged in time: {what}"));
        }
        for core in cores {
            if let Some(what) = waits.observe(world, core) {
                return world.fail(what);
            }
            if world.disagreement(&core.nodes, core.topic).is_none() && world.needs_a_person(core) {
                world.follow_next_step(&core.nodes, core.topic);
            }
        }
        world.run_for(500 * MS);
    }
}

fn heal(world: &mut World, core: &[NodeIndex]) {
    world.end_faults();
    for liar in core.len()..world.node_count() {
        if world.is_up(liar) {
            world.stop(liar);
        }
    }
    for node in core {
        if !world.is_up(*node) {
            world.start(*node);
        }
    }
    world.run_for(5 * SEC);
    // Writes after healing must spread too, without the sessions that recovery triggers.
    for writer in [0, core.len() / 2] {
        world.publish(writer, 0, 1);
        world.run_for(500 * MS);
    }
    world.run_for(2 * SEC);
    if world.knobs.final_lag == 1 {
        world.notify_lag(core.len() - 1);
    }
    let topics = world.topics.len();
    let cores: Vec<Core> = (0..topics)
        .map(|topic| Core {
            nodes: core.to_vec(),
            topic,
        })
        .collect();
    converge(world, &cores);
    world.run_for(2 * SEC);
    // The last commands may still be waiting for the disk, or for a recovery.
    world.run_while(12 * SEC, |world| world.is_answering(core));
    // What they have written has yet to spread.
    converge(world, &cores);
    world.run_while(CONVERGED_WITHIN, |world| {
        world.unproven_timeline().is_some()
    });
    if let Some(what) = world.unproven_timeline() {
        world.fail(what);
    }
    let unerased = |world: &World| {
        cores.iter().find_map(|core| {
            world
                .unerased(&core.nodes, core.topic)
                .or_else(|| world.wrong_cache(core))
        })
    };
    for _ in 0..CONVERGED_WITHIN / SEC {
        if world.violation().is_some() || unerased(world).is_none() {
            break;
        }
        world.run_for(SEC);
    }
    if let Some(what) = unerased(world) {
        world.fail(what);
    }
    // Long enough for a window that is out of date to be noticed.
    if world.knobs.timelines + world.knobs.lights + world.knobs.values > 0 {
        world.run_for(7 * SEC);
    }
    let left_pending = |world: &World| cores.iter().find_map(|core| world.left_pending(core));
    world.run_while(CONVERGED_WITHIN, |world| left_pending(world).is_some());
    if let Some(what) = left_pending(world) {
        world.fail(what);
    }
    if let Some(what) = world.relay_mismatch(core) {
        world.fail(what);
    }
    // The owner's changes of access can be planned for as late as this.
    world.run_while(CONVERGED_WITHIN, |world| world.is_answering(core));
    if let Some(what) = cores.iter().find_map(|core| world.unfinished(core)) {
        world.fail(what);
    }
}
