//! A node that cannot finish says so in time, and says what would help (`POL-17`, `CMP-210`).

use osier_core::{Control, Role, testing::Chain};
use osier_sim::{Action, MS, NodeSpec, SEC};
use osier_status::{DegradedReason, NextStep, TopicPhase};
use osier_sync::{Rule, Unproven};

use super::support::{
    entries, joined_through, no_violation, phase, publish_grant, reaches, start_all, tuned, world,
};

const ARCHIVE: usize = 0;
const MEMBER: usize = 1;
const OTHER: usize = 2;

fn with_majority(spec: NodeSpec) -> NodeSpec {
    NodeSpec {
        rule: Rule::StrictMajority,
        ..spec
    }
}

/// The refresh that trims the cache is refused without an event, because the topic stays synced.
#[test]
fn a_topic_that_falls_behind_does_not_wait_out_an_unreported_refusal() {
    let mut world = world(vec![NodeSpec::archive(), NodeSpec::light(10)]);
    start_all(&mut world);
    world.run_for(5 * SEC);
    world.publish(ARCHIVE, 0, 60);
    world.run_for(5 * MS);
    world.act(&Action::DiskFull {
        node: ARCHIVE,
        span: 60 * SEC,
    });
    world.publish(MEMBER, 0, 1);
    world.run_for(7 * SEC);
    world.act(&Action::WallJump {
        node: MEMBER,
        by_ms: 10_000,
    });
    world.run_for(3 * SEC);
    no_violation(&world);
    assert_eq!(phase(&world, MEMBER), Some(TopicPhase::Failed));
}

#[test]
fn an_archive_that_hears_of_its_lost_disk_does_not_begin_its_wait_again() {
    let mut world = tuned(vec![NodeSpec::archive(), NodeSpec::light(10)], |knobs| {
        knobs.closed = 1;
        knobs.topics = 2;
        knobs.buckets = 1;
    });
    start_all(&mut world);
    world.run_for(15 * SEC);
    world.upload(ARCHIVE);
    world.stop(MEMBER);
    world.stop(ARCHIVE);
    // The bucket has the roster, but not the second topic.
    world.restore_from_bucket(ARCHIVE);
    world.run_for(3 * SEC);
    world.start(MEMBER);
    world.run_for(3 * SEC);
    assert!(world.detail(ARCHIVE, 1).unwrap().is_recovering);
    assert_eq!(world.state(ARCHIVE, 1).unwrap().phase, TopicPhase::Failed);
}

/// POL-216: the two become neighbours during an outage.
#[test]
fn a_replay_node_does_not_block_the_majority_of_a_light_node() {
    let light = with_majority(NodeSpec::light(10).trusting(OTHER, 200, Role::Replay));
    let mut world = joined_through(
        &[ARCHIVE, OTHER],
        vec![NodeSpec::archive(), light, NodeSpec::replay(5)],
    );
    start_all(&mut world);
    world.open_timeline(MEMBER, 0, None, 5);
    world.run_for(10 * SEC);
    world.stop(ARCHIVE);
    world.run_for(30 * SEC);
    world.start(ARCHIVE);
    world.run_for(20 * SEC);
    no_violation(&world);
    assert_eq!(phase(&world, MEMBER), Some(TopicPhase::Synced));
}

#[test]
fn a_former_server_points_to_the_present_one() {
    let successor = 1;
    let specs = vec![with_majority(NodeSpec::archive()), NodeSpec::archive()];
    let mut world = tuned(specs, |knobs| {
        knobs.closed = 1;
        knobs.archives = 2;
    });
    start_all(&mut world);
    world.run_for(5 * SEC);
    world.move_space(ARCHIVE, successor);
    world.run_for(10 * SEC);
    world.act(&Action::BackUp { node: successor });
    world.act(&Action::Restore {
        node: successor,
        span: SEC,
    });
    world.run_for(30 * SEC);
    no_violation(&world);
    assert_eq!(
        world.detail(ARCHIVE, 0).unwrap().next_step,
        Some(NextStep::AskArchive(world.node_id(successor)))
    );
}

/// POL-216.
#[test]
fn a_light_node_blames_an_outage_on_the_archive_alone() {
    let light = with_majority(NodeSpec::light(10).trusting(OTHER, 200, Role::Replay));
    let mut world = joined_through(
        &[ARCHIVE, OTHER],
        vec![NodeSpec::archive(), light, NodeSpec::replay(5)],
    );
    start_all(&mut world);
    world.publish(ARCHIVE, 0, 300);
    let window = world.open_timeline(MEMBER, 0, None, 5);
    world.run_for(30 * SEC);
    world.stop(ARCHIVE);
    world.run_for(30 * SEC);
    no_violation(&world);

    let Some(Unproven::Failed(reasons)) = world.screen(window).unproven else {
        panic!("the window has not failed");
    };
    let cause = "it is not connected".to_owned();
    let outage = (
        world.node_id(ARCHIVE),
        DegradedReason::ProviderLost { cause },
    );
    assert_eq!(reasons[0], outage);
    let mut providers = world.state(MEMBER, 0).unwrap().providers.into_iter();
    let replay = providers
        .find(|provider| provider.role == Role::Replay)
        .unwrap();
    assert_eq!(
        replay.detail,
        "it keeps only recent history, so it cannot serve a light node"
    );
}

/// CMP-222: only the tips of the archive's last checkpoint can show that nothing is lost.
#[test]
fn a_rollback_after_a_revocation_needs_no_declaration() {
    let mut world = tuned(
        vec![NodeSpec::archive(), NodeSpec::peer(), NodeSpec::peer()],
        |knobs| knobs.granted = 1,
    );
    start_all(&mut world);
    for writer in [MEMBER, OTHER] {
        publish_grant(&mut world, writer, Control::WRITER_RANK, Role::Peer);
    }
    world.run_for(5 * SEC);
    world.act(&Action::BackUp { node: ARCHIVE });
    world.publish(OTHER, 0, 2);
    world.run_for(5 * SEC);
    world.revoke(0, world.node_id(OTHER), 1);
    world.run_for(5 * SEC);
    assert_eq!(entries(&world, ARCHIVE), 4);

    world.stop(ARCHIVE);
    world.roll_back(ARCHIVE);
    world.publish(MEMBER, 0, 1);
    world.run_for(5 * SEC);
    world.start(ARCHIVE);
    reaches(&mut world, ARCHIVE, 5, 60 * SEC);
}

/// CMP-207: a member brings the absent archive's last checkpoint only after the revocation.
#[test]
fn revoked_entries_of_an_absent_archive_are_not_missed() {
    for revoked in [3, 5] {
        let mut world = tuned(
            vec![NodeSpec::archive(), NodeSpec::peer(), NodeSpec::archive()],
            |knobs| knobs.granted = 1,
        );
        start_all(&mut world);
        for (node, rank, role) in [
            (MEMBER, Control::WRITER_RANK, Role::Peer),
            (OTHER, 100, Role::Archive),
        ] {
            publish_grant(&mut world, node, rank, role);
        }
        world.run_for(10 * SEC);
        world.publish(MEMBER, 0, 5);
        world.run_for(50 * MS);
        world.drop_gossip(ARCHIVE, true);
        world.stop(OTHER);
        world.run_for(50 * MS);
        world.stop(MEMBER);
        world.revoke(0, world.node_id(MEMBER), revoked);
        world.run_for(SEC);

        world.drop_gossip(ARCHIVE, false);
        world.start(MEMBER);
        world.run_for(30 * SEC);
        no_violation(&world);
        assert_eq!(entries(&world, ARCHIVE), 8 - revoked as u64);
        assert_eq!(phase(&world, ARCHIVE), Some(TopicPhase::Synced));
    }
}

/// CMP-222: the archive dies after a burst, when only its light member has a checkpoint of that.
#[test]
fn a_checkpoint_that_only_a_light_node_has_can_be_covered() {
    let mut world = world(vec![
        NodeSpec::archive(),
        NodeSpec::light(100),
        NodeSpec::archive(),
    ]);
    start_all(&mut world);
    publish_grant(&mut world, OTHER, 100, Role::Archive);
    world.run_for(30 * SEC);
    let now = world.wall(ARCHIVE).as_millis();
    let burst: Vec<_> = (9_000..9_020)
        .map(|key| Chain::in_topic(key, world.topic(0)).at(now).next(b"text"))
        .collect();
    world.publish(ARCHIVE, 0, 1);
    world.run_for(4_950 * MS);
    world.deliver(OTHER, burst.clone());
    world.deliver(ARCHIVE, burst);
    world.run_for(100 * MS);
    world.crash(OTHER);
    world.stop(MEMBER);
    world.publish(ARCHIVE, 0, 1);
    world.run_for(SEC);
    world.start(MEMBER);
    // It passes on checkpoints when it has something to deliver.
    world.publish(MEMBER, 0, 1);
    world.run_for(60 * SEC);
    no_violation(&world);
    assert_eq!(phase(&world, ARCHIVE), Some(TopicPhase::Synced));
}
