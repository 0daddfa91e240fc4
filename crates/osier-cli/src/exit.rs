//! Exit codes. Scripts rely on the numbers.

use std::process::ExitCode;

use strum::{EnumIter, EnumMessage, IntoEnumIterator};

/// The doc comments of the variants are printed by `--help`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, EnumIter, EnumMessage)]
pub(crate) enum Exit {
    /// done
    Ok = 0,
    /// something failed that has no code of its own
    Failure = 1,
    /// the command line or the configuration is not valid
    Usage = 2,
    /// the topic, node, file or ticket that was named does not exist
    NotFound = 3,
    /// the command needs a running node, or any node in the data directory, and there is none
    NoNode = 4,
    /// the data directory cannot be used: damaged, of another version, or open elsewhere
    Store = 5,
    /// history did not become complete: synced from a floor, degraded, failed, or diverged
    Incomplete = 6,
    /// the running node did not accept the request: wrong token, or not this node's API
    Denied = 7,
}

pub(crate) fn help() -> String {
    let mut lines = vec!["Exit codes:".to_owned()];
    for exit in Exit::iter() {
        let meaning = exit.get_documentation().unwrap_or_default();
        lines.push(format!("  {}  {meaning}", exit as u8));
    }
    lines.join("\n")
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit as u8)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reference_lists_every_code() {
        let page = include_str!("../../../docs/reference/exit-codes.md");
        for exit in Exit::iter() {
            let code = format!("| {} |", exit as u8);
            let row = page.lines().find(|row| row.starts_with(&code)).unwrap();
            let meaning = exit.get_documentation().unwrap();
            assert!(row.ends_with(&format!("| {meaning} |")), "{row}");
        }
    }

    #[test]
    fn codes_are_consecutive() {
        assert!(Exit::iter().map(|exit| exit as u8).eq(0..=7));
    }
}
