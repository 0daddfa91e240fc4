//! Decides whether a timeline is proven (`TML-7`).
//!
//! It asks the topic's own policy a hypothetical question: would the topic be complete if each
//! provider that has sent an excerpt had been drained? Within the range of the excerpts that makes
//! no difference, so the answer holds for the range.

use std::collections::BTreeMap;

use osier_core::{Away, Completeness, Coverage, Instant, NodeId, Role, SessionId, StateHash};
use osier_policy::{
    Account, Contiguous, Facts, Heard, Ledger, LocalFacts, Outcome, Proof, ProviderFacts,
    ProviderWait, Reason, RefuseReason, Rule, Verdict, Voucher, no_provider_at, verdict,
};
use osier_session::{Anchor, LogEnd, Mark, MarkRange, Summary};
use osier_status::{DegradedReason, TopicPhase};

use crate::{
    context::Context,
    reason,
    timeline::{Scope, TimelineVerdict},
    topic::{
        base::Base, completion::Completion, history::History, peers::peer::Peer,
        timelines::Timeline,
    },
};

/// What the policy needs to know of an excerpt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RangeProof {
    pub(super) session: SessionId,
    /// Of the provider's whole snapshot.
    pub(super) coverage: Coverage,
    pub(super) state: StateHash,
    pub(super) completeness: Completeness,
}

/// A provider whose messages in `range` are all here.
struct RangeAnswer<'a> {
    pub(super) proof: RangeProof,
    pub(super) checkpoint: &'a Heard,
    /// Its snapshot, which may be later than its checkpoint.
    pub(super) summary: Option<Summary>,
    pub(super) followed_to: Option<LogEnd>,
    /// It is yet to be asked what the updates after this have done to the values.
    pub(super) certain_to: Option<LogEnd>,
    pub(super) range: Option<MarkRange>,
    pub(super) began: Instant,
}

impl Proof for RangeProof {
    fn session(&self) -> SessionId {
        self.session
    }

    fn coverage(&self) -> Coverage {
        self.coverage
    }

    fn state(&self) -> StateHash {
        self.state
    }

    fn completeness(&self) -> &Completeness {
        &self.completeness
    }
}

/// The trusted providers whose word can prove a timeline, best first. Only an archive can
/// vouch for a range (`POL-208`), but others may have a vote.
pub(super) fn timeline_providers(base: &Base) -> Vec<NodeId> {
    let has_votes = matches!(base.rule(), Rule::StrictMajority | Rule::Quorum { .. });
    let mut nodes = Vec::new();
    for (standing, node) in base.authority.trust().entries() {
        let counts =
            standing.role == Role::Archive || (has_votes && base.rule().needs(standing.role));
        // This node has no record of itself.
        if counts && base.peers.contains(&node) {
            nodes.push(node);
        }
    }
    nodes
}

pub(super) fn timeline_verdict(
    base: &Base,
    completion: &Completion,
    timeline: &Timeline,
    horizon: Mark,
    cx: &Context<'_>,
) -> TimelineVerdict {
    let mut answers = BTreeMap::new();
    let mut outcomes = BTreeMap::new();
    for node in timeline_providers(base) {
        if let Some(answer) = answer_of(base, node, timeline, horizon)
            && !base.subscriptions.is_overdue(node, cx.now)
        {
            outcomes.insert(node, Outcome::Drained(answer.proof.clone()));
            answers.insert(node, answer);
        } else {
            outcomes.insert(node, outcome_without_answer(base, node, timeline));
        }
    }
    // An update that has left values in doubt can keep a proof going, but is no ground for one (`VAL-9`).
    let certain = ledger_after(base, &completion.history, &answers, |answer| {
        answer.certain_to
    });
    let has_doubts = answers
        .values()
        .any(|answer| answer.certain_to != answer.followed_to);
    let current = (has_doubts && timeline.was_proven()).then(|| {
        ledger_after(base, &completion.history, &answers, |answer| {
            answer.followed_to
        })
    });
    let ledger = current.as_ref().unwrap_or(&certain);
    let facts = timeline_facts(base, completion, outcomes, (ledger, &certain), cx);
    let reasons = match verdict(base.rule(), &facts) {
        Verdict::Synced {
            by: Voucher::Provider { proof, .. },
            coverage: Coverage::Complete,
            ..
        } => {
            let ranges = answers.values().filter_map(|answer| answer.range);
            return TimelineVerdict::Proven {
                range: ranges.reduce(MarkRange::intersection),
                away: away_from(
                    base,
                    &completion.history,
                    &answers,
                    (ledger, &certain),
                    &proof,
                ),
                began: answers.values().map(|answer| answer.began).min(),
            };
        }
        Verdict::Pending { waiting, .. } => return TimelineVerdict::Pending { waiting },
        Verdict::Diverged { .. } => return TimelineVerdict::Diverged,
        // A provider that has pruned, or that is no archive, confirms no range.
        Verdict::Synced { .. } => facts
            .providers
            .keys()
            .map(|node| (*node, Reason::Incomplete))
            .collect(),
        Verdict::Failed { reasons, .. } => reasons,
    };
    // A running sync may yet make the whole topic complete. The topic has deadlines of its own.
    let is_syncing = matches!(completion.phase(), TopicPhase::Syncing | TopicPhase::Behind);
    // An archive that has answered gets time to account for a fresh announcement (`POL-206`).
    let mut accounts = facts.providers.values().map(|provider| provider.account);
    let may_settle = !answers.is_empty()
        && accounts.any(|account| account == Account::Ahead)
        && cx.now < no_provider_at(timeline.unproven_since);
    if may_settle || is_syncing && base.role() != Role::Replay {
        let waiting = Vec::new();
        return TimelineVerdict::Pending { waiting };
    }
    let explain = |(node, reason): (NodeId, Reason)| {
        let answer = answers.get(&node);
        (
            node,
            excerpt_failure(base, completion, node, timeline, answer, ledger, &reason),
        )
    };
    let mut reasons: Vec<_> = reasons.into_iter().map(explain).collect();
    // A short status names only the first, and only an archive can vouch for a range.
    reasons.sort_by_key(|(node, _)| !base.authority.is_archive(*node));
    TimelineVerdict::Failed { reasons }
}

fn answer_of<'a>(
    base: &'a Base,
    node: NodeId,
    timeline: &'a Timeline,
    horizon: Mark,
) -> Option<RangeAnswer<'a>> {
    if inability(base, node, timeline).is_some() {
        return None;
    }
    if !base.releases.of(node).has_excerpts() {
        return answer_in_session(base, node, timeline.wanted.anchor);
    }
    let inquiry = timeline.inquiries.get(&node)?;
    let evidence = inquiry.sufficient_evidence(&timeline.wanted, horizon)?;
    Some(RangeAnswer {
        proof: evidence.proof.clone(),
        checkpoint: &evidence.checkpoint,
        summary: Some(evidence.summary),
        followed_to: evidence.followed_to,
        certain_to: evidence.certain_to(),
        range: evidence.range,
        began: evidence.began,
    })
}

/// Why a provider that answers cannot send all that the timeline wants (`VAL-11`).
fn inability(base: &Base, node: NodeId, timeline: &Timeline) -> Option<&'static str> {
    let scope = &timeline.wanted.scope;
    let release = base.releases.of(node);
    release
        .inability(scope, &base.authority.authors())
        .or_else(|| {
            let evidence = timeline.inquiries.get(&node)?.evidence.as_ref()?;
            (!evidence.covers(scope))
                .then_some("it is still searching its bucket for values, after an upgrade")
        })
}

fn outcome_without_answer(base: &Base, node: NodeId, timeline: &Timeline) -> Outcome<RangeProof> {
    let inquiry = timeline.inquiries.get(&node);
    if inability(base, node, timeline).is_some() {
        // Its messages are still worth waiting for.
        let is_loading = timeline.wanted.scope == Scope::MessagesWithValues
            && base.releases.of(node).has_excerpts()
            && inquiry
                .is_none_or(|inquiry| inquiry.evidence.is_none() && inquiry.failure.is_none());
        if is_loading {
            return Outcome::Unasked;
        }
        return Outcome::Refused {
            reason: RefuseReason::Version,
            retry_at: None,
        };
    }
    if !base.releases.of(node).has_excerpts() {
        let peer = base.peers.get(&node);
        let is_open = peer.is_some_and(|peer| peer.reported_outcome().is_open());
        return if is_open {
            Outcome::Unasked
        } else {
            Outcome::Lost
        };
    }
    match inquiry.and_then(|inquiry| inquiry.failure.as_ref()) {
        Some((failure, _)) => failure.clone(),
        None => Outcome::Unasked,
    }
}

/// A release without excerpts proves in its sessions what this node keeps, and nothing older.
fn answer_in_session(base: &Base, node: NodeId, anchor: Option<Anchor>) -> Option<RangeAnswer<'_>> {
    let peer = base.peers.get(&node)?;
    let drained = peer.proof()?;
    let presented = peer.presented()?;
    let floor = drained.coverage().floor();
    let floor = floor.max(base.commits.held().summary.coverage.floor());
    let from = floor.map(|floor| Mark::at(floor.time));
    let is_out_of_range = from.is_some_and(|from| match anchor {
        None => false,
        Some(Anchor::At(mark)) => mark < from,
        Some(Anchor::Message(_)) => true,
    });
    if is_out_of_range {
        return None;
    }
    Some(RangeAnswer {
        proof: RangeProof {
            session: drained.session(),
            // The floor of the session may be ours. One that has pruned is never complete.
            coverage: Coverage::Complete,
            state: drained.state(),
            completeness: drained.completeness.clone(),
        },
        checkpoint: &presented.heard,
        summary: None,
        followed_to: None,
        certain_to: None,
        began: drained.began,
        range: Some(MarkRange { from, until: None }),
    })
}

/// The ledger as it would be if the archives that have answered had been drained, with the updates up to
/// `end_of` each.
fn ledger_after(
    base: &Base,
    history: &History,
    answers: &BTreeMap<NodeId, RangeAnswer<'_>>,
    end_of: impl Fn(&RangeAnswer<'_>) -> Option<LogEnd>,
) -> Ledger {
    let mut ledger = history.ledger().clone();
    for (node, answer) in answers
        .iter()
        .filter(|(node, _)| base.authority.is_archive(**node))
    {
        ledger.meet(answer.checkpoint);
        ledger.cover(answer.checkpoint);
        let followed_to = end_of(answer);
        if let Some(end) = &followed_to {
            ledger.cover_point(end.point);
        }
        let latest = followed_to.map(|end| end.summary);
        for summary in answer.summary.into_iter().chain(latest) {
            ledger.cover_state(summary.set, summary.state);
            ledger.cover_hint(*node, summary.set.count());
        }
    }
    ledger
}

fn timeline_facts(
    base: &Base,
    completion: &Completion,
    outcomes: BTreeMap<NodeId, Outcome<RangeProof>>,
    (ledger, certain): (&Ledger, &Ledger),
    cx: &Context<'_>,
) -> Facts<RangeProof> {
    let providers = outcomes.into_iter().map(|(node, outcome)| {
        let facts = ProviderFacts {
            trust: base.authority.trust().trusted(node),
            connected: base.peers.get(&node).is_some_and(Peer::is_connected),
            account: match outcome {
                Outcome::Drained(_) => ledger.account(node, true),
                // All that it has announced must be shown, since no proof with it has begun.
                _ => certain.account(node, false),
            },
            outcome,
            ask_after: None,
            absence: ledger.absence(node),
            may_be_ahead: false,
        };
        (node, facts)
    });
    Facts {
        providers: providers.collect(),
        me: LocalFacts {
            // A node that can vouch for itself does so for the whole topic.
            has_everything: false,
            account: ledger.account(cx.me, false),
            is_checking_bucket: false,
            is_behind: false,
            state: base.commits.held().summary.state,
            held: Contiguous::Nothing,
        },
        provider_wait: ProviderWait::at(completion.waiting_since(), cx.now),
    }
}

/// The archives that have not answered, and those that the voucher lists (`POL-207`).
fn away_from(
    base: &Base,
    history: &History,
    answers: &BTreeMap<NodeId, RangeAnswer<'_>>,
    (ledger, certain): (&Ledger, &Ledger),
    voucher: &RangeProof,
) -> Vec<Away> {
    let mut away = history.away_at_voucher(base, voucher.completeness.away());
    away.remove(&base.me);
    for node in base
        .peers
        .matching(|node, _| base.authority.is_archive(node))
    {
        if answers.contains_key(&node) && !ledger.has_more_elsewhere(node) {
            away.remove(&node);
        } else {
            let since = certain.since(node).or(away.get(&node).copied());
            away.insert(node, since.unwrap_or_default());
        }
    }
    let away = away.into_iter().map(|(node, since)| Away { node, since });
    away.collect()
}

fn excerpt_failure(
    base: &Base,
    completion: &Completion,
    node: NodeId,
    timeline: &Timeline,
    answer: Option<&RangeAnswer<'_>>,
    ledger: &Ledger,
    reason: &Reason,
) -> DegradedReason {
    let inquiry = timeline.inquiries.get(&node);
    if let Some((_, failure)) = inquiry.and_then(|inquiry| inquiry.failure.as_ref()) {
        return failure.clone();
    }
    if let Some(inability) = inability(base, node, timeline) {
        let reason = inability.to_owned();
        return DegradedReason::Refused { reason };
    }
    if !base.releases.of(node).has_excerpts() && answer.is_none() {
        let reason = "its release cannot send older messages alone; upgrade it".to_owned();
        return DegradedReason::Refused { reason };
    }
    let is_ahead = ledger.account(node, answer.is_some()) == Account::Ahead;
    let ahead = reason::ahead(ledger.lack(node));
    let Some(answer) = answer else {
        let cause = if is_ahead && base.reports_lack() {
            format!("it is not connected; {ahead}")
        } else {
            "it is not connected".to_owned()
        };
        return DegradedReason::ProviderLost { cause };
    };
    let reason = match (reason, reason::lacking(&answer.proof.completeness)) {
        _ if is_ahead => ahead,
        (Reason::Incomplete, Some(lacking)) => lacking,
        (Reason::Incomplete, None) => "it is not trusted to keep the whole history".to_owned(),
        (other, _) => return completion.degraded_reason(base, node, other),
    };
    DegradedReason::Cut { reason }
}
