//! Providers that restart, never end, disagree, or keep only the newest (`POL-5`, `POL-209`).

use osier_core::{Coverage, Role, testing::Chain};
use osier_sim::{Action, Knobs, Lie, MS, NodeSpec, SEC, World};
use osier_status::{Convergence, SyncEvent, TopicPhase};
use osier_sync::Rule;

use super::support::{
    alone_with_liar, coverages, entries, has_degraded, has_emitted, no_violation, phase, reaches,
    sessions_begun, start_all, synced, tuned, vouchers, with_liar, world,
};

/// A link on which a few hundred kilobytes take seconds.
pub(crate) fn slow(knobs: &mut Knobs) {
    knobs.bandwidth_kib = 300;
    knobs.window_kib = 64;
}

/// The client keeps what arrived, reports the failure and gets the rest after the restart.
#[test]
fn provider_restarts_mid_stream() {
    let mut world = tuned(vec![NodeSpec::archive(), NodeSpec::peer()], slow);
    world.start(0);
    world.publish_large(0, 0, 100, 20_000);
    world.start(1);
    world.run_while(60 * SEC, |world| world.stored_count(1, 0) < 30);
    let before = world.stored_count(1, 0);
    assert!((30..90).contains(&before), "{before}");
    world.stop(0);
    world.run_for(SEC);
    assert!(has_degraded(&world, 1, 0), "it is told at once");
    assert_eq!(synced(&world, 1), []);
    world.start(0);
    reaches(&mut world, 1, 100, 60 * SEC);
    assert_eq!(world.duplicates_received(1), 0);
}

/// Endless fabricated entries count as progress but never complete. Memory does not grow with the
/// announced size.
#[test]
fn never_ending_stream() {
    let mut world = alone_with_liar(Lie::NeverEnds, |_| {});
    world.run_for(60 * SEC);
    no_violation(&world);
    assert_eq!(synced(&world, 1), []);
    let events = world.events(1, 0);
    let last = events.iter().rev().find_map(|(at, event)| match event {
        SyncEvent::Progress { .. } => Some(*at),
        _ => None,
    });
    assert!(last.is_some_and(|at| world.now() - at < SEC), "{last:?}");
    assert_eq!(phase(&world, 1), Some(TopicPhase::Syncing));
}

/// POL-218: an endless or dripping stream does not block an honest provider. What an archive has
/// announced counts for as long as it is trusted (`POL-5`).
#[test]
#[ignore = "takes long"]
fn an_endless_stream_does_not_block_other_providers() {
    for lie in [Lie::NeverEnds, Lie::Drips] {
        let mut world = with_liar(lie);
        world.publish(0, 0, 11_970);
        reaches(&mut world, 1, 12_000, 20 * SEC);
        world.start(2);
        if lie == Lie::NeverEnds {
            assert!(world.run_while(60 * SEC, |world| world.stored_count(2, 0) < 12_000));
            world.run_for(20 * SEC);
            assert_eq!(vouchers(&world, 2), []);
            world.trust(2, 0, 1, None);
        }
        let done = world.run_while(60 * SEC, |world| vouchers(world, 2).is_empty());
        assert!(world.entries_sent(0, 2) > 11_000 || lie == Lie::NeverEnds);
        no_violation(&world);
        assert!(done, "{lie:?}: {:?}", world.state(2, 0));
    }
}

/// Owner and archive with a history each, and a joiner with a rule that asks for agreement. Node 1
/// hides an author, which nobody but another provider can tell.
fn disagreeing(archives: usize, liar_rank: u16) -> World {
    let mut joiner = NodeSpec::peer().trusting(0, 20, Role::Archive);
    let mut specs = vec![NodeSpec::archive()];
    for node in 1..archives {
        let rank = if node == 1 { liar_rank } else { 30 };
        joiner = joiner.trusting(node, rank, Role::Archive);
        let archive = NodeSpec::archive().trusting(0, 10, Role::Archive);
        specs.push(if node == 1 {
            archive.lying(Lie::HidesAuthor)
        } else {
            archive
        });
    }
    joiner.rule = Rule::StrictMajority;
    specs.push(joiner);
    let mut world = world(specs);
    for node in 0..archives {
        world.start(node);
    }
    world.run_for(3 * SEC);
    for node in 0..archives {
        world.publish(node, 0, 10);
    }
    for node in 0..archives {
        reaches(&mut world, node, 10 * archives as u64, 20 * SEC);
    }
    world.drop_gossip(archives, true);
    world.start(archives);
    world
}

/// POL-211: a divergence is compared again when either side changes, and not before.
#[test]
fn divergence_is_rechecked_when_either_side_changes() {
    for is_local in [true, false] {
        let mut world = disagreeing(2, 10);
        world.run_for(20 * SEC);
        // Sessions opened by the archives would hide a missing recheck.
        world.drop_gossip(0, true);
        world.drop_gossip(1, true);
        let before = world.now();
        world.run_for(2 * SEC);
        assert_eq!(phase(&world, 2), Some(TopicPhase::Diverged));
        assert_eq!(sessions_begun(&world, 2, before), 0);
        if is_local {
            world.deliver(2, [Chain::in_topic(77, world.topic(0)).next(b"new")]);
        } else {
            world.send_watermark(1, 2, |_| {});
        }
        world.run_for(3 * SEC);
        no_violation(&world);
        assert!(sessions_begun(&world, 2, before) > 0, "local: {is_local}");
    }
}

#[test]
fn two_providers_disagree() {
    let mut world = disagreeing(2, 10);
    world.run_for(20 * SEC);
    no_violation(&world);
    assert_eq!(phase(&world, 2), Some(TopicPhase::Diverged));
    assert_eq!(synced(&world, 2), [], "one of two is no majority");
    let camps = world.state(2, 0).expect("it runs").camps;
    let members: Vec<_> = camps.into_iter().map(|(_, members)| members).collect();
    assert_eq!(members, [vec![world.node_id(1)], vec![world.node_id(0)]]);
    assert_eq!(entries(&world, 2), 20, "what either holds is here");
}

/// The majority is followed, and the best-ranked one is named as the one that differs.
#[test]
fn majority_disagrees_with_the_best_rank() {
    let mut world = disagreeing(3, 10);
    reaches(&mut world, 3, 30, 30 * SEC);
    world.run_for(10 * SEC);
    no_violation(&world);
    let liar = world.node_id(1);
    let said = synced(&world, 3);
    assert!(
        said.iter()
            .all(|(_, said)| said.provider != liar && said.entries == 30)
    );
    let (_, last) = said.last().expect("it is synced");
    assert_eq!(last.convergence, Convergence::Diverged);
    let camps = world.state(3, 0).expect("it runs").camps;
    assert!(
        camps.iter().any(|(_, members)| *members == [liar]),
        "{camps:?}"
    );
}

/// A replay node that joined late and a joiner that knows both it and the owner.
fn with_replay_node() -> World {
    let joiner = NodeSpec::peer()
        .trusting(1, 20, Role::Replay)
        .trusting(0, 10, Role::Archive);
    let replay_node = NodeSpec::replay(10).trusting(0, 10, Role::Archive);
    let mut world = world(vec![NodeSpec::archive(), replay_node, joiner]);
    world.start(0);
    for _ in 0..40 {
        world.publish(0, 0, 1);
        world.run_for(5 * MS);
    }
    world.start(1);
    world.run_for(10 * SEC);
    world
}

#[test]
fn replay_only() {
    let mut world = with_replay_node();
    world.stop(0);
    world.start(2);
    world.run_for(30 * SEC);
    no_violation(&world);
    let said = coverages(&world, 2);
    assert!(
        !said.is_empty(),
        "a replay node's word counts when nobody has more"
    );
    assert!(!said.iter().any(Coverage::is_complete));
    assert!(has_emitted(&world, 2, |event| matches!(
        event,
        SyncEvent::HistoryTruncated { .. }
    )));
}

/// After the archive dies, the replay node's coverage connects to what the joiner already holds.
#[test]
fn archive_dies_replay_remains() {
    let mut world = with_replay_node();
    world.start(2);
    reaches(&mut world, 2, 40, 20 * SEC);
    world.run_for(2 * SEC);
    world.crash(0);
    world.publish(1, 0, 3);
    let replay_node = world.node_id(1);
    let by_replay_node = |world: &World| vouchers(world, 2).last() == Some(&replay_node);
    let done = world.run_while(60 * SEC, |world| !by_replay_node(world));
    no_violation(&world);
    assert!(done, "{:?}", world.state(2, 0));
    reaches(&mut world, 2, 43, SEC);
    assert!(
        !coverages(&world, 2)
            .last()
            .is_some_and(Coverage::is_complete)
    );
    assert!(has_emitted(&world, 2, |event| matches!(
        event,
        SyncEvent::ProviderDown { .. }
    )));
}

/// One round trip, no entry, few bytes.
#[test]
fn equal_topic() {
    let mut world = world(vec![NodeSpec::archive(), NodeSpec::peer()]);
    start_all(&mut world);
    world.publish(0, 0, 500);
    reaches(&mut world, 1, 500, 10 * SEC);
    world.stop(1);
    let before = (world.bytes_sent(0, 1), world.entries_sent(0, 1));
    world.start(1);
    reaches(&mut world, 1, 500, 5 * SEC);
    assert_eq!(world.entries_sent(0, 1), before.1);
    let bytes = world.bytes_sent(0, 1) - before.0;
    assert!(bytes < 4_096, "{bytes}");
}

/// Pruning does not affect a session's snapshot or its reported floor (`SES-204`).
#[test]
fn pruning_during_a_session() {
    let replay_node = NodeSpec::replay(40).trusting(0, 10, Role::Archive);
    let joiner = NodeSpec::peer().trusting(1, 20, Role::Replay);
    let mut world = tuned(vec![NodeSpec::archive(), replay_node, joiner], slow);
    world.start(0);
    world.start(1);
    for _ in 0..10 {
        world.publish_large(0, 0, 6, 20_000);
        world.run_for(20 * MS);
    }
    world.run_for(20 * SEC);
    assert_eq!(world.stored_count(1, 0), 60);
    world.stop(0);
    world.drop_gossip(2, true);
    world.start(2);
    // Waiting for the absent owner would leave time for a second session.
    world.trust(2, 0, 0, None);
    world.run_while(30 * SEC, |world| world.entries_sent(1, 2) < 10);
    let half_way = world.entries_sent(1, 2);
    let before = world.state(1, 0).expect("it runs").coverage;
    world.publish(1, 0, 30);
    world.run_for(200 * MS);
    assert!((10..35).contains(&half_way), "{half_way}");
    assert_ne!(
        world.state(1, 0).expect("it runs").coverage,
        before,
        "it has dropped"
    );
    let done = world.run_while(60 * SEC, |world| synced(world, 2).is_empty());
    no_violation(&world);
    assert!(done, "{:?}", world.state(2, 0));
    assert!(!has_degraded(&world, 2, 1), "nobody is blamed");
    assert_eq!(synced(&world, 2)[0].1.coverage, before);
}

/// Links to nonexistent entries are listed as the same holes everywhere and block nothing.
#[test]
fn author_with_a_dep_or_prev_that_never_existed() {
    let specs = vec![NodeSpec::archive(), NodeSpec::peer(), NodeSpec::peer()];
    let mut world = tuned(specs, |knobs| {
        knobs.inventors = 1;
        knobs.bad_signers = 1;
    });
    world.start(0);
    world.start(1);
    world.run_for(3 * SEC);
    world.add_hostile_authors();
    for to in [0, 1, 0, 1] {
        for author in [0, 1] {
            world.act(&Action::Hostile { author, to });
        }
        world.run_for(SEC);
    }
    world.publish(0, 0, 3);
    world.start(2);
    let held = entries(&world, 0);
    assert!(held > 3);
    reaches(&mut world, 2, held, 30 * SEC);
    let holes = |node| world.state(node, 0).map(|state| state.holes);
    assert!(holes(0) > Some(0));
    assert_eq!(holes(0), holes(2));
    let (_, said) = synced(&world, 2).pop().expect("it is synced");
    assert_eq!(Some(said.dangling), holes(2));
}

/// POL-211: a write between two sessions is not a divergence.
#[test]
fn writes_during_a_join_are_no_disagreement() {
    for rule in [Rule::StrictMajority, Rule::StorageFirst] {
        let archive = || NodeSpec::archive().trusting(0, 10, Role::Archive);
        let mut joiner =
            NodeSpec::peer()
                .trusting(1, 20, Role::Archive)
                .trusting(2, 30, Role::Archive);
        joiner.rule = rule;
        let specs = vec![NodeSpec::archive(), archive(), archive(), joiner];
        let mut world = tuned(specs, |knobs| knobs.delay_ms = 60);
        for node in 0..3 {
            world.start(node);
        }
        world.publish(0, 0, 20);
        world.run_for(5 * SEC);
        world.start(3);
        for _ in 0..40 {
            world.publish(0, 0, 1);
            world.run_for(50 * MS);
        }
        reaches(&mut world, 3, 60, 20 * SEC);
        world.run_for(20 * SEC);
        no_violation(&world);
        let state = world.state(3, 0).expect("it runs");
        let agreed = state.synced.map(|said| said.convergence);
        assert_eq!(agreed, Some(Convergence::Converged { with: 3 }), "{rule}");
        assert_eq!(state.camps, []);
    }
}
