//! The trace of a run, one line per transition. A seed always produces the same bytes.

use std::fmt::{self, Write};

use crate::clock::Time;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TraceMode {
    Off,
    /// Only hash the lines, to compare two runs.
    Hash,
    Print,
}

#[derive(Debug)]
pub(crate) struct Trace {
    mode: TraceMode,
    hasher: blake3::Hasher,
    line: String,
    lines: u64,
}

impl Trace {
    pub(crate) fn new(mode: TraceMode) -> Self {
        Self {
            mode,
            hasher: blake3::Hasher::new(),
            line: String::new(),
            lines: 0,
        }
    }

    pub(crate) fn note(&mut self, now: Time, node: usize, what: fmt::Arguments<'_>) {
        if self.mode == TraceMode::Off {
            return;
        }
        self.line.clear();
        let ms = now / 1_000_000;
        let us = now / 1_000 % 1_000;
        writeln!(self.line, "{ms:>7}.{us:03} n{node} {what}").expect("infallible");
        self.hasher.update(self.line.as_bytes());
        self.lines += 1;
        if self.mode == TraceMode::Print {
            print(&self.line);
        }
    }

    /// Line count and hash.
    pub(crate) fn digest(&self) -> (u64, [u8; 32]) {
        (self.lines, *self.hasher.finalize().as_bytes())
    }
}

#[expect(clippy::print_stdout, reason = "asked for on the command line")]
fn print(line: &str) {
    print!("{line}");
}
