//! Markers of providers that are not trusted yet, and trust that changes under way (`POL-203`,
//! `POL-202`).

use osier_core::{Control, NodeId, Role, SessionId};
use osier_sim::{MS, NodeSpec, SEC, Time, World};
use osier_status::{SyncEvent, TopicPhase};

use super::support::{entries, joined_through, no_violation, phase};

/// The owner, an ungranted archive and a joiner that trusts neither as a provider. The owner's
/// control records still apply.
fn strangers() -> World {
    let specs = vec![NodeSpec::archive(), NodeSpec::archive(), NodeSpec::peer()];
    let mut world = joined_through(&[0, 1], specs);
    world.start(0);
    world.start(1);
    world.publish(0, 0, 8);
    world.run_for(5 * SEC);
    world.start(2);
    world.trust(2, 0, 0, None);
    world
}

fn grant(world: &mut World, node: usize) {
    let control = Control::Grant {
        node: world.node_id(node),
        rank: 10,
        role: Role::Archive,
    };
    world.publish_control(0, 0, &control);
}

/// The sessions a node started with a provider.
fn sessions(world: &World, node: usize, provider: NodeId) -> Vec<(Time, SessionId)> {
    let events = world.events(node, 0);
    let begun = events.into_iter().filter_map(|(at, event)| match event {
        SyncEvent::SyncStarted {
            provider: with,
            session,
            ..
        } if *with == provider => Some((at, *session)),
        _ => None,
    });
    begun.collect()
}

fn vouched(world: &World, node: usize) -> Option<(NodeId, Option<SessionId>)> {
    let events = world.events(node, 0);
    let mut synced = events.into_iter().filter_map(|(_, event)| match event {
        SyncEvent::HistorySynced(synced) => Some((synced.provider, synced.session)),
        _ => None,
    });
    synced.next()
}

/// When the stranger's session drained, and its name.
fn drained(world: &mut World, node: usize, provider: NodeId) -> (Time, SessionId) {
    let ended = |world: &World| {
        let events = world.events(node, 0);
        events.into_iter().find_map(|(at, event)| match event {
            SyncEvent::SyncEnded {
                provider: with,
                session,
                outcome: "drained",
            } if *with == provider => Some((at, *session)),
            _ => None,
        })
    };
    let done = world.run_while(30 * SEC, |world| ended(world).is_none());
    no_violation(world);
    assert!(done, "{:?}", world.events(node, 0));
    ended(world).expect("just seen")
}

/// Within 10 s node 2 is synced by this provider, and by another session than this one.
fn syncs_in_new_session(world: &mut World, provider: NodeId, session: SessionId) {
    let done = world.run_while(10 * SEC, |world| vouched(world, 2).is_none());
    no_violation(world);
    assert!(done, "{:?}", world.state(2, 0));
    let (by, with) = vouched(world, 2).expect("just seen");
    assert_eq!(by, provider);
    assert_ne!(with, Some(session), "another session vouches");
}

/// `POL-203`: a marker that came before its signer was trusted counts for 60 s.
#[test]
fn a_grant_after_59_seconds_finds_the_marker() {
    let mut world = strangers();
    let archive = world.node_id(1);
    let (at, session) = drained(&mut world, 2, archive);
    world.run_until(at + 59 * SEC);
    assert_eq!(vouched(&world, 2), None, "a stranger's word does not count");
    grant(&mut world, 1);
    world.run_for(900 * MS);
    no_violation(&world);
    assert_eq!(vouched(&world, 2), Some((archive, Some(session))));
}

/// `POL-203`: after that it is dropped, and the provider is asked again.
#[test]
fn a_grant_after_61_seconds_asks_again() {
    let mut world = strangers();
    let archive = world.node_id(1);
    let (at, session) = drained(&mut world, 2, archive);
    world.run_until(at + 61 * SEC);
    let before = sessions(&world, 2, archive).len();
    grant(&mut world, 1);
    syncs_in_new_session(&mut world, archive, session);
    assert!(sessions(&world, 2, archive).len() > before);
}

/// `POL-203`: nor does it count when gossip was lost after its session began, although nobody was
/// trusted then who could have been asked.
#[test]
fn gossip_lag_invalidates_a_parked_marker() {
    // The grant arrives before or after the session that the lag itself causes.
    for wait in [0, SEC] {
        let mut world = strangers();
        let archive = world.node_id(1);
        let (_, session) = drained(&mut world, 2, archive);
        world.run_for(SEC);
        world.notify_lag(2);
        world.run_for(wait);
        grant(&mut world, 1);
        syncs_in_new_session(&mut world, archive, session);
    }
}

/// A parked marker is in memory only: after a restart the provider is asked again, and a grant
/// that comes then counts.
#[test]
fn a_client_restarts_with_a_parked_marker() {
    let mut world = strangers();
    let archive = world.node_id(1);
    let (_, session) = drained(&mut world, 2, archive);
    world.crash(2);
    world.start(2);
    world.run_for(2 * SEC);
    grant(&mut world, 1);
    let done = world.run_while(20 * SEC, |world| {
        phase(world, 2) != Some(TopicPhase::Synced)
    });
    no_violation(&world);
    assert!(done, "{:?}", world.state(2, 0));
    assert_ne!(
        vouched(&world, 2).map(|(_, with)| with),
        Some(Some(session))
    );
    assert_eq!(entries(&world, 2), 9);
}

/// Starts a long session, so that trust can change during it.
fn under_way() -> World {
    let specs = vec![NodeSpec::archive(), NodeSpec::archive(), NodeSpec::peer()];
    let mut world = super::support::tuned(specs, |knobs| knobs.bandwidth_kib = 64);
    world.start(0);
    world.start(1);
    world.publish(0, 0, 3000);
    world.run_for(60 * SEC);
    world
}

/// `POL-203`: a grant in the middle of the session of a stranger makes its end count.
#[test]
fn a_grant_during_a_session_counts() {
    let mut world = under_way();
    world.start(2);
    world.trust(2, 0, 0, None);
    let archive = world.node_id(1);
    let begun = world.run_while(30 * SEC, |world| sessions(world, 2, archive).is_empty());
    assert!(begun, "{:?}", world.events(2, 0));
    grant(&mut world, 1);
    let done = world.run_while(60 * SEC, |world| vouched(world, 2).is_none());
    no_violation(&world);
    assert!(done, "{:?}", world.state(2, 0));
    assert_eq!(vouched(&world, 2).map(|(by, _)| by), Some(archive));
}

/// `POL-202`: a session does not count if trust is revoked during it, by the owner or locally.
#[test]
fn trust_taken_back_during_a_session_does_not_count() {
    for by_owner in [true, false] {
        let mut world = under_way();
        if by_owner {
            grant(&mut world, 1);
            world.run_for(5 * SEC);
        }
        world.start(2);
        world.trust(2, 0, 0, None);
        if !by_owner {
            world.trust(2, 0, 1, Some((5, Role::Archive)));
        }
        let archive = world.node_id(1);
        let begun = world.run_while(30 * SEC, |world| sessions(world, 2, archive).is_empty());
        assert!(begun, "{:?}", world.events(2, 0));
        if by_owner {
            let node = world.node_id(1);
            let control = Control::Revoke { node, last: None };
            world.publish_control(0, 0, &control);
        } else {
            world.trust(2, 0, 1, None);
        }
        world.run_for(60 * SEC);
        no_violation(&world);
        assert_eq!(vouched(&world, 2), None, "by the owner: {by_owner}");
        // Given back it counts again.
        world.trust(2, 0, 1, Some((5, Role::Archive)));
        let done = world.run_while(30 * SEC, |world| vouched(world, 2).is_none());
        no_violation(&world);
        assert!(done, "{:?}", world.state(2, 0));
    }
}
