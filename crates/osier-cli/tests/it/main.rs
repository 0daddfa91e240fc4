//! `osier demo` and `osier --version`: the first two things that a newcomer runs.
//!
//! Cargo builds a program for `cargo test` only if its own package has an integration test. The
//! end-to-end tests in `tests/it` rely on this one for that.

use std::{path::Path, process::Command};

use serde_json::Value;

const README: &str = include_str!("../../../../README.md");

/// Runs a command that must succeed without a warning, and returns its output.
fn ok(args: &[&str]) -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_osier"))
        .env("NO_COLOR", "1")
        .args(args)
        .output()
        .expect("osier starts");
    assert!(output.status.success(), "{output:?}");
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Leaves out what differs between runs: the nodes' ids, and the time taken.
fn without_ids_and_times(text: &str) -> Vec<&str> {
    let varies = |word: &str| {
        let is_id = word.len() == 8 && u32::from_str_radix(word, 16).is_ok();
        let is_time = word.trim_end_matches('.').contains('.');
        is_id || is_time
    };
    let words = text.split([' ', ',', '\n']);
    words.filter(|word| !varies(word)).collect()
}

#[test]
fn the_demo_prints_the_readmes_lines_and_no_others() {
    let (_, shown) = README.split_once("```text\n").unwrap();
    let (shown, _) = shown.split_once("```").unwrap();
    let output = ok(&["demo"]);
    assert_eq!(without_ids_and_times(&output), without_ids_and_times(shown));
}

#[test]
fn the_demo_gives_programs_the_events() {
    let output = ok(&["--json", "demo"]);
    let coverages: Vec<Value> = output
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).unwrap())
        .filter(|line| line["node"] == "joiner" && line["type"] == "history_synced")
        .map(|line| line["coverage"].clone())
        .collect();
    assert_ne!(coverages[0], "complete", "{output}");
    assert_eq!(coverages[coverages.len() - 1], "complete", "{output}");
}

#[test]
fn the_version_names_the_commit_and_the_formats() {
    let output = ok(&["--version"]);
    let lines: Vec<&str> = output.lines().collect();
    assert_eq!(lines[0], concat!("osier ", env!("CARGO_PKG_VERSION")));
    let commit = lines[1].strip_prefix("commit:").unwrap().trim();
    if Path::new("../../.git").exists() {
        assert!(u64::from_str_radix(commit, 16).is_ok(), "{output}");
    } else {
        assert_eq!(commit, "unknown");
    }
    assert_eq!(
        lines[2..],
        [
            "formats:  wire 14, ticket 3, store 6, bucket 1, event index 4, search index 2",
            "features: mdns, object-storage, port-mapping, search"
        ]
    );
}
