//! Runs the tests that `cargo test` ignores, after providing what each of them needs.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::{
    left_out::LeftOut,
    need::Need,
    process::Cmd,
    released, report, system,
    test::{self, Suite},
    tool::Tool,
    workspace::Workspace,
};

/// The packages whose tests run nodes on real clocks.
const END_TO_END: [&str; 2] = ["osier-tests", "osier"];

/// End-to-end tests that run at once, for each core. They mostly wait for real clocks.
const END_TO_END_PER_CORE: usize = 3;

/// The modules of the simulator's tests that run fixed seeds.
const SEEDS: [&str; 2] = ["seeds::", "groups::"];

#[derive(Debug, PartialEq, Eq)]
struct IgnoredTest {
    package: String,
    name: String,
    needs: Vec<Need>,
}

impl IgnoredTest {
    /// Never empty, so that the full run has every test.
    fn suites(&self) -> &'static [Suite] {
        if self.needs.contains(&Need::OlderReleases) {
            &[Suite::AllReleases]
        } else if self.needs.contains(&Need::Release) {
            &[Suite::NewestRelease, Suite::AllReleases]
        } else if !self.needs.contains(&Need::Time) {
            &[Suite::It]
        } else if self.is_end_to_end() {
            &[Suite::ItLong]
        } else if SEEDS.iter().any(|module| self.name.starts_with(module)) {
            &[Suite::Seeds]
        } else {
            &[Suite::Long]
        }
    }

    fn is_end_to_end(&self) -> bool {
        END_TO_END.contains(&self.package.as_str())
    }
}

/// Runs the ignored tests that belong to `suite`.
pub(crate) fn run(workspace: &Workspace, suite: Suite, left_out: &mut LeftOut) -> Result<()> {
    let mut tests = list(workspace)?;
    tests.retain(|test| test.suites().contains(&suite));
    ensure!(!tests.is_empty(), "the suite has no tests");
    let mut jobs = system::cores();
    if tests.iter().all(IgnoredTest::is_end_to_end) {
        jobs *= END_TO_END_PER_CORE;
    }
    let mut nextest = test::nextest(workspace, "all()")?
        .args(["--run-ignored", "only", "-j", &jobs.to_string()])
        .args(["--", "--exact"])
        .args(tests.iter().map(|test| &test.name));
    if suite == Suite::NewestRelease {
        nextest = nextest.env("OSIER_TEST_RELEASE", released::NEWEST);
    }
    let needs: BTreeSet<Need> = tests.iter().flat_map(|test| test.needs.clone()).collect();
    let mut results = Vec::new();
    for need in needs {
        let with_need = tests.iter().filter(|test| test.needs.contains(&need));
        let names: Vec<&str> = with_need.map(|test| test.name.as_str()).collect();
        match left_out.unless(&names.join(", "), need.provide(workspace)) {
            Ok(Some(Some((variable, value)))) => nextest = nextest.env(variable, value),
            Ok(Some(None)) => {}
            // The other tests run even if providing this has failed.
            missing => {
                results.push(missing.map(drop));
                for name in names {
                    nextest = nextest.args(["--skip", name]);
                }
            }
        }
    }
    results.push(nextest.run());
    report::all(results)
}

fn list(workspace: &Workspace) -> Result<Vec<IgnoredTest>> {
    let listing = Tool::Nextest
        .command(workspace)?
        .args("nextest list --run-ignored only --message-format json".split(' '))
        .output()?;
    let listing: Value = serde_json::from_str(&listing)?;
    let binaries = listing["rust-suites"].as_object();
    let mut tests = Vec::new();
    for binary in binaries.context("nextest listed no binaries")?.values() {
        let mut names = Vec::new();
        for (name, case) in binary["testcases"].as_object().into_iter().flatten() {
            if case["filter-match"]["status"] == "matches" {
                names.push(name);
            }
        }
        if names.is_empty() {
            continue;
        }
        // No listing has the reasons. A binary prints them when it is asked to run those tests.
        let path = binary["binary-path"].as_str();
        let path = path.context("nextest listed a binary without a path")?;
        let printed = Cmd::program(path).args(["--exact"]).args(&names).output()?;
        let package = binary["package-name"].as_str();
        let package = package.context("nextest listed a binary without a package")?;
        let found = parse(package, &printed)?;
        ensure!(
            found.len() == names.len(),
            "{path} did not report all of its ignored tests:\n{printed}"
        );
        tests.extend(found);
    }
    Ok(tests)
}

/// Reads lines such as `test sync::nat ... ignored, needs root`.
fn parse(package: &str, printed: &str) -> Result<Vec<IgnoredTest>> {
    let mut tests = Vec::new();
    for line in printed.lines() {
        let Some((name, reason)) = line.split_once(" ... ignored") else {
            continue;
        };
        let name = name.trim_start_matches("test ").to_owned();
        let needs = Need::parse(reason.trim_start_matches(", "))
            .with_context(|| format!("cannot tell what {name} needs"))?;
        let package = package.to_owned();
        tests.push(IgnoredTest {
            package,
            name,
            needs,
        });
    }
    Ok(tests)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn needs_are_read_from_the_output_of_a_test_binary() {
        let printed = "running 1 test\ntest a::b ... ignored, needs root\n\ntest result: ok.";
        let expected = IgnoredTest {
            package: "osier".to_owned(),
            name: "a::b".to_owned(),
            needs: vec![Need::Root],
        };
        assert_eq!(parse("osier", printed).unwrap(), [expected]);
        parse("osier", "test a::b ... ignored").unwrap_err();
    }
}
