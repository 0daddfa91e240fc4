//! The releases of `osier` for the compatibility tests: built from git history once, and then kept.

use std::fs;

use anyhow::{Context, Result};
use cargo_metadata::camino::{Utf8Path, Utf8PathBuf};

use crate::{
    left_out::Unavailable,
    process::Cmd,
    workspace::{Workspace, git},
};

/// `Program` in `tests/it/support` names these commits too.
const COMMITS: [&str; 3] = [
    "e7f97f795b01a2601d133ce835c670135ee691c9",
    "9f6db0fbf1c15a45545fe9c5c509952d4d546c35",
    "efb00b826a0d1ab57a79767b20fcab114a2c86b0",
];

/// Puts the binaries beside the tests.
pub(crate) fn provide(workspace: &Workspace) -> Result<()> {
    for commit in COMMITS {
        provide_one(workspace, commit)?;
    }
    Ok(())
}

/// Unpacks the newest release, and returns the directory of its SDKs.
pub(crate) fn sdks(workspace: &Workspace) -> Result<Utf8PathBuf> {
    let [.., newest] = COMMITS;
    let source = workspace.target.join("released-source");
    unpack(newest, &source)?;
    Ok(source.join("sdk"))
}

fn provide_one(workspace: &Workspace, commit: &str) -> Result<()> {
    let name = format!("osier-{}", &commit[..7]);
    let kept = workspace.cache.join("released").join(&name);
    if !kept.exists() {
        let source = workspace.target.join(&name);
        build(workspace, commit, &source)?;
        copy(&source.join("target/debug/osier"), &kept)?;
        fs::remove_dir_all(source)?;
    }
    let beside_the_tests = workspace.binary(&name);
    if !beside_the_tests.exists() {
        copy(&kept, &beside_the_tests)?;
    }
    Ok(())
}

fn build(workspace: &Workspace, commit: &str, source: &Utf8Path) -> Result<()> {
    unpack(commit, source)?;
    // With the current profile, and the features that an example activates, many third-party crates
    // that the suites have built are used again. Those whose features differ are built once more.
    let manifest = source.join("Cargo.toml");
    let old = fs::read_to_string(&manifest)?;
    let current = fs::read_to_string("Cargo.toml")?;
    fs::write(manifest, with_dev_profile_of(&old, &current)?)?;
    Cmd::new("cargo build --locked --workspace --bin osier --example watch")
        .env("CARGO_INCREMENTAL", "0")
        // Only intermediate files are shared, so the current program and examples stay in place.
        .env("CARGO_BUILD_BUILD_DIR", &workspace.target)
        .env("CARGO_TARGET_DIR", source.join("target"))
        // Any wrapper gives the release's own crates other file names than the current ones have,
        // even while their versions are equal.
        .env("RUSTC_WORKSPACE_WRAPPER", "env")
        .dir(source)
        .run()
}

fn unpack(commit: &str, into: &Utf8Path) -> Result<()> {
    if into.exists() {
        fs::remove_dir_all(into)?;
    }
    fs::create_dir_all(into)?;
    let mut archive = git("")?;
    if git("cat-file -e")?.args([commit]).output().is_err() {
        let repository = into.join("fetched.git");
        fetch(commit, &repository).map_err(|error| {
            Unavailable(format!(
                "this clone lacks commit {commit}, and its origin did not send it; try \
                 `git fetch --unshallow` ({error:#})"
            ))
        })?;
        archive = archive.args(["--git-dir", repository.as_str()]);
    }
    let tar = into.join("source.tar");
    archive
        .args(["archive", "--output", tar.as_str(), commit])
        .run()?;
    // Two releases have the same crate names and version, so Cargo tells their files apart only by
    // time. With the commit's time, it would take the other release's crates for up to date.
    Cmd::new("tar -xmf source.tar").dir(into).run()
}

/// Fetches the commit into a new repository, so that a shallow clone stays as it is.
fn fetch(commit: &str, repository: &Utf8Path) -> Result<()> {
    let origin = git("remote get-url origin")?.output()?;
    git("init --quiet --bare")?.args([repository]).run()?;
    git("--git-dir")?
        .args([
            repository.as_str(),
            "fetch",
            "--depth=1",
            origin.trim(),
            commit,
        ])
        .output()?;
    Ok(())
}

/// Both manifests end with their profiles, and `dev` is the first.
fn with_dev_profile_of(old: &str, current: &str) -> Result<String> {
    let start = |manifest: &str| manifest.find("\n[profile.").context("found no [profile]");
    // Optimising the release's own crates would take longer than its tests do.
    let profiles: Vec<&str> = current[start(current)?..]
        .lines()
        .take_while(|line| !line.starts_with('[') || line.starts_with("[profile.dev"))
        .filter(|line| !line.starts_with("osier"))
        .collect();
    Ok(format!("{}{}\n", &old[..start(old)?], profiles.join("\n")))
}

/// Copies under another name first, so that an interrupted copy is never taken for the binary.
fn copy(from: &Utf8Path, to: &Utf8Path) -> Result<()> {
    let partial = to.with_extension(format!("part-{}", std::process::id()));
    fs::create_dir_all(to.with_file_name(""))?;
    fs::copy(from, &partial).with_context(|| format!("cannot copy {from} to {to}"))?;
    Ok(fs::rename(partial, to)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_release_gets_the_current_profile_for_third_party_crates() {
        let old = "[workspace]\n[profile.dev]\nopt-level = 1\n";
        let current = "[x]\n[profile.dev.package]\nosier-core.opt-level = 1\nredb.opt-level = 3\n\
            [profile.dist]\nstrip = true\n";
        assert_eq!(
            with_dev_profile_of(old, current).unwrap(),
            "[workspace]\n[profile.dev.package]\nredb.opt-level = 3\n"
        );
    }
}
