//! Slow readers do not keep a server from the others (`SES-34`).

use osier_sim::{NodeSpec, SEC, World};
use osier_status::TopicPhase;
use osier_sync::limit::{SESSIONS_PER_PEER_MAX, SESSIONS_SERVED_MAX};

use super::support::{no_violation, world};

const SERVER: usize = 0;
const SLOW: usize = SESSIONS_SERVED_MAX / SESSIONS_PER_PEER_MAX;
const NEWCOMER: usize = SLOW + 1;

#[test]
fn slow_downloads_make_room_for_a_newcomer_and_finish_later() {
    let mut specs = vec![NodeSpec::archive()];
    specs.extend(vec![NodeSpec::peer(); SLOW + 1]);
    let topics = 0..SESSIONS_PER_PEER_MAX;
    for spec in &mut specs {
        spec.topics = topics.clone().collect();
    }
    let mut world = world(specs);
    for _ in topics.clone().skip(1) {
        world.add_topic(&[SERVER]);
    }
    let members: Vec<usize> = (1..=NEWCOMER).collect();
    for member in 1..NEWCOMER {
        world.partition(&[member], &members[member..]);
    }
    world.start(SERVER);
    for topic in topics.clone() {
        world.publish_large(SERVER, topic, 40, 10_000);
    }
    world.run_for(10 * SEC);
    for slow in 1..=SLOW {
        world.limit_downlink(slow, 64);
        world.start(slow);
    }
    world.run_for(3 * SEC);

    let synced = |world: &World, node| {
        let states = topics.clone().filter_map(|topic| world.state(node, topic));
        states
            .filter(|state| state.phase == TopicPhase::Synced)
            .count()
    };
    assert_eq!(synced(&world, 1), 0);
    world.start(NEWCOMER);
    world.run_for(SEC);
    assert!(synced(&world, NEWCOMER) >= SESSIONS_SERVED_MAX / (SLOW + 1));
    world.run_for(5 * SEC);
    assert_eq!(synced(&world, NEWCOMER), topics.len());

    let is_done = |world: &mut _| {
        members
            .iter()
            .all(|node| synced(world, *node) == topics.len())
    };
    assert!(world.run_while(300 * SEC, |world| !is_done(world)));
    no_violation(&world);
}
