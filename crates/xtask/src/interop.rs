//! The interop suite: third-party Nostr software in three languages against the built binary.

use anyhow::Result;

use crate::{left_out::LeftOut, process::Cmd, report, system, workspace::Workspace};

pub(crate) fn run(workspace: &Workspace, left_out: &mut LeftOut) -> Result<()> {
    let run = |tests: Cmd| tests.env("OSIER_BIN", workspace.binary("osier")).run();
    let node = left_out.unless("interop, the JavaScript clients", node().and_then(run));
    let python = left_out.unless(
        "interop, the Python client",
        python(workspace).and_then(run),
    );
    report::all([node.map(drop), python.map(drop), run(rust(workspace))])
}

fn node() -> Result<Cmd> {
    system::node()?;
    let cmd = |line| Cmd::new(line).dir("tests/interop/node");
    cmd("npm ci --no-audit --no-fund").run()?;
    Ok(cmd("npm test"))
}

fn python(workspace: &Workspace) -> Result<Cmd> {
    system::python()?;
    let venv = workspace.target.join("interop-python");
    Cmd::new("python3 -m venv").args([&venv]).run()?;
    let python = || Cmd::program(venv.join("bin/python")).dir("tests/interop/python");
    let pip = "-m pip install --quiet --disable-pip-version-check -r requirements.txt";
    python().args(pip.split(' ')).run()?;
    Ok(python().args(["run.py"]))
}

/// A separate workspace, because it needs other versions of our dependencies.
fn rust(workspace: &Workspace) -> Cmd {
    Cmd::new("cargo test --locked --no-fail-fast --manifest-path tests/interop/rust/Cargo.toml")
        .env("CARGO_TARGET_DIR", workspace.target.join("interop-rust"))
}
