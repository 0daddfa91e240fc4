//! A conversation stays in order when a clock is wrong (`TML-17`).

use osier_sim::{Action, NodeSpec, SEC, World};

use super::support::{no_violation, start_all, world};

const HOUR_MS: i64 = 3_600_000;

/// An archive and two members, who take turns. The clock of node `wrong` is off.
fn talk(member: &NodeSpec, wrong: usize, off_ms: i64) -> World {
    let mut specs = vec![NodeSpec::archive(), member.clone(), member.clone()];
    specs[wrong].wall_off_ms = off_ms;
    let mut world = world(specs);
    start_all(&mut world);
    world.run_for(3 * SEC);
    for node in [1, 2, 0, 1, 0, 2, 1] {
        world.publish(node, 0, 1);
        world.run_for(SEC);
    }
    no_violation(&world);
    world
}

#[test]
fn an_answer_follows_its_question_whichever_clock_is_wrong() {
    for member in [
        NodeSpec::peer(),
        NodeSpec::replay(100),
        NodeSpec::light(100),
    ] {
        for wrong in [0, 1] {
            for off_ms in [40_000, 110_000, 300_000, HOUR_MS, 13 * HOUR_MS]
                .into_iter()
                .flat_map(|ms| [ms, -ms])
            {
                let written = talk(&member, wrong, off_ms).stamps(0, 0);
                assert_eq!(written.len(), 7);
                assert!(
                    written.is_sorted_by(|a, b| a.1 < b.1),
                    "{member:?}, node {wrong}, {off_ms} ms: {written:?}"
                );
            }
        }
    }
}

#[test]
fn a_slow_clock_is_still_made_up_for_after_an_offline_restart() {
    for member in [NodeSpec::peer(), NodeSpec::light(100)] {
        for (off_ms, by_ms) in [(-HOUR_MS, 0), (0, -HOUR_MS / 4)] {
            let mut world = talk(&member, 1, off_ms);
            world.publish(2, 0, 1);
            world.run_for(10 * SEC);
            for node in [1, 2, 0] {
                world.stop(node);
            }
            world.act(&Action::WallJump { node: 1, by_ms });
            world.start(1);
            world.publish(1, 0, 1);
            world.run_for(SEC);
            let written = world.stamps(1, 0);
            assert_eq!(written.len(), 9);
            assert!(
                written.is_sorted_by(|a, b| a.1 < b.1),
                "{member:?}, {off_ms} ms, {by_ms} ms: {written:?}"
            );

            let timeline = world.open_timeline(1, 0, None, 50);
            world.run_for(SEC);
            let shown = world.screen(timeline).messages;
            assert_eq!(shown.len(), 9);
            assert!(shown.iter().all(|message| !message.is_future));
        }
    }
}

#[test]
fn a_clock_that_is_a_year_ahead_drags_nobody_along_and_is_reported() {
    for wrong in [0, 1] {
        let world = talk(&NodeSpec::peer(), wrong, 8_760 * HOUR_MS);
        for (author, time) in world.stamps(0, 0) {
            assert_eq!(time > world.wall(2), author == world.node_id(wrong));
        }
        let error_ms = world.detail(1, 0).unwrap().clock_error_ms;
        assert!(
            (error_ms.abs() - 8_760 * HOUR_MS).abs() < 60_000,
            "{error_ms}"
        );
    }
}

#[test]
fn a_corrected_clock_counts_at_once() {
    let mut world = talk(&NodeSpec::peer(), 1, 8_760 * HOUR_MS);
    let by_ms = -8_760 * HOUR_MS;
    world.act(&Action::WallJump { node: 1, by_ms });
    world.run_for(SEC);
    world.publish(1, 0, 1);
    world.run_for(30 * SEC);
    let (author, time) = *world.stamps(0, 0).last().unwrap();
    assert_eq!(author, world.node_id(1));
    assert!(time <= world.wall(0), "{time:?}");
}
