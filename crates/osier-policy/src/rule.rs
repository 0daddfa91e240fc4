//! The completion rules and their text form.
//!
//! [`Rule`] is public and frozen. `docs/architecture.md` says how a new rule is added beside it.

use std::{fmt, num::NonZeroU32, str::FromStr};

use osier_core::{Coverage, NodeId, Role};

use crate::{
    candidate::{self, Candidate},
    facts::Contiguous,
    outcome::Proof,
};

/// When a topic's history is complete.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum Rule {
    /// An archive has drained or, failing that, a provider that reaches back far enough
    /// (`POL-209`).
    #[default]
    StorageFirst,
    /// Any trusted provider has drained (`POL-209`). Fast, but coverage may be partial.
    FirstTrusted,
    /// More than half of the connected trusted providers drained in the same state (`POL-209`).
    StrictMajority,
    /// A fixed number of providers drained in the same state (`POL-209`).
    Quorum {
        /// The number of providers that must agree.
        n: NonZeroU32,
        /// Only those trusted in this role count; `None` for any.
        role: Option<Role>,
    },
}

impl Rule {
    /// Applies the rule to `candidates`, which are sorted best first.
    pub(crate) fn evaluate<'a, P: Proof>(
        self,
        candidates: &'a [Candidate<'a, P>],
        held: Contiguous,
    ) -> RuleResult<'a, P> {
        match self {
            Self::StorageFirst => storage_first(candidates, held),
            Self::FirstTrusted => first_trusted(candidates),
            Self::StrictMajority => strict_majority(candidates),
            Self::Quorum { n, .. } => quorum(self, candidates, n),
        }
    }

    /// Whether providers with this role count towards the rule (`POL-209`).
    pub(crate) fn counts(self, role: Role) -> bool {
        match self {
            Self::Quorum { role: asked, .. } => asked.is_none_or(|asked| asked == role),
            Self::StorageFirst | Self::FirstTrusted | Self::StrictMajority => true,
        }
    }

    /// Whether the rule depends on providers with this role, if there are any.
    pub fn needs(self, role: Role) -> bool {
        match self {
            Self::StorageFirst => role == Role::Archive,
            Self::Quorum { .. } | Self::FirstTrusted | Self::StrictMajority => self.counts(role),
        }
    }

    /// Whether `agreeing` nodes in one state outvote `ahead` nodes that announced more (`POL-206`).
    /// Otherwise one liar could block a topic that has a majority against it.
    pub(crate) const fn outvotes(self, agreeing: usize, ahead: usize) -> bool {
        self.requires_agreement() && agreeing > ahead
    }

    /// Whether a disagreement can keep it from being satisfied (`POL-209`).
    pub(crate) const fn requires_agreement(self) -> bool {
        matches!(self, Self::StrictMajority | Self::Quorum { .. })
    }
}

pub(crate) enum RuleResult<'a, P> {
    /// Satisfied by this candidate's evidence.
    Synced(&'a Candidate<'a, P>),
    /// Not satisfied yet, but these providers may change that; never empty.
    Pending(Vec<NodeId>),
    /// Not satisfied, and no connected provider can change that.
    Ended,
}

fn storage_first<'a, P: Proof + 'a>(
    candidates: &'a [Candidate<'a, P>],
    held: Contiguous,
) -> RuleResult<'a, P> {
    let complete = candidates
        .iter()
        .find(|candidate| candidate.coverage() == Some(Coverage::Complete));
    // Wait for every open archive, even if one is complete already: another may hold entries that
    // the first has not seen. The exception is an archive that would need over an hour.
    let is_awaited = |candidate: &&Candidate<'_, P>| {
        candidate.is_archive() && !(complete.is_some() && candidate.provider.outcome.is_crawling())
    };
    let archives = candidate::open(candidates.iter().filter(is_awaited));
    if !archives.is_empty() {
        return RuleResult::Pending(archives);
    }
    if let Some(archive) = complete {
        return RuleResult::Synced(archive);
    }
    // No archive confirms the whole history, so settle for partial coverage. It must connect to the
    // history that is already held, or "synced" would hide a gap.
    let joins_held = |candidate: &&Candidate<'_, P>| {
        candidate
            .coverage()
            .is_some_and(|coverage| held.is_reached_by(&coverage))
    };
    match candidate::deepest(candidates.iter().filter(joins_held)) {
        Some(candidate) => RuleResult::Synced(candidate),
        None => pending_or_ended(candidates),
    }
}

/// Picks the deepest drained provider (`POL-209`). Picking the earliest would depend on event
/// order.
fn first_trusted<'a, P: Proof + 'a>(candidates: &'a [Candidate<'a, P>]) -> RuleResult<'a, P> {
    match candidate::deepest(candidates) {
        Some(candidate) => RuleResult::Synced(candidate),
        None => pending_or_ended(candidates),
    }
}

fn strict_majority<'a, P: Proof + 'a>(candidates: &'a [Candidate<'a, P>]) -> RuleResult<'a, P> {
    let voters: Vec<_> = candidates
        .iter()
        .filter(|candidate| candidate.has_vote())
        .collect();
    // Providers that were cut or refused still count as voters. If they dropped out, a single
    // provider could become the majority just because the others had failed.
    let total = voters.len();
    agreement(&voters, |agreed| agreed * 2 > total)
}

fn quorum<'a, P: Proof + 'a>(
    rule: Rule,
    candidates: &'a [Candidate<'a, P>],
    n: NonZeroU32,
) -> RuleResult<'a, P> {
    let voters: Vec<_> = candidates
        .iter()
        .filter(|candidate| rule.counts(candidate.standing.role))
        .collect();
    let enough = usize::try_from(n.get()).unwrap_or(usize::MAX);
    agreement(&voters, |agreed| agreed >= enough)
}

/// Satisfied by a large enough group. Among several, the one with the best member wins.
fn agreement<'a, P: Proof + 'a>(
    voters: &[&'a Candidate<'a, P>],
    enough: impl Fn(usize) -> bool,
) -> RuleResult<'a, P> {
    let groups = candidate::groups_by_state(voters.iter().copied());
    let winner = groups.iter().find(|group| enough(group.members.len()));
    let members = voters.iter().copied().filter(|candidate| {
        let state = candidate.proof().map(Proof::state);
        winner.is_some_and(|group| state == Some(group.state))
    });
    // A winning group can still lack a voucher, if all its members are incomplete archives.
    match candidate::deepest(members) {
        Some(candidate) => RuleResult::Synced(candidate),
        None => pending_or_ended(voters.iter().copied()),
    }
}

fn pending_or_ended<'a, P: Proof + 'a>(
    candidates: impl IntoIterator<Item = &'a Candidate<'a, P>>,
) -> RuleResult<'a, P> {
    let open = candidate::open(candidates);
    if open.is_empty() {
        RuleResult::Ended
    } else {
        RuleResult::Pending(open)
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::StorageFirst => f.write_str("storage-first"),
            Self::FirstTrusted => f.write_str("first-trusted"),
            Self::StrictMajority => f.write_str("strict-majority"),
            Self::Quorum { n, role: None } => write!(f, "quorum:{n}"),
            Self::Quorum {
                n,
                role: Some(role),
            } => write!(f, "quorum:{n}:{role}"),
        }
    }
}

/// The error from parsing a [`Rule`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{got:?} is not a completion rule: use storage-first, first-trusted, strict-majority, \
     quorum:N or quorum:N:ROLE, with N at least 1 and ROLE archive, replay or peer"
)]
pub struct RuleTextInvalid {
    /// The input, truncated to 80 characters.
    pub got: String,
}

impl FromStr for Rule {
    type Err = RuleTextInvalid;

    fn from_str(text: &str) -> Result<Self, RuleTextInvalid> {
        let rule = match text {
            "storage-first" => Some(Self::StorageFirst),
            "first-trusted" => Some(Self::FirstTrusted),
            "strict-majority" => Some(Self::StrictMajority),
            _ => text.strip_prefix("quorum:").and_then(parse_quorum),
        };
        rule.ok_or_else(|| RuleTextInvalid {
            got: text.chars().take(80).collect(),
        })
    }
}

/// `N` or `N:ROLE`.
fn parse_quorum(text: &str) -> Option<Rule> {
    let (n, role) = match text.split_once(':') {
        Some((n, role)) => (n, Some(role.parse().ok()?)),
        None => (text, None),
    };
    let n = n.parse().ok()?;
    Some(Rule::Quorum { n, role })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_round_trips() {
        let texts = [
            "storage-first",
            "first-trusted",
            "strict-majority",
            "quorum:1",
            "quorum:3:archive",
            "quorum:2:replay",
            "quorum:4294967295:peer",
        ];
        for text in texts {
            assert_eq!(text.parse::<Rule>().unwrap().to_string(), text);
        }
        assert_eq!(Rule::default(), Rule::StorageFirst);
    }

    #[test]
    fn an_invalid_rule_is_refused_and_quoted() {
        let texts = [
            "",
            "StorageFirst",
            "quorum",
            "quorum:",
            "quorum:0",
            "quorum:-1",
            "quorum:2:",
            "quorum:2:king",
            "quorum:2:archive:x",
            "quorum:4294967296",
        ];
        for text in texts {
            let error = text.parse::<Rule>().unwrap_err();
            assert_eq!(error.got, text);
        }
        let long = "x".repeat(200).parse::<Rule>().unwrap_err();
        assert_eq!(long.got.len(), 80);
    }
}
