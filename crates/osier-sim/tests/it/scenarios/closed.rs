//! Removals, forks and changes of server in a closed space (`specs/23-closed-spaces.md`).

use osier_roster::{Change, Halt};
use osier_sim::{Action, Knobs, MS, NodeSpec, Person, SEC, World};
use osier_sync::TimelineId;

use super::support::{entries, made, no_violation, reaches, start_all, tuned};

const SERVER: usize = 0;

/// CLO-14: without the chain that the cut names, a store counts any entry with a lower `seq`.
#[test]
fn an_archive_proves_nothing_while_it_lacks_the_chain_of_a_cut() {
    let (archive, stolen, light) = (1, 2, 3);
    let specs = [NodeSpec::archive(), NodeSpec::peer(), NodeSpec::light(10)];
    let mut world = running(&specs, |knobs| knobs.archives = 2);
    let window = world.open_timeline(archive, 0, None, 10);

    // The archive misses three messages and their author's removal.
    let others = [stolen, light, SERVER];
    world.partition(&[archive], &others);
    world.act(&Action::BackUp { node: stolen });
    write(&mut world, stolen, 3);
    world.run_for(15 * SEC);
    world.remove_member(stolen);
    world.run_for(SEC);
    for node in others {
        world.stop(node);
    }
    world.reconnect(&[archive], &others);

    // The thief signs the first position again.
    world.roll_back(stolen);
    world.start(stolen);
    write(&mut world, stolen, 1);
    world.run_for(15 * SEC);
    assert_eq!(proven(&mut world, window), Some(1));

    // A light node brings the removal, but no entries.
    world.start(light);
    world.run_for(15 * SEC);
    assert_eq!(proven(&mut world, window), None);

    world.start(SERVER);
    reaches(&mut world, archive, 3, 30 * SEC);
    assert_eq!(proven(&mut world, window), Some(3));
}

/// CLO-10: a pruned entry that stayed pending would keep all later ones pending.
#[test]
fn entries_that_a_replay_node_has_pruned_do_not_stay_pending() {
    let (replay, peer) = (1, 2);
    let mut world = running(&[NodeSpec::replay(5), NodeSpec::peer()], |_| {});

    // The server gets three messages, and their author crashes before it hears so.
    world.drop_gossip(replay, true);
    write(&mut world, replay, 3);
    assert_eq!(entries(&world, SERVER), 3);
    assert_eq!(world.pending(replay, 0), Some(3));
    world.crash(replay);
    world.drop_gossip(replay, false);

    // The server gets only the second of a peer's messages. With that hole, its tips prove no earlier entries.
    world.cut(SERVER, peer);
    for is_lost in [true, false] {
        world.drop_gossip(SERVER, is_lost);
        write(&mut world, peer, 1);
    }
    world.crash(peer);
    assert_eq!(entries(&world, SERVER), 4);

    // The replay node returns to so many newer messages that it prunes its own.
    world.publish(SERVER, 0, 200);
    world.run_for(SEC);
    world.start(replay);
    world.open_timeline(replay, 0, None, 5);
    world.run_for(5 * SEC);
    assert!(!world.state(replay, 0).unwrap().coverage.is_complete());

    write(&mut world, replay, 1);
    world.run_for(10 * SEC);
    no_violation(&world);
    assert_eq!(world.pending(replay, 0), Some(0));
}

/// CLO-13: the time for reaching the server and getting its roster is not taken from the wait for its answer.
#[test]
fn a_join_that_reaches_the_server_late_is_not_left_in_doubt() {
    let guest = 1;
    for stall_ms in (3_500..5_000).step_by(250) {
        let mut world = running(&[non_member(NodeSpec::peer())], |knobs| {
            knobs.delay_ms = 200;
        });
        let invite = world.invite(SERVER, None);
        world.clog(SERVER, guest, stall_ms * MS);
        assert!(world.try_join(guest, &invite), "{stall_ms} ms");
        no_violation(&world);
    }
}

/// ROS-19: the link that a stream has proved does not outlast the device's removal.
#[test]
fn a_device_that_joins_and_leaves_in_one_stream_gets_no_proof_of_a_fork() {
    let (witness, guest) = (1, 2);
    let mut world = running(&[NodeSpec::peer(), non_member(NodeSpec::peer())], |_| {});
    let invite = world.invite(SERVER, None);

    // Only the witness keeps the record of a second invite.
    world.act(&Action::BackUp { node: SERVER });
    world.invite(SERVER, None);
    world.run_for(SEC);
    world.stop(witness);
    world.stop(SERVER);
    world.roll_back(SERVER);
    world.start(SERVER);

    // The join takes that record's position. The guest's stream is still open when the witness returns.
    world.join(guest, &invite);
    world.change_roster(guest, Change::Leave);
    world.start(witness);
    world.run_for(3 * SEC);
    no_violation(&world);
    let halt = |node| world.roster(node).unwrap().halt();
    assert_eq!(halt(SERVER), Some(Halt::Forked));
    assert_eq!(halt(guest), None);
}

/// ROS-19: its removal is the last record of one branch, so it may have all of that one.
#[test]
fn a_removed_device_gets_no_proof_of_a_fork_with_a_closed_link() {
    let (witness, removed) = (1, 2);
    let mut world = running(&[NodeSpec::peer(), NodeSpec::peer()], |_| {});
    world.stop(removed);
    world.act(&Action::BackUp { node: SERVER });
    world.invite(SERVER, None);
    world.run_for(SEC);
    world.stop(witness);
    world.stop(SERVER);
    world.roll_back(SERVER);
    world.start(SERVER);
    world.remove_member(removed);
    world.start(witness);
    world.run_for(3 * SEC);
    world.stop(witness);
    assert_eq!(world.roster(SERVER).unwrap().halt(), Some(Halt::Forked));

    world.start(removed);
    world.run_for(3 * SEC);
    assert!(!world.try_join(removed, &world.recovery_link(removed)));
    no_violation(&world);
    assert_eq!(world.roster(removed).unwrap().halt(), None);
}

/// CLO-7, CLO-11: a session whose upload was turned away does not cover the client's checkpoint.
#[test]
fn a_server_that_has_resigned_does_not_claim_an_entry_that_it_turned_away() {
    let successor = 1;
    let mut world = running(&[NodeSpec::archive()], |knobs| {
        knobs.archives = 2;
        knobs.delay_ms = 50;
        knobs.topics = 2;
    });

    // Without gossip, the entry first travels in the session that drains the frozen server.
    world.drop_gossip(SERVER, true);
    world.drop_gossip(successor, true);
    write(&mut world, successor, 1);
    let (_, written) = world.stamps(successor, 0)[0];

    // The other topic takes a second to drain, so the freeze outlasts that session.
    world.limit_uplink(SERVER, 50);
    world.publish_large(SERVER, 1, 1, 50_000);
    world.run_for(100 * MS);
    world.move_space(SERVER, successor);

    let has_arrived = world.run_while(20 * SEC, |world| {
        let is_missing = entries(world, SERVER) == 0;
        let complete_until = world.detail(SERVER, 0).unwrap().complete_until;
        assert!(!is_missing || complete_until < Some(written));
        is_missing
    });
    no_violation(&world);
    assert!(has_arrived);
    assert_eq!(world.sequencer(), Some(successor));
    assert!(
        world.entries_sent(successor, SERVER) > 1,
        "it was turned away once"
    );
}

/// CLO-11: the members bring the new server what the lost one had, and what they have written since.
#[test]
fn a_spare_replaces_a_server_that_is_lost_for_good() {
    let (spare, owner, peer, light) = (1, 2, 3, 4);
    let specs = vec![
        non_member(NodeSpec::archive()),
        non_member(NodeSpec::archive()),
        NodeSpec::peer(),
        NodeSpec::peer(),
        NodeSpec::light(10),
    ];
    // The ticket also names the owner, who can say where the space has moved.
    let mut world = made(specs, &[SERVER, owner], |knobs| {
        knobs.closed = 2;
        knobs.nodes = 5;
        knobs.spares = 1;
    });
    start_all(&mut world);
    world.run_for(5 * SEC);
    let window = world.open_timeline(light, 0, None, 10);
    write(&mut world, peer, 3);
    world.run_for(5 * SEC);
    assert_eq!(proven(&mut world, window), Some(3));

    world.crash(SERVER);
    write(&mut world, peer, 2);
    assert!(world.pending(peer, 0) >= Some(2));

    assert!(world.replace_server(owner, spare));
    assert_eq!(world.sequencer(), Some(spare));
    write(&mut world, peer, 1);
    world.run_for(30 * SEC);
    assert_eq!(entries(&world, spare), 6);
    assert_eq!(world.pending(peer, 0), Some(0));
    assert_eq!(proven(&mut world, window), Some(6));
}

/// CLO-5: the proof of a fork has both records, so it does not show which of them its sender has kept.
#[test]
fn a_member_on_the_other_branch_follows_the_term_that_ends_a_fork() {
    let witness = 1;
    let mut world = running(&[NodeSpec::light(10)], |_| {});
    world.act(&Action::BackUp { node: SERVER });
    world.invite(SERVER, None);
    world.run_for(SEC);
    world.stop(witness);
    world.stop(SERVER);
    world.roll_back(SERVER);
    world.start(SERVER);
    world.invite(SERVER, None);
    world.start(witness);
    world.run_for(10 * SEC);
    assert_eq!(world.roster(witness).unwrap().halt(), Some(Halt::Forked));

    assert!(world.replace_server(SERVER, SERVER));
    world.run_for(5 * SEC);
    no_violation(&world);
    assert_eq!(world.roster(witness).unwrap().halt(), None);
}

/// CMP-224: the former server was in reach when it stopped counting, and nobody has seen it go since.
#[test]
fn an_archive_waits_for_a_former_server_that_was_named_again_in_its_absence() {
    let (successor, archive, peer) = (1, 2, 3);
    let specs = [NodeSpec::archive(), NodeSpec::archive(), NodeSpec::peer()];
    let mut world = running(&specs, |knobs| knobs.archives = 3);
    world.move_space(SERVER, successor);
    world.run_for(10 * SEC);
    assert_eq!(world.sequencer(), Some(successor));
    world.stop(archive);
    world.stop(successor);
    assert!(world.replace_server(SERVER, SERVER));
    world.run_for(5 * SEC);
    world.stop(SERVER);

    world.start(archive);
    world.run_for(60 * SEC);
    no_violation(&world);
    let head = |node| world.roster(node).unwrap().roster().head();
    assert_eq!(head(archive), head(peer));
    assert_eq!(world.state(archive, 0).unwrap().synced, None);
}

/// CMP-219: the members do not know the bucket.
#[test]
fn a_server_that_offloads_confirms_entries() {
    let members = [1, 2];
    let mut world = running(&[NodeSpec::light(10), NodeSpec::peer()], |knobs| {
        knobs.buckets = 1;
        knobs.offloads = 2;
    });
    for member in members {
        write(&mut world, member, 1);
    }
    world.run_for(10 * SEC);
    no_violation(&world);
    assert_eq!(members.map(|member| world.pending(member, 0)), [Some(0); 2]);
}

/// VAL-9, CLO-10: a value stays pending while only another archive has it.
#[test]
fn a_pending_value_that_an_archive_has_counts_once() {
    let (archive, light) = (1, 2);
    let mut world = running(&[NodeSpec::archive(), NodeSpec::light(10)], |knobs| {
        knobs.archives = 2;
    });
    world.stop(light);
    write(&mut world, SERVER, 100);
    world.start(light);
    world.run_for(30 * SEC);
    world.stop(SERVER);

    world.run_for(20 * SEC);
    world.set_value((light, 0), None, "day", Some("Friday"));
    world.run_for(5 * SEC);
    assert_eq!(world.pending(light, 0), Some(1));
    assert_eq!(entries(&world, archive), 101);
    let view = world.open_values(light, 0, 0);
    world.run_for(10 * SEC);
    let shown = world.screen(view);
    assert_eq!((shown.unproven, shown.values.count), (None, 1));
}

/// A space at rest, whose server is the owner's device. The other nodes are numbered from 1.
fn running(others: &[NodeSpec], tune: impl FnOnce(&mut Knobs)) -> World {
    let mut world = tuned([&[NodeSpec::archive()], others].concat(), |knobs| {
        knobs.closed = 1;
        tune(knobs);
    });
    start_all(&mut world);
    world.run_for(5 * SEC);
    world
}

fn non_member(spec: NodeSpec) -> NodeSpec {
    NodeSpec {
        person: Person::Nobody,
        ..spec
    }
}

fn write(world: &mut World, node: usize, messages: u64) {
    for _ in 0..messages {
        world.publish(node, 0, 1);
        world.run_for(50 * MS);
    }
}

/// How many messages a window shows, if it is proven.
fn proven(world: &mut World, window: TimelineId) -> Option<usize> {
    let shown = world.screen(window);
    no_violation(world);
    shown.unproven.is_none().then_some(shown.messages.len())
}

/// CMP-222.
#[test]
fn a_server_that_is_rolled_back_into_its_first_sync_needs_no_declaration() {
    let successor = 1;
    let mut world = tuned(
        vec![NodeSpec::archive(), NodeSpec::archive(), NodeSpec::peer()],
        |knobs| {
            knobs.closed = 1;
            knobs.archives = 2;
        },
    );
    world.start(successor);
    world.run_for(SEC);
    assert!(!world.state(successor, 0).unwrap().has_everything);
    world.act(&Action::BackUp { node: successor });
    world.start(SERVER);
    world.start(2);
    write(&mut world, SERVER, 3);
    world.run_for(20 * SEC);
    world.move_space(SERVER, successor);
    world.run_for(20 * SEC);

    world.stop(successor);
    world.roll_back(successor);
    world.start(successor);
    reaches(&mut world, successor, 3, 60 * SEC);
}
