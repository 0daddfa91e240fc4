//! The releases that users have, and which of them a run tests with.

use std::{env, ops::RangeBounds};

use super::program::Program;

/// Oldest first. `crates/xtask/src/released.rs` builds their programs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Release {
    /// The first 0.1.0.
    First,
    /// The second 0.1.0, which added buckets, moderation and groups.
    Second,
    /// Added checkpoints, retractions and a space's shared grants.
    V0_2,
    /// Added closed spaces, light nodes and values.
    V0_3,
}

impl Release {
    pub(crate) const ALL: [Self; 4] = [Self::First, Self::Second, Self::V0_2, Self::V0_3];

    pub(crate) const fn commit(self) -> &'static str {
        match self {
            Self::First => "e7f97f7",
            Self::Second => "9f6db0f",
            Self::V0_2 => "efb00b8",
            Self::V0_3 => "6247103",
        }
    }

    pub(crate) fn program(self) -> Program {
        Program::named(&format!("osier-{}", self.commit()))
    }

    /// The releases in `range`. If `OSIER_TEST_RELEASE` names a commit, only that one.
    pub(crate) fn selected(range: impl RangeBounds<Self>) -> Vec<Self> {
        let mut releases = Self::ALL.to_vec();
        releases.retain(|release| range.contains(release));
        if let Ok(commit) = env::var("OSIER_TEST_RELEASE") {
            releases.retain(|release| commit.starts_with(release.commit()));
        }
        assert!(
            !releases.is_empty(),
            "this run has no release for the test; correct the reason in its #[ignore]"
        );
        releases
    }

    /// The programs of the [`Self::selected`] releases.
    pub(crate) fn programs(range: impl RangeBounds<Self>) -> Vec<Program> {
        Self::selected(range)
            .into_iter()
            .map(Self::program)
            .collect()
    }
}
