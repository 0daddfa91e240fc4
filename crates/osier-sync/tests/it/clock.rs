//! Clocks that jump or go back.

use osier_core::{Instant, KeyCache, Role, Timestamp};
use osier_sync::{Input, Now, Output};

use crate::harness::Harness;

#[test]
fn the_engine_panics_if_the_monotonic_clock_goes_back() {
    let mut harness = Harness::open(1, 1, Role::Archive);
    harness.advance(10);
    let earlier = Now {
        at: Instant::START,
        wall: Timestamp::default(),
    };
    let rewound = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        harness.engine.handle(earlier, Input::Tick);
    }));
    assert!(rewound.is_err());
}

/// `STO-12`, case IR-09: local entries stay ordered across wall clock jumps.
#[test]
fn clock_jumps_both_ways() {
    let mut harness = Harness::open(1, 1, Role::Archive);
    harness.outputs.clear();
    let mut seqs = Vec::new();
    for wall_ms in [1_000_000_000_u64, 5, u64::MAX, 0, 2_000] {
        harness.wall_ms = wall_ms;
        harness.publish(b"x".to_vec());
        let written = harness.outputs.iter().find_map(|output| match output {
            Output::Commit(commit) => Some(commit.entries[0].header().seq().get()),
            _ => None,
        });
        seqs.push(written.expect("it writes"));
        harness.finish_commits();
        harness.outputs.clear();
    }
    assert_eq!(seqs, [1, 2, 3, 4, 5]);
}

/// `CMP-208`: engines with one seed stand for a machine that is restored with its memory.
#[test]
fn copies_of_one_memory_wake_up_in_different_runs() {
    let run_after = |entropy: Option<[u8; 32]>| {
        let mut harness = Harness::open(1, 1, Role::Archive);
        if let Some(entropy) = entropy {
            harness.input(Input::Slept { entropy });
        }
        let statement = harness.engine.checkpoint(harness.topic, harness.clock());
        let signed = statement.unwrap().checkpoint;
        signed.verify(&mut KeyCache::new()).unwrap().run
    };
    assert_eq!(run_after(None), run_after(None));
    assert_ne!(run_after(None), run_after(Some([1; 32])));
    assert_ne!(run_after(Some([1; 32])), run_after(Some([2; 32])));
}
