//! The checkers must find deliberate bugs.

use osier_sim::{Flaw, Knobs, TraceMode, run_knobs};

/// The violation of the first seed that fails only with the bug.
fn found(flaw: Flaw, seeds: u64) -> Option<String> {
    let violation = |seed, canary| {
        let mut knobs = Knobs::draw(seed);
        knobs.canary = canary;
        run_knobs(seed, &knobs, TraceMode::Off).violation
    };
    let only_with_flaw = |seed| {
        let found = violation(seed, flaw as u64)?;
        violation(seed, 0).is_none().then_some(found)
    };
    (1..=seeds)
        .find_map(only_with_flaw)
        .map(|violation| violation.what)
}

/// Sessions vouch for entries that a crash can still lose.
#[test]
fn acknowledging_before_durable_is_found() {
    assert!(found(Flaw::EarlyAcknowledgement, 400).is_some());
}

/// `CMP-3`: an archive that never received anything has dropped nothing, too.
#[test]
#[ignore = "takes long"]
fn mistaking_an_unpruned_store_for_complete_is_found() {
    let what = found(Flaw::AlwaysComplete, 200).expect("a seed finds it");
    assert!(what.contains("HistorySynced, complete, and"), "{what}");
}
