//! A revocation ends what a writer adds to a granted topic, and leaves what it has written.

use osier_core::{
    Control, Entry, Role, Verified,
    testing::{Chain, secret},
};
use osier_session::Lsn;
use osier_sim::{Action, NodeSpec, SEC, World};

use super::support::{no_violation, publish_grant, running, write};

const OWNER: usize = 0;
const MEMBER: usize = 1;
const OTHER: usize = 2;
const LIGHT: usize = 3;

/// A writer without a node, so that a test decides who has its entries.
const WRITER: u64 = 77;

fn granted(members: &[NodeSpec]) -> World {
    let mut world = running(members, |knobs| (knobs.granted, knobs.values) = (1, 1));
    let node = secret(WRITER).node_id();
    world.publish_control(
        OWNER,
        0,
        &Control::Grant {
            node,
            rank: Control::WRITER_RANK,
            role: Role::Peer,
        },
    );
    publish_grant(&mut world, MEMBER, Control::WRITER_RANK, Role::Peer);
    settle(&mut world);
    world
}

fn two_peers() -> World {
    granted(&[NodeSpec::peer(), NodeSpec::peer()])
}

fn settle(world: &mut World) {
    world.run_for(90 * SEC);
    no_violation(world);
}

fn chain(world: &World, text: &[u8], count: usize) -> Vec<Verified<Entry>> {
    let mut chain = Chain::in_topic(WRITER, world.topic(0));
    (0..count).map(|_| chain.next(text)).collect()
}

/// Stops a node, and puts entries on its disk.
fn leave_with(world: &mut World, node: usize, entries: &[Verified<Entry>]) {
    world.stop(node);
    world.run_for(5 * SEC);
    world.preload(node, entries.to_vec());
}

fn bring_back(world: &mut World, node: usize) {
    world.start(node);
    settle(world);
}

fn revoke_with(world: &mut World, held: &[Verified<Entry>]) {
    world.deliver(OWNER, held.to_vec());
    settle(world);
    world.revoke(0, secret(WRITER).node_id(), 0);
    settle(world);
}

fn counted(world: &World) -> [usize; 3] {
    let writer = secret(WRITER).node_id();
    [OWNER, MEMBER, OTHER].map(|node| {
        world
            .stamps(node, 0)
            .iter()
            .filter(|(id, _)| *id == writer)
            .count()
    })
}

/// `ENT-241`, `ENT-242`.
#[test]
fn a_gap_takes_what_was_lost_and_nothing_else() {
    let mut world = two_peers();
    let entries = chain(&world, b"honest", 9);
    leave_with(&mut world, MEMBER, &entries);
    revoke_with(&mut world, &[&entries[..2], &entries[6..]].concat());
    world.deliver(OTHER, chain(&world, b"after the revocation", 5));
    settle(&mut world);
    assert_eq!(counted(&world), [5, 9, 5]);
    bring_back(&mut world, MEMBER);
    assert_eq!(counted(&world), [9; 3]);
}

/// Losses can leave the owner with any subset of a chain, and the revoked writer can go on from any entry.
#[test]
#[ignore = "takes long"]
fn after_any_losses_a_cut_keeps_the_past_and_takes_nothing_new() {
    const LENGTH: usize = 4;
    for subset in 0_usize..1 << LENGTH {
        for shared in 0..=LENGTH {
            let mut world = two_peers();
            let honest = chain(&world, b"honest", LENGTH);
            let mut thief = Chain::in_topic(WRITER, world.topic(0));
            let forged: Vec<_> = (0..=LENGTH)
                .map(|index| thief.next(if index < shared { b"honest" } else { b"forged" }))
                .collect();
            let held: Vec<_> = (0..LENGTH)
                .filter(|index| subset >> index & 1 == 1)
                .collect();
            let proven = held.last().map_or(0, |last| last + 1);
            leave_with(&mut world, MEMBER, &honest);
            revoke_with(
                &mut world,
                &held
                    .iter()
                    .map(|index| honest[*index].clone())
                    .collect::<Vec<_>>(),
            );
            for node in [OTHER, OWNER] {
                world.deliver(node, forged[shared..].to_vec());
            }
            settle(&mut world);
            assert_eq!(
                counted(&world),
                [held.len(), LENGTH, held.len()],
                "{held:?}, {shared}"
            );

            bring_back(&mut world, MEMBER);
            assert_eq!(counted(&world), [proven; 3], "{held:?}, {shared}");
            let logged = world.read_log(OWNER, 0, Lsn::START);
            let set_aside = world.set_aside(OWNER, 0);
            assert!(
                honest[..proven]
                    .iter()
                    .all(|entry| logged.iter().any(|(_, hash)| *hash == entry.hash()))
            );
            assert!(
                honest[proven..]
                    .iter()
                    .all(|entry| set_aside.contains(entry))
            );
        }
    }
}

/// `ENT-241`.
#[test]
fn both_branches_of_a_fork_stay() {
    let mut world = two_peers();
    let branches = [chain(&world, b"one", 3), chain(&world, b"other", 2)];
    revoke_with(&mut world, &branches.concat());
    assert_eq!(counted(&world), [5; 3]);
}

/// `ENT-212`, `ENT-242`. They are more than the quarantine's limit.
#[test]
fn the_owner_takes_a_history_of_which_it_had_nothing() {
    let mut world = two_peers();
    let entries = chain(&world, b"honest", 1_200);
    leave_with(&mut world, MEMBER, &entries);
    revoke_with(&mut world, &[]);
    bring_back(&mut world, MEMBER);
    assert_eq!(counted(&world), [0; 3]);
    world.take_set_aside(0);
    settle(&mut world);
    assert_eq!(counted(&world), [1_200; 3]);
}

/// `RET-5`.
#[test]
fn a_retraction_that_arrives_after_the_revocation_counts() {
    let mut world = two_peers();
    write(&mut world, MEMBER, 1);
    let (_, password) = world.read_log(OWNER, 0, Lsn::START).pop().unwrap();
    world.partition(&[MEMBER], &[OWNER, OTHER]);
    world.retract(MEMBER, 0, password);
    world.revoke(0, world.node_id(MEMBER), 0);
    settle(&mut world);
    world.reconnect(&[MEMBER], &[OWNER, OTHER]);
    settle(&mut world);
    for node in [OWNER, OTHER] {
        assert!(!world.has_text(node, world.topic(0), &password));
    }
}

/// `TML-18`.
#[test]
fn a_window_applies_a_revocation_that_one_of_its_archives_lacks() {
    let mut world = granted(&[NodeSpec::peer(), NodeSpec::archive(), NodeSpec::light(10)]);
    publish_grant(&mut world, OTHER, 10, Role::Archive);
    write(&mut world, OWNER, 30);
    world.set_value((MEMBER, 0), None, "day", Some("spam"));
    write(&mut world, MEMBER, 1);
    world.stop(MEMBER);
    let open = |world: &mut World| {
        (
            world.open_timeline(LIGHT, 0, None, 5),
            world.open_values(LIGHT, 0, 5),
        )
    };
    let spam = |world: &mut World, (messages, values)| {
        settle(world);
        let (messages, values) = (world.screen(messages), world.screen(values));
        assert_eq!((messages.unproven, values.unproven), (None, None));
        let shown = messages
            .messages
            .iter()
            .filter(|message| message.author() == world.node_id(MEMBER));
        shown.count() + values.values.list.len()
    };
    let views = open(&mut world);
    assert_eq!(spam(&mut world, views), 2);

    world.partition(&[OWNER], &[OTHER]);
    settle(&mut world);
    world.revoke(0, world.node_id(MEMBER), 2);
    assert_eq!(spam(&mut world, views), 0);
    world.stop(LIGHT);
    bring_back(&mut world, LIGHT);
    let views = open(&mut world);
    assert_eq!(spam(&mut world, views), 0);
}

/// `CMP-229`.
#[test]
fn members_see_a_declared_loss_until_it_is_dismissed() {
    let mut world = granted(&[NodeSpec::peer(), NodeSpec::light(10)]);
    let told = |world: &World| {
        [OWNER, MEMBER, OTHER].map(|node| world.detail(node, 0).unwrap().lost_before.is_some())
    };
    world.act(&Action::BackUp { node: OWNER });
    world.stop(OWNER);
    world.restore(OWNER);
    bring_back(&mut world, OWNER);
    assert_eq!(told(&world), [false; 3]);
    world.declare_complete(OWNER, 0);
    let timeline = world.open_timeline(OTHER, 0, None, 5);
    world.run_for(10 * SEC);
    assert_eq!(told(&world), [true; 3]);
    assert!(world.timeline(timeline).unwrap().lost_before.is_some());
    settle(&mut world);
    world.dismiss_loss(OWNER, 0);
    world.run_for(10 * SEC);
    assert_eq!(told(&world), [false; 3]);
}

/// The owner and `MEMBER` are archives, and `declarer` has declared a loss. Its backup is older than that.
fn with_declared_loss(declarer: usize) -> World {
    let mut world = granted(&[NodeSpec::archive(), NodeSpec::peer(), NodeSpec::light(10)]);
    publish_grant(&mut world, MEMBER, 10, Role::Archive);
    settle(&mut world);
    world.act(&Action::BackUp { node: declarer });
    world.declare_complete(declarer, 0);
    write(&mut world, OWNER, 3);
    settle(&mut world);
    assert_eq!(shows_loss(&world), [true; 3]);
    world
}

fn shows_loss(world: &World) -> [bool; 3] {
    [OWNER, OTHER, LIGHT].map(|node| {
        world
            .detail(node, 0)
            .expect("it runs")
            .lost_before
            .is_some()
    })
}

fn dismiss_on_owner(world: &mut World) {
    world.dismiss_loss(OWNER, 0);
    settle(world);
    assert_eq!(shows_loss(world), [false; 3]);
    world.stop(OWNER);
    bring_back(world, OWNER);
    assert_eq!(shows_loss(world), [false; 3]);
}

/// `CMP-229`.
#[test]
fn a_declared_loss_outlives_the_revocation_of_its_archive() {
    let mut world = with_declared_loss(MEMBER);
    world.revoke(0, world.node_id(MEMBER), 0);
    settle(&mut world);
    assert_eq!(shows_loss(&world), [true; 3]);
    dismiss_on_owner(&mut world);
}

/// `CMP-229`.
#[test]
fn a_declared_loss_outlives_the_disk_of_its_archive() {
    let mishaps: [fn(&mut World, usize); 3] = [World::restore, World::roll_back, World::wipe];
    for mishap in mishaps {
        let mut world = with_declared_loss(OWNER);
        world.stop(OWNER);
        mishap(&mut world, OWNER);
        bring_back(&mut world, OWNER);
        assert_eq!(shows_loss(&world), [true; 3]);
        dismiss_on_owner(&mut world);
    }
}

/// LGT-6. The retraction is below the cache's floor by the time that its node returns.
#[test]
fn a_revoked_light_node_erases_its_retracted_message() {
    let mut world = granted(&[NodeSpec::light(10)]);
    write(&mut world, MEMBER, 2);
    world.stop(MEMBER);
    world.act(&Action::Retract {
        node: OWNER,
        topic: 0,
        choice: 0,
    });
    world.run_for(5 * SEC);
    world.revoke(0, world.node_id(MEMBER), 1);
    write(&mut world, OWNER, 200);
    bring_back(&mut world, MEMBER);
    assert_eq!(world.unerased(&[OWNER, MEMBER], 0), None);
}
