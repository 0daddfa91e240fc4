//! Sessions that something overtakes before their handshake has ended.

use osier_core::Role;
use osier_roster::Change;
use osier_sim::{Action, MS, NodeSpec, Person, SEC};

use super::support::{joined_through, no_violation, running, sessions_begun, tuned, world, write};

/// `CMP-223`. The restored archive has fewer entries than its earlier store, and one that nobody else has.
#[test]
fn a_checkpoint_from_before_a_restore_does_not_answer_for_a_later_handshake() {
    let (restored, other, author, joiner) = (0, 1, 2, 3);
    let specs = vec![
        NodeSpec::archive().trusting(other, 10, Role::Archive),
        NodeSpec::archive(),
        NodeSpec::peer(),
        NodeSpec::peer().trusting(other, 10, Role::Archive),
    ];
    let mut world = tuned(specs, |_| {});
    (0..joiner).for_each(|node| world.start(node));
    write(&mut world, restored, 1);
    world.act(&Action::BackUp { node: restored });
    world.stop(author);
    write(&mut world, other, 5);
    world.stop(restored);
    world.run_for(30 * SEC);

    world.partition(&[other], &[restored, author, joiner]);
    world.restore(restored);
    world.start(restored);
    world.start(author);
    write(&mut world, author, 1);
    world.stop(author);
    assert_eq!(world.stored_count(restored, 0), 2);

    world.limit_downlink(joiner, 1);
    world.start(joiner);
    assert!(world.run_while(20 * SEC, |world| sessions_begun(world, joiner, 0) == 0));
    world.partition(&[restored], &[joiner]);
    world.disconnect(restored, joiner);
    world.reconnect(&[other], &[joiner]);
    world.run_for(90 * SEC);
    no_violation(&world);
    assert_eq!(world.stored_count(joiner, 0), 6);
    assert_eq!(world.state(joiner, 0).unwrap().synced, None);
}

/// `CLO-6`. The second archive has not heard of the removal, and serves the removed device.
#[test]
fn a_request_from_before_a_removal_carries_no_later_message() {
    let (server, stale, removed, author) = (0, 1, 2, 3);
    for spec in [NodeSpec::peer(), NodeSpec::light(10)] {
        for delay in [0, 200 * MS, 1_000 * MS, 1_900 * MS] {
            let host = NodeSpec {
                person: Person::SameAs(server),
                ..NodeSpec::archive()
            };
            let mut world = running(&[host, NodeSpec::peer(), spec.clone()], |knobs| {
                knobs.closed = 1;
            });
            world.change_roster(server, Change::SetArchive(world.server(stale)));
            world.run_for(10 * SEC);
            world.stop(author);
            world.partition(&[server], &[stale, removed]);
            world.partition(&[author], &[removed]);
            world.remove_member(removed);

            world.partition(&[author], &[stale]);
            world.start(author);
            let id = world.node_id(removed);
            assert!(world.run_while(10 * SEC, |world| {
                world
                    .roster(author)
                    .is_none_or(|log| log.roster().lists(id))
            }));
            world.publish(author, 0, 1);
            world.run_for(delay);
            world.reconnect(&[author], &[stale]);
            world.run_for(30 * SEC);
            no_violation(&world);
            assert_eq!(world.stored_count(removed, 0), 0);
        }
    }
}

/// `CMP-223`.
#[test]
fn an_empty_store_does_not_answer_for_the_handshake_of_a_wiped_one() {
    let (wiped, other) = (0, 1);
    let mut world = running(&[NodeSpec::archive()], |_| {});
    write(&mut world, wiped, 1);
    world.run_for(30 * SEC);
    world.partition(&[wiped], &[other]);
    write(&mut world, wiped, 5);
    world.run_for(60 * SEC);
    world.drop_gossip(other, true);
    world.limit_downlink(other, 1);
    world.reconnect(&[wiped], &[other]);
    let healed = world.now();
    assert!(world.run_while(120 * SEC, |world| sessions_begun(world, other, healed) == 0));
    world.disconnect(wiped, other);
    world.crash(wiped);
    world.wipe(wiped);
    world.start(wiped);
    world.run_for(20 * SEC);
    no_violation(&world);
    assert_eq!(world.state(other, 0).unwrap().synced, None);
}

/// `CMP-223`. The checkpoint of the archive's session dates from before the dial.
#[test]
fn entries_that_an_archive_took_while_it_dialled_are_missed_after_its_rollback() {
    let (archive, member) = (0, 1);
    let specs = vec![NodeSpec::archive(), NodeSpec::peer()];
    let mut world = joined_through(&[archive, member], specs);
    world.start(archive);
    world.publish(archive, 0, 200);
    world.run_for(SEC);
    world.act(&Action::BackUp { node: archive });
    world.publish(archive, 0, 3);
    world.run_for(100 * MS);

    world.limit_downlink(member, 12);
    world.start(member);
    assert!(world.run_while(5 * SEC, |world| sessions_begun(world, archive, 0) == 0));
    world.run_for(150 * MS);
    assert_eq!(sessions_begun(&world, member, 0), 0);
    world.crash(archive);
    world.roll_back(archive);
    world.start(archive);
    world.run_for(60 * SEC);
    no_violation(&world);
    assert_eq!(world.stored_count(member, 0), 200);
    assert_eq!(world.state(member, 0).unwrap().synced, None);
    assert!(world.detail(archive, 0).unwrap().is_recovering);
}

/// `SES-23`. The link is so slow that it can break between the archive's summary and its checkpoint.
#[test]
fn a_member_that_has_reported_a_session_notices_the_rollback_of_its_entries() {
    let (archive, member) = (0, 1);
    let mut world = world(vec![NodeSpec::archive(), NodeSpec::peer()]);
    world.start(archive);
    write(&mut world, archive, 1);
    world.act(&Action::BackUp { node: archive });
    write(&mut world, archive, 3);

    world.drop_gossip(member, true);
    world.limit_downlink(member, 1);
    world.start(member);
    assert!(world.run_while(20 * SEC, |world| sessions_begun(world, member, 0) == 0));
    world.disconnect(archive, member);
    world.crash(archive);
    world.roll_back(archive);
    world.start(archive);
    world.run_for(60 * SEC);
    no_violation(&world);
    assert_eq!(world.stored_count(member, 0), 1);
    assert_eq!(world.state(member, 0).unwrap().synced, None);
    assert!(world.detail(archive, 0).unwrap().is_recovering);
}
