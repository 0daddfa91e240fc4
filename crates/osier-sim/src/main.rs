//! `sim`: runs seeds, replays them, shrinks them. See `docs/testing.md`.

#![expect(clippy::print_stdout, reason = "the program prints its results")]

mod args;
mod report;

use std::{
    process::ExitCode,
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    time::{Duration, Instant},
};

use args::Args;
use clap::Parser;
use osier_sim::{Knobs, Outcome, TraceMode, groups, run_knobs, run_twice, shrink, storage};
use parking_lot::Mutex;
use report::Totals;

/// A run spends a fifth of its time in the system's allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// One seed in this many runs twice, to check determinism.
const TWICE_EVERY: u64 = 25;

fn main() -> ExitCode {
    let args = Args::parse();
    if args.storage {
        return run_storage(&args);
    }
    // Panics are reported as violations, with their seed.
    if !args.trace {
        std::panic::set_hook(Box::new(|_| {}));
    }

    let totals = run_all(&args);
    if args.reach {
        println!("{}", totals.reach);
    }
    println!("{totals}");
    let Some((seed, outcome)) = totals.first_failure() else {
        return ExitCode::SUCCESS;
    };
    if args.groups
        && let Some(violation) = &outcome.violation
    {
        println!("seed {seed} fails {violation}");
        println!("replay: cargo xtask sim --groups --seeds 1 --from {seed}");
        return ExitCode::FAILURE;
    }
    let knobs = args.knobs(*seed);
    report::failure(*seed, &knobs, outcome);
    if args.shrink {
        println!("shrinking ...");
        if let Some(shrunk) = shrink(*seed, &knobs) {
            report::shrunk(*seed, &shrunk);
        }
    }
    ExitCode::FAILURE
}

fn run_storage(args: &Args) -> ExitCode {
    count_violations(args, |seed| {
        let outcome = storage::run(seed, None);
        if args.trace {
            println!("{}", outcome.trace.join("\n"));
        }
        outcome.violation
    })
}

/// `run` returns a seed's violation.
fn count_violations(args: &Args, run: impl Fn(u64) -> Option<String> + Sync) -> ExitCode {
    let seeds = AtomicU64::new(0);
    let violations = AtomicU64::new(0);
    for_each_seed(args, |seed| {
        seeds.fetch_add(1, Ordering::Relaxed);
        let Some(violation) = run(seed) else {
            return false;
        };
        println!("seed {seed} fails: {violation}");
        violations.fetch_add(1, Ordering::Relaxed);
        true
    });
    let violations = violations.into_inner();
    println!("{} seeds run, violations {violations}", seeds.into_inner());
    ExitCode::from(u8::from(violations > 0))
}

fn run_all(args: &Args) -> Totals {
    let start = Instant::now();
    let totals = Mutex::new(Totals::default());
    for_each_seed(args, |seed| {
        let outcome = run_one(args, seed, &args.knobs(seed));
        let has_failed = outcome.violation.is_some();
        if args.keep_going
            && let Some(violation) = &outcome.violation
        {
            println!("seed {seed} fails {violation}");
        }
        totals.lock().add(seed, outcome);
        has_failed
    });
    let mut totals = totals.into_inner();
    totals.took(start.elapsed());
    totals
}

/// Runs the seeds side by side, until they or the time are used up. `fails` runs one.
fn for_each_seed(args: &Args, fails: impl Fn(u64) -> bool + Sync) {
    let start = Instant::now();
    let next = AtomicU64::new(0);
    let stop = AtomicBool::new(false);
    let work = || {
        loop {
            let at = next.fetch_add(1, Ordering::Relaxed);
            let over = args
                .seconds
                .is_some_and(|s| start.elapsed() >= Duration::from_secs(s));
            if at >= args.seeds || over || stop.load(Ordering::Relaxed) {
                return;
            }
            if fails(args.from.wrapping_add(at)) && !args.keep_going {
                stop.store(true, Ordering::Relaxed);
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..args.jobs.get() {
            scope.spawn(work);
        }
    });
}

const fn trace_mode(args: &Args) -> TraceMode {
    if args.trace {
        TraceMode::Print
    } else {
        TraceMode::Off
    }
}

fn run_one(args: &Args, seed: u64, knobs: &Knobs) -> Outcome {
    if args.groups {
        groups::run(seed, None, trace_mode(args))
    } else if args.trace {
        run_knobs(seed, knobs, TraceMode::Print)
    } else if args.digest {
        let outcome = run_knobs(seed, knobs, TraceMode::Hash);
        let (lines, hash) = outcome.digest;
        println!("seed {seed}: {lines} lines, {}", blake3::Hash::from(hash));
        outcome
    } else if seed.is_multiple_of(TWICE_EVERY) || args.twice {
        run_twice(seed, knobs)
    } else {
        run_knobs(seed, knobs, TraceMode::Off)
    }
}
