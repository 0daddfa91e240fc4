//! How `osier` is started: which binary, and at which host of which network.

use std::{
    env,
    net::{IpAddr, Ipv4Addr},
    path::{Path, PathBuf},
    process::{Command, Output},
};

use serde_json::Value;

/// The `osier` binary that was built beside these tests.
pub(crate) fn binary() -> PathBuf {
    beside_the_tests("osier")
}

fn beside_the_tests(name: &str) -> PathBuf {
    let test = env::current_exe().expect("a running test has a path");
    // Cargo does not promise how deep a test lies in its profile's directory.
    let profile = test
        .ancestors()
        .find(|dir| dir.join("osier").is_file())
        .expect("`cargo build` has built `osier`");
    let binary = profile.join(name);
    assert!(
        binary.exists(),
        "{} is missing: `cargo test` builds the examples, and `cargo xtask test all-releases` the releases",
        binary.display()
    );
    binary
}

/// An `osier` to run commands of.
#[derive(Debug, Clone)]
pub(crate) struct Program {
    binary: PathBuf,
    /// A command prefix such as `nsenter`; usually empty.
    wrapper: Vec<String>,
    /// Where a node of it listens for other nodes.
    pub(super) address: IpAddr,
}

impl Program {
    /// The one under test.
    pub(crate) fn present() -> Self {
        Self::named("osier")
    }

    pub(super) fn named(name: &str) -> Self {
        Self {
            binary: beside_the_tests(name),
            wrapper: Vec::new(),
            address: Ipv4Addr::LOCALHOST.into(),
        }
    }

    /// The same, started by another program and listening at another address.
    pub(super) fn at_host(mut self, wrapper: Vec<String>, address: Ipv4Addr) -> Self {
        self.wrapper = wrapper;
        self.address = address.into();
        self
    }

    /// The same, started where `other` is.
    pub(crate) fn at_host_of(self, other: &Self) -> Self {
        Self {
            binary: self.binary,
            ..other.clone()
        }
    }

    /// Whether it runs in a network of its own, where only commands reach its API.
    pub(super) fn is_in_a_network(&self) -> bool {
        !self.wrapper.is_empty()
    }

    /// A command on a data folder, without colours or an environment of its own.
    pub(crate) fn command(&self, data: &Path) -> Command {
        let mut command = match self.wrapper.split_first() {
            None => Command::new(&self.binary),
            Some((first, others)) => {
                let mut command = Command::new(first);
                command.args(others).arg(&self.binary);
                command
            }
        };
        for (variable, _) in env::vars_os() {
            if variable.to_string_lossy().starts_with("OSIER_") {
                command.env_remove(variable);
            }
        }
        command.env("NO_COLOR", "1").arg("--data-dir").arg(data);
        command
    }

    pub(crate) fn run(&self, data: &Path, args: &[&str]) -> Output {
        let output = self.command(data).args(args).output();
        output.expect("osier starts")
    }

    /// Runs a command that must succeed and returns its standard output.
    pub(crate) fn ok(&self, data: &Path, args: &[&str]) -> String {
        let output = self.run(data, args);
        let (out, err) = texts(&output);
        assert!(
            output.status.success(),
            "osier {args:?} failed with {}: {err}",
            output.status
        );
        out
    }

    /// Runs a command with `--json` that must succeed and returns its one JSON document.
    pub(crate) fn json(&self, data: &Path, args: &[&str]) -> Value {
        let mut all = vec!["--json"];
        all.extend_from_slice(args);
        let out = self.ok(data, &all);
        serde_json::from_str(&out)
            .unwrap_or_else(|error| panic!("{args:?} printed {out:?}: {error}"))
    }
}

/// Standard output and standard error.
pub(super) fn texts(output: &Output) -> (String, String) {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    (text(&output.stdout), text(&output.stderr))
}
