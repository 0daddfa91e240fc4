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
    released, report, system,
    tool::Tool,
    web,
    workspace::{Workspace, XTASK_MANIFEST},
};

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Suite {
    /// `cargo test`: the quick tests that need nothing but Rust
    Quick,
    /// The tests of these tasks
    Xtask,
    /// The rest of the simulator's fixed seeds
    Seeds,
    /// End-to-end tests that need root, a storage server or a wrong clock
    It,
    /// End-to-end tests with the program of the newest release
    NewestRelease,
    /// The dashboard and the example page in Chromium
    Browser,
    /// The node as WebAssembly, and the chat example, in Chromium
    Web,
    /// Client generators, and the TypeScript and Python packages against a running node
    Clients,
    /// Model checking, the largest scenarios, and large property tests
    Long,
    /// End-to-end tests that take long
    ItLong,
    /// End-to-end tests with the programs and SDKs of every release
    AllReleases,
    /// The tests of `web` in Firefox
    Firefox,
    /// One round of mishaps in a community of real processes
    Day,
    /// The Debian package, installed into a clean root
    Package,
    /// Third-party Nostr clients and a relay against a running node
    Interop,
}

impl Suite {
    fn name(self) -> String {
        let value = self.to_possible_value().expect("no suite is hidden");
        value.get_name().to_owned()
    }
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
        let name = suite.name();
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
        summary.push(format!("suite {name:<14} {outcome}"));
        results.push(result.map(drop).with_context(|| format!("suite {name}")));
    }
    println!("\n{}", summary.join("\n"));
    results.push(left_out.report(strict));
    report::all(results)
}

fn run_suite(workspace: &Workspace, suite: Suite, left_out: &mut LeftOut) -> Result<()> {
    build()?;
    match suite {
        Suite::Quick => Cmd::new("cargo test --no-fail-fast").run(),
        Suite::Xtask => Cmd::new("cargo test --manifest-path")
            .args([XTASK_MANIFEST])
            .run(),
        Suite::Long | Suite::Seeds | Suite::ItLong | Suite::It | Suite::NewestRelease => {
            ignored::run(workspace, suite, left_out)
        }
        Suite::AllReleases => {
            released::provide_all(workspace)?;
            report::all([
                ignored::run(workspace, suite, left_out),
                clients::with_older_releases(workspace),
            ])
        }
        Suite::Package => dist::test(workspace),
        Suite::Browser => browser(workspace),
        Suite::Web => web::in_chromium(workspace),
        Suite::Firefox => web::in_firefox(workspace),
        Suite::Day => web::day(workspace),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_full_run_has_every_suite() {
        let script = include_str!("../../../.ci/run");
        for suite in Suite::value_variants() {
            let call = match suite {
                Suite::Quick => "step cargo test --no-fail-fast".to_owned(),
                other => format!("suite {}", other.name()),
            };
            let mut lines = script.lines();
            assert!(
                lines.any(|line| line.ends_with(&call)),
                ".ci/run lacks `{call}`"
            );
        }
    }
}
