//! Looks for faults in simulator seeds that the tests do not run.

use std::hash::{BuildHasher, RandomState};

use anyhow::{Context, Result};

use crate::{process::Cmd, report, system};

/// Each kind of run gets an equal share of the time.
const KINDS: [&str; 2] = ["", "--set mishaps=10"];

pub(crate) fn run(seconds: u64) -> Result<()> {
    let seconds = seconds.div_ceil(KINDS.len() as u64);
    let jobs = system::cores();
    let results = KINDS.map(|kind| {
        // 48 bits are too many to repeat, and few enough to read out.
        let first = RandomState::new().hash_one(kind) >> 16;
        Cmd::new(&format!(
            "cargo run --bin sim -- --from {first} --seeds 1000000000 --seconds {seconds} \
             --jobs {jobs} --keep-going {kind}"
        ))
        .run()
    });
    report::all(results).context("a failing seed is a fault: fix it, and add a scenario for it")
}
