//! The checkers must find deliberate bugs.

use osier_core::{Control, Role};
use osier_session::Lsn;
use osier_sim::{Flaw, Knobs, MS, NodeSpec, SEC, TraceMode, World, run_knobs};

use super::support::{no_violation, start_all, tuned};

const ARCHIVE: usize = 0;
const LIGHT: usize = 1;

/// The violation of the first seed that fails only with the bug.
fn found(flaw: Flaw, seeds: u64) -> Option<String> {
    let violation = |seed, canary| {
        let mut knobs = Knobs::draw(seed);
        knobs.canary = canary;
        run_knobs(seed, &knobs, TraceMode::Off).violation
    };
    let only_with_flaw = |seed| {
        let found = violation(seed, flaw as u64)?;
        violation(seed, 0).is_none().then_some(found)
    };
    (1..=seeds)
        .find_map(only_with_flaw)
        .map(|violation| violation.what)
}

/// Sessions vouch for entries that a crash can still lose.
#[test]
fn acknowledging_before_durable_is_found() {
    assert!(found(Flaw::EarlyAcknowledgement, 400).is_some());
}

/// `CMP-3`: an archive that never received anything has dropped nothing, too.
#[test]
#[ignore = "takes long"]
fn mistaking_an_unpruned_store_for_complete_is_found() {
    let what = found(Flaw::AlwaysComplete, 200).expect("a seed finds it");
    assert!(what.contains("HistorySynced, complete, and"), "{what}");
}

/// An archive, and a light node that shows the newest ten of its 200 messages.
fn with_screen(flaw: Flaw) -> World {
    let specs = vec![NodeSpec::archive(), NodeSpec::light(100)];
    let mut world = tuned(specs, |knobs| knobs.canary = flaw as u64);
    world.start(ARCHIVE);
    for _ in 0..200 {
        world.publish(ARCHIVE, 0, 1);
        world.run_for(10 * MS);
    }
    world.start(LIGHT);
    world.open_timeline(LIGHT, 0, None, 10);
    world.run_for(5 * SEC);
    no_violation(&world);
    world
}

fn assert_found(world: &mut World, expected: &str) {
    world.run_for(20 * SEC);
    let what = &world.violation().expect("the check fails").what;
    assert!(what.contains(expected), "{what}");
}

#[test]
fn a_proven_screen_that_lacks_a_message_is_found() {
    let mut world = with_screen(Flaw::DropsUpdates);
    world.publish(ARCHIVE, 0, 1);
    assert_found(&mut world, "LacksMessageOf");
}

#[test]
fn retracted_text_on_a_screen_and_in_a_cache_is_found() {
    let mut world = with_screen(Flaw::DropsRetractions);
    assert_eq!(world.unerased(&[ARCHIVE, LIGHT], 0), None);
    let (_, newest) = world.read_log(ARCHIVE, 0, Lsn::new(199))[0];
    world.retract(ARCHIVE, 0, newest);
    assert_found(&mut world, "ShowsTextRetractedAt");
    assert!(world.unerased(&[ARCHIVE, LIGHT], 0).is_some());
}

/// The archive rejects the message, because its writer was revoked meanwhile.
#[test]
fn an_evicted_write_is_found() {
    let specs = vec![NodeSpec::archive(), NodeSpec::light(100)];
    let mut world = tuned(specs, |knobs| {
        knobs.granted = 1;
        knobs.canary = Flaw::EvictsPending as u64;
    });
    start_all(&mut world);
    let node = world.node_id(LIGHT);
    let grant = Control::Grant {
        node,
        rank: Control::WRITER_RANK,
        role: Role::Peer,
    };
    world.publish_control(ARCHIVE, 0, &grant);
    world.run_for(10 * SEC);
    world.partition(&[ARCHIVE], &[LIGHT]);
    world.publish(LIGHT, 0, 1);
    world.run_for(60 * SEC);
    world.stop(LIGHT);
    world.publish_control(ARCHIVE, 0, &Control::Revoke { node, last: None });
    world.run_for(SEC);
    no_violation(&world);
    world.reconnect(&[ARCHIVE], &[LIGHT]);
    world.start(LIGHT);
    assert_found(&mut world, "which no archive has stored");
}
