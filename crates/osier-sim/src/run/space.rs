//! A closed space after its faults: people repair what waits for them, and the promises about a space at rest are
//! checked.

use osier_roster::Change;
use osier_sync::{RosterCommand, TimelineVerdict};

use crate::{
    check::{liveness::Core, roster::reads},
    clock::{SEC, Time},
    event::NodeIndex,
    node::NodeSpec,
    world::{World, request},
};

/// A node that its roster does not list asks once a minute, and a dial backs off for as long.
const AGREED_WITHIN: Time = 150 * SEC;

/// How long an owner watches a space with a lost server before it names one again.
const OWNER_WAITS: Time = 20 * SEC;

/// On the slowest links and disks.
const FIRST_SCREEN_WITHIN: Time = 20 * SEC;

/// Returns the nodes that must converge in each topic, the sequencer first.
pub(super) fn repair(world: &mut World) -> Vec<Core> {
    let running = world.running_nodes();
    world.run_while(AGREED_WITHIN, |world| world.is_changing_roster());
    for node in running {
        // It has lost its disk, and its person uses the link again.
        if world.roster(node).is_none() && world.checks.has_lost_disk(node) {
            world.stop(node);
            world.start(node);
        }
    }
    agree(world);
    let founder = world.knobs.founder();
    // Another device of the owner may have removed the first.
    take_retractions_of(world, founder);
    let rejoin = world.prepare_join(founder, &world.owners_link());
    insist(world, &rejoin, |_| true);
    for liar in world.nodes_honest()..world.node_count() {
        let id = world.node_id(liar);
        let is_archive = |world: &World| {
            let log = world.roster(founder);
            log.is_some_and(|log| log.roster().archives().contains_key(&id))
        };
        if is_archive(world) {
            insist(world, &request(Change::RemoveArchive(id)), is_archive);
        }
    }
    agree(world);
    repeat_proposed_retractions(world);
    cores(world).unwrap_or_default()
}

/// The admins do as their status says.
fn repeat_proposed_retractions(world: &mut World) {
    for node in world.running_nodes() {
        let Some(log) = world.roster(node).cloned() else {
            continue;
        };
        for (_, topic, message) in log.roster().proposed_retractions() {
            // Only an admin who reads the topic succeeds.
            let _ = world.attempt(node, &request(Change::Retract { topic, message }));
        }
    }
}

/// As the refusal of a device's return advises. Returns whether an admin has taken any.
fn take_retractions_of(world: &mut World, returning: NodeIndex) -> bool {
    let mut has_taken = false;
    for node in world.running_nodes() {
        let Some(log) = world.roster(node).cloned() else {
            continue;
        };
        for &topic in log.roster().topics().keys() {
            for (device, beyond, _) in log.roster().erasers(topic) {
                let take = request(Change::Settle {
                    topic,
                    device,
                    entries: beyond.entries,
                    takes: true,
                });
                has_taken |=
                    device == world.node_id(returning) && world.attempt(node, &take).is_ok();
            }
        }
    }
    has_taken
}

/// A thief may have the only admin's device. The owner's recovery link then makes another.
fn take_retractions_on_new_device(world: &mut World, server: NodeIndex) -> bool {
    let device = world.add_node(NodeSpec::light(8));
    world.start(device);
    let has_taken =
        world.replace_server(device, server) && take_retractions_of(world, world.knobs.founder());
    world.retire(device);
    has_taken
}

/// Only a lost server may need a person.
fn agree(world: &mut World) {
    let differs = |world: &mut World| disagreement(world).is_some();
    if world.checks.rosters.has_lost_server() && !world.run_while(OWNER_WAITS, differs) {
        replace_server(world);
    }
    world.run_while(AGREED_WITHIN, differs);
    if let Some(what) = disagreement(world) {
        world.fail(format!("agreement: {what}"));
    }
}

/// A server that has lost data, or waits for a liar that has left, makes no change until the owner names one again.
fn insist(world: &mut World, what: &RosterCommand, is_needed: impl Fn(&World) -> bool) {
    let founder = world.knobs.founder();
    if world.checks.rosters.has_lost_server() || world.checks.has_liars() {
        if world.attempt(founder, what).is_ok() {
            return;
        }
        replace_server(world);
    }
    // An attempt without an answer may have taken effect, so the owner looks first.
    if is_needed(world) {
        world.must(founder, what);
    }
}

fn replace_server(world: &mut World) {
    let founder = world.knobs.founder();
    let server = world.any_server();
    // One of the two must have the roster. If both have lost it, another node brings it.
    world.run_while(AGREED_WITHIN, |world| {
        world.roster(founder).is_none() && world.roster(server).is_none()
    });
    let is_replaced = world.replace_server(founder, server)
        || take_retractions_of(world, founder) && world.replace_server(founder, server)
        || take_retractions_on_new_device(world, server) && world.replace_server(founder, server);
    if !is_replaced {
        let last = world.replies.values().next_back().cloned();
        world.fail(format!(
            "progress: n{founder} cannot make n{server} the server: {last:?}"
        ));
    }
}

/// The user of each node that names a lost change goes on without it.
fn accept_losses(world: &mut World) {
    for node in world.running_nodes() {
        if world
            .roster(node)
            .is_some_and(|log| !log.lost_records().is_empty())
        {
            world.must(node, &RosterCommand::AcceptLosses);
        }
    }
}

fn disagreement(world: &World) -> Option<String> {
    let Some(log) = world
        .sequencer()
        .and_then(|sequencer| world.roster(sequencer))
    else {
        return Some("the founder or the server has no roster".to_owned());
    };
    if world.index_of(log.latest_sequencer().node) != world.sequencer() {
        return Some("the founder names a former server".to_owned());
    }
    for node in world.running_nodes() {
        let id = world.node_id(node);
        let own = world.roster(node);
        if reads(log.roster(), world.control_topic(), id) {
            if own.map(|own| own.roster().head()) != Some(log.roster().head()) {
                return Some(format!("n{node} has another roster than the server"));
            }
            if let Some(halt) = own?.halt() {
                return Some(format!("n{node} is halted: {halt:?}"));
            }
        } else if own.is_some_and(|own| {
            own.halt().is_none() && reads(own.roster(), world.control_topic(), id)
        }) {
            return Some(format!("n{node} was removed, and has not been told"));
        }
    }
    None
}

fn cores(world: &mut World) -> Option<Vec<Core>> {
    // The topics are opened a moment after their records.
    world.run_for(SEC);
    let sequencer = world.sequencer()?;
    let roster = world.roster(sequencer)?.roster();
    let mut cores = Vec::new();
    for topic in 0..world.topics.len() {
        let mut nodes = world.running_nodes();
        nodes.retain(|node| reads(roster, world.topic(topic), world.node_id(*node)));
        nodes.sort_by_key(|node| *node != sequencer);
        cores.extend((!nodes.is_empty()).then_some(Core { nodes, topic }));
    }
    Some(cores)
}

pub(super) fn check_at_rest(world: &mut World, cores: &[Core]) {
    for node in world.running_nodes() {
        for topic in 0..world.topics.len() {
            // A topic of a dropped branch may have been recorded again since the cores were made.
            let log = world
                .sequencer()
                .and_then(|sequencer| world.roster(sequencer));
            let is_reader =
                log.is_some_and(|log| reads(log.roster(), world.topic(topic), world.node_id(node)));
            if !is_reader && has_proven_window(world, node, topic) {
                world.fail(format!(
                    "agreement: n{node} does not read topic {topic}, and proves a window in it"
                ));
            }
        }
    }
    if let Some(what) = cores
        .iter()
        .find_map(|core| world.undone_removal(&core.nodes))
    {
        world.fail(what);
    }
    accept_losses(world);
}

/// With only servers online, a valid link leads to a proven first screen, and an expired one is refused.
pub(super) fn check_newcomer(world: &mut World) {
    let founder = world.knobs.founder();
    let valid = world.invite(founder, None);
    let expired = world.invite(founder, Some(1_000));
    for node in usize::try_from(world.knobs.servers()).expect("few nodes")..world.node_count() {
        world.retire(node);
    }
    world.run_for(2 * SEC);
    world.knobs.windows = 1;
    let newcomer = world.add_node(NodeSpec::light(8));
    world.start(newcomer);
    let late = world.prepare_join(newcomer, &expired);
    match world.attempt(newcomer, &late) {
        Err(error) if error.to_string().contains("expired") => {}
        other => world.fail(format!("progress: an expired link ends in {other:?}")),
    }
    world.join(newcomer, &valid);
    if !world.run_while(FIRST_SCREEN_WITHIN, |world| {
        !has_proven_window(world, newcomer, 0)
    }) {
        world.fail("progress: a newcomer gets no proven screen".to_owned());
    }
}

fn has_proven_window(world: &World, node: NodeIndex, topic: usize) -> bool {
    let window = world.window_of(node, world.topic(topic));
    let state = window.and_then(|window| world.timeline(window));
    state.is_some_and(|state| matches!(state.verdict, TimelineVerdict::Proven { .. }))
}
