//! Whether the topic is complete, and what watchers were last told of that.
//!
//! The verdict is a pure function of [`Completion::facts`]. After a sign of loss, a session that began earlier leaves no
//! evidence (`CMP-216`), and `ask_trusted_again` voids what the trusted providers have left. The parts above borrow the history
//! and the buckets through this one.

mod behind;
mod bucket;
pub(super) mod checkpoint;
mod completeness;
mod recovery;
pub(super) mod report;
mod resync;
mod runs;
mod stored;

use std::collections::BTreeMap;

use osier_core::{Coverage, Instant, NodeId, OrderKey, StateHash};
use osier_policy::{
    AgreementGroup, Contiguous, Facts, LocalFacts, Outcome, ProviderFacts, ProviderWait,
    no_provider_at,
};
use osier_session::Summary;
use osier_status::{BehindState, Convergence, Synced, TopicPhase};

use crate::{
    context::Context,
    input::PruneReport,
    limit,
    proof::{Drained, align_pruned},
    topic::{
        base::Base,
        buckets::Buckets,
        completion::{
            behind::{Behind, ResyncBackoff},
            report::groups_as_pairs,
            runs::RunQuestions,
        },
        history::History,
    },
};

#[derive(Debug)]
pub(crate) struct Completion {
    pub(super) history: History,
    pub(super) buckets: Buckets,
    run_questions: RunQuestions,
    reported: Report,
    behind: Option<Behind>,
    /// The latest sign of loss. Sessions that started earlier prove nothing.
    last_loss: Option<Instant>,
    /// When another archive last came back with a new store, and so perhaps without some entries.
    archive_renewed: Option<Instant>,
    /// How far history was contiguous before the current sessions.
    contiguous: Contiguous,
    /// When the topic opened, or its last trusted provider left (`POL-214`).
    waiting_since: Instant,
    /// Whether a trusted provider can be reached.
    has_provider: bool,
    /// How many holes are explained by a session or have already caused a resync.
    holes_accepted: u64,
    resync_backoff: ResyncBackoff,
    /// Until when "complete" outlasts an announcement that is not covered yet.
    settles_until: Option<Instant>,
}

/// The last verdict reported to watchers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Report {
    /// None yet, or it was withdrawn.
    Syncing,
    Synced(Synced),
    Diverged(Vec<AgreementGroup>),
    Failed,
}

impl Completion {
    /// Accepts existing holes, since the sessions at startup will examine them.
    pub(crate) fn new(base: &Base, history: History, opened: Instant) -> Self {
        Self {
            history,
            buckets: Buckets::default(),
            run_questions: RunQuestions::default(),
            reported: Report::Syncing,
            behind: None,
            last_loss: None,
            archive_renewed: None,
            contiguous: contiguous_upto(base.commits.newest()),
            waiting_since: opened,
            has_provider: false,
            holes_accepted: base.commits.held().holes,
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
    fn complete_by_session(&self) -> Option<NodeId> {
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
    fn is_diverged(&self) -> bool {
        matches!(self.reported, Report::Diverged(_))
    }

    /// Whether providers disagree, even if the rule is satisfied.
    fn is_disputed(&self) -> bool {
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

    /// Collects the policy's input.
    pub(super) fn facts(&self, base: &Base, now: Instant) -> Facts<Drained> {
        let is_superseded = base.authority.is_superseded();
        // Every trusted node has a record, and none is evicted.
        let peers = base.peers.iter().filter(|(node, _)| **node != base.me);
        let providers = peers.map(|(node, peer)| {
            let facts = ProviderFacts {
                trust: base.authority.trust().trusted(*node),
                connected: peer.is_connected() && !base.refuses_cache(*node) && !is_superseded,
                outcome: peer.outcome().clone(),
                ask_after: peer.retry_at(),
                account: self.history.account(base, *node),
                absence: self.history.ledger().absence(*node),
                may_be_ahead: peer.may_be_ahead(),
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
                has_everything: self.history.is_own_evidence(base),
                account: self.history.account(base, base.me),
                is_checking_bucket: self.history.own_bucket().check().is_some(),
                is_behind: self.is_behind(),
                state: base.commits.held().summary.state,
                held: self.contiguous(base),
            },
            // Failure would be premature while a lookup or an answer may be about to cover an announcement.
            provider_wait: if self.cover_awaited_until() > Some(now) {
                ProviderWait::Ongoing
            } else {
                ProviderWait::at(self.waiting_since, now)
            },
        }
    }

    pub(super) fn cover_awaited_until(&self) -> Option<Instant> {
        let answers = self.run_questions.awaited_until();
        self.history.inspections().awaited_until().max(answers)
    }

    /// How far history was contiguous. Entries that this node has pruned do not count as a gap.
    fn contiguous(&self, base: &Base) -> Contiguous {
        match (self.contiguous, base.commits.held().summary.coverage) {
            (Contiguous::UpTo(place), Coverage::From { floor }) => {
                Contiguous::UpTo(place.max(floor))
            }
            (held, _) => held,
        }
    }

    /// Gives a new announcement time to be covered, and the archives time to answer if it is not.
    pub(super) fn let_announcements_settle(&mut self, base: &Base, cx: &Context<'_>) {
        if self.history.archives_ahead(base).is_empty() {
            self.settles_until = None;
        } else if self.settles_until.is_none() && self.is_complete() {
            self.settles_until = Some(cx.now.after(limit::ANNOUNCEMENT_SETTLE));
            self.waiting_since = cx.now;
        }
    }

    /// Restarts the wait for a provider when the last trusted one leaves.
    pub(super) fn update_provider_wait(&mut self, base: &Base, now: Instant) {
        let mut peers = base.peers.iter();
        let has_provider = !base.authority.is_superseded()
            && peers.any(|(node, peer)| peer.is_connected() && base.authority.trusts(*node));
        // A watcher that was told "behind" is already waiting, and one wait must not follow another.
        let behind = self.behind.as_ref();
        let is_awaited = behind.is_some_and(|behind| behind.reported && behind.since < now)
            && now < no_provider_at(self.waiting_since);
        if self.has_provider && !has_provider && !is_awaited {
            self.waiting_since = now;
        }
        self.has_provider = has_provider;
    }

    /// Whether the verdict is in, and short of complete.
    pub(super) fn is_stuck(&self, base: &Base) -> bool {
        match self.phase() {
            TopicPhase::Failed => true,
            TopicPhase::Synced => !self.is_complete() && base.commits.is_whole(),
            TopicPhase::Syncing | TopicPhase::Behind | TopicPhase::Diverged => false,
        }
    }

    /// Applies a pruning report, unless it dates from before the topic was reopened.
    pub(super) fn pruned(&mut self, base: &mut Base, report: &PruneReport) {
        if base.commits.held().last == report.last {
            base.commits.note_missing_text(report.missing_text);
            self.set_store_state(base, report.summary, report.holes);
            if !report.is_pruning {
                base.commits.end_prune();
            }
        }
    }

    fn set_store_state(&mut self, base: &mut Base, summary: Summary, holes: u64) {
        let was_whole = base.commits.is_whole();
        base.commits.set_summary(summary, holes);
        if !base.mode.expects_everything() && !base.commits.is_whole() {
            base.commits.ignore_holes();
            self.history.set_has_everything(false);
        }
        if was_whole && !base.commits.is_whole() {
            // The first floor ends "complete".
            self.history.forget_coverage();
            base.facts_changed.set();
        }
        let holes = base.commits.held().holes;
        // A closed hole must not leave an allowance for a new one.
        self.holes_accepted = self.holes_accepted.min(holes);
        if holes <= self.holes_accepted {
            base.live.end_deferral();
        }
        base.peers.settle_claims(&base.commits);
        self.history.cover_by_state(base);
    }

    pub(super) const fn restart_provider_wait(&mut self, now: Instant) {
        self.waiting_since = now;
    }

    /// The sessions that have begun by now will prove nothing.
    pub(super) const fn void_running_sessions(&mut self, now: Instant) {
        self.last_loss = Some(now);
    }

    /// The present holes call for no resync.
    pub(super) fn accept_holes(&mut self, base: &Base) {
        self.holes_accepted = base.commits.held().holes;
    }

    /// Applies the rules of a store's state to the present one, after the kind of store or a commit in flight has changed.
    pub(super) fn review_store_state(&mut self, base: &mut Base) {
        self.set_store_state(base, base.commits.held().summary, base.commits.held().holes);
    }

    /// Applies the result of a lookup of tips, and requests the next.
    pub(super) fn inspect_tips(&mut self, base: &mut Base, cx: &mut Context<'_>) {
        let is_stuck = self.is_stuck(base);
        self.history.inspect(base, is_stuck, cx);
    }

    pub(super) const fn has_provider(&self) -> bool {
        self.has_provider
    }

    pub(super) const fn last_loss(&self) -> Option<Instant> {
        self.last_loss
    }

    pub(super) const fn settles_until(&self) -> Option<Instant> {
        self.settles_until
    }

    pub(super) const fn waiting_since(&self) -> Instant {
        self.waiting_since
    }

    pub(super) fn assert_invariants(&self, base: &Base, cx: &Context<'_>) {
        self.history.assert_invariants(base);
        self.buckets.assert_invariants(cx);
        assert!(
            self.holes_accepted <= base.commits.held().holes,
            "no allowance is left for a new hole"
        );
        assert!(
            !self.is_complete() || base.commits.is_whole() || base.is_stopping(),
            "a store that has dropped entries is not complete"
        );
    }
}

/// Treats history as contiguous up to the newest entry.
fn contiguous_upto(newest: Option<OrderKey>) -> Contiguous {
    newest.map_or(Contiguous::Nothing, Contiguous::UpTo)
}
