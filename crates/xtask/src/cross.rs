//! The standard library of other targets, which rustup installs.

use std::fs::File;

use anyhow::Result;

use crate::{left_out::Unavailable, process::Cmd};

pub(crate) const WINDOWS: &str = "x86_64-pc-windows-msvc";
pub(crate) const MACOS: &str = "aarch64-apple-darwin";
pub(crate) const BROWSER: &str = "wasm32-unknown-unknown";

/// A cargo that can compile for `targets`.
pub(crate) fn cargo(targets: &[&str]) -> Result<Cmd> {
    // Tasks run side by side, and only one may change the toolchain.
    let turn = File::open("rust-toolchain.toml")?;
    turn.lock()?;
    let added = Cmd::new("rustup target add").args(targets).output();
    added.map_err(|error| {
        let targets = targets.join(" and ");
        Unavailable(format!(
            "it needs the standard library for {targets}, and rustup cannot install it ({error:#})"
        ))
    })?;
    Ok(Cmd::program("cargo"))
}
