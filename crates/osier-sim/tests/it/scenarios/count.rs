//! Counts on a light node whose two archives differ (`VAL-13`).

use std::assert_matches;

use osier_core::Role;
use osier_session::ReadMark;
use osier_sim::{MS, NodeSpec, SEC, World};
use osier_sync::Unproven;

use super::support::{no_violation, running, write};

const HOME: usize = 0;
const LIGHT: usize = 1;
const SECOND: usize = 2;

fn two_archives() -> World {
    let light = NodeSpec::light(100).trusting(SECOND, 100, Role::Archive);
    let mut world = running(&[light, NodeSpec::archive()], |knobs| knobs.values = 1);
    write(&mut world, HOME, 300);
    for key in 0..10 {
        world.set_value((HOME, 0), None, &key.to_string(), Some("yes"));
    }
    world.run_for(30 * SEC);
    world
}

#[test]
fn an_unread_count_is_not_proven_until_the_archives_have_met_again() {
    for (at_home, at_second) in [(3, 2), (2, 2)] {
        let mut world = two_archives();
        world.partition(&[HOME], &[SECOND]);
        write(&mut world, HOME, at_home);
        write(&mut world, SECOND, at_second);
        let view = world.open_unread(LIGHT, 0, ReadMark::START);
        world.run_for(SEC);
        let unproven = world.screen(view).unproven;
        assert_matches!(unproven, Some(Unproven::Waiting(nodes)) if nodes.len() == 2);
        world.run_for(3 * SEC);
        let unproven = world.screen(view).unproven;
        assert_matches!(unproven, Some(Unproven::Failed(reasons)) if reasons.len() == 2);

        world.reconnect(&[HOME], &[SECOND]);
        assert!(world.run_while(120 * SEC, |world| world.screen(view).unproven.is_some()));
        let count = u64::from(world.screen(view).unread.count);
        assert_eq!(count, 300 + at_home + at_second);
        no_violation(&world);
    }
}

/// One archive has cleared a value, and the other has set two. Neither has the right count.
#[test]
fn a_count_of_values_stops_being_proven_while_the_archives_differ() {
    for limit in [0, 2] {
        let mut world = two_archives();
        let view = world.open_values(LIGHT, 0, limit);
        world.run_for(SEC);
        assert_eq!(world.screen(view).unproven, None);

        world.partition(&[HOME], &[SECOND]);
        world.set_value((HOME, 0), None, "0", None);
        world.set_value((SECOND, 0), None, "0", Some("yes"));
        world.set_value((SECOND, 0), None, "1", Some("yes"));
        world.run_for(5 * SEC);
        let unproven = world.screen(view).unproven;
        assert_matches!(unproven, Some(Unproven::Failed(_)));

        world.reconnect(&[HOME], &[SECOND]);
        assert!(world.run_while(120 * SEC, |world| world.screen(view).unproven.is_some()));
        assert_eq!(world.screen(view).values.count, 11);
        no_violation(&world);
    }
}

#[test]
fn a_count_that_keeps_changing_stays_proven_while_the_archives_are_linked() {
    let mut world = two_archives();
    let view = world.open_values(LIGHT, 0, 2);
    world.run_for(SEC);
    for round in 0..100 {
        let writer = [HOME, SECOND][round % 2];
        world.set_value((writer, 0), None, &format!("new {round}"), Some("yes"));
        world.run_for(310 * MS);
        assert_eq!(world.screen(view).unproven, None, "{round}");
    }
    world.run_for(3 * SEC);
    assert_eq!(world.screen(view).values.count, 110);
    no_violation(&world);
}
