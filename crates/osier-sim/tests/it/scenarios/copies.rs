//! Three archives that come and go, and learn of each other in different orders.

use osier_core::{Role, limit::CHECKPOINT_TIPS_MAX, testing::Chain};
use osier_sim::{Action, MS, NodeSpec, SEC, World};
use osier_status::{SyncEvent, TopicPhase};

use super::support::{joined_through, no_violation, phase, start_all};

/// They trust each other, and are in sync.
fn three_archives() -> World {
    let spec_of = |node: usize| {
        let others = (0..3).filter(|other| *other != node);
        others.fold(NodeSpec::archive(), |spec, other| {
            spec.trusting(other, 100, Role::Archive)
        })
    };
    let mut world = joined_through(&[0, 1, 2], (0..3).map(spec_of).collect());
    start_all(&mut world);
    world.publish(0, 0, 3);
    world.run_for(20 * SEC);
    world
}

fn start_until_connected(world: &mut World, node: usize) {
    world.start(node);
    let id = world.node_id(node);
    let is_connected = world.run_while(5 * SEC, |world| {
        let providers = world.state(0, 0).expect("it runs").providers;
        !providers
            .iter()
            .any(|other| other.node == id && other.connected)
    });
    assert!(is_connected);
}

/// `POL-214`: an announcement starts a wait, and then the last provider's link times out.
#[test]
fn one_wait_for_providers_does_not_follow_another() {
    for pause_ms in (5_000..9_000).step_by(500) {
        let mut world = three_archives();
        world.stop(1);
        world.stop(2);
        world.run_for(20 * SEC);
        start_until_connected(&mut world, 1);
        world.suspend(1, 60 * SEC);
        world.run_for(pause_ms * MS);
        start_until_connected(&mut world, 2);
        // Gossip only announces an entry of this size.
        world.publish_large(2, 0, 1, 10_000);
        world.run_for(15 * MS);
        world.stop(2);
        world.run_for(20 * SEC);
        no_violation(&world);
        assert_eq!(phase(&world, 0), Some(TopicPhase::Failed));
        let events = world.events(0, 0);
        let last = |is_meant: fn(&SyncEvent) -> bool| {
            events.iter().rfind(|(_, event)| is_meant(event)).unwrap().0
        };
        let behind = last(|event| matches!(event, SyncEvent::Behind { .. }));
        let failed = last(|event| matches!(event, SyncEvent::HistorySyncFailed { .. }));
        assert!(failed - behind <= 5 * SEC, "after a pause of {pause_ms} ms");
    }
}

/// Gives a node more new tips than its checkpoints can list.
fn take_from_many_authors(world: &mut World, node: usize, first_key: u64, more: usize) {
    let topic = world.topic(0);
    let keys = (first_key..).take(CHECKPOINT_TIPS_MAX + more);
    world.deliver(
        node,
        keys.map(|key| Chain::in_topic(key, topic).next(b"hello")),
    );
}

/// `CMP-222`: each of two archives has met another copy of the third, whose clock is a day ahead.
#[test]
fn copies_that_were_heard_in_opposite_order_raise_no_alarm() {
    for (first, second) in [(0, 1), (1, 0)] {
        let mut world = three_archives();
        world.act(&Action::WallJump {
            node: 2,
            by_ms: 86_400_000,
        });
        world.run_for(10 * SEC);
        world.partition(&[second], &[first, 2]);
        world.run_for(20 * SEC);
        world.act(&Action::BackUp { node: 2 });
        take_from_many_authors(&mut world, 2, 10_000, 20);
        world.run_for(10 * SEC);
        world.stop(2);
        world.roll_back(2);
        world.partition(&[first], &[2]);
        world.reconnect(&[second], &[2]);
        world.start(2);
        take_from_many_authors(&mut world, 2, 20_000, 10);
        world.run_for(20 * SEC);
        world.stop(2);
        world.run_for(5 * SEC);
        world.reconnect(&[first], &[second]);
        world.run_for(120 * SEC);
        // Each must be able to go on alone, without the other's word.
        world.stop(second);
        world.run_for(20 * SEC);
        no_violation(&world);
        assert_eq!(phase(&world, first), Some(TopicPhase::Synced));
    }
}

/// `CMP-207`: an author's first entry has never reached anybody.
#[test]
fn a_gap_that_the_lost_run_had_too_raises_no_alarm() {
    let mut world = joined_through(&[0], vec![NodeSpec::archive(), NodeSpec::peer()]);
    start_all(&mut world);
    let mut author = Chain::in_topic(10_000, world.topic(0));
    author.next(b"lost");
    world.deliver(0, [author.next(b"second")]);
    world.run_for(20 * SEC);
    world.act(&Action::BackUp { node: 0 });
    world.publish(0, 0, 5);
    world.run_for(10 * SEC);
    world.stop(0);
    world.roll_back(0);
    // The archive never has just the announced state again.
    world.publish(1, 0, 1);
    world.run_for(SEC);
    world.start(0);
    world.run_for(30 * SEC);
    no_violation(&world);
    assert_eq!(world.state(0, 0).unwrap().entries, 7);
    assert_eq!(phase(&world, 0), Some(TopicPhase::Synced));
}

/// `CMP-207`: of three gaps that the lost run had, two have been filled since.
#[test]
fn gaps_that_were_filled_after_the_lost_run_raise_no_alarm() {
    let mut world = joined_through(&[0], vec![NodeSpec::archive(), NodeSpec::peer()]);
    start_all(&mut world);
    let mut author = Chain::in_topic(10_000, world.topic(0));
    let chain: Vec<_> = (0..8).map(|_| author.next(b"hello")).collect();
    world.run_for(20 * SEC);
    world.act(&Action::BackUp { node: 0 });
    world.deliver(0, [1, 3, 6, 7].map(|at| chain[at].clone()));
    world.run_for(20 * SEC);
    world.stop(0);
    world.roll_back(0);
    world.deliver(1, [2, 4, 5].map(|at| chain[at].clone()));
    world.run_for(SEC);
    world.start(0);
    world.run_for(30 * SEC);
    no_violation(&world);
    assert_eq!(world.state(0, 0).unwrap().entries, 7);
    assert_eq!(phase(&world, 0), Some(TopicPhase::Synced));
}

/// `CMP-222`: both find out from a member, and meet each other only with their new stores.
#[test]
fn two_archives_that_were_rolled_back_do_not_wait_for_each_other() {
    let specs = vec![
        NodeSpec::archive().trusting(1, 100, Role::Archive),
        NodeSpec::archive(),
        NodeSpec::peer().trusting(1, 100, Role::Archive),
    ];
    let mut world = joined_through(&[0, 1, 2], specs);
    start_all(&mut world);
    world.run_for(20 * SEC);
    for node in [0, 1] {
        world.act(&Action::BackUp { node });
    }
    world.publish(2, 0, 5);
    world.run_for(20 * SEC);
    for node in [0, 1] {
        world.crash(node);
        world.roll_back(node);
    }
    world.partition(&[0], &[1]);
    world.start(0);
    world.start(1);
    world.run_for(30 * SEC);
    world.reconnect(&[0], &[1]);
    world.run_for(120 * SEC);
    no_violation(&world);
    for node in 0..3 {
        assert_eq!(phase(&world, node), Some(TopicPhase::Synced), "n{node}");
    }
}

/// `POL-208`: the lost entries lie above the floor of node 2.
#[test]
fn an_archive_that_has_lost_entries_confirms_nothing_to_a_replay_node() {
    let specs = vec![
        NodeSpec::archive(),
        NodeSpec::replay(5),
        NodeSpec::replay(5),
    ];
    let mut world = joined_through(&[0], specs);
    let write = |world: &mut World| {
        for _ in 0..100 {
            world.publish(0, 0, 1);
            world.run_for(SEC);
        }
    };
    start_all(&mut world);
    write(&mut world);
    world.stop(2);
    world.act(&Action::BackUp { node: 0 });
    write(&mut world);
    world.stop(0);
    world.roll_back(0);
    world.start(0);
    world.run_for(30 * SEC);
    world.start(2);
    world.run_for(30 * SEC);
    assert_eq!(phase(&world, 2), Some(TopicPhase::Failed));

    world.declare_complete(0, 0);
    world.run_for(30 * SEC);
    no_violation(&world);
    assert_eq!(phase(&world, 2), Some(TopicPhase::Synced));
}

/// `CMP-20`: the member's token names a position that the copy has filled with other entries.
#[test]
fn a_token_from_before_a_rollback_is_not_taken_for_a_damaged_store() {
    let mut world = joined_through(&[0], vec![NodeSpec::archive(), NodeSpec::peer()]);
    world.start(0);
    world.run_for(SEC);
    world.act(&Action::BackUp { node: 0 });
    take_from_many_authors(&mut world, 0, 10_000, 0);
    world.run_for(SEC);
    world.start(1);
    world.run_for(10 * SEC);
    world.stop(1);
    world.stop(0);
    world.roll_back(0);
    world.start(0);
    take_from_many_authors(&mut world, 0, 20_000, 5);
    world.run_for(10 * SEC);
    world.start(1);
    world.run_for(8 * SEC);
    no_violation(&world);
    assert_eq!(phase(&world, 1), Some(TopicPhase::Synced));
    let events = format!("{:?}", world.events(1, 0));
    assert!(!events.contains("cannot read its store"), "{events}");
}

/// `STO-212`: the archive took entries while the owner was off, and its backup lacks the topic.
#[test]
fn a_backup_from_before_the_join_does_not_answer_for_the_lost_store() {
    let owner = NodeSpec::archive().trusting(1, 100, Role::Archive);
    let mut world = joined_through(&[0], vec![owner, NodeSpec::archive()]);
    world.act(&Action::BackUp { node: 1 });
    start_all(&mut world);
    world.publish(0, 0, 3);
    world.run_for(20 * SEC);
    world.stop(0);
    world.publish(1, 0, 3);
    world.run_for(5 * SEC);
    world.stop(1);
    world.restore(1);
    start_all(&mut world);
    world.run_for(30 * SEC);
    no_violation(&world);
    assert_eq!(phase(&world, 0), Some(TopicPhase::Failed));
}

/// The third has noticed a rollback, and taken a new store id. Its backup has the old id, and every entry.
fn three_archives_after_a_renewal() -> World {
    let mut world = three_archives();
    world.act(&Action::BackUp { node: 2 });
    world.publish(2, 0, 3);
    world.run_for(10 * SEC);
    world.stop(2);
    world.roll_back(2);
    world.start(2);
    world.run_for(30 * SEC);
    assert_eq!(phase(&world, 2), Some(TopicPhase::Synced));
    world
}

/// `STO-212`: the copy lacks nothing, but the store that has replaced it lists it.
#[test]
fn a_copy_from_before_a_renewal_is_not_away_for_good() {
    let mut world = three_archives_after_a_renewal();
    world.stop(2);
    world.roll_back(2);
    world.start(2);
    world.run_for(30 * SEC);
    world.publish(0, 0, 1);
    world.run_for(120 * SEC);
    no_violation(&world);
    for node in 0..3 {
        let synced = world.state(node, 0).unwrap().synced.expect("it is synced");
        assert_eq!(synced.away, [], "n{node}");
    }
}

/// `CMP-222`: the first rollback renews the store id, and no other archive watches the second.
#[test]
fn a_second_rollback_to_a_copy_that_was_never_complete_raises_no_alarm() {
    let owner = NodeSpec::archive().trusting(1, 100, Role::Archive);
    let mut world = joined_through(&[0], vec![owner, NodeSpec::archive()]);
    world.start(1);
    world.run_for(10 * SEC);
    world.act(&Action::BackUp { node: 1 });
    world.start(0);
    world.publish(0, 0, 3);
    world.run_for(30 * SEC);
    for rollback in 1..=2 {
        world.publish(1, 0, 3);
        world.run_for(10 * SEC);
        world.stop(0);
        world.stop(1);
        world.roll_back(1);
        world.act(&Action::BackUp { node: 1 });
        start_all(&mut world);
        world.run_for(60 * SEC);
        no_violation(&world);
        let phases = [0, 1].map(|node| phase(&world, node));
        assert_eq!(phases, [Some(TopicPhase::Synced); 2], "rollback {rollback}");
    }
}

/// `POL-205`: the second archive is off meanwhile, and knows only the store from before the rollback.
#[test]
fn a_restore_does_not_hide_behind_an_earlier_rollback() {
    let specs = vec![
        NodeSpec::archive().trusting(1, 100, Role::Archive),
        NodeSpec::archive(),
        NodeSpec::peer(),
    ];
    let mut world = joined_through(&[0, 1], specs);
    start_all(&mut world);
    world.publish(0, 0, 3);
    world.run_for(20 * SEC);
    world.act(&Action::BackUp { node: 0 });
    world.stop(1);
    world.run_for(20 * SEC);
    world.publish(0, 0, 3);
    world.run_for(10 * SEC);
    world.stop(0);
    world.roll_back(0);
    world.start(0);
    world.run_for(30 * SEC);
    world.stop(2);
    world.stop(0);
    world.act(&Action::BackUp { node: 0 });
    world.start(0);
    world.publish(0, 0, 3);
    world.run_for(10 * SEC);
    world.stop(0);
    world.restore(0);
    world.start(0);
    world.start(1);
    world.run_for(60 * SEC);
    no_violation(&world);
    assert_eq!(phase(&world, 1), Some(TopicPhase::Failed));
}

/// `POL-207`: the member's last session ended while the second archive was still trusted.
#[test]
fn an_archive_that_has_lost_trust_is_not_away() {
    let specs = vec![
        NodeSpec::archive().trusting(1, 100, Role::Archive),
        NodeSpec::archive(),
        NodeSpec::peer().trusting(1, 100, Role::Archive),
    ];
    let mut world = joined_through(&[0, 1], specs);
    world.start(0);
    world.start(1);
    world.publish(0, 0, 3);
    world.run_for(20 * SEC);
    world.stop(1);
    world.run_for(20 * SEC);
    world.start(2);
    world.run_for(20 * SEC);
    let away = |world: &World| world.state(2, 0).unwrap().synced.unwrap().away.len();
    assert_eq!(away(&world), 1);
    world.trust(0, 0, 1, None);
    world.trust(2, 0, 1, None);
    world.run_for(SEC);
    no_violation(&world);
    assert_eq!(away(&world), 0);
}
