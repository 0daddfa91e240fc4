//! Random runs from fixed seeds. `cargo xtask search` looks at new ones.

use std::{ops::Range, process::Command};

use osier_sim::{Knobs, ReachTable, Setting, TraceMode, command, run_knobs};

/// Seeds that show a fault which is not mended, with a part of the violation. The fix must remove its line.
const FAILING: &[(u64, &str)] = &[
    // In a closed space, a proven count of values is wrong.
    (18, "Miscounts"),
    (24, "Miscounts"),
    // Entries of an archive that was rolled back and then revoked stay pending after the owner has lost its disk.
    (2_012, "pending entries for good"),
    // A restored light node keeps an own entry below its floor, and does not get its retraction.
    (4_022, "retracted at n0"),
];

#[test]
fn the_first_seeds_show_no_new_fault() {
    let (surprises, _) = run((1..=30).map(|seed| (seed, Knobs::draw(seed))));
    assert!(surprises.is_empty(), "{surprises:#?}");
}

#[test]
fn the_program_runs_seeds() {
    let output = Command::new(env!("CARGO_BIN_EXE_sim"))
        .args(["--from", "1", "--seeds", "2"])
        .output()
        .expect("the simulator starts");
    let printed = [output.stdout, output.stderr].concat();
    let printed = String::from_utf8_lossy(&printed);
    assert!(
        output.status.success() && printed.contains("2 seeds run"),
        "{printed}"
    );
}

#[test]
#[ignore = "takes long"]
fn in_plain_topics_every_feature_meets_every_fault() {
    check(Setting::Topics, 1_000..1_060, (2_000..2_016).chain([2_023]));
}

#[test]
#[ignore = "takes long"]
fn in_a_closed_space_every_feature_meets_every_fault() {
    check(
        Setting::ClosedSpace,
        3_000..3_030,
        (4_000..4_028).chain([4_031]),
    );
}

/// Runs the seeds `drawn` as they are. They would take thousands to reach the rare pairs, which `crowded` are for.
fn check(setting: Setting, drawn: Range<u64>, crowded: impl Iterator<Item = u64>) {
    let drawn = drawn.map(|seed| (seed, Knobs::draw_in(seed, setting)));
    let crowded = crowded.map(|seed| (seed, Knobs::crowded(seed, setting)));
    let (surprises, reached) = run(drawn.chain(crowded));
    let missed = reached.missed(setting);
    assert!(
        surprises.is_empty() && missed.is_empty(),
        "{surprises:#?}\nmissed: {missed:?}\n{reached}"
    );
}

/// Describes the runs that end otherwise than [`FAILING`] says, and adds up what all have reached.
fn run(seeds: impl Iterator<Item = (u64, Knobs)>) -> (Vec<String>, ReachTable) {
    let mut reached = ReachTable::default();
    let mut surprises = Vec::new();
    for (seed, knobs) in seeds {
        let outcome = run_knobs(seed, &knobs, TraceMode::Off);
        let expected = FAILING.iter().find(|(failing, _)| *failing == seed);
        match (&outcome.violation, expected) {
            (None, None) => {}
            (Some(found), Some((_, part))) if found.what.contains(part) => {}
            (found, _) => surprises.push(format!("{found:?}: {}", command(seed, &knobs))),
        }
        reached.add(&outcome.reach);
    }
    (surprises, reached)
}
