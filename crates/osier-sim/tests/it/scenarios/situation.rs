//! Ordinary situations in which inferring "complete" goes wrong (`POL-5`). Each has a counterpart
//! with real processes in `tests/it/sync/situation.rs`.

use std::assert_matches;

use osier_core::{Control, Coverage, Role};
use osier_policy::Rank;
use osier_sim::{Action, MS, NodeSpec, SEC, World};
use osier_status::{NextStep, Synced, TopicPhase};

use super::support::{entries, made, no_violation, phase, reaches, start_all, synced};

const OWNER: usize = 0;
const ARCHIVE: usize = 1;
const MEMBER: usize = 2;
const JOINER: usize = 3;

/// An owner, a second archive and two members.
fn four_nodes(buckets: u64) -> World {
    in_ticket(&[OWNER, ARCHIVE, MEMBER], buckets)
}

fn in_ticket(bootstrap: &[usize], buckets: u64) -> World {
    let archive = NodeSpec::archive();
    let peer = NodeSpec::peer();
    let specs = vec![archive.clone(), archive, peer.clone(), peer];
    made(specs, bootstrap, |knobs| {
        knobs.buckets = buckets;
        knobs.bandwidth_kib = 200;
        knobs.window_kib = 64;
    })
}

fn grant_archive(world: &mut World) {
    let grant = Control::Grant {
        node: world.node_id(ARCHIVE),
        rank: 100,
        role: Role::Archive,
    };
    world.publish_control(OWNER, 0, &grant);
}

/// The owner and a granted archive are in sync with 101 entries.
fn two_archives() -> World {
    let mut world = four_nodes(0);
    world.start(OWNER);
    world.publish(OWNER, 0, 100);
    grant_archive(&mut world);
    world.start(ARCHIVE);
    world.run_for(20 * SEC);
    world
}

fn complete(world: &World, node: usize) -> Option<Synced> {
    no_violation(world);
    let said = world.state(node, 0)?.synced;
    said.filter(|synced| synced.coverage == Coverage::Complete)
}

fn next_step(world: &World, node: usize) -> Option<NextStep> {
    world.detail(node, 0)?.next_step
}

/// The entries that a node held each time that it said "complete" after a time.
fn completions(world: &World, node: usize, after: u64) -> Vec<u64> {
    no_violation(world);
    let said = synced(world, node).into_iter();
    let complete =
        said.filter(|(at, synced)| *at >= after && synced.coverage == Coverage::Complete);
    complete.map(|(_, synced)| synced.entries).collect()
}

/// The archive was off while the owner wrote 900 entries and then lost them. Returns when.
fn lose_what_the_archive_missed(world: &mut World, has_backup: bool) -> u64 {
    world.act(&Action::BackUp { node: OWNER });
    world.stop(ARCHIVE);
    world.publish(OWNER, 0, 900);
    world.run_for(30 * SEC);
    world.stop(OWNER);
    if has_backup {
        world.restore(OWNER);
    } else {
        world.wipe(OWNER);
    }
    let lost = world.now();
    world.start(ARCHIVE);
    world.run_for(10 * SEC);
    world.start(OWNER);
    world.start(JOINER);
    world.run_for(120 * SEC);
    lost
}

/// Situation 1.
#[test]
fn an_outdated_archive_and_an_owner_that_lost_entries_wait_for_a_person() {
    for has_backup in [false, true] {
        let mut world = two_archives();
        let lost = lose_what_the_archive_missed(&mut world, has_backup);
        for node in [OWNER, ARCHIVE, JOINER] {
            assert_eq!(completions(&world, node, lost), [0; 0], "n{node}");
            assert_eq!(phase(&world, node), Some(TopicPhase::Failed));
        }
        assert_eq!(next_step(&world, ARCHIVE), Some(NextStep::DeclareComplete));
        assert_matches!(next_step(&world, JOINER), Some(NextStep::AskArchive(_)));
        world.declare_complete(ARCHIVE, 0);
        world.run_for(10 * SEC);
        for node in [OWNER, ARCHIVE, JOINER] {
            assert!(complete(&world, node).is_some(), "n{node}");
        }
    }
}

fn write_while_the_archive_sleeps(world: &mut World) {
    world.suspend(ARCHIVE, 60 * SEC);
    world.run_for(30 * SEC);
    world.publish(OWNER, 0, 900);
    world.run_for(5 * SEC);
    world.stop(OWNER);
    world.run_for(60 * SEC);
}

/// `POL-207`. A grant with a mistyped id names such an archive.
#[test]
fn an_archive_that_never_came_is_not_away_once_it_is_revoked() {
    let mut world = four_nodes(0);
    world.start(OWNER);
    grant_archive(&mut world);
    world.run_for(30 * SEC);
    world.start(MEMBER);
    world.run_for(30 * SEC);
    assert_eq!(complete(&world, MEMBER).unwrap().away.len(), 1);
    let node = world.node_id(ARCHIVE);
    world.publish_control(OWNER, 0, &Control::Revoke { node, last: None });
    world.run_for(3 * SEC);
    assert_eq!(complete(&world, MEMBER).unwrap().away, []);
}

/// More than an archive serves to one peer at once.
const TOPICS: usize = 24;

fn many_topics_without_their_owner(bandwidth_kib: u64) -> World {
    let specs = [NodeSpec::archive(), NodeSpec::archive(), NodeSpec::peer()].map(|spec| NodeSpec {
        topics: (0..TOPICS).collect(),
        ..spec
    });
    let mut world = made(specs.to_vec(), &[OWNER, ARCHIVE], |knobs| {
        knobs.bandwidth_kib = bandwidth_kib;
    });
    for _ in 1..TOPICS {
        world.add_topic(&[OWNER, ARCHIVE]);
    }
    start_all(&mut world);
    let grant = Control::Grant {
        node: world.node_id(ARCHIVE),
        rank: 100,
        role: Role::Archive,
    };
    for topic in 0..TOPICS {
        world.publish_control(OWNER, topic, &grant);
    }
    world.run_for(60 * SEC);
    world.stop(OWNER);
    world.run_for(60 * SEC);
    world
}

/// `POL-219`.
#[test]
fn an_outage_does_not_delay_the_topics_that_a_busy_archive_puts_off() {
    let mut world = many_topics_without_their_owner(1_000);
    world.suspend(ARCHIVE, 35 * SEC);
    let mut seconds_put_off = 0;
    for _ in 0..120 {
        world.run_for(SEC);
        if (0..TOPICS).any(|topic| is_put_off(&world, topic)) {
            seconds_put_off += 1;
        }
    }
    assert!(seconds_put_off <= 4, "{seconds_put_off} s");
    for topic in 0..TOPICS {
        assert!(world.state(MEMBER, topic).unwrap().synced.is_some());
    }
    no_violation(&world);
}

fn is_put_off(world: &World, topic: usize) -> bool {
    let state = world.state(MEMBER, topic).expect("the member runs");
    let mut providers = state.providers.iter();
    providers.any(|provider| provider.detail.contains("overloaded"))
}

/// `CMP-210`.
#[test]
fn a_busy_archive_is_no_reason_to_start_an_owner_that_left_in_sync() {
    let mut world = many_topics_without_their_owner(20);
    // The first topics keep the archive's link busy until the others have failed.
    world.stop(MEMBER);
    for topic in 0..TOPICS {
        world.publish(ARCHIVE, topic, 200);
    }
    world.run_for(10 * SEC);
    world.start(MEMBER);
    let mut refusals = 0;
    for _ in 0..240 {
        world.run_for(500 * MS);
        for topic in 0..TOPICS {
            let phase = world.state(MEMBER, topic).unwrap().phase;
            if phase == TopicPhase::Failed && is_put_off(&world, topic) {
                refusals += 1;
                assert_eq!(world.detail(MEMBER, topic).unwrap().next_step, None);
            }
        }
    }
    assert!(refusals > 0);
    no_violation(&world);
}

/// Situation 2.
#[test]
fn an_archive_that_slept_saw_nothing() {
    let mut world = two_archives();
    write_while_the_archive_sleeps(&mut world);
    no_violation(&world);
    assert_eq!(phase(&world, ARCHIVE), Some(TopicPhase::Failed));
    world.start(OWNER);
    reaches(&mut world, ARCHIVE, 1_001, 20 * SEC);
}

/// The owner dies while it sends 4,000 new entries to a joiner. The archive left it in sync.
fn die_during_a_download(world: &mut World) {
    world.stop(OWNER);
    world.run_for(10 * SEC);
    world.stop(ARCHIVE);
    world.start(OWNER);
    world.publish(OWNER, 0, 4_000);
    world.run_for(10 * SEC);
    world.start(JOINER);
    world.run_while(30 * SEC, |world| entries(world, JOINER) < 200);
    world.run_for(100 * MS);
    world.crash(OWNER);
    world.run_for(20 * SEC);
}

/// Situation 3.
#[test]
fn an_announcement_outlives_its_archive_and_a_restart() {
    let mut world = two_archives();
    die_during_a_download(&mut world);
    world.crash(JOINER);
    world.start(JOINER);
    world.start(ARCHIVE);
    world.run_for(60 * SEC);
    assert_eq!(completions(&world, JOINER, 0), [0; 0]);
    assert!(entries(&world, JOINER) < 4_101);
    let providers = world.state(JOINER, 0).unwrap().providers;
    let owner = providers
        .iter()
        .find(|provider| provider.node == world.node_id(OWNER));
    let caveat = owner.unwrap().caveat.clone().unwrap();
    assert!(caveat.contains("4101 entries"), "{caveat}");
    assert_eq!(complete(&world, ARCHIVE), None, "the joiner has told it");
}

/// `CMP-210`: a declaration on an archive that nobody trusts would help nobody else.
#[test]
fn an_archive_without_a_grant_leaves_the_decision_to_the_owner() {
    let mut world = in_ticket(&[OWNER], 0);
    world.start(OWNER);
    world.publish(OWNER, 0, 5);
    world.start(ARCHIVE);
    world.run_for(10 * SEC);
    world.act(&Action::BackUp { node: OWNER });
    world.stop(ARCHIVE);
    world.stop(OWNER);
    world.restore(OWNER);
    world.start(OWNER);
    world.start(ARCHIVE);
    world.run_for(30 * SEC);
    let owner = world.node_id(OWNER);
    assert_eq!(
        next_step(&world, ARCHIVE),
        Some(NextStep::AskArchive(owner))
    );
    assert_eq!(next_step(&world, OWNER), Some(NextStep::DeclareComplete));
}

/// `CMP-210`: the owner does not wait for what such an archive has announced, and so never gives it up.
#[test]
fn an_archive_without_a_grant_decides_on_its_own_loss() {
    let watcher = NodeSpec {
        trust: vec![(ARCHIVE, Rank::DEFAULT, Role::Archive)],
        ..NodeSpec::peer()
    };
    let specs = vec![NodeSpec::archive(), NodeSpec::archive(), watcher];
    let mut world = made(specs, &[OWNER, ARCHIVE], |knobs| knobs.bandwidth_kib = 200);
    start_all(&mut world);
    world.publish(OWNER, 0, 5);
    world.run_for(10 * SEC);
    world.act(&Action::BackUp { node: ARCHIVE });
    world.stop(OWNER);
    world.stop(MEMBER);
    world.publish(ARCHIVE, 0, 4_000);
    world.run_for(10 * SEC);
    world.start(MEMBER);
    world.run_while(30 * SEC, |world| entries(world, MEMBER) < 200);
    world.crash(ARCHIVE);
    world.restore(ARCHIVE);
    world.start(OWNER);
    world.start(ARCHIVE);
    world.run_for(120 * SEC);
    assert!(complete(&world, OWNER).is_some());
    assert_eq!(next_step(&world, ARCHIVE), Some(NextStep::DeclareComplete));
    world.declare_complete(ARCHIVE, 0);
    world.run_for(30 * SEC);
    assert!(complete(&world, ARCHIVE).is_some());
}

/// `CMP-210`: a declaration now would let the owner fork its chain.
#[test]
fn a_declaration_is_not_suggested_while_a_member_may_hold_more() {
    let mut world = two_archives();
    world.start(MEMBER);
    world.run_for(10 * SEC);
    world.act(&Action::BackUp { node: OWNER });
    world.stop(ARCHIVE);
    world.publish(OWNER, 0, 5);
    reaches(&mut world, MEMBER, 106, 10 * SEC);
    world.stop(MEMBER);
    world.stop(OWNER);
    world.wipe(OWNER);
    world.start(OWNER);
    world.start(ARCHIVE);
    world.run_for(30 * SEC);
    let member = Some(NextStep::ReachMembers(vec![world.node_id(MEMBER)]));
    assert_eq!(
        [OWNER, ARCHIVE].map(|node| next_step(&world, node)),
        [member.clone(), member]
    );
    world.start(MEMBER);
    world.run_for(30 * SEC);
    assert_eq!(entries(&world, OWNER), 106);
    assert_eq!(next_step(&world, ARCHIVE), Some(NextStep::DeclareComplete));
}

/// `CMP-210`: the owner has met the member, but before the member took what the archive has lost.
#[test]
fn a_declaration_is_not_suggested_on_the_word_of_an_earlier_meeting() {
    let mut world = two_archives();
    world.start(MEMBER);
    world.run_for(60 * SEC);
    world.act(&Action::BackUp { node: ARCHIVE });
    world.suspend(OWNER, 60 * SEC);
    world.run_for(45 * SEC);
    world.publish(ARCHIVE, 0, 1);
    reaches(&mut world, MEMBER, 102, 10 * SEC);
    world.stop(MEMBER);
    world.stop(ARCHIVE);
    world.restore(ARCHIVE);
    world.start(ARCHIVE);
    world.run_for(120 * SEC);
    let member = Some(NextStep::ReachMembers(vec![world.node_id(MEMBER)]));
    assert_eq!(
        [OWNER, ARCHIVE].map(|node| next_step(&world, node)),
        [member.clone(), member]
    );

    world.start(MEMBER);
    world.run_for(60 * SEC);
    assert_eq!(entries(&world, OWNER), 102);
    world.stop(MEMBER);
    world.run_for(30 * SEC);
    assert_eq!(next_step(&world, OWNER), Some(NextStep::DeclareComplete));
}

#[test]
fn evidence_of_an_archive_expires_when_it_returns_with_another_store() {
    let mut world = in_ticket(&[OWNER, MEMBER], 0);
    world.start(OWNER);
    world.publish(OWNER, 0, 5);
    world.start(MEMBER);
    world.run_for(10 * SEC);
    world.crash(OWNER);
    world.wipe(OWNER);
    world.start(OWNER);
    world.run_for(6 * SEC);
    assert_eq!(complete(&world, MEMBER), None);
}

/// Situation 4.
#[test]
fn an_owner_restored_from_its_bucket_meets_its_members_first() {
    let mut world = in_ticket(&[OWNER], 1);
    world.start(OWNER);
    world.publish(OWNER, 0, 100);
    world.start(MEMBER);
    world.run_for(10 * SEC);
    world.upload(OWNER);
    world.publish(OWNER, 0, 900);
    reaches(&mut world, MEMBER, 1_000, 30 * SEC);
    world.stop(MEMBER);
    world.crash(OWNER);
    let lost = world.now();
    world.restore_from_bucket(OWNER);
    world.run_for(30 * SEC);
    world.publish(OWNER, 0, 1);
    world.run_for(30 * SEC);
    assert_eq!(completions(&world, OWNER, lost), [0; 0]);
    assert_eq!(entries(&world, OWNER), 100, "the write is refused");
    let member = vec![world.node_id(MEMBER)];
    assert_eq!(
        next_step(&world, OWNER),
        Some(NextStep::ReachMembers(member))
    );

    world.start(MEMBER);
    reaches(&mut world, OWNER, 1_000, 30 * SEC);
    world.publish(OWNER, 0, 1);
    reaches(&mut world, MEMBER, 1_001, 30 * SEC);
    assert_eq!(completions(&world, OWNER, lost).first(), Some(&1_000));
    assert_eq!(world.state(MEMBER, 0).unwrap().forks.shown, []);
}

/// Situation 5.
#[test]
fn a_rolled_back_owner_reads_its_bucket_before_it_is_complete() {
    let mut world = in_ticket(&[OWNER], 1);
    world.start(OWNER);
    world.publish(OWNER, 0, 100);
    world.run_for(SEC);
    world.upload(OWNER);
    world.stop(OWNER);
    world.act(&Action::BackUp { node: OWNER });
    world.start(OWNER);
    world.publish(OWNER, 0, 200);
    world.run_for(10 * SEC);
    world.upload(OWNER);
    world.stop(OWNER);
    world.roll_back(OWNER);
    let back = world.now();
    world.start(OWNER);
    world.publish(OWNER, 0, 1);
    world.run_for(60 * SEC);
    assert_eq!(completions(&world, OWNER, back).first(), Some(&300));
    assert_eq!(complete(&world, OWNER).unwrap().as_of, None);
    let state = world.state(OWNER, 0).unwrap();
    assert_eq!((state.entries, state.forks.shown.len()), (301, 0));
}

/// Situation 6.
#[test]
fn a_new_archive_is_as_outdated_as_its_source() {
    let mut specs = vec![NodeSpec::archive(); 3];
    specs[OWNER] = NodeSpec::archive().trusting(ARCHIVE, 100, Role::Archive);
    let new = 2;
    let mut world = made(specs, &[OWNER], |_| {});
    world.start(OWNER);
    world.publish(OWNER, 0, 1);
    world.start(ARCHIVE);
    world.run_for(10 * SEC);
    world.stop(OWNER);
    world.publish(ARCHIVE, 0, 5);
    world.run_for(SEC);
    world.stop(ARCHIVE);
    let outdated = world.now();
    world.start(OWNER);
    world.start(new);
    world.run_for(30 * SEC);
    world.trust(OWNER, 0, new, Some((100, Role::Archive)));
    world.run_for(30 * SEC);
    for node in [OWNER, new] {
        assert_eq!(completions(&world, node, outdated), [0; 0], "n{node}");
    }
    world.start(ARCHIVE);
    reaches(&mut world, new, 6, 20 * SEC);
}

/// A member erases an entry's text, and the second archive joins through it while the owner is off.
fn join_through_a_member_without_the_text() -> (World, osier_core::EntryHash) {
    let mut world = four_nodes(0);
    world.start(OWNER);
    world.publish(OWNER, 0, 20);
    world.start(MEMBER);
    world.run_for(10 * SEC);
    let hash = world.drop_text(MEMBER, 7).expect("it has entries");
    world.stop(OWNER);
    world.start(ARCHIVE);
    world.run_for(20 * SEC);
    assert_eq!(entries(&world, ARCHIVE), 20);
    assert!(!world.has_text(ARCHIVE, world.topic(0), &hash));
    world.start(OWNER);
    world.run_for(20 * SEC);
    (world, hash)
}

/// Situation 7.
#[test]
fn text_that_a_stranger_dropped_is_fetched_from_the_archive() {
    let (world, hash) = join_through_a_member_without_the_text();
    assert!(complete(&world, ARCHIVE).is_some());
    assert!(world.has_text(ARCHIVE, world.topic(0), &hash));
    assert!(
        !world.has_text(MEMBER, world.topic(0), &hash),
        "it hides it"
    );
}

/// Situation 10.
#[test]
fn two_nodes_with_one_key_both_report_it() {
    for is_copied_while_running in [false, true] {
        run_a_clone(is_copied_while_running);
    }
}

fn run_a_clone(is_copied_while_running: bool) {
    let mut world = in_ticket(&[OWNER], 0);
    world.start(OWNER);
    world.start(MEMBER);
    world.run_for(10 * SEC);
    world.stop(MEMBER);
    let copy_at_rest = world.clone_node(MEMBER);
    world.start(MEMBER);
    world.run_for(10 * SEC);
    let clone = if is_copied_while_running {
        world.clone_node(MEMBER)
    } else {
        copy_at_rest
    };
    assert!(
        !world.detail(MEMBER, 0).expect("it runs").has_duplicate,
        "a restart is none"
    );
    world.start(clone);
    world.drop_gossip(MEMBER, true);
    world.publish(OWNER, 0, 10);
    world.run_for(15 * SEC);
    no_violation(&world);
    for node in [MEMBER, clone] {
        assert!(
            world.detail(node, 0).expect("it runs").has_duplicate,
            "n{node}"
        );
        assert_eq!(entries(&world, node), 10, "n{node}");
    }
    world.stop(clone);
    world.run_for(150 * SEC);
    assert!(!world.detail(MEMBER, 0).expect("it runs").has_duplicate);
}

/// Situation 11.
#[test]
fn commands_on_a_stopped_owner_have_the_same_result_as_on_a_running_one() {
    let mut world = four_nodes(1);
    start_all(&mut world);
    world.run_for(10 * SEC);
    for node in [OWNER, ARCHIVE, MEMBER, JOINER] {
        world.stop(node);
    }
    world.wipe(JOINER);
    world.while_stopped(OWNER, |world| {
        world.publish(OWNER, 0, 5);
        world.run_for(500 * MS);
        world.upload(OWNER);
    });
    world.start(JOINER);
    reaches(&mut world, JOINER, 5, 10 * SEC);

    world.while_stopped(OWNER, |world| {
        grant_archive(world);
        world.run_for(500 * MS);
    });
    world.start(OWNER);
    reaches(&mut world, OWNER, 6, 10 * SEC);
}

/// `CMP-44`: anybody can carry the owner's checkpoint.
#[test]
fn a_newcomer_learns_from_a_member_until_when_its_history_is_proven() {
    let mut world = four_nodes(0);
    world.start(OWNER);
    world.start(MEMBER);
    world.run_for(10 * SEC);
    world.publish(OWNER, 0, 20);
    world.run_for(10 * SEC);
    let left = world.wall(OWNER);
    world.stop(OWNER);
    world.publish(MEMBER, 0, 3);
    world.run_for(60 * SEC);
    world.start(JOINER);
    world.run_for(10 * SEC);
    no_violation(&world);
    assert_eq!(
        (phase(&world, JOINER), entries(&world, JOINER)),
        (Some(TopicPhase::Failed), 23)
    );
    assert_eq!(world.detail(JOINER, 0).unwrap().complete_until, Some(left));
    let owner = vec![world.node_id(OWNER)];
    assert_eq!(
        next_step(&world, JOINER),
        Some(NextStep::ReachArchives(owner))
    );
}

/// The owner announces 4,000 entries to the joiner, is rolled back, and is started again.
fn roll_back_an_announcement() -> World {
    let mut world = two_archives();
    world.act(&Action::BackUp { node: OWNER });
    die_during_a_download(&mut world);
    world.stop(JOINER);
    world.roll_back(OWNER);
    world.start(OWNER);
    world
}

fn write_and_restart(world: &mut World, entries: u64) {
    world.publish(OWNER, 0, entries);
    world.run_for(30 * SEC);
    world.stop(OWNER);
    world.start(OWNER);
}

fn the_joiner_reveals_the_loss(world: &mut World, rolled_back: osier_core::Timestamp) {
    world.run_for(30 * SEC);
    world.start(JOINER);
    world.run_for(120 * SEC);
    assert_eq!(completions(world, JOINER, 0), [0; 0]);
    let detail = world.detail(OWNER, 0).expect("it runs");
    assert!(detail.is_recovering);
    assert_eq!(detail.entries_before_loss, Some(4_101));
    let joiner = world.detail(JOINER, 0).expect("it runs");
    assert!(detail.complete_until < Some(rolled_back));
    assert!(joiner.complete_until < Some(rolled_back));
}

/// A copy that has grown beyond what it lost does not answer for it, and neither does an archive
/// that has drained the copy.
#[test]
fn a_rolled_back_archive_cannot_outgrow_its_announcement() {
    for has_archive in [false, true] {
        let mut world = roll_back_an_announcement();
        let rolled_back = world.wall(OWNER);
        world.publish(OWNER, 0, 4_100);
        if has_archive {
            world.start(ARCHIVE);
        }
        the_joiner_reveals_the_loss(&mut world, rolled_back);
    }
}

/// `CMP-208`: after a restart, a copy that has grown to the very position that it lost looks like
/// the next run of the original. It may go on to write before it is told.
#[test]
fn a_rolled_back_archive_cannot_replace_its_announcement() {
    for written_later in [0, 5] {
        let mut world = roll_back_an_announcement();
        let rolled_back = world.wall(OWNER);
        write_and_restart(&mut world, 4_000);
        world.publish(OWNER, 0, written_later);
        the_joiner_reveals_the_loss(&mut world, rolled_back);
    }
}

/// `CMP-221`: the copy writes more than it lost, and restarts, before it meets anybody.
#[test]
fn a_rolled_back_archive_is_found_out_after_restarts() {
    for restarts in [1, 8, 20] {
        let mut world = roll_back_an_announcement();
        let rolled_back = world.wall(OWNER);
        world.publish(OWNER, 0, 4_000);
        for _ in 0..restarts {
            write_and_restart(&mut world, 5);
        }
        the_joiner_reveals_the_loss(&mut world, rolled_back);
    }
}
