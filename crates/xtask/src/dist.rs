//! Release files: a stripped binary, a Debian package, a container file and their checksums.

use std::fs;

use anyhow::{Context, Result};
use cargo_metadata::camino::Utf8Path;

use crate::{
    process::Cmd,
    system,
    workspace::{Workspace, git},
};

pub(crate) fn run(workspace: &Workspace) -> Result<()> {
    // Report a missing tool before the long build.
    system::debhelper()?;
    Cmd::new("cargo build --locked --release --package osier-cli").run()?;
    let out = workspace.target.join("dist");
    package(&workspace.target.join("release/osier"), &out)?;
    println!("\nthe release files are in {out}");
    Ok(())
}

/// Packages the development build, which the other suites share, and uses it in a clean root.
pub(crate) fn test(workspace: &Workspace) -> Result<()> {
    system::debhelper()?;
    system::mmdebstrap()?;
    system::network()?;
    let out = workspace.target.join("dist-test");
    package(&workspace.binary("osier"), &out)?;
    Cmd::new("tests/package/install.sh").args([out]).run()
}

fn package(binary: &Utf8Path, out: &Utf8Path) -> Result<()> {
    if out.exists() {
        fs::remove_dir_all(out)?;
    }
    fs::create_dir_all(out)?;
    let stripped = out.join("osier");
    Cmd::new("strip -o").args([&stripped, binary]).run()?;
    fs::copy("packaging/Containerfile", out.join("Containerfile"))?;
    debian(&stripped, out)?;
    let files = out.read_dir()?.map(|file| Ok(file?.file_name()));
    let mut names = files.collect::<Result<Vec<_>>>()?;
    names.sort();
    let sums = Cmd::new("sha256sum").args(names).dir(out).output()?;
    Ok(fs::write(out.join("SHA256SUMS"), sums)?)
}

/// debhelper writes the package into the parent of the directory that it runs in.
fn debian(binary: &Utf8Path, out: &Utf8Path) -> Result<()> {
    let stage = out.join("stage");
    Cmd::new("cp -R packaging").args([&stage]).run()?;
    fs::copy(binary, stage.join("osier"))?;
    let licences = Cmd::new("cat LICENSE-MIT LICENSE-APACHE").output()?;
    let copyright = format!("MIT or Apache-2.0, at your option.\n\n{licences}");
    fs::write(stage.join("debian/copyright"), copyright)?;
    fs::write(stage.join("debian/changelog"), changelog(binary)?)?;
    Cmd::new("debian/rules binary")
        .env("DEB_RULES_REQUIRES_ROOT", "no")
        .dir(&stage)
        .run()?;
    Ok(fs::remove_dir_all(stage)?)
}

/// Debian takes a package's version and timestamps from its changelog.
fn changelog(binary: &Utf8Path) -> Result<String> {
    let printed = Cmd::program(binary).args(["--version"]).output()?;
    let version = printed.split_whitespace().nth(1);
    let version = version.context("`osier --version` printed no version")?;
    let format = "--format=  * Built from commit %h.%n%n -- %cn <%ce>  %cD";
    let entry = git("log -1")?.args([format]).output()?;
    Ok(format!(
        "osier ({version}) stable; urgency=medium\n\n{entry}"
    ))
}
