//! Copies of a store that have grown apart over several runs (`CMP-221`).

use super::*;
use crate::limit::LINEAGE_RUNS_MAX;

fn start(run: u64, position: u64) -> RunStart {
    RunStart { run, position }
}

/// The ledger of archive A, after it has written in these runs and was started again.
fn after(runs: &[RunStart]) -> Ledger {
    let mut ledger = Ledger::new(store(A));
    for run in runs {
        ledger.begin_writing(*run);
        ledger = reloaded(&ledger);
    }
    ledger
}

/// What A signs in the run `current`, when its log ends at `end`.
fn signed_after(runs: &[RunStart], current: RunStart, end: u8) -> Heard {
    signed_with(A, end, 100 + current.run, |checkpoint| {
        checkpoint.run = current.run;
        checkpoint.run_start = current.position;
        checkpoint.covers = after(runs).covers_and_runs(id(A), current);
    })
}

/// Whether draining `later` makes up for `announced`, in either order of hearing of them.
fn makes_up_for(later: &Heard, announced: &Heard) -> bool {
    let accounts = [[announced, later], [later, announced]].map(|order| {
        let mut ledger = ledger();
        for heard in order {
            ledger.learn(heard);
        }
        drain(&mut ledger, later);
        ledger.account(id(A), true)
    });
    assert_eq!(accounts[0], accounts[1]);
    accounts[0] == Account::Settled
}

#[test]
fn later_runs_of_the_same_copy_make_up_for_a_checkpoint() {
    let runs = [start(1, 0), start(2, 3), start(3, 6)];
    let later = signed_after(&runs, start(4, 9), 12);
    let announced = [
        signed_after(&runs[..1], runs[1], 5),
        signed_after(&runs[..1], runs[1], 6),
        // A run that wrote nothing is in no lineage.
        signed_after(&runs[..2], start(7, 6), 6),
    ];
    for announced in announced {
        assert!(makes_up_for(&later, &announced));
        assert!(!after(&runs).is_of_another_copy(&announced, start(4, 9)));
    }
}

#[test]
fn a_copy_that_outgrew_the_original_and_restarted_does_not() {
    let copy = [start(1, 0), start(3, 3)];
    let later = signed_after(&copy, start(4, 9), 12);
    let announced = [
        // The copy was made between two runs.
        signed_after(&[start(1, 0)], start(2, 3), 5),
        // The original went on in the run in which it was copied.
        signed_after(&[], start(1, 0), 5),
        // It has restarted since, and only its lineage tells.
        signed_after(&[start(1, 0), start(2, 3)], start(7, 9), 9),
    ];
    for announced in announced {
        assert!(!makes_up_for(&later, &announced));
        assert!(after(&copy).is_of_another_copy(&announced, start(4, 9)));
    }
}

#[test]
fn a_lineage_keeps_the_latest_runs_that_wrote() {
    let mut runs: Vec<RunStart> = (1..=20).map(|run| start(run, 2 * run)).collect();
    runs.push(start(21, 40));
    let covers = after(&runs).covers_and_runs(id(A), start(22, 50));
    assert_eq!(covers.len(), LINEAGE_RUNS_MAX);
    assert_eq!(covers[0].store.as_bytes()[15], 21);
    assert_eq!(covers[1].store.as_bytes()[15], 19);
}
