//! Child processes, printed before they run so that each can be repeated by hand.

use std::{
    env,
    ffi::OsStr,
    fmt,
    path::Path,
    process::{Command, Stdio},
};

use anyhow::{Context, Result, ensure};

#[derive(Debug)]
pub(crate) struct Cmd(Command);

impl Cmd {
    /// Splits `line` at spaces. Pass paths through [`Self::program`] and [`Self::args`] instead.
    pub(crate) fn new(line: &str) -> Self {
        let (program, args) = line.split_once(' ').unwrap_or((line, ""));
        Self::program(program).args(args.split_whitespace())
    }

    pub(crate) fn program(program: impl AsRef<OsStr>) -> Self {
        let mut command = Command::new(program);
        // `cargo run` sets these for xtask. Build scripts that watch them would rerun whenever
        // builds alternate between a task and the shell.
        let prefixes = [
            "CARGO_PKG_",
            "CARGO_MANIFEST_",
            "CARGO_BIN_",
            "CARGO_CRATE_NAME",
        ];
        for (name, _) in env::vars_os() {
            let text = name.to_string_lossy();
            if prefixes.iter().any(|prefix| text.starts_with(prefix)) {
                command.env_remove(name);
            }
        }
        Self(command)
    }

    pub(crate) fn args(mut self, args: impl IntoIterator<Item: AsRef<OsStr>>) -> Self {
        self.0.args(args);
        self
    }

    pub(crate) fn env(mut self, name: &str, value: impl AsRef<OsStr>) -> Self {
        self.0.env(name, value);
        self
    }

    pub(crate) fn dir(mut self, dir: impl AsRef<Path>) -> Self {
        self.0.current_dir(dir);
        self
    }

    pub(crate) fn run(mut self) -> Result<()> {
        println!("$ {self}");
        let status = self.0.status();
        let status = status.with_context(|| format!("cannot start `{self}`"))?;
        ensure!(status.success(), "`{self}` failed ({status})");
        Ok(())
    }

    /// Runs silently and returns stdout.
    pub(crate) fn output(mut self) -> Result<String> {
        let output = self.0.stdin(Stdio::null()).output();
        let output = output.with_context(|| format!("cannot start `{self}`"))?;
        let stderr = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "`{self}` failed: {stderr}");
        Ok(String::from_utf8(output.stdout)?)
    }
}

impl fmt::Display for Cmd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(dir) = self.0.get_current_dir() {
            write!(f, "cd {} && ", quoted(dir.as_os_str()))?;
        }
        for (name, value) in self.0.get_envs() {
            if let Some(value) = value {
                write!(f, "{}={} ", name.display(), quoted(value))?;
            }
        }
        f.write_str(&quoted(self.0.get_program()))?;
        let mut args = self.0.get_args();
        args.try_for_each(|arg| write!(f, " {}", quoted(arg)))
    }
}

fn quoted(word: &OsStr) -> String {
    let word = word.to_string_lossy();
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_=+./:,@%".contains(c);
    if !word.is_empty() && word.chars().all(plain) {
        word.into_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}
