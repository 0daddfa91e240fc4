//! Starts and ends a command line in the system's shell.
//!
//! Ending only the shell would leave a stuck plugin behind, so its children end with it. The
//! standard library cannot do that, which is why a program is run for it.

pub(super) use system::{command, end};

#[cfg(unix)]
mod system {
    use std::{io, process::ExitStatus};

    use tokio::process::Command;

    pub(crate) fn command(line: &str) -> Command {
        let mut shell = Command::new("sh");
        shell.args(["-c", line]).process_group(0);
        shell
    }

    pub(crate) fn end(shell: u32, at_once: bool) -> io::Result<ExitStatus> {
        let signal = if at_once { "KILL" } else { "TERM" };
        std::process::Command::new("sh")
            .args(["-c", &format!("kill -s {signal} -- -{shell} 2>/dev/null")])
            .status()
    }
}

#[cfg(windows)]
mod system {
    use std::{io, process::ExitStatus};

    use tokio::process::Command;

    pub(crate) fn command(line: &str) -> Command {
        let mut shell = Command::new("cmd");
        // `cmd` has its own rules for quotes. With `/S`, it removes the outer pair and nothing else.
        shell
            .args(["/D", "/S", "/C"])
            .raw_arg(format!("\"{line}\""));
        shell
    }

    /// Windows cannot ask a program without a window to end, so this always ends it at once.
    pub(crate) fn end(shell: u32, _at_once: bool) -> io::Result<ExitStatus> {
        let output = std::process::Command::new("taskkill")
            .args(["/F", "/T", "/PID", &shell.to_string()])
            .output()?;
        Ok(output.status)
    }
}
