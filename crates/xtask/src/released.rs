//! Builds the released `osier` from git history, for the compatibility tests.

use std::fs;

use anyhow::{Context, Result};

use crate::{
    process::Cmd,
    workspace::{Workspace, git},
};

/// `Program::released` in `tests/it/support` names this commit too.
const COMMIT: &str = "e7f97f7";

/// Builds once per target directory. This displaces the current `osier`, so build that afterwards.
pub(crate) fn build(workspace: &Workspace) -> Result<()> {
    let name = format!("osier-{COMMIT}");
    let binary = workspace.binary(&name);
    if binary.exists() {
        return Ok(());
    }
    let source = workspace.target.join(name);
    fs::create_dir_all(&source)?;
    git("archive --output")?
        .args([source.join("source.tar").as_str(), COMMIT])
        .run()
        .context(
            "cannot read the released commit; a shallow clone needs `git fetch --unshallow`",
        )?;
    Cmd::new("tar -xf source.tar").dir(&source).run()?;
    // The example activates dev-dependency features, so the suites' third-party builds are reused.
    Cmd::new("cargo build --locked --workspace --bin osier --example watch")
        // A different profile keeps the old crates from overwriting the current ones, and compiles
        // faster. Third-party crates override both settings.
        .args(["--config", "profile.dev.opt-level=0"])
        .args(["--config", "profile.dev.debug=0"])
        .env("CARGO_INCREMENTAL", "0")
        .env("CARGO_TARGET_DIR", &workspace.target)
        .dir(&source)
        .run()?;
    fs::rename(workspace.binary("osier"), binary).context("cannot move the released binary")?;
    Ok(fs::remove_dir_all(source)?)
}
