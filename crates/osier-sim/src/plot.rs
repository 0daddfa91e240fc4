//! A model of everyday mishaps, with three archives, a member, an untrusted member and a bucket.
//!
//! A [`Plot`] lists what may happen first, second and so on, and [`Plot::check`] tries every path
//! through it. The nodes are real engines in a [`World`], which checks the property of "complete"
//! at every event. Each path ends with the nodes running, and they must then become complete. Only
//! if something is lost do they get the help that their status asks for.

use osier_core::Role;
use osier_session::{Lsn, is_message};

use crate::{
    check::{Violation, liveness::Core},
    clock::{SEC, Time},
    disk::read_log,
    event::NodeIndex,
    knobs::Knobs,
    liar::Lie,
    node::NodeSpec,
    run::{converge, run},
    trace::TraceMode,
    workload::{Action, Mishap},
    world::World,
};

pub const OWNER: NodeIndex = 0;
pub const ARCHIVE: NodeIndex = 1;
/// An archive that has yet to be granted or trusted.
pub const THIRD: NodeIndex = 2;
/// It has a grant.
pub const MEMBER: NodeIndex = 3;
/// It has no grant, and has not joined yet.
pub const STRANGER: NodeIndex = 4;

/// With the knob `liars`: a trusted archive that hides entries at the beginning, and then stays away.
const LIAR: NodeIndex = 5;

/// After a step, this lets links time out and waits for providers end.
const PAUSE: Time = 12 * SEC;

/// Longer than any path.
const FOR_GOOD: Time = 3_600 * SEC;

const HOUR_MS: i64 = 3_600_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    Nothing,
    /// On a stopped node, as the command line does it.
    Write(NodeIndex),
    /// Stops the node, and writes with so many commands, each of which is a run.
    WriteInRuns(NodeIndex, u32),
    /// Writes, and dies when it has announced the entries to a member but not yet sent them.
    Announce(NodeIndex),
    /// Also ends a suspension or a partition.
    Start(NodeIndex),
    Stop(NodeIndex),
    /// Stops a node that is not started again at the end.
    StayAway(NodeIndex),
    Restart(NodeIndex),
    /// Replaces the backup from the beginning.
    BackUp(NodeIndex),
    Kill(NodeIndex),
    Suspend(NodeIndex),
    Partition(NodeIndex),
    /// Stops the node first, like the next two.
    Wipe(NodeIndex),
    /// Every node has a backup from the beginning.
    Restore(NodeIndex),
    RollBack(NodeIndex),
    /// Runs a copy of the node beside it for a while.
    Clone(NodeIndex),
    /// Of the owner, like the next one.
    Upload,
    RestoreFromBucket,
    /// The owner grants the third archive, which starts.
    GrantThird,
    /// This node trusts the third archive, which starts.
    TrustThird(NodeIndex),
    DropText(NodeIndex),
    ClockForward(NodeIndex),
    ClockBack(NodeIndex),
}

/// The choices for each step of a path.
#[derive(Debug, Clone)]
pub struct Plot(pub Vec<Vec<Step>>);

impl Plot {
    pub fn paths(&self) -> usize {
        self.0.iter().map(Vec::len).product()
    }

    /// Returns the first path on which something is wrong.
    pub fn check(&self, knobs: &Knobs) -> Option<(Vec<Step>, Violation)> {
        (0..self.paths()).find_map(|number| {
            let path = self.path(number);
            let violation = follow(&path, knobs, TraceMode::Off)?;
            Some((path, violation))
        })
    }

    /// Reads `number` as one digit for each step.
    fn path(&self, mut number: usize) -> Vec<Step> {
        let mut path = Vec::new();
        for choices in &self.0 {
            path.push(choices[number % choices.len()]);
            number /= choices.len();
        }
        path
    }
}

/// Runs one path. The knobs can add a flaw, a liar or a closed space.
pub fn follow(path: &[Step], knobs: &Knobs, mode: TraceMode) -> Option<Violation> {
    let knobs = Knobs {
        nodes: 5,
        buckets: 1,
        mishaps: path.len() as u64,
        ..knobs.clone()
    };
    let story = |world: &mut World| {
        begin(world);
        for step in path {
            take(world, *step);
        }
        end(world, path);
    };
    run(World::new(0, knobs, mode), story).violation
}

/// The owner, the second archive and the member are in sync, and everything has a backup.
fn begin(world: &mut World) {
    let archive = NodeSpec::archive();
    let peer = NodeSpec::peer();
    for spec in [&archive, &archive, &archive, &peer, &peer] {
        world.add_node(spec.clone());
    }
    if world.knobs.liars > 0 {
        world.add_node(archive.lying(Lie::Stale));
    }
    world.add_topic(&[OWNER, ARCHIVE, MEMBER]);
    // Nodes are alone for long, so news does not spread by itself.
    world.checks.network_fault(0);
    world.start(OWNER);
    world.publish(OWNER, 0, 1);
    for node in [ARCHIVE, MEMBER] {
        world.befall(node, Mishap::Grant);
        world.start(node);
    }
    world.run_for(3 * SEC);
    if world.knobs.liars > 0 {
        world.befall(LIAR, Mishap::Grant);
        world.start(LIAR);
        world.run_for(PAUSE);
        world.retire(LIAR);
        world.run_for(PAUSE);
    }
    world.upload(OWNER);
    for node in [OWNER, ARCHIVE, MEMBER] {
        world.act(&Action::BackUp { node });
    }
}

fn take(world: &mut World, step: Step) {
    world.trace.note(world.now, 0, format_args!("** {step:?}"));
    match step {
        Step::Nothing => return,
        Step::Write(node) if world.is_up(node) => world.publish(node, 0, 2),
        Step::Write(node) => write_unseen(world, node),
        Step::WriteInRuns(node, runs) => {
            stop(world, node);
            for _ in 0..runs {
                write_unseen(world, node);
            }
        }
        Step::Restart(node) => {
            stop(world, node);
            world.start(node);
        }
        Step::Stop(node) | Step::StayAway(node) => stop(world, node),
        Step::Announce(node) => announce(world, node),
        Step::Start(node) => bring_back(world, node),
        Step::Kill(node) if world.is_up(node) => world.crash(node),
        Step::Kill(_) => {}
        Step::Suspend(node) => world.suspend(node, FOR_GOOD),
        Step::Partition(node) => world.partition(&[node], &world.others(node)),
        Step::Wipe(node) => replace_disk(world, node, World::wipe),
        Step::Restore(node) => replace_disk(world, node, World::restore),
        Step::RollBack(node) => replace_disk(world, node, World::roll_back),
        Step::Clone(node) => {
            let clone = world.clone_node(node);
            world.start(clone);
            world.run_for(PAUSE);
            world.stop(clone);
        }
        Step::BackUp(node) => world.act(&Action::BackUp { node }),
        Step::Upload => world.upload(OWNER),
        Step::RestoreFromBucket => replace_disk(world, OWNER, World::restore_from_bucket),
        Step::GrantThird => {
            world.befall(THIRD, Mishap::Grant);
            bring_back(world, THIRD);
        }
        Step::TrustThird(node) => {
            if world.is_awake(node) {
                world.trust(node, 0, THIRD, Some((100, Role::Archive)));
            }
            bring_back(world, THIRD);
        }
        Step::DropText(node) => drop_newest_text(world, node),
        Step::ClockForward(node) => world.act(&Action::WallJump {
            node,
            by_ms: HOUR_MS,
        }),
        Step::ClockBack(node) => world.act(&Action::WallJump {
            node,
            by_ms: -HOUR_MS,
        }),
    }
    world.run_for(PAUSE);
}

/// The node writes while it is stopped. The member then holds as many entries, but other ones.
fn announce(world: &mut World, node: NodeIndex) {
    stop(world, node);
    write_unseen(world, node);
    if world.is_awake(MEMBER) {
        world.publish(MEMBER, 0, 2);
        world.run_for(SEC);
    }
    world.sends_no_entries = Some(node);
    world.start(node);
    world.run_for(2 * SEC);
    world.crash(node);
    world.sends_no_entries = None;
}

/// The command on a stopped node is over before any peer has heard of it.
fn write_unseen(world: &mut World, node: NodeIndex) {
    let others = world.others(node);
    world.partition(&[node], &others);
    world.befall(node, Mishap::WriteWhileStopped);
    world.run_for(SEC);
    world.reconnect(&[node], &others);
}

fn drop_newest_text(world: &mut World, node: NodeIndex) {
    let log = read_log(&*world.view(node, 0), Lsn::START);
    let choice = log
        .values()
        .filter(|entry| is_message(entry))
        .count()
        .saturating_sub(1);
    world.befall(node, Mishap::DropText { choice });
}

fn stop(world: &mut World, node: NodeIndex) {
    if world.is_up(node) {
        world.stop(node);
    }
}

fn replace_disk(world: &mut World, node: NodeIndex, replace: fn(&mut World, NodeIndex)) {
    stop(world, node);
    replace(world, node);
}

fn bring_back(world: &mut World, node: NodeIndex) {
    world.resume(node);
    for other in world.others(node) {
        let is_cut = |world: &mut World| world.network.link(node, other).cuts > 0;
        if world.asleep_until(other).is_none() && is_cut(world) {
            world.reconnect(&[node], &[other]);
        }
    }
    if !world.is_up(node) {
        world.start(node);
    }
}

fn end(world: &mut World, path: &[Step]) {
    world.end_faults();
    let mut nodes = vec![OWNER, ARCHIVE, MEMBER, STRANGER];
    if world.is_up(THIRD) {
        nodes.push(THIRD);
    }
    nodes.retain(|node| !path.contains(&Step::StayAway(*node)));
    for node in &nodes {
        bring_back(world, *node);
    }
    world.run_for(SEC);
    converge(world, &[Core { nodes, topic: 0 }]);
}
