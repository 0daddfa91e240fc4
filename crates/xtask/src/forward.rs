//! The simulator and the benchmarks: run as they are, with the arguments given.

use std::env;

use anyhow::Result;
use clap::Args;

use crate::{dist, process::Cmd, workspace::Workspace};

/// How to build, and what to pass on.
#[derive(Debug, Args)]
pub(crate) struct Forward {
    /// Cargo profile to build with [default: dev for sim, dist for bench]
    #[arg(long)]
    profile: Option<String>,
    /// Passed on as they are; `-- --help` lists them
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    args: Vec<String>,
}

/// Runs the simulator. `OSIER_SIM_PROFILE` stands in for a profile that is not given.
pub(crate) fn sim(forward: &Forward) -> Result<()> {
    let fallback = env::var("OSIER_SIM_PROFILE").ok();
    sim_command(forward, fallback.as_deref()).run()
}

/// Runs the benchmarks, after building the programs that they measure.
pub(crate) fn bench(workspace: &Workspace, forward: &Forward) -> Result<()> {
    let has = |flag: &str| forward.args.iter().any(|arg| arg == flag);
    if !has("--alone") && !has("--help") {
        install_peers(workspace)?;
    }
    // The whole workspace would enable features of third-party crates that a release lacks.
    let programs = "--package osier-cli --package osier-bench";
    let profile = forward.profile.as_deref().unwrap_or("dist");
    if profile == "dist" {
        dist::build(workspace, programs)?;
    } else {
        Cmd::new(&format!("cargo build {programs} --profile {profile}")).run()?;
    }
    let folder = if profile == "dev" { "debug" } else { profile };
    Cmd::program(workspace.target.join(folder).join("osier-bench"))
        .args(&forward.args)
        .run()
}

fn install_peers(workspace: &Workspace) -> Result<()> {
    let root = workspace.target.join("peers");
    let install = |source: &str| {
        Cmd::new(&format!("cargo install --locked {source} --root"))
            .args([&root])
            .env("CARGO_TARGET_DIR", &root)
    };
    // With `DOCS_RS`, its build downloads no dictionaries for search, which no row uses.
    install("rnostr@0.4.8").env("DOCS_RS", "1").run()?;
    install("--path tests/interop/rust").run()?;
    // p2panda declares a newer Rust than it needs.
    install("--path tests/peers --ignore-rust-version").run()
}

fn sim_command(forward: &Forward, fallback: Option<&str>) -> Cmd {
    let profile = forward.profile.as_deref().or(fallback).unwrap_or("dev");
    Cmd::new("cargo run --bin sim")
        .args(["--profile", profile, "--"])
        .args(&forward.args)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::Task;

    fn shown(words: &[&str], fallback: Option<&str>) -> String {
        let task = crate::Args::try_parse_from(words).unwrap().task;
        let Task::Sim(forward) = task else {
            panic!("not the simulator")
        };
        sim_command(&forward, fallback).to_string()
    }

    #[test]
    fn arguments_are_passed_on() {
        let words = [
            "xtask",
            "sim",
            "--profile",
            "dev",
            "--seeds",
            "5",
            "--from",
            "1",
        ];
        let want = "cargo run --bin sim --profile dev -- --seeds 5 --from 1";
        assert_eq!(shown(&words, Some("bench")), want);
    }

    #[test]
    fn a_profile_that_is_not_given_has_a_default() {
        let words = ["xtask", "sim", "--seeds", "5"];
        assert!(shown(&words, None).contains("--profile dev -- --seeds 5"));
        assert!(shown(&words, Some("dist")).contains("--profile dist -- --seeds 5"));
    }
}
