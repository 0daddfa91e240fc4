//! The test suites. Each builds what it needs, and the run lists what this machine cannot test.
//!
//! Every build selects the whole workspace with dev-dependencies active. Selecting a package
//! instead would resolve different features and compile the dependencies again.

use std::time::Instant;

use anyhow::{Context, Result};
use clap::ValueEnum;

use crate::{
    clients, dist, end_to_end, interop,
    left_out::LeftOut,
    process::Cmd,
    report, system,
    tool::Tool,
    web,
    workspace::{self, Workspace, XTASK_MANIFEST},
};

const UNIT_TESTS: &str = "not package(osier-tests)";

/// Searches of every path, swarms, and the index's ten thousand cases for each property.
const LONG_TESTS: &str = "test(/^(model|scenarios::(canary|storm|swarm))::/) \
    | test(a_hundred_thousand_authors) \
    | (package(osier-nostr-db) & test(/^tests::property::/))";

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Suite {
    /// For everyday work: the short unit tests, and a few seeds of the simulator
    Quick,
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
    /// The node as WebAssembly, and the chat example, in a real browser
    Web,
    /// The simulator: fixed seeds, then seeds derived from the commit
    Sim,
    /// Third-party Nostr clients and a relay against a running node
    Interop,
    /// Client generators, and the TypeScript and Python packages against a running node
    Clients,
}

/// Runs `suites` in order, or every test if none is named. A failure does not stop later suites.
pub(crate) fn run(workspace: &Workspace, mut suites: Vec<Suite>, strict: bool) -> Result<()> {
    if suites.is_empty() {
        suites = Suite::value_variants().to_vec();
        // Its tests belong to other suites.
        suites.retain(|suite| *suite != Suite::Quick);
    }
    let mut left_out = LeftOut::default();
    let mut summary = Vec::new();
    let mut results = Vec::new();
    for suite in suites {
        let name = format!("{suite:?}").to_lowercase();
        println!("\n== cargo xtask test {name}");
        let start = Instant::now();
        let left_out_before = left_out.count();
        let result = run_suite(workspace, suite, &mut left_out);
        let result = left_out.unless(&name, result);
        let seconds = start.elapsed().as_secs();
        let outcome = match result {
            Err(_) => format!("FAILED in {seconds} s"),
            Ok(None) => "left out".to_owned(),
            Ok(Some(())) if left_out.count() > left_out_before => {
                format!("passed in {seconds} s, with parts left out")
            }
            Ok(Some(())) => format!("passed in {seconds} s"),
        };
        summary.push(format!("suite {name:<7} {outcome}"));
        results.push(result.map(drop).with_context(|| format!("suite {name}")));
    }
    println!("\n{}", summary.join("\n"));
    results.push(left_out.report(strict));
    report::all(results)
}

fn run_suite(workspace: &Workspace, suite: Suite, left_out: &mut LeftOut) -> Result<()> {
    match suite {
        Suite::Quick => quick(workspace),
        Suite::Unit => report::all([
            nextest(workspace, UNIT_TESTS).and_then(Cmd::run),
            Cmd::new("cargo test --manifest-path")
                .args([XTASK_MANIFEST])
                .run(),
        ]),
        Suite::Doc => Cmd::new("cargo test --workspace --doc --no-fail-fast").run(),
        Suite::It => end_to_end::run(workspace, left_out),
        Suite::Package => build().and_then(|()| dist::test(workspace)),
        Suite::Browser => build().and_then(|()| browser(workspace)),
        Suite::Web => build().and_then(|()| web::test(workspace)),
        Suite::Sim => build().and_then(|()| sim(workspace)),
        Suite::Clients => build().and_then(|()| clients::run(workspace)),
        Suite::Interop => build().and_then(|()| interop::run(workspace, left_out)),
    }
}

fn quick(workspace: &Workspace) -> Result<()> {
    build()?;
    report::all([
        nextest(workspace, &format!("({UNIT_TESTS}) - ({LONG_TESTS})")).and_then(Cmd::run),
        simulate(workspace, "--seeds 200"),
    ])
}

/// Builds the programs that tests start. `--examples` also activates dev-dependencies.
pub(crate) fn build() -> Result<()> {
    Cmd::new("cargo build --workspace --bins --examples").run()
}

pub(crate) fn nextest(workspace: &Workspace, filter: &str) -> Result<Cmd> {
    let args = "nextest run --profile ci --no-tests fail --workspace -E".split(' ');
    Ok(Tool::Nextest.command(workspace)?.args(args).args([filter]))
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
    report::all([
        simulate(workspace, "--seeds 2000"),
        commit_seed().and_then(|seed| {
            // The time limit ends this run, not the number of seeds.
            simulate(
                workspace,
                &format!("--seeds 1000000 --seconds 60 --from {seed}"),
            )
        }),
    ])
}

fn simulate(workspace: &Workspace, args: &str) -> Result<()> {
    let jobs = system::cores();
    Cmd::program(workspace.binary("sim"))
        .args(format!("{args} --jobs {jobs}").split(' '))
        .run()
}

/// The first 48 bits of the commit hash: new for each commit, yet reproducible.
fn commit_seed() -> Result<u64> {
    let hash = workspace::git("rev-parse HEAD")?.output()?;
    let digits = hash.get(..12).context("git printed no commit hash")?;
    Ok(u64::from_str_radix(digits, 16)?)
}
