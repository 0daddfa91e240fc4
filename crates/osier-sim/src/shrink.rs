//! Minimises a failing run.

use std::fmt::Write;

use crate::{check::Violation, knobs::Knobs, run::run_knobs, trace::TraceMode};

const RUNS_MAX: u32 = 400;

#[derive(Debug, Clone)]
pub struct Shrunk {
    pub knobs: Knobs,
    pub violation: Violation,
    pub runs: u32,
}

/// Moves one knob at a time towards its calm value while the same violation persists. Returns
/// `None` if the run does not fail.
pub fn shrink(seed: u64, from: &Knobs) -> Option<Shrunk> {
    let mut violation = run_knobs(seed, from, TraceMode::Off).violation?;
    let calm = Knobs::calm();
    let mut knobs = from.clone();
    let mut runs = 1;
    loop {
        let before = knobs.clone();
        for name in Knobs::NAMES {
            let target = calm.get(name).expect("a name of the list");
            let now = knobs.get(name).expect("a name of the list");
            for value in candidates(now, target) {
                if runs >= RUNS_MAX {
                    break;
                }
                let mut smaller = knobs.clone();
                smaller.set(name, value);
                runs += 1;
                let found = run_knobs(seed, &smaller, TraceMode::Off).violation;
                if let Some(found) = found.filter(|found| found.kind() == violation.kind()) {
                    knobs = smaller;
                    violation = found;
                    break;
                }
            }
        }
        if knobs == before || runs >= RUNS_MAX {
            return Some(Shrunk {
                knobs,
                violation,
                runs,
            });
        }
    }
}

/// Values to try, calmest first.
fn candidates(now: u64, calm: u64) -> Vec<u64> {
    let halfway = u64::midpoint(now, calm);
    let step = if now > calm { now - 1 } else { now + 1 };
    let mut values = vec![calm, halfway, step];
    values.retain(|value| *value != now);
    values.dedup();
    if now == calm { Vec::new() } else { values }
}

/// The command that replays a run.
pub fn command(seed: u64, knobs: &Knobs) -> String {
    let own = Knobs::draw(seed);
    let mut words = format!("cargo xtask sim --seeds 1 --from {seed}");
    for name in Knobs::NAMES {
        if own.get(name) != knobs.get(name) {
            let value = knobs.get(name).expect("a name of the list");
            write!(words, " --set {name}={value}").expect("infallible");
        }
    }
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shrink_candidates_have_fewer_faults() {
        assert_eq!(candidates(8, 0), [0, 4, 7]);
        assert_eq!(candidates(1, 0), [0]);
        assert!(candidates(2, 2).is_empty());
    }

    #[test]
    fn the_replay_command_names_only_changed_knobs() {
        let mut knobs = Knobs::draw(3);
        assert_eq!(command(3, &knobs), "cargo xtask sim --seeds 1 --from 3");
        knobs.crashes = 99;
        assert_eq!(
            command(3, &knobs),
            "cargo xtask sim --seeds 1 --from 3 --set crashes=99"
        );
    }
}
