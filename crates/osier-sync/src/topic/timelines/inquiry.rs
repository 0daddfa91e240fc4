//! What one provider has proved for one timeline, and what to ask it next.

use std::sync::Arc;

use osier_core::{Duration, Entry, Instant, Seq, Timestamp, Verified};
use osier_policy::{Backoff, Heard, Outcome, Phase, silent_at};
use osier_session::{Anchor, Appended, Excerpt, Extent, Mark, Query, Subjects};
use osier_status::DegradedReason;

use crate::{
    context::Context,
    input::SessionKey,
    limit::{EXCERPT_REFRESH_GAP, TIMELINE_BYTES_MAX, TIMELINE_SURPLUS_MAX},
    timeline::{Messages, Scope, Wanted},
    topic::{
        compat::Release,
        subscriptions::Upkeep,
        timelines::{
            evidence::RangeEvidence,
            values::{Follower, ValueEvidence},
            verdict::RangeProof,
        },
    },
};

#[derive(Debug, Default)]
pub(crate) struct Inquiry {
    pub(super) evidence: Option<RangeEvidence>,
    /// The messages of evidence that has expired. They stay on the screen until there are new ones.
    expired: Option<Messages>,
    /// Its values, likewise.
    expired_subjects: Option<Arc<Subjects>>,
    pub(super) request: Option<ExcerptRequest>,
    /// Stands until the provider answers, so that a retry hides nothing (`POL-220`).
    pub(super) failure: Option<(Outcome<RangeProof>, DegradedReason)>,
    /// The earliest time for a retry, or for repeating a request that was answered.
    pub(super) repeat_at: Instant,
    pub(super) backoff: Backoff,
}

#[derive(Debug)]
pub(crate) struct ExcerptRequest {
    pub(super) key: SessionKey,
    pub(super) purpose: Purpose,
    /// What a refusal of its version shows.
    pub(super) unknown_to: Release,
    pub(super) horizon: Mark,
    /// The time of the store's floor when it was made.
    pub(super) floor: Timestamp,
    /// The first own entry that was pending then.
    pub(super) first_pending: Seq,
    pub(super) began: Instant,
    pub(super) last_progress: Instant,
    pub(super) checkpoint: Option<Arc<Heard>>,
    /// What the subscription has brought meanwhile. The answer's snapshot may be older than that.
    pub(super) overtaking: Vec<Verified<Entry>>,
    /// Likewise, whether an admin has retracted something meanwhile.
    pub(super) has_doubtful_counts: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// Replaces the evidence.
    Start,
    /// Continues the evidence downwards.
    Older,
    /// Continues the evidence upwards.
    Newer,
    /// Replaces the values of some messages.
    Values,
}

impl Inquiry {
    pub(super) fn messages(&self) -> Option<Messages> {
        let current = self.evidence.as_ref().map(|evidence| &evidence.messages);
        current.or(self.expired.as_ref()).cloned()
    }

    pub(super) fn subjects(&self) -> Option<Arc<Subjects>> {
        let current = self.values().map(|values| &values.subjects);
        current.or(self.expired_subjects.as_ref()).cloned()
    }

    pub(super) fn values(&self) -> Option<&ValueEvidence> {
        self.evidence.as_ref()?.values.as_ref()
    }

    pub(super) fn checkpoint(&self) -> Option<&Arc<Heard>> {
        Some(&self.evidence.as_ref()?.checkpoint)
    }

    /// When time alone changes what to do.
    pub(super) fn deadline(&self) -> Option<Instant> {
        match &self.request {
            Some(request) => Some(silent_at(request.last_progress)),
            None => (self.repeat_at > Instant::START).then_some(self.repeat_at),
        }
    }

    /// The evidence, if it has all that is wanted.
    pub(super) fn sufficient_evidence(
        &self,
        wanted: &Wanted,
        horizon: Mark,
    ) -> Option<&RangeEvidence> {
        let evidence = self.evidence.as_ref()?;
        let is_sufficient = evidence.covers(&wanted.scope)
            && evidence.continuation(wanted, horizon).is_none()
            && !self.values().is_some_and(ValueEvidence::blocks_proof);
        is_sufficient.then_some(evidence)
    }

    /// The next request, if one is due. `is_stale` says that the provider may have more by now.
    pub(super) fn next_request(
        &self,
        wanted: &Wanted,
        horizon: Mark,
        is_stale: bool,
        now: Instant,
    ) -> Option<(Purpose, Query)> {
        let may_repeat = now >= self.repeat_at;
        if self.request.is_some() || (self.failure.is_some() && !may_repeat) {
            return None;
        }
        let (older, newer) = wanted.sides();
        let start = Extent {
            anchor: wanted.anchor.unwrap_or(Anchor::At(horizon)),
            older,
            newer,
            with_grants: false,
        };
        let start = (Purpose::Start, query_for(&wanted.scope, start));
        let Some(evidence) = &self.evidence else {
            return Some(start);
        };
        if let Some((purpose, extent)) = evidence.continuation(wanted, horizon) {
            return Some((purpose, query_for(&wanted.scope, extent)));
        }
        let values = self.values();
        let is_stale = is_stale || values.is_some_and(|values| values.needs_new_start(now));
        if is_stale && may_repeat {
            return Some(start);
        }
        let due = values
            .filter(|values| may_repeat || values.has_unasked(now))?
            .due_messages(now);
        (!due.is_empty()).then_some((Purpose::Values, Query::ValuesOf(due)))
    }

    /// Takes in an update of the subscription. Returns `false` if there is no room for more.
    pub(super) fn follow(&mut self, appended: &Appended, follower: Follower<'_>) -> bool {
        if let Some(evidence) = &mut self.evidence
            && evidence.upkeep == Upkeep::Subscribed
        {
            evidence.follow(appended, follower);
        }
        let Some(ExcerptRequest { overtaking, .. }) = &mut self.request else {
            return true;
        };
        overtaking.extend_from_slice(&appended.entries);
        let bytes: usize = overtaking.iter().map(|entry| entry.size()).sum();
        overtaking.len() <= TIMELINE_SURPLUS_MAX && bytes <= TIMELINE_BYTES_MAX
    }

    pub(super) fn replace_evidence(&mut self, evidence: RangeEvidence) {
        self.evidence = Some(evidence);
        self.expired = None;
        self.expired_subjects = None;
    }

    /// Ends a request whose answer is part of the evidence now.
    pub(super) fn answered(&mut self, request: &ExcerptRequest, follower: Follower<'_>) {
        self.failure = None;
        self.repeat_at = follower.now.after(EXCERPT_REFRESH_GAP);
        if let Some(evidence) = &mut self.evidence {
            evidence.append(&request.overtaking, follower);
        }
        if request.has_doubtful_counts {
            self.doubt_counts(follower.now);
        }
    }

    /// An admin's retraction may name what the provider has only counted (`VAL-10`).
    pub(super) fn doubt_counts(&mut self, now: Instant) {
        if let Some(request) = &mut self.request {
            request.has_doubtful_counts = true;
        }
        let evidence = self.evidence.as_mut();
        if let Some(values) = evidence.and_then(|evidence| evidence.values.as_mut()) {
            values.doubt_counts(now);
        }
    }

    pub(super) fn extend_evidence(
        &mut self,
        purpose: Purpose,
        excerpt: &Excerpt,
        checkpoint: &Heard,
    ) {
        let Some(evidence) = &mut self.evidence else {
            return;
        };
        // Two runs of a provider need not have the same store.
        if checkpoint.checkpoint.run == evidence.checkpoint.checkpoint.run {
            evidence.extend(purpose, excerpt);
        } else {
            self.expire();
        }
    }

    pub(super) fn fail(
        &mut self,
        failure: (Outcome<RangeProof>, DegradedReason),
        pacing: Option<Duration>,
        cx: &mut Context<'_>,
    ) {
        self.expire();
        self.failure = Some(failure);
        self.repeat_at = self.backoff.failed(cx.now, pacing, cx.random_u64());
    }

    /// Gives up on a request that has made no progress for too long (`POL-215`).
    pub(super) fn time_out(&mut self, cx: &mut Context<'_>) {
        if self.request.is_some() && self.deadline() <= Some(cx.now) {
            self.cancel_request(cx);
            let phase = Phase::Hello;
            self.fail(
                (Outcome::Silent { phase }, DegradedReason::Timeout),
                None,
                cx,
            );
        }
    }

    pub(super) fn expire(&mut self) {
        if let Some(evidence) = self.evidence.take() {
            self.expired = Some(evidence.messages);
            self.expired_subjects = evidence.values.map(|values| values.subjects);
        }
    }

    pub(super) fn cancel_request(&mut self, cx: &mut Context<'_>) {
        if let Some(ExcerptRequest { key, .. }) = self.request.take() {
            cx.abandon_session(key);
        }
    }
}

fn query_for(scope: &Scope, extent: Extent) -> Query {
    let with_grants = false;
    match scope {
        Scope::Messages => Query::Messages(extent),
        Scope::MessagesWithValues => Query::MessagesWithValues(extent),
        Scope::Replies(thread) => Query::Replies(thread.0, extent),
        Scope::Values(query) => Query::Values {
            query: (**query).clone(),
            with_grants,
        },
        Scope::Unread(query) => Query::Unread {
            query: (**query).clone(),
            with_grants,
        },
    }
}
