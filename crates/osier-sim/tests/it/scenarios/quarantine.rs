//! A new grant brings back the entries that a revocation has removed (`ENT-212`).

use osier_core::{Control, Role};
use osier_sim::{NodeSpec, SEC};

use super::support::{entries, no_violation, start_all, tuned};

const OWNER: usize = 0;
const WRITER: usize = 1;

/// `CMP-219`: the session has compared a log without them, so it says nothing of them.
#[test]
fn entries_that_leave_the_quarantine_during_a_session_stay_pending() {
    let mut world = tuned(vec![NodeSpec::archive(), NodeSpec::peer()], |knobs| {
        knobs.granted = 1;
        knobs.delay_ms = 50;
    });
    start_all(&mut world);
    // An excerpt has only the grants of providers. Distrust makes the owner let this one ask first.
    world.trust(OWNER, 0, WRITER, None);
    let node = world.node_id(WRITER);
    let grant = Control::Grant {
        node,
        rank: 200,
        role: Role::Peer,
    };
    world.publish_control(OWNER, 0, &grant);
    world.run_for(10 * SEC);

    // Three entries cross the revocation, and the owner never sees them.
    world.drop_gossip(OWNER, true);
    world.publish(WRITER, 0, 3);
    world.publish_control(OWNER, 0, &Control::Revoke { node, last: None });
    world.run_for(5 * SEC);
    assert_eq!(entries(&world, WRITER), 2);
    world.stop(WRITER);
    world.publish_control(OWNER, 0, &grant);
    world.run_for(SEC);

    // A timeline brings the new grant, and only a later session stores it.
    world.start(WRITER);
    let timeline = world.open_timeline(WRITER, 0, None, 10);
    assert!(world.run_while(5 * SEC, |world| world.screen(timeline).unproven.is_some()));
    world.disconnect(OWNER, WRITER);
    assert_eq!(entries(&world, WRITER), 2);
    assert!(world.run_while(10 * SEC, |world| entries(world, WRITER) < 6));

    assert!(world.run_while(30 * SEC, |world| world.pending(WRITER, 0) != Some(0)));
    assert_eq!(entries(&world, OWNER), 6);
    no_violation(&world);
}
