//! Proves the open timelines of a topic that is not complete, by asking providers for excerpts.
//!
//! This runs beside the sessions, and changes no outcome of theirs.
//!
//! | module | what it decides |
//! | --- | --- |
//! | `evidence` | which messages one provider has in a range |
//! | `values` | the same for values |
//! | `subscribe` | how that stays true |
//! | `inquiry` | what one provider has proved for one timeline, and what to ask it next |
//! | `ask` | whom to ask, and what an answer means |
//! | `verdict` | whether the answers satisfy the topic's rule |

mod ask;
mod evidence;
mod inquiry;
mod subscribe;
mod values;
mod verdict;

use std::collections::{BTreeMap, BTreeSet};

use osier_core::{Duration, Instant, NodeId, SetSum, StoreId};
use osier_policy::{Outcome, no_provider_at};
use osier_session::{LogPrefix, Lsn, Mark, MarkRange};

use self::{
    evidence::{Evidence, Upkeep},
    inquiry::Inquiry,
    subscribe::Subscription,
    values::{Urgency, ValueEvidence},
};
use super::Topic;
use crate::{
    context::Context,
    limit::LAGGING_ARCHIVE_WAIT,
    output::Output,
    schedule::TopicTimer,
    timeline::{
        RevokedWriters, Scope, TimelineId, TimelineState, TimelineVerdict, ValuesDue, Wanted,
        horizon,
    },
};

const MINUTE_MS: u64 = 60_000;

#[derive(Debug, Default)]
pub(super) struct Timelines {
    /// The driver limits their number.
    open: BTreeMap<TimelineId, Timeline>,
    /// Whether a handler has taken timelines out of `open`.
    are_lent: bool,
    /// The connected providers whose release has no excerpts.
    older_releases: BTreeSet<NodeId>,
    /// The connected providers whose release has excerpts, but no subscriptions.
    without_subscriptions: BTreeSet<NodeId>,
    /// The connected providers whose release cannot look up values.
    without_queries: BTreeSet<NodeId>,
    subscriptions: BTreeMap<NodeId, Subscription>,
    /// The connected providers that have sent their records of grants.
    consulted: BTreeSet<NodeId>,
    /// The providers whose first session has waited for an excerpt. That happens only once, so
    /// that timelines cannot hold up the sync.
    postponed: BTreeSet<NodeId>,
    /// When the last revocation arrived. It may have removed messages that an excerpt still has.
    pub(super) revoked_at: Option<Instant>,
}

#[derive(Debug)]
struct Timeline {
    wanted: Wanted,
    inquiries: BTreeMap<NodeId, Inquiry>,
    reported: Option<TimelineState>,
    /// When it was opened, or stopped being proven.
    unproven_since: Instant,
    /// When each of the [`Wanted::unfetched`] messages was first shown.
    unfetched_since: BTreeMap<Mark, Instant>,
}

impl Topic {
    /// Opens or resizes a timeline, or closes it.
    pub(super) fn set_timeline(
        &mut self,
        id: TimelineId,
        wanted: Option<Wanted>,
        cx: &mut Context<'_>,
    ) {
        let Some(wanted) = wanted else {
            if let Some(mut timeline) = self.timelines.open.remove(&id) {
                timeline.cancel_requests(cx);
            }
            return;
        };
        // The first timeline can make an announcement worth asking about.
        self.facts_changed |= self.timelines.open.is_empty();
        let timeline = self.timelines.open.entry(id).or_insert(Timeline {
            wanted: wanted.clone(),
            inquiries: BTreeMap::new(),
            reported: None,
            unproven_since: cx.now,
            unfetched_since: BTreeMap::new(),
        });
        let earlier = std::mem::take(&mut timeline.unfetched_since);
        for mark in wanted.unfetched.keys() {
            let since = earlier.get(mark).copied().unwrap_or(cx.now);
            timeline.unfetched_since.insert(*mark, since);
        }
        timeline.wanted = wanted;
        self.hasten_redials(cx);
    }

    /// Runs after every event, so that it misses no moment at which a provider was out of reach.
    pub(super) fn evaluate_timelines(&mut self, cx: &mut Context<'_>) {
        let peers = &self.peers;
        let is_connected = |node: &NodeId| peers.get(node).is_some_and(|peer| peer.is_connected());
        // A provider that comes back may have been upgraded, or have new grants.
        self.timelines.older_releases.retain(is_connected);
        self.timelines.consulted.retain(is_connected);
        self.timelines.without_subscriptions.retain(is_connected);
        self.timelines.without_queries.retain(is_connected);
        if self.timelines.open.is_empty() {
            return self.end_unused_subscriptions(cx);
        }
        let mut open = std::mem::take(&mut self.timelines.open);
        self.timelines.are_lent = !open.is_empty();
        let mut deadlines = vec![no_provider_at(self.completion.waiting_since)];
        for (id, timeline) in &mut open {
            if timeline.was_proven() {
                timeline.unproven_since = cx.now;
            }
            let state = self.evaluate_timeline(timeline, cx);
            if !is_proven(&state) {
                deadlines.push(no_provider_at(timeline.unproven_since));
            }
            deadlines.extend(timeline.inquiries.values().filter_map(Inquiry::deadline));
            deadlines.extend(timeline.evidence().filter_map(Evidence::expires_at));
            let values = timeline.inquiries.values().filter_map(Inquiry::values);
            deadlines.extend(values.flat_map(ValueEvidence::ask_times));
            if timeline.reported.as_ref() != Some(&state) {
                timeline.reported = Some(state.clone());
                let timeline = *id;
                cx.push(Output::Timeline { timeline, state });
            }
        }
        self.timelines.open = open;
        self.timelines.are_lent = false;
        self.end_unused_subscriptions(cx);
        let subscriptions = self.timelines.subscriptions.values();
        deadlines.extend(subscriptions.filter_map(Subscription::overdue_at));
        if let Some(at) = deadlines.into_iter().filter(|at| *at > cx.now).min() {
            cx.wake_at(TopicTimer::Timelines, at);
        }
    }

    fn evaluate_timeline(
        &mut self,
        timeline: &mut Timeline,
        cx: &mut Context<'_>,
    ) -> TimelineState {
        let clock_lag = self.clock_lag(timeline);
        // A cache has entries that no archive counts, and may be trimmed at any time.
        let verdict = if let Some(verdict) = self.verdict_of_roster() {
            timeline.cancel_requests(cx);
            timeline.inquiries.values_mut().for_each(Inquiry::expire);
            verdict
        } else if self.completion.is_complete() && !self.is_light() {
            timeline.cancel_requests(cx);
            timeline.inquiries.clear();
            let away = self.completion.synced().map(|synced| synced.away.clone());
            TimelineVerdict::Proven {
                range: Some(MarkRange::ALL),
                away: away.unwrap_or_default(),
                began: None,
            }
        } else {
            let horizon = horizon(cx.wall, clock_lag);
            self.expire_excerpts(timeline, horizon, cx);
            timeline.expect_values(cx.now);
            let verdict = self.timeline_verdict(timeline, horizon, cx);
            self.ask_for_excerpts(timeline, &verdict, horizon, cx);
            verdict
        };
        let verdict = self.limit_by_doubt(verdict, cx.me);
        let is_subscribed = matches!(verdict, TimelineVerdict::Proven { began: Some(_), .. })
            && self.is_subscribed(timeline);
        // What a provider had when it went away may have been revoked or retracted since.
        let inquiries = timeline.inquiries.values();
        let shown = inquiries.filter(|inquiry| {
            !is_subscribed
                || inquiry
                    .evidence
                    .as_ref()
                    .is_some_and(|evidence| evidence.is_shown_in(&timeline.wanted.scope))
        });
        TimelineState {
            verdict,
            is_subscribed,
            excerpts: shown.clone().filter_map(Inquiry::messages).collect(),
            subjects: shown.filter_map(Inquiry::subjects).collect(),
            unread: timeline.evidence().filter_map(|held| held.unread).collect(),
            own_log: (!self.is_light()).then(|| self.ledger.store()),
            log_ends: timeline.log_ends(),
            clock_lag,
            archived: self.archived(cx.me),
            first_undelivered: self.first_undelivered(cx.me),
            authors: self.authors(),
            revoked: self.revoked_writers(timeline),
            lost_before: self.lost_before(),
        }
    }

    /// A revocation counts only while a provider shows it: a cache does not hear of every later grant (`TML-18`).
    fn revoked_writers(&self, timeline: &Timeline) -> RevokedWriters {
        let sent = timeline
            .evidence()
            .flat_map(|evidence| &evidence.revocations);
        let in_force = sent.filter(|(writer, record)| {
            self.access.record_about(*writer) == Some(*record)
                && self.write_denial(*writer).is_some()
        });
        RevokedWriters(
            in_force
                .map(|(writer, _)| (*writer, self.access.revoked_after(*writer)))
                .collect(),
        )
    }

    /// Whether no provider of a timeline leaves it to the store to supply new messages.
    fn is_subscribed(&self, timeline: &Timeline) -> bool {
        let mut older_releases = self.timelines.older_releases.iter();
        !older_releases.any(|node| self.trusts(*node))
            && timeline
                .evidence()
                .filter(|evidence| evidence.is_shown_in(&timeline.wanted.scope))
                .all(|evidence| evidence.upkeep != Upkeep::Polled)
    }

    /// If this node's clock is behind, every recent message looks as if it came from the future. The
    /// slowest archive decides, so that one wrong clock among them changes nothing (`TML-9`).
    fn clock_lag(&self, timeline: &Timeline) -> Duration {
        let archives = self
            .peers
            .iter()
            .filter(|(node, _)| self.is_archive(**node));
        let lags_ms = archives.filter_map(|(node, peer)| {
            let in_excerpt = timeline.inquiries.get(node).and_then(Inquiry::checkpoint);
            let in_session = peer.presented.as_ref().map(|presented| &presented.heard);
            let heard = in_excerpt.or(in_session)?;
            let theirs_ms = heard.checkpoint.time.as_millis();
            Some(theirs_ms.saturating_sub(heard.at.as_millis()))
        });
        let lag_ms = lags_ms.min().unwrap_or(0);
        Duration::from_millis(lag_ms - lag_ms % MINUTE_MS)
    }
}

fn is_proven(state: &TimelineState) -> bool {
    matches!(state.verdict, TimelineVerdict::Proven { .. })
}

impl Timelines {
    pub(super) fn is_any_open(&self) -> bool {
        !self.open.is_empty() || self.are_lent
    }

    /// Drops all that a provider has sent.
    pub(super) fn forget(&mut self, node: NodeId, cx: &mut Context<'_>) {
        for timeline in self.open.values_mut() {
            if let Some(mut inquiry) = timeline.inquiries.remove(&node) {
                inquiry.cancel_request(cx);
            }
        }
    }

    /// Asks again at once where a request was refused, since the roster has changed.
    pub(super) fn retry_refused(&mut self, now: Instant) {
        let timelines = self.open.values_mut();
        for inquiry in timelines.flat_map(|timeline| timeline.inquiries.values_mut()) {
            let is_refused =
                |failure: &mut (Outcome<_>, _)| matches!(failure.0, Outcome::Refused { .. });
            if inquiry.failure.take_if(is_refused).is_some() {
                inquiry.repeat_at = now;
            }
        }
    }

    /// Whether one is open that follows the topic, and does not only count once.
    pub(super) fn is_any_live(&self) -> bool {
        let mut timelines = self.open.values();
        timelines.any(|timeline| !matches!(timeline.wanted.scope, Scope::Unread(_)))
    }
}

impl Timeline {
    fn was_proven(&self) -> bool {
        self.reported.as_ref().is_some_and(is_proven)
    }

    fn evidence(&self) -> impl Iterator<Item = &Evidence> {
        let inquiries = self.inquiries.values();
        inquiries.filter_map(|inquiry| inquiry.evidence.as_ref())
    }

    /// A provider that lags would count as unread what another has already shown (`VAL-12`).
    fn log_ends(&self) -> Vec<(StoreId, Lsn)> {
        if !self.wanted.scope.has_messages() {
            return Vec::new();
        }
        let mut logs: Vec<_> = self.evidence().map(Evidence::log_prefix).collect();
        let largest = logs.iter().map(|log| log.set).max_by_key(SetSum::count);
        logs.retain(|log| Some(log.set) == largest);
        let end = |log: &LogPrefix| (log.store, Lsn::new(log.position));
        logs.iter().map(end).collect()
    }

    /// Has each provider account for the values of the shown messages that it lacks (`VAL-10`).
    fn expect_values(&mut self, now: Instant) {
        if self.wanted.scope != Scope::MessagesWithValues {
            return;
        }
        let mut expected = BTreeMap::new();
        for (node, inquiry) in &self.inquiries {
            if let Some(evidence) = &inquiry.evidence {
                expected.insert(*node, self.lacking_at(evidence, now));
            }
        }
        for (node, inquiry) in &mut self.inquiries {
            let evidence = inquiry.evidence.as_mut();
            let Some(values) = evidence.and_then(|evidence| evidence.values.as_mut()) else {
                continue;
            };
            for (mark, urgency) in expected.remove(node).unwrap_or_default() {
                values.expect(mark, urgency);
            }
        }
    }

    /// The messages in a provider's range that only this node or another provider has. Mostly the provider
    /// only lags, so it gets time to bring a message unless a proof waits for it. None waits for a message
    /// that has come after the request, because it might never catch up with them.
    fn lacking_at(&self, provider: &Evidence, now: Instant) -> Vec<(Mark, Urgency)> {
        let was_proven = self.was_proven();
        let urgency = |is_new: bool, since: Instant| {
            if was_proven || is_new {
                Urgency::AskAt(since.after(LAGGING_ARCHIVE_WAIT).max(now))
            } else {
                Urgency::BlocksProof
            }
        };
        let mut lacking = Vec::new();
        for (mark, since) in &self.unfetched_since {
            if !provider.lacks(*mark) {
                continue;
            }
            if self.wanted.unfetched.get(mark) == Some(&ValuesDue::BeforeProof) {
                lacking.push((*mark, Urgency::BlocksProof));
            } else {
                lacking.push((*mark, urgency(*since > provider.began, *since)));
            }
        }
        for other in self.evidence() {
            let Some(values) = &other.values else {
                continue;
            };
            if std::ptr::eq(other, provider) {
                continue;
            }
            for mark in other.messages.keys().filter(|mark| provider.lacks(**mark)) {
                lacking.push((*mark, urgency(values.was_appended(*mark), now)));
            }
        }
        lacking
    }

    fn cancel_requests(&mut self, cx: &mut Context<'_>) {
        for inquiry in self.inquiries.values_mut() {
            inquiry.cancel_request(cx);
        }
    }
}
