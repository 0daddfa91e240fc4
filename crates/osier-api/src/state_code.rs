//! The state of a view, a topic or a space, for programs.

use osier::{
    Coverage, DegradedReason, Halt, Membership, ProviderState, Role, SpaceVerdict, TopicPhase,
    TopicState, Unproven, internal::RosterAccess,
};

use crate::{IncompleteTopic, Shortfall, TopicContext};

/// The codes are documented, and keep their meaning in every release.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub(crate) enum StateCode {
    Proven,
    Complete,
    Recent,
    AsOf,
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
    Recovering,
    DuplicateKey,
    NoList,
    Removed,
    Unlisted,
    Halted,
}

impl StateCode {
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

    /// What stops a person from going on matters more than how far the topic has synced.
    pub(crate) fn of_topic(context: &TopicContext, state: &TopicState) -> Self {
        let detail = &context.detail;
        match (context.no_access, state.phase, &state.synced) {
            (Some(access), ..) => Self::of_access(access).unwrap_or(Self::NoAccess),
            _ if detail.has_duplicate => Self::DuplicateKey,
            _ if detail.refusal.is_some() => Self::Storage,
            _ if detail.is_recovering => Self::Recovering,
            (_, TopicPhase::Synced, Some(synced)) if synced.as_of.is_some() => Self::AsOf,
            (_, TopicPhase::Synced, Some(synced)) => match synced.coverage {
                Coverage::Complete => Self::Complete,
                Coverage::From { .. } => Self::Recent,
            },
            (_, TopicPhase::Synced | TopicPhase::Syncing | TopicPhase::Behind, _) => Self::Loading,
            (_, TopicPhase::Diverged, _) => Self::Diverged,
            (_, TopicPhase::Failed, _) => Self::of_archives(&state.providers),
        }
    }

    /// The topic that is worst off decides.
    pub(crate) fn of_space(
        verdict: &SpaceVerdict,
        incomplete: &[IncompleteTopic],
        access: Option<RosterAccess>,
    ) -> Self {
        let has = |reason| incomplete.iter().any(|topic| topic.reason == reason);
        match (access.and_then(Self::of_access), verdict) {
            (Some(code), _) => code,
            (_, SpaceVerdict::NoManifest) => Self::NoList,
            (_, SpaceVerdict::ControlPending | SpaceVerdict::Pending { .. }) => Self::Loading,
            _ if has(Shortfall::Diverged) => Self::Diverged,
            (_, SpaceVerdict::ControlDegraded) => Self::Unconfirmed,
            _ if has(Shortfall::Failed) => Self::Unconfirmed,
            _ if has(Shortfall::Pending) => Self::Loading,
            _ if has(Shortfall::AsOf) => Self::AsOf,
            _ if incomplete.is_empty() => Self::Complete,
            _ => Self::Recent,
        }
    }

    fn of_access(access: RosterAccess) -> Option<Self> {
        Self::of_roster(access.membership, access.halt)
    }

    /// `None` if the roster lets this node take part.
    pub(crate) const fn of_roster(membership: Membership, halt: Option<Halt>) -> Option<Self> {
        match (membership, halt) {
            (Membership::Removed, _) => Some(Self::Removed),
            (_, Some(_)) => Some(Self::Halted),
            (Membership::Unlisted, None) => Some(Self::Unlisted),
            (_, None) => None,
        }
    }

    fn of_archives(providers: &[ProviderState]) -> Self {
        let archives = providers
            .iter()
            .filter(|provider| provider.trusted && provider.role == Role::Archive);
        match archives.map(|archive| archive.connected).max() {
            None => Self::NoArchive,
            Some(false) => Self::Unreachable,
            Some(true) => Self::Unconfirmed,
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

    pub(crate) fn as_str(self) -> &'static str {
        self.into()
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
            assert_eq!(StateCode::of(Some(&unproven)).as_str(), expected);
        }
    }
}
