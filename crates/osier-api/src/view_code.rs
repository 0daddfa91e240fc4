//! The state of a timeline, of a view on values or of an unread count, for programs.

use osier::{DegradedReason, Unproven};

/// The codes are documented, and keep their meaning in every release.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ViewCode {
    Proven,
    Loading,
    Unreachable,
    Unconfirmed,
    NoArchive,
    Diverged,
    NoAccess,
    NoSuchMessage,
    Storage,
    Indexing,
    NotRunning,
    ByDate,
    StoppedEarly,
}

impl ViewCode {
    pub(crate) fn of(unproven: Option<&Unproven>) -> Self {
        match unproven {
            None => Self::Proven,
            Some(Unproven::Waiting(_)) => Self::Loading,
            Some(Unproven::Failed(reasons)) => {
                Self::of_failures(reasons.iter().map(|(_, why)| why))
            }
            Some(Unproven::Diverged) => Self::Diverged,
            Some(Unproven::NoAccess) => Self::NoAccess,
            Some(Unproven::NoSuchMessage) => Self::NoSuchMessage,
            Some(Unproven::RosterNotStored) => Self::Storage,
            Some(Unproven::Indexing) => Self::Indexing,
            Some(Unproven::Offline) => Self::NotRunning,
            Some(Unproven::CountedByDate) => Self::ByDate,
            Some(Unproven::CountGivenUp) => Self::StoppedEarly,
            Some(_) => Self::Unconfirmed,
        }
    }

    /// An archive that answers says more than one that does not.
    fn of_failures<'a>(reasons: impl Iterator<Item = &'a DegradedReason>) -> Self {
        let mut code = Self::NoArchive;
        for reason in reasons {
            code = match reason {
                DegradedReason::LocalDisk { .. } => return Self::Storage,
                DegradedReason::Timeout | DegradedReason::ProviderLost { .. }
                    if code != Self::Unconfirmed =>
                {
                    Self::Unreachable
                }
                _ => Self::Unconfirmed,
            };
        }
        code
    }

    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::Proven => "proven",
            Self::Loading => "loading",
            Self::Unreachable => "unreachable",
            Self::Unconfirmed => "unconfirmed",
            Self::NoArchive => "no_archive",
            Self::Diverged => "diverged",
            Self::NoAccess => "no_access",
            Self::NoSuchMessage => "no_such_message",
            Self::Storage => "storage",
            Self::Indexing => "indexing",
            Self::NotRunning => "not_running",
            Self::ByDate => "by_date",
            Self::StoppedEarly => "stopped_early",
        }
    }

    /// The field `reason_code` has only this one, and programs of release 0.3.0 may rely on that.
    pub(crate) fn as_reason_code(self) -> Option<String> {
        (self == Self::NoAccess).then(|| self.as_str().to_owned())
    }
}

#[cfg(test)]
mod tests {
    use osier::NodeId;

    use super::*;

    #[test]
    fn a_failure_is_named_after_the_archive_that_says_most() {
        let behind = DegradedReason::Cut {
            reason: String::new(),
        };
        for (reasons, expected) in [
            (vec![], "no_archive"),
            (vec![DegradedReason::Timeout], "unreachable"),
            (vec![DegradedReason::Timeout, behind.clone()], "unconfirmed"),
            (vec![behind, DegradedReason::Timeout], "unconfirmed"),
        ] {
            let reasons = reasons
                .into_iter()
                .map(|why| (NodeId::from_bytes([1; 32]), why));
            let unproven = Unproven::Failed(reasons.collect());
            assert_eq!(ViewCode::of(Some(&unproven)).as_str(), expected);
        }
    }
}
