//! What a test can need besides Rust. It says so where it is written: `#[ignore = "needs root"]`.

use anyhow::{Result, bail};

use crate::{released, system, tool, workspace::Workspace};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Need {
    Time,
    Root,
    /// Works with the newest release, and with the older ones if they are built.
    Release,
    OlderReleases,
    S3,
    Azure,
    Faketime,
}

const REASONS: [(&str, Need); 7] = [
    ("takes long", Need::Time),
    ("needs root", Need::Root),
    ("needs a release", Need::Release),
    ("needs older releases", Need::OlderReleases),
    ("needs an S3 server", Need::S3),
    ("needs an Azure emulator", Need::Azure),
    ("needs libfaketime", Need::Faketime),
];

/// The environment variable that tells tests where something is, and its value.
pub(crate) type Variable = (&'static str, String);

impl Need {
    /// Reads the reason of an `#[ignore]`. An unknown one is an error, so that no test is forgotten.
    pub(crate) fn parse(reason: &str) -> Result<Vec<Self>> {
        let mut needs = Vec::new();
        for part in reason.split("; ") {
            let Some((_, need)) = REASONS.iter().find(|(text, _)| *text == part) else {
                let known = REASONS.map(|(text, _)| text);
                bail!("{part:?} is not a known reason to ignore a test; use one of {known:?}");
            };
            needs.push(*need);
        }
        Ok(needs)
    }

    /// Installs or builds what is needed, unless it is there.
    pub(crate) fn provide(self, workspace: &Workspace) -> Result<Option<Variable>> {
        match self {
            Self::Time => Ok(None),
            Self::Root => system::namespaces().map(|()| None),
            Self::Release => released::provide_newest(workspace).map(|()| None),
            Self::OlderReleases => released::provide_all(workspace).map(|()| None),
            Self::S3 => Ok(Some(("OSIER_TEST_WEED", tool::seaweedfs(workspace)?))),
            Self::Azure => Ok(Some(("OSIER_TEST_AZURITE", tool::azurite(workspace)?))),
            Self::Faketime => Ok(Some(("OSIER_TEST_FAKETIME", system::faketime()?))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_can_name_several_needs() {
        let needs = Need::parse("needs root; takes long").unwrap();
        assert_eq!(needs, [Need::Root, Need::Time]);
    }

    #[test]
    fn a_missing_or_unknown_reason_is_refused() {
        Need::parse("").unwrap_err();
        Need::parse("needs root; flaky").unwrap_err();
    }
}
