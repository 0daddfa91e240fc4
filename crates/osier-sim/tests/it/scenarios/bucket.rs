//! Joining from a bucket (`CMP-40`, `CMP-41`, `POL-40`).

use osier_core::{Control, Role};
use osier_sim::{Action, Damage, NodeSpec, SEC, World};
use osier_status::{BucketOutcome, BucketState, NextStep, SyncEvent, Synced, TopicPhase};
use strum::IntoEnumIterator;

use super::support::{entries, has_emitted, no_violation, phase, reaches, synced, tuned};

const OWNER: usize = 0;
const HOME: usize = 1;
const JOINER: usize = 2;

/// The owner runs and has uploaded `count` entries. The ticket names `buckets` buckets.
fn uploaded(count: u64, buckets: u64) -> World {
    let specs = vec![NodeSpec::archive(); 3];
    let mut world = tuned(specs, |knobs| knobs.buckets = buckets);
    world.start(OWNER);
    upload_more(&mut world, count);
    world
}

/// The owner runs and has uploaded more than the joiner keeps.
fn uploaded_for_replay_node() -> World {
    let specs = vec![NodeSpec::archive(), NodeSpec::peer(), NodeSpec::replay(5)];
    let mut world = tuned(specs, |knobs| knobs.buckets = 1);
    world.start(OWNER);
    for _ in 0..20 {
        upload_more(&mut world, 1);
    }
    world
}

fn upload_more(world: &mut World, count: u64) {
    world.publish(OWNER, 0, count);
    world.run_for(SEC);
    world.upload(OWNER);
}

fn damage(world: &mut World, damage: Option<Damage>) {
    let node = OWNER;
    world.act(&Action::DamageBucket { node, damage });
}

fn bucket(world: &World) -> BucketState {
    world.state(JOINER, 0).expect("it runs").buckets.remove(0)
}

fn verdict(world: &World, node: usize) -> Synced {
    no_violation(world);
    world
        .state(node, 0)
        .and_then(|state| state.synced)
        .expect("it is synced")
}

fn has_failed_with(world: &World, text: &str) -> bool {
    no_violation(world);
    has_emitted(world, JOINER, |event| match event {
        SyncEvent::HistorySyncFailed { reasons } => reasons
            .iter()
            .any(|(_, why)| why.to_string().contains(text)),
        _ => false,
    })
}

/// `LGT-2`.
#[test]
fn a_light_newcomer_reads_the_bucket_if_no_archive_answers() {
    let specs = vec![NodeSpec::archive(), NodeSpec::light(5), NodeSpec::light(5)];
    let mut world = tuned(specs, |knobs| knobs.buckets = 1);
    world.start(OWNER);
    world.start(HOME);
    for _ in 0..20 {
        upload_more(&mut world, 1);
    }
    world.stop(OWNER);
    world.stop(HOME);
    world.start(JOINER);
    world.run_for(30 * SEC);
    assert!(verdict(&world, JOINER).as_of.is_some());
    assert_eq!(world.offline_window(JOINER, 0, 5).messages.len(), 5);

    // A member that has a screen to show stays light.
    world.stop(JOINER);
    world.start(HOME);
    world.run_for(30 * SEC);
    assert_eq!(phase(&world, HOME), Some(TopicPhase::Failed));
}

/// `POL-222`.
#[test]
fn a_download_that_outlasts_the_provider_wait_completes_without_failing() {
    let mut world = uploaded(600, 1);
    let owner = world.node_id(OWNER);
    world.stop(OWNER);
    world.start(JOINER);
    world.run_for(11 * SEC);
    assert_eq!(world.state(JOINER, 0).unwrap().waiting, [owner]);
    assert_eq!(bucket(&world).outcome, BucketOutcome::Reading);
    reaches(&mut world, JOINER, 600, 3 * SEC);
    assert!(!has_failed_with(&world, ""));
    let said = verdict(&world, JOINER);
    assert_eq!((said.provider, said.away[0].node), (owner, owner));
    assert_eq!(said.as_of, Some(said.away[0].since));
    assert!(said.coverage.is_complete());
    assert!(!world.state(JOINER, 0).unwrap().has_everything);
    world.run_for(200 * SEC);
    assert_eq!(synced(&world, JOINER).len(), 1, "polls are not news");

    world.start(OWNER);
    world.publish(OWNER, 0, 5);
    reaches(&mut world, JOINER, 605, 90 * SEC);
    assert_eq!(verdict(&world, JOINER).as_of, None);
}

#[test]
fn a_reachable_archive_comes_first() {
    let mut world = uploaded(30, 1);
    world.publish(OWNER, 0, 5);
    world.start(JOINER);
    reaches(&mut world, JOINER, 35, SEC);
    world.run_for(100 * SEC);
    assert_eq!(bucket(&world).expected, None, "it was never read");
    world.stop(JOINER);
    world.stop(OWNER);
    world.start(JOINER);
    reaches(&mut world, JOINER, 35, 2 * SEC);
    assert_eq!(bucket(&world).expected, Some(0));
}

/// `POL-222`.
#[test]
fn damage_is_reported_and_never_trusted() {
    for kind in Damage::iter().filter(|kind| *kind != Damage::RolledBack) {
        let mut world = uploaded(35, 1);
        world.stop(OWNER);
        damage(&mut world, Some(kind));
        world.start(JOINER);
        world.run_for(40 * SEC);
        assert!(has_failed_with(&world, "its bucket"), "{kind:?}");
        assert_eq!(synced(&world, JOINER), [], "{kind:?}");
        assert_eq!(phase(&world, JOINER), Some(TopicPhase::Failed), "{kind:?}");
        damage(&mut world, None);
        reaches(&mut world, JOINER, 35, 120 * SEC);
    }
}

/// `POL-223`, `CMP-211`.
#[test]
fn polls_fetch_new_entries_and_a_rollback_is_rejected_after_a_crash() {
    let mut world = uploaded(30, 1);
    world.partition(&[OWNER], &[JOINER]);
    world.start(JOINER);
    reaches(&mut world, JOINER, 30, 2 * SEC);
    upload_more(&mut world, 20);
    world.run_for(65 * SEC);
    assert_eq!(verdict(&world, JOINER).entries, 50);
    assert_eq!(bucket(&world).received, 20);

    world.crash(JOINER);
    damage(&mut world, Some(Damage::RolledBack));
    world.start(JOINER);
    world.run_for(15 * SEC);
    assert!(has_failed_with(&world, "rolled back"));
}

/// `POL-221`.
#[test]
fn a_checkpoint_is_stale_once_an_archive_was_seen_with_more() {
    let mut world = uploaded(30, 1);
    world.publish(OWNER, 0, 5);
    world.stop(OWNER);
    world.start(JOINER);
    world.send_watermark(OWNER, JOINER, |_| {});
    world.run_for(15 * SEC);
    assert!(has_failed_with(&world, "stale"));
    assert_eq!(
        (entries(&world, JOINER), synced(&world, JOINER)),
        (30, vec![])
    );
}

/// The grant is in the bucket itself (`POL-221`).
#[test]
fn only_a_granted_archive_confirms() {
    for role in [Role::Archive, Role::Peer] {
        let mut world = uploaded(30, 2);
        let node = world.node_id(HOME);
        world.publish_control(
            OWNER,
            0,
            &Control::Grant {
                node,
                rank: 1,
                role,
            },
        );
        world.start(HOME);
        world.run_for(10 * SEC);
        world.upload(HOME);
        world.stop(HOME);
        world.stop(OWNER);
        damage(&mut world, Some(Damage::Unreachable));
        world.start(JOINER);
        world.run_for(20 * SEC);
        if role == Role::Archive {
            assert_eq!(verdict(&world, JOINER).provider, node);
        } else {
            assert!(has_failed_with(&world, "not trusted as an archive"));
        }
    }
}

/// `ENT-208`.
#[test]
fn the_owner_names_and_withdraws_a_bucket() {
    for (in_ticket, url) in [(0, Some("sim:".to_owned())), (1, None)] {
        let mut world = uploaded(5, in_ticket);
        let writer = world.node_id(OWNER);
        world.publish_control(OWNER, 0, &Control::Bucket { writer, url });
        world.start(JOINER);
        reaches(&mut world, JOINER, 6, SEC);
        world.stop(JOINER);
        world.stop(OWNER);
        world.start(JOINER);
        world.run_for(15 * SEC);
        assert_eq!(has_failed_with(&world, ""), in_ticket == 1);
    }
}

/// `POL-224`.
#[test]
fn an_owner_restored_from_its_bucket_confirms_nothing_by_itself() {
    let mut world = uploaded(30, 1);
    world.stop(OWNER);
    world.wipe(OWNER);
    world.start(OWNER);
    world.run_for(15 * SEC);
    let state = world.state(OWNER, 0).expect("it runs");
    assert_eq!((state.entries, state.synced), (30, None));
    let last_upload = state.buckets[0].as_of.expect("it has read its bucket");

    // The bucket goes on saying only what the lost store knew.
    world.upload(OWNER);
    world.start(JOINER);
    reaches(&mut world, JOINER, 30, 15 * SEC);
    assert_eq!(verdict(&world, JOINER).as_of, Some(last_upload));
    world.declare_complete(OWNER, 0);
    world.run_for(30 * SEC);
    assert_eq!(verdict(&world, JOINER).as_of, None);
}

/// `POL-221`.
#[test]
fn an_upload_of_a_writer_that_recovers_confirms_nothing() {
    let mut world = uploaded(30, 1);
    world.start(HOME);
    world.publish(OWNER, 0, 5);
    reaches(&mut world, HOME, 35, 5 * SEC);
    world.stop(OWNER);
    world.wipe(OWNER);
    world.start(OWNER);
    world.run_for(60 * SEC);
    assert_eq!(entries(&world, OWNER), 35);
    world.upload(OWNER);
    world.start(JOINER);
    world.run_for(15 * SEC);
    assert!(has_failed_with(&world, "could not confirm"));
}

/// `CMP-211`.
#[test]
fn an_own_bucket_that_was_rolled_back_confirms_nothing() {
    let mut world = uploaded(30, 1);
    upload_more(&mut world, 20);
    world.stop(OWNER);
    world.wipe(OWNER);
    world.start(OWNER);
    world.run_for(3 * SEC);
    assert_eq!(entries(&world, OWNER), 50);

    world.crash(OWNER);
    damage(&mut world, Some(Damage::RolledBack));
    world.start(OWNER);
    world.run_for(15 * SEC);
    no_violation(&world);
    assert!(has_emitted(&world, OWNER, |event| match event {
        SyncEvent::HistorySyncFailed { reasons } => reasons
            .iter()
            .any(|(_, why)| why.to_string().contains("rolled back")),
        _ => false,
    }));
    assert_ne!(phase(&world, OWNER), Some(TopicPhase::Synced));
}

/// `CMP-211`.
#[test]
fn a_checkpoint_from_the_future_is_refused() {
    let mut world = uploaded(5, 1);
    let node = OWNER;
    let by_ms = 86_400_000;
    world.act(&Action::WallJump { node, by_ms });
    world.upload(OWNER);
    world.stop(OWNER);
    world.start(JOINER);
    world.run_for(15 * SEC);
    assert!(has_failed_with(&world, "clock"));
}

/// `CMP-210`.
#[test]
fn a_replay_node_that_only_a_bucket_confirms_names_the_archive_to_ask() {
    let mut world = uploaded_for_replay_node();
    world.stop(OWNER);
    world.wipe(OWNER);
    world.start(JOINER);
    world.run_for(15 * SEC);
    world.start(OWNER);
    world.run_for(90 * SEC);
    let said = verdict(&world, JOINER);
    assert!(said.as_of.is_some() && !said.coverage.is_complete());
    let step = world.detail(JOINER, 0).and_then(|detail| detail.next_step);
    assert_eq!(step, Some(NextStep::AskArchive(world.node_id(OWNER))));
}

#[test]
fn a_replay_node_prefers_a_reachable_archive_too() {
    let mut world = uploaded_for_replay_node();
    world.start(JOINER);
    world.run_for(5 * SEC);
    world.stop(JOINER);
    world.start(JOINER);
    world.run_for(15 * SEC);
    let said = verdict(&world, JOINER);
    assert_eq!((said.coverage.is_complete(), said.as_of), (false, None));
}

/// `POL-211`. The peers are ranked best, so their old answers are the quorum until they are asked again.
#[test]
fn a_quorum_that_rests_on_a_bucket_becomes_current_when_the_archive_returns() {
    let (peers, voter) = ([1, 2], 3);
    let voting = NodeSpec {
        rule: "quorum:2".parse().unwrap(),
        ..NodeSpec::peer()
    };
    let specs = vec![
        NodeSpec::archive(),
        NodeSpec::peer(),
        NodeSpec::peer(),
        voting
            .trusting(peers[0], 1, Role::Peer)
            .trusting(peers[1], 2, Role::Peer)
            .trusting(OWNER, 200, Role::Archive),
    ];
    let mut world = tuned(specs, |knobs| knobs.buckets = 1);
    (0..voter).for_each(|node| world.start(node));
    upload_more(&mut world, 5);
    world.run_for(10 * SEC);
    world.stop(OWNER);
    world.start(voter);
    world.run_for(30 * SEC);
    assert!(verdict(&world, voter).as_of.is_some());

    world.publish(voter, 0, 1);
    world.run_for(5 * SEC);
    world.start(OWNER);
    world.run_for(180 * SEC);
    let said = verdict(&world, voter);
    assert!(
        said.as_of.is_none() && said.coverage.is_complete(),
        "{said:?}"
    );
}
