//! Lints the program for the systems that no test runs on.
//!
//! Nothing is linked, so their C compilers and SDKs are not needed, and the C code is not compiled.

use anyhow::Result;

use crate::{cross, workspace::Workspace};

const TARGETS: [&str; 2] = [cross::WINDOWS, cross::MACOS];

/// The `links` names of the packages that compile C. Cargo skips a build script if the
/// configuration supplies its output.
const C_LIBRARIES: [&str; 4] = [
    "mimalloc",
    "ring_core_0_17_14_",
    "rustsecp256k1_v0_14",
    "zstd",
];

pub(crate) fn run(workspace: &Workspace) -> Result<()> {
    let mut clippy = cross::cargo(&TARGETS)?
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
