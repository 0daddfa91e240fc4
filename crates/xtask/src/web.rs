//! The node for the browser: builds the WebAssembly module, lints it, and tests it in browsers.

use anyhow::Result;

use crate::{
    cross,
    process::Cmd,
    report, system,
    workspace::{BINDGEN_MANIFEST, Workspace},
};

/// Where the TypeScript SDK expects the module and its bindings.
const OUT: &str = "sdk/typescript/wasm";

/// Tests use the same optimised module as a release, because its size is one of the things tested.
pub(crate) fn build(workspace: &Workspace) -> Result<()> {
    cargo(workspace, "build")?.run()?;
    let target = workspace.target.join("web");
    let module = target.join(cross::BROWSER).join("web/osier_web.wasm");
    Cmd::new("cargo run --quiet --locked --manifest-path")
        .args([BINDGEN_MANIFEST, "--", module.as_str(), OUT])
        .env("CARGO_TARGET_DIR", workspace.target.join("bindgen"))
        .run()
}

/// No other build compiles the code for the browser.
pub(crate) fn lint(workspace: &Workspace) -> Result<()> {
    cargo(workspace, "clippy")?
        .args(["--", "-D", "warnings"])
        // The stand-in for a bucket has no size, and the map of open buckets is then always empty.
        .args(["-A", "clippy::zero_sized_map_values"])
        .run()
}

pub(crate) fn in_chromium(workspace: &Workspace) -> Result<()> {
    system::chromium()?;
    test(workspace, &["lint", "test"])
}

pub(crate) fn in_firefox(workspace: &Workspace) -> Result<()> {
    system::firefox()?;
    test(workspace, &["test:firefox"])
}

pub(crate) fn day(workspace: &Workspace) -> Result<()> {
    system::chromium()?;
    test(workspace, &["day"])
}

/// Runs npm scripts of `tests/web`.
fn test(workspace: &Workspace, scripts: &[&str]) -> Result<()> {
    system::node()?;
    build(workspace)?;
    let sdk = |line| Cmd::new(line).dir("sdk/typescript").run();
    sdk("npm ci --no-audit --no-fund --ignore-scripts")?;
    sdk("npm run build")?;
    let npm = |line| {
        Cmd::new(line)
            .dir("tests/web")
            .env("OSIER_BINARY", workspace.binary("osier"))
    };
    npm("npm ci --no-audit --no-fund --ignore-scripts").run()?;
    report::all(
        scripts
            .iter()
            .map(|script| npm("npm run").args([script]).run()),
    )
}

fn cargo(workspace: &Workspace, command: &str) -> Result<Cmd> {
    system::clang()?;
    Ok(cross::cargo(&[cross::BROWSER])?
        .args([command, "--locked", "--package", "osier-web"])
        .args(["--profile", "web", "--target", cross::BROWSER])
        // ring has C code, and gcc has no back end for WebAssembly.
        .env("CC_wasm32_unknown_unknown", "clang")
        .env("AR_wasm32_unknown_unknown", "llvm-ar")
        .env("CARGO_TARGET_DIR", workspace.target.join("web")))
}
