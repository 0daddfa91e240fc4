//! Faulty buckets and wrong clocks lose no entry (`BKT-5`, `BKT-8`, `TIE-1`).

use osier_sim::storage::{Flaw, run};

#[test]
fn no_survivor_is_lost() {
    for seed in 1..=100 {
        let outcome = run(seed, None);
        assert_eq!(
            outcome.violation,
            None,
            "seed {seed}:\n{}",
            outcome.trace.join("\n")
        );
    }
}

#[test]
fn a_seed_replays() {
    assert_eq!(run(7, None), run(7, None));
}

#[test]
fn each_property_finds_its_flaw() {
    for (flaw, words) in [
        (Flaw::OffloadsOnTrust, "destroyed"),
        (Flaw::NeedsTheHead, "restore lacks"),
    ] {
        let found = (1..=50).find_map(|seed| run(seed, Some(flaw)).violation);
        assert!(
            found.is_some_and(|violation| violation.contains(words)),
            "{flaw:?}"
        );
    }
}
