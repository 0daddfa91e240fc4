//! Evaluates completion, reports it to watchers, and opens the sessions that it still needs.
//!
//! The verdict is a pure function of the facts. This module remembers the last report, so that each
//! change is emitted once (`CMP-214`).
//!
//! | module | what it decides |
//! | --- | --- |
//! | `completeness` | whether this node itself has the whole history, and what it tells others |
//! | `checkpoint` | which checkpoints to sign and pass on, and what those of others mean |
//! | `covering` | which checkpoints this node holds in full, and when to store the ledger |
//! | `runs` | whom to ask about runs that no checkpoint lists |
//! | `text` | whom to ask for text that arrived missing |
//! | `recovery` | what to do after this node has lost entries |
//! | `status` | the state of a topic at one moment |
//! | `next_step` | how far the history is proven, and what a person can do to complete it |

pub(crate) mod checkpoint;
pub(crate) mod completeness;
pub(crate) mod covering;
pub(crate) mod next_step;
pub(crate) mod recovery;
pub(crate) mod runs;
pub(crate) mod status;
pub(crate) mod text;

use std::collections::BTreeMap;

use osier_core::{Coverage, Instant, NodeId, StateHash};
use osier_policy::{
    Account, AgreementGroup, Contiguous, CutReason, Facts, Failure, Fallback, LocalFacts, Outcome,
    Proof, ProviderFacts, ProviderWait, Reason, Verdict, Voucher, next_to_ask, no_provider_at,
    verdict, wake_at,
};
use osier_status::{
    BehindCause, BehindState, Convergence, DegradedReason, SyncEvent, Synced, TopicPhase,
};

use super::{Topic, bucket::RemoteBucket, contiguous};
use crate::{
    context::Context,
    limit,
    proof::{Drained, align_pruned},
    reason,
    schedule::TopicTimer,
    topic::peers::{
        behind::{Behind, ResyncBackoff},
        peer::Peer,
    },
};

/// The last verdict reported to watchers.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Report {
    /// None yet, or it was withdrawn.
    Syncing,
    Synced(Synced),
    Diverged(Vec<AgreementGroup>),
    Failed,
}

#[derive(Debug)]
pub(super) struct Completion {
    reported: Report,
    pub(super) behind: Option<Behind>,
    /// The latest sign of loss. Sessions that started earlier prove nothing.
    pub(super) last_loss: Option<Instant>,
    /// How far history was contiguous before the current sessions.
    contiguous: Contiguous,
    /// When the topic opened, or its last trusted provider left (`POL-214`).
    pub(super) waiting_since: Instant,
    /// Whether a trusted provider can be reached.
    pub(super) has_provider: bool,
    /// How many holes are explained by a session or have already caused a resync.
    pub(super) holes_accepted: u64,
    pub(super) resync_backoff: ResyncBackoff,
    /// Until when "complete" outlasts an announcement that is not covered yet.
    settles_until: Option<Instant>,
}

impl Completion {
    /// Accepts existing holes, since the sessions at startup will examine them.
    pub(super) fn new(held: Contiguous, holes: u64, opened: Instant) -> Self {
        Self {
            reported: Report::Syncing,
            behind: None,
            last_loss: None,
            contiguous: held,
            waiting_since: opened,
            has_provider: false,
            holes_accepted: holes,
            resync_backoff: ResyncBackoff::default(),
            settles_until: None,
        }
    }

    pub(super) fn is_synced(&self) -> bool {
        self.synced().is_some()
    }

    /// Whether the history is complete now, and not only as of a checkpoint.
    pub(super) fn is_complete(&self) -> bool {
        self.synced()
            .is_some_and(|synced| synced.coverage.is_complete() && synced.as_of.is_none())
    }

    /// The provider, if the history is complete now because of a session with it.
    pub(super) fn complete_by_session(&self) -> Option<NodeId> {
        let synced = self.synced().filter(|synced| synced.session.is_some())?;
        self.is_complete().then_some(synced.provider)
    }

    pub(super) fn is_failed(&self) -> bool {
        self.reported == Report::Failed
    }

    pub(super) fn is_behind(&self) -> bool {
        self.behind.is_some()
    }

    pub(super) fn behind_state(&self, now: Instant) -> Option<BehindState> {
        let behind = self.behind.as_ref()?;
        Some(BehindState {
            cause: behind.cause,
            lag_entries: behind.lag_entries,
            age_ms: now.since(behind.since).as_millis(),
        })
    }

    /// Whether a disagreement blocks the completion rule.
    pub(super) fn is_diverged(&self) -> bool {
        matches!(self.reported, Report::Diverged(_))
    }

    /// Whether providers disagree, even if the rule is satisfied.
    pub(super) fn is_disputed(&self) -> bool {
        match &self.reported {
            Report::Synced(synced) => synced.convergence == Convergence::Diverged,
            Report::Diverged(_) => true,
            Report::Syncing | Report::Failed => false,
        }
    }

    /// The groups of providers that disagree, if that blocks the completion rule.
    pub(super) fn agreement_groups(&self) -> Vec<(StateHash, Vec<NodeId>)> {
        match &self.reported {
            Report::Diverged(groups) => groups_as_pairs(groups.clone()),
            _ => Vec::new(),
        }
    }

    pub(super) fn phase(&self) -> TopicPhase {
        match &self.reported {
            Report::Failed => TopicPhase::Failed,
            _ if self.behind.as_ref().is_some_and(|behind| behind.reported) => TopicPhase::Behind,
            Report::Syncing => TopicPhase::Syncing,
            Report::Synced(_) => TopicPhase::Synced,
            Report::Diverged(_) => TopicPhase::Diverged,
        }
    }

    pub(super) fn synced(&self) -> Option<&Synced> {
        match &self.reported {
            Report::Synced(synced) if self.behind.is_none() => Some(synced),
            _ => None,
        }
    }

    /// The current report, if it rests on the same session as `new`.
    fn current_report_of(&self, new: &Synced) -> Option<&Synced> {
        self.synced()
            .filter(|old| (old.provider, old.session) == (new.provider, new.session))
    }
}

impl Topic {
    /// Collects the policy's input.
    pub(super) fn facts(&self, me: NodeId, now: Instant) -> Facts<Drained> {
        let is_superseded = self.is_superseded();
        // Every trusted node has a record, and none is evicted.
        let peers = self.peers.iter().filter(|(node, _)| **node != me);
        let providers = peers.map(|(node, peer)| {
            let facts = ProviderFacts {
                trust: self.trust.trusted(*node),
                connected: peer.is_connected() && !self.refuses_cache(*node) && !is_superseded,
                outcome: peer.outcome.clone(),
                ask_after: peer.retry_at,
                account: self.account(*node),
                may_be_ahead: peer.may_be_ahead,
            };
            (*node, facts)
        });
        let mut providers: BTreeMap<_, _> = providers.collect();
        align_pruned(
            providers
                .values_mut()
                .filter_map(|provider| match &mut provider.outcome {
                    Outcome::Drained(proof) if provider.trust.is_some() => Some(proof),
                    _ => None,
                }),
        );
        Facts {
            providers,
            me: LocalFacts {
                has_everything: self.is_own_evidence(me),
                account: self.account(me),
                is_checking_bucket: self.own_bucket.check.is_some(),
                is_behind: self.completion.is_behind(),
                state: self.held.summary.state,
                held: self.contiguous(),
            },
            // Failure would be premature while a lookup or an answer may be about to cover an announcement.
            provider_wait: if self.cover_awaited_until() > Some(now) {
                ProviderWait::Ongoing
            } else {
                ProviderWait::at(self.completion.waiting_since, now)
            },
        }
    }

    fn cover_awaited_until(&self) -> Option<Instant> {
        let answers = self.run_questions.awaited_until();
        self.inspections.awaited_until().max(answers)
    }

    /// How far history was contiguous. Entries that this node has pruned do not count as a gap.
    fn contiguous(&self) -> Contiguous {
        match (self.completion.contiguous, self.held.summary.coverage) {
            (Contiguous::UpTo(place), Coverage::From { floor }) => {
                Contiguous::UpTo(place.max(floor))
            }
            (held, _) => held,
        }
    }

    /// Computes the verdict, reports any change, and opens the sessions that are still needed.
    pub(super) fn evaluate_completion(&mut self, cx: &mut Context<'_>) {
        // These steps can change the facts, so they run before the facts are collected.
        self.update_provider_wait(cx.now);
        self.dial_lost(cx);
        self.time_out_writers(cx);
        self.ask_members(cx);
        self.ask_about_runs(cx);
        self.update_recovery(cx);
        self.let_announcements_settle(cx);
        let facts = self.facts(cx.me, cx.now);
        let verdict = verdict(self.rule, &facts);
        // Buckets are a fallback for providers that cannot confirm the history. The exception is
        // this node's own bucket: if it is ahead, it holds entries that this node has lost.
        if self.is_conclusive(&verdict) && !self.own_bucket.is_ahead {
            self.reset_buckets(cx);
        } else {
            self.read_buckets(cx);
        }
        let fallback = self.fallback(&facts, &verdict, cx.me);
        let was_complete = self.completion.is_complete();
        let was_stuck = self.is_stuck();
        if self.refusal.is_some() {
            let failed = Verdict::Failed {
                failure: Failure::Exhausted,
                reasons: Vec::new(),
                still_pending: verdict.still_pending(),
            };
            self.report_verdict(failed, None, cx);
        } else {
            self.report_verdict(verdict, fallback, cx);
        }
        self.end_doubt();
        if !was_complete && self.completion.is_complete() && self.vouches_for_itself(cx.me) {
            // Clients that found this archive incomplete ask again when they hear its watermark.
            self.reset_trickle(cx);
        }
        // An archive that is stuck has more members to ask than the call above knew of, and looks harder.
        if !was_stuck && self.is_stuck() {
            self.ask_members(cx);
            self.inspections.repeat();
            self.inspect(cx);
        }
        self.schedule_comparisons(cx);
        self.open_planned_sessions(cx);
    }

    /// Gives a new announcement time to be covered, and the archives time to answer if it is not.
    fn let_announcements_settle(&mut self, cx: &Context<'_>) {
        if self.archives_ahead(cx.me).is_empty() {
            self.completion.settles_until = None;
        } else if self.completion.settles_until.is_none() && self.completion.is_complete() {
            self.completion.settles_until = Some(cx.now.after(limit::ANNOUNCEMENT_SETTLE));
            self.completion.waiting_since = cx.now;
        }
    }

    /// Restarts the wait for a provider when the last trusted one leaves.
    fn update_provider_wait(&mut self, now: Instant) {
        let mut peers = self.peers.iter();
        let has_provider = !self.is_superseded()
            && peers.any(|(node, peer)| peer.is_connected() && self.trusts(*node));
        // A watcher that was told "behind" is already waiting, and one wait must not follow another.
        let behind = self.completion.behind.as_ref();
        let is_awaited = behind.is_some_and(|behind| behind.reported && behind.since < now)
            && now < no_provider_at(self.completion.waiting_since);
        if self.completion.has_provider && !has_provider && !is_awaited {
            self.completion.waiting_since = now;
        }
        self.completion.has_provider = has_provider;
    }

    /// Opens the sessions that the policy plans, and sets the timer for its next deadline.
    fn open_planned_sessions(&mut self, cx: &mut Context<'_>) {
        // Reporting the verdict may have reset the outcomes of providers, so the facts are
        // collected again.
        let facts = self.facts(cx.me, cx.now);
        let room = limit::SESSIONS_ASKED_PER_TOPIC_MAX;
        for node in next_to_ask(self.rule, &facts, cx.now, room) {
            let peer = self.peers.get(&node);
            if peer.is_some_and(|peer| peer.may_ask(cx.now)) && !self.is_serving_untrusted(node) {
                self.open_session(node, false, cx);
            }
        }
        // Time alone can change the verdict, so evaluate again at the earliest deadline.
        let deadlines = [
            Some(no_provider_at(self.completion.waiting_since)),
            self.completion.settles_until,
            self.cover_awaited_until(),
            wake_at(&self.facts(cx.me, cx.now), cx.now),
        ];
        if let Some(at) = deadlines
            .into_iter()
            .flatten()
            .filter(|at| *at > cx.now)
            .min()
        {
            cx.wake_at(TopicTimer::Evaluate, at);
        }
    }

    /// Emits the events that lead from the last report to `verdict`.
    ///
    /// `fallback` is what the buckets add to the verdict of the providers. It takes precedence.
    fn report_verdict(
        &mut self,
        verdict: Verdict<Drained>,
        fallback: Option<Fallback>,
        cx: &mut Context<'_>,
    ) {
        let is_synced = matches!(
            (&fallback, &verdict),
            (Some(Fallback::Confirmed(_)), _) | (None, Verdict::Synced { .. })
        );
        // A disagreement rests on fresh evidence too, although it does not make the topic synced.
        let is_settled = is_synced || matches!(verdict, Verdict::Diverged { .. });
        let before = self.completion.reported.clone();
        // The new report is computed while the old one and `behind` are still in place, because
        // they decide whether it is news. Its events are emitted last.
        let (reported, events) = match (fallback, verdict) {
            (Some(Fallback::Confirmed(writer)), verdict) => {
                let synced = self.synced_as_of(writer, verdict.still_pending(), cx.me);
                report_synced(&self.completion, self.held.summary.coverage, synced)
            }
            (
                None,
                Verdict::Synced {
                    by,
                    coverage,
                    convergence,
                    still_pending,
                },
            ) => {
                let synced = self.synced(by, coverage, &convergence, still_pending, cx);
                self.accept_shared_holes(&synced);
                report_synced(&self.completion, self.held.summary.coverage, synced)
            }
            (Some(Fallback::Pending(waiting)), _) | (None, Verdict::Pending { waiting, .. }) => {
                (self.while_pending(&waiting, cx), Vec::new())
            }
            (None, Verdict::Diverged { camps: groups, .. }) => report_diverged(&before, groups),
            (None, Verdict::Failed { reasons, .. }) => self.report_failed(&reasons, cx.me),
        };
        // Only fresh evidence resolves a suspected loss; a failure does not.
        let behind = if is_settled {
            self.completion.behind.take()
        } else {
            None
        };
        let withdrawn = withdrawal(&before, &reported);
        if is_synced {
            self.live.on_synced(cx.wall);
        } else if reported == Report::Failed || withdrawn.is_some() {
            self.live.on_away();
        }
        self.completion.reported = reported;
        // `CaughtUp` answers a `Behind` that watchers have seen. `HistorySynced` always follows it,
        // since a topic that is behind has no current report to repeat.
        if is_synced && behind.is_some_and(|behind| behind.reported) {
            self.completion.resync_backoff.caught_up(cx.now);
            let state_hash = self.held.summary.state;
            self.emit(SyncEvent::CaughtUp { state_hash }, cx);
        }
        // Watchers must learn that "synced" has ended before they learn of a failure.
        if let Some(cause) = withdrawn {
            self.withdraw(cause, cx);
        }
        for event in events {
            self.emit(event, cx);
        }
    }

    /// Retracts "synced" and asks the providers again.
    fn withdraw(&mut self, cause: BehindCause, cx: &mut Context<'_>) {
        // An archive that has announced more entries is the more precise cause, whatever ended the
        // evidence.
        let is_outdone = !self.archives_ahead(cx.me).is_empty();
        let cause = if is_outdone {
            BehindCause::Watermark
        } else {
            cause
        };
        self.ask_trusted_again(cx);
        let behind = self.completion.behind.get_or_insert(Behind {
            since: cx.now,
            reported: false,
            cause,
            lag_entries: 0,
        });
        // One `Behind` is enough until the topic has caught up.
        if !behind.reported {
            behind.reported = true;
            // The reported age starts with the event.
            behind.since = cx.now;
            let lag_entries = 0;
            self.emit(SyncEvent::Behind { cause, lag_entries }, cx);
        }
    }

    /// Accepts only the holes that the provider shares (`GOS-8`). Gossip may have opened others
    /// since the session, and contiguous history does not advance until those are checked. A replay
    /// node's holes lie below its floor.
    fn accept_shared_holes(&mut self, synced: &Synced) {
        let holes = self.held.holes;
        // A session accounts for holes once, when it first becomes the basis of the report. It says
        // nothing about those that open later.
        if self.completion.current_report_of(synced).is_none() {
            let is_whole = self.held.summary.coverage.is_complete();
            let shared = if is_whole { synced.dangling } else { holes };
            self.completion.holes_accepted = shared.min(holes);
        }
        if holes <= self.completion.holes_accepted {
            self.completion.contiguous = contiguous(self.newest);
        }
    }

    /// Builds the payload of [`SyncEvent::HistorySynced`].
    fn synced(
        &self,
        by: Voucher<Drained>,
        coverage: Coverage,
        convergence: &osier_policy::Convergence,
        still_pending: u32,
        cx: &Context<'_>,
    ) -> Synced {
        let held = &self.held;
        let mine = held.summary.state;
        // A report without a session means that this node vouches for itself.
        let (provider, session, state_hash, dangling, away) = match by {
            Voucher::Own => (cx.me, None, mine, held.holes, self.away(&[])),
            Voucher::Provider { node, proof } => {
                let away = self.away(proof.completeness.away());
                let dangling = proof.evidence.dangling();
                (node, Some(proof.session()), proof.state(), dangling, away)
            }
        };
        // The policy compares providers with each other; watchers also need the local state.
        let convergence = match convergence {
            osier_policy::Convergence::Diverged { .. } => Convergence::Diverged,
            _ if session.is_some() && state_hash != mine => Convergence::Unverified,
            osier_policy::Convergence::Converged { with } => Convergence::Converged { with: *with },
            osier_policy::Convergence::Unverified if session.is_some() => {
                Convergence::Converged { with: 1 }
            }
            osier_policy::Convergence::Unverified => Convergence::Unverified,
        };

        // Never report more than the local store covers (`CMP-213`).
        let own = self.held.summary.coverage;
        Synced {
            provider,
            session,
            still_pending,
            coverage: std::cmp::max_by_key(own, coverage, Coverage::floor),
            convergence,
            entries: self.held.summary.set.count(),
            state_hash,
            dangling,
            away,
            as_of: None,
        }
    }

    /// What to keep reporting while the verdict is pending.
    fn while_pending(&self, waiting: &[NodeId], cx: &Context<'_>) -> Report {
        match &self.completion.reported {
            // Kept during a resync, for comparison with its result.
            reported @ (Report::Synced(_) | Report::Diverged(_)) if self.completion.is_behind() => {
                reported.clone()
            }
            // Opening another session does not retract valid evidence (`CMP-33`).
            reported @ Report::Synced(synced) if self.is_still_vouched_for(synced, cx) => {
                reported.clone()
            }
            // Neither a retry nor a new wait for providers ends a failure (`POL-220`).
            Report::Failed if !self.has_active_provider(waiting) => Report::Failed,
            _ => Report::Syncing,
        }
    }

    /// Whether a trusted or awaited provider is answering, or has yet to be tried.
    fn has_active_provider(&self, waiting: &[NodeId]) -> bool {
        if self.is_superseded() {
            return false;
        }
        let has_open_bucket = |node| self.buckets.get(node).is_some_and(RemoteBucket::is_open);
        waiting.iter().any(has_open_bucket)
            || self.peers.iter().any(|(node, peer)| {
                let counts = self.trusts(*node) || waiting.contains(node);
                counts && peer.is_connected() && peer.reported_outcome().is_open()
            })
    }

    /// Whether the evidence behind `synced` is still valid. A node's claim about itself holds while
    /// it has lost nothing and no archive has gone out of reach unseen.
    fn is_still_vouched_for(&self, synced: &Synced, cx: &Context<'_>) -> bool {
        // A report "as of" a time rests on a bucket, which needs no connection.
        if synced.as_of.is_some() {
            return self.valid_marker(synced.provider, cx.me).is_some();
        }
        if self.is_superseded() || synced.coverage.is_complete() && self.lacks_announced(cx) {
            return false;
        }
        let Some(session) = synced.session else {
            let is_missed =
                |node, peer: &Peer| !peer.is_connected() && self.account(node) == Account::Open;
            return self.is_own_evidence(cx.me) && self.peers_where(is_missed).is_empty();
        };
        // The evidence must be from the very session that was reported, and counts only while its
        // provider is connected and trusted (`CMP-33`).
        self.peers
            .get(&synced.provider)
            .filter(|peer| peer.is_connected() && self.trusts(synced.provider))
            .and_then(|peer| peer.proof())
            .is_some_and(|proof| proof.session() == session)
    }

    /// Whether an announcement has stayed uncovered for too long. An archive with fewer entries may
    /// have nothing new, so the session with it gets to show that.
    fn lacks_announced(&self, cx: &Context<'_>) -> bool {
        if self.completion.settles_until > Some(cx.now) {
            return false;
        }
        self.archives_ahead(cx.me).into_iter().any(|node| {
            let peer = self.peers.get(&node);
            let is_syncing = peer.is_some_and(|peer| peer.is_reached() && peer.outcome.is_open());
            !is_syncing || self.ledger.announced(node) > self.held.summary.set.count()
        })
    }

    fn report_failed(&self, reasons: &[(NodeId, Reason)], me: NodeId) -> (Report, Vec<SyncEvent>) {
        // A failure is reported once, even if the reasons change with later retries.
        if self.completion.is_failed() {
            return (Report::Failed, Vec::new());
        }
        let refusal = self.refusal.as_ref().map(|refusal| {
            (
                me,
                DegradedReason::LocalDisk {
                    cause: refusal.cause.clone(),
                },
            )
        });
        let reasons = reasons
            .iter()
            .map(|(node, reason)| (*node, self.degraded_reason(*node, reason)))
            .chain(self.bucket_failures(me))
            .chain(refusal)
            .collect();
        (
            Report::Failed,
            vec![SyncEvent::HistorySyncFailed { reasons }],
        )
    }

    pub(super) fn degraded_reason(&self, node: NodeId, reason: &Reason) -> DegradedReason {
        let lost = |cause: &str| DegradedReason::ProviderLost {
            cause: cause.to_owned(),
        };
        let cut = |reason| DegradedReason::Cut { reason };
        let failed = |reason: &str| DegradedReason::Failed {
            reason: reason.to_owned(),
        };
        match reason {
            _ if self.is_superseded() => failed(reason::SUPERSEDED),
            _ if self.refuses_cache(node) => DegradedReason::Refused {
                reason: reason::NO_CACHE.to_owned(),
            },
            Reason::NotConnected | Reason::Lost
                if self.account(node) == Account::Ahead && self.reports_lack() =>
            {
                let ahead = reason::ahead(self.ledger.lack(node));
                lost(&format!("it is not connected; {ahead}"))
            }
            Reason::Outdone => {
                cut("it lacks entries that another archive has announced".to_owned())
            }
            Reason::NotConnected => lost("it is not connected"),
            Reason::Lost => lost("the connection was lost"),
            Reason::Silent { .. } => DegradedReason::Timeout,
            Reason::Cut(CutReason::Disk) => DegradedReason::LocalDisk {
                cause: reason::cut(CutReason::Disk),
            },
            Reason::Cut(reason) => cut(reason::cut(*reason)),
            Reason::Refused { reason, .. } => DegradedReason::Refused {
                reason: reason::refused(*reason).to_owned(),
            },
            Reason::Incomplete => cut(self.caveat(node).unwrap_or_default()),
            Reason::TooShallow { floor } => cut(format!(
                "its history begins at {}",
                reason::time(floor.time)
            )),
            Reason::NotEnough => failed("too few providers agree to satisfy the completion rule"),
            Reason::RoleNotCounted => failed("the completion rule does not count its role"),
        }
    }
}

/// Returns the cause if this transition retracts "synced".
fn withdrawal(before: &Report, now: &Report) -> Option<BehindCause> {
    match (before, now) {
        // Evidence from a session ends with its provider's link. A node that vouched for itself
        // stops doing so when another archive may hold more.
        (Report::Synced(synced), Report::Syncing | Report::Failed) => match synced.session {
            Some(_) => Some(BehindCause::LinkLost),
            None => Some(BehindCause::NewProvider),
        },
        _ => None,
    }
}

/// Reports "synced", unless that would repeat the current report (`CMP-213`, `CMP-214`). `own` is
/// the local coverage.
fn report_synced(completion: &Completion, own: Coverage, new: Synced) -> (Report, Vec<SyncEvent>) {
    // A replay node's floor rises constantly, which is not news.
    let by_own_floor = new.coverage == own && !own.is_complete();
    // Entry counts, state hashes and times move with every write and checkpoint, so they are not
    // compared. The stored report is still replaced, which keeps the status current.
    let is_repeat = completion.current_report_of(&new).is_some_and(|old| {
        let has_same_coverage =
            old.coverage == new.coverage || by_own_floor && !old.coverage.is_complete();
        let old_away = old.away.iter().map(|away| away.node);
        let new_away = new.away.iter().map(|away| away.node);
        has_same_coverage
            && old.convergence == new.convergence
            && old.as_of.is_some() == new.as_of.is_some()
            && old_away.eq(new_away)
    });
    let mut events = Vec::new();
    if !is_repeat {
        // When our own floor is the limit, a deeper provider would not help.
        if !new.coverage.is_complete() && !by_own_floor {
            let provider = new.provider;
            let coverage = new.coverage;
            events.push(SyncEvent::HistoryTruncated { provider, coverage });
        }
        events.push(SyncEvent::HistorySynced(new.clone()));
    }
    (Report::Synced(new), events)
}

fn report_diverged(reported: &Report, groups: Vec<AgreementGroup>) -> (Report, Vec<SyncEvent>) {
    let new = Report::Diverged(groups.clone());
    if *reported == new {
        return (new, Vec::new());
    }
    let camps = groups_as_pairs(groups);
    (new, vec![SyncEvent::Diverged { camps }])
}

pub(super) fn groups_as_pairs(groups: Vec<AgreementGroup>) -> Vec<(StateHash, Vec<NodeId>)> {
    let pairs = groups.into_iter().map(|group| (group.state, group.members));
    pairs.collect()
}
