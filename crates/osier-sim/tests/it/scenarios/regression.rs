//! Races that random runs found, each reduced to its cause.

use osier_core::{
    Control, Coverage, Entry, Role, Verified,
    testing::{Chain, secret},
};
use osier_session::Lsn;
use osier_sim::{Action, MS, NodeSpec, SEC, World};
use osier_status::{SyncEvent, TopicPhase};

use super::{
    case::badly_signed,
    support::{
        coverages, has_emitted, joined_through, no_violation, phase, reaches, seeded,
        sessions_begun, start_all, synced, tuned, vouchers, world,
    },
};

/// The key of an author that is not a node.
const AUTHOR: u64 = 77;

/// Timestamps below every replay node's floor, and ten seconds into the run.
const OLD: u64 = 1_000;
const RECENT: u64 = 1_700_000_010_000;

/// `POL-219`: a dial that is cancelled because another provider is sending must be retried.
#[test]
fn dial_cancelled_for_a_faster_provider_is_retried() {
    // Several seeds, because some dials fail at once instead of hanging.
    for seed in 1..=3 {
        let joiner = NodeSpec::peer().trusting(1, 200, Role::Replay);
        let mut world = seeded(
            seed,
            vec![NodeSpec::archive(), NodeSpec::replay(4), joiner],
            &[0, 1],
            |_| {},
        );
        fill_replay_node(&mut world);
        world.partition(&[0, 1], &[2]);
        world.drop_gossip(0, true);
        world.drop_gossip(2, true);
        world.start(2);
        // The first dial times out, so only a timer can bring the owner back.
        world.run_for(7 * SEC);
        world.reconnect(&[1], &[2]);
        assert!(world.run_while(10 * SEC, |world| world.stored_count(2, 0) == 0));
        world.run_for(SEC);
        world.reconnect(&[0], &[2]);
        reaches(&mut world, 2, 20, 20 * SEC);
        assert_eq!(coverages(&world, 2).last(), Some(&Coverage::Complete));
    }
}

/// `STO-12`: a replay node publishes after newer entries have raised its floor, but before its
/// engine knows. The write must not fall below that floor.
#[test]
fn replay_node_stores_a_write_that_races_with_pruning() {
    let mut world = tuned(archive_and_replay_node(), |knobs| {
        knobs.disk_ms = 0;
        knobs.report_ms = 100;
    });
    fill_replay_node(&mut world);
    world.deliver(1, chain(&world, AUTHOR, RECENT + 500, 20));
    world.run_for(MS);
    world.publish(1, 0, 3);
    world.run_for(SEC);
    no_violation(&world);
    let stamps = world.stamps(0, 0);
    let own = stamps.iter().filter(|(by, _)| *by == world.node_id(1));
    assert_eq!(own.count(), 3);
}

/// `ENT-10`: an entry is revoked while a session fetches the badly signed predecessor that
/// it authenticates. The provider must not be blamed.
#[test]
fn revocation_during_a_session_blames_no_honest_provider() {
    for revoke_after in (0..800).step_by(50) {
        let mut world = tuned(vec![NodeSpec::archive(), NodeSpec::peer()], |knobs| {
            knobs.granted = 1;
            knobs.delay_ms = 50;
        });
        start_all(&mut world);
        grant(&mut world);
        world.run_for(5 * SEC);
        let entries = badly_signed(&world, AUTHOR, 1);
        world.deliver(1, [entries[1].clone()]);
        world.deliver(0, entries);
        world.run_for(revoke_after * MS);
        revoke(&mut world);
        world.run_for(5 * SEC);
        no_violation(&world);
        assert!(has_emitted(&world, 1, |event| matches!(
            event,
            SyncEvent::Withdrawn { .. }
        )));
    }
}

/// A peer that was lost while untrusted, and returns as a client, is asked without a backoff.
#[test]
fn returning_stranger_is_asked_once_trusted() {
    let mut world = joined_through(
        &[0, 1],
        vec![NodeSpec::archive(), NodeSpec::archive(), NodeSpec::peer()],
    );
    world.start(0);
    world.start(1);
    world.publish(0, 0, 8);
    world.run_for(5 * SEC);
    world.start(2);
    world.trust(2, 0, 0, None);
    world.run_for(10 * SEC);
    // The partition keeps gossip from reconnecting first.
    world.partition(&[0, 1], &[2]);
    world.split_swarm(0, &[0, 1], &[2]);
    assert!(world.disconnect(1, 2));
    world.run_for(50 * MS);
    world.reconnect(&[1], &[2]);
    world.trust(1, 0, 2, Some((10, Role::Archive)));
    let sent = world.bytes_sent(1, 2);
    world.run_for(200 * MS);
    world.trust(2, 0, 1, Some((10, Role::Archive)));
    assert!(world.run_while(SEC, |world| world.bytes_sent(1, 2) == sent));
    reaches(&mut world, 2, 8, 60 * MS);
    assert_eq!(vouchers(&world, 2).last(), Some(&world.node_id(1)));
}

/// `SES-209`: a replay node misses a grant, and later entries of the owner raise its floor above
/// it.
#[test]
fn replay_node_fetches_a_missed_grant_below_its_floor() {
    let mut world = tuned(archive_and_replay_node(), |knobs| knobs.granted = 1);
    fill_replay_node(&mut world);
    world.drop_gossip(1, true);
    grant(&mut world);
    world.run_for(20 * MS);
    world.drop_gossip(1, false);
    publish_twenty(&mut world);
    world.deliver(0, chain(&world, AUTHOR, RECENT + 500, 1));
    world.run_for(30 * SEC);
    no_violation(&world);
    assert_eq!(world.disagreement(&[0, 1], 0), None);
}

/// `STO-12`: a replay node keeps both tips when a whole branch arrives in one transaction.
#[test]
fn replay_node_keeps_both_tips_of_a_fork_in_one_batch() {
    let mut world = world(archive_and_replay_node());
    fill_replay_node(&mut world);
    for node in [0, 1] {
        // The first entry occupies the disk, so the others are merged.
        world.deliver(node, chain(&world, AUTHOR, RECENT, 3));
        world.deliver(node, chain(&world, AUTHOR, RECENT + 10, 2));
    }
    world.run_for(20 * MS);
    no_violation(&world);
    assert_eq!(world.disagreement(&[0, 1], 0), None);
}

/// The agreement check excuses a replay node's tips after a fork or a gap only if a disk was lost.
#[test]
fn only_disk_loss_excuses_different_tips() {
    for forks in [true, false] {
        let mut world = world(archive_and_replay_node());
        let writer = world.add_node(NodeSpec::peer());
        let key = writer as u64 + 1;
        fill_replay_node(&mut world);
        let mut entries = chain(&world, key, OLD, 3);
        if forks {
            world.deliver(0, chain(&world, key, OLD + 10, 1));
        } else {
            entries.remove(1);
        }
        world.deliver(0, entries.clone());
        world.deliver(1, entries);
        world.run_for(20 * MS);
        assert!(world.disagreement(&[0, 1], 0).is_some());
        world.wipe(writer);
        assert_eq!(world.disagreement(&[0, 1], 0), None);
    }
}

#[test]
fn fork_is_reported_again_after_a_revocation_and_a_new_grant() {
    let mut world = tuned(archive_and_replay_node(), |knobs| knobs.granted = 1);
    world.start(0);
    for round in 0..2 {
        // This occupies the disk, so the grant and the branches share a transaction.
        world.trust(0, 0, 1, None);
        grant(&mut world);
        for time in [OLD + round, RECENT + round] {
            world.deliver(0, chain(&world, AUTHOR, time, 1));
        }
        world.run_for(SEC);
        revoke(&mut world);
        world.run_for(SEC);
    }
    no_violation(&world);
    let events = world.events(0, 0);
    let forks = events
        .iter()
        .filter(|(_, event)| matches!(event, SyncEvent::AuthorForked { .. }));
    assert_eq!(forks.count(), 2);
}

/// `GOS-8`: on a slow link, a watermark of the snapshot in transfer must not restart the session.
#[test]
fn watermark_of_the_snapshot_in_transfer_causes_no_resync() {
    let mut world = tuned(archive_and_replay_node(), |knobs| knobs.bandwidth_kib = 12);
    world.start(0);
    world.publish_large(0, 0, 20, 1_000);
    world.run_for(SEC);
    world.start(1);
    assert!(world.run_while(SEC, |world| sessions_begun(world, 1, 0) == 0));
    world.send_watermark(0, 1, |_| {});
    assert!(world.run_while(10 * SEC, |world| synced(world, 1).is_empty()));
    no_violation(&world);
    assert_eq!(sessions_begun(&world, 1, 0), 1);
}

/// `GOS-8`: nor must one of a drained snapshot, even if the replay node's own state never equals
/// it.
#[test]
fn watermark_of_a_drained_snapshot_causes_no_resync() {
    let mut world = world(archive_and_replay_node());
    fill_replay_node(&mut world);
    // With a gap in the chain, the archive has two tips and the replay node one.
    world.deliver(0, chain(&world, AUTHOR, OLD, 3).into_iter().step_by(2));
    world.run_for(10 * SEC);
    assert!(world.disagreement(&[0, 1], 0).is_some());
    let before = world.now();
    world.send_watermark(0, 1, |_| {});
    world.run_for(5 * SEC);
    no_violation(&world);
    assert_eq!(phase(&world, 1), Some(TopicPhase::Synced));
    assert_eq!(sessions_begun(&world, 1, before), 0);
}

/// `POL-5`: the only archive finds a gap that its replay node cannot fill. Gossip fills it later.
#[test]
fn archive_is_complete_again_after_gossip_fills_a_gap() {
    let mut world = world(archive_and_replay_node());
    fill_replay_node(&mut world);
    world.trust(0, 0, 1, Some((10, Role::Replay)));
    world.run_for(SEC);
    let mut entries = chain(&world, AUTHOR, RECENT, 2);
    world.deliver(0, entries.pop());
    assert!(world.run_while(SEC, |world| phase(world, 0) != Some(TopicPhase::Behind)));
    world.run_for(5 * SEC);
    world.deliver(0, entries);
    reaches(&mut world, 0, 22, 10 * SEC);
    assert_eq!(vouchers(&world, 0).last(), Some(&world.node_id(0)));
}

fn archive_and_replay_node() -> Vec<NodeSpec> {
    vec![NodeSpec::archive(), NodeSpec::replay(4)]
}

/// Runs archive 0 and replay node 1 until [`RECENT`]. By then the replay node has pruned.
fn fill_replay_node(world: &mut World) {
    world.start(0);
    world.start(1);
    world.run_for(SEC);
    publish_twenty(world);
    world.run_until(10 * SEC);
    assert!(!world.state(1, 0).expect("it runs").coverage.is_complete());
}

/// Distinct timestamps let a replay node put its floor between the entries.
fn publish_twenty(world: &mut World) {
    for _ in 0..20 {
        world.publish(0, 0, 1);
        world.run_for(5 * MS);
    }
}

/// The start of an author's chain. Two calls with different times make a fork.
fn chain(world: &World, key: u64, time: u64, len: u64) -> Vec<Verified<Entry>> {
    let mut chain = Chain::in_topic(key, world.topic(0));
    (0..len)
        .map(|n| chain.at(time + n).next(b"entry"))
        .collect()
}

fn grant(world: &mut World) {
    let node = secret(AUTHOR).node_id();
    let rank = 200;
    let role = Role::Peer;
    world.publish_control(0, 0, &Control::Grant { node, rank, role });
}

fn revoke(world: &mut World) {
    let node = secret(AUTHOR).node_id();
    world.publish_control(0, 0, &Control::Revoke { node, last: None });
}

/// `POL-214`: a wall clock that jumps during the wait for a provider does not prolong it.
#[test]
fn a_clock_jump_does_not_put_off_the_failure() {
    let mut world = world(vec![NodeSpec::archive(), NodeSpec::peer()]);
    start_all(&mut world);
    world.publish(0, 0, 1);
    world.run_for(10 * SEC);
    world.stop(0);
    for _ in 0..3 {
        world.run_for(3 * SEC);
        let node = 1;
        let by_ms = 86_400_000;
        world.act(&Action::WallJump { node, by_ms });
    }
    no_violation(&world);
    assert!(has_emitted(&world, 1, |event| matches!(
        event,
        SyncEvent::HistorySyncFailed { .. }
    )));
}

/// `CMP-44`: a node serves a session from a snapshot with a commit that it has not been told of yet.
/// Covering the client's checkpoint then would prove an entry that no watcher has.
#[test]
fn complete_until_does_not_run_ahead_of_watchers() {
    let mut unreported = 0;
    for seed in 0..24 {
        let specs = vec![
            NodeSpec::archive().trusting(1, 100, Role::Archive),
            NodeSpec::archive(),
        ];
        let mut world = seeded(seed, specs, &[0], |knobs| {
            knobs.report_ms = 1_500;
        });
        start_all(&mut world);
        world.run_for(20 * SEC);
        world.publish(0, 0, 1);
        assert!(world.run_while(10 * SEC, |world| {
            world.read_log(1, 0, Lsn::START).is_empty()
        }));
        let restart = world.now();
        world.stop(0);
        world.start(0);
        assert!(world.run_while(10 * SEC, |world| sessions_begun(world, 0, restart) == 0));
        let is_reported = has_emitted(&world, 1, |event| {
            matches!(event, SyncEvent::Appended { .. })
        });
        unreported += u32::from(!is_reported);
        world.run_for(10 * SEC);
        no_violation(&world);
    }
    assert!(
        unreported > 0,
        "no session was served between a commit and its report"
    );
}
