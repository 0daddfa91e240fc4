//! A closed space whose server is put back from a copy or replaced.

mod handover;
mod retraction;
mod theft;

use osier_core::{EntryHash, MemberId, Role, Timestamp};
use osier_roster::{Change, Halt, NewTopic, Readers, Roster, Writers};
use osier_session::Lsn;
use osier_sim::{Action, Knobs, NodeSpec, Person, SEC, World};
use osier_status::{NextStep, TopicPhase};

use super::support::{entries, no_violation, phase, running, tuned, write};

/// It is also the owner's first device.
const SERVER: usize = 0;
const AUTHOR: usize = 1;
const WITNESS: usize = 2;
/// The owner's second device, which can be a server.
const SPARE: usize = 3;
const NEWCOMER: usize = 4;

fn club(witness: NodeSpec) -> World {
    club_with(witness, |_| {})
}

fn club_with(witness: NodeSpec, set: impl Fn(&mut Knobs)) -> World {
    let spare = NodeSpec {
        person: Person::SameAs(SERVER),
        ..NodeSpec::archive()
    };
    let newcomer = NodeSpec {
        person: Person::Nobody,
        ..NodeSpec::peer()
    };
    let mut world = running(&[NodeSpec::peer(), witness, spare, newcomer], |knobs| {
        knobs.closed = 1;
        set(knobs);
    });
    world.stop(SPARE);
    world.act(&Action::BackUp { node: SERVER });
    world
}

fn stop_all(world: &mut World) {
    for node in (0..world.node_count()).rev() {
        if world.is_up(node) {
            world.stop(node);
        }
    }
}

fn roll_back(world: &mut World) {
    stop_all(world);
    world.roll_back(SERVER);
    world.start(SERVER);
}

/// The new server has nothing but the roster as it was founded.
fn replace(world: &mut World) {
    stop_all(world);
    world.start(SPARE);
    assert!(
        world.replace_server(SPARE, SPARE),
        "{:?}",
        world.violation()
    );
}

fn bring_back(world: &mut World, node: usize) {
    world.start(node);
    world.run_for(90 * SEC);
    no_violation(world);
}

fn roster(world: &World, node: usize) -> &Roster {
    world.roster(node).expect("it has joined").roster()
}

fn removal(world: &World, node: usize) -> Change {
    Change::RemoveMember {
        member: MemberId::from_bytes(*world.node_id(node).as_bytes()),
        keeps_invites: false,
    }
}

fn first_message(world: &World) -> EntryHash {
    world.read_log(SERVER, 0, Lsn::START)[0].1
}

fn left_to_admins(world: &World, node: usize) -> u64 {
    roster(world, node)
        .set_aside(world.topic(0))
        .map(|(_, beyond, _)| beyond.entries)
        .sum()
}

fn lost_before(world: &World, node: usize) -> Option<Timestamp> {
    roster(world, node).topics()[&world.topic(0)].loss.before()
}

/// `CLO-16`.
#[test]
fn a_server_that_was_put_back_raises_a_cut_to_what_it_has_announced() {
    for witness in [NodeSpec::peer(), NodeSpec::light(10)] {
        let mut world = club(witness);
        write(&mut world, AUTHOR, 5);
        world.run_for(10 * SEC);
        roll_back(&mut world);
        world.remove_member(AUTHOR);
        bring_back(&mut world, WITNESS);
        assert_eq!([SERVER, WITNESS].map(|node| entries(&world, node)), [5, 5]);
    }
}

/// `CLO-16`: it has counted them while a rollback had taken the removal from it.
#[test]
fn what_a_server_has_announced_after_a_removal_is_left_to_the_admins() {
    let mut world = club(NodeSpec::peer());
    world.stop(AUTHOR);
    world.stop(WITNESS);
    world.remove_member(AUTHOR);
    roll_back(&mut world);
    for node in [AUTHOR, WITNESS] {
        bring_back(&mut world, node);
    }
    write(&mut world, AUTHOR, 5);
    world.run_for(10 * SEC);
    assert_eq!([SERVER, WITNESS].map(|node| entries(&world, node)), [5, 5]);

    // The copy that has the removal returns.
    roll_back(&mut world);
    bring_back(&mut world, WITNESS);
    assert_eq!([SERVER, WITNESS].map(|node| entries(&world, node)), [0, 0]);
    assert_eq!(left_to_admins(&world, SERVER), 5);
}

/// `CLO-16`: the removal is its own, although the roster began with another server.
#[test]
fn a_successor_that_was_put_back_raises_a_cut_too() {
    let mut world = club(NodeSpec::peer());
    replace(&mut world);
    for node in [SERVER, AUTHOR, WITNESS] {
        bring_back(&mut world, node);
    }
    world.stop(SERVER);
    world.run_for(30 * SEC);
    world.act(&Action::BackUp { node: SPARE });
    write(&mut world, AUTHOR, 5);
    world.run_for(10 * SEC);
    stop_all(&mut world);
    world.roll_back(SPARE);
    world.start(SPARE);
    world.run_for(30 * SEC);
    world.change_roster(SPARE, removal(&world, AUTHOR));
    bring_back(&mut world, WITNESS);
    assert_eq!([SPARE, WITNESS].map(|node| entries(&world, node)), [5, 5]);
}

/// `CMP-219`.
#[test]
fn a_removed_device_learns_from_its_cut_what_was_delivered() {
    let mut world = club(NodeSpec::peer());
    let pending = |world: &World| world.detail(AUTHOR, 0).unwrap().pending_entries;
    world.drop_gossip(AUTHOR, true);
    world.publish(AUTHOR, 0, 2);
    world.run_while(SEC, |world| entries(world, SERVER) < 2);
    assert_eq!((entries(&world, SERVER), pending(&world)), (2, 2));
    world.remove_member(AUTHOR);
    world.run_for(90 * SEC);
    no_violation(&world);
    assert_eq!(pending(&world), 0);
}

/// `CLO-15`, `ROS-22`.
#[test]
fn the_history_of_a_lost_laptop_waits_for_an_admin_to_take_it() {
    let mut world = club(NodeSpec::peer());
    for _ in 0..3 {
        world.publish(SERVER, 0, 400);
    }
    world.run_for(10 * SEC);
    replace(&mut world);
    world.change_roster(SPARE, Change::KeepDevices([world.node_id(SPARE)].into()));
    bring_back(&mut world, WITNESS);
    assert_eq!(
        (entries(&world, WITNESS), left_to_admins(&world, WITNESS)),
        (0, 1_200)
    );

    let (topic, device) = (world.topic(0), world.node_id(SERVER));
    let take = |entries| Change::Settle {
        topic,
        device,
        entries,
        takes: true,
    };
    assert!(world.try_change(SPARE, take(1_199)).is_err());
    assert!(world.try_change(WITNESS, take(1_200)).is_err());
    world.change_roster(SPARE, take(1_200));
    world.run_for(10 * SEC);
    no_violation(&world);
    assert_eq!(
        [SPARE, WITNESS].map(|node| entries(&world, node)),
        [1_200, 1_200]
    );
    assert_eq!(left_to_admins(&world, WITNESS), 0);
}

/// Returns a world whose server has two branches of the author, with three entries in all.
fn with_forked_author(old_rules: u64) -> World {
    let mut world = running(&[NodeSpec::peer(), NodeSpec::peer()], |knobs| {
        knobs.closed = 1;
        knobs.old_rules = old_rules;
    });
    world.stop(WITNESS);
    world.act(&Action::BackUp { node: AUTHOR });
    write(&mut world, AUTHOR, 2);
    world.stop(AUTHOR);
    world.roll_back(AUTHOR);
    world.start(AUTHOR);
    write(&mut world, AUTHOR, 1);
    world
}

/// `ROS-12`.
#[test]
fn a_removal_keeps_both_branches_of_a_device_that_was_put_back() {
    let mut world = with_forked_author(0);
    world.remove_member(AUTHOR);
    bring_back(&mut world, WITNESS);
    assert_eq!([SERVER, WITNESS].map(|node| entries(&world, node)), [3, 3]);
}

/// `ROS-21`.
#[test]
fn a_removal_that_would_hide_a_message_waits_for_the_upgrade() {
    let mut world = with_forked_author(1);
    let refusal = world
        .try_change(SERVER, removal(&world, AUTHOR))
        .unwrap_err();
    assert!(
        refusal.to_string().contains("osier space upgrade"),
        "{refusal}"
    );
    world.change_roster(SERVER, Change::Upgrade);
    world.remove_member(AUTHOR);
    bring_back(&mut world, WITNESS);
    assert_eq!(entries(&world, WITNESS), 3);
}

/// `ROS-12`, `CLO-16`.
#[test]
fn a_removal_keeps_what_follows_a_gap_and_the_gap_fills_by_itself() {
    let mut world = running(
        &[NodeSpec::peer(), NodeSpec::peer(), NodeSpec::light(10)],
        |knobs| knobs.closed = 1,
    );
    let phone = 3;
    world.act(&Action::BackUp { node: SERVER });
    write(&mut world, AUTHOR, 20);
    world.stop(WITNESS);
    write(&mut world, AUTHOR, 1);
    world.run_for(30 * SEC);
    stop_all(&mut world);
    world.restore(SERVER);
    world.start(SERVER);
    bring_back(&mut world, phone);
    assert!(world.replace_server(SERVER, SERVER));
    let newest = entries(&world, SERVER);
    assert!((1..20).contains(&newest), "{newest}");

    world.remove_member(AUTHOR);
    assert_eq!(entries(&world, SERVER), newest);
    bring_back(&mut world, WITNESS);
    assert_eq!(
        [SERVER, WITNESS].map(|node| entries(&world, node)),
        [21, 21]
    );
    assert!(lost_before(&world, phone).is_some());
}

/// `ROS-23`.
#[test]
fn a_lost_topic_returns_without_its_admin_and_beside_a_namesake() {
    let extra = |nonce| {
        Change::CreateTopic(NewTopic {
            nonce: [nonce; 16],
            name: "é".repeat(64),
            readers: Readers::All,
            writers: Writers::Readers,
        })
    };
    let mut world = club(NodeSpec::peer());
    world.change_roster(
        SERVER,
        Change::AddAdmin(MemberId::from_bytes(*world.node_id(AUTHOR).as_bytes())),
    );
    world.change_roster(AUTHOR, extra(1));
    world.run_for(5 * SEC);
    let known = roster(&world, WITNESS).topics();
    let lost = (0..=known.len())
        .find(|number| {
            known
                .get(&world.topic(*number))
                .is_some_and(|topic| topic.name.starts_with('é'))
        })
        .unwrap();
    world.publish(WITNESS, lost, 3);
    world.run_for(5 * SEC);
    roll_back(&mut world);
    assert!(world.replace_server(SERVER, SERVER));
    world.remove_member(AUTHOR);
    world.change_roster(SERVER, extra(2));
    bring_back(&mut world, WITNESS);
    assert_eq!(world.stored_count(SERVER, lost), 3);
}

/// `ROS-23`.
#[test]
fn a_join_and_a_topic_outlive_their_server() {
    let mut world = club(NodeSpec::peer());
    let invite = world.invite(SERVER, Some(10_000));
    world.join(NEWCOMER, &invite);
    let later = NewTopic {
        nonce: [1; 16],
        name: "later".to_owned(),
        readers: Readers::All,
        writers: Writers::Readers,
    };
    world.change_roster(SERVER, Change::CreateTopic(later));
    write(&mut world, NEWCOMER, 0);
    world.publish(NEWCOMER, 2, 4);
    write(&mut world, NEWCOMER, 3);
    roll_back(&mut world);
    assert!(world.replace_server(SERVER, SERVER));

    bring_back(&mut world, NEWCOMER);
    assert_eq!(
        [0, 2].map(|topic| world.state(SERVER, topic).unwrap().entries),
        [3, 4]
    );
    let log = world.roster(NEWCOMER).unwrap();
    assert_eq!((log.halt(), log.lost_records().len()), (None, 0));
}

/// `ROS-23`, `CLO-5`.
#[test]
fn a_lost_removal_suspends_its_member_until_the_owner_decides() {
    for is_repeated in [true, false] {
        let mut world = club(NodeSpec::peer());
        write(&mut world, AUTHOR, 2);
        world.stop(AUTHOR);
        world.remove_member(AUTHOR);
        world.run_for(SEC);
        replace(&mut world);
        bring_back(&mut world, WITNESS);
        write(&mut world, WITNESS, 1);
        bring_back(&mut world, AUTHOR);
        assert_eq!(entries(&world, SPARE), 3);
        let reads = |world: &World| {
            world
                .stamps(AUTHOR, 0)
                .iter()
                .any(|(author, _)| *author == world.node_id(WITNESS))
        };
        assert!(!reads(&world));

        let lost = roster(&world, SPARE)
            .suspensions()
            .map(|(_, record)| record)
            .collect();
        let decision = if is_repeated {
            removal(&world, AUTHOR)
        } else {
            Change::AcceptLoss(lost)
        };
        world.try_change(SPARE, decision).unwrap();
        world.run_for(90 * SEC);
        no_violation(&world);
        assert_eq!(roster(&world, WITNESS).suspensions().count(), 0);
        assert_eq!((entries(&world, SPARE), reads(&world)), (3, !is_repeated));
    }
}

/// `CLO-11`, `CLO-15`.
#[test]
fn a_loss_is_public_until_the_owner_dismisses_it() {
    let mut world = club(NodeSpec::peer());
    world.stop(WITNESS);
    write(&mut world, AUTHOR, 5);
    replace(&mut world);
    bring_back(&mut world, WITNESS);
    assert!(lost_before(&world, WITNESS).is_some());
    bring_back(&mut world, SERVER);
    assert!(
        !roster(&world, WITNESS).topics()[&world.topic(0)]
            .loss
            .awaits_any()
    );
    assert!(
        lost_before(&world, WITNESS).is_some(),
        "it may have been an older copy"
    );
    world.try_change(SPARE, Change::DismissLoss).unwrap();
    world.run_for(10 * SEC);
    assert_eq!(
        (entries(&world, WITNESS), lost_before(&world, WITNESS)),
        (5, None)
    );
}

/// `CLO-6`.
#[test]
fn a_peer_gets_a_removal_before_any_later_message() {
    let mut world = club(NodeSpec::peer());
    bring_back(&mut world, SPARE);
    world.stop(AUTHOR);
    world.stop(WITNESS);
    world.remove_member(AUTHOR);
    world.run_for(SEC);
    world.stop(SERVER);
    world.start(AUTHOR);
    world.start(WITNESS);
    write(&mut world, SPARE, 50);
    world.run_for(60 * SEC);
    assert_eq!([AUTHOR, WITNESS].map(|node| entries(&world, node)), [0, 50]);
}

#[test]
fn local_trust_ends_with_a_removal() {
    let mut world = club(NodeSpec::archive());

    write(&mut world, WITNESS, 1);
    world.trust(SERVER, 0, WITNESS, Some((100, Role::Archive)));
    world.run_for(10 * SEC);
    world.act(&Action::BackUp { node: SERVER });
    world.remove_member(WITNESS);
    world.run_for(10 * SEC);
    world.stop(SERVER);
    world.restore(SERVER);
    bring_back(&mut world, SERVER);
    let step = world.detail(SERVER, 0).unwrap().next_step;
    assert!(
        !matches!(step, Some(NextStep::ReachArchives(_))),
        "{step:?}"
    );
}

#[test]
fn a_former_server_that_offloads_does_not_wait_for_what_it_has_lost() {
    let spare = NodeSpec {
        person: Person::SameAs(SERVER),
        ..NodeSpec::archive()
    };
    let mut world = running(&[NodeSpec::light(5), NodeSpec::light(5), spare], |knobs| {
        (knobs.closed, knobs.buckets, knobs.offloads) = (1, 1, 2);
    });
    world.stop(SPARE);
    world.upload(SERVER);
    world.act(&Action::BackUp { node: SERVER });
    write(&mut world, SERVER, 60);
    world.run_for(30 * SEC);
    roll_back(&mut world);
    bring_back(&mut world, WITNESS);
    assert!(world.detail(SERVER, 0).unwrap().is_recovering);
    bring_back(&mut world, SPARE);
    assert!(world.replace_server(SPARE, SPARE));
    world.run_for(90 * SEC);
    assert!(!world.detail(SERVER, 0).unwrap().is_recovering);
}

/// `STO-222`, `SES-209`.
#[test]
fn a_replay_node_has_the_state_of_its_archive_while_a_cut_has_a_gap_and_afterwards() {
    for has_pruned_before in [false, true] {
        let mut world = running(
            &[NodeSpec::peer(), NodeSpec::peer(), NodeSpec::replay(8)],
            |knobs| knobs.closed = 1,
        );
        let ring = 3;
        write(&mut world, AUTHOR, 1);
        let message = first_message(&world);
        world.stop(SERVER);
        write(&mut world, AUTHOR, 2);
        world.retract(AUTHOR, 0, message);
        world.run_for(30 * SEC);
        if has_pruned_before {
            write(&mut world, WITNESS, 30);
            world.run_for(90 * SEC);
        }
        stop_all(&mut world);
        world.start(SERVER);
        world.remove_member(AUTHOR);
        bring_back(&mut world, WITNESS);
        bring_back(&mut world, ring);
        write(&mut world, SERVER, 30);
        world.run_for(90 * SEC);
        assert_eq!(world.disagreement(&[SERVER, ring], 0), None);

        take(&mut world, SERVER, AUTHOR, 2);
        assert_eq!(world.disagreement(&[SERVER, ring], 0), None);
    }
}

fn take(world: &mut World, admin: usize, author: usize, entries: u64) {
    let (topic, device) = (world.topic(0), world.node_id(author));
    world.change_roster(
        admin,
        Change::Settle {
            topic,
            device,
            entries,
            takes: true,
        },
    );
    world.run_for(90 * SEC);
    no_violation(world);
}

/// `ROS-23`. The removal would have closed the invite, so the join is not recorded again.
#[test]
fn the_messages_of_a_lost_join_wait_for_an_admin() {
    for holder in [WITNESS, SERVER] {
        let mut world = club(NodeSpec::peer());
        let invite = world.invite(SERVER, None);
        world.join(NEWCOMER, &invite);
        write(&mut world, NEWCOMER, 0);
        write(&mut world, NEWCOMER, 3);
        world.run_for(10 * SEC);
        replace(&mut world);
        world.change_roster(SPARE, removal(&world, AUTHOR));
        world.change_roster(SPARE, Change::DismissLoss);
        bring_back(&mut world, holder);
        assert_eq!(
            (entries(&world, SPARE), left_to_admins(&world, SPARE)),
            (0, 3)
        );

        take(&mut world, SPARE, NEWCOMER, 3);
        assert_eq!([SPARE, holder].map(|node| entries(&world, node)), [3, 3]);
        assert!(!roster(&world, SPARE).lists(world.node_id(NEWCOMER)));
    }
}

/// `ROS-19`. The old server has not heard of the new one, and still vouches for itself.
#[test]
fn a_device_that_has_heard_of_a_later_term_is_not_complete() {
    let mut world = club(NodeSpec::peer());
    let invite = world.invite(SERVER, None);
    world.join(NEWCOMER, &invite);
    world.run_for(10 * SEC);
    replace(&mut world);
    world.change_roster(SPARE, removal(&world, AUTHOR));
    bring_back(&mut world, NEWCOMER);
    world.stop(SPARE);
    bring_back(&mut world, SERVER);
    assert_eq!(
        world.roster(NEWCOMER).unwrap().halt(),
        Some(Halt::Superseded)
    );
    assert_eq!(world.roster(SERVER).unwrap().halt(), None);
    assert_eq!(world.state(NEWCOMER, 0).unwrap().synced, None);
}

#[test]
fn what_only_a_removed_archive_has_received_comes_from_its_author() {
    let mut world = club(NodeSpec::peer());
    world.change_roster(SERVER, Change::SetArchive(world.server(SPARE)));
    bring_back(&mut world, SPARE);
    world.stop(SERVER);
    world.stop(WITNESS);
    write(&mut world, AUTHOR, 1);
    world.run_for(60 * SEC);
    stop_all(&mut world);
    world.start(SERVER);
    world.change_roster(SERVER, Change::RemoveArchive(world.node_id(SPARE)));
    bring_back(&mut world, WITNESS);
    bring_back(&mut world, AUTHOR);
    assert_eq!([SERVER, WITNESS].map(|node| entries(&world, node)), [1, 1]);
}

/// `TIE-1`. The member has the roster, but no checkpoint from which the server could learn that it has uploaded.
#[test]
fn a_wiped_server_that_offloads_is_an_archive_again_and_gets_its_history_back() {
    let mut world = tuned(vec![NodeSpec::archive(), NodeSpec::peer()], |knobs| {
        knobs.closed = 1;
        knobs.buckets = 1;
        knobs.offloads = 2;
    });
    world.start(SERVER);
    write(&mut world, SERVER, 5);
    world.upload(SERVER);
    world.crash(SERVER);
    world.wipe(SERVER);

    world.start(SERVER);
    bring_back(&mut world, AUTHOR);
    assert!(world.replace_server(SERVER, SERVER));
    world.run_for(30 * SEC);
    world.upload(SERVER);
    world.run_for(90 * SEC);
    no_violation(&world);
    for node in [SERVER, AUTHOR] {
        let synced = world.state(node, 0).unwrap().synced;
        assert_eq!(synced.map(|synced| synced.entries), Some(5), "n{node}");
    }
}

/// `POL-17`. It reaches the old server and must not ask it, so that cannot do the work of its bucket.
#[test]
fn a_superseded_device_with_a_bucket_reports_that_it_has_failed() {
    let mut world = club_with(NodeSpec::peer(), |knobs| {
        (knobs.nodes, knobs.buckets) = (5, 5);
    });
    let invite = world.invite(SERVER, None);
    world.join(NEWCOMER, &invite);
    world.run_for(10 * SEC);
    replace(&mut world);
    world.change_roster(SPARE, removal(&world, AUTHOR));
    bring_back(&mut world, NEWCOMER);
    world.stop(SPARE);
    bring_back(&mut world, SERVER);

    world.stop(NEWCOMER);
    world.act(&Action::BackUp { node: NEWCOMER });
    world.restore(NEWCOMER);
    bring_back(&mut world, NEWCOMER);
    // At this start the bucket is not due at once, so the old server is reached first.
    world.stop(NEWCOMER);
    bring_back(&mut world, NEWCOMER);
    let halt = world.roster(NEWCOMER).unwrap().halt();
    assert_eq!(halt, Some(Halt::Superseded));
    assert_eq!(phase(&world, NEWCOMER), Some(TopicPhase::Failed));
}
