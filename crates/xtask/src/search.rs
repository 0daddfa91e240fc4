//! Looks for faults in simulator seeds that the tests do not run.

use std::hash::{BuildHasher, RandomState};

use anyhow::{Context, Result};

use crate::{process::Cmd, report, system};

/// The simulator's modes, each with its share of the time. A third of the seeds of the first three have a closed space.
const MODES: [(&str, u64); 5] = [
    ("", 4),
    ("--set mishaps=10", 2),
    ("--crowded", 2),
    ("--storage", 1),
    ("--groups", 1),
];

pub(crate) fn run(seconds: u64) -> Result<()> {
    let shares: u64 = MODES.iter().map(|(_, share)| share).sum();
    let jobs = system::cores();
    let results = MODES.map(|(mode, share)| {
        let seconds = seconds.saturating_mul(share).div_ceil(shares);

        // 48 bits are too many to repeat, and few enough to read out.
        let first = RandomState::new().hash_one(mode) >> 16;
        Cmd::new(&format!(
            "cargo run --bin sim -- --from {first} --seeds 1000000000 --seconds {seconds} \
             --jobs {jobs} --keep-going {mode}"
        ))
        .run()
    });
    report::all(results).context("a failing seed is a fault: fix it, and add a scenario for it")
}
