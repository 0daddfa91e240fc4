//! Third-party tools at pinned versions, installed into the cache on first use.

use std::{fmt::Display, fs};

use anyhow::{Context, Result, bail};
use cargo_metadata::{camino::Utf8Path, semver::Version};

use crate::{left_out::Unavailable, process::Cmd, workspace::Workspace};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tool {
    Deny,
    Lychee,
    Nextest,
    Typos,
}

impl Tool {
    /// The binary (also the conda-forge package), the crate, and a version that both offer.
    fn pin(self) -> (&'static str, &'static str, Version) {
        match self {
            Self::Deny => ("cargo-deny", "cargo-deny", Version::new(0, 19, 0)),
            Self::Lychee => ("lychee", "lychee", Version::new(0, 23, 0)),
            Self::Nextest => ("cargo-nextest", "cargo-nextest", Version::new(0, 9, 132)),
            Self::Typos => ("typos", "typos-cli", Version::new(1, 47, 0)),
        }
    }

    /// Returns a command for the tool, installing it unless the `PATH` has a suitable version.
    pub(crate) fn command(self, workspace: &Workspace) -> Result<Cmd> {
        let (name, _, pinned) = self.pin();
        // A newer linter reports different findings; a newer nextest runs the same tests.
        let suitable = |found| found == pinned || (self == Self::Nextest && found > pinned);
        if version_of(name).is_some_and(suitable) {
            return Ok(Cmd::program(name));
        }
        let prefix = workspace.cache.join(format!("tools/{name}-{pinned}"));
        let binary = prefix.join("bin").join(name);
        if version_of(binary.as_str()).is_none() {
            self.install(&prefix)
                .with_context(|| format!("cannot install {name} {pinned}"))?;
        }
        Ok(Cmd::program(binary))
    }

    fn install(self, prefix: &Utf8Path) -> Result<()> {
        let (name, package, version) = self.pin();
        // A prebuilt binary takes seconds; compiling one takes minutes.
        if has_micromamba() {
            return conda_install(name, version, prefix);
        }
        Cmd::new(&format!(
            "cargo install --locked {package}@{version} --root"
        ))
        .args([prefix])
        .run()
    }
}

/// The S3 server for the bucket tests: `weed` on the `PATH`, or else conda-forge's build.
pub(crate) fn seaweedfs(workspace: &Workspace) -> Result<String> {
    let Some(weed) = from_path_or_conda(workspace, "weed", "version", ("seaweedfs", "4.18"))?
    else {
        let why = "it needs SeaweedFS, which Debian lacks; put `weed` or `micromamba` on the PATH";
        bail!(Unavailable(why.to_owned()));
    };
    Ok(weed)
}

/// Microsoft's emulator of Azure's blob storage, from npm.
pub(crate) fn azurite(workspace: &Workspace) -> Result<String> {
    const VERSION: &str = "3.38.0";
    crate::system::node()?;
    let prefix = workspace.cache.join(format!("tools/azurite-{VERSION}"));
    let binary = prefix.join("node_modules/.bin/azurite-blob").into_string();
    if Cmd::program(&binary).args(["--version"]).output().is_err() {
        Cmd::new("npm install --no-audit --no-fund --ignore-scripts")
            .args(["--prefix", prefix.as_str()])
            .args([format!("azurite@{VERSION}")])
            .run()?;
    }
    Ok(binary)
}

/// The linter for GitHub's workflows. It is written in Go, so Cargo cannot install it.
pub(crate) fn actionlint(workspace: &Workspace) -> Result<Cmd> {
    let package = ("actionlint", "1.7.12");
    let Some(program) = from_path_or_conda(workspace, "actionlint", "-version", package)? else {
        bail!("cannot check the workflows; put `actionlint` or `micromamba` on the PATH");
    };
    Ok(Cmd::program(program))
}

/// Finds a program, or installs its package. `None` if that would need micromamba, which is missing.
fn from_path_or_conda(
    workspace: &Workspace,
    program: &str,
    version_flag: &str,
    (package, version): (&str, &str),
) -> Result<Option<String>> {
    let works = |program: &str| Cmd::program(program).args([version_flag]).output().is_ok();
    if works(program) {
        return Ok(Some(program.to_owned()));
    }
    let prefix = workspace.cache.join(format!("tools/{package}-{version}"));
    let binary = prefix.join("bin").join(program).into_string();
    if !works(&binary) {
        if !has_micromamba() {
            return Ok(None);
        }
        conda_install(package, version, &prefix)?;
    }
    Ok(Some(binary))
}

fn has_micromamba() -> bool {
    Cmd::new("micromamba --version").output().is_ok()
}

fn conda_install(package: &str, version: impl Display, prefix: &Utf8Path) -> Result<()> {
    // micromamba refuses a directory that an interrupted installation left behind.
    if prefix.exists() {
        fs::remove_dir_all(prefix)?;
    }
    Cmd::new("micromamba create -y -q --override-channels -c conda-forge")
        .args([format!("{package}=={version}")])
        .args(["-p", prefix.as_str()])
        .run()
}

fn version_of(program: &str) -> Option<Version> {
    let output = Cmd::program(program).args(["--version"]).output().ok()?;
    output.split_whitespace().nth(1)?.parse().ok()
}
