//! Ends the faults, and checks what must hold once the nodes have recovered.

use super::space;
use crate::{
    check::liveness::{CONVERGED_WITHIN, Core, Waits},
    clock::{MS, SEC, Time},
    world::World,
};

pub(super) fn heal(world: &mut World) {
    world.end_faults();
    for node in 0..world.node_count() {
        if node >= world.nodes_honest() || world.is_stolen(node) {
            world.retire(node);
        }
    }
    for node in 0..world.node_count() {
        world.start_if_possible(node);
    }
    world.run_for(5 * SEC);
    let nodes = world.running_nodes();
    let cores = if world.space.is_some() {
        space::repair(world)
    } else {
        (0..world.topics.len())
            .map(|topic| Core {
                nodes: nodes.clone(),
                topic,
            })
            .collect()
    };
    // Writes after healing must spread too, without the sessions that recovery triggers.
    for writer in [world.knobs.founder(), nodes[nodes.len() / 2]] {
        world.publish(writer, 0, 1);
        world.run_for(500 * MS);
    }
    world.run_for(2 * SEC);
    if world.knobs.final_lag == 1 {
        world.notify_lag(world.nodes_honest() - 1);
    }
    converge(world, &cores);
    world.run_for(2 * SEC);
    // The last commands may still be waiting for the disk, or for a recovery.
    world.run_while(12 * SEC, |world| world.is_answering(&nodes));
    // What they have written has yet to spread.
    converge(world, &cores);
    eventually(world, 100 * MS, &cores, World::unproven_timeline);
    eventually(world, SEC, &cores, |world, core| {
        world
            .unerased(&core.nodes, core.topic)
            .or_else(|| world.wrong_cache(core))
            .or_else(|| world.wrong_offline_screen(core))
            .or_else(|| world.unreturned(core))
    });
    // Long enough for a window that is out of date to be noticed.
    if world.has_readers() {
        world.run_for(7 * SEC);
    }
    eventually(world, 100 * MS, &cores, World::left_pending);
    if let Some(what) = world.relay_mismatch(&nodes) {
        world.fail(what);
    }
    // The owner's changes of access can be planned for as late as this.
    world.run_while(CONVERGED_WITHIN, |world| world.is_answering(&nodes));
    if let Some(what) = cores.iter().find_map(|core| world.unfinished(core)) {
        world.fail(what);
    }
    if world.space.is_some() {
        eventually(world, SEC, &cores, World::lost_by_server);
        space::check_at_rest(world, &cores);
    }
}

/// Runs until `wrong` finds nothing in any topic, and looks after each `step`.
fn eventually(
    world: &mut World,
    step: Time,
    cores: &[Core],
    wrong: impl Fn(&World, &Core) -> Option<String>,
) {
    let until = world.now() + CONVERGED_WITHIN;
    while world.violation().is_none()
        && let Some(what) = cores.iter().find_map(|core| wrong(world, core))
    {
        if world.now() > until {
            return fail(world, cores, what);
        }
        // An archive that is synced from a replay node's floor on may still wait for a person.
        for core in cores {
            operate(world, core);
        }
        world.run_for(step);
    }
}

/// Runs until every node is synced, and if something is lost, an operator does what they ask for.
pub(crate) fn converge(world: &mut World, cores: &[Core]) {
    let start = world.now();
    let mut waits = Waits::default();
    while world.violation().is_none() {
        for core in cores {
            world.give_up_impossible_quorums(core);
        }
        let wrong = cores.iter().find_map(|core| world.unconverged(core));
        let Some(what) = wrong else {
            return;
        };
        if world.now() - start > CONVERGED_WITHIN {
            return fail(world, cores, format!("not converged in time: {what}"));
        }
        for core in cores {
            if let Some(what) = waits.observe(world, core) {
                return world.fail(what);
            }
            operate(world, core);
        }
        world.run_for(500 * MS);
    }
}

fn operate(world: &mut World, core: &Core) {
    world.distrust_named_liars(core);
    if world.disagreement(&core.nodes, core.topic).is_none() && world.needs_a_person(core) {
        world.follow_next_step(&core.nodes, core.topic);
    }
}

fn fail(world: &mut World, cores: &[Core], what: String) {
    for core in cores {
        world.trace_statuses(core);
    }
    world.fail(what);
}
