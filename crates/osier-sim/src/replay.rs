//! The determinism check.

use crate::{
    knobs::Knobs,
    run::{Outcome, run_knobs},
    trace::TraceMode,
};

/// Returns the first run's outcome, with a violation if the second run's trace differs.
pub fn run_twice(seed: u64, knobs: &Knobs) -> Outcome {
    let mut first = run_knobs(seed, knobs, TraceMode::Hash);
    let second = run_knobs(seed, knobs, TraceMode::Hash);
    if first.digest != second.digest {
        first.violation = Some(crate::check::Violation {
            at: 0,
            what: format!(
                "two runs of one seed differ: {} lines and {} lines",
                first.digest.0, second.digest.0
            ),
        });
    }
    first
}
