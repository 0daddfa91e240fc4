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

use super::Timeline;
use crate::{
    context::Context,
    reason,
    timeline::{Scope, TimelineVerdict},
    topic::Topic,
};

/// What the policy needs to know of an excerpt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct RangeProof {
    pub(super) session: SessionId,
    /// Of the provider's whole snapshot.
    pub(super) coverage: Coverage,
    pub(super) state: StateHash,
    pub(super) completeness: Completeness,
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

/// A provider whose messages in `range` are all here.
struct Answer<'a> {
    proof: RangeProof,
    checkpoint: &'a Heard,
    /// Its snapshot, which may be later than its checkpoint.
    summary: Option<Summary>,
    followed_to: Option<LogEnd>,
    /// It is yet to be asked what the updates after this have done to the values.
    certain_to: Option<LogEnd>,
    range: Option<MarkRange>,
    began: Instant,
}

impl Topic {
    /// The trusted providers whose word can prove a timeline, best first. Only an archive can
    /// vouch for a range (`POL-208`), but others may have a vote.
    pub(super) fn timeline_providers(&self) -> Vec<NodeId> {
        let has_votes = matches!(self.rule, Rule::StrictMajority | Rule::Quorum { .. });
        let mut nodes = Vec::new();
        for (standing, node) in self.trust.entries() {
            let counts =
                standing.role == Role::Archive || (has_votes && self.rule.needs(standing.role));
            // This node has no record of itself.
            if counts && self.peers.contains_key(&node) {
                nodes.push(node);
            }
        }
        nodes
    }

    pub(super) fn timeline_verdict(
        &self,
        timeline: &Timeline,
        horizon: Mark,
        cx: &Context<'_>,
    ) -> TimelineVerdict {
        let mut answers = BTreeMap::new();
        let mut outcomes = BTreeMap::new();
        for node in self.timeline_providers() {
            if let Some(answer) = self.answer_of(node, timeline, horizon)
                && !self.timelines.is_overdue(node, cx.now)
            {
                outcomes.insert(node, Outcome::Drained(answer.proof.clone()));
                answers.insert(node, answer);
            } else {
                outcomes.insert(node, self.outcome_without_answer(node, timeline));
            }
        }
        // An update that has left values in doubt can keep a proof going, but is no ground for one (`VAL-9`).
        let certain = self.ledger_after(&answers, |answer| answer.certain_to);
        let has_doubts = answers
            .values()
            .any(|answer| answer.certain_to != answer.followed_to);
        let current = (has_doubts && timeline.was_proven())
            .then(|| self.ledger_after(&answers, |answer| answer.followed_to));
        let ledger = current.as_ref().unwrap_or(&certain);
        let facts = self.timeline_facts(outcomes, (ledger, &certain), cx);
        let reasons = match verdict(self.rule, &facts) {
            Verdict::Synced {
                by: Voucher::Provider { proof, .. },
                coverage: Coverage::Complete,
                ..
            } => {
                let ranges = answers.values().filter_map(|answer| answer.range);
                return TimelineVerdict::Proven {
                    range: ranges.reduce(MarkRange::intersection),
                    away: self.away_from(&answers, (ledger, &certain), &proof, cx.me),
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
        let is_syncing = matches!(
            self.completion.phase(),
            TopicPhase::Syncing | TopicPhase::Behind
        );
        // An archive that has answered gets time to account for a fresh announcement (`POL-206`).
        let mut accounts = facts.providers.values().map(|provider| provider.account);
        let may_settle = !answers.is_empty()
            && accounts.any(|account| account == Account::Ahead)
            && cx.now < no_provider_at(timeline.unproven_since);
        if may_settle || is_syncing && self.role != Role::Replay {
            let waiting = Vec::new();
            return TimelineVerdict::Pending { waiting };
        }
        let explain = |(node, reason): (NodeId, Reason)| {
            let answer = answers.get(&node);
            (
                node,
                self.excerpt_failure(node, timeline, answer, ledger, &reason),
            )
        };
        let mut reasons: Vec<_> = reasons.into_iter().map(explain).collect();
        // A short status names only the first, and only an archive can vouch for a range.
        reasons.sort_by_key(|(node, _)| !self.is_archive(*node));
        TimelineVerdict::Failed { reasons }
    }

    fn answer_of<'a>(
        &'a self,
        node: NodeId,
        timeline: &'a Timeline,
        horizon: Mark,
    ) -> Option<Answer<'a>> {
        if self.inability(node, timeline).is_some() {
            return None;
        }
        if self.timelines.older_releases.contains(&node) {
            return self.answer_in_session(node, timeline.wanted.anchor);
        }
        let inquiry = timeline.inquiries.get(&node)?;
        let evidence = inquiry.sufficient_evidence(&timeline.wanted, horizon)?;
        Some(Answer {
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
    fn inability(&self, node: NodeId, timeline: &Timeline) -> Option<&'static str> {
        let scope = &timeline.wanted.scope;
        let is_older = self.timelines.without_queries.contains(&node)
            || self.timelines.older_releases.contains(&node);
        match scope {
            Scope::Messages => None,
            Scope::Unread(_) if is_older => Some("its release cannot count messages; upgrade it"),
            _ if is_older => Some("its release cannot look up values; upgrade it"),
            _ => {
                let evidence = timeline.inquiries.get(&node)?.evidence.as_ref()?;
                (!evidence.covers(scope))
                    .then_some("it is still searching its bucket for values, after an upgrade")
            }
        }
    }

    fn outcome_without_answer(&self, node: NodeId, timeline: &Timeline) -> Outcome<RangeProof> {
        let inquiry = timeline.inquiries.get(&node);
        if self.inability(node, timeline).is_some() {
            // Its messages are still worth waiting for.
            let is_loading = timeline.wanted.scope.has_messages()
                && !self.timelines.older_releases.contains(&node)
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
        if self.timelines.older_releases.contains(&node) {
            let peer = self.peers.get(&node);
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
    fn answer_in_session(&self, node: NodeId, anchor: Option<Anchor>) -> Option<Answer<'_>> {
        let peer = self.peers.get(&node)?;
        let drained = peer.proof()?;
        let presented = peer.presented.as_ref()?;
        let floor = drained.coverage().floor();
        let floor = floor.max(self.held.summary.coverage.floor());
        let from = floor.map(|floor| Mark::at(floor.time));
        let is_out_of_range = from.is_some_and(|from| match anchor {
            None => false,
            Some(Anchor::At(mark)) => mark < from,
            Some(Anchor::Message(_)) => true,
        });
        if is_out_of_range {
            return None;
        }
        Some(Answer {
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
        &self,
        answers: &BTreeMap<NodeId, Answer<'_>>,
        end_of: impl Fn(&Answer<'_>) -> Option<LogEnd>,
    ) -> Ledger {
        let mut ledger = self.ledger.clone();
        for (node, answer) in answers.iter().filter(|(node, _)| self.is_archive(**node)) {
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
        &self,
        outcomes: BTreeMap<NodeId, Outcome<RangeProof>>,
        (ledger, certain): (&Ledger, &Ledger),
        cx: &Context<'_>,
    ) -> Facts<RangeProof> {
        let providers = outcomes.into_iter().map(|(node, outcome)| {
            let facts = ProviderFacts {
                trust: self.trust.trusted(node),
                connected: self
                    .peers
                    .get(&node)
                    .is_some_and(|peer| peer.is_connected()),
                account: match outcome {
                    Outcome::Drained(_) => ledger.account(node, true),
                    // All that it has announced must be shown, since no proof with it has begun.
                    _ => certain.account(node, false),
                },
                outcome,
                ask_after: None,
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
                state: self.held.summary.state,
                held: Contiguous::Nothing,
            },
            provider_wait: ProviderWait::at(self.completion.waiting_since, cx.now),
        }
    }

    /// The archives that have not answered, and those that the voucher lists (`POL-207`).
    fn away_from(
        &self,
        answers: &BTreeMap<NodeId, Answer<'_>>,
        (ledger, certain): (&Ledger, &Ledger),
        voucher: &RangeProof,
        me: NodeId,
    ) -> Vec<Away> {
        let mut away = self.away_at_voucher(voucher.completeness.away());
        away.remove(&me);
        for node in self.peers_where(|node, _| self.is_archive(node)) {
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
        &self,
        node: NodeId,
        timeline: &Timeline,
        answer: Option<&Answer<'_>>,
        ledger: &Ledger,
        reason: &Reason,
    ) -> DegradedReason {
        let inquiry = timeline.inquiries.get(&node);
        if let Some((_, failure)) = inquiry.and_then(|inquiry| inquiry.failure.as_ref()) {
            return failure.clone();
        }
        if let Some(inability) = self.inability(node, timeline) {
            let reason = inability.to_owned();
            return DegradedReason::Refused { reason };
        }
        if self.timelines.older_releases.contains(&node) && answer.is_none() {
            let reason = "its release cannot send older messages alone; upgrade it".to_owned();
            return DegradedReason::Refused { reason };
        }
        let is_ahead = ledger.account(node, answer.is_some()) == Account::Ahead;
        let ahead = reason::ahead(ledger.lack(node));
        let Some(answer) = answer else {
            let cause = if is_ahead && self.reports_lack() {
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
            (other, _) => return self.degraded_reason(node, other),
        };
        DegradedReason::Cut { reason }
    }
}
