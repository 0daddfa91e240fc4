//! Developer tasks, run from the repository root as `cargo xtask TASK`.
//!
//! Only checks that no established tool offers are implemented here: [`api`], [`arrows`], [`spec`],
//! [`case`] and [`vector`]. The other tasks run programs, which [`tool`] and [`system`] install on
//! demand.

mod api;
mod arrows;
mod case;
mod chart;
mod ci;
mod clients;
mod cross;
mod dist;
mod features;
mod format;
mod forward;
mod ignored;
mod interop;
mod left_out;
mod need;
mod parts;
mod platforms;
mod process;
mod released;
mod report;
mod search;
mod spec;
mod system;
mod test;
mod tidy;
mod tool;
mod vector;
mod web;
mod workspace;

use std::process::ExitCode;

use anyhow::Result;
use clap::{Parser, Subcommand};

use crate::{test::Suite, workspace::Workspace};

#[derive(Debug, Parser)]
#[command(name = "cargo xtask", about = "Developer tasks of the workspace")]
struct Args {
    #[command(subcommand)]
    task: Task,
}

#[derive(Debug, Subcommand)]
enum Task {
    /// Run every test, or only the suites named
    Test {
        /// Suites to run, in this order; all when none is named
        #[arg(value_enum)]
        suites: Vec<Suite>,
        /// Leave out this suite, because it has been run
        #[arg(long, value_enum)]
        skip: Vec<Suite>,
        /// Fail if this machine cannot run some of them
        #[arg(long)]
        strict: bool,
    },
    /// Look for faults in new, random seeds of the simulator
    Search {
        /// For how long
        #[arg(long, default_value_t = 600)]
        seconds: u64,
    },
    /// Run the linters for the native build and the documents, cheapest first
    Ci,
    /// Build the release files into target/dist
    Dist,
    /// Build the WebAssembly module into sdk/typescript/wasm
    Web {
        /// Run clippy on it instead
        #[arg(long)]
        lint: bool,
    },
    /// Build the program of the newest release, for the compatibility tests
    Released {
        /// Build those of all releases
        #[arg(long)]
        all: bool,
    },
    /// Look the dependencies up in the online database of security advisories
    Advisories,
    /// Format all code
    Fmt {
        /// Change nothing; fail where something would change
        #[arg(long)]
        check: bool,
    },
    /// Check that the library exports every type that its signatures name
    Api,
    /// Check crate layering and purity
    Arrows,
    /// Check the build without default features, and that tests share the program's build
    Features,
    /// Lint the program for Windows and macOS
    Platforms,
    /// Check spelling, links, scripts and dependencies (typos, lychee, shellcheck, actionlint, cargo-deny)
    Tidy,
    /// Check that the code covers every rule, case and vector file of the specs
    Spec,
    /// Regenerate the golden vectors, or check them
    Vectors {
        /// Change nothing; fail where a vector differs
        #[arg(long)]
        check: bool,
    },
    /// Run the simulator, passing all arguments on
    Sim(forward::Forward),
    /// Run the benchmarks, passing all arguments on
    Bench(forward::Forward),
    /// Draw the chart of docs/performance.md from its tables
    Chart,
}

fn main() -> ExitCode {
    match run(Args::parse().task) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(task: Task) -> Result<()> {
    let workspace = Workspace::enter()?;
    match task {
        Task::Test {
            suites,
            skip,
            strict,
        } => test::run(&workspace, suites, &skip, strict),
        Task::Search { seconds } => search::run(seconds),
        Task::Ci => ci::run(&workspace),
        Task::Dist => dist::run(&workspace),
        Task::Web { lint: true } => web::lint(&workspace),
        Task::Web { lint: false } => web::build(&workspace),
        Task::Released { all: true } => released::provide_all(&workspace),
        Task::Released { all: false } => released::provide_newest(&workspace),
        Task::Advisories => tidy::advisories(&workspace),
        Task::Fmt { check } => format::run(check),
        Task::Api => api::run(&workspace),
        Task::Arrows => arrows::run(),
        Task::Features => features::run(),
        Task::Platforms => platforms::run(&workspace),
        Task::Tidy => tidy::run(&workspace),
        Task::Spec => spec::run(),
        Task::Vectors { check } => vector::run(&workspace, check),
        Task::Sim(forward) => forward::sim(&forward),
        Task::Bench(forward) => forward::bench(&workspace, &forward),
        Task::Chart => chart::write(),
    }
}
