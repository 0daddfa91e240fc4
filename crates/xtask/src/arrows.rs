//! Crate layering, purity and the order of the engine's parts, as described in `docs/architecture.md`.

use std::{collections::BTreeSet, fs};

use anyhow::Result;
use cargo_metadata::{DependencyKind, Metadata, MetadataCommand, Package};

use crate::{parts, process::Cmd, report};

/// Each crate's name without the prefix `osier-`, its layer, and the crates of lower layers that it
/// may use (`*` for all). Dev-dependencies may come from any lower layer.
const LAYERS: &[(&str, u8, &str)] = &[
    ("core", 1, ""),
    ("reconcile", 1, ""),
    ("fs", 1, ""),
    ("task", 1, ""),
    ("policy", 2, "core"),
    ("roster", 2, "core"),
    ("nostr", 2, "core reconcile"),
    ("view", 2, "core reconcile"),
    ("session", 3, "core reconcile roster view"),
    // Beside the sessions, so that not even its tests are compiled again when those change.
    ("store", 3, "core reconcile fs view"),
    ("status", 4, "core policy session"),
    ("sync", 5, "core roster session policy status"),
    ("nostr-db", 5, "core fs nostr store"),
    ("persist", 6, "core roster session sync store"),
    (
        "runtime",
        7,
        "core task roster session status sync store persist",
    ),
    (
        "bucket",
        8,
        "core fs task policy session status sync store runtime",
    ),
    (
        "osier",
        9,
        "core fs task policy roster session status sync store runtime bucket",
    ),
    (
        "sim",
        9,
        "core roster session policy status sync store persist nostr nostr-db bucket",
    ),
    ("api", 10, "osier"),
    ("relay", 10, "nostr nostr-db osier"),
    ("http", 11, "task osier api"),
    ("daemon", 12, "fs osier api relay http"),
    ("web", 12, "osier http"),
    ("cli", 13, "fs osier api relay daemon"),
    ("bench", 13, "*"),
    ("tests", 13, "*"),
];

/// Crates without clocks, randomness or I/O.
const PURE: &[&str] = &[
    "core",
    "reconcile",
    "policy",
    "roster",
    "view",
    "session",
    "status",
    "sync",
    "nostr",
];

/// Runtimes and sockets, which a pure crate must not depend on even transitively.
const IMPURE: &[&str] = &[
    "async-std",
    "iroh",
    "iroh-base",
    "iroh-gossip",
    "iroh-relay",
    "mio",
    "smol",
    "socket2",
    "tokio",
];

/// Banned only as direct dependencies: cryptography crates have them as optional ones.
const RANDOM: &[&str] = &["getrandom", "rand"];

pub(crate) fn run() -> Result<()> {
    let metadata = MetadataCommand::new()
        .other_options(["--locked".to_owned()])
        .exec()?;
    let mut findings = check(&metadata)?;
    findings.extend(parts::check()?);
    report::findings(&findings).inspect(|()| println!("arrows ok"))
}

fn check(metadata: &Metadata) -> Result<Vec<String>> {
    let mut findings = Vec::new();
    for package in metadata.workspace_packages() {
        let name = short(&package.name);
        let folder = package.manifest_path.iter().nth_back(1).unwrap_or_default();
        if name != "tests" && folder != package.name.as_str() {
            findings.push(format!(
                "{name}: its folder must be called {}",
                package.name
            ));
        }
        findings.extend(layering(name, package));
        if PURE.contains(&name) {
            findings.extend(purity(name, package, metadata)?);
        }
    }
    Ok(findings)
}

fn short(package: &str) -> &str {
    package.strip_prefix("osier-").unwrap_or(package)
}

fn layering(name: &str, package: &Package) -> Vec<String> {
    let row = |name: &str| LAYERS.iter().find(|(listed, ..)| *listed == name);
    let Some((_, layer, allowed)) = row(name) else {
        return vec![format!("{name}: missing from LAYERS in arrows.rs")];
    };
    let findings = package.dependencies.iter().filter_map(|dependency| {
        let used = short(dependency.path.as_ref()?.file_name()?);
        let lower = row(used).is_some_and(|(_, other, _)| other < layer);
        let ok = if dependency.kind == DependencyKind::Development {
            // A crate depends on itself to enable its `testing` feature.
            lower || used == name
        } else {
            lower
                && allowed
                    .split(' ')
                    .any(|listed| listed == used || listed == "*")
        };
        (!ok).then(|| format!("{name}: must not depend on {used}"))
    });
    findings.collect()
}

fn purity(name: &str, package: &Package, metadata: &Metadata) -> Result<Vec<String>> {
    let direct = package
        .dependencies
        .iter()
        .filter(|dependency| dependency.kind != DependencyKind::Development)
        .map(|dependency| dependency.name.as_str());
    let mut findings: Vec<_> = transitive(package)?
        .iter()
        .map(String::as_str)
        .filter(|used| IMPURE.contains(used))
        .chain(direct.filter(|used| RANDOM.contains(used)))
        .map(|used| format!("{name}: is pure, but depends on {used}"))
        .collect();
    // Clippy bans clocks and I/O in the crate's own code, but has no way to share those bans.
    let crates = metadata.workspace_root.join("crates");
    let bans = |folder: &str| fs::read(crates.join(folder).join("clippy.toml")).ok();
    if bans(&package.name).is_none() || bans(&package.name) != bans("osier-core") {
        findings.push(format!(
            "{name}: needs a link to the clippy.toml of osier-core"
        ));
    }
    Ok(findings)
}

/// Names every package that `package` reaches through normal dependencies. The graph in the metadata
/// would also have those that the features of other crates enable.
fn transitive(package: &Package) -> Result<BTreeSet<String>> {
    let tree =
        Cmd::new("cargo tree --locked --edges normal --all-features --target all --prefix none")
            .args(["--manifest-path", package.manifest_path.as_str()])
            .args(["--package", package.name.as_str()])
            .output()?;
    let names = tree.lines().filter_map(|line| line.split(' ').next());
    Ok(names.map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;

    const NORMAL: &str = "dependencies";
    const DEV: &str = "dev-dependencies";

    /// Writes a workspace in which each crate of `chain` depends on the next.
    fn workspace(table: &str, chain: &[&str]) -> TempDir {
        let root = TempDir::new().unwrap();
        let manifest = "[workspace]\nmembers = ['crates/*']";
        fs::write(root.path().join("Cargo.toml"), manifest).unwrap();
        let package = |name: &str| match name {
            "rand" | "tokio" => name.to_owned(),
            ours => format!("osier-{ours}"),
        };
        for (index, name) in chain.iter().enumerate() {
            let name = package(name);
            let dir = root.path().join("crates").join(&name);
            let next = chain.get(index + 1).map(|next| package(next));
            let next = next.map_or(String::new(), |next| format!("{next}.path = '../{next}'"));
            let manifest = format!("[package]\nname = '{name}'\n[{table}]\n{next}");
            fs::create_dir_all(dir.join("src")).unwrap();
            fs::write(dir.join("Cargo.toml"), manifest).unwrap();
            fs::write(dir.join("src/lib.rs"), "").unwrap();
            fs::write(dir.join("clippy.toml"), "").unwrap();
        }
        root
    }

    fn findings(root: &TempDir) -> String {
        let metadata = MetadataCommand::new().current_dir(root.path()).exec();
        check(&metadata.unwrap()).unwrap().join("\n")
    }

    #[test]
    fn listed_dependencies_pass() {
        assert_eq!(
            findings(&workspace(NORMAL, &["bench", "policy", "core"])),
            ""
        );
    }

    #[test]
    fn an_upward_dependency_fails_even_in_tests() {
        for table in [NORMAL, DEV] {
            let found = findings(&workspace(table, &["core", "policy"]));
            assert_eq!(found, "core: must not depend on policy");
        }
    }

    #[test]
    fn an_unlisted_downward_dependency_is_for_tests_only() {
        let found = findings(&workspace(NORMAL, &["sim", "runtime"]));
        assert_eq!(found, "sim: must not depend on runtime");
        assert_eq!(findings(&workspace(DEV, &["sim", "runtime"])), "");
    }

    #[test]
    fn an_unknown_crate_fails() {
        assert!(findings(&workspace(NORMAL, &["stray"])).starts_with("stray: missing"));
    }

    #[test]
    fn a_pure_crate_uses_runtimes_and_randomness_only_in_tests() {
        let chain = ["core", "rand", "tokio"];
        let found = findings(&workspace(NORMAL, &chain));
        assert!(found.contains("core: is pure, but depends on tokio"));
        assert!(found.contains("core: is pure, but depends on rand"));
        assert!(!findings(&workspace(DEV, &chain)).contains("is pure"));
    }

    #[test]
    fn a_pure_crate_with_different_bans_fails() {
        let root = workspace(NORMAL, &["policy", "core"]);
        let bans = root.path().join("crates/osier-policy/clippy.toml");
        fs::write(bans, "# none").unwrap();
        assert_eq!(
            findings(&root),
            "policy: needs a link to the clippy.toml of osier-core"
        );
    }
}
