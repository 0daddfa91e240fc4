//! Providers that are silent, and those that are only slow (`POL-215`, `SES-213`).

use osier_core::Role;
use osier_sim::{Knobs, Lie, MS, NodeSpec, SEC};
use osier_status::{DegradedReason, SyncEvent};

use super::support::{
    alone_with_liar, entries, has_emitted, made, no_violation, reaches, start_all, tuned,
};

/// A silent provider is reported and abandoned after five seconds.
#[test]
fn provider_never_answers() {
    let mut world = alone_with_liar(Lie::NeverAnswers, |_| {});
    world.run_for(6 * SEC);
    no_violation(&world);
    assert!(has_emitted(&world, 1, |e| matches!(
        e,
        SyncEvent::HistorySyncDegraded {
            reason: DegradedReason::Timeout,
            ..
        }
    )));
    assert!(has_emitted(&world, 1, |e| matches!(
        e,
        SyncEvent::HistorySyncFailed { .. }
    )));
}

/// The same after a partial transfer, whose entries are kept.
#[test]
fn provider_answers_then_stalls() {
    let mut world = alone_with_liar(Lie::Stalls, |_| {});
    world.run_for(7 * SEC);
    no_violation(&world);
    assert!(entries(&world, 1) >= 20);
    assert!(has_emitted(&world, 1, |e| matches!(
        e,
        SyncEvent::HistorySyncDegraded { .. }
    )));
}

/// A slow but steady stream is never cut off, however long it takes.
#[test]
fn one_entry_each_400_ms() {
    let mut world = alone_with_liar(Lie::Drips, |_| {});
    world.run_for(30 * SEC);
    no_violation(&world);
    assert_eq!(entries(&world, 1), 40);
    assert!(!has_emitted(&world, 1, |e| matches!(
        e,
        SyncEvent::HistorySyncDegraded { .. }
    )));
}

/// SES-213: a partly received frame counts as progress.
#[test]
fn a_batch_on_a_slow_link_is_no_silence() {
    let slow = |knobs: &mut Knobs| {
        knobs.bandwidth_kib = 20;
        knobs.window_kib = 1024;
    };
    let mut world = tuned(vec![NodeSpec::archive(), NodeSpec::peer()], slow);
    world.start(0);
    world.publish(0, 0, 1_500);
    world.run_for(SEC);
    world.start(1);
    reaches(&mut world, 1, 1_500, 60 * SEC);
    assert!(world.now() > 12 * SEC, "{}", world.now() / MS);
    assert!(!has_emitted(&world, 1, |e| matches!(
        e,
        SyncEvent::HistorySyncDegraded { .. }
    )));
}

/// SES-13, SES-213: keep-alives cover a slow comparison on either side. Takes seconds, because it
/// needs a long history.
#[test]
fn a_slow_comparison_is_no_silence() {
    for writer in [0, 1] {
        let slow = |knobs: &mut Knobs| knobs.work_ms = 400;
        let other = NodeSpec::archive().trusting(0, 10, Role::Archive);
        let specs = vec![NodeSpec::archive().trusting(1, 10, Role::Archive), other];
        let mut world = tuned(specs, slow);
        start_all(&mut world);
        world.publish(0, 0, 1);
        world.publish(1, 0, 1);
        for node in 0..2 {
            reaches(&mut world, node, 2, 20 * SEC);
        }
        world.partition(&[0], &[1]);
        world.run_for(20 * SEC);
        for _ in 0..2 {
            world.publish(writer, 0, 7_500);
            world.run_for(SEC);
        }
        let before = world.now();
        world.reconnect(&[0], &[1]);
        for node in 0..2 {
            reaches(&mut world, node, 15_002, 90 * SEC);
            let events = world.events(node, 0);
            let silent = events.into_iter().filter(|(at, event)| {
                let timeout = matches!(
                    event,
                    SyncEvent::HistorySyncDegraded {
                        session: Some(_),
                        reason: DegradedReason::Timeout,
                        ..
                    }
                );
                *at > before && timeout
            });
            assert_eq!(silent.count(), 0);
        }
    }
}

/// `CMP-217`: during a 20 s burst that gossip cannot follow, resyncs are backed off, and finish
/// soon after the last entry.
#[test]
fn a_long_burst_causes_only_occasional_resyncs() {
    let mut world = tuned(vec![NodeSpec::archive(), NodeSpec::peer()], |_| {});
    start_all(&mut world);
    world.run_for(5 * SEC);
    for _ in 0..400 {
        world.publish(0, 0, 1);
        world.notify_lag(1);
        world.run_for(50 * MS);
    }
    reaches(&mut world, 1, 400, 5 * SEC);
    let events = world.events(1, 0).into_iter();
    let behind = events.filter(|(_, event)| matches!(event, SyncEvent::Behind { .. }));
    let times = behind.count();
    assert!((3..=20).contains(&times), "told behind {times} times");
}

/// `SES-13`: a transfer that takes longer than a snapshot may be held is split into several
/// sessions, and the application hears of no fault.
#[test]
fn a_long_transfer_releases_its_snapshots() {
    let slow = |knobs: &mut Knobs| knobs.bandwidth_kib = 4;
    let mut world = tuned(vec![NodeSpec::archive(), NodeSpec::peer()], slow);
    world.start(0);
    world.publish_large(0, 0, 60, 64 * 1024);
    world.run_for(SEC);
    world.start(1);
    reaches(&mut world, 1, 60, 2_400 * SEC);
    let age_max = osier_session::limit::SESSION_AGE_MAX_MS * MS;
    assert!(world.now() > age_max);
    let mut began = 0;
    for (at, event) in world.events(1, 0) {
        match event {
            SyncEvent::SyncStarted { .. } => began = at,
            SyncEvent::SyncEnded { outcome, .. } => {
                assert!(at - began < age_max);
                assert!(
                    ["superseded", "overtaken", "drained"].contains(outcome),
                    "{outcome}"
                );
            }
            _ => {}
        }
    }
}

/// `POL-218`: each round trip looks like a pause, so the next archive is asked before a refresh can end. That takes three
/// of them, because the archives lack what the light node has had from a member.
#[test]
fn refreshes_over_a_long_link_do_not_cancel_each_other() {
    for delay_ms in [600, 800] {
        let second = |spec: NodeSpec| spec.trusting(1, 100, Role::Archive);
        let specs = vec![
            second(NodeSpec::archive()),
            NodeSpec::archive(),
            second(NodeSpec::light(100)).trusting(3, 200, Role::Peer),
            NodeSpec::peer(),
        ];
        let mut world = made(specs, &[0, 1, 3], |knobs| {
            (knobs.delay_ms, knobs.bandwidth_kib) = (delay_ms, 64);
        });
        start_all(&mut world);
        world.publish(3, 0, 3);
        reaches(&mut world, 2, 3, 60 * SEC);
        world.run_for(20 * SEC);
        world.partition(&[2, 3], &[0, 1]);
        world.run_for(30 * SEC);
        world.publish(3, 0, 3);
        world.publish(0, 0, 3);
        world.run_for(20 * SEC);
        assert_eq!(entries(&world, 2), 6);
        world.stop(3);
        world.stop(2);
        world.reconnect(&[2, 3], &[0, 1]);
        let restart = world.now();
        world.start(2);
        reaches(&mut world, 2, 9, 60 * SEC);
        let mut events = world.events(2, 0);
        events.retain(|(at, _)| *at > restart);
        let first = events.iter().find_map(|(_, event)| match event {
            SyncEvent::SyncStarted { session, .. } => Some(session),
            _ => None,
        });
        let end = events.iter().find_map(|(_, event)| match event {
            SyncEvent::SyncEnded {
                session, outcome, ..
            } if Some(session) == first => Some(outcome.to_string()),
            _ => None,
        });
        assert_eq!(end.as_deref(), Some("drained"), "{delay_ms} ms");
    }
}
