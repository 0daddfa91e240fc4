//! What a removal from a closed space must not lead to.

use osier_roster::Change;
use osier_sim::{Action, Knobs, MS, NodeSpec, Person, SEC, World};
use osier_status::{SyncEvent, TopicPhase};

use super::support::{entries, has_emitted, made, no_violation, phase, reaches, start_all};

const SERVER: usize = 0;
const MEMBER: usize = 1;

fn running(specs: Vec<NodeSpec>, tune: impl FnOnce(&mut Knobs)) -> World {
    let mut world = made(specs, &[SERVER, MEMBER], |knobs| {
        knobs.closed = 1;
        tune(knobs);
    });
    start_all(&mut world);
    world.run_for(5 * SEC);
    world
}

/// `CLO-5`. Signatures are deterministic, so a proof that is sent back has the bytes of one that the link has made.
#[test]
fn a_proof_that_may_have_been_sent_back_gets_no_records() {
    for (signs_no_hello, was_shown_the_proof) in [(true, true), (true, false), (false, true)] {
        let member = NodeSpec {
            signs_no_hello,
            ..NodeSpec::peer()
        };
        let mut world = running(vec![NodeSpec::archive(), member], |_| {});
        world.remove_member(MEMBER);
        let invite = world.invite(SERVER, None);
        if was_shown_the_proof {
            world.join(SERVER, &invite);
        }
        world.run_for(SEC);
        let records = |world: &World| world.roster(MEMBER).unwrap().records().len();
        let before = records(&world);
        let is_believed = !(signs_no_hello && was_shown_the_proof);
        assert!(
            !world.try_join(MEMBER, &invite),
            "a removed device needs an invite of its own"
        );
        assert_eq!(records(&world) > before, is_believed);
        no_violation(&world);
    }
}

/// `CLO-8`. The member's last messages have the oldest dates, so the replay node prunes those.
#[test]
fn a_replay_node_gets_back_the_start_of_a_chain_whose_end_it_has_pruned() {
    const REPLAY: usize = 2;
    let mut world = running(
        vec![NodeSpec::archive(), NodeSpec::peer(), NodeSpec::replay(8)],
        |_| {},
    );
    let write = |world: &mut World, node, messages| {
        for _ in 0..messages {
            world.publish(node, 0, 1);
            world.run_for(10 * MS);
        }
    };
    write(&mut world, MEMBER, 3);
    world.run_for(SEC);
    world.stop(MEMBER);
    world.act(&Action::WallJump {
        node: MEMBER,
        by_ms: -100_000_000,
    });
    world.partition(&[MEMBER], &[SERVER]);
    world.start(MEMBER);
    write(&mut world, MEMBER, 3);
    world.reconnect(&[MEMBER], &[SERVER]);
    world.run_for(10 * SEC);
    write(&mut world, SERVER, 4);
    world.run_for(5 * SEC);
    let before = entries(&world, REPLAY);
    assert!(before < entries(&world, SERVER));

    world.remove_member(MEMBER);
    world.run_for(20 * SEC);
    no_violation(&world);
    assert!(has_emitted(&world, REPLAY, |event| matches!(
        event,
        SyncEvent::Withdrawn { .. }
    )));
    assert_eq!(
        (phase(&world, REPLAY), entries(&world, REPLAY)),
        (Some(TopicPhase::Synced), before)
    );
}

/// `POL-205`. The third archive takes a message and stops while no other is watching.
#[test]
fn an_archive_that_was_removed_for_a_while_has_seen_no_other_leave() {
    const FORMER: usize = 1;
    const THIRD: usize = 2;
    let former = NodeSpec {
        person: Person::Nobody,
        ..NodeSpec::archive()
    };
    let mut world = running(
        vec![NodeSpec::archive(), former, NodeSpec::archive()],
        |knobs| knobs.archives = 3,
    );
    world.change_roster(SERVER, Change::RemoveArchive(world.node_id(FORMER)));
    world.run_for(5 * SEC);
    world.stop(SERVER);
    world.publish(THIRD, 0, 1);
    world.run_for(SEC);
    world.stop(THIRD);
    world.start(SERVER);
    world.change_roster(SERVER, Change::SetArchive(world.server(FORMER)));
    world.run_for(20 * SEC);
    no_violation(&world);
    assert_eq!(phase(&world, FORMER), Some(TopicPhase::Failed));

    world.start(THIRD);
    reaches(&mut world, FORMER, 1, 20 * SEC);
}
