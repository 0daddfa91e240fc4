//! Runs the tests that `cargo test` ignores, after providing what each of them needs.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use crate::{
    left_out::LeftOut, need::Need, process::Cmd, report, test, tool::Tool, workspace::Workspace,
};

#[derive(Debug, PartialEq, Eq)]
struct IgnoredTest {
    name: String,
    needs: Vec<Need>,
}

/// Runs the ignored tests among those that nextest's `filter` selects, `jobs` at a time.
pub(crate) fn run(
    workspace: &Workspace,
    filter: &str,
    jobs: usize,
    left_out: &mut LeftOut,
) -> Result<()> {
    let tests = list(workspace, filter)?;
    let needs: BTreeSet<Need> = tests.iter().flat_map(|test| test.needs.clone()).collect();
    let mut nextest = test::nextest(workspace, filter)?
        .args(["--run-ignored", "only", "-j", &jobs.to_string()])
        .args(["--", "--exact"]);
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

fn list(workspace: &Workspace, filter: &str) -> Result<Vec<IgnoredTest>> {
    let listing = Tool::Nextest
        .command(workspace)?
        .args("nextest list --run-ignored only --message-format json -E".split(' '))
        .args([filter])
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
        let found = parse(&printed)?;
        ensure!(
            found.len() == names.len(),
            "{path} did not report all of its ignored tests:\n{printed}"
        );
        tests.extend(found);
    }
    Ok(tests)
}

/// Reads lines such as `test sync::nat ... ignored, needs root`.
fn parse(printed: &str) -> Result<Vec<IgnoredTest>> {
    let mut tests = Vec::new();
    for line in printed.lines() {
        let Some((name, reason)) = line.split_once(" ... ignored") else {
            continue;
        };
        let name = name.trim_start_matches("test ").to_owned();
        let needs = Need::parse(reason.trim_start_matches(", "))
            .with_context(|| format!("cannot tell what {name} needs"))?;
        tests.push(IgnoredTest { name, needs });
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
            name: "a::b".to_owned(),
            needs: vec![Need::Root],
        };
        assert_eq!(parse(printed).unwrap(), [expected]);
        parse("test a::b ... ignored").unwrap_err();
    }
}
