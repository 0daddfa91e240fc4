//! Lints the program for the systems that no test runs on.
//!
//! Nothing is linked, so their C compilers and SDKs are not needed, and the C code is not compiled.

use std::env;

use anyhow::Result;

use crate::{process::Cmd, tool, workspace::Workspace};

const TARGETS: [&str; 2] = ["x86_64-pc-windows-msvc", "aarch64-apple-darwin"];

/// conda-forge has no standard library for macOS in the version of `rust-toolchain.toml`.
const CONDA_RUST: &str = "1.96.0";

/// The `links` names of the packages that compile C. Cargo skips a build script if the
/// configuration supplies its output.
const C_LIBRARIES: [&str; 4] = [
    "mimalloc",
    "ring_core_0_17_14_",
    "rustsecp256k1_v0_10_0",
    "zstd",
];

pub(crate) fn run(workspace: &Workspace) -> Result<()> {
    let mut clippy = cargo(workspace)?
        .args(["clippy", "--locked", "--package", "osier-cli"])
        // BLAKE3 has no `links` name. This is how its build script learns of its feature `pure`.
        .env("CARGO_FEATURE_PURE", "1")
        .env("CARGO_TARGET_DIR", workspace.target.join("platforms"));
    for target in TARGETS {
        clippy = clippy.args(["--target", target]);
        for library in C_LIBRARIES {
            let output = format!("target.{target}.{library}.rustc-link-lib=[]");
            clippy = clippy.args(["--config", &output]);
        }
    }
    clippy
        .args(["--", "-D", "warnings"])
        // A path is eight bytes larger on Windows, which takes some errors over this lint's limit.
        .args(["-A", "clippy::result_large_err"])
        .run()
}

/// A cargo that has the standard library of each target.
fn cargo(workspace: &Workspace) -> Result<Cmd> {
    if !tool::has_micromamba() {
        Cmd::new("rustup target add").args(TARGETS).run()?;
        return Ok(Cmd::program("cargo"));
    }
    let prefix = workspace.cache.join(format!("tools/rust-{CONDA_RUST}"));
    let host = Cmd::new("rustc --print host-tuple").output()?;
    let mut packages = vec![format!("rust=={CONDA_RUST}")];
    for target in TARGETS.into_iter().chain([host.trim()]) {
        packages.push(format!("rust-std-{target}=={CONDA_RUST}"));
    }
    let is_installed = |target| prefix.join("lib/rustlib").join(target).exists();
    if !TARGETS.into_iter().all(is_installed) {
        // Their dependencies are a C toolchain, which the machine has.
        packages.push("--no-deps".to_owned());
        tool::conda_install(&packages, &prefix)?;
    }
    let bin = prefix.join("bin");
    let path = format!("{bin}:{}", env::var("PATH")?);
    Ok(Cmd::program(bin.join("cargo"))
        .env("PATH", path)
        .env("CARGO", bin.join("cargo")))
}
