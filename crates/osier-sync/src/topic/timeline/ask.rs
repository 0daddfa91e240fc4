//! Whom to ask for excerpts, and what their answers mean (`TML-8`).

use std::sync::Arc;

use osier_core::{Duration, NodeId, RequestId, Timestamp};
use osier_policy::{CutReason, Outcome, Phase};
use osier_session::{ClientEnd, Excerpt, LogPrefix, Mark, Query, RefuseReason};
use osier_status::DegradedReason;

use super::{
    Timeline,
    evidence::{Evidence, Upkeep},
    inquiry::{Inquiry, Purpose, Request},
    values::Follower,
};
use crate::{
    context::Context,
    input::{SessionEvent, SessionKey},
    limit,
    output::{OpenSession, Output},
    routes::Side,
    schedule::TopicTimer,
    timeline::{Scope, TimelineVerdict, Wanted},
    topic::{Topic, sessions::result::SessionResult},
};

impl Topic {
    /// Drops the evidence that has stopped counting, and the requests that have timed out.
    pub(super) fn expire_excerpts(
        &self,
        timeline: &mut Timeline,
        horizon: Mark,
        cx: &mut Context<'_>,
    ) {
        let floor = self.floor_time();
        let wanted = &timeline.wanted;
        timeline.inquiries.retain(|node, inquiry| {
            let peer = self.peers.get(node);
            let is_connected = peer.is_some_and(|peer| peer.is_connected());
            // A node that was not running cannot tell who has been in reach since (`POL-205`).
            let is_void = |began| !is_connected || began < self.run.awake_since;
            if (inquiry.request.as_ref()).is_some_and(|request| is_void(request.began)) {
                inquiry.cancel_request(cx);
            }
            if let Some(evidence) = &mut inquiry.evidence {
                if self.is_stale(*node, evidence, wanted) {
                    evidence.stale_since.get_or_insert(cx.now);
                }
                if is_void(evidence.began)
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
            let has_lost_trust = inquiry.messages().is_some() && !self.trusts(*node);
            if peer.is_none() || has_lost_trust {
                inquiry.cancel_request(cx);
                return false;
            }
            true
        });
    }

    fn floor_time(&self) -> Timestamp {
        let floor = self.held.summary.coverage.floor();
        floor.map(|floor| floor.time).unwrap_or_default()
    }

    pub(super) fn ask_for_excerpts(
        &mut self,
        timeline: &mut Timeline,
        verdict: &TimelineVerdict,
        horizon: Mark,
        cx: &mut Context<'_>,
    ) {
        if self.stopping {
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
        for node in self.nodes_to_ask(timeline) {
            let inquiry = timeline.inquiries.entry(node).or_default();
            let evidence = inquiry.evidence.as_ref();
            let is_stale = is_stuck || evidence.is_some_and(|held| held.stale_since.is_some());
            let next = inquiry.next_request(&timeline.wanted, horizon, is_stale, cx.now);
            let Some((purpose, query)) = next else {
                continue;
            };
            let Some(query) = self.understood_by(node, query) else {
                continue;
            };
            if open >= limit::EXCERPTS_ASKED_PER_TIMELINE_MAX {
                return;
            }
            open += 1;
            inquiry.request = Some(Request {
                is_query: !matches!(query, Query::Messages(_)),
                key: self.request_excerpt(node, query, cx),
                purpose,
                horizon,
                floor: self.floor_time(),
                began: cx.now,
                last_progress: cx.now,
                checkpoint: None,
                overtaking: Vec::new(),
            });
        }
    }

    /// An earlier release can still send the messages, which are shown without a proof (`VAL-11`).
    fn understood_by(&self, node: NodeId, query: Query) -> Option<Query> {
        if !self.timelines.without_queries.contains(&node) {
            return Some(query);
        }
        query.extent().copied().map(Query::Messages)
    }

    /// The providers that the verdict needs. Until one has answered, also a few others: the first
    /// node that a newcomer reaches may be an archive whose grant it has yet to see (`POL-203`).
    fn nodes_to_ask(&self, timeline: &Timeline) -> Vec<NodeId> {
        let mut nodes = self.timeline_providers();
        let mut inquiries = timeline.inquiries.values();
        if inquiries.all(|inquiry| inquiry.evidence.is_none()) {
            let mut others = self.peers_where(|node, peer| {
                let is_in_ticket = self.ticket.bootstrap().any(|(named, _)| named == node);
                (is_in_ticket || peer.is_reached()) && peer.is_connected() && !nodes.contains(&node)
            });
            others.truncate(limit::EXCERPTS_UNTRUSTED_MAX);
            others.retain(|node| !self.timelines.consulted.contains(node));
            nodes.extend(others);
        }
        nodes.retain(|node| {
            let is_connected = self.peers.get(node).is_some_and(|peer| peer.is_connected());
            is_connected && !self.timelines.older_releases.contains(node)
        });
        nodes
    }

    /// Whether the range must be fetched again.
    fn is_stale(&self, node: NodeId, evidence: &Evidence, wanted: &Wanted) -> bool {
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
                let latest = self.ledger.latest(node);
                latest.is_some_and(|latest| !known.contains(&latest.set))
                    || Some(evidence.began)
                        < self.completion.last_loss.max(self.timelines.revoked_at)
            }
        }
    }

    fn request_excerpt(
        &mut self,
        node: NodeId,
        mut query: Query,
        cx: &mut Context<'_>,
    ) -> SessionKey {
        self.postpone_session(node, cx);
        let key = cx.next_session(node, Side::ExcerptClient);
        let request = RequestId::from_bytes(cx.random_bytes());
        // A cache's refresh has brought them, and a whole space is counted at once.
        let has_grants = self.timelines.consulted.contains(&node)
            || matches!(query, Query::Unread { .. }) && self.timelines.feeds_cache(node);
        let is_count = matches!(query, Query::Unread { .. });
        if !has_grants || !is_count && self.may_differ_in_revocations() {
            query.ask_for_grants();
        }
        let open = OpenSession {
            excerpt: Some(Box::new(query)),
            ..self.bare_request(key, node, request)
        };
        cx.push(Output::OpenSession(open));
        key
    }

    /// Lets the first excerpt have the link to itself (`TML-10`). A first session fills it for as
    /// long as the history takes.
    fn postpone_session(&mut self, node: NodeId, cx: &mut Context<'_>) {
        if self.completion.is_synced() || !self.timelines.postponed.insert(node) {
            return;
        }
        let peer = self.peer_mut(node, cx.now);
        match &peer.session {
            Some(session) if session.granted().is_none() && peer.outcome.is_open() => {
                self.cancel_session(node, SessionResult::Superseded(0), cx);
            }
            None if peer.outcome == Outcome::Unasked && peer.retry_at.is_none() => {
                let at = cx
                    .now
                    .after(Duration::from_millis(limit::SUPERSEDED_RETRY_MS));
                self.retry_at(node, at, cx);
            }
            _ => {}
        }
    }

    fn resume_session(&mut self, node: NodeId, cx: &mut Context<'_>) {
        let is_first_answer = !self.timelines.consulted.contains(&node);
        let peer = self.peer_mut(node, cx.now);
        if is_first_answer && peer.session.is_none() && peer.outcome == Outcome::Unasked {
            peer.retry_at = None;
            cx.cancel(TopicTimer::Retry(node));
            self.facts_changed = true;
        }
    }

    /// Handles an event of a request that this node has made.
    pub(crate) fn on_excerpt_event(
        &mut self,
        (node, key): (NodeId, SessionKey),
        event: SessionEvent,
        cx: &mut Context<'_>,
    ) {
        let mut open = std::mem::take(&mut self.timelines.open);
        self.timelines.are_lent = !open.is_empty();
        for timeline in open.values_mut() {
            if let Some(inquiry) = timeline.inquiries.get_mut(&node)
                && (inquiry.request.as_ref()).is_some_and(|request| request.key == key)
            {
                self.on_inquiry_event(node, (inquiry, &timeline.wanted.scope), event, cx);
                break;
            }
        }
        self.timelines.open = open;
        self.timelines.are_lent = false;
    }

    fn on_inquiry_event(
        &mut self,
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
                self.resume_session(node, cx);
                return self.on_excerpt(node, (inquiry, scope), &request, &excerpt, cx);
            }
            SessionEvent::ClientEnded(ClientEnd::Refused {
                reason: RefuseReason::Version,
                ..
            }) => {
                self.resume_session(node, cx);
                if request.is_query {
                    self.timelines.without_queries.insert(node);
                } else {
                    self.timelines.older_releases.insert(node);
                }
                return inquiry.expire();
            }
            SessionEvent::ClientEnded(end) => return fail(inquiry, end.into(), cx),
            SessionEvent::Unreachable { cause } => {
                return fail(inquiry, SessionResult::Lost(cause), cx);
            }
            SessionEvent::Checkpoints(checkpoints) => {
                request.checkpoint = self
                    .on_checkpoints_in_passing(node, checkpoints, cx)
                    .map(Arc::new);
            }
            _ => {}
        }
        inquiry.request = Some(request);
    }

    fn on_excerpt(
        &mut self,
        node: NodeId,
        (inquiry, scope): (&mut Inquiry, &Scope),
        request: &Request,
        excerpt: &Excerpt,
        cx: &mut Context<'_>,
    ) {
        // The owner has signed these, and their order of arrival does not matter (`ENT-208`). The
        // store gets them with the rest of the history.
        self.apply_unstored_control(excerpt.controls(), cx);
        self.timelines.consulted.insert(node);
        if !self.timeline_providers().contains(&node) {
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
        self.note_message_times(excerpt.messages().values(), cx);
        if request.purpose == Purpose::Start {
            let start = LogPrefix::from(&checkpoint.checkpoint);
            let upkeep = match scope {
                Scope::Unread(_) => Upkeep::Unneeded,
                _ => self.subscribe(node, (start, request.began), excerpt, cx),
            };
            inquiry.replace_evidence(Evidence::new(request, excerpt, checkpoint, upkeep));
        } else {
            inquiry.extend_evidence(request.purpose, excerpt, &checkpoint);
        }
        let follower = Follower {
            scope,
            me: cx.me,
            authors: &self.authors(),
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
