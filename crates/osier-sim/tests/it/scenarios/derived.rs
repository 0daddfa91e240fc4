//! What is derived from the verdicts of topics must be as honest as they are.

use std::collections::BTreeMap;

use osier_core::Role;
use osier_nostr::nip::nip67::{Gaps, Hints, ScanSummary};
use osier_policy::{Shortfall, SpaceManifest, TopicHistory, space_shortfalls};
use osier_sim::{MS, NodeSpec, SEC, World};

use super::support::{no_violation, tuned, world};

const CONTROL: usize = 0;
const CHANNEL: usize = 1;

fn history(world: &World, node: usize, topic: usize) -> TopicHistory {
    match world.state(node, topic).expect("it runs").synced {
        Some(synced) => TopicHistory::synced(synced.coverage, synced.as_of),
        None => TopicHistory::Incomplete(Shortfall::Failed),
    }
}

/// Why a space of one channel is not complete on a node.
fn shortfalls(world: &World, node: usize) -> Vec<(osier_core::TopicId, Shortfall)> {
    no_violation(world);
    let manifest = SpaceManifest {
        version: 1,
        topics: [world.topic(CHANNEL)].into(),
    };
    let histories =
        [CONTROL, CHANNEL].map(|topic| (world.topic(topic), history(world, node, topic)));
    space_shortfalls(
        world.topic(CONTROL),
        Some(&manifest),
        &BTreeMap::from(histories),
    )
}

/// Situation 8 (`POL-212`): an archive has the control topic, and only a replay node has the
/// channel.
#[test]
fn a_space_whose_channel_has_a_floor_is_not_complete() {
    let owner = 0;
    let archive = 1;
    let replay_node = 2;
    let joiner = 3;
    let in_topics = |topics: &[usize], spec| NodeSpec {
        topics: topics.to_vec(),
        ..spec
    };
    let trusting = NodeSpec::peer()
        .trusting(archive, 100, Role::Archive)
        .trusting(replay_node, 100, Role::Replay);
    let mut world = world(vec![
        in_topics(&[CONTROL, CHANNEL], NodeSpec::archive()),
        in_topics(&[CONTROL], NodeSpec::archive()),
        in_topics(&[CHANNEL], NodeSpec::replay(10)),
        in_topics(&[CONTROL, CHANNEL], trusting),
    ]);
    world.add_topic(&[owner]);
    for node in [owner, archive, replay_node] {
        world.start(node);
    }
    for _ in 0..50 {
        world.publish(owner, CHANNEL, 1);
        world.run_for(200 * MS);
    }
    world.stop(owner);
    world.start(joiner);
    world.run_for(20 * SEC);
    assert!(world.stored_count(joiner, CHANNEL) < 50);
    assert_eq!(
        shortfalls(&world, joiner),
        [(world.topic(CHANNEL), Shortfall::Floor)]
    );

    world.start(owner);
    world.run_for(60 * SEC);
    assert_eq!(world.stored_count(joiner, CHANNEL), 50);
    assert_eq!(shortfalls(&world, joiner), []);
}

/// Situation 9 (`NOS-61`): a topic is rightly complete throughout an import, so its verdict alone
/// must not yield `finish`.
#[test]
fn a_relay_does_not_finish_before_its_import_has() {
    const EVENTS: usize = 20;
    let mut world = tuned(vec![NodeSpec::archive()], |knobs| knobs.relays = 1);
    world.start(0);
    for imported in 1..=EVENTS {
        world.publish(0, 0, 1);
        world.run_for(100 * MS);
        let scan = ScanSummary {
            drained: true,
            more: false,
            withheld: false,
            challenged: false,
            synced: history(&world, 0, 0) == TopicHistory::Complete,
            gaps: Gaps {
                is_importing: imported < EVENTS,
                ..Gaps::default()
            },
        };
        assert!(scan.synced);
        assert_eq!(
            Hints::decide(scan).finish,
            world.stored_count(0, 0) == EVENTS
        );
    }
    no_violation(&world);
}
