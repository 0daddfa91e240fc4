//! `osier completions`: prints a shell completion script.

use clap::CommandFactory;
use clap_complete::Shell;

use crate::{args::Cli, failure::Result, output::Output};

pub(crate) fn run(out: Output, shell: Shell) -> Result {
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "osier", &mut script);
    out.bytes(&script)?;
    out.flush()
}
