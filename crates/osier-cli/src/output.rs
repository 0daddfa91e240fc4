//! All printing: data on standard output, everything else on standard error.

use std::{
    fmt::Display,
    io::{self, IsTerminal, Write},
    process,
};

use serde::Serialize;

use crate::failure::{Failure, Result};

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Output {
    pub(crate) json: bool,
    pub(crate) colour: bool,
}

/// The discriminants are ANSI SGR codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tone {
    Plain = 0,
    Faint = 2,
    Bad = 31,
    Good = 32,
    Warn = 33,
}

impl From<osier_api::Tone> for Tone {
    fn from(tone: osier_api::Tone) -> Self {
        match tone {
            osier_api::Tone::Good => Self::Good,
            osier_api::Tone::Warn => Self::Warn,
            osier_api::Tone::Bad => Self::Bad,
            osier_api::Tone::Neutral => Self::Faint,
        }
    }
}

#[expect(clippy::unused_self, reason = "all printing goes through one type")]
impl Output {
    pub(crate) fn detect(json: bool) -> Self {
        let colour = !json && !no_colour() && io::stdout().is_terminal();
        Self { json, colour }
    }

    pub(crate) fn shows_progress(self) -> bool {
        io::stderr().is_terminal()
    }

    pub(crate) fn paint(self, tone: Tone, text: impl Display) -> String {
        if !self.colour || tone == Tone::Plain {
            return text.to_string();
        }
        format!("\u{1b}[{}m{text}\u{1b}[0m", tone as u8)
    }

    pub(crate) fn line(self, line: impl Display) -> Result {
        check_write(writeln!(io::stdout(), "{line}"))
    }

    pub(crate) fn json_line(self, value: &impl Serialize) -> Result {
        // Going through `Value` sorts the keys, which keeps the output stable.
        let json = serde_json::to_value(value)
            .map_err(|error| Failure::other("cannot write JSON").because(error))?;
        self.line(json.to_string())
    }

    /// Prints `value` with `--json`, and `text` without.
    pub(crate) fn print(self, value: &impl Serialize, text: impl Display) -> Result {
        if self.json {
            self.json_line(value)
        } else {
            self.line(text)
        }
    }

    pub(crate) fn bytes(self, bytes: &[u8]) -> Result {
        check_write(io::stdout().write_all(bytes))
    }

    pub(crate) fn flush(self) -> Result {
        check_write(io::stdout().flush())
    }

    /// Prints to standard error. A failure to do so has nowhere to be reported.
    pub(crate) fn note(self, line: impl Display) {
        let _ = io::stderr().write_all(format!("{line}\n").as_bytes());
    }
}

/// See <https://no-color.org>.
pub(crate) fn no_colour() -> bool {
    std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty())
}

fn check_write(result: io::Result<()>) -> Result {
    result.map_err(|error| match error.kind() {
        // The reader has seen enough, as in `osier log T | head`.
        io::ErrorKind::BrokenPipe => process::exit(0),
        _ => Failure::other("cannot write to standard output").because(error),
    })
}
