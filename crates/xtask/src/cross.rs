//! A toolchain with the standard library of other targets: rustup's where it can download them, and
//! otherwise conda-forge's.

use std::{env, fs::File};

use anyhow::{Result, bail};

use crate::{left_out::Unavailable, process::Cmd, tool, workspace::Workspace};

pub(crate) const WINDOWS: &str = "x86_64-pc-windows-msvc";
pub(crate) const MACOS: &str = "aarch64-apple-darwin";
pub(crate) const BROWSER: &str = "wasm32-unknown-unknown";

/// conda-forge lacks some of these libraries in the version of `rust-toolchain.toml`.
const CONDA_RUST: &str = "1.96.0";

/// A cargo that can compile for `targets`.
pub(crate) fn cargo(workspace: &Workspace, targets: &[&str]) -> Result<Cmd> {
    // Tasks run side by side, and only one may install a toolchain.
    let turn = File::open("rust-toolchain.toml")?;
    turn.lock()?;
    let added = Cmd::new("rustup target add").args(targets).output();
    if added.is_ok() {
        return Ok(Cmd::program("cargo"));
    }
    if !tool::has_micromamba() {
        bail!(Unavailable(format!(
            "`rustup target add {}` has failed; make it work, or put `micromamba` on the PATH",
            targets.join(" ")
        )));
    }
    conda_cargo(workspace)
}

/// All targets are installed together, because they share a large compiler.
fn conda_cargo(workspace: &Workspace) -> Result<Cmd> {
    const TARGETS: [&str; 3] = [WINDOWS, MACOS, BROWSER];
    let prefix = workspace.cache.join(format!("tools/rust-{CONDA_RUST}"));
    let is_installed = |target| prefix.join("lib/rustlib").join(target).exists();
    if !TARGETS.into_iter().all(is_installed) {
        let host = Cmd::new("rustc --print host-tuple").output()?;
        let mut packages = vec![format!("rust=={CONDA_RUST}")];
        for target in TARGETS.into_iter().chain([host.trim()]) {
            packages.push(format!("rust-std-{target}=={CONDA_RUST}"));
        }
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
