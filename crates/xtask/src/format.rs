//! rustfmt with the workspace's import style.

use anyhow::Result;

use crate::{process::Cmd, report, workspace::MANIFESTS};

/// Stable rustfmt accepts these unstable options on the command line, but not in `rustfmt.toml`.
const IMPORTS: &str =
    "unstable_features=true,imports_granularity=Crate,group_imports=StdExternalCrate";

pub(crate) fn run(check: bool) -> Result<()> {
    report::all(MANIFESTS.map(|manifest| {
        Cmd::new(&format!("cargo fmt --all --manifest-path {manifest}"))
            .args(check.then_some("--check"))
            .args(["--", "--config", IMPORTS])
            .run()
    }))
}
