//! The releases of `osier` for the compatibility tests: built from git history once, and then kept.

use std::fs;

use anyhow::{Context, Result};
use cargo_metadata::camino::{Utf8Path, Utf8PathBuf};

use crate::{
    left_out::Unavailable,
    process::Cmd,
    workspace::{Workspace, git},
};

pub(crate) const V0_2: &str = "efb00b826a0d1ab57a79767b20fcab114a2c86b0";

/// Oldest first. `Release` in `tests/it/support` names these commits too.
const ALL: [&str; 4] = [
    "e7f97f795b01a2601d133ce835c670135ee691c9",
    "9f6db0fbf1c15a45545fe9c5c509952d4d546c35",
    V0_2,
    "62471039e91d4f52391f975f4f2c234d087f90df",
];

pub(crate) const NEWEST: &str = ALL[ALL.len() - 1];

/// The releases before the newest, from 0.2.0 on. The SDKs of those are tested.
pub(crate) fn older_with_sdks() -> impl Iterator<Item = &'static str> {
    let with_sdks = ALL.into_iter().skip_while(|commit| *commit != V0_2);
    with_sdks.filter(|commit| *commit != NEWEST)
}

/// Puts the newest release's binary beside the tests.
pub(crate) fn provide_newest(workspace: &Workspace) -> Result<()> {
    provide(workspace, NEWEST)
}

/// Puts the binaries of all releases beside the tests.
pub(crate) fn provide_all(workspace: &Workspace) -> Result<()> {
    for commit in ALL {
        provide(workspace, commit)?;
    }
    Ok(())
}

pub(crate) fn binary_name(commit: &str) -> String {
    format!("osier-{}", &commit[..7])
}

/// Unpacks a release, and returns the directory of its SDKs.
pub(crate) fn sdks(workspace: &Workspace, commit: &str) -> Result<Utf8PathBuf> {
    let source = workspace.target.join("released-source");
    unpack(commit, &source)?;
    Ok(source.join("sdk"))
}

fn provide(workspace: &Workspace, commit: &str) -> Result<()> {
    let name = binary_name(commit);
    let kept = workspace.cache.join("released").join(&name);
    if !kept.exists() {
        let source = workspace.target.join(&name);
        build(workspace, commit, &source)?;
        copy(&source.join("target/debug/osier"), &kept)?;
        fs::remove_dir_all(source)?;
    }
    copy(&kept, &workspace.binary(&name))
}

/// Builds a release with its own lock file: newer libraries would make a program that no user has.
fn build(workspace: &Workspace, commit: &str, source: &Utf8Path) -> Result<()> {
    unpack(commit, source)?;
    // Only builds with the same profile share third-party crates.
    let manifest = source.join("Cargo.toml");
    let old = fs::read_to_string(&manifest)?;
    let current = fs::read_to_string("Cargo.toml")?;
    fs::write(manifest, with_dev_profile_of(&old, &current)?)?;
    Cmd::new("cargo build --locked --package osier-cli")
        // The releases share their intermediate files. Cargo locks a build directory, and the
        // current code's tests may be running.
        .env("CARGO_BUILD_BUILD_DIR", workspace.target.join("released"))
        .env("CARGO_INCREMENTAL", "0")
        .env("CARGO_TARGET_DIR", source.join("target"))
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
