//! Third-party tools at pinned versions, installed under the target directory on first use.

use std::fs;

use anyhow::{Context, Result};
use cargo_metadata::{camino::Utf8Path, semver::Version};

use crate::{process::Cmd, workspace::Workspace};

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
        let prefix = workspace.target.join(format!("tools/{name}-{pinned}"));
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
        if Cmd::new("micromamba --version").output().is_ok() {
            return conda_install(&format!("{name}=={version}"), prefix);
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
    const VERSION: &str = "4.18";
    let works = |program: &str| Cmd::program(program).args(["version"]).output().is_ok();
    if works("weed") {
        return Ok("weed".to_owned());
    }
    let prefix = workspace.target.join(format!("tools/seaweedfs-{VERSION}"));
    let binary = prefix.join("bin/weed").into_string();
    if !works(&binary) {
        conda_install(&format!("seaweedfs=={VERSION}"), &prefix)
            .context("the bucket tests need SeaweedFS: put `weed` or `micromamba` on the PATH")?;
    }
    Ok(binary)
}

fn conda_install(package: &str, prefix: &Utf8Path) -> Result<()> {
    // micromamba refuses a directory that an interrupted installation left behind.
    if prefix.exists() {
        fs::remove_dir_all(prefix)?;
    }
    Cmd::new("micromamba create -y -q --override-channels -c conda-forge")
        .args([package, "-p", prefix.as_str()])
        .run()
}

fn version_of(program: &str) -> Option<Version> {
    let output = Cmd::program(program).args(["--version"]).output().ok()?;
    output.split_whitespace().nth(1)?.parse().ok()
}
