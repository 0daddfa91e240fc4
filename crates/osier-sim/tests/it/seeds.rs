//! Random runs from fixed seeds. `cargo xtask search` looks at new ones.

use std::{ops::Range, process::Command};

use osier_sim::{Knobs, ReachTable, Setting, TraceMode, command, run_knobs};

#[test]
fn the_first_seeds_pass() {
    let (failures, _) = run((1..=30).map(|seed| (seed, Knobs::draw(seed))));
    assert!(failures.is_empty(), "{failures:#?}");
}

/// Each has found a fault that no scenario shows.
#[test]
fn the_seeds_that_once_failed_pass() {
    let seeds = [180_330, 180_561, 187_365, 188_159];
    let as_drawn_then = |seed| Knobs {
        erasures: 0,
        ..Knobs::draw(seed)
    };
    let earlier = seeds.into_iter().map(|seed| (seed, as_drawn_then(seed)));
    let later = [196_449, 200_065, 202_127].map(|seed| (seed, Knobs::draw(seed)));
    let without_visits = |(seed, knobs)| (seed, Knobs { visits: 0, ..knobs });
    let latest = [
        210_903, 211_203, 211_542, 219_517, 219_864, 220_468, 227_765, 229_132, 231_939, 236_187,
        241_074, 243_618, 246_449, 248_346, 257_502, 258_314, 261_684, 264_508, 281_212, 285_828,
        292_122, 295_364, 296_456, 297_648, 309_969, 312_821, 315_057, 329_354, 331_000, 332_022,
        332_664, 333_318, 339_184, 340_375, 340_611, 345_903, 349_317, 351_578, 354_676, 356_661,
        377_706, 383_830,
    ]
    .map(|seed| (seed, Knobs::draw(seed)));
    let (failures, _) = run(earlier.chain(later).map(without_visits).chain(latest));
    assert!(failures.is_empty(), "{failures:#?}");
}

/// `STO-215`: the ticket names a light node, and the archive is backed up just after it has learnt that role.
#[test]
fn a_role_reaches_the_backup_that_has_its_member() {
    let seed = 374_019;
    let shrunk = Knobs {
        lie: 0,
        asymmetric: 0,
        gossip_double_pct: 0,
        late: 0,
        lights: 1,
        visits: 0,
        ring: 30,
        spares: 0,
        writes: 8,
        burst: 3,
        delay_ms: 10,
        bandwidth_kib: 0,
        window_kib: 256,
        disk_ms: 1,
        report_ms: 0,
        drift_ppm: 0,
        wall_skew_s: 0,
        fault_s: 10,
        timelines: 0,
        retractions: 0,
        counts: 0,
        windows: 0,
        ..Knobs::draw(seed)
    };
    let (failures, _) = run([(seed, shrunk)].into_iter());
    assert!(failures.is_empty(), "{failures:#?}");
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
        (4_000..4_028).chain([4_031, 4_034]),
    );
}

/// Runs the seeds `drawn` as they are. They would take thousands to reach the rare pairs, which `crowded` are for.
fn check(setting: Setting, drawn: Range<u64>, crowded: impl Iterator<Item = u64>) {
    let drawn = drawn.map(|seed| (seed, Knobs::draw_in(seed, setting)));
    let crowded = crowded.map(|seed| (seed, Knobs::crowded(seed, setting)));
    let (failures, reached) = run(drawn.chain(crowded));
    let missed = reached.missed(setting);
    assert!(
        failures.is_empty() && missed.is_empty(),
        "{failures:#?}\nmissed: {missed:?}\n{reached}"
    );
}

/// Describes the runs that fail, and adds up what all have reached.
fn run(seeds: impl Iterator<Item = (u64, Knobs)>) -> (Vec<String>, ReachTable) {
    let mut reached = ReachTable::default();
    let mut failures = Vec::new();
    for (seed, knobs) in seeds {
        let outcome = run_knobs(seed, &knobs, TraceMode::Off);
        if let Some(violation) = &outcome.violation {
            failures.push(format!("{violation}: {}", command(seed, &knobs)));
        }
        reached.add(&outcome.reach);
    }
    (failures, reached)
}
