//! The test suites. None is ever skipped: a suite that cannot run has failed.
//!
//! Every build selects the whole workspace with dev-dependencies active. Selecting a package
//! instead would resolve different features and compile the dependencies again.

use std::{thread, time::Instant};

use anyhow::{Context, Result};
use clap::ValueEnum;

use crate::{
    clients, dist, interop,
    process::Cmd,
    released, report, system,
    tool::{self, Tool},
    workspace::{self, Workspace, XTASK_MANIFEST},
};

#[derive(Debug, Clone, Copy, ValueEnum)]
pub(crate) enum Suite {
    /// Unit and property tests of every crate
    Unit,
    /// Examples in the documentation
    Doc,
    /// End-to-end tests with real processes and sockets
    It,
    /// The Debian package, installed into a clean root
    Package,
    /// The dashboard and the example page in a real browser
    Browser,
    /// The simulator: fixed seeds, then seeds derived from the commit
    Sim,
    /// Third-party Nostr clients and a relay against a running node
    Interop,
    /// Client generators, and the TypeScript and Python packages against a running node
    Clients,
}

/// Runs `suites` in order, or all if none is named. A failure does not stop later suites.
pub(crate) fn run(workspace: &Workspace, mut suites: &[Suite]) -> Result<()> {
    if suites.is_empty() {
        suites = Suite::value_variants();
    }
    let mut summary = Vec::new();
    let result = report::all(suites.iter().map(|suite| {
        let name = format!("{suite:?}").to_lowercase();
        println!("\n== cargo xtask test {name}");
        let start = Instant::now();
        let result = run_suite(workspace, *suite);
        let outcome = if result.is_ok() { "passed" } else { "FAILED" };
        let seconds = start.elapsed().as_secs();
        summary.push(format!("suite {name:<7} {outcome} in {seconds} s"));
        result.with_context(|| format!("suite {name}"))
    }));
    println!("\n{}", summary.join("\n"));
    result
}

fn run_suite(workspace: &Workspace, suite: Suite) -> Result<()> {
    match suite {
        Suite::Unit => report::all([
            nextest(workspace, "not package(osier-tests)").and_then(Cmd::run),
            Cmd::new("cargo test --manifest-path")
                .args([XTASK_MANIFEST])
                .run(),
        ]),
        Suite::Doc => Cmd::new("cargo test --workspace --doc --no-fail-fast").run(),
        // Most tests need neither of the first two steps, so they run even if those fail.
        Suite::It => report::all([
            system::network(),
            released::build(workspace),
            build().and_then(|()| end_to_end(workspace)),
        ]),
        Suite::Package => dist::test(workspace),
        Suite::Browser => build().and_then(|()| browser(workspace)),
        Suite::Sim => build().and_then(|()| sim(workspace)),
        Suite::Clients => build().and_then(|()| clients::run(workspace)),
        Suite::Interop => build().and_then(|()| interop::run(workspace)),
    }
}

/// Builds the programs that tests start. `--examples` also activates dev-dependencies.
fn build() -> Result<()> {
    Cmd::new("cargo build --workspace --bins --examples").run()
}

pub(crate) fn nextest(workspace: &Workspace, filter: &str) -> Result<Cmd> {
    let args = "nextest run --profile ci --no-tests fail --workspace -E".split(' ');
    Ok(Tool::Nextest.command(workspace)?.args(args).args([filter]))
}

fn end_to_end(workspace: &Workspace) -> Result<()> {
    let tests = nextest(workspace, "package(osier-tests)")?;
    match tool::seaweedfs(workspace) {
        Ok(weed) => tests.env("OSIER_TEST_WEED", weed).run(),
        Err(error) => report::all([Err(error), tests.run()]),
    }
}

fn browser(workspace: &Workspace) -> Result<()> {
    system::node()?;
    system::chromium()?;
    let cmd = |line| Cmd::new(line).dir("tests/browser");
    cmd("npm ci --no-audit --no-fund --ignore-scripts").run()?;
    cmd("npm test")
        .env("OSIER_BINARY", workspace.binary("osier"))
        .run()
}

fn sim(workspace: &Workspace) -> Result<()> {
    let jobs = thread::available_parallelism().map_or(1, usize::from);
    let run = |args: &str| {
        Cmd::program(workspace.binary("sim"))
            .args(format!("{args} --jobs {jobs}").split(' '))
            .run()
    };
    report::all([
        run("--seeds 2000"),
        // The time limit ends this run, not the number of seeds.
        commit_seed().and_then(|seed| run(&format!("--seeds 1000000 --seconds 60 --from {seed}"))),
    ])
}

/// The first 48 bits of the commit hash: new for each commit, yet reproducible.
fn commit_seed() -> Result<u64> {
    let hash = workspace::git("rev-parse HEAD")?.output()?;
    let digits = hash.get(..12).context("git printed no commit hash")?;
    Ok(u64::from_str_radix(digits, 16)?)
}
