//! Random runs from fixed seeds. `cargo xtask search` looks at new ones.

use std::{ops::Range, process::Command};

use osier_sim::{Knobs, ReachTable, Setting, TraceMode, command, run_knobs};

#[test]
fn the_first_seeds_hold_the_promises() {
    let output = Command::new(env!("CARGO_BIN_EXE_sim"))
        .args(["--from", "1", "--seeds", "30"])
        .output()
        .expect("the simulator starts");
    let printed = [output.stdout, output.stderr].concat();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&printed)
    );
}

#[test]
#[ignore = "takes long"]
fn in_plain_topics_every_feature_meets_every_fault() {
    check(Setting::Topics, 1_000..1_060, 2_000..2_016);
}

#[test]
#[ignore = "takes long"]
fn in_a_closed_space_every_feature_meets_every_fault() {
    check(Setting::ClosedSpace, 3_000..3_030, 4_000..4_028);
}

/// Runs the seeds `drawn` as they are. They would take thousands to reach the rare pairs, which `crowded` are for.
fn check(setting: Setting, drawn: Range<u64>, crowded: Range<u64>) {
    let drawn = drawn.map(|seed| (seed, Knobs::draw_in(seed, setting)));
    let crowded = crowded.map(|seed| (seed, Knobs::crowded(seed, setting)));
    let mut reached = ReachTable::default();
    for (seed, knobs) in drawn.chain(crowded) {
        let outcome = run_knobs(seed, &knobs, TraceMode::Off);
        assert_eq!(outcome.violation, None, "{}", command(seed, &knobs));
        reached.add(&outcome.reach);
    }
    assert_eq!(reached.missed(setting), [], "\n{reached}");
}
