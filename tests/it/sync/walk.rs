//! A seeded random walk over real processes. It checks that "complete" is true after any sequence
//! of ordinary commands and mishaps, and that every node gets there in the end.
//!
//! `OSIER_WALK_SEEDS=1..200` chooses the seeds, including the last, and `OSIER_WALK_JOBS` how many
//! run at once. A seed fixes the actions but not their timing, and takes about twenty seconds.
//!
//! Partitions and wrong clocks are left to the simulator. Cutting a link between live processes
//! takes root, and giving one process another clock takes a preloaded library.

mod oracle;
mod plan;
mod world;

use std::{env, ops::RangeInclusive, panic, sync::Mutex, thread};

use self::{plan::Plan, world::World};

const DEFAULT_SEEDS: RangeInclusive<u64> = 1..=4;
const DEFAULT_JOBS: usize = 2;

#[test]
#[ignore = "takes long"]
fn complete_is_always_true_and_is_reached_in_the_end() {
    let seeds = Mutex::new(seeds());
    let next_seed = || seeds.lock().unwrap().next();
    let failures = Mutex::new(Vec::new());
    let jobs = env::var("OSIER_WALK_JOBS").map_or(DEFAULT_JOBS, |jobs| jobs.parse().unwrap());
    assert!(jobs > 0, "OSIER_WALK_JOBS must be at least 1");
    thread::scope(|scope| {
        for _ in 0..jobs {
            scope.spawn(|| {
                while let Some(seed) = next_seed() {
                    let result = walk(seed);
                    let verdict = if result.is_ok() { "passed" } else { "FAILED" };
                    eprintln!("seed {seed} {verdict}");
                    failures.lock().unwrap().extend(result.err());
                }
            });
        }
    });
    let failures = failures.into_inner().unwrap();
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
}

fn seeds() -> RangeInclusive<u64> {
    let Ok(text) = env::var("OSIER_WALK_SEEDS") else {
        return DEFAULT_SEEDS;
    };
    let (first, last) = text.split_once("..").unwrap_or((&text, &text));
    match (first.parse(), last.parse()) {
        (Ok(first), Ok(last)) if first <= last => first..=last,
        _ => panic!("OSIER_WALK_SEEDS is {text:?}; expected a seed, or FIRST..LAST"),
    }
}

/// Returns a report if the seed fails.
fn walk(seed: u64) -> Result<(), String> {
    let plan = Plan::new(seed);
    let mut journal = Vec::new();
    let run = panic::AssertUnwindSafe(|| {
        let mut world = World::new(&plan, &mut journal);
        for step in &plan.steps {
            world.take(step);
        }
        world.complete_everywhere();
    });
    panic::catch_unwind(run).map_err(|panic| {
        let formatted = panic.downcast_ref::<String>().map(String::as_str);
        let why = formatted.or(panic.downcast_ref::<&str>().copied());
        format!(
            "OSIER_WALK_SEEDS={seed} failed: {}\n{}",
            why.unwrap_or("see the panic above"),
            journal.join("\n")
        )
    })
}
