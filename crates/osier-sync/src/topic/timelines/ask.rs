//! Whom to ask for excerpts, and what their answers mean (`TML-8`).

use std::sync::Arc;

use osier_core::{Duration, NodeId, Seq, Timestamp};
use osier_policy::{CutReason, Outcome, Phase};
use osier_session::{
    ClientEnd, Excerpt, Labelled, LogPrefix, Lookup, Mark, Query, RefuseReason, RequestKind,
    Violation,
};
use osier_status::DegradedReason;

use crate::{
    authors::Authors,
    context::Context,
    input::{SessionEvent, SessionKey},
    limit,
    output::{Introduction, Request},
    schedule::TopicTimer,
    timeline::{Scope, TimelineVerdict, Wanted},
    topic::{
        base::Base,
        compat::Release,
        completion::Completion,
        links,
        peers::peer::Peer,
        sessions,
        sessions::result::SessionResult,
        subscriptions::Upkeep,
        timelines::{
            Timeline, Timelines,
            evidence::RangeEvidence,
            inquiry::{ExcerptRequest, Inquiry, Purpose},
            subscribe,
            values::Follower,
            verdict::{self, RangeProof},
        },
    },
};

impl Timelines {
    /// Drops the evidence that has stopped counting, and the requests that have timed out.
    pub(super) fn expire_excerpts(
        &self,
        base: &Base,
        completion: &Completion,
        timeline: &mut Timeline,
        horizon: Mark,
        cx: &mut Context<'_>,
    ) {
        let floor = floor_time(base);
        let wanted = &timeline.wanted;
        timeline.inquiries.retain(|node, inquiry| {
            let peer = base.peers.get(node);
            let is_connected = peer.is_some_and(Peer::is_connected);
            // A node that was not running cannot tell who has been in reach since (`POL-205`).
            let is_void = |began| !is_connected || began < base.awake_since();
            if (inquiry.request.as_ref()).is_some_and(|request| is_void(request.began)) {
                inquiry.cancel_request(cx);
            }
            if let Some(evidence) = &mut inquiry.evidence {
                if self.is_stale(completion, *node, evidence, wanted) {
                    evidence.stale_since.get_or_insert(cx.now);
                }
                // An archive takes a new store id when it finds that it has lost entries (`STO-212`).
                let store = evidence.checkpoint.checkpoint.store;
                let is_store_replaced = peer.is_some_and(|peer| {
                    peer.presents_other_store(store) && peer.comparison.exchanged() > evidence.began
                });
                if is_void(evidence.began)
                    || is_store_replaced
                    || evidence.expires_at().is_some_and(|at| at <= cx.now)
                    || evidence.is_overtaken(wanted, horizon, floor)
                {
                    inquiry.expire();
                }
            }
            inquiry.time_out(cx);
            if !is_connected {
                // The link reports this failure, and a provider that comes back is asked at once.
                inquiry.failure = None;
            }
            let has_lost_trust = inquiry.messages().is_some() && !base.authority.trusts(*node);
            if peer.is_none() || has_lost_trust {
                inquiry.cancel_request(cx);
                return false;
            }
            true
        });
    }

    pub(super) fn ask_for_excerpts(
        &mut self,
        base: &mut Base,
        completion: &mut Completion,
        timeline: &mut Timeline,
        verdict: &TimelineVerdict,
        horizon: Mark,
        cx: &mut Context<'_>,
    ) {
        if base.is_stopping() {
            return;
        }
        let is_stuck = match verdict {
            TimelineVerdict::Proven { .. } => false,
            TimelineVerdict::Pending { waiting } => waiting.is_empty(),
            TimelineVerdict::Diverged
            | TimelineVerdict::Barred
            | TimelineVerdict::RosterNotStored
            | TimelineVerdict::Failed { .. } => true,
        };
        let requests = timeline.inquiries.values();
        let mut open = requests.filter(|inquiry| inquiry.request.is_some()).count();
        for node in self.nodes_to_ask(base, timeline) {
            let inquiry = timeline.inquiries.entry(node).or_default();
            let evidence = inquiry.evidence.as_ref();
            let is_stale = is_stuck || evidence.is_some_and(|held| held.stale_since.is_some());
            let next = inquiry.next_request(&timeline.wanted, horizon, is_stale, cx.now);
            let Some((purpose, query)) = next else {
                continue;
            };
            let Some((query, kind)) = base
                .releases
                .of(node)
                .narrow(query, &base.authority.authors())
            else {
                continue;
            };
            if open >= limit::EXCERPTS_ASKED_PER_TIMELINE_MAX {
                return;
            }
            open += 1;
            inquiry.request = Some(ExcerptRequest {
                unknown_to: Release::last_without(kind),
                key: self.request_excerpt(base, completion, node, (query, kind), cx),
                purpose,
                horizon,
                floor: floor_time(base),
                first_pending: completion.history.archived(base).first_pending(Seq::FIRST),
                began: cx.now,
                last_progress: cx.now,
                checkpoint: None,
                overtaking: Vec::new(),
                has_doubtful_counts: false,
            });
        }
    }

    /// The providers that the verdict needs. Until one has answered, also a few others: the first
    /// node that a newcomer reaches may be an archive whose grant it has yet to see (`POL-203`).
    fn nodes_to_ask(&self, base: &Base, timeline: &Timeline) -> Vec<NodeId> {
        let mut nodes = verdict::timeline_providers(base);
        let mut inquiries = timeline.inquiries.values();
        if inquiries.all(|inquiry| inquiry.evidence.is_none()) {
            let mut others = base.peers.matching(|node, peer| {
                let is_in_ticket = base.ticket().bootstrap().any(|(named, _)| named == node);
                (is_in_ticket || peer.is_reached()) && peer.is_connected() && !nodes.contains(&node)
            });
            others.truncate(limit::EXCERPTS_UNTRUSTED_MAX);
            others.retain(|node| !self.consulted.contains(node));
            nodes.extend(others);
        }
        nodes.retain(|node| {
            let is_connected = base.peers.get(node).is_some_and(Peer::is_connected);
            is_connected && base.releases.of(*node).has_excerpts()
        });
        nodes
    }

    /// Whether the range must be fetched again.
    fn is_stale(
        &self,
        completion: &Completion,
        node: NodeId,
        evidence: &RangeEvidence,
        wanted: &Wanted,
    ) -> bool {
        match evidence.upkeep {
            // The message that the anchor names may be among the new entries.
            Upkeep::Subscribed if evidence.range.is_none() => {
                let end = evidence.followed_to.as_ref();
                end.is_some_and(|end| end.summary != evidence.summary)
            }
            Upkeep::Subscribed => evidence.has_outgrown(wanted),
            Upkeep::Interrupted => true,
            Upkeep::Unneeded => false,
            Upkeep::Polled => {
                let known = [evidence.checkpoint.checkpoint.set, evidence.summary.set];
                let latest = completion.history.ledger().latest(node);
                latest.is_some_and(|latest| !known.contains(&latest.set))
                    || Some(evidence.began) < completion.last_loss().max(self.revoked_at)
            }
        }
    }

    fn request_excerpt(
        &mut self,
        base: &mut Base,
        completion: &mut Completion,
        node: NodeId,
        (mut query, kind): (Query, RequestKind),
        cx: &mut Context<'_>,
    ) -> SessionKey {
        self.postpone_session(base, completion, node, cx);

        // A cache's refresh has brought them, and a whole space is counted at once.
        let has_grants = self.consulted.contains(&node)
            || matches!(query, Query::Unread { .. }) && base.subscriptions.feeds_cache(node);
        let is_count = matches!(query, Query::Unread { .. });
        if !has_grants || !is_count && base.authority.may_differ_in_revocations() {
            query.ask_for_grants();
        }
        base.open(
            node,
            Request::Excerpt(Box::new(query), kind),
            Introduction::default(),
            cx,
        )
    }

    /// Lets the first excerpt have the link to itself (`TML-10`). A first session fills it for as
    /// long as the history takes.
    fn postpone_session(
        &mut self,
        base: &mut Base,
        completion: &mut Completion,
        node: NodeId,
        cx: &mut Context<'_>,
    ) {
        if completion.is_synced() || !self.postponed.insert(node) {
            return;
        }
        let peer = base.peer_mut(node, cx.now);
        match peer.session() {
            Some(session) if session.granted().is_none() && peer.outcome().is_open() => {
                sessions::cancel(base, completion, node, SessionResult::Superseded(0), cx);
            }
            None if *peer.outcome() == Outcome::Unasked && peer.retry_at().is_none() => {
                let at = cx
                    .now
                    .after(Duration::from_millis(limit::SUPERSEDED_RETRY_MS));
                links::retry_at(base, completion, node, at, cx);
            }
            _ => {}
        }
    }

    pub(crate) fn resume_session(&self, base: &mut Base, node: NodeId, cx: &mut Context<'_>) {
        let is_first_answer = !self.consulted.contains(&node);
        let peer = base.peer_mut(node, cx.now);
        if is_first_answer && peer.session().is_none() && *peer.outcome() == Outcome::Unasked {
            peer.set_retry_at(None);
            cx.cancel(TopicTimer::Retry(node));
            base.facts_changed.set();
        }
    }

    /// Handles an event of a request that this node has made.
    pub(crate) fn on_excerpt_event(
        &mut self,
        base: &mut Base,
        completion: &mut Completion,
        (node, key): (NodeId, SessionKey),
        event: SessionEvent,
        cx: &mut Context<'_>,
    ) {
        self.note_ended_subscriptions(base);
        let mut open = std::mem::take(&mut self.open);
        for timeline in open.values_mut() {
            if let Some(inquiry) = timeline.inquiries.get_mut(&node)
                && (inquiry.request.as_ref()).is_some_and(|request| request.key == key)
            {
                self.on_inquiry_event(
                    base,
                    completion,
                    node,
                    (inquiry, &timeline.wanted.scope),
                    event,
                    cx,
                );
                break;
            }
        }
        self.open = open;
    }

    fn on_inquiry_event(
        &mut self,
        base: &mut Base,
        completion: &mut Completion,
        node: NodeId,
        (inquiry, scope): (&mut Inquiry, &Scope),
        event: SessionEvent,
        cx: &mut Context<'_>,
    ) {
        let Some(mut request) = inquiry.request.take() else {
            return;
        };
        request.last_progress = cx.now;
        if event.is_end() {
            cx.routes.forget_session(request.key);
        }
        match event {
            SessionEvent::ClientEnded(ClientEnd::Excerpted(excerpt)) => {
                return self.on_excerpt(base, node, (inquiry, scope), (&request, &excerpt), cx);
            }
            SessionEvent::ClientEnded(ClientEnd::Refused {
                reason: RefuseReason::Version,
                ..
            }) => {
                self.resume_session(base, node, cx);
                base.releases.note_at_most(node, request.unknown_to);
                return inquiry.expire();
            }
            SessionEvent::ClientEnded(end) => return fail(inquiry, end.into(), cx),
            SessionEvent::Unreachable { cause } => {
                return fail(inquiry, SessionResult::Lost(cause), cx);
            }
            SessionEvent::Checkpoints(checkpoints) => {
                request.checkpoint = completion
                    .on_checkpoints_in_passing(base, node, checkpoints, cx)
                    .map(Arc::new);
            }
            _ => {}
        }
        inquiry.request = Some(request);
    }

    fn on_excerpt(
        &mut self,
        base: &mut Base,
        node: NodeId,
        (inquiry, scope): (&mut Inquiry, &Scope),
        (request, excerpt): (&ExcerptRequest, &Excerpt),
        cx: &mut Context<'_>,
    ) {
        self.consulted.insert(node);
        if !verdict::timeline_providers(base).contains(&node) {
            // Nothing shows that the authors of its messages may write.
            inquiry.failure = None;
            return;
        }
        let Some(checkpoint) = request.checkpoint.clone() else {
            let rule = "it sent an excerpt without its checkpoint".to_owned();
            let misbehaved = DegradedReason::Misbehaved { rule };
            return fail(
                inquiry,
                SessionResult::Cut(CutReason::Fault, misbehaved),
                cx,
            );
        };
        let authors = base.authority.authors();
        if let Some(failure) = unasked_author(scope, excerpt, &authors) {
            return inquiry.fail(failure, None, cx);
        }
        let seen = excerpt
            .messages()
            .values()
            .chain(values_in(excerpt).map(Labelled::entry));
        base.clock.note_message_times(&base.authority, seen, cx);
        if request.purpose == Purpose::Start {
            let start = LogPrefix::from(&checkpoint.checkpoint);
            let upkeep = match scope {
                Scope::Unread(_) => Upkeep::Unneeded,
                _ => subscribe::subscribe(base, node, (start, request.began), excerpt, cx),
            };
            inquiry.replace_evidence(RangeEvidence::new(request, excerpt, checkpoint, upkeep));
        } else {
            inquiry.extend_evidence(request.purpose, excerpt, &checkpoint);
        }
        let follower = Follower {
            scope,
            me: cx.me,
            authors: &authors,
            now: cx.now,
        };
        inquiry.answered(request, follower);
        // An archive that stays incomplete, or cannot say, is asked less and less often.
        let is_useful = excerpt.marker().completeness.is_complete()
            && (inquiry.evidence.as_ref()).is_some_and(|evidence| evidence.covers(scope));
        if request.purpose == Purpose::Start && !is_useful {
            let paced = inquiry.backoff.failed(cx.now, None, cx.random_u64());
            inquiry.repeat_at = paced.min(cx.now.after(limit::EXCERPT_REFRESH_GAP_MAX));
        }
    }
}

fn values_in(excerpt: &Excerpt) -> impl Iterator<Item = &Labelled> {
    let sets = excerpt
        .subjects()
        .into_iter()
        .flat_map(|subjects| subjects.sets.values());
    sets.flat_map(|set| set.slots.values())
}

/// The failure of an answer with a value that this node's roster ascribes to none of the members asked for.
fn unasked_author(
    scope: &Scope,
    excerpt: &Excerpt,
    authors: &Authors,
) -> Option<(Outcome<RangeProof>, DegradedReason)> {
    let Scope::Values(query) = scope else {
        return None;
    };
    let lookup = Lookup::of_query(query);
    if values_in(excerpt).all(|value| lookup.admits(value.entry().signer(), authors)) {
        return None;
    }
    Some(if let Authors::Members(_) = authors {
        // The record of the new device is on its way, so the view goes on loading.
        let reason = "it knows of a device that this node's roster lacks".to_owned();
        (Outcome::Unasked, DegradedReason::Cut { reason })
    } else {
        let rule = Violation::UnaskedValue.to_string();
        (
            Outcome::Cut(CutReason::Fault),
            DegradedReason::Misbehaved { rule },
        )
    })
}

fn floor_time(base: &Base) -> Timestamp {
    let floor = base.commits.held().summary.coverage.floor();
    floor.map_or_default(|floor| floor.time)
}

fn fail(inquiry: &mut Inquiry, result: SessionResult, cx: &mut Context<'_>) {
    let mut pacing = None;
    let failure = match result {
        SessionResult::Lost(cause) => (Outcome::Lost, DegradedReason::ProviderLost { cause }),
        SessionResult::Cut(reason, degraded) => (Outcome::Cut(reason), degraded),
        SessionResult::Refused(reason, wait_ms, degraded) => {
            pacing = Some(Duration::from_millis(wait_ms));
            let retry_at = None;
            (Outcome::Refused { reason, retry_at }, degraded)
        }
        // Only a release without excerpts says "superseded". It refuses the version next time.
        SessionResult::Silent
        | SessionResult::Superseded(_)
        | SessionResult::Continued
        | SessionResult::Redundant
        | SessionResult::Drained(_) => {
            let phase = Phase::Hello;
            (Outcome::Silent { phase }, DegradedReason::Timeout)
        }
    };
    inquiry.fail(failure, pacing, cx);
}
