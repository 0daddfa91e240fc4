//! What one provider has proved for one timeline, and what to ask it next.

use std::sync::Arc;

use osier_core::{Duration, Instant, Timestamp};
use osier_policy::{Backoff, Heard, Outcome, Phase, silent_at};
use osier_session::{Anchor, Excerpt, Extent, FailureReason, Mark, MarkRange, Summary};
use osier_status::DegradedReason;

use super::verdict::RangeProof;
use crate::{
    context::Context,
    input::SessionKey,
    limit::{EXCERPT_REFRESH_GAP, TIMELINE_BYTES_MAX},
    output::Output,
    timeline::{Messages, Wanted},
};

#[derive(Debug, Default)]
pub(super) struct Inquiry {
    pub(super) evidence: Option<Evidence>,
    /// The messages of evidence that has expired. They stay on the screen until there are new ones.
    expired: Option<Messages>,
    pub(super) request: Option<Request>,
    /// Stands until the provider answers, so that a retry hides nothing (`POL-220`).
    pub(super) failure: Option<(Outcome<RangeProof>, DegradedReason)>,
    /// The earliest time for a retry, or for repeating a request that was answered.
    pub(super) repeat_at: Instant,
    pub(super) backoff: Backoff,
}

/// One excerpt, or several that adjoin.
#[derive(Debug)]
pub(super) struct Evidence {
    /// When the first of them was requested. It says nothing of entries that came later.
    pub(super) began: Instant,
    /// Signed before the first snapshot was taken.
    pub(super) checkpoint: Arc<Heard>,
    pub(super) summary: Summary,
    pub(super) proof: RangeProof,
    /// `None` if the provider lacks the message that the anchor names.
    pub(super) range: Option<MarkRange>,
    messages: Messages,
    bytes: usize,
    /// The time of its newest message that was not dated in the future.
    newest: Timestamp,
}

#[derive(Debug)]
pub(super) struct Request {
    pub(super) key: SessionKey,
    pub(super) purpose: Purpose,
    pub(super) horizon: Mark,
    pub(super) began: Instant,
    pub(super) last_progress: Instant,
    pub(super) checkpoint: Option<Arc<Heard>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// Replaces the evidence.
    Start,
    /// Continues the evidence downwards.
    Older,
    /// Continues the evidence upwards.
    Newer,
}

impl Inquiry {
    pub(super) fn messages(&self) -> Option<Messages> {
        let current = self.evidence.as_ref().map(|evidence| &evidence.messages);
        current.or(self.expired.as_ref()).cloned()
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

    /// The evidence, if it has all the messages that are wanted.
    pub(super) fn sufficient_evidence(&self, wanted: &Wanted, horizon: Mark) -> Option<&Evidence> {
        let evidence = self.evidence.as_ref();
        evidence.filter(|evidence| evidence.continuation(wanted, horizon).is_none())
    }

    /// The next request, if one is due. `is_stale` says that the provider may have more by now.
    pub(super) fn next_request(
        &self,
        wanted: &Wanted,
        horizon: Mark,
        is_stale: bool,
        now: Instant,
    ) -> Option<(Purpose, Extent)> {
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
        let Some(evidence) = &self.evidence else {
            return Some((Purpose::Start, start));
        };
        let repeat = (is_stale && may_repeat).then_some((Purpose::Start, start));
        evidence.continuation(wanted, horizon).or(repeat)
    }

    /// Takes in the answer to `request`.
    pub(super) fn accept(
        &mut self,
        request: &Request,
        excerpt: &Excerpt,
        checkpoint: Arc<Heard>,
        now: Instant,
    ) {
        self.failure = None;
        self.repeat_at = now.after(EXCERPT_REFRESH_GAP);
        if request.purpose == Purpose::Start {
            self.evidence = Some(Evidence::new(request, excerpt, checkpoint));
            self.expired = None;
            return;
        }
        let Some(evidence) = &mut self.evidence else {
            return;
        };
        // Two runs of a provider need not have the same store.
        if checkpoint.checkpoint.run == evidence.checkpoint.checkpoint.run {
            evidence.extend(request.purpose, excerpt);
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
        }
    }

    pub(super) fn cancel_request(&mut self, cx: &mut Context<'_>) {
        if let Some(Request { key, .. }) = self.request.take() {
            cx.routes.forget_session(key);
            let reason = FailureReason::Cancelled;
            cx.push(Output::CancelSession { key, reason });
        }
    }
}

impl Evidence {
    fn new(request: &Request, excerpt: &Excerpt, checkpoint: Arc<Heard>) -> Self {
        let marker = excerpt.marker();
        let messages = excerpt.messages();
        let newest = messages.range(..request.horizon).next_back();
        Self {
            began: request.began,
            checkpoint,
            summary: marker.summary,
            proof: RangeProof {
                session: marker.session,
                coverage: marker.summary.coverage,
                state: marker.summary.state,
                completeness: marker.completeness.clone(),
            },
            range: marker.range,
            bytes: messages.values().map(|entry| entry.size()).sum(),
            newest: newest.map(|(mark, _)| mark.time()).unwrap_or_default(),
            messages: Arc::new(messages.clone()),
        }
    }

    fn extend(&mut self, purpose: Purpose, excerpt: &Excerpt) {
        let marker = excerpt.marker();
        if let (Some(range), Some(added)) = (&mut self.range, marker.range) {
            match purpose {
                Purpose::Older => range.from = added.from,
                Purpose::Newer | Purpose::Start => range.until = added.until,
            }
        }
        // The whole is only as well proven as its weakest part.
        if !marker.completeness.is_complete() {
            self.proof.completeness = marker.completeness.clone();
        }
        let messages = Arc::make_mut(&mut self.messages);
        for (mark, entry) in excerpt.messages() {
            self.bytes += entry.size();
            messages.insert(*mark, entry.clone());
            if purpose == Purpose::Newer {
                self.newest = self.newest.max(mark.time());
            }
        }
    }

    /// Whether messages may lie between this evidence and what the store has, or the present.
    pub(super) fn is_overtaken(&self, wanted: &Wanted, horizon: Mark, floor: Timestamp) -> bool {
        match self.range.map(|range| range.until) {
            None => false,
            // It relies on the store for whatever came later, and the store has pruned some of that.
            // The floor can rise to one millisecond past the newest entry (`STO-221`).
            Some(None) => {
                let signed = self.checkpoint.checkpoint.time.min(self.checkpoint.at);
                floor.as_millis() > self.newest.max(signed).as_millis().saturating_add(1)
            }
            Some(Some(until)) => wanted.anchor.is_none() && until < horizon,
        }
    }

    /// The request that continues it, if it has fewer messages than are wanted.
    fn continuation(&self, wanted: &Wanted, horizon: Mark) -> Option<(Purpose, Extent)> {
        let range = self.range.filter(|_| self.bytes < TIMELINE_BYTES_MAX)?;
        let anchor = match wanted.anchor {
            None => horizon,
            Some(Anchor::At(mark)) => mark,
            Some(Anchor::Message(hash)) => {
                let mut messages = self.messages.iter();
                *messages.find(|(_, entry)| entry.hash() == hash)?.0
            }
        };
        let newer_held = self.messages.range(anchor..).count();
        let older_held = self.messages.len() - newer_held;
        let missing = |wanted: u32, held: usize| {
            wanted.saturating_sub(u32::try_from(held).unwrap_or(u32::MAX))
        };
        let extent = |mark, older, newer| Extent {
            anchor: Anchor::At(mark),
            older,
            newer,
            with_grants: false,
        };
        let older = missing(wanted.older, older_held);
        let newer = missing(wanted.newer, newer_held);
        match (range.from, range.until) {
            (Some(from), _) if older > 0 => Some((Purpose::Older, extent(from, older, 0))),
            (_, Some(until)) if newer > 0 => Some((Purpose::Newer, extent(until, 0, newer))),
            _ => None,
        }
    }
}
