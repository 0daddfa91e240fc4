//! The test suites. Each builds what it needs, and the run lists what this machine cannot test.
//!
//! Every build selects the whole workspace. Selecting a package instead would resolve different
//! features and compile the dependencies again.

use std::time::Instant;

use anyhow::{Context, Result};
use clap::ValueEnum;

use crate::{
    clients, dist, ignored, interop,
    left_out::LeftOut,
    process::Cmd,
    report, system,
    tool::Tool,
    web,
    workspace::{Workspace, XTASK_MANIFEST},
};

/// The packages whose tests run nodes on real clocks.
const END_TO_END: &str = "(package(osier-tests) | package(osier))";

/// End-to-end tests that run at once, for each core. They mostly wait for real clocks.
const END_TO_END_PER_CORE: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Suite {
    /// `cargo test`: the quick tests that need nothing but Rust
    Quick,
    /// The tests of these tasks
    Xtask,
    /// Long searches: model checking, many simulator seeds, large property tests
    Long,
    /// End-to-end tests that need root, earlier releases, storage servers or much time
    It,
    /// The Debian package, installed into a clean root
    Package,
    /// The dashboard and the example page in a real browser
    Browser,
    /// The node as WebAssembly, and the chat example, in a real browser
    Web,
    /// Third-party Nostr clients and a relay against a running node
    Interop,
    /// Client generators, and the TypeScript and Python packages against a running node
    Clients,
}

/// Runs `suites` in order, or every test if none is named. A failure does not stop later suites.
pub(crate) fn run(
    workspace: &Workspace,
    mut suites: Vec<Suite>,
    skip: &[Suite],
    strict: bool,
) -> Result<()> {
    if suites.is_empty() {
        suites = Suite::value_variants().to_vec();
    }
    suites.retain(|suite| !skip.contains(suite));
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
    build()?;
    let cores = system::cores();
    match suite {
        Suite::Quick => Cmd::new("cargo test --no-fail-fast").run(),
        Suite::Xtask => Cmd::new("cargo test --manifest-path")
            .args([XTASK_MANIFEST])
            .run(),
        Suite::Long => ignored::run(workspace, &format!("not {END_TO_END}"), cores, left_out),
        Suite::It => ignored::run(workspace, END_TO_END, END_TO_END_PER_CORE * cores, left_out),
        Suite::Package => dist::test(workspace),
        Suite::Browser => browser(workspace),
        Suite::Web => web::test(workspace),
        Suite::Clients => clients::run(workspace),
        Suite::Interop => interop::run(workspace, left_out),
    }
}

/// Builds the programs that tests start.
fn build() -> Result<()> {
    Cmd::new("cargo build --bin osier --examples").run()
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
