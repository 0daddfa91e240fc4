//! Model checking of `osier_sim::model`. On every path within a fault budget, "complete" is true
//! (`CMP-8`), deadlines hold (`POL-17`) and each session ends once (`CMP-212`). "Complete" must
//! also be reachable.
//!
//! `OSIER_MODEL_DEEP=1` allows one more fault of each kind, and takes minutes to hours.

#![expect(
    clippy::print_stdout,
    reason = "figures and traces are what it is run for"
)]

mod canary;
mod explore;
pub(crate) mod plot;

use explore::explore;
use osier_sim::{
    Lie,
    model::{Budget, Setup},
};
use osier_sync::Rule;
use strum::IntoEnumIterator;

/// An exploration that finds nothing broken, and is not vacuous.
fn clean(name: &str, setup: Setup) {
    let found = explore(setup);
    println!("{name}: {} states, {} steps", found.states, found.steps);
    assert!(found.failure.is_none(), "{name}:\n{}", found.trace());
    assert!(found.synced, "{name}: complete is never reached");
}

/// Applies `OSIER_MODEL_DEEP`.
fn deep(budget: Budget) -> Budget {
    let more = u8::from(std::env::var_os("OSIER_MODEL_DEEP").is_some());
    let raise = |n: u8| if n > 0 { n + more } else { 0 };
    Budget {
        losses: raise(budget.losses),
        duplicates: raise(budget.duplicates),
        reorders: raise(budget.reorders),
        crashes: raise(budget.crashes),
        disk_failures: raise(budget.disk_failures),
        writes: raise(budget.writes),
        waits: raise(budget.waits),
        idle_waits: raise(budget.idle_waits),
    }
}

fn calm_with(budget: Budget) -> Setup {
    Setup {
        budget: deep(budget),
        ..Setup::calm()
    }
}

/// Messages are lost, doubled and reordered.
#[test]
#[ignore = "takes long"]
fn a_bad_network() {
    let budget = Budget {
        losses: 1,
        duplicates: 1,
        reorders: 1,
        idle_waits: 1,
        ..Budget::default()
    };
    clean("a bad network", calm_with(budget));
}

/// Messages and writes are delayed past timeouts.
#[test]
fn a_slow_network() {
    let budget = Budget {
        waits: 1,
        idle_waits: 1,
        ..Budget::default()
    };
    clean("a slow network", calm_with(budget));
}

/// An archive dies at any moment, and may come back.
#[test]
#[ignore = "takes long"]
fn an_archive_dies() {
    let budget = Budget {
        losses: 1,
        crashes: 1,
        idle_waits: 2,
        ..Budget::default()
    };
    clean("an archive dies", calm_with(budget));
}

/// `POL-5`: an archive has joined and never synced. It completes nobody, whatever its rank, also
/// when the other one dies.
#[test]
fn an_archive_joined_empty() {
    for empty in 0..2 {
        let mut setup = calm_with(Budget {
            crashes: 1,
            idle_waits: 1,
            ..Budget::default()
        });
        setup.joined_empty = Some(empty);
        setup.holds[1 + empty] = 0;
        clean(&format!("archive {empty} joined empty"), setup);
    }
}

/// The client's disk fails.
#[test]
fn the_disk_fails() {
    let budget = Budget {
        losses: 1,
        disk_failures: 1,
        idle_waits: 2,
        ..Budget::default()
    };
    clean("the disk fails", calm_with(budget));
}

/// An archive gains an entry at any moment. Its marker covers only the snapshot.
#[test]
#[ignore = "takes long"]
fn an_archive_writes() {
    let budget = Budget {
        losses: 1,
        writes: 1,
        idle_waits: 1,
        ..Budget::default()
    };
    clean("an archive writes", calm_with(budget));
}

/// All three nodes hold different entries. Rules that need agreement ask twice, which multiplies
/// paths, so they run without message loss.
#[test]
#[ignore = "takes long"]
fn three_histories() {
    let rules = [Rule::StorageFirst, Rule::FirstTrusted, Rule::StrictMajority];
    for (rule, (losses, idle_waits)) in rules.into_iter().zip([(1, 1), (1, 1), (0, 3)]) {
        let budget = Budget {
            losses,
            idle_waits,
            ..Budget::default()
        };
        let setup = Setup {
            rule,
            holds: [0b1000, 0b0011, 0b0111],
            ..calm_with(budget)
        };
        clean(&format!("three histories, {rule:?}"), setup);
    }
}

/// Every lie except floods and endless streams, which have too many paths. Scenarios cover those.
fn every_lie_of(liar: usize) {
    let endless = |lie: &Lie| {
        matches!(
            lie,
            Lie::NeverEnds | Lie::FloodsMarkers | Lie::FloodsKeepAlives
        )
    };
    for lie in Lie::iter().filter(|lie| !endless(lie)) {
        let budget = Budget {
            // An archive that has begun to send is waited for, beside the honest one (`POL-209`).
            idle_waits: 2 + u8::from(matches!(lie, Lie::Stalls | Lie::Drips)),
            ..Budget::default()
        };
        let setup = Setup {
            liar: Some((liar, lie)),
            ..calm_with(budget)
        };
        clean(&format!("archive {liar} {lie:?}"), setup);
    }
}

#[test]
fn every_lie_of_the_best_archive() {
    every_lie_of(0);
}

#[test]
fn every_lie_of_the_other_archive() {
    every_lie_of(1);
}

/// The worst of them, on a network that loses and doubles, under the rule that asks for agreement.
#[test]
#[ignore = "takes long"]
fn a_liar_and_a_bad_network() {
    for lie in [Lie::Withholds, Lie::EarlyMarker, Lie::Drips] {
        let budget = Budget {
            losses: 1,
            duplicates: 1,
            idle_waits: 1,
            ..Budget::default()
        };
        let setup = Setup {
            rule: Rule::StrictMajority,
            holds: [0b0000, 0b0011, 0b0011],
            liar: Some((0, lie)),
            ..calm_with(budget)
        };
        clean(&format!("{lie:?} and a bad network"), setup);
    }
}
