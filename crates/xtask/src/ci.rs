//! The linters for the native build and the documents.

use anyhow::{Context, Result};

use crate::{
    api, arrows, chart, features, format,
    process::Cmd,
    report, spec, tidy,
    workspace::{MANIFESTS, Workspace},
};

pub(crate) fn run(workspace: &Workspace) -> Result<()> {
    // These take seconds, so report all their failures before compiling for minutes.
    report::all([
        format::run(true).context("run `cargo xtask fmt`"),
        tidy::run(workspace),
        arrows::run(),
        spec::run(),
        chart::check(),
        features::dependencies(),
    ])?;
    for manifest in MANIFESTS {
        Cmd::new("cargo clippy --locked --workspace --all-targets")
            .args(["--manifest-path", manifest, "--", "-D", "warnings"])
            .run()?;
    }
    // The binary and the library are both called `osier` and share an output directory. The
    // library goes last, so that its pages remain.
    for targets in ["--bins", "--lib"] {
        Cmd::new(&format!("cargo doc --no-deps --workspace {targets}"))
            .env("RUSTDOCFLAGS", "-D warnings")
            .run()?;
    }
    api::run(workspace)?;
    println!("\nall checks passed");
    Ok(())
}
