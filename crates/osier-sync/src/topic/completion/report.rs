//! Turns verdicts into events, so that each change is emitted once (`CMP-214`).

use osier_core::{Coverage, NodeId, SessionId, StateHash};
use osier_policy::{Account, AgreementGroup, CutReason, Fallback, Proof, Reason, Verdict, Voucher};
use osier_status::{BehindCause, Convergence, DegradedReason, SyncEvent, Synced};

use crate::{
    context::Context,
    proof::Drained,
    reason,
    topic::{
        authority::roster::RosterAuthority,
        base::Base,
        buckets::RemoteBucket,
        completion::{Completion, Report, behind::Behind, contiguous_upto},
        peers::peer::Peer,
    },
};

impl Completion {
    /// The rest of a chain may have been lost with a sequencer. An archive that says that it has everything holds
    /// what the present one counts.
    pub(crate) fn end_doubt(&self, base: &mut Base) {
        let Some(since) = base
            .authority
            .roster()
            .and_then(RosterAuthority::doubted_since)
        else {
            return;
        };
        let provider = self.complete_by_session();
        let is_settled = provider.is_some_and(|provider| {
            base.authority.is_archive(provider) && base.peers.has_drained_since(provider, since)
        });
        if is_settled && let Some(closed) = base.authority.roster_mut() {
            closed.end_doubt();
        }
    }

    /// Emits the events that lead from the last report to `verdict`.
    ///
    /// `fallback` is what the buckets add to the verdict of the providers. It takes precedence.
    pub(crate) fn report_verdict(
        &mut self,
        base: &mut Base,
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
        let before = self.reported.clone();
        // The new report is computed while the old one and `behind` are still in place, because
        // they decide whether it is news. Its events are emitted last.
        let (reported, events) = match (fallback, verdict) {
            (Some(Fallback::Confirmed(writer)), verdict) => {
                let synced =
                    self.buckets
                        .synced_as_of(base, &self.history, writer, verdict.still_pending());
                report_synced(self, base.commits.held().summary.coverage, synced)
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
                let synced =
                    self.describe_synced(base, by, coverage, &convergence, still_pending, cx);
                self.accept_shared_holes(base, &synced);
                report_synced(self, base.commits.held().summary.coverage, synced)
            }
            (Some(Fallback::Pending(waiting)), _) | (None, Verdict::Pending { waiting, .. }) => {
                (self.while_pending(base, &waiting, cx), Vec::new())
            }
            (None, Verdict::Diverged { camps: groups, .. }) => report_diverged(&before, groups),
            (None, Verdict::Failed { reasons, .. }) => self.report_failed(base, &reasons),
        };
        // Only fresh evidence resolves a suspected loss; a failure does not.
        let behind = if is_settled { self.behind.take() } else { None };
        let withdrawn = withdrawal(&before, &reported);
        if is_synced {
            base.live.on_synced(cx.wall);
        } else if reported == Report::Failed || withdrawn.is_some() {
            base.live.on_away();
        }
        self.reported = reported;
        // `CaughtUp` answers a `Behind` that watchers have seen. `HistorySynced` always follows it,
        // since a topic that is behind has no current report to repeat.
        if is_synced && behind.is_some_and(|behind| behind.reported) {
            self.resync_backoff.caught_up(cx.now);
            let state_hash = base.commits.held().summary.state;
            base.emit(SyncEvent::CaughtUp { state_hash }, cx);
        }
        // Watchers must learn that "synced" has ended before they learn of a failure.
        if let Some(cause) = withdrawn {
            self.withdraw(base, cause, cx);
        }
        for event in events {
            base.emit(event, cx);
        }
    }

    /// Retracts "synced" and asks the providers again.
    fn withdraw(&mut self, base: &mut Base, cause: BehindCause, cx: &mut Context<'_>) {
        // An archive that has announced more entries is the more precise cause, whatever ended the
        // evidence.
        let is_outdone = !self.history.archives_ahead(base).is_empty();
        let cause = if is_outdone {
            BehindCause::Watermark
        } else {
            cause
        };
        self.ask_trusted_again(base, cx);
        let behind = self.behind.get_or_insert(Behind {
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
            base.emit(SyncEvent::Behind { cause, lag_entries }, cx);
        }
    }

    /// Accepts only the holes that the provider shares (`GOS-8`). Gossip may have opened others
    /// since the session, and contiguous history does not advance until those are checked. A replay
    /// node's holes lie below its floor.
    fn accept_shared_holes(&mut self, base: &Base, synced: &Synced) {
        let holes = base.commits.held().holes;
        // A session accounts for holes once, when it first becomes the basis of the report. It says
        // nothing about those that open later.
        if self.current_report_of(synced).is_none() {
            let is_whole = base.commits.is_whole();
            let shared = if is_whole { synced.dangling } else { holes };
            self.holes_accepted = shared.min(holes);
        }
        if holes <= self.holes_accepted {
            // A provider keeps each author's last entry, even below its floor. Nothing lies between the two that it could send.
            let newest = base.commits.newest();
            self.contiguous = contiguous_upto(newest.and(newest.max(synced.coverage.floor())));
        }
    }

    /// Builds the payload of [`SyncEvent::HistorySynced`].
    fn describe_synced(
        &self,
        base: &Base,
        by: Voucher<Drained>,
        coverage: Coverage,
        convergence: &osier_policy::Convergence,
        still_pending: u32,
        cx: &Context<'_>,
    ) -> Synced {
        let held = base.commits.held();
        let mine = held.summary.state;
        // A report without a session means that this node vouches for itself.
        let (provider, session, state_hash, dangling, away) = match by {
            Voucher::Own => (cx.me, None, mine, held.holes, self.history.away(base, &[])),
            Voucher::Provider { node, proof } => {
                let away = self.history.away(base, proof.completeness.away());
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
        let own = base.commits.held().summary.coverage;
        Synced {
            provider,
            session,
            still_pending,
            coverage: std::cmp::max_by_key(own, coverage, Coverage::floor),
            convergence,
            entries: base.commits.entries(),
            state_hash,
            dangling,
            away,
            as_of: None,
        }
    }

    /// What to keep reporting while the verdict is pending.
    fn while_pending(&self, base: &Base, waiting: &[NodeId], cx: &Context<'_>) -> Report {
        match &self.reported {
            // Kept during a resync, for comparison with its result.
            reported @ (Report::Synced(_) | Report::Diverged(_)) if self.is_behind() => {
                reported.clone()
            }
            // Opening another session does not retract valid evidence (`CMP-33`).
            reported @ Report::Synced(synced) if self.is_still_vouched_for(base, synced, cx) => {
                reported.clone()
            }
            // Neither a retry nor a new wait for providers ends a failure (`POL-220`).
            Report::Failed if !self.has_active_provider(base, waiting) => Report::Failed,
            _ => Report::Syncing,
        }
    }

    /// Whether a trusted or awaited provider is answering, or has yet to be tried.
    fn has_active_provider(&self, base: &Base, waiting: &[NodeId]) -> bool {
        if base.authority.is_superseded() {
            return false;
        }
        let has_open_bucket =
            |node: &NodeId| self.buckets.get(*node).is_some_and(RemoteBucket::is_open);
        waiting.iter().any(has_open_bucket)
            || base.peers.iter().any(|(node, peer)| {
                let counts = base.authority.trusts(*node) || waiting.contains(node);
                counts && peer.is_connected() && peer.reported_outcome().is_open()
            })
    }

    /// Whether the evidence behind `synced` is still valid. A node's claim about itself holds while
    /// it has lost nothing and no archive has gone out of reach unseen.
    fn is_still_vouched_for(&self, base: &Base, synced: &Synced, cx: &Context<'_>) -> bool {
        // A report "as of" a time rests on a bucket, which needs no connection.
        if synced.as_of.is_some() {
            return self
                .buckets
                .valid_marker(base, &self.history, synced.provider)
                .is_some();
        }
        let is_incomplete = || !base.commits.is_whole() || self.lacks_announced(base, cx);
        if base.authority.is_superseded() || synced.coverage.is_complete() && is_incomplete() {
            return false;
        }
        let Some(session) = synced.session else {
            let is_missed = |node, peer: &Peer| {
                !peer.is_connected() && self.history.account(base, node) == Account::Open
            };
            return self.history.is_own_evidence(base) && base.peers.matching(is_missed).is_empty();
        };
        // The evidence must be from the very session that was reported, and counts only while its
        // provider is connected and trusted (`CMP-33`).
        base.peers
            .get(&synced.provider)
            .filter(|peer| peer.is_connected() && base.authority.trusts(synced.provider))
            .and_then(|peer| peer.proof())
            .is_some_and(|proof| proof.session() == session)
    }

    /// Whether an announcement has stayed uncovered for too long. An archive with fewer entries may
    /// have nothing new, so the session with it gets to show that.
    fn lacks_announced(&self, base: &Base, cx: &Context<'_>) -> bool {
        if self.settles_until > Some(cx.now) {
            return false;
        }
        self.history.archives_ahead(base).into_iter().any(|node| {
            let peer = base.peers.get(&node);
            let is_syncing = peer.is_some_and(|peer| peer.is_reached() && peer.outcome().is_open());
            !is_syncing || self.history.ledger().announced(node) > base.commits.entries()
        })
    }

    fn report_failed(&self, base: &Base, reasons: &[(NodeId, Reason)]) -> (Report, Vec<SyncEvent>) {
        // A failure is reported once, even if the reasons change with later retries.
        if self.is_failed() {
            return (Report::Failed, Vec::new());
        }
        let local_fault = base.commits.local_fault().map(|cause| {
            (
                base.me,
                DegradedReason::LocalDisk {
                    cause: cause.to_owned(),
                },
            )
        });
        let reasons = reasons
            .iter()
            .map(|(node, reason)| (*node, self.degraded_reason(base, *node, reason)))
            .chain(self.buckets.failures(base, &self.history))
            .chain(local_fault)
            .collect();
        (
            Report::Failed,
            vec![SyncEvent::HistorySyncFailed { reasons }],
        )
    }

    pub(crate) fn degraded_reason(
        &self,
        base: &Base,
        node: NodeId,
        reason: &Reason,
    ) -> DegradedReason {
        let lost = |cause: &str| DegradedReason::ProviderLost {
            cause: cause.to_owned(),
        };
        let cut = |reason| DegradedReason::Cut { reason };
        let failed = |reason: &str| DegradedReason::Failed {
            reason: reason.to_owned(),
        };
        match reason {
            _ if base.authority.is_superseded() => failed(reason::SUPERSEDED),
            _ if base.refuses_cache(node) => DegradedReason::Refused {
                reason: reason::NO_CACHE.to_owned(),
            },
            Reason::NotConnected | Reason::Lost
                if self.history.account(base, node) == Account::Ahead && base.reports_lack() =>
            {
                let ahead = reason::ahead(self.history.ledger().lack(node));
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
            Reason::Incomplete => cut(self.caveat(base, node).unwrap_or_default()),
            Reason::TooShallow { floor } => cut(format!(
                "its history begins at {}",
                reason::time(floor.time)
            )),
            Reason::NotEnough => failed("too few providers agree to satisfy the completion rule"),
            Reason::RoleNotCounted => failed("the completion rule does not count its role"),
        }
    }

    /// Why an archive cannot confirm the whole history, if it is incomplete or away.
    pub(crate) fn caveat(&self, base: &Base, node: NodeId) -> Option<String> {
        let peer = base.peers.get(&node)?;
        if !base.authority.is_archive(node) {
            return None;
        }
        let is_waited_for = peer.is_connected() && peer.reported_outcome().is_open();
        match (self.history.account(base, node), peer.proof()) {
            // A cache is meant to lack entries.
            (Account::Ahead, _) if !base.mode.expects_everything() && !base.commits.is_whole() => {
                None
            }
            (Account::Ahead, _) if !is_waited_for => {
                Some(reason::ahead(self.history.ledger().lack(node)))
            }
            (Account::Open, Some(_)) => Some(
                "it may have lost entries, and no archive knows how many it had before".to_owned(),
            ),
            (_, Some(proof)) => reason::incomplete(proof),
            (_, None) if peer.is_connected() || !self.history.has_everything(base) => None,
            (Account::Settled, None) => self.history.ledger().since(node).map(reason::away),
            (_, None) => Some("it may hold entries that this node has not seen".to_owned()),
        }
    }

    /// Emits [`SyncEvent::HistorySyncDegraded`], for trusted providers only.
    pub(crate) fn report_degraded(
        &self,
        base: &Base,
        provider: NodeId,
        session: Option<SessionId>,
        mut reason: DegradedReason,
        cx: &mut Context<'_>,
    ) {
        if base.is_stopping() || !base.authority.trusts(provider) {
            return;
        }
        if base.refuses_cache(provider) {
            reason = DegradedReason::Refused {
                reason: reason::NO_CACHE.to_owned(),
            };
        }
        let still_pending = osier_policy::still_pending(&self.facts(base, cx.now));
        let degraded = SyncEvent::HistorySyncDegraded {
            provider,
            session,
            reason,
            still_pending,
        };
        base.emit(degraded, cx);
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

pub(crate) fn groups_as_pairs(groups: Vec<AgreementGroup>) -> Vec<(StateHash, Vec<NodeId>)> {
    let pairs = groups.into_iter().map(|group| (group.state, group.members));
    pairs.collect()
}
