//! Proves the open timelines of a topic that is not complete, by asking providers for excerpts.
//!
//! It owns the timelines, and what each provider has sent for them. An excerpt is never evidence for the whole topic.

mod ask;
mod counts;
pub(super) mod evidence;
mod inquiry;
mod subscribe;
mod values;
mod verdict;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use osier_core::{Duration, Instant, NodeId, Seq, SetSum, StoreId};
use osier_policy::{Outcome, no_provider_at};
use osier_session::{LogPrefix, Lsn, Mark, MarkRange, Subjects, ValueQuery};

use crate::{
    authors::Authors,
    context::Context,
    limit::LAGGING_ARCHIVE_WAIT,
    output::Output,
    routes::Side,
    schedule::TopicTimer,
    timeline::{
        RevokedWriters, Scope, TimelineId, TimelineState, TimelineVerdict, ValuesDue, Wanted,
        horizon,
    },
    topic::{
        base::{Base, Screens},
        completion::Completion,
        links,
        peers::peer::Peer,
        subscriptions::Upkeep,
        timelines::{
            counts::Disagreement,
            evidence::RangeEvidence,
            inquiry::Inquiry,
            values::{Urgency, ValueEvidence},
        },
    },
};

const MINUTE_MS: u64 = 60_000;

#[derive(Debug, Default)]
pub(crate) struct Timelines {
    /// The driver limits their number.
    open: BTreeMap<TimelineId, Timeline>,
    /// The connected providers that have sent their records of grants.
    consulted: BTreeSet<NodeId>,
    /// The providers whose first session has waited for an excerpt. That happens only once, so
    /// that timelines cannot hold up the sync.
    postponed: BTreeSet<NodeId>,
    /// When the last revocation arrived. It may have removed messages that an excerpt still has.
    revoked_at: Option<Instant>,
}

#[derive(Debug)]
pub(crate) struct Timeline {
    wanted: Wanted,
    inquiries: BTreeMap<NodeId, Inquiry>,
    reported: Option<TimelineState>,
    /// When it was opened, or stopped being proven.
    unproven_since: Instant,
    /// When each of the [`Wanted::unfetched`] messages was first shown.
    unfetched_since: BTreeMap<Mark, Instant>,
    disagreement: Option<Disagreement>,
}

impl Timeline {
    fn was_proven(&self) -> bool {
        self.reported.as_ref().is_some_and(is_proven)
    }

    fn shown_view(&self) -> Option<&ValueQuery> {
        match &self.wanted.scope {
            Scope::Values(query) if !self.wanted.is_lookup => Some(query),
            _ => None,
        }
    }

    fn evidence(&self) -> impl Iterator<Item = &RangeEvidence> {
        let inquiries = self.inquiries.values();
        inquiries.filter_map(|inquiry| inquiry.evidence.as_ref())
    }

    /// A provider that lags would count as unread what another has already shown (`VAL-12`).
    fn log_ends(&self) -> Vec<(StoreId, Lsn)> {
        if !self.wanted.scope.has_messages() {
            return Vec::new();
        }
        let mut logs: Vec<_> = self.evidence().map(RangeEvidence::log_prefix).collect();
        let largest = logs.iter().map(|log| log.set).max_by_key(SetSum::count);
        logs.retain(|log| Some(log.set) == largest);
        let end = |log: &LogPrefix| (log.store, Lsn::new(log.position));
        logs.iter().map(end).collect()
    }

    /// Has each provider account for the values of the shown messages that it lacks (`VAL-10`).
    fn expect_values(&mut self, now: Instant) {
        if !self.wanted.scope.has_messages() || !self.wanted.scope.has_values() {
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
    fn lacking_at(&self, provider: &RangeEvidence, now: Instant) -> Vec<(Mark, Urgency)> {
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

    /// No subscription tells of a change of the roster.
    fn follow_roster(&mut self, authors: &Authors, cx: &mut Context<'_>) {
        let reported = self.reported.as_ref().map(|reported| &reported.authors);
        let Some(before) = reported.filter(|before| *before != authors) else {
            return;
        };
        if before.retracted_by_admins(cx.topic) != authors.retracted_by_admins(cx.topic) {
            for inquiry in self.inquiries.values_mut() {
                inquiry.doubt_counts(cx.now);
            }
        }
        // The subscriptions have passed over the values of a device that the roster lacked (`VAL-14`).
        if let Scope::Values(query) = &self.wanted.scope
            && query.with_all_devices(before) != query.with_all_devices(authors)
        {
            for inquiry in self.inquiries.values_mut() {
                inquiry.cancel_request(cx);
                inquiry.expire();
                inquiry.failure = None;
            }
        }
    }

    fn cancel_requests(&mut self, cx: &mut Context<'_>) {
        for inquiry in self.inquiries.values_mut() {
            inquiry.cancel_request(cx);
        }
    }
}

impl Timelines {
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

    /// The values that the open timelines have fetched.
    pub(super) fn subjects(&self) -> impl Iterator<Item = Arc<Subjects>> {
        let inquiries = self
            .open
            .values()
            .flat_map(|timeline| timeline.inquiries.values());
        inquiries.filter_map(Inquiry::subjects)
    }

    fn screens(&self) -> Screens {
        let mut scopes = self.open.values().map(|timeline| &timeline.wanted.scope);
        if self.open.is_empty() {
            Screens::None
        } else if scopes.all(|scope| matches!(scope, Scope::Unread(_))) {
            Screens::Counts
        } else {
            Screens::Live
        }
    }

    fn tell_base(&self, base: &mut Base) {
        base.set_screens(self.screens());
        if let Some(light) = base.mode.light_mut() {
            let views = self.open.values().filter_map(Timeline::shown_view);
            light.cache.note_open_views(views);
        }
    }

    /// Opens or resizes a timeline, or closes it.
    pub(super) fn set(
        &mut self,
        base: &mut Base,
        completion: &Completion,
        id: TimelineId,
        wanted: Option<Wanted>,
        cx: &mut Context<'_>,
    ) {
        let Some(wanted) = wanted else {
            if let Some(mut timeline) = self.open.remove(&id) {
                timeline.cancel_requests(cx);
            }
            return self.tell_base(base);
        };
        // The first timeline can make an announcement worth asking about.
        if self.open.is_empty() {
            base.facts_changed.set();
        }
        let timeline = self.open.entry(id).or_insert(Timeline {
            wanted: wanted.clone(),
            inquiries: BTreeMap::new(),
            reported: None,
            unproven_since: cx.now,
            unfetched_since: BTreeMap::new(),
            disagreement: None,
        });
        let earlier = std::mem::take(&mut timeline.unfetched_since);
        for mark in wanted.unfetched.keys() {
            let since = earlier.get(mark).copied().unwrap_or(cx.now);
            timeline.unfetched_since.insert(*mark, since);
        }
        timeline.wanted = wanted;
        self.tell_base(base);
        links::hasten_redials(base, completion, cx);
    }

    /// Runs after every event, so that it misses no moment at which a provider was out of reach.
    pub(super) fn evaluate(
        &mut self,
        base: &mut Base,
        completion: &mut Completion,
        cx: &mut Context<'_>,
    ) {
        self.note_ended_subscriptions(base);
        let peers = &base.peers;
        let is_connected = |node: &NodeId| peers.get(node).is_some_and(Peer::is_connected);
        // A provider that comes back may have been upgraded, or have new grants.
        base.releases.retain(is_connected);
        self.consulted.retain(is_connected);

        if self.open.is_empty() {
            return self.end_unused_subscriptions(base, cx);
        }
        let mut open = std::mem::take(&mut self.open);
        let mut deadlines = vec![no_provider_at(completion.waiting_since())];
        for (id, timeline) in &mut open {
            if timeline.was_proven() {
                timeline.unproven_since = cx.now;
            }
            let state = self.evaluate_timeline(base, completion, timeline, cx);
            if !is_proven(&state) {
                deadlines.push(no_provider_at(timeline.unproven_since));
            }
            deadlines.extend(timeline.inquiries.values().filter_map(Inquiry::deadline));
            deadlines.extend(timeline.evidence().filter_map(RangeEvidence::expires_at));
            deadlines.extend(timeline.disagreement.as_ref().map(Disagreement::fails_at));
            let values = timeline.inquiries.values().filter_map(Inquiry::values);
            deadlines.extend(values.flat_map(ValueEvidence::ask_times));
            if timeline.reported.as_ref() != Some(&state) {
                timeline.reported = Some(state.clone());
                let timeline = *id;
                cx.push(Output::Timeline { timeline, state });
            }
        }
        self.open = open;
        self.end_unused_subscriptions(base, cx);
        deadlines.extend(base.subscriptions.deadlines());
        if let Some(at) = deadlines.into_iter().filter(|at| *at > cx.now).min() {
            cx.wake_at(TopicTimer::Timelines, at);
        }
    }

    fn evaluate_timeline(
        &mut self,
        base: &mut Base,
        completion: &mut Completion,
        timeline: &mut Timeline,
        cx: &mut Context<'_>,
    ) -> TimelineState {
        let clock_lag = clock_lag(base, timeline);
        let earlier_disagreement = timeline.disagreement.take();
        let authors = base.authority.authors();
        timeline.follow_roster(&authors, cx);
        // A cache has entries that no archive counts, and may be trimmed at any time.
        let verdict = if let Some(verdict) = base.authority.verdict_of_roster() {
            timeline.cancel_requests(cx);
            timeline.inquiries.values_mut().for_each(Inquiry::expire);
            verdict
        } else if completion.is_complete() && base.mode.judges_entries() {
            timeline.cancel_requests(cx);
            timeline.inquiries.clear();
            let away = completion.synced().map(|synced| synced.away.clone());
            TimelineVerdict::Proven {
                range: Some(MarkRange::ALL),
                away: away.unwrap_or_default(),
                began: None,
            }
        } else {
            let horizon = horizon(cx.wall, clock_lag);
            self.expire_excerpts(base, completion, timeline, horizon, cx);
            timeline.expect_values(cx.now);
            timeline.disagreement =
                counts::compare(timeline, earlier_disagreement.as_ref(), cx.now);
            counts::ask_again(timeline, cx.now);
            let verdict = verdict::timeline_verdict(base, completion, timeline, horizon, cx);
            self.ask_for_excerpts(base, completion, timeline, &verdict, horizon, cx);
            match &timeline.disagreement {
                Some(disagreement) => disagreement.limit(verdict, timeline.was_proven(), cx.now),
                None => verdict,
            }
        };
        let verdict = limit_by_doubt(base, verdict);
        let is_subscribed = matches!(verdict, TimelineVerdict::Proven { began: Some(_), .. })
            && is_subscribed(base, timeline);
        // What a provider had when it went away may have been revoked or retracted since.
        let inquiries = timeline.inquiries.values();
        let shown = inquiries.filter(|inquiry| {
            !is_subscribed
                || inquiry
                    .evidence
                    .as_ref()
                    .is_some_and(|evidence| evidence.is_shown_in(&timeline.wanted.scope))
        });
        let archived = completion.history.archived(base);
        let subscribed = timeline.evidence().filter(|_| is_subscribed);
        let pending_when_asked = subscribed.map(|evidence| evidence.first_pending).min();
        TimelineState {
            verdict,
            is_subscribed,
            excerpts: shown.clone().filter_map(Inquiry::messages).collect(),
            subjects: shown.filter_map(Inquiry::subjects).collect(),
            unread: timeline.evidence().filter_map(|held| held.unread).collect(),
            own_log: base
                .mode
                .judges_entries()
                .then(|| completion.history.ledger().store()),
            log_ends: timeline.log_ends(),
            clock_lag,
            own_awaited: pending_when_asked.unwrap_or_else(|| archived.first_pending(Seq::FIRST)),
            archived,
            first_undelivered: base.authority.first_undelivered(),
            authors,
            revoked: revoked_writers(base, timeline),
            lost_before: completion.history.lost_before(base),
        }
    }

    pub(super) const fn note_revocation(&mut self, now: Instant) {
        self.revoked_at = Some(now);
    }

    pub(super) fn assert_invariants(&self, base: &Base, cx: &Context<'_>) {
        assert!(
            base.screens() == self.screens(),
            "the parts below know what is shown"
        );
        for timeline in self.open.values() {
            assert!(
                timeline.reported.is_some(),
                "an open timeline has a verdict"
            );
            let inquiries = timeline.inquiries.values();
            for request in inquiries.filter_map(|inquiry| inquiry.request.as_ref()) {
                assert!(
                    cx.is_routed(request.key, Side::ExcerptClient),
                    "a request can end"
                );
            }
        }
    }
}

/// A timeline shows the store's entries beside those of an excerpt, so an excerpt does not end the doubt.
fn limit_by_doubt(base: &Base, verdict: TimelineVerdict) -> TimelineVerdict {
    if !matches!(verdict, TimelineVerdict::Proven { .. }) || !base.doubts_cut() {
        return verdict;
    }
    let waiting = base
        .peers
        .matching(|node, peer| base.authority.is_archive(node) && peer.is_connected());
    TimelineVerdict::Pending { waiting }
}

/// A revocation counts only while a provider shows it: a cache does not hear of every later grant (`TML-18`).
fn revoked_writers(base: &Base, timeline: &Timeline) -> RevokedWriters {
    let sent = timeline
        .evidence()
        .flat_map(|evidence| &evidence.revocations);
    let in_force = sent.filter(|(writer, record)| {
        base.authority.records().record_about(*writer) == Some(*record)
            && base.authority.write_denial(*writer).is_some()
    });
    RevokedWriters(
        in_force
            .map(|(writer, _)| (*writer, base.authority.records().revoked_after(*writer)))
            .collect(),
    )
}

/// Whether no provider of a timeline leaves it to the store to supply new messages.
fn is_subscribed(base: &Base, timeline: &Timeline) -> bool {
    let mut older_releases = base.releases.without_excerpts();
    !older_releases.any(|node| base.authority.trusts(*node))
        && timeline
            .evidence()
            .filter(|evidence| evidence.is_shown_in(&timeline.wanted.scope))
            .all(|evidence| evidence.upkeep != Upkeep::Polled)
}

/// If this node's clock is behind, every recent message looks as if it came from the future. The
/// slowest archive decides, so that one wrong clock among them changes nothing (`TML-9`).
fn clock_lag(base: &Base, timeline: &Timeline) -> Duration {
    let archives = base
        .peers
        .iter()
        .filter(|(node, _)| base.authority.is_archive(**node));
    let lags_ms = archives.filter_map(|(node, peer)| {
        let in_excerpt = timeline.inquiries.get(node).and_then(Inquiry::checkpoint);
        let in_session = peer.presented().map(|presented| &presented.heard);
        let heard = in_excerpt.or(in_session)?;
        let theirs_ms = heard.checkpoint.time.as_millis();
        Some(theirs_ms.saturating_sub(heard.at.as_millis()))
    });
    let known = || base.clock.known_lag(&base.authority, base.me).as_millis();
    let lag_ms = lags_ms.min().unwrap_or_else(known);
    Duration::from_millis(lag_ms - lag_ms % MINUTE_MS)
}

fn is_proven(state: &TimelineState) -> bool {
    matches!(state.verdict, TimelineVerdict::Proven { .. })
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use osier_core::Writing;

    use super::*;
    use crate::{
        Request,
        fixture::{Fixture, MEMBER},
    };

    #[test]
    fn a_timeline_asks_the_archive_and_cancels_that_when_it_closes() {
        let mut fixture = Fixture::new(MEMBER, Writing::Open);
        let (mut base, mut completion) = fixture.parts();
        let mut timelines = Timelines::default();
        let wanted = Wanted {
            scope: Scope::Messages,
            anchor: None,
            older: 5,
            newer: 0,
            grown: 0,
            unfetched: BTreeMap::new(),
            is_lookup: false,
        };
        timelines.set(
            &mut base,
            &completion,
            TimelineId(1),
            Some(wanted),
            &mut fixture.cx(),
        );
        timelines.evaluate(&mut base, &mut completion, &mut fixture.cx());
        let [Output::OpenSession(open), Output::Timeline { state, .. }] =
            &fixture.take_outputs()[..]
        else {
            panic!("no request and state")
        };
        assert!(matches!(open.request, Request::Excerpt(..)) && !is_proven(state));
        assert_eq!(base.screens(), Screens::Live);
        timelines.set(
            &mut base,
            &completion,
            TimelineId(1),
            None,
            &mut fixture.cx(),
        );
        assert_matches!(
            fixture.take_outputs()[..],
            [Output::CancelSession { key, .. }] if key == open.key
        );
        assert_eq!(base.screens(), Screens::None);
    }
}
