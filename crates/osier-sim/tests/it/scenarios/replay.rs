//! A replay node downloads little more than it keeps (`SES-30`, `SES-31`, `SES-32`).

use osier_core::{Control, Kind, Role, testing::Chain};
use osier_sim::{MS, NodeSpec, SEC, World};
use osier_status::TopicPhase;

use super::support::{entries, joined_through, no_violation, phase, sessions_begun, tuned, world};

const KEPT: u64 = 100;
const REPLAY: usize = 1;

/// What a sync may bring: a survey is precise to a few spans of 32 entries.
const RECEIVED_MAX: u64 = 2 * KEPT;

fn write(world: &mut World, node: usize, entries: u64) {
    for _ in 0..entries / 10 {
        world.publish(node, 0, 10);
        world.run_for(20 * MS);
    }
}

fn grant(world: &mut World, node: usize) {
    let control = Control::Grant {
        node: world.node_id(node),
        rank: 200,
        role: Role::Peer,
    };
    world.publish_control(0, 0, &control);
}

fn received(world: &World) -> u64 {
    let senders = 0..world.node_count();
    senders.map(|from| world.entries_sent(from, REPLAY)).sum()
}

/// `TML-17`: the last batch of an import is smaller than the node's size, and the one before it far larger.
#[test]
fn after_an_import_a_replay_node_keeps_about_its_size() {
    let mut world = world(vec![NodeSpec::archive(), NodeSpec::replay(1_000)]);
    world.start(0);
    for batch in [1_772, 1_772, 347] {
        world.publish(0, 0, batch);
        world.run_for(SEC);
    }
    world.start(REPLAY);
    world.run_for(30 * SEC);
    no_violation(&world);
    let (kept, received) = (entries(&world, REPLAY), received(&world));
    assert!(
        (1_000..1_200).contains(&kept) && received < 1_300,
        "{kept} of {received}"
    );
}

/// Expects the replay node to reach the archive's state, and to stay there. Returns what it received
/// meanwhile.
fn catch_up(world: &mut World) -> u64 {
    let before = received(world);
    let is_in_sync = |world: &World| {
        let state = |node| world.state(node, 0).map(|state| state.state_hash);
        phase(world, REPLAY) == Some(TopicPhase::Synced) && state(REPLAY) == state(0)
    };
    assert!(world.run_while(30 * SEC, |world| !is_in_sync(world)));
    world.run_for(200 * SEC);
    no_violation(world);
    assert!(is_in_sync(world));
    assert!(entries(world, REPLAY) >= KEPT);
    received(world) - before
}

fn archive_and_replay_node() -> World {
    let mut world = world(vec![NodeSpec::archive(), NodeSpec::replay(KEPT)]);
    world.start(0);
    world
}

#[test]
fn a_new_replay_node_fetches_only_what_it_keeps() {
    let mut world = archive_and_replay_node();
    write(&mut world, 0, 5_000);
    world.start(REPLAY);
    let received = catch_up(&mut world);
    assert!(received <= RECEIVED_MAX, "{received}");
}

#[test]
fn a_small_topic_is_fetched_in_one_session() {
    let mut world = archive_and_replay_node();
    write(&mut world, 0, KEPT + 20);
    world.start(REPLAY);
    world.run_for(5 * SEC);
    assert_eq!(phase(&world, REPLAY), Some(TopicPhase::Synced));
    assert_eq!(sessions_begun(&world, REPLAY, 0), 1);
}

/// After a start, a node does not know that its own entries are replicated (`STO-225`).
#[test]
fn a_replay_node_that_has_written_skips_its_absence() {
    for before in [20, 500] {
        let mut world = archive_and_replay_node();
        write(&mut world, 0, before);
        world.start(REPLAY);
        world.run_for(5 * SEC);
        write(&mut world, REPLAY, 20);
        world.run_for(5 * SEC);
        world.stop(REPLAY);
        write(&mut world, 0, 3_000);
        world.start(REPLAY);
        let received = catch_up(&mut world);
        assert!(received <= RECEIVED_MAX, "after {before}: {received}");
    }
}

/// `STO-225`.
#[test]
fn an_own_entry_that_the_archive_lacks_is_not_skipped() {
    let mut world = archive_and_replay_node();
    write(&mut world, 0, 500);
    world.start(REPLAY);
    catch_up(&mut world);
    world.partition(&[0], &[REPLAY]);
    write(&mut world, REPLAY, 10);
    world.stop(REPLAY);
    world.reconnect(&[0], &[REPLAY]);
    write(&mut world, 0, 1_000);
    world.start(REPLAY);
    catch_up(&mut world);
    assert_eq!(entries(&world, 0), 1_510);
}

/// The archive trusts the replay node, so it asks at once. The light node waits to ask a member.
#[test]
fn an_archive_does_not_upload_its_history() {
    let archive = NodeSpec::archive().trusting(REPLAY, 5, Role::Replay);
    for before in [0, 500] {
        let mut world = world(vec![archive.clone(), NodeSpec::replay(KEPT)]);
        world.start(0);
        write(&mut world, 0, before);
        world.start(REPLAY);
        world.run_for(5 * SEC);
        world.partition(&[0], &[REPLAY]);
        write(&mut world, 0, 3_000);
        world.stop(0);
        world.run_for(300 * SEC);
        world.reconnect(&[0], &[REPLAY]);
        world.start(0);
        let received = catch_up(&mut world);
        assert!(received <= RECEIVED_MAX, "after {before}: {received}");
    }
}

/// The grants are older than anything that the node keeps, and so is one author's last entry.
#[test]
fn a_replay_node_gets_the_grants_and_the_tips() {
    let specs = vec![
        NodeSpec::archive(),
        NodeSpec::replay(KEPT),
        NodeSpec::peer(),
        NodeSpec::peer(),
    ];
    let mut world = tuned(specs, |knobs| knobs.granted = 1);
    world.start(0);
    for (writer, entries) in [(2, 100), (3, 2_000)] {
        grant(&mut world, writer);
        world.start(writer);
        world.run_for(5 * SEC);
        write(&mut world, writer, entries);
        world.run_for(5 * SEC);
        world.stop(writer);
    }
    assert_eq!(entries(&world, 0), 2_102);
    world.start(REPLAY);
    let received = catch_up(&mut world);
    assert!(received <= RECEIVED_MAX, "{received}");
}

/// `CMP-209`: the node fetches an entry without its text, and prunes it at once.
#[test]
fn pruning_an_entry_without_text_starts_no_loop_of_sessions() {
    let mut world = archive_and_replay_node();
    write(&mut world, 0, KEPT + 40);
    world.drop_text(0, 0);
    world.start(REPLAY);
    world.run_for(10 * SEC);
    assert_eq!(phase(&world, REPLAY), Some(TopicPhase::Synced));
    assert!(sessions_begun(&world, REPLAY, 0) <= 2);
}

/// `SES-209`.
#[test]
fn too_many_authors_for_heads_cost_only_their_tips_and_hide_no_retraction() {
    const AUTHORS: u64 = 4_200;
    let mut world = world(vec![NodeSpec::archive(), NodeSpec::replay(KEPT)]);
    let start = world.wall(0).as_millis() - 1_000_000;
    let mut history = Vec::new();
    for author in 0..AUTHORS {
        let mut chain = Chain::in_topic(10_000 + author, world.topic(0));
        history
            .extend((0..2).map(|round| chain.at(start + round * AUTHORS + author).next(b"text")));
    }
    let tip = history[1].hash();
    world.preload(0, history);
    world.start(0);
    write(&mut world, 0, 500);
    world.start(REPLAY);
    let received = catch_up(&mut world);
    assert!(received <= AUTHORS + RECEIVED_MAX, "{received}");

    assert!(world.has_text(REPLAY, world.topic(0), &tip));
    world.stop(REPLAY);
    world.retract(0, 0, tip);
    write(&mut world, 0, 1_000);
    world.start(REPLAY);
    catch_up(&mut world);
    assert!(!world.has_text(REPLAY, world.topic(0), &tip));
}

/// The newest entries are all tips, so the first fetch has nothing to prune.
#[test]
fn many_visitors_who_write_once_cause_no_download_of_the_history() {
    const VISITORS: u64 = 1_000;
    let mut world = world(vec![NodeSpec::archive(), NodeSpec::replay(KEPT)]);
    let start = world.wall(0).as_millis() - 1_000_000;
    let mut regular = Chain::in_topic(9_999, world.topic(0));
    let mut history: Vec<_> = (0..8_000)
        .map(|n| regular.at(start + n).next(b"old"))
        .collect();
    for visitor in 0..VISITORS {
        let mut chain = Chain::in_topic(10_000 + visitor, world.topic(0));
        history.push(chain.at(start + 8_000 + visitor).next(b"hello"));
    }
    world.preload(0, history);
    world.start(0);
    world.start(REPLAY);
    let received = catch_up(&mut world);
    assert!(received <= 4 * VISITORS, "{received}");
}

/// `STO-12`, `SES-209`.
#[test]
fn moderation_records_outlast_the_floor_and_reach_a_newcomer() {
    let mut world = world(vec![NodeSpec::archive(), NodeSpec::replay(KEPT)]);
    let mut moderator = Chain::in_topic(9_999, world.topic(0));
    moderator.at(world.wall(0).as_millis() - 1_000_000);
    let record = moderator.next_of(Kind::MODERATION, vec!["a ban".into()]);
    let hash = record.hash();
    let later = [(); 2].map(|()| moderator.next(b"text"));
    world.preload(0, [record].into_iter().chain(later).collect());
    world.start(0);
    write(&mut world, 0, 2_000);
    world.start(REPLAY);
    let received = catch_up(&mut world);
    assert!(received <= RECEIVED_MAX, "{received}");
    write(&mut world, 0, 500);
    catch_up(&mut world);
    assert!(world.has_text(REPLAY, world.topic(0), &hash));
}

/// `POL-209`: entries of one moment are pruned together, which leaves only the last one, below the floor.
#[test]
fn a_member_stays_synced_by_a_replay_node_that_has_nothing_above_its_floor() {
    const MEMBER: usize = 2;
    let member = NodeSpec::peer().trusting(REPLAY, 10, Role::Replay);
    let specs = vec![NodeSpec::archive(), NodeSpec::replay(5), member];
    let mut world = joined_through(&[0, REPLAY], specs);
    world.start(0);
    world.publish(0, 0, 50);
    world.start(REPLAY);
    world.run_for(70 * SEC);
    assert_eq!(entries(&world, REPLAY), 1);
    world.stop(0);
    world.start(MEMBER);
    world.run_for(60 * SEC);
    no_violation(&world);
    assert_eq!(phase(&world, MEMBER), Some(TopicPhase::Synced));
}
