//! Prints results.

use std::{fmt, time::Duration};

use osier_sim::{Knobs, Outcome, ReachTable, SEC, Shrunk, command};

#[derive(Debug, Default)]
pub(crate) struct Totals {
    seeds: u64,
    virtual_s: u64,
    with_three_losses: u64,
    events: u64,
    drained: u64,
    undrained: u64,
    pub(crate) reach: ReachTable,
    real: Duration,
    failures: Vec<(u64, Outcome)>,
}

impl Totals {
    pub(crate) fn add(&mut self, seed: u64, outcome: Outcome) {
        self.seeds += 1;
        self.with_three_losses += u64::from(outcome.losses >= 3);
        self.reach.add(&outcome.reach);
        self.virtual_s += outcome.virtual_time / SEC;
        self.events += outcome.event_count;
        self.drained += outcome.sessions.0;
        self.undrained += outcome.sessions.1;
        if outcome.violation.is_some() {
            self.failures.push((seed, outcome));
        }
    }

    pub(crate) fn took(&mut self, real: Duration) {
        self.real = real;
        self.failures.sort_by_key(|(seed, _)| *seed);
    }

    pub(crate) fn first_failure(&self) -> Option<&(u64, Outcome)> {
        self.failures.first()
    }
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} seeds run, violations {}, virtual time {} s, real time {:.1} s; {} sessions \
             drained, {} did not; {} events; {} runs had three or more losses",
            self.seeds,
            self.failures.len(),
            self.virtual_s,
            self.real.as_secs_f64(),
            self.drained,
            self.undrained,
            self.events,
            self.with_three_losses,
        )
    }
}

pub(crate) fn failure(seed: u64, knobs: &Knobs, outcome: &Outcome) {
    if let Some(violation) = &outcome.violation {
        println!("seed {seed} fails {violation}");
    }
    println!("replay: {}", command(seed, knobs));
}

pub(crate) fn shrunk(seed: u64, shrunk: &Shrunk) {
    println!("after {} runs it fails {}", shrunk.runs, shrunk.violation);
    println!("what is left: {}", shrunk.knobs);
    println!("replay: {}", command(seed, &shrunk.knobs));
}
