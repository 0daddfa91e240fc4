//! What one node forgets, the others keep.

use osier_core::{Control, EntryHash, Role, testing::secret};
use osier_session::Lsn;
use osier_sim::{Action, NodeSpec, SEC, World};

use super::support::{entries, made, no_violation, publish_grant, running, write};

const SERVER: usize = 0;
const MEMBER: usize = 1;
const OTHER: usize = 2;
const WRITER: usize = 3;

fn newest(world: &World) -> EntryHash {
    let last = world.read_log(SERVER, 0, Lsn::START).pop();
    last.expect("it has a message").1
}

/// Has the server write until the light members have evicted all that came before.
fn bury(world: &mut World) {
    write(world, SERVER, 40);
    world.run_for(30 * SEC);
}

fn restore(world: &mut World) {
    world.stop(SERVER);
    world.restore(SERVER);
    world.start(SERVER);
    world.run_for(60 * SEC);
    no_violation(world);
}

fn written_by(world: &World, author: usize) -> usize {
    let stamps = world.stamps(SERVER, 0).into_iter();
    stamps
        .filter(|(id, _)| *id == world.node_id(author))
        .count()
}

fn revoke_all(world: &mut World, writer: usize) {
    let node = world.node_id(writer);
    world.publish_control(SERVER, 0, &Control::Revoke { node, last: None });
    world.run_for(10 * SEC);
}

/// `LGT-17`, `LGT-18`.
#[test]
fn own_writes_return_after_each_restore() {
    for closed in [0, 1] {
        let mut world = running(&[NodeSpec::light(10)], |knobs| knobs.closed = closed);
        write(&mut world, MEMBER, 1);
        let password = newest(&world);
        world.act(&Action::BackUp { node: SERVER });
        world.retract(MEMBER, 0, password);
        world.set_value((MEMBER, 0), None, "day", Some("Friday"));
        write(&mut world, MEMBER, 3);
        for _ in 0..2 {
            bury(&mut world);
            restore(&mut world);
            assert_eq!(written_by(&world, MEMBER), 6);
            assert!(!world.has_text(SERVER, world.topic(0), &password));
            world.declare_complete(SERVER, 0);
            world.run_for(5 * SEC);
        }
    }
}

/// `LGT-18`: the archive has the member's last entry, so its marker shows no loss.
#[test]
fn own_writes_fill_a_gap_that_was_declared_lost() {
    let mut world = running(&[NodeSpec::light(10), NodeSpec::light(10)], |_| {});
    world.act(&Action::BackUp { node: SERVER });
    write(&mut world, MEMBER, 4);
    bury(&mut world);
    write(&mut world, MEMBER, 1);
    world.stop(MEMBER);
    restore(&mut world);
    world.declare_complete(SERVER, 0);
    bury(&mut world);
    assert_eq!(written_by(&world, MEMBER), 1);
    world.start(MEMBER);
    world.run_for(5 * SEC);
    no_violation(&world);
    assert_eq!(written_by(&world, MEMBER), 5);
}

/// `LGT-17`, `RET-6`.
#[test]
fn a_kept_message_is_erased_whether_its_retraction_is_seen_or_skipped() {
    for is_away in [false, true] {
        let mut world = running(&[NodeSpec::light(10)], |_| {});
        write(&mut world, MEMBER, 1);
        let password = newest(&world);
        write(&mut world, MEMBER, 2);
        bury(&mut world);
        if is_away {
            world.stop(MEMBER);
        }
        world.retract(SERVER, 0, password);
        bury(&mut world);
        if is_away {
            world.start(MEMBER);
        }
        world.run_for(5 * SEC);
        let kept = world.set_aside(MEMBER, 0);
        assert_eq!(kept.len(), 2);
        for entry in kept {
            assert_eq!(entry.has_all_text(), entry.hash() != password);
        }
    }
}

/// `LGT-9`.
#[test]
fn a_new_grant_brings_evicted_writes_back_at_once() {
    let mut world = running(&[NodeSpec::light(10)], |knobs| knobs.granted = 1);
    grant(&mut world, MEMBER, Control::WRITER_RANK, Role::Peer);
    write(&mut world, MEMBER, 5);
    bury(&mut world);
    revoke_all(&mut world, MEMBER);
    assert_eq!(written_by(&world, MEMBER), 0);
    grant(&mut world, MEMBER, Control::WRITER_RANK, Role::Peer);
    write(&mut world, MEMBER, 1);
    assert_eq!(written_by(&world, MEMBER), 6);
    assert_eq!(world.pending(MEMBER, 0), Some(0));
}

/// A granted topic that has outgrown the light member's cache, and whose second archive has just stopped.
fn with_absent_archive() -> World {
    let members = [NodeSpec::light(10), NodeSpec::archive(), NodeSpec::peer()];
    let mut world = running(&members, |knobs| knobs.granted = 1);
    grant(&mut world, OTHER, 100, Role::Archive);
    bury(&mut world);
    world.stop(OTHER);
    world
}

fn grant(world: &mut World, node: usize, rank: u16, role: Role) {
    publish_grant(world, node, rank, role);
    world.run_for(SEC);
}

/// Lets the second archive take over with `unseen` messages of its own. Returns the first archive's last message.
fn take_over(world: &mut World, unseen: u64) -> EntryHash {
    let message = newest(world);
    assert!(world.has_text(MEMBER, world.topic(0), &message));
    world.stop(WRITER);
    world.stop(SERVER);
    world.partition(&[OTHER], &[MEMBER]);
    world.start(OTHER);
    write(world, OTHER, unseen);
    world.reconnect(&[OTHER], &[MEMBER]);
    world.run_for(90 * SEC);
    no_violation(world);
    message
}

/// `LGT-18`.
#[test]
fn a_cache_hands_over_a_grant_that_an_archive_has_missed() {
    let mut world = with_absent_archive();
    grant(&mut world, WRITER, Control::WRITER_RANK, Role::Peer);
    write(&mut world, WRITER, 1);
    let message = take_over(&mut world, 0);
    assert!(world.has_text(OTHER, world.topic(0), &message));
}

/// `LGT-18`.
#[test]
fn a_cache_sets_aside_a_rejected_message_until_an_archive_has_it() {
    let mut world = with_absent_archive();
    grant(&mut world, WRITER, Control::WRITER_RANK, Role::Peer);
    bury(&mut world);
    write(&mut world, WRITER, 1);
    let message = take_over(&mut world, 0);
    assert_eq!(world.set_aside(MEMBER, 0)[0].hash(), message);
    world.start(SERVER);
    world.run_for(90 * SEC);
    assert_eq!(world.set_aside(MEMBER, 0), []);
}

/// `LGT-18`, `ENT-212`.
#[test]
fn a_cache_keeps_nothing_that_the_owner_has_discarded() {
    let mut world = with_absent_archive();
    grant(&mut world, WRITER, Control::WRITER_RANK, Role::Peer);
    write(&mut world, WRITER, 1);
    let spam = newest(&world);
    revoke_all(&mut world, WRITER);
    assert!(!world.has_text(MEMBER, world.topic(0), &spam));
    assert_eq!(world.set_aside(MEMBER, 0), []);
}

/// `LGT-18`.
#[test]
fn a_cache_hands_over_a_message_before_newer_ones_evict_it() {
    for unseen in [0, 40] {
        let mut world = with_absent_archive();
        write(&mut world, SERVER, 1);
        let message = take_over(&mut world, unseen);
        assert!(world.has_text(OTHER, world.topic(0), &message));
    }
}

/// `CLO-10`.
#[test]
fn a_server_that_was_put_back_forks_nothing_by_an_expiry() {
    let mut world = running(&[NodeSpec::peer()], |knobs| knobs.closed = 1);
    world.invite(SERVER, Some(10_000));
    world.act(&Action::BackUp { node: SERVER });
    world.invite(SERVER, None);
    world.run_for(SEC);
    world.stop(SERVER);
    world.roll_back(SERVER);
    world.run_for(11 * SEC);
    world.start(SERVER);
    world.run_for(30 * SEC);
    let links = |world: &World| {
        world
            .roster(MEMBER)
            .expect("it runs")
            .roster()
            .links()
            .len()
    };
    let before = links(&world);
    world.invite(SERVER, None);
    world.run_for(SEC);
    no_violation(&world);
    assert_eq!(
        links(&world),
        before,
        "the next change closes the expired one"
    );
}

/// `LGT-17`. Only a peer has answered, so its store is no cache yet.
#[test]
fn a_newcomer_with_a_slow_clock_keeps_what_it_writes_before_it_meets_an_archive() {
    let mut world = made(
        vec![NodeSpec::archive(), NodeSpec::peer(), NodeSpec::light(10)],
        &[SERVER, MEMBER],
        |knobs| knobs.relays = 1,
    );
    world.start(SERVER);
    world.start(MEMBER);
    write(&mut world, SERVER, 20);
    // Grants come beside a screen, so the peer sends more entries than the store keeps.
    for number in 50..55 {
        let node = secret(number).node_id();
        world.publish_control(
            SERVER,
            0,
            &Control::Grant {
                node,
                rank: 100,
                role: Role::Peer,
            },
        );
        world.run_for(SEC);
    }
    world.stop(SERVER);
    world.act(&Action::WallJump {
        node: OTHER,
        by_ms: -50_000,
    });
    world.start(OTHER);
    world.run_for(10 * SEC);

    world.stop(MEMBER);
    for _ in 0..3 {
        world.publish(OTHER, 0, 1);
        world.run_for(SEC);
    }
    world.start(SERVER);
    world.run_for(90 * SEC);
    no_violation(&world);
    assert_eq!(written_by(&world, OTHER), 3);
}

/// `LGT-17`.
#[test]
fn a_light_node_keeps_what_it_has_delivered_in_a_refresh_that_it_could_not_store() {
    let mut world = made(
        vec![NodeSpec::archive(), NodeSpec::light(5)],
        &[SERVER],
        |knobs| {
            knobs.relays = 1;
        },
    );
    world.start(MEMBER);
    write(&mut world, MEMBER, 1);
    world.act(&Action::DiskFull {
        node: MEMBER,
        span: 60 * SEC,
    });
    world.start(SERVER);
    world.run_for(50 * SEC);
    assert_eq!(world.stored_count(SERVER, 0), 1);
    world.stop(SERVER);
    world.run_for(20 * SEC);
    for _ in 0..10 {
        write(&mut world, MEMBER, 1);
    }
    assert_eq!(
        world.read_log(MEMBER, 0, Lsn::START).len() + world.set_aside(MEMBER, 0).len(),
        11
    );
}

/// `LGT-2`, `LGT-17`.
#[test]
fn a_light_node_keeps_its_writes_while_it_acts_as_a_replay_node() {
    let mut world = running(&[NodeSpec::light(5)], |knobs| {
        knobs.relays = 1;
    });
    for _ in 0..20 {
        write(&mut world, MEMBER, 1);
    }
    publish_grant(&mut world, MEMBER, 100, Role::Replay);
    for _ in 0..20 {
        write(&mut world, SERVER, 1);
    }
    write(&mut world, MEMBER, 1);
    world.run_for(30 * SEC);
    no_violation(&world);
    let logged = world
        .stamps(MEMBER, 0)
        .iter()
        .filter(|(author, _)| *author == world.node_id(MEMBER))
        .count();
    assert_eq!(logged + world.set_aside(MEMBER, 0).len(), 21);
}

/// `LGT-17`.
#[test]
fn a_light_node_returns_its_writes_while_it_acts_as_a_replay_node() {
    for is_restored in [true, false] {
        let mut world = running(&[NodeSpec::light(5)], |knobs| knobs.relays = 1);
        publish_grant(&mut world, MEMBER, 100, Role::Replay);
        world.run_for(10 * SEC);
        world.act(&Action::BackUp { node: SERVER });
        for _ in 0..30 {
            write(&mut world, MEMBER, 1);
        }
        world.run_for(90 * SEC);
        let before = entries(&world, SERVER);
        assert!(world.set_aside(MEMBER, 0).len() > 10);

        world.stop(MEMBER);
        world.stop(SERVER);
        if is_restored {
            world.restore(SERVER);
        } else {
            world.roll_back(SERVER);
        }
        world.start(SERVER);
        world.start(MEMBER);
        world.run_for(90 * SEC);
        no_violation(&world);
        assert_eq!(entries(&world, SERVER), before);
    }
}
