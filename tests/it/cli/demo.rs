//! `osier demo` and `osier --version`: the first two things that a newcomer runs.

use serde_json::Value;

use crate::support::{node::Folder, ok};

#[test]
fn the_demo_explains_its_wait_and_completes_only_with_the_archive() {
    let output = ok(&Folder::new().path(), &["demo"]);
    let (_, joined) = output.split_once("joins through the replay node").unwrap();
    let (alone, with_archive) = joined.split_once("The archive comes back").unwrap();
    assert!(alone.contains("Waiting for the archive"), "{output}");
    assert!(alone.contains("Not complete: "), "{output}");
    assert!(
        with_archive.contains("Complete: it has 1000 of 1000"),
        "{output}"
    );
    assert!(output.lines().count() <= 15, "{output}");
}

#[test]
fn the_demo_gives_programs_the_events() {
    let output = ok(&Folder::new().path(), &["--json", "demo"]);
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
    let output = ok(&Folder::new().path(), &["--version"]);
    let lines: Vec<&str> = output.lines().collect();
    assert_eq!(lines[0], concat!("osier ", env!("CARGO_PKG_VERSION")));
    let commit = lines[1].strip_prefix("commit:").unwrap().trim();
    assert!(u64::from_str_radix(commit, 16).is_ok(), "{output}");
    assert_eq!(
        lines[2..],
        [
            "formats:  wire 4, ticket 2, store 4, bucket 1, event index 4, search index 2",
            "features: mdns, object-storage, port-mapping, search"
        ]
    );
}
