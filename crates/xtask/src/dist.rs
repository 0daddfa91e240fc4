//! Release files: a stripped binary, a Debian package, a container file, the SDKs' packages and
//! their checksums.

use std::fs;

use anyhow::{Context, Result};
use cargo_metadata::camino::Utf8Path;

use crate::{
    process::Cmd,
    system, web,
    workspace::{Workspace, git},
};

pub(crate) fn run(workspace: &Workspace) -> Result<()> {
    // Report a missing tool before the long build.
    packaging_tools()?;
    build(workspace, "--package osier-cli")?;
    web::build(workspace)?;
    let out = workspace.target.join("dist");
    package(&out)?;
    println!("\nthe release files are in {out}");
    Ok(())
}

/// Builds programs into `target/dist`, with the profile of that name.
pub(crate) fn build(workspace: &Workspace, programs: &str) -> Result<()> {
    Cmd::new(&format!("cargo build --locked --profile dist {programs}"))
        // Gigabytes of intermediate files would otherwise lie among the release files.
        .env("CARGO_BUILD_BUILD_DIR", workspace.target.join("dist-build"))
        .run()
}

/// Packages the development build, which the other suites share, and uses it in a clean root.
pub(crate) fn test(workspace: &Workspace) -> Result<()> {
    system::namespaces()?;
    packaging_tools()?;
    system::mmdebstrap()?;
    web::build(workspace)?;
    let out = workspace.target.join("dist-test");
    fs::create_dir_all(&out)?;
    Cmd::new("strip -o")
        .args([out.join("osier"), workspace.binary("osier")])
        .run()?;
    package(&out)?;
    Cmd::new("tests/package/install.sh").args([out]).run()
}

fn packaging_tools() -> Result<()> {
    system::debhelper()?;
    system::node()?;
    system::python()
}

/// Writes the other release files beside the stripped binary in `out`.
fn package(out: &Utf8Path) -> Result<()> {
    // Guides and scripts name the package by a wildcard, which an earlier version must not match.
    for name in packages(out)? {
        fs::remove_file(out.join(name))?;
    }
    let binary = out.join("osier");
    debian(&binary, out)?;
    sdks(&binary, out)?;
    fs::copy("packaging/Containerfile", out.join("Containerfile"))?;
    let sums = Cmd::new("sha256sum Containerfile osier")
        .args(packages(out)?)
        .dir(out)
        .output()?;
    Ok(fs::write(out.join("SHA256SUMS"), sums)?)
}

/// The names of the Debian, npm and Python packages in a directory.
fn packages(dir: &Utf8Path) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for file in dir.read_dir_utf8()? {
        let file = file?;
        if matches!(file.path().extension(), Some("deb" | "tgz" | "whl")) {
            names.push(file.file_name().to_owned());
        }
    }
    names.sort();
    Ok(names)
}

/// The npm packages and the wheel. They contain the binary, so installing them needs no compiler.
fn sdks(binary: &Utf8Path, out: &Utf8Path) -> Result<()> {
    let npm = |line| Cmd::new(line).dir("sdk/typescript");
    npm("npm ci --no-audit --no-fund --ignore-scripts").run()?;
    npm("npm run dist --").args([binary, out]).run()?;
    Cmd::new("python3 sdk/python/build_wheel.py")
        .args([binary, out])
        .run()
}

/// debhelper writes the package into the parent of the directory that it runs in.
fn debian(binary: &Utf8Path, out: &Utf8Path) -> Result<()> {
    let stage = out.join("stage");
    if stage.exists() {
        fs::remove_dir_all(&stage)?;
    }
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
