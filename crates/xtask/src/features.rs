//! Checks the build without default features, and that tests enable no further ones.

use anyhow::Result;

use crate::{process::Cmd, report};

/// What the features of `osier` bring, and nothing else may.
const OPTIONAL: [&str; 5] = [
    "iroh-mdns-address-lookup",
    "object_store",
    "portmapper",
    "tantivy",
    "zstd",
];

/// The packages that may compile C code for an application that uses `osier` without them.
const WITH_C: [&str; 2] = ["blake3", "ring"];

pub(crate) fn run() -> Result<()> {
    dependencies()?;
    // The program has all the features of the library, and `search` besides.
    Cmd::new("cargo clippy --locked --package osier-cli --no-default-features -- -D warnings")
        // The stand-in for a bucket has no size, and the map of open buckets is then always empty.
        .args(["-A", "clippy::zero_sized_map_values"])
        .run()
}

/// The part that compiles nothing.
pub(crate) fn dependencies() -> Result<()> {
    let mut findings = built_twice()?;
    for package in packages("")? {
        if OPTIONAL.contains(&package.as_str()) {
            findings.push(format!("osier without features still compiles {package}"));
        }
    }
    for package in packages("--invert cc --depth 1")? {
        if package != "cc" && !WITH_C.contains(&package.as_str()) {
            findings.push(format!(
                "osier without features compiles C code in {package}"
            ));
        }
    }
    report::findings(&findings)
}

/// The packages that `cargo test` would compile with other features than `cargo run`.
fn built_twice() -> Result<Vec<String>> {
    let tree = |edges: &str| {
        Cmd::new("cargo tree --locked --prefix none --format")
            .args(["{p} [{f}]", "--edges", edges])
            .output()
    };
    let for_tests = tree("normal,build,dev")?;
    let mut findings = Vec::new();
    for package in tree("normal,build")?.lines() {
        // Cargo marks the packages that it has listed before.
        if !package.ends_with("(*)") && !for_tests.contains(package) {
            findings.push(format!(
                "tests enable more features of {package}; see [dependencies] in tests/Cargo.toml"
            ));
        }
    }
    Ok(findings)
}

fn packages(flags: &str) -> Result<Vec<String>> {
    let tree = Cmd::new(&format!(
        "cargo tree --locked --package osier --no-default-features --edges normal,build \
         --prefix none {flags}"
    ));
    let tree = tree.output()?;
    let names = tree.lines().filter_map(|line| line.split(' ').next());
    Ok(names.map(str::to_owned).collect())
}
