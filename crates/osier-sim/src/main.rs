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
    if args.closed {
        return run_closed(&args);
    }
    let totals = run_all(&args);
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
    let mut seeds = 0;
    let mut violations = 0;
    for seed in (args.from..).take_while(|seed| seed - args.from < args.seeds) {
        let outcome = storage::run(seed, None);
        seeds += 1;
        if args.trace {
            println!("{}", outcome.trace.join("\n"));
        }
        if let Some(violation) = outcome.violation {
            println!("seed {seed} fails: {violation}");
            violations += 1;
            if !args.keep_going {
                break;
            }
        }
    }
    println!("{seeds} seeds run, violations {violations}");
    ExitCode::from(u8::from(violations > 0))
}

fn run_closed(args: &Args) -> ExitCode {
    let mode = if args.trace {
        TraceMode::Print
    } else {
        TraceMode::Off
    };
    let mut seeds = 0;
    let mut violations = 0;
    for seed in (args.from..).take_while(|seed| seed - args.from < args.seeds) {
        seeds += 1;
        if let Some(violation) = osier_sim::closed::run(seed, None, mode).violation {
            println!("seed {seed} fails {violation}");
            violations += 1;
            if !args.keep_going {
                break;
            }
        }
    }
    println!("{seeds} seeds run, violations {violations}");
    ExitCode::from(u8::from(violations > 0))
}

fn run_all(args: &Args) -> Totals {
    let start = Instant::now();
    let next = AtomicU64::new(0);
    let stop = AtomicBool::new(false);
    let totals = Mutex::new(Totals::default());
    let work = || {
        loop {
            let at = next.fetch_add(1, Ordering::Relaxed);
            let over = args
                .seconds
                .is_some_and(|s| start.elapsed() >= Duration::from_secs(s));
            if at >= args.seeds || over || stop.load(Ordering::Relaxed) {
                return;
            }
            let seed = args.from.wrapping_add(at);
            let outcome = run_one(args, seed, &args.knobs(seed));
            if args.keep_going
                && let Some(violation) = &outcome.violation
            {
                println!("seed {seed} fails {violation}");
            }
            stop.fetch_or(
                outcome.violation.is_some() && !args.keep_going,
                Ordering::Relaxed,
            );
            totals.lock().add(seed, outcome);
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..args.jobs.get() {
            scope.spawn(work);
        }
    });
    let mut totals = totals.into_inner();
    totals.took(start.elapsed());
    totals
}

fn run_one(args: &Args, seed: u64, knobs: &Knobs) -> Outcome {
    if args.groups {
        let mode = if args.trace {
            TraceMode::Print
        } else {
            TraceMode::Off
        };
        groups::run(seed, None, mode)
    } else if args.trace {
        run_knobs(seed, knobs, TraceMode::Print)
    } else if seed.is_multiple_of(TWICE_EVERY) || args.twice {
        run_twice(seed, knobs)
    } else {
        run_knobs(seed, knobs, TraceMode::Off)
    }
}
