//! A bucket or a provider goes away while a node relies on it.

use osier_core::{Control, Role};
use osier_sim::{Action, Damage, NodeSpec, SEC};
use osier_status::TopicPhase;

use super::support::{
    entries, no_violation, phase, publish_grant, reaches, start_all, tuned, world,
};

const OWNER: usize = 0;
const READER: usize = 1;

/// The record that withdraws the bucket is in the bucket. Only an archive goes on to ask for its runs.
#[test]
fn a_bucket_may_be_withdrawn_while_it_is_read() {
    let mut world = tuned(vec![NodeSpec::archive(); 2], |knobs| knobs.buckets = 1);
    start_all(&mut world);
    publish_grant(&mut world, READER, 100, Role::Archive);
    world.run_for(10 * SEC);
    world.stop(READER);
    let writer = world.node_id(OWNER);
    world.publish_control(OWNER, 0, &Control::Bucket { writer, url: None });
    world.run_for(SEC);
    world.upload(OWNER);
    world.stop(OWNER);

    world.start(READER);
    world.run_for(15 * SEC);
    no_violation(&world);
    assert_eq!(entries(&world, READER), 2);
    assert!(world.state(READER, 0).unwrap().buckets.is_empty());
}

/// The repair does not revive the request, so the failure is true until the next one.
#[test]
fn a_download_that_stalls_beyond_its_buckets_repair_fails_and_is_repeated() {
    let specs = vec![NodeSpec::archive(), NodeSpec::peer()];
    let mut world = tuned(specs, |knobs| knobs.buckets = 1);
    world.start(OWNER);
    world.publish(OWNER, 0, 5);
    world.run_for(5 * SEC);
    world.upload(OWNER);
    world.stop(OWNER);
    let set_damage = |damage| Action::DamageBucket {
        node: OWNER,
        damage,
    };
    world.act(&set_damage(Some(Damage::Stalls)));
    world.start(READER);
    world.run_for(3 * SEC);
    world.act(&set_damage(None));

    assert!(world.run_while(40 * SEC, |world| phase(world, READER)
        != Some(TopicPhase::Failed)));
    reaches(&mut world, READER, 5, 60 * SEC);
}

/// `POL-214`: after a long outage, the next dial is later than the end of the wait.
#[test]
fn the_wait_for_providers_begins_again_although_nobody_is_dialled() {
    let mut world = world(vec![NodeSpec::archive(), NodeSpec::peer()]);
    world.start(READER);
    world.run_for(150 * SEC);
    world.start(OWNER);
    world.limit_uplink(OWNER, 16);
    world.publish_large(OWNER, 0, 1, 200_000);
    assert!(world.run_while(90 * SEC, |world| phase(world, READER)
        != Some(TopicPhase::Syncing)));
    world.run_for(3 * SEC);

    // The session is the last link, so the provider leaves with its end.
    world.split_swarm(0, &[OWNER], &[READER]);
    world.stop(OWNER);
    world.run_for(4 * SEC);
    let state = world.state(READER, 0).unwrap();
    assert_eq!(state.phase, TopicPhase::Syncing);
    assert!(state.providers[0].retry_ms > Some(2_000));
    world.run_for(2 * SEC);
    assert_eq!(phase(&world, READER), Some(TopicPhase::Failed));
    no_violation(&world);
}
