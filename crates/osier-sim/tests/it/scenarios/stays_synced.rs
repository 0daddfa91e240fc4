//! A synced topic falls behind only for a reason (`CMP-33`).

use osier_core::Role;
use osier_sim::{Lie, NodeSpec, SEC};
use osier_status::SyncEvent;

use super::support::{coverages, has_emitted, no_violation, reaches, world};

/// A replay node vouches while the only archive keeps failing. Retries must not emit `Behind`.
#[test]
fn a_provider_that_fails_again_does_not_withdraw_synced() {
    let replay_node = NodeSpec::replay(100).trusting(0, 10, Role::Archive);
    let liar = NodeSpec::archive()
        .lying(Lie::NeverAnswers)
        .trusting(0, 10, Role::Archive);
    let joiner = NodeSpec::peer()
        .trusting(1, 20, Role::Replay)
        .trusting(2, 10, Role::Archive);
    let mut world = world(vec![NodeSpec::archive(), replay_node, liar, joiner]);
    world.start(0);
    world.publish(0, 0, 9);
    world.start(1);
    world.start(2);
    reaches(&mut world, 1, 9, 10 * SEC);
    reaches(&mut world, 2, 9, 10 * SEC);
    world.stop(0);
    world.start(3);
    world.run_for(60 * SEC);
    no_violation(&world);
    assert!(
        !coverages(&world, 3).is_empty(),
        "the replay node's word is told"
    );
    let degraded = |e: &SyncEvent| matches!(e, SyncEvent::HistorySyncDegraded { .. });
    assert!(has_emitted(&world, 3, degraded), "the archive fails");
    let behind = |e: &SyncEvent| matches!(e, SyncEvent::Behind { .. });
    assert!(!has_emitted(&world, 3, behind), "{:?}", world.events(3, 0));
}
