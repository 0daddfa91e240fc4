//! Spelling, links, shell scripts, workflows and dependency policy, configured in the repository root.

use anyhow::{Context, Result};

use crate::{
    process::Cmd,
    report, system,
    tool::{self, Tool},
    workspace::{self, MANIFESTS, Workspace},
};

pub(crate) fn run(workspace: &Workspace) -> Result<()> {
    report::all([
        typos(workspace),
        links(workspace),
        scripts(),
        workflows(workspace),
        dependencies(workspace),
    ])
}

fn typos(workspace: &Workspace) -> Result<()> {
    let result = Tool::Typos.command(workspace)?.run();
    result.context("fix the spelling, or allow the word in _typos.toml")
}

fn links(workspace: &Workspace) -> Result<()> {
    let pages = workspace::files(&["*.md"])?;
    Tool::Lychee.command(workspace)?.args(pages).run()
}

fn scripts() -> Result<()> {
    system::shellcheck()?;
    let scripts = workspace::files(&["*.sh", "*.postinst", ".ci/run"])?;
    Cmd::new("shellcheck").args(scripts).run()
}

fn workflows(workspace: &Workspace) -> Result<()> {
    let workflows = workspace::files(&[".github/workflows/*.yml"])?;
    tool::actionlint(workspace)?.args(workflows).run()
}

/// Not part of [`run`], because it downloads a database and can fail without any change here.
pub(crate) fn advisories(workspace: &Workspace) -> Result<()> {
    Tool::Deny
        .command(workspace)?
        .args(["--locked", "check", "advisories"])
        .run()
}

fn dependencies(workspace: &Workspace) -> Result<()> {
    report::all(MANIFESTS.map(|manifest| {
        Tool::Deny
            .command(workspace)?
            .args(["--locked", "--workspace", "--manifest-path", manifest])
            .args(["check", "bans", "licenses", "sources"])
            // The workspaces share deny.toml, and none uses all of it.
            .args(["--allow", "license-not-encountered"])
            .args(["--allow", "license-exception-not-encountered"])
            .run()
    }))
}
