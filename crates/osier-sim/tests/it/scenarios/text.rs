//! An archive that may have gained missing text is asked for it again (`CMP-209`).

use osier_core::testing::Chain;
use osier_session::testing::without_text;
use osier_sim::{Action, NodeSpec, SEC};

use super::support::{no_violation, reaches, sessions_begun, start_all, tuned, world};

const ARCHIVE: usize = 0;
const MEMBER: usize = 1;

#[test]
fn an_archive_that_lacked_an_entry_is_asked_for_its_text_again() {
    let specs = vec![NodeSpec::archive(), NodeSpec::peer()];
    let mut world = tuned(specs, |knobs| knobs.delay_ms = 100);
    start_all(&mut world);
    world.publish(ARCHIVE, 0, 1);
    world.run_for(10 * SEC);
    // Otherwise the member's watermark could make the archive fetch the entry first.
    world.drop_gossip(ARCHIVE, true);
    let entry = Chain::in_topic(9_000, world.topic(0)).next(b"text");
    let hash = entry.hash();
    world.deliver(MEMBER, [without_text(&entry)]);

    // The whole entry reaches the archive after the session's snapshot, and before the member's copy.
    let since = world.now();
    assert!(world.run_while(5 * SEC, |world| sessions_begun(world, MEMBER, since) == 0));
    assert!(!world.has_text(MEMBER, world.topic(0), &hash));
    world.deliver(ARCHIVE, [entry]);
    world.run_for(10 * SEC);
    assert!(world.has_text(MEMBER, world.topic(0), &hash));
    no_violation(&world);
}

/// The older copy has the same entries, and text that the archive had erased since.
#[test]
fn an_archive_that_was_rolled_back_is_asked_for_text_again() {
    let mut world = world(vec![NodeSpec::archive(), NodeSpec::peer()]);
    world.start(ARCHIVE);
    world.publish(ARCHIVE, 0, 3);
    world.run_for(SEC);
    world.act(&Action::BackUp { node: ARCHIVE });
    let hash = world.drop_text(ARCHIVE, 0).expect("it has the text");
    world.start(MEMBER);
    reaches(&mut world, MEMBER, 3, 10 * SEC);
    assert!(!world.has_text(MEMBER, world.topic(0), &hash));

    world.stop(ARCHIVE);
    world.roll_back(ARCHIVE);
    world.start(ARCHIVE);
    world.run_for(20 * SEC);
    assert!(world.has_text(MEMBER, world.topic(0), &hash));
    no_violation(&world);
}
